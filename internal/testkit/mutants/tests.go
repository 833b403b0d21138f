package main

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

// testPackage is a package whose tests can kill the generated mutants (see sweep.go).
type testPackage struct {
	dir     string
	imports []string // the directories of the module's packages that its tests depend on

	// testsByMutant returns the tests that execute the code of each mutant, fastest first. The first
	// call builds the tests and runs each of them once.
	testsByMutant func() (map[int][]test, error)
}

// test is one test function, in a test binary that was built with a run-time switch for each mutant
// (see switches.go).
type test struct {
	dir, program, name string
	cpuTime            time.Duration // without a mutant
}

// findTests returns the packages in dirs that have tests, without building them.
func findTests(dirs []string, overlay, scratch string) (packages []*testPackage, err error) {
	module, err := goCommand("list", "-m")
	if err != nil {
		return nil, err
	}
	module = strings.TrimSpace(module)
	for i, dir := range dirs {
		if tests, _ := filepath.Glob(filepath.Join(dir, "*_test.go")); len(tests) == 0 {
			continue // the tests of the packages that import it must kill its mutants
		}
		dependencies, err := goCommand("list", "-test", "-deps", "./"+dir)
		if err != nil {
			return nil, err
		}
		p := &testPackage{dir: dir}
		for line := range strings.Lines(dependencies) {
			if rest, isOurs := strings.CutPrefix(strings.Fields(line)[0], module); isOurs {
				p.imports = append(p.imports, filepath.Join(".", rest))
			}
		}
		program := filepath.Join(scratch, fmt.Sprint(i, ".test"))
		p.testsByMutant = sync.OnceValues(func() (map[int][]test, error) { return cover(dir, overlay, program) })
		packages = append(packages, p)
	}
	return packages, nil
}

// cover builds the tests of the package in dir, and runs each one to find out which mutants it covers.
func cover(dir, overlay, program string) (map[int][]test, error) {
	fmt.Println("building and running the tests of", dir)
	if _, err := goCommand("test", "-vet=off", "-ldflags=-s", "-overlay", overlay, "-c", "-o", program, "./"+dir); err != nil {
		return nil, err
	}
	list, err := exec.Command(program, "-test.list", "^(Test|Fuzz)").Output()
	if err != nil {
		return nil, fmt.Errorf("listing the tests of %s: %w", dir, err)
	}
	names := strings.Fields(string(list))
	var mu sync.Mutex
	covering := map[int][]test{}
	err = inParallel(len(names), func(i int) error {
		t := test{dir, program, names[i], time.Hour}
		mutants, err := t.measure()
		mu.Lock()
		defer mu.Unlock()
		for _, n := range mutants {
			covering[n] = append(covering[n], t)
		}
		return err
	})
	for _, tests := range covering {
		slices.SortFunc(tests, func(a, b test) int { return cmp.Compare(a.cpuTime, b.cpuTime) })
	}
	return covering, err
}

// measure runs the test without a mutant, sets t.cpuTime, and returns the mutants that it covers.
func (t *test) measure() (mutants []int, err error) {
	coverFile := t.program + "." + t.name
	command := t.command("MUTANTS_MET="+coverFile, time.Hour)
	if out, err := command.CombinedOutput(); err != nil {
		return nil, fmt.Errorf("%s fails without any mutant:\n%s", t.name, out)
	}
	t.cpuTime = command.ProcessState.UserTime() + command.ProcessState.SystemTime()
	numbers, _ := os.ReadFile(coverFile) // the file is missing if the test covers no mutant
	for number := range strings.FieldsSeq(string(numbers)) {
		n, _ := strconv.Atoi(number)
		mutants = append(mutants, n)
	}
	return mutants, nil
}

// failsWith reports whether the test fails with the mutant. A test that times out while it still has
// work to do is not deadlocked but short of CPU time, so it runs again with a longer timeout.
func (t *test) failsWith(mutant int) bool {
	variable, timeout := fmt.Sprint("MUTANT=", mutant), 20*time.Second+10*t.cpuTime
	out, err := t.command(variable, timeout).CombinedOutput()
	if starved.Match(out) {
		err = t.command(variable, 30*timeout).Run()
	}
	return err != nil
}

var starved = regexp.MustCompile(`(?s)panic: test timed out.*\ngoroutine \d+ \[runnable`)

// command returns a command that runs the test with an extra environment variable. A CPU time limit
// stops infinite loops and is not affected by a busy machine. The timeout stops deadlocks.
func (t *test) command(variable string, timeout time.Duration) *exec.Cmd {
	limit := fmt.Sprintf(`ulimit -t %.0f; exec "$@"`, 2+4*t.cpuTime.Seconds())
	command := exec.Command("sh", "-c", limit, "sh", t.program, "-test.run", "^"+t.name+"$", "-test.failfast", "-test.timeout", timeout.String())
	command.Dir, command.Env = t.dir, append(os.Environ(), variable, "GOMAXPROCS=1")
	return command
}

func goCommand(args ...string) (string, error) { return outputOf("go", args...) }
