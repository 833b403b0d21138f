package main

// proof is the tests of what proves a death.
var proof = []suite{{"./internal/machine", "^Test"}}

// crashMutants take the living for dead, or end another lease than that of the dead.
var crashMutants = []mutant{
	{"processes of other machines are judged by their number here",
		in("internal/machine/process.go", " || its.boot != own.boot:", ":"), proof},
	{"processes of other pid namespaces are judged by their number here",
		in("internal/machine/process.go", "case its.pids == own.pids && its.pid != own.pid:", "case its.pid != own.pid:"), proof},
	{"whatever hinders the question is proof",
		in("internal/machine/process_linux.go", "case errno == syscall.ESRCH && alone():", "case errno != 0:", "\tcase errno != 0: // not", "\tcase false: // not"), proof},
	{"a process is dead as soon as it is watched",
		in("internal/machine/process_linux.go", "return errno == 0 && n == 1 && asked.revents&readable != 0", "return errno == 0 && n == 1 || asked.revents&readable == 0"), proof},
	{"a socket is looked for in another network",
		in("internal/machine/socket_linux.go", "return here == network && errors.Is(err, syscall.ECONNREFUSED)", "return here != \"\" && errors.Is(err, syscall.ECONNREFUSED)"), proof},
	{"a socket that can't be reached for whatever reason is gone",
		in("internal/machine/socket_linux.go", "return here == network && errors.Is(err, syscall.ECONNREFUSED)", "return here == network && err != nil && !errors.Is(err, syscall.EACCES)"), proof},
	{"the socket is closed while the process lives",
		in("internal/machine/socket_linux.go", "if err != nil || !keep {", "if true {"), proof},
	{"a process is dead whose children live",
		in("internal/machine/process.go", "func() bool { return isGone(its.network, its.socket) }", "func() bool { return true }"), proof},
	{"machines without a boot id are the same one",
		in("internal/machine/process_linux.go", " || len(boot) == 0 {", " {"), proof},
}
