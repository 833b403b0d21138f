//go:build unix

package settings

import (
	"errors"
	"os"
	"strings"
	"testing"

	"example.com/leaderelection/internal/proof/must"
)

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
		_, warnings, err := settled(t, map[string]string{"LEADER_CONFIG": file}, "", "run")
		if err != nil || strings.Contains(warnings, file) != test.want || strings.Contains(warnings, "hunter") {
			t.Errorf("%s, %o: %q, %v", test.text, test.mode, warnings, err)
		}
	}
}

func TestSettingsThatEverybodyCanChangeAreWarnedOf(t *testing.T) {
	open := configured(t, "ttl: 15s", 0o600)
	must.Succeed(t, os.Chmod(open, 0o666))
	for path, want := range map[string]bool{open: true, configured(t, "ttl: 15s", 0o644): false, os.DevNull: false} {
		_, warnings, err := settled(t, nil, "", "run", "--config", path)
		if err != nil || strings.Contains(warnings, "everybody can change "+path) != want {
			t.Errorf("%s: %q, %v", path, warnings, err)
		}
	}
}

func TestRereadStoreFollowsOnlyTheSettingThatWasUsed(t *testing.T) {
	for _, test := range []struct{ variable, before, after, want string }{
		{"", "store: old", "store: new", "new"},
		{"", "redis: old", "redis: new", "new"},
		{"", "store: old", "redis: new", ""},
		{"", "store: old", "store: [", ""},
		{"variable", "store: old", "store: new", ""},
	} {
		cmd, _, err := settled(t, map[string]string{"LEADER_STORE": test.variable}, test.before, "run")
		must.Succeed(t, errors.Join(err, os.WriteFile(os.Getenv("LEADER_CONFIG"), []byte(test.after), 0o600)))
		if got, ok := RereadStore(cmd); got != test.want || ok != (test.want != "") {
			t.Errorf("%+v: got %q, %v", test, got, ok)
		}
	}
}
