//go:build linux || darwin

package filestore

import (
	"testing"

	"example.com/leaderelection/internal/proof/page"
)

func TestTheProgramInTheDocsLeads(t *testing.T) {
	t.Parallel()
	page.Leads(t, "../docs/stores/files.md", "HOME="+fastDir(t))
}
