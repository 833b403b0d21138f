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
		command, want string
	}{
		"the invocation's own election": {
			args:    []string{store, "--key=it's"},
			command: "leader history",
			want:    `leader history --store … --key 'it'\''s'`,
		},
		"a name that looks like a suggestion": {
			args:    []string{store},
			command: `leader history --key 'it'\''s run leader history'`,
			want:    `leader history --store … --key 'it'\''s run leader history'`,
		},
		"a command that takes no --key": {
			args:    []string{store},
			command: "leader list",
			want:    "leader list --store …",
		},
		"a command that removes an election": {
			args:    []string{store, "--key=jobs"},
			command: "leader forget",
			want:    "leader forget --store …",
		},
		"another program's command": {
			args:    []string{store},
			command: "DEL 'run leader history'",
			want:    "DEL 'run leader history'",
		},
		"connection flags": {
			env:     map[string]string{"LEADER_TLS_SERVER_NAME": "redis"},
			args:    []string{store, "--password-file=password.txt"},
			command: "leader list",
			want:    "leader list --store … --password-file " + text.Argument(filepath.Join(dir, "password.txt")) + " --tls-server-name redis",
		},
		"PostgreSQL's variables": {
			env:     map[string]string{"PGDATABASE": "my jobs", "PGPASSWORD": "secret", "KUBECONFIG": "/staging"},
			args:    []string{"--store=postgres://"},
			command: "leader list",
			want:    "PGDATABASE='my jobs' leader list --store …",
		},
		"variables that the URL overrides, and secret options": {
			env:     map[string]string{"PGHOST": "other", "PGDATABASE": "other", "PGPORT": "6432", "PGOPTIONS": "-c app.key=secret"},
			args:    []string{"--store=postgres://host/jobs"},
			command: "leader list",
			want:    "PGOPTIONS='…' PGPORT=6432 leader list --store …",
		},
		"a kubeconfig": {
			env:     map[string]string{"PGDATABASE": "jobs", "KUBECONFIG": "staging.yaml"},
			args:    []string{"--store=kubernetes://"},
			command: "leader list",
			want:    "KUBECONFIG=" + text.Argument(filepath.Join(dir, "staging.yaml")) + " leader list --store …",
		},
		"secrets in place of files": {
			env:     map[string]string{"KUBECONFIG": "hunter2"},
			args:    []string{"--store=kubernetes://", "--password-file=hunter2"},
			command: "leader list",
			want:    "KUBECONFIG='…' leader list --store … --password-file '…'",
		},
		"an unrelated REDIS_URL": {
			env:     map[string]string{"LEADER_STORE": "redis://one", "REDIS_URL": "redis://another"},
			command: "leader list",
			want:    "REDIS_URL= leader list",
		},
		"a REDIS_URL that the user's command may need": {
			env:     map[string]string{"LEADER_STORE": "redis://one", "REDIS_URL": "redis://another"},
			command: "leader run --key job",
			want:    "leader run --store … --key job",
		},
		"a flag that repeats the variable": {
			env:     map[string]string{"LEADER_STORE": "redis://one"},
			args:    []string{"--store=redis://one"},
			command: "leader list",
			want:    "leader list",
		},
		"a flag that overrides the variable": {
			env:     map[string]string{"LEADER_STORE": "redis://one", "REDIS_URL": "redis://another"},
			args:    []string{store},
			command: "leader list",
			want:    "leader list --store …",
		},
		"a variable that was emptied": {
			env:     map[string]string{"LEADER_STORE": "", "REDIS_URL": "redis://one"},
			args:    []string{"--store=redis://one"},
			command: "leader list",
			want:    "leader list --store …",
		},
	} {
		t.Run(name, func(t *testing.T) {
			for variable := range (stores.Location{URL: "postgres://"}).Variables() {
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

			if got := Qualify(cmd, test.command); got != test.want {
				t.Errorf("got %q, want %q", got, test.want)
			}
		})
	}
}
