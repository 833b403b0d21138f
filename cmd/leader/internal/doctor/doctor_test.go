package doctor

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"example.com/leaderelection"
	eventually "example.com/leaderelection/internal/proof/await"
	"example.com/leaderelection/internal/proof/must"
	"example.com/leaderelection/internal/proof/page"
	"example.com/leaderelection/internal/proof/redistest"
	"example.com/leaderelection/internal/redisregister"
	"example.com/leaderelection/redisstore"
)

func TestMain(m *testing.M) { redistest.Main(m, 8) }

const (
	lock = "jobs:lock"
	info = "jobs:leader"
)

func config() leaderelection.Config {
	return leaderelection.Config{RedisKeyName: lock, RedisInfoKeyName: info}
}

// findings are results by their check.
type findings struct {
	t  testing.TB
	of map[string]Result
	Answer
}

// examine examines a Redis by a client that is used for nothing else.
func examine(t *testing.T, client redis.UniversalClient) findings {
	t.Helper()
	return examineWith(t, Options{Client: client, Config: config()}, unseen)
}

func unseen(string) {}

func examineWith(t *testing.T, p Options, progress func(string)) findings {
	t.Helper()
	p.patience = cmp.Or(p.patience, time.Minute) // this machine may be busy
	answer, results, err := Examine(t.Context(), p, progress)
	must.Succeed(t, err)
	found := findings{t, make(map[string]Result), answer}
	for _, r := range results {
		found.of[r.Check] = r
		if r.Found == "" || (r.Status != OK) != (r.Remedy != "") {
			t.Errorf("%s is %s, found %q, and the remedy is %q", r.Check, r.Status, r.Found, r.Remedy)
		}
		t.Logf("%-4s %s: %s -> %s", r.Status, r.Check, r.Found, r.Remedy)
	}
	return found
}

// is expects of a check that it has a status, and that it, or its remedy, says something.
func (f findings) is(check string, status Status, says ...string) {
	f.t.Helper()
	expect(f.t, f.of[check], status, says...)
}

func expect(t testing.TB, r Result, status Status, says ...string) {
	t.Helper()
	if r.Status != status {
		t.Errorf("%s is %q, want %s: %s", r.Check, r.Status, status, r.Found)
	}
	for _, words := range says {
		if !strings.Contains(r.Found+" -> "+r.Remedy, words) {
			t.Errorf("%s: %q is missing in %s -> %s", r.Check, words, r.Found, r.Remedy)
		}
	}
}

// allAreOK but some, and what a busy machine may spoil.
func (f findings) allAreOK(but ...string) {
	f.t.Helper()
	for _, c := range checks {
		if !slices.Contains(append(but, "round-trip", "clock"), c.name) {
			f.is(c.name, OK)
		}
	}
}

// nobody is a client of no server, for checks that ask none.
func nobody(t *testing.T) *redis.Client {
	t.Helper()
	return as(t, &redis.Options{Addr: "127.0.0.1:1"})
}

// judged is what one check says, once something was done to what is known of the server: to gather it, or to make it up.
func judged(t *testing.T, client *redis.Client, check func(context.Context, *target, *Result), know func(*target)) Result {
	t.Helper()
	p := Options{Client: client, Config: config()}
	must.Succeed(t, p.Config.Validate())
	e, r := newTarget(p), Result{Check: "it", Status: OK}
	e.node = client
	know(e)
	check(t.Context(), e, &r)
	return r
}

// documentedUser makes the user of docs/redis.md, with more rules, and returns the options
// of a client that is him.
func documentedUser(t *testing.T, server *redistest.Server, more ...any) *redis.Options {
	t.Helper()
	user := page.Block(t, "../../../../docs/redis.md", "ACL SETUSER elector on ")
	words := strings.Fields(strings.Replace(user, ">…", ">secret", 1))[3:]
	rules := make([]any, 0, len(words)+len(more))
	for _, word := range words {
		rules = append(rules, word)
	}
	server.PermitUser("elector", append(rules, more...)...)
	return &redis.Options{Addr: server.Addr(), Username: "elector", Password: "secret", ContextTimeoutEnabled: true}
}

// as is a client that the test closes.
func as(t *testing.T, options *redis.Options) *redis.Client {
	t.Helper()
	client := redis.NewClient(options)
	t.Cleanup(func() { _ = client.Close() })
	return client
}

// An election goes on beside it as if nothing happened.
func TestRunningElectionIsNotDisturbed(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	first := newTarget(Options{Client: server.Client(t), Config: config()})
	first.own = lock
	must.Succeed(t, first.rehearse(t.Context()).err) // or the election would wait for a LockTTL on this new server
	config := config()
	config.InstanceID = "leader"
	election, err := leaderelection.New(redisstore.New(server.Client(t)), &config, leaderelection.WithLogger(slog.New(slog.DiscardHandler)))
	must.Succeed(t, err)
	stopped := make(chan error, 1)
	go func() { stopped <- election.Start(t.Context()) }()
	defer func() { _ = election.Stop(); <-stopped }()
	eventually.That(t, "a leader", election.IsLeader)
	term := election.Term()

	found := examine(t, server.Client(t))

	found.allAreOK()
	found.is("election", OK, `"leader"`)
	if note := found.TakingPart[0].Note; !strings.HasPrefix(note, "its program is doctor.test") {
		t.Errorf("of the leader, it says %q", note)
	}
	elsewhere := examine(t, as(t, &redis.Options{Addr: server.Addr(), DB: 1}))
	elsewhere.is("election", Warn, "in database 0 of this Redis")
	elsewhere.answers(Yes, `"leader" on`, "this URL has database 1")
	if !election.IsLeader() || election.Term() != term {
		t.Error("the leader leads no more")
	}
}

// What is tried lies beside the election, whatever that is called: in its slot, and where
// an ACL permits it, but under none of its names.
func TestOwnElectionLiesBesideTheRealOne(t *testing.T) {
	t.Parallel()
	client := nobody(t)
	for _, name := range []string{"jobs:lock", "a}b", "{}", "", "{app}:lock", "{app}", "a b", "{7}a}b"} {
		e := newTarget(Options{Client: client, Config: leaderelection.Config{RedisKeyName: name}})
		own := redisregister.NamesOf(e.own)
		for _, key := range append(own.Keys(), own.Events) {
			if redisregister.SlotOf(key) != redisregister.SlotOf(name) {
				t.Errorf("%q: %q lies in another slot", name, key)
			}
			if !strings.HasPrefix(key, e.names.Events) || slices.Contains(e.names.Keys(), key) || key == e.names.Events {
				t.Errorf("%q: %q is not beside its keys and channels", name, key)
			}
		}
	}
}

// Ctrl-C in the middle leaves nothing either. On a new server, an election waits for a TTL of 100 ms.
func TestInterruptionLeavesNothing(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	e := newTarget(Options{Client: server.Client(t), Config: config()})
	must.Succeed(t, e.find(t.Context()))
	ctx, cancel := context.WithTimeout(t.Context(), leaderelection.MinLockTTL/2)
	defer cancel()
	r := Result{Status: OK}
	if permissions(ctx, e, &r); r.Status == OK {
		t.Errorf("it was not interrupted: %+v", r)
	}
	if left := server.Client(t).Keys(t.Context(), "*").Val(); len(left) != 0 {
		t.Errorf("it leaves %q behind", left)
	}
}
