//go:build linux || darwin

package filestore

import (
	"testing"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/redistest"
	"example.com/leaderelection/internal/testkit/scenario"
)

// The candidate processes also run this test binary. Their election is named after its directory.
func TestMain(m *testing.M) {
	scenario.RunIfCandidate(func(dir string, _ []string) (contract.Store, error) { return New(dir), nil })
	redistest.Main(m, 8)
}
