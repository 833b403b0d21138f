//go:build unix

package testenv

import (
	"flag"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

var isChild = flag.Bool("child", false, "check the environment that the parent test has set")

func TestOnlyToolsSeeTheContributorsSettings(t *testing.T) {
	private := []string{
		"PGHOST=own", "PGPASSFILE=own", "MYSQL_PWD=own", "REDIS_URL=own", "ETCD_NAME=own", "KUBECONFIG=own",
		"LEADER_STORE=own", "LEADER_CONFIG=own", "LANG=own", "LC_ALL=own", "HOME=own", "XDG_CONFIG_HOME=own",
	}
	kept := []string{"TZ=Asia/Tokyo", "FORMAT=1", "CLUSTER_KUBECONFIG=own", "LEADERTEST_REQUIRE_SERVERS=yes"}
	all := slices.Concat(private, kept)
	if !*isChild {
		child := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$", "-child")
		child.Env = slices.Concat(all, []string{"PATH=" + os.Getenv("PATH")})
		if output, err := child.CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s", err, output)
		}
		return
	}
	output, err := Tool("env").Output()
	if err != nil {
		t.Fatal(err)
	}
	for _, variable := range all {
		if got, want := slices.Contains(os.Environ(), variable), slices.Contains(kept, variable); got != want {
			t.Errorf("the test sees %s: got %v, want %v", variable, got, want)
		}
		if !slices.Contains(strings.Fields(string(output)), variable) {
			t.Errorf("a tool got the environment\n%swant %s in it", output, variable)
		}
	}
}
