package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/user"
	"time"

	"github.com/spf13/cobra"

	"example.com/leaderelection"
	"example.com/leaderelection/cmd/leader/internal/exit"
	"example.com/leaderelection/cmd/leader/internal/stores"
	"example.com/leaderelection/cmd/leader/internal/text"
)

// admin has the flags of the commands that change an election.
type admin struct {
	query
	by      string
	timeout time.Duration
}

func (s *admin) addTo(cmd *cobra.Command) {
	s.timeout = stores.Timeout
	s.query.addTo(cmd)
	cmd.Flags().StringVar(&s.by, "by", "", "your `NAME`, for the history (default: your user name and this host)")
}

// addTimeout is for commands that wait until what they ask for is done.
func (s *admin) addTimeout(cmd *cobra.Command) {
	cmd.Flags().DurationVar(&s.timeout, "timeout", time.Minute, "how long to wait until it is done; after that, your request still stands")
}

func (s *admin) operator(store stores.Store, key string) leaderelection.Operator {
	return leaderelection.Operator{Store: store, Key: key, Name: cmp.Or(s.by, whoAsks())}
}

// steer lets an operator do something, and closes the client.
func (s *admin) steer(ctx context.Context, do func(context.Context, leaderelection.Operator) error) error {
	store, err := s.from.Open()
	if err != nil {
		return err
	}
	defer store.Close()
	ctx, cancel := context.WithTimeout(ctx, s.timeout)
	defer cancel()
	err = do(ctx, s.operator(store, s.key))
	if errors.Is(err, leaderelection.ErrNoLeader) {
		return &exit.Error{Status: exit.NoLeader, Err: fmt.Errorf("nobody leads %s: leader status --key %s shows why", s.key, text.Argument(s.key))}
	}
	if _, known := errors.AsType[*exit.Error](err); known {
		return err
	}
	return stores.ExplainWithin(s.timeout, err)
}

// whoAsks names the user, for the history.
func whoAsks() string {
	name := os.Getenv("USER")
	if u, err := user.Current(); err == nil {
		name = u.Username
	}
	if host, err := os.Hostname(); err == nil {
		name += "@" + host
	}
	return name
}

// quietly is how long a command waits before it says so.
const quietly = 2 * time.Second

// tellOfWaiting says so on standard error, once it takes longer than one expects.
func (s *admin) tellOfWaiting(cmd *cobra.Command, what string) (stop func()) {
	timer := time.AfterFunc(quietly, func() { _, _ = fmt.Fprintf(cmd.ErrOrStderr(), "%s (at most %v)\n", what, s.timeout) })
	return func() { timer.Stop() }
}
