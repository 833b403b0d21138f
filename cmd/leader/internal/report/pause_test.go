package report

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/memstore"
	"example.com/leaderelection/register"
)

// resending is a store that sends each admin request twice, as after a lost reply, and refuses reads.
type resending struct{ contract.Store }

func (s resending) Administer(ctx context.Context, key string, request contract.AdminRequest) (contract.State, error) {
	if state, err := s.Store.Administer(ctx, key, request); err != nil {
		return state, err
	}
	return s.Store.Administer(ctx, key, request)
}

func (resending) Read(context.Context, contract.Candidate) (contract.State, error) {
	return contract.State{}, errors.New("a pause has sent a separate read")
}

func TestAPauseLearnsWhatItReplacesFromItsOwnRequest(t *testing.T) {
	database := memstore.NewRegister()
	alice := leaderelection.Operator{Store: register.New(database), Key: "nightly", Name: "alice"}
	_, err := alice.Pause(t.Context(), time.Hour, false)
	must.Succeed(t, err)
	store := register.New(database) // like a new process, it has cached nothing
	bob, replies := RecordPauses(leaderelection.Operator{Store: resending{store}, Key: "nightly", Name: "bob"}, CommandTime)

	_, err = bob.Pause(t.Context(), 2*time.Hour, false)

	must.Succeed(t, err)
	if got, want := replies.EarlierPauses(), `replaced the pause of nightly (by "alice"`; !strings.Contains(got, want) {
		t.Errorf("got %q, want a line with %q", got, want)
	}
}
