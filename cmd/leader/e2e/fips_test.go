//go:build linux || darwin

package e2e

import (
	"testing"

	"example.com/leaderelection/internal/testkit/redistest"
	"example.com/leaderelection/internal/testkit/testenv"
)

// In strict FIPS mode, SHA-1 panics. Redis needs it for the names of scripts.
func TestStrictFIPSMode(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	once := func(url string) []string {
		return []string{"once", "--store", url, "--key", "report", "--per", "1h", "--", "true"}
	}
	for name, args := range map[string][]string{
		"Redis":       once(redistest.Start(t).URL()),
		"a directory": once("file://" + t.TempDir()),
		"the demo":    {"demo", "--for", "1ms"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			start(t, []string{"GODEBUG=fips140=only"}, args...).expectStatus(0)
		})
	}
}
