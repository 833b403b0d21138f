package register

import (
	"testing"

	"example.com/leaderelection/contract"
)

func TestRankLast(t *testing.T) {
	var (
		none        = warning{}
		maintenance = warning{text: "compact the database", kind: contract.WarningMaintenance}
		ordinary    = warning{text: "a permission is missing"}
		lost        = warning{text: "the record is damaged", kind: contract.WarningRecordLost}
	)
	for _, test := range []struct {
		warnings []warning
		want     warning
	}{
		{warnings: []warning{none, none}, want: none},
		{warnings: []warning{maintenance, none}, want: maintenance},
		{warnings: []warning{maintenance, maintenance, ordinary}, want: ordinary},
		{warnings: []warning{none, ordinary, lost}, want: ordinary},
		{warnings: []warning{none, lost, ordinary}, want: lost},
	} {
		if text, kind := mostUrgent(test.warnings...); text != test.want.text || kind != test.want.kind {
			t.Errorf("mostUrgent(%v) = %q, %d; want %v", test.warnings, text, kind, test.want)
		}
	}
}
