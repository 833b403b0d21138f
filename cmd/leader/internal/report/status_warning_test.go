package report

import (
	"testing"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/compaction"
)

func TestUncompactedEtcdDoesNotHideAFrozenLeader(t *testing.T) {
	found := contract.Inspection{
		State: contract.State{
			Verdict: contract.Held, Leader: &contract.Leader{InstanceID: "frozen"},
			Warning: compaction.Warning, WarningKind: contract.WarningMaintenance,
		},
		Expired: &contract.State{Verdict: contract.Vacant},
	}
	expectIn(t, StatusOf("nightly", found).Warning, `"frozen" last renewed its lease`)

	found.Expired = nil
	expectIn(t, StatusOf("nightly", found).Warning, compaction.Warning)
}
