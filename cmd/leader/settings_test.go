//go:build unix

package main

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"example.com/leaderelection/cmd/leader/internal/logs"
	"example.com/leaderelection/cmd/leader/internal/stores"
	"example.com/leaderelection/internal/proof/must"
)

// settled executes a command line in an environment with a file, up to where the command
// would begin, and returns the command as it is then.
func settled(t *testing.T, env map[string]string, file string, args ...string) (*cobra.Command, string, error) {
	t.Helper()
	for _, entry := range os.Environ() {
		if name, _, _ := strings.Cut(entry, "="); strings.HasPrefix(name, "LEADER_") || name == stores.RedisVariable {
			t.Setenv(name, "") // which is as if it was not there
		}
	}
	t.Setenv("LEADER_CONFIG", configured(t, file, 0o600))
	style := logs.Current()
	t.Cleanup(func() { logs.Use(style) })
	for name, value := range env {
		t.Setenv(name, value)
	}
	root := newRootCommand()
	cmd, _, err := root.Find(args)
	must.Succeed(t, err)
	cmd.RunE = func(*cobra.Command, []string) error { return nil }
	var warnings strings.Builder
	root.SetErr(&warnings)
	root.SetArgs(args)
	cmd, err = root.ExecuteC()
	return cmd, warnings.String(), tellOrigins(cmd, err)
}

// configured is the name of a new file with that in it.
func configured(t *testing.T, text string, mode os.FileMode) string {
	t.Helper()
	return write(t, t.TempDir(), "config.yaml", text, mode)
}

// What everybody may see of an instance is not the page of all elections. What a variable or a file names for other
// commands must not be deleted.
func TestWhatOnlyTheCommandLineSays(t *testing.T) {
	env := map[string]string{"LEADER_LISTEN": ":4040", "LEADER_YES": "true", "LEADER_OTHERS_ARE_GONE": "true", "LEADER_KEY": "weekly"}
	for _, test := range [][3]string{{"dashboard", "listen", "127.0.0.1:4041"}, {"forget", "yes", "false"}, {"forget", "key", "[]"}, {"end-quarantine", "others-are-gone", "false"}} {
		cmd, _, err := settled(t, env, "listen: :4040\nkey: monthly", test[0])
		if got := cmd.Flags().Lookup(test[1]).Value.String(); err != nil || got != test[2] {
			t.Errorf("leader %s has --%s %s, %v", test[0], test[1], got, err)
		}
	}
	if _, _, err := settled(t, nil, "yes: true", "list"); err == nil {
		t.Error("a file can say --yes")
	}
}

// REDIS_URL may be another program's: what is said to leader counts before it. What was given before there was a --store
// still finds it.
func TestWhereTheStoreIsFrom(t *testing.T) {
	for _, test := range []struct {
		env  map[string]string
		file string
		args []string
		want string
	}{
		{map[string]string{"LEADER_STORE": "variable"}, "store: file", []string{"--store", "flag"}, "flag"},
		{map[string]string{stores.RedisVariable: "other", "LEADER_STORE": "variable"}, "store: file", nil, "variable"},
		{map[string]string{stores.RedisVariable: "other"}, "store: file", nil, "file"},
		{map[string]string{stores.RedisVariable: "other"}, "", nil, "other"},

		{nil, "redis: file", nil, "file"},
		{map[string]string{stores.RedisVariable: "other"}, "redis: file", nil, "file"},
		{map[string]string{"LEADER_REDIS": "variable"}, "redis: file", nil, "variable"},
		{map[string]string{"LEADER_REDIS": "variable"}, "store: file", nil, "variable"},
		{map[string]string{"LEADER_STORE": "variable"}, "", []string{"--redis", "flag"}, "flag"},
		// While both states are in use, both names may be given: each takes its own.
		{nil, "redis: earlier\nstore: file", nil, "file"},
		{map[string]string{"LEADER_REDIS": "earlier", "LEADER_STORE": "variable"}, "", nil, "variable"},
		{nil, "", []string{"--store", "flag", "--redis", "earlier"}, "flag"},
	} {
		cmd, _, err := settled(t, test.env, test.file, append([]string{"list"}, test.args...)...)
		if got := cmd.Flags().Lookup("store").Value.String(); err != nil || got != test.want {
			t.Errorf("%v, %q, %v: %s, %v, want %s", test.env, test.file, test.args, got, err, test.want)
		}
	}
}

func TestWhatStandsAroundAValueIsTakenOff(t *testing.T) {
	for _, url := range []string{"redis://host\n", " redis://host\r\n", `"redis://host"`, "'redis://host'\r"} {
		cmd, _, err := settled(t, map[string]string{
			"LEADER_STORE": url, "LEADER_ID": "vm-1\n", "LEADER_KEY": "reports\n", "LEADER_TTL": "\"15s\"\r", "LEADER_QUIET": "'true'", "LEADER_TLS_CA": `"ca.pem"`,
		}, "", "serve")
		must.Succeed(t, err)
		for name, want := range map[string]string{"store": "redis://host", "id": "vm-1", "key": "reports\n", "ttl": "15s", "quiet": "true", "tls-ca": "ca.pem"} {
			if got := cmd.Flags().Lookup(name).Value.String(); got != want {
				t.Errorf("%q: --%s is %q, want %q", url, name, got, want)
			}
		}
	}
}

// Of two flags that exclude each other, the one with more weight counts.
func TestFlagsThatExcludeEachOther(t *testing.T) {
	quiet := func(cmd *cobra.Command) string {
		return cmd.Flags().Lookup("quiet").Value.String() + cmd.Flags().Lookup("verbose").Value.String()
	}
	if cmd, _, err := settled(t, map[string]string{"LEADER_VERBOSE": "true"}, "verbose: true", "serve", "-q"); err != nil || quiet(cmd) != "truefalse" {
		t.Errorf("-q beside LEADER_VERBOSE: %s, %v", quiet(cmd), err)
	}
	if cmd, _, err := settled(t, map[string]string{"LEADER_VERBOSE": "true", "LEADER_QUIET": "false"}, "quiet: true", "serve"); err != nil || quiet(cmd) != "falsetrue" {
		t.Errorf("LEADER_VERBOSE beside a file with quiet: %s, %v", quiet(cmd), err)
	}
}

func TestSettingsThatCannotBe(t *testing.T) {
	for name, test := range map[string]struct {
		env  map[string]string
		file string
		says []string
	}{
		"misspelt":            {nil, "tls_ca: file", []string{"config.yaml", "tls_ca", "did you mean tls-ca?"}},
		"of no command":       {nil, "nonsense: 7", []string{"config.yaml", "nonsense", "names of flags"}},
		"not a setting":       {nil, "config: file", []string{"config.yaml", "no setting config"}},
		"a value in a file":   {nil, "ttl: soon", []string{"ttl in ", "config.yaml", `"soon"`}},
		"a bare number":       {nil, "ttl: 10", []string{"ttl in ", `"10"`, `like "30s"`}},
		"another YAML":        {nil, "key: 007", []string{"key in ", "quotes"}},
		"yes is true":         {nil, "id: yes", []string{"id in ", "quotes"}},
		"a list":              {nil, "store: [redis://:hunter@host]", []string{"store in ", "one value"}},
		"nothing":             {nil, "store:", []string{"store in ", "one value"}},
		"twice":               {nil, "store: redis://:hunter@host\nstore: redis://:hunter@host", []string{"config.yaml", `"store"`}},
		"only a URL":          {nil, "redis://:hunter@host", []string{"config.yaml", "NAME: VALUE"}},
		"not in UTF-8":        {nil, "key: caf\xe9", []string{"config.yaml", "UTF-8"}},
		"not YAML":            {nil, "store: \"redis://:hunter@host", []string{"config.yaml", "yaml: "}},
		"a value":             {map[string]string{"LEADER_RESTART": "perhaps"}, "", []string{"LEADER_RESTART", `"perhaps"`}},
		"of another command":  {map[string]string{"LEADER_OUTPUT": "hunter"}, "", nil}, // no flag of run's
		"a file without end":  {map[string]string{"LEADER_CONFIG": "/dev/zero"}, "", []string{"--config /dev/zero", "is it the right file?"}},
		"a file that isn't":   {map[string]string{"LEADER_CONFIG": "/no/such/file"}, "", []string{"--config /no/such/file", "no such file", "from LEADER_CONFIG"}},
		"another's in a file": {nil, "terms: many", nil},
		"both of two":         {map[string]string{"LEADER_VERBOSE": "true", "LEADER_QUIET": "true"}, "", []string{"--quiet and --verbose: give one", "from LEADER_QUIET"}},
	} {
		t.Run(name, func(t *testing.T) {
			_, _, err := settled(t, test.env, test.file, "run", "--", "true")
			if test.says == nil { // it is of another command
				must.Succeed(t, err)
				return
			}
			if err == nil {
				t.Fatal("accepted")
			}
			expectIn(t, err.Error(), test.says...)
			if strings.Contains(err.Error(), "hunter") {
				t.Errorf("it shows the password: %q", err)
			}
		})
	}
}

// What a command finds wrong itself names the flag; who has not written that wants to know
// where it is from.
func TestErrorsTellWhereAValueIsFrom(t *testing.T) {
	const url = "redis://:hunter@host:port"
	file, earlier := configured(t, "grace: -1s", 0o600), configured(t, "redis: "+url, 0o600)
	for _, test := range []struct {
		variable, value string
		args            []string
		says            []string
	}{
		{"LEADER_TTL", "1ms", nil, []string{"--ttl 1ms: use at least", "--ttl is from LEADER_TTL"}},
		{"LEADER_CONFIG", file, nil, []string{"--grace -1s", "--grace is from grace in " + file}},
		{stores.RedisVariable, url, nil, []string{"--store: the Redis URL is not valid", "--store is from " + stores.RedisVariable}},
		{"LEADER_REDIS", url, nil, []string{"--store is from LEADER_REDIS\n"}},
		{"LEADER_CONFIG", earlier, nil, []string{"--store is from redis in " + earlier + "\n"}},
		{"LEADER_QUIET", "", []string{"--redis", url}, []string{"--store is from --redis\n"}},
	} {
		t.Run(test.says[0], func(t *testing.T) {
			t.Setenv(stores.RedisVariable, nobodyListens)
			t.Setenv(test.variable, test.value)
			got := call(slices.Concat([]string{"run"}, test.args, []string{"--", "true"})...)
			for _, words := range test.says {
				if got.status != statusFailed || !strings.Contains(got.stderr, words) || strings.Contains(got.stderr, "hunter") {
					t.Errorf("%+v does not say %q", got, words)
				}
			}
		})
	}
}

func TestDefaultFiles(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("LEADER_CONFIG", "")
	t.Setenv("XDG_CONFIG_HOME", dir)
	file := filepath.Join(dir, "leader", "config.yaml")
	expect := func(says string, args ...string) {
		t.Helper()
		expectIn(t, call(append([]string{"status"}, args...)...).stderr, says)
	}
	expect("no store given") // without a file
	write(t, dir, "leader/config.yaml", "store: "+nobodyListens, 0o600)
	expect("127.0.0.1:1: connect: connection refused")
	expect("no store given", "--config", "")
	must.Succeed(t, errors.Join(os.Remove(file), os.Mkdir(file, 0o700))) // it is there, and can't be read
	expect(file + ": is a directory")
}

// Commands that need no Redis need no settings either, and no file that is in order.
func TestSettingsDisturbNobodyElse(t *testing.T) {
	for name, value := range map[string]string{"LEADER_CONFIG": "/no/such/file", "LEADER_NO_DESCRIPTIONS": "nonsense", "LEADER_FOR": "nonsense"} {
		t.Setenv(name, value)
	}
	for _, words := range []string{"version", "help config", "config", "demo --help", "run --help"} {
		if got := call(strings.Fields(words)...); got.status != 0 || got.stderr != "" {
			t.Errorf("%s: %+v", words, got)
		}
	}
}

// What others set must not be taken for a mistake: a leader run around this one, and Kubernetes for a Service that is
// called leader.
func TestAVariableThatIsMisspeltIsWarnedOf(t *testing.T) {
	others := map[string]string{"LEADER_TERM": "7", "LEADER_ID": "vm-1", "LEADER_KEY": "reports", "LEADER_IP": "10.0.0.1", "LEADER_REPLICA_ACKS": "1",
		"LEADER_SERVICE_HOST": "10.0.0.1", "LEADER_SERVICE_PORT": "6379", "LEADER_SERVICE_PORT_REDIS": "6379", "LEADER_PORT": "tcp://10.0.0.1:6379",
		"LEADER_PORT_6379_TCP": "tcp://10.0.0.1:6379", "LEADER_PORT_6379_TCP_PROTO": "tcp", "LEADER_PORT_6379_TCP_PORT": "6379", "LEADER_PORT_6379_TCP_ADDR": "10.0.0.1"}
	for _, cmd := range newRootCommand().Commands() {
		if cmd.Flags().Lookup(configFlag) == nil {
			continue
		}
		if _, warnings, _ := settled(t, others, "", cmd.Name()); warnings != "" {
			t.Errorf("%s: %s", cmd.Name(), warnings)
		}
	}
	for _, name := range []string{"LEADER_REPLICA_ACK", "LEADER_REPLICAACKS", "LEADER_REPLICA_ACKZ", "LEADER_REPLICAS_ACKS"} {
		_, warnings, err := settled(t, map[string]string{name: "1"}, "", "serve")
		if want := "leader: warning: " + name + " is no setting: did you mean LEADER_REPLICA_ACKS?\n"; err != nil || warnings != want {
			t.Errorf("%q, %v, want %q", warnings, err, want)
		}
		t.Setenv(name, "")
	}
}

func TestAPasswordThatEverybodyCanReadIsWarnedOf(t *testing.T) {
	for _, test := range []struct {
		text string
		mode os.FileMode
		want bool
	}{
		{"store: redis://host\nsteering-token: hunter-hunter-hunter", 0o644, true},
		{"store: redis://user:hunter@host", 0o644, true},
		{"store: redis+sentinel://host,host/main?sentinel_password=hunter", 0o644, true},
		{"redis: redis://user:hunter@host", 0o644, true}, // the earlier name
		{"store: redis://user:hunter@host", 0o640, false},
		{"store: redis://user@host:6379/0", 0o644, false},
	} {
		file := configured(t, test.text, test.mode)
		_, warnings, err := settled(t, map[string]string{"LEADER_CONFIG": file}, "", "list")
		if err != nil || strings.Contains(warnings, file) != test.want || strings.Contains(warnings, "hunter") {
			t.Errorf("%s, %o: %q, %v", test.text, test.mode, warnings, err)
		}
	}
}

// Under leader run, leader status asks for the election whose leader that is. Another leader run there must not wait
// for its own parent, unless somebody says so: the name may be of another store.
func TestLeaderUnderLeader(t *testing.T) {
	parents := map[string]string{"LEADER_TERM": "7", "LEADER_KEY": "nightly", "LEADER_ID": "me"}
	for _, test := range []struct{ file, words, key string }{
		{"", "status", "nightly"},
		{"", "doctor", "nightly"},
		{"", "serve", ""},
		{"", "run true", ""},
		{"key: nightly", "run true", ""},
		{"key: other", "run true", "other"},
		{"", "run --key other true", "other"},
		{"", "run --key nightly true", "nightly"},
	} {
		cmd, _, err := settled(t, parents, test.file, strings.Fields(test.words)...)
		if key := cmd.Flags().Lookup("key").Value.String(); (err != nil) != (test.key == "") || err == nil && key != test.key {
			t.Errorf("leader %s, with %q in a file, is of the election %s, %v", test.words, test.file, key, err)
		}
		if id := cmd.Flags().Lookup("id"); id != nil && id.Value.String() != "" {
			t.Errorf("leader %s has its parent's name", test.words)
		}
	}
}

func TestSettingsThatEverybodyCanChangeAreWarnedOf(t *testing.T) {
	open := configured(t, "ttl: 15s", 0o600)
	must.Succeed(t, os.Chmod(open, 0o666))
	for path, want := range map[string]bool{open: true, configured(t, "ttl: 15s", 0o644): false, os.DevNull: false} {
		_, warnings, err := settled(t, nil, "", "status", "--config", path)
		if err != nil || strings.Contains(warnings, "everybody can change "+path) != want {
			t.Errorf("%s: %q, %v", path, warnings, err)
		}
	}
}
