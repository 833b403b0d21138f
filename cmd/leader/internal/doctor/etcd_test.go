//go:build unix

package doctor

import (
	"strings"
	"testing"
	"time"

	"example.com/leaderelection/cmd/leader/internal/stores"
	eventually "example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/servertest"
)

func TestEtcdMemberThatReachesNoPeerIsNamed(t *testing.T) {
	t.Parallel()
	members := servertest.StartEtcd(t, 2).Members
	store, err := stores.Location{URL: "etcd://" + members[0].Addr()}.Open()
	must.Succeed(t, err)
	defer store.Close()

	members[1].Kill()
	eventually.That(t, "the doctor to name the member", func() bool {
		r := Result{Status: OK}
		judgeMembers(&r, listMembers(t.Context(), store.Backend().(stores.Etcd).Client, time.Second))
		return strings.HasSuffix(r.Found, "cut off: "+members[0].Addr())
	})
}
