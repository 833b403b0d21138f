package machine

import (
	"os"
	"path/filepath"
	"runtime/debug"
	"strings"
	"sync"
)

// Program is the name of this executable, and the version that the Go tool has noted in it. It is never "".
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
