package main

// jobs are about scheduled jobs, and work that ends at once.
var jobMutants = []mutant{
	{"a paused job is waited for without an end",
		in("cmd/leader/patience.go", "\t\tp.stop()\n", ""), leader("HowLongAnInstance")},
	{"a job that others have killed is done",
		in("cmd/leader/once.go", "case isKilled(r.status):", "case false:"), leader("DependsOnHowItEnds")},
	{"cron sends a mail for a job that went well",
		in("cmd/leader/main.go", "held.end(status != 0)", "held.end(true)"), leader("OutputOnFailure$")},
	{"a job can't tidy up when leader was killed, since nobody reads its output",
		in("cmd/leader/held.go", "os.O_RDWR", "os.O_WRONLY"), leader("OutputOnFailureOutlives")},
	{"a job that nobody runs any more looks done",
		in("contract/overdue.go", "i.Now.After(since)", "false"), []suite{{"./contract", "^Test"}}},
}
