package settings

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"example.com/leaderelection/internal/testkit/must"
)

func TestQuotesAreRemovedFromVariables(t *testing.T) {
	for _, test := range []struct{ flag, value, want string }{
		{"due", `"Sun 23:30"` + "\r", "Sun 23:30"},
		{"config", `'/etc/leader/jobs.yaml'`, "/etc/leader/jobs.yaml"},
		{"listen", `""`, ""},
		{"key", `"reports"`, `"reports"`},
		{"info-key", `"reports:info"`, `"reports:info"`},
		{"after", `"ip addr flush dev eth1"` + "\r", "ip addr flush dev eth1"},
		{"after", `'echo "$IP" down'`, `echo "$IP" down`},
		{"after", `"echo \"$IP\" down"`, `echo "$IP" down`},
		{"after", `"$DIR/undo" --all`, `"$DIR/undo" --all`},
		{"after", `"$DIR/undo" "$IP"`, `"$DIR/undo" "$IP"`},
		{"after", `echo "down"`, `echo "down"`},
		{"after", `"`, `"`},
	} {
		if got := unquoteVariable(test.flag, test.value); got != test.want {
			t.Errorf("%s=%s: got %s, want %s", VariableOf(test.flag), test.value, got, test.want)
		}
	}
}

func TestQuotesAroundThePathOfAProgramAreKept(t *testing.T) {
	program := filepath.Join(t.TempDir(), "undo all.bat") // the suffix makes it a program on Windows
	must.Succeed(t, os.WriteFile(program, nil, 0o700))
	if _, err := exec.LookPath(program); err != nil {
		t.Skipf("not tested: %v", err)
	}
	if line := `"` + program + `"`; unquoteShellLine(line) != line {
		t.Errorf("got %s, want %s", unquoteShellLine(line), line)
	}
}

func FuzzUnquoteShellLine(f *testing.F) {
	for _, line := range []string{`"a b"`, `'a' 'b'`, `"a \"b\""`, `"`, `"\"`} {
		f.Add(line)
	}
	f.Fuzz(func(t *testing.T, line string) {
		if got := unquoteShellLine(line); len(got) > len(line) {
			t.Errorf("unquoteShellLine(%q) = %q, want a result no longer than the input", line, got)
		}
	})
}
