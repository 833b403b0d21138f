package dashboard_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"example.com/leaderelection/contract"
)

// The reason for an extension is the whole text of the earlier pause.
func TestExtendingOnesOwnPauseDoesNotRepeatTheName(t *testing.T) {
	for reason, want := range map[string]string{
		"alice":              "alice",
		"alice, ticket 4711": "alice, ticket 4711",
		"alice2, ticket 5":   "alice, alice2, ticket 5",
		"ticket 4711":        "alice, ticket 4711",
	} {
		inWorld(t, func(w *world) {
			w.grant("nightly", contract.Sharding{})
			w.sendAdmin(http.StatusOK, fmt.Sprintf(`{"election":"nightly","do":"pause","by":"alice","reason":%q}`, reason))
			w.expectPausedBy("nightly", want)
		})
	}
}

func TestWithoutAReasonEachElectionKeepsItsOwn(t *testing.T) {
	inWorld(t, func(w *world) {
		w.grant("ingest", contract.Sharding{Shards: 5})
		w.pause("ingest", "bob, db upgrade", 15*time.Minute)
		w.pause("ingest/0", "alice, db upgrade", 15*time.Minute)
		w.pause("ingest/1", "dave, poison", 30*time.Minute)
		w.pause("ingest/2", "carol, bad data", 0)
		w.pause("ingest/3", strings.Repeat("理", 341), time.Minute)

		w.sendAdmin(http.StatusOK, `{"election":"ingest","do":"pause","by":"alice","reason":" ","minutes":60,"allShards":true}`)

		w.expectPausedBy("ingest", "alice, bob, db upgrade")
		w.expectPausedBy("ingest/0", "alice, db upgrade")
		w.expectPausedBy("ingest/1", "alice, dave, poison")
		w.expectPausedBy("ingest/2", "carol, bad data")
		w.expectPausedBy("ingest/3", "alice, "+strings.Repeat("理", 339))
		w.expectPausedBy("ingest/4", "alice")
	})
}

func TestALongReasonIsRefusedWithTheNumberOfCharactersToRemove(t *testing.T) {
	inWorld(t, func(w *world) {
		w.grant("nightly", contract.Sharding{})
		const format = `{"election":"nightly","do":"pause","by":"alice","reason":%q}`
		got := w.sendAdmin(http.StatusBadRequest, fmt.Sprintf(format, strings.Repeat("理", 400)))
		if want := "The reason is too long. Shorten it by 61 of its characters."; !strings.Contains(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
		w.sendAdmin(http.StatusOK, fmt.Sprintf(format, strings.Repeat("理", 400-61)))
	})
}
