//go:build unix

package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/testenv"
)

func TestOncePassesTheScheduledTime(t *testing.T) {
	t.Parallel()
	const outer = "2020-02-02T02:00:00Z"
	url := redisWithoutQuarantine(t).URL()
	run := func(args ...string) string {
		env := []string{"LEADER_STORE=" + url, "LEADER_RUN_DUE=" + outer, "TZ=Asia/Tokyo"}
		p := start(t, env, append(args, "--ttl", "1m", "--quiet", "--", "sh", "-c", "echo ${LEADER_RUN_DUE-unset}")...)
		p.expectStatus(0)
		if logged := p.logWithoutStalls(); logged != "" {
			t.Errorf("%q logged %q, want nothing", args, logged)
		}
		return strings.TrimSpace(p.stdout.String())
	}
	tokyo, err := time.LoadLocation("Asia/Tokyo")
	must.Succeed(t, err)
	for key, test := range map[string]struct {
		args   []string
		suffix string
	}{
		"schedule": {[]string{"--schedule", "30 2 * * *"}, "T02:30:00+09:00"},
		"period":   {[]string{"--per", "month"}, "-01T00:00:00+09:00"},
		"nested":   {[]string{"--schedule", "@yearly", "--", os.Args[0], "run", "--key", "lock"}, "-01-01T00:00:00+09:00"},
	} {
		got := run(append([]string{"once", "--key", key, "--quiet", "--ttl", "1m"}, test.args...)...)
		want := statusOf(t, url, key).Job.Period.From.In(tokyo).Format(time.RFC3339)
		if got != want || !strings.HasSuffix(got, test.suffix) {
			t.Errorf("%s: got %q, want %q, which ends in %q", key, got, want, test.suffix)
		}
	}
	if got := run("once", "--key", "duration", "--per", "1h"); got != "unset" {
		t.Errorf("without fixed times: got %q, want the variable to be unset", got)
	}
}

func TestHintRepeatsAJobWithItsScheduledTime(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	dir := t.TempDir()
	url := redisWithoutQuarantine(t).URL()
	write(t, dir, "job", "#!/bin/sh\nset -u\necho \"$LEADER_RUN_DUE\"\n", 0o700)
	write(t, dir, "leader", fmt.Sprintf("#!/bin/sh\n%s=1 exec '%s' \"$@\"\n", beLeader, os.Args[0]), 0o700)
	shell := func(line string) string {
		cmd := exec.Command("sh", "-c", line)
		cmd.Env = []string{"PATH=" + dir + ":" + os.Getenv("PATH"), "LEADER_STORE=" + url, "LEADER_TTL=1m", "TZ=Asia/Tokyo"}
		p := startCommand(t, cmd)
		p.expectStatus(0)
		return p.stdout.String()
	}

	farMonth := time.Now().AddDate(0, 6, 0).Month()
	line := fmt.Sprintf("leader once --key invoices --schedule '0 2 1 %d *' -- job", farMonth)
	want := shell(line)
	_, hint, _ := strings.Cut(shell(line), "To run it again: ")
	hint = strings.Replace(hint, "--store …", `--store "$LEADER_STORE"`, 1) // not at a terminal, so as in cron's mail
	if got := shell(hint); got != want {
		t.Errorf("the hint %q gave the job the time %q, want %q", hint, got, want)
	}
}
