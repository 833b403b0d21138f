package compaction

import "testing"

func TestRankLast(t *testing.T) {
	for _, test := range []struct {
		warnings []string
		want     string
	}{
		{warnings: []string{"", ""}, want: ""},
		{warnings: []string{Warning, ""}, want: Warning},
		{warnings: []string{Warning, Warning, "urgent"}, want: "urgent"},
		{warnings: []string{"", "first", "second"}, want: "first"},
	} {
		if got := RankLast(test.warnings...); got != test.want {
			t.Errorf("RankLast(%q) = %q, want %q", test.warnings, got, test.want)
		}
	}
}
