package machine

import (
	"os"
	"path/filepath"
	"runtime/debug"
	"strings"
	"sync"
)

// Program returns the name of this executable, followed by the module version from its build
// information, if any. The result is never empty.
var Program = sync.OnceValue(func() string {
	name, version := "unnamed", ""
	if len(os.Args) > 0 {
		name = filepath.Base(os.Args[0])
	}
	if build, ok := debug.ReadBuildInfo(); ok {
		version = build.Main.Version
	}
	return strings.ToValidUTF8(strings.TrimSpace(name+" "+version), "?")
})
