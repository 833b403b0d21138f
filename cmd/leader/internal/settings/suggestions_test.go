package settings

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/spf13/cobra"

	"example.com/leaderelection/cmd/leader/internal/stores"
	"example.com/leaderelection/cmd/leader/internal/text"
	"example.com/leaderelection/internal/testkit/must"
)

func TestQualify(t *testing.T) {
	dir, err := os.Getwd()
	must.Succeed(t, err)
	const store = "--store=redis://:secret@host"
	for name, test := range map[string]struct {
		env           map[string]string
		args          []string
		message, want string
	}{
		"the invocation's own election": {
			args:    []string{store, "--key=it's"},
			message: "Run leader history to see why",
			want:    `Run leader history --store … --key 'it'\''s' to see why`,
		},
		"a name that looks like a suggestion": {
			args:    []string{store},
			message: `leader history --key 'it'\''s run leader history'`,
			want:    `leader history --store … --key 'it'\''s run leader history'`,
		},
		"a command that takes no --key": {
			args:    []string{store},
			message: "run leader list",
			want:    "run leader list --store …",
		},
		"a command that removes an election": {
			args:    []string{store, "--key=jobs"},
			message: "remove it with leader forget",
			want:    "remove it with leader forget --store …",
		},
		"a mention": {
			args:    []string{store},
			message: "leader history takes no arguments: see leader history --help",
			want:    "leader history takes no arguments: see leader history --help",
		},
		"connection flags": {
			env:     map[string]string{"LEADER_TLS_SERVER_NAME": "redis"},
			args:    []string{store, "--password-file=password"},
			message: "run leader list",
			want:    "run leader list --store … --password-file " + text.Argument(filepath.Join(dir, "password")) + " --tls-server-name redis",
		},
		"PostgreSQL's variables": {
			env:     map[string]string{"PGDATABASE": "my jobs", "PGPASSWORD": "secret", "KUBECONFIG": "/staging"},
			args:    []string{"--store=postgres://"},
			message: "run leader list",
			want:    "run PGDATABASE='my jobs' leader list --store …",
		},
		"a kubeconfig": {
			env:     map[string]string{"PGDATABASE": "jobs", "KUBECONFIG": "/staging"},
			args:    []string{"--store=kubernetes://"},
			message: "run leader list",
			want:    "run KUBECONFIG=/staging leader list --store …",
		},
		"a variable that overrides another": {
			env:     map[string]string{"LEADER_STORE": "redis://one", "REDIS_URL": "redis://another"},
			message: "run leader list",
			want:    "run leader list --store …",
		},
	} {
		t.Run(name, func(t *testing.T) {
			for _, variable := range (stores.Location{URL: "postgres://"}).Variables() {
				t.Setenv(variable, "")
			}
			cmd, _, err := applySettings(t, test.env, "", append([]string{"run"}, test.args...)...)
			must.Succeed(t, err)
			forget := &cobra.Command{Use: "forget"}
			forget.Flags().String("key", "", "")
			must.Succeed(t, forget.Flags().SetAnnotation("key", CommandLineOnly, []string{"true"}))
			list := &cobra.Command{Use: "list"}
			AddStoreFlags(list, new(stores.Location))
			cmd.Root().AddCommand(forget, list)

			if got := Qualify(cmd, test.message); got != test.want {
				t.Errorf("got %q, want %q", got, test.want)
			}
		})
	}
}
