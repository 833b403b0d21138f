//go:build linux || darwin || windows

package filestore

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/storecases"
)

func TestKeepsWhatIsNeeded(t *testing.T) {
	t.Parallel()
	dir := fastDir(t)
	elections := func() []string {
		names, err := readNames(dir)
		must.Succeed(t, err)
		return names
	}
	age := func(by time.Duration) {
		for _, name := range elections() {
			ageSubdirectory(t, filepath.Join(dir, name), by)
		}
	}
	storecases.KeepsWhatIsNeeded(t, storecases.AgingDatabase{Register: newDirectory(dir), Age: age, Names: elections})
}

func ageSubdirectory(t *testing.T, dir string, by time.Duration) {
	t.Helper()
	info, err := os.Stat(dir)
	must.Succeed(t, err)
	records, err := filepath.Glob(filepath.Join(dir, recordPrefix+"*"))
	must.Succeed(t, err)
	for _, record := range records {
		text, err := os.ReadFile(record)
		must.Succeed(t, err)
		must.Succeed(t, os.WriteFile(record, []byte(storecases.Older(string(text), by)), 0o600))
	}
	must.Succeed(t, os.Chtimes(dir, time.Time{}, info.ModTime().Add(-by)))
}
