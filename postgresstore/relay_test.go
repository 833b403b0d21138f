//go:build linux || darwin

package postgresstore_test

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"os/signal"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/child"
	"example.com/leaderelection/internal/testkit/docexample"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/servertest"
	"example.com/leaderelection/postgresstore"
	"example.com/leaderelection/postgresstore/pgxlisten"
)

// This file tests the guide's loop with LeaseContext, in processes that relay an outbox to a receiver.

const relayBatchSize = 5

// relayUntilCanceled contains the guide's loop.
func relayUntilCanceled(ctx context.Context, sendBatch func(context.Context)) {
	for ctx.Err() == nil {
		batch, cancel := context.WithTimeout(leaderelection.LeaseContext(ctx), 10*time.Second)
		sendBatch(batch)
		cancel()
	}
}

// runIfRelay runs a relay and exits, if the test binary was started as one.
func runIfRelay() {
	url := os.Getenv("RELAY_DATABASE")
	if url == "" {
		return
	}
	if err := runRelay(url, os.Getenv("RELAY_RECEIVER")); err != nil {
		log.Fatal(err)
	}
	os.Exit(0)
}

func runRelay(url, receiver string) error {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	db, err := sql.Open("pgx", url)
	if err != nil {
		return err
	}
	store := postgresstore.New(db, pgxlisten.To(url))
	config := leaderelection.NewConfig("relay")
	config.LockTTL = 4 * time.Second
	config.HeartbeatInterval = time.Second
	election, err := leaderelection.New(store, config, leaderelection.WithSafetyMargin(time.Second))
	if err != nil {
		return err
	}
	election.OnLoseLeadership(func() { _ = post(context.Background(), receiver+"/ended") })
	return election.Lead(ctx, func(ctx context.Context) error {
		relayUntilCanceled(ctx, func(ctx context.Context) {
			if err := sendOutbox(ctx, db, store, receiver); err != nil {
				log.Print(err)
				time.Sleep(100 * time.Millisecond)
			}
		})
		return nil
	})
}

// sendOutbox sends the next messages, and then records them as sent. It locks nothing before that, so
// only the election keeps a second relay from sending them too.
func sendOutbox(ctx context.Context, db *sql.DB, store *postgresstore.Store, receiver string) error {
	var sent int
	if err := db.QueryRowContext(ctx, `SELECT sent FROM outbox`).Scan(&sent); err != nil {
		return err
	}
	for range relayBatchSize {
		sent++
		if err := post(ctx, fmt.Sprintf("%s/%d", receiver, sent)); err != nil {
			return err
		}
	}
	tx, err := db.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	defer func() { _ = tx.Rollback() }()
	if _, err := tx.ExecContext(ctx, `UPDATE outbox SET sent = $1`, sent); err != nil {
		return err
	}
	return store.Commit(ctx, tx, "relay")
}

func post(ctx context.Context, url string) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, url, http.NoBody)
	if err != nil {
		return err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	return response.Body.Close()
}

// A delivery is a message that the receiver has not acknowledged yet.
type delivery struct {
	from        *relay
	number      int
	request     context.Context // canceled when the relay gives up the message
	acknowledge context.CancelFunc
}

// A relay is one process, with its own connection to the database.
type relay struct {
	*child.Process
	network *servertest.Proxy
	ended   chan struct{} // receives a value at the end of each term
}

// A relayFleet is the relays of one outbox, and their receiver.
type relayFleet struct {
	t          *testing.T
	url        string
	relays     []*relay
	deliveries chan delivery
	pending    delivery // the latest one
}

func (f *relayFleet) start() {
	_, rest, _ := strings.Cut(f.url, "@")
	address, _, _ := strings.Cut(rest, "/")
	r := &relay{network: servertest.NewProxy(f.t, address), ended: make(chan struct{}, 100)}
	routes := http.NewServeMux()
	routes.HandleFunc("/ended", func(http.ResponseWriter, *http.Request) { r.ended <- struct{}{} })
	routes.HandleFunc("/{number}", func(_ http.ResponseWriter, request *http.Request) {
		number, _ := strconv.Atoi(request.PathValue("number"))
		answered, acknowledge := context.WithCancel(request.Context())
		defer acknowledge()
		select {
		case f.deliveries <- delivery{from: r, number: number, request: answered, acknowledge: acknowledge}:
		case <-answered.Done():
		}
		<-answered.Done()
	})
	receiver := httptest.NewServer(routes)
	f.t.Cleanup(receiver.Close)

	command := exec.Command(os.Args[0])
	command.Env = append(os.Environ(), "RELAY_DATABASE="+strings.Replace(f.url, address, r.network.Addr(), 1), "RELAY_RECEIVER="+receiver.URL)
	command.Stderr = f.t.Output()
	var err error
	r.Process, err = child.Start(command)
	must.Succeed(f.t, err)
	f.relays = append(f.relays, r)
}

func (f *relayFleet) kill() {
	for _, r := range f.relays {
		r.Kill()
	}
}

// receive waits for the next message.
func (f *relayFleet) receive() error {
	select {
	case f.pending = <-f.deliveries:
		return nil
	case <-time.After(waitTimeout):
		return errors.New("no relay sent a message")
	}
}

// advanceToABatchOf acknowledges messages until a relay that matches is in the middle of a batch. It
// returns an error if a message is repeated or skipped.
func (f *relayFleet) advanceToABatchOf(matches func(*relay) bool) error {
	for range 10 * relayBatchSize {
		last := f.pending
		last.acknowledge()
		if err := f.receive(); err != nil {
			return err
		}
		if f.pending.number != last.number+1 {
			return fmt.Errorf("got message %d after %d, want each message once", f.pending.number, last.number)
		}
		if matches(f.pending.from) && f.pending.number%relayBatchSize == 2 {
			return nil
		}
	}
	return errors.New("the former leader keeps sending")
}

// handOver ends the leader's term in the middle of a batch, and follows the messages into a batch of
// the next leader.
func (f *relayFleet) handOver(end func(leader *relay)) error {
	leader := f.pending.from
	end(leader)
	select {
	case <-leader.ended:
	case <-time.After(waitTimeout):
		return errors.New("the leader's term did not end")
	}
	return f.advanceToABatchOf(func(r *relay) bool { return r != leader })
}

// cutOff disconnects the leader in the middle of a batch, whose message is never acknowledged.
func (f *relayFleet) cutOff(isStopping bool) error {
	last := f.pending
	if isStopping {
		must.Succeed(f.t, last.from.Signal(syscall.SIGTERM))
	}
	last.from.network.BlackHole()
	if err := f.receive(); err != nil {
		return err
	}
	if f.pending.from == last.from || last.request.Err() == nil {
		return fmt.Errorf("the former leader was still sending when message %d arrived", f.pending.number)
	}
	return nil
}

func (f *relayFleet) run(store contract.Store) error {
	terminate := func(leader *relay) { must.Succeed(f.t, leader.Signal(syscall.SIGTERM)) }
	stepDown := func(*relay) {
		_, err := store.Administer(f.t.Context(), "relay", contract.AdminRequest{Kind: contract.RequestStepDown, By: "alice"})
		must.Succeed(f.t, err)
	}
	steps := []struct {
		name string
		run  func() error
	}{
		{name: "first batch", run: func() error { return f.advanceToABatchOf(func(*relay) bool { return true }) }},
		{name: "first stop of a rolling update", run: func() error { return f.handOver(terminate) }},
		{name: "second stop of a rolling update", run: func() error { return f.handOver(terminate) }},
		{name: "step-down", run: func() error { return f.handOver(stepDown) }},
		{name: "cut off", run: func() error { return f.cutOff(false) }},
		{name: "cut off during a stop", run: func() error { return f.cutOff(true) }},
	}
	f.start() // so that a follower is always waiting
	for _, step := range steps {
		f.start()
		if err := step.run(); err != nil {
			return fmt.Errorf("%s: %w", step.name, err)
		}
	}
	return nil
}

func TestF31RelayOfTheGuideFinishesItsBatchButNeverOverlaps(t *testing.T) {
	t.Parallel()
	docexample.MustBeIn(t, "relay_test.go", docexample.Block(t, "../docs/reference/leader.md", "for ctx.Err()"))
	var err error
	servertest.RepeatIfStalled(5, func() bool {
		url := newDatabase(t)
		db := open(t, "pgx", url)
		execute(t, db, postgresstore.Schema, `CREATE TABLE outbox AS SELECT 0 AS sent`)
		fleet := &relayFleet{t: t, url: url, deliveries: make(chan delivery), pending: delivery{acknowledge: func() {}}}
		defer fleet.kill()
		err = fleet.run(postgresstore.New(db))
		t.Log("result of the run:", err)
		return err == nil
	})
	must.Succeed(t, err)
}
