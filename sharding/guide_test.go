//go:build linux || darwin

package sharding_test

import (
	"testing"

	"example.com/leaderelection/internal/testkit/docexample"
)

func TestDocsExampleProgram(t *testing.T) {
	t.Parallel()
	docexample.RunTwoTerms(t, "../docs/guides/sharding.md", "consuming shard 31")
}
