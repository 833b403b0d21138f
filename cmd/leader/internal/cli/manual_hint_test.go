package cli

import (
	"strings"
	"testing"
)

func TestManualHintHasAURLAfterPublication(t *testing.T) {
	for version, want := range map[string]string{
		"v0.29.0":                               "https://github.com/a/b/tree/v0.29.0/docs",
		"v0.29.0+dirty":                         "https://github.com/a/b/tree/HEAD/docs",
		"v0.29.1-0.20300102030405-0123456789ab": "https://github.com/a/b/tree/HEAD/docs",
		"(devel)":                               "https://github.com/a/b/tree/HEAD/docs",
	} {
		if got := manualHint("github.com/a/b", version); !strings.Contains(got, want) {
			t.Errorf("%s: got %q, want the URL %s", version, got, want)
		}
	}
	if got := manualHint("example.com/b", "v0.29.0"); strings.Contains(got, "https:") {
		t.Errorf("got %q for a placeholder, want no URL", got)
	}
}
