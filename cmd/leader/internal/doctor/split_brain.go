package doctor

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"example.com/leaderelection/cmd/leader/internal/report"
	"example.com/leaderelection/cmd/leader/internal/text"
	"example.com/leaderelection/contract"
)

// splitBrainWindow is how long after a split brain the doctor still reports it. Duplicated work is
// often noticed only the next morning.
const splitBrainWindow = 24 * time.Hour

// termsPerShard is how many terms of each shard are searched for split brain. That covers a rolling
// restart, and whole histories would take too long to read in a large group.
const termsPerShard = 20

// splitBrainIn returns a cause if a leader of the election has recently reported split brain.
func splitBrainIn(key string, found contract.Inspection) cause {
	i := slices.IndexFunc(found.Terms, report.IsSplitBrain)
	if i < 0 || found.Now.Sub(found.Terms[i].Ended) > splitBrainWindow {
		return cause{}
	}
	t := found.Terms[i]
	return cause{
		why: fmt.Sprintf("%q had two leaders: another was elected during the term of %q, which ended at %s",
			key, t.InstanceID, text.Time(t.Ended, found.Now)),
		do: "check for duplicated work, and whether the store failed over while its old primary still accepted writes. " +
			"To see which terms overlapped, run:\nleader history --key " + text.Argument(key),
	}
}

// splitBrainInShards combines the results of splitBrainIn for all shards of a group.
func splitBrainInShards(shards []cause) cause {
	affected := slices.DeleteFunc(shards, func(c cause) bool { return c == cause{} })
	first := cmp.Or(affected...)
	if len(affected) > 1 {
		first.why += fmt.Sprintf(". In all, %d shards were affected", len(affected))
	}
	return first
}

// withLastTerms keeps only as many terms as leader status reads, so that the doctor and leader
// status report the same condition.
func withLastTerms(found contract.Inspection) contract.Inspection {
	found.Terms = found.Terms[:min(len(found.Terms), report.LastTerms)]
	return found
}
