package servertest

import (
	"flag"
	"strconv"
)

// Parallel sets the number of parallel tests regardless of the number of CPUs, unless the -parallel
// flag is given. Call it from TestMain.
func Parallel(tests int) {
	flag.Parse()
	given := false
	flag.Visit(func(f *flag.Flag) { given = given || f.Name == "test.parallel" })
	if !given {
		_ = flag.Set("test.parallel", strconv.Itoa(tests))
	}
}
