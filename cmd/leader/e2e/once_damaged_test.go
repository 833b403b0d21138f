//go:build unix

package e2e

import (
	"os"
	"path/filepath"
	"testing"

	"example.com/leaderelection/internal/testkit/must"
)

func TestJobThatADamagedRecordRepeatsCausesMail(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	runJob := func() *process {
		return onceWith(t, ">&2", "file://"+dir, "--key", "invoices", "--output-on-failure", "--per", "1h", "--", "true")
	}
	runJob().expectStatus(0)
	records, _ := filepath.Glob(filepath.Join(dir, "*", "record-*"))
	for _, record := range records {
		must.Succeed(t, os.Truncate(record, 0))
	}

	runJob().expect(0, "", "is missing or damaged")
}
