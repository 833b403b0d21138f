package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"example.com/leaderelection/internal/testkit/docexample"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/servertest"
	"example.com/leaderelection/internal/testkit/testenv"
)

const etcdPage = storePages + "etcd.md"

// An etcdMachine is one of the three machines of the etcd page. It is a network namespace, so the
// page's addresses and the defaults of etcdctl need no change, and reach only this test's servers.
type etcdMachine struct {
	t         *testing.T
	shell     func(script string) *process
	namespace *process
	dir       string // stands in for /var/lib/etcd
	settings  string // stands in for /etc/default/etcd
	member    *process
}

// bootEtcdMachines connects machines to a switch that has no route out.
func bootEtcdMachines(t *testing.T, count int) (machines []*etcdMachine) {
	t.Helper()
	dir := t.TempDir()
	must.Succeed(t, os.Symlink(servertest.Program(t, "etcd", "make servers"), filepath.Join(dir, "etcd")))
	shell := readerShell(t, dir)
	boot := func(script string) *process {
		namespace := shell("exec unshare --net sh -ec '" + script + "; echo booted; exec cat'")
		namespace.awaitOutput("booted")
		return namespace
	}
	lan := boot("ip link add lan up type bridge")
	for i := 1; i <= count; i++ {
		m := &etcdMachine{t: t, shell: shell, dir: t.TempDir()}
		m.namespace = boot(fmt.Sprintf(`ip link set lo up
			ip link add eth0 up type veth peer name port%[1]d netns %[2]d
			ip address add 10.0.0.%[1]d/24 dev eth0
			nsenter --net --target %[2]d ip link set port%[1]d master lan up`, i, lan.Pid))
		m.settings = strings.NewReplacer(
			"NAME=m1", fmt.Sprint("NAME=m", i),
			"URLS=http://10.0.0.1", fmt.Sprint("URLS=http://10.0.0.", i),
			"/var/lib/etcd", "'"+m.dir+"'",
		).Replace(docexample.Block(t, etcdPage, "ETCD_NAME="))
		machines = append(machines, m)
	}
	return machines
}

// start starts a command on the machine, with the given variables.
func (m *etcdMachine) start(variables, command string) *process {
	m.t.Helper()
	return m.shell(fmt.Sprintf("set -a\n%s\nexec nsenter --net --target %d %s", variables, m.namespace.Pid, command))
}

// run runs a command on the machine, and returns its output. It repeats a command that fails, because
// etcd refuses requests while it elects its own leader or a member has only just connected.
func (m *etcdMachine) run(command string) string {
	m.t.Helper()
	var last *process
	await(m.t, "the success of "+command, func() bool {
		time.Sleep(time.Second)
		last = m.start("", command)
		return last.status() == 0
	})
	return last.stdout.String()
}

func TestApplicationsFollowTheEtcdPage(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	needs(t, "etcdctl", "ip", "nsenter", "unshare")
	command := func(prefix string) string {
		line, _, _ := strings.Cut(docexample.Block(t, etcdPage, prefix), "\n")
		return line
	}
	store := command("LEADER_STORE=")
	machines := bootEtcdMachines(t, 3)
	for _, m := range machines {
		m.member = m.start(m.settings, "etcd")
		m.start(store, "leader run --key daemon --restart -- cat")
	}
	healthy, lost := machines[0], machines[2]
	healthy.run(command("leader status"))
	report := healthy.run("env " + store + " leader doctor --key daemon")
	for _, warning := range regexp.MustCompile(`(?m)^WARN +(\S+).*`).FindAllStringSubmatch(report, -1) {
		if check := warning[1]; check != "round-trip" && check != "clock" { // a busy machine can affect those
			t.Errorf("the doctor reports %q, want no warning", warning[0])
		}
	}
	members := healthy.run(command("etcdctl member list"))
	healthy.run("etcdctl role add ROLE")
	healthy.run(command("etcdctl role grant-permission"))
	for _, m := range machines {
		m.run("etcdctl defrag")
	}
	monitor := command("etcdctl endpoint health")
	healthy.run(monitor)

	lost.member.Kill()
	must.Succeed(t, os.RemoveAll(lost.dir))
	if healthy.start("", monitor).status() == 0 {
		t.Errorf("%s succeeded while a member was down, want a failure", monitor)
	}
	id := regexp.MustCompile(`(?m)^(\w+), started, m3,`).FindStringSubmatch(members)
	if id == nil {
		t.Fatalf("got the members\n%s\nwant m3 among them", members)
	}
	healthy.run(strings.Replace(command("etcdctl member remove"), "ID", id[1], 1))
	printed := regexp.MustCompile(`(?m)^ETCD_.*\n`).FindAllString(healthy.run(command("etcdctl member add")), -1)
	lost.member = lost.start(lost.settings+strings.Join(printed, ""), "etcd")
	healthy.run(monitor)

	// The cluster now has a majority only if the replaced member has really joined it.
	healthy.member.Kill()
	lost.start(store, "leader run --key later -- true").expectStatus(0)
}

func TestApplicationsRestoreEtcdAsOnItsPage(t *testing.T) {
	testenv.SkipIfShort(t)
	t.Parallel()
	needs(t, "etcdctl", "ip", "nsenter", "unshare")
	t.Run("from an older backup", func(t *testing.T) { restoreEtcd(t, false) })
	t.Run("from the surviving member", func(t *testing.T) { restoreEtcd(t, true) })
}

// restoreEtcd follows the page after two of the three machines have lost their disks. Unless the
// backup is then taken from the survivor, it lacks a pause, a resume and a run.
func restoreEtcd(t *testing.T, fromSurvivor bool) {
	t.Parallel()
	backUp := docexample.Span(t, docexample.Section(t, etcdPage, "### Restoring a backup"), "snapshot save")
	store, _, _ := strings.Cut(docexample.Block(t, etcdPage, "LEADER_STORE="), "\n")
	record := strings.Replace(docexample.Block(t, etcdPage, "leader once"), nightlySchedule, distantSchedule(), 1)
	job := strings.Replace(record, "-- true", "-- echo invoices sent", 1)
	machines := bootEtcdMachines(t, 3)
	for _, m := range machines {
		m.member = m.start(m.settings, "etcd")
	}
	survivor := machines[0]
	run := func(command string) string { return survivor.run("env " + store + " " + command) }
	startInstances := func() (resumed, paused *process) {
		resumed = survivor.start(store, "leader run --key daemon -- cat")
		paused = survivor.start(store, "leader run --key import -- cat")
		return resumed, paused
	}
	resumeAndPause := func() {
		run("leader resume --key daemon")
		run("leader pause --key import")
	}
	resumed, paused := startInstances()
	resumed.awaitLog("leading")
	paused.awaitLog("leading")
	run("leader pause --key daemon")
	run(backUp)
	resumeAndPause()
	expectIn(t, run(job), "invoices sent")

	for _, m := range machines[1:] {
		m.member.Kill()
		must.Succeed(t, os.RemoveAll(filepath.Join(m.dir, "elections")))
	}
	if fromSurvivor {
		await(t, "the survivor to notice the loss", func() bool {
			return survivor.start("", "etcdctl endpoint health").status() != 0
		})
		run(backUp)
	}
	resumed.terminate()
	paused.terminate()
	survivor.member.Kill()
	for _, m := range machines {
		settings := write(t, m.dir, "settings", m.settings, 0o600)
		restore := strings.Replace(etcdRestoreScript(t), "/etc/default/etcd", "'"+settings+"'", 1)
		const withoutPackage = "chown() { :; }; systemctl() { :; }\n" // there is no user etcd, and no unit
		m.start("", "sh -e '"+write(t, m.dir, "restore", withoutPackage+restore, 0o600)+"'").expectStatus(0)
		m.member = m.start(m.settings, "etcd")
	}
	if !fromSurvivor {
		resumeAndPause()
		run(record)
	}
	resumed, paused = startInstances()

	resumed.awaitLog("leading")
	paused.awaitLog("paused")
	expectIn(t, run("leader list"), "healthy", "paused")
	if output := run(job); strings.Contains(output, "invoices sent") {
		t.Errorf("the finished job printed %q, want it to be skipped", output)
	}
}

// etcdRestoreScript returns the page's script, with the program that the page names for the server's
// version. A cluster of etcd 3.7 does not form from what an old etcdctl has restored.
func etcdRestoreScript(t *testing.T) string {
	script := docexample.Block(t, etcdPage, ". /etc/default/etcd")
	version := must.Run(t, exec.Command(servertest.Program(t, "etcd", "make servers"), "--version"))
	if regexp.MustCompile(`etcd Version: 3\.[45]\.`).Match(version) {
		return script
	}
	return strings.Replace(script, "etcdctl", "'"+servertest.Program(t, "etcdutl", "make servers")+"'", 1)
}
