package e2e

import (
	"os"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/testenv"
)

// The child of a shell that leader has replaced stands for any orphan that leader adopts.
func TestLeaderReapsTheChildrenThatItInherits(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	for name, line := range map[string]string{
		"short terms": "run --restart --retry 200ms -- sleep 1", // each guardian lives only briefly
		"no guardian": "serve --attended=false --listen 127.0.0.1:0",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			env := []string{"LEADER_STORE=" + redisWithoutQuarantine(t).URL()}
			leader := startProgram(t, "sh", env, "-c", `sleep 100 >&- 2>&- & echo $!; exec "$0" `+line, os.Args[0])
			leader.awaitOutput("\n")
			leader.awaitLog("leading")
			pid, err := strconv.Atoi(strings.TrimSpace(leader.stdout.String()))
			must.Succeed(t, err)
			kill(t, pid, syscall.SIGKILL)
			await(t, "leader to reap its child", func() bool { return contentOf("/proc/"+strconv.Itoa(pid)+"/stat") == "" })
		})
	}
}
