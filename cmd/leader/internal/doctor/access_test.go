package doctor

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"example.com/leaderelection/internal/proof/redistest"
	"example.com/leaderelection/internal/redisregister"
)

// As Redis puts it since 7.2, which is newer than the tests' own.
func TestRefusalWithinAScript(t *testing.T) {
	t.Parallel()
	err := redisregister.Classify(errors.New("ERR ACL failure in script: User x has no permissions to run the 'mget' command"))
	if !isRefusal(err) || !strings.Contains(reason(err), "'mget'") {
		t.Errorf("%v: taken for a refusal: %v, for the reason %q", err, isRefusal(err), reason(err))
	}
}

// What the documentation grants is enough. CONFIG it doesn't grant, and what only CONFIG
// tells is not called OK.
func TestDocumentedUserAndThoseWhoLackSomething(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		rules  []any
		expect func(findings)
	}{
		"nothing": {nil, func(f findings) {
			f.allAreOK("persistence")
			f.is("persistence", Warn, "snapshots are taken is not known", "NOPERM")
		}},
		"info": {[]any{"-info"}, func(f findings) {
			f.is("server", Warn, "not known", "ACL SETUSER elector +info")
			f.is("topology", Warn, "not known")
			f.is("eviction", Warn, "not known")
			f.is("persistence", Warn, "not known")
			f.is("replication", Warn, "not known")
			f.is("info", Warn, "scripts may not use it", "+info")
			f.is("permissions", Warn, "INFO")
		}},
		"subscribe": {[]any{"-subscribe"}, func(f findings) { f.is("wake-ups", Warn, "can't listen", "+subscribe", "--retry (2s)") }},
		"publish": {[]any{"-publish"}, func(f findings) {
			f.is("wake-ups", Warn, "wakes nobody")
			f.is("permissions", Warn, "PUBLISH")
		}},
		"evalsha": {[]any{"-evalsha"}, func(f findings) {
			f.is("scripts", Fail, "EVALSHA is refused")
			f.is("permissions", Fail, "can't be read")
		}},
		"set": {[]any{"-set"}, func(f findings) { f.is("permissions", Fail, "can't try a lease", "elector") }},
		"info key": {[]any{"resetkeys", "~jobs:lock", "~{jobs:lock}:*"}, func(f findings) {
			f.is("permissions", Warn, `can't be shown under "jobs:leader"`)
			f.is("keys", Warn, "jobs:leader")
		}},
		"lock": {[]any{"resetkeys", "~{jobs:lock}:*", "~jobs:leader"}, func(f findings) { f.is("permissions", Fail, "can't be read") }},
		"keys beside them": {[]any{"resetkeys", "~jobs:lock", "~{jobs:lock}:record", "~{jobs:lock}:copy", "~{jobs:lock}:history", "~{jobs:lock}:candidates", "~jobs:leader"}, func(f findings) {
			f.is("permissions", Fail, "can't try a lease", "~{jobs:lock}:*")
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			server := redistest.Start(t)
			test.expect(examine(t, as(t, documentedUser(t, server, test.rules...))))
			if left := server.Client(t).Keys(t.Context(), "*").Val(); len(left) != 0 {
				t.Errorf("it leaves %q behind", left)
			}
		})
	}
}

// Managed services hide some commands.
func TestCommandsThatAreNotThere(t *testing.T) {
	t.Parallel()
	hidden := func(commands ...string) *redistest.Server {
		options := make([]redistest.Option, 0, len(commands))
		for _, command := range commands {
			options = append(options, redistest.WithConfig("rename-command", command, ""))
		}
		return redistest.Start(t, options...)
	}
	found := examine(t, hidden("CONFIG", "ACL", "TYPE").Client(t))
	found.allAreOK("persistence")
	found.is("persistence", Warn, "not known", "unknown command 'config'")
	examine(t, hidden("DEL").Client(t)).is("permissions", Fail, "can't try a lease", "may be left", "DEL {jobs:lock}:events:doctor-")
}

func TestInfoThatIsMasked(t *testing.T) {
	t.Parallel()
	mini := redistest.StartMini(t)
	mini.MaskInfo(true)
	found := examine(t, mini.Client(t))
	found.is("info", Warn, "doesn't tell scripts master_replid, ", "evicted_keys, cmdstat")
	found.is("eviction", Warn, "not known")
	found.is("replication", Warn, "not known")
}

// The advice is that of all commands: package stores tests it.
func TestWhyNothingCanBeAsked(t *testing.T) {
	t.Parallel()
	locked := redistest.Start(t, redistest.WithConfig("requirepass", "secret"))
	open := redistest.Start(t)
	encrypted := redistest.Start(t, redistest.WithTLS())
	web := httptest.NewServer(http.NotFoundHandler())
	t.Cleanup(web.Close)
	for name, test := range map[string]struct {
		options redis.Options
		says    []string
	}{
		"nobody listens":   {redis.Options{Addr: "127.0.0.1:1"}, []string{"refused", "Nothing listens"}},
		"no such socket":   {redis.Options{Network: "unix", Addr: "/no/such/socket"}, []string{"no such socket"}},
		"no password":      {redis.Options{Addr: locked.Addr()}, []string{"asks for a password", "user:password@"}},
		"wrong password":   {redis.Options{Addr: locked.Addr(), Password: "hunter2"}, []string{"refuses the user name or password"}},
		"plaintext to TLS": {redis.Options{Addr: encrypted.Addr()}, []string{"closed without an answer", "rediss://"}},
		"no such database": {redis.Options{Addr: open.Addr(), DB: 99}, []string{"no database", "behind the host"}},
		"something else":   {redis.Options{Addr: web.Listener.Addr().String()}, []string{"something else than Redis", "correct the host and port"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test.options.ContextTimeoutEnabled = true
			test.options.DialerRetries = 1 // as leader has it
			found := examine(t, as(t, &test.options))
			found.is("reachable", Fail, test.says...)
			if len(found.of) != 1 {
				t.Errorf("it goes on with %d checks", len(found.of)-1)
			}
		})
	}
}

// From the beginning, or from any moment on: it ends, and nothing is called OK that was not seen.
func TestNetworkThatGoesSilent(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	for _, from := range []string{"reachable", "server", "permissions"} {
		t.Run("from "+from, func(t *testing.T) {
			t.Parallel()
			proxy := redistest.NewProxy(t, server.Addr())
			client := as(t, &redis.Options{Addr: proxy.Addr(), ContextTimeoutEnabled: true})
			found := examineWith(t, Options{Client: client, Config: config(), patience: time.Second}, func(check string) {
				if check == from {
					proxy.BlackHole()
				}
			})
			if from == "reachable" {
				found.is(from, Fail, "no answer within 2s", "firewall")
				return
			}
			for _, check := range []string{"wake-ups", "keys", "election"} { // which ask, each
				found.is(check, Warn)
			}
			found.is("permissions", Fail, "whether a lease is granted is not known")
			found.answers(NotKnown, "NOT KNOWN")
			for _, r := range found.of {
				if strings.Contains(r.Remedy, "ACL") {
					t.Errorf("a time-out is taken for a missing permission: %+v", r)
				}
			}
		})
	}
}

func TestValkeyWithoutLua(t *testing.T) {
	t.Parallel()
	mini := redistest.StartMini(t)
	mini.SetError("ERR Could not find scripting engine 'lua'")
	expect(t, judged(t, mini.Client(t), scripts, func(*target) {}), Fail, "Valkey has no engine for Lua scripts", "Lua module")
}
