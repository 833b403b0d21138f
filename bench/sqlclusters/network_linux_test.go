package sqlclusters

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"example.com/leaderelection/internal/child"
	"example.com/leaderelection/internal/testkit/await"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/servertest"
)

var enabled = flag.Bool("clusters", false, "run the tests, which need root")

func TestMain(m *testing.M) {
	await.Timeout = 3 * time.Minute // Patroni alone can take 40 seconds to replace a primary
	os.Exit(m.Run())
}

// require skips the test unless it is enabled and the programs are installed.
func require(t *testing.T, programs ...string) {
	t.Helper()
	if !*enabled {
		t.Skip("run make test-sql-clusters")
	}
	if os.Geteuid() != 0 {
		t.Fatal("this test needs root, because it creates network namespaces")
	}
	for _, name := range append(programs, "ip") {
		servertest.Program(t, name, "apt-get install curl etcd-server galera-4 haproxy iproute2 mariadb-server patroni pgpool2 postgresql python3-etcd")
	}
}

// eventually is like [await.Success], but polls slowly, because most attempts start a process.
func eventually(t *testing.T, what string, try func() error) {
	t.Helper()
	await.Success(t, what, func() error {
		time.Sleep(250 * time.Millisecond)
		return try()
	})
}

// A network connects machines to a switch that has no route out.
type network struct {
	t   *testing.T
	dir string // the working directory of all processes, with their logs

	hub        *machine   // has the switch, and runs etcd or HAProxy
	nodes      []*machine // host1 to host3, which also share the name "database"
	app1, app2 *machine
}

// A machine is a network namespace.
type machine struct {
	*network
	name, ip  string
	namespace string // the ID of the process that keeps it alive
	processes []*child.Process
}

func newNetwork(t *testing.T) *network {
	t.Helper()
	dir, err := os.MkdirTemp("", "cluster") //nolint:usetesting // the servers' users cannot enter t.TempDir
	must.Succeed(t, err)
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	must.Succeed(t, os.Chmod(dir, os.ModeSticky|0o777))
	n := &network{t: t, dir: dir}
	t.Cleanup(n.printLogsOnFailure)

	n.hub = n.boot("hub", 10)
	n.nodes = []*machine{n.boot("host1", 11), n.boot("host2", 12), n.boot("host3", 13)}
	n.app1 = n.boot("app1", 21)
	n.app2 = n.boot("app2", 22)
	n.hub.configure("link add lan up type bridge", "link add island up type bridge")
	all := append([]*machine{n.hub, n.app1, n.app2}, n.nodes...)
	hosts := "127.0.0.1 localhost\n"
	for _, m := range all {
		m.connect(all)
		hosts += m.ip + " " + m.name + "\n"
	}
	for _, node := range n.nodes {
		hosts += node.ip + " database\n"
	}
	n.write("hosts", hosts)
	return n
}

func (n *network) boot(name string, number int) *machine {
	n.t.Helper()
	holder := exec.Command("unshare", "--net", "sh", "-c", "echo; exec sleep 1h")
	output, err := holder.StdoutPipe()
	must.Succeed(n.t, err)
	process, err := child.Start(holder)
	must.Succeed(n.t, err)
	n.t.Cleanup(process.Kill)
	_, err = output.Read(make([]byte, 1)) // until then, the process may be in the test's own namespace
	must.Succeed(n.t, err)
	m := &machine{network: n, name: name, ip: fmt.Sprint("10.0.0.", number), namespace: strconv.Itoa(process.Pid)}
	n.t.Cleanup(m.crash)
	return m
}

func (n *network) write(name, content string) string {
	n.t.Helper()
	path := filepath.Join(n.dir, name)
	must.Succeed(n.t, os.WriteFile(path, []byte(content), 0o644))
	return path
}

// cutOff moves machines to another switch, where they reach only each other.
func (n *network) cutOff(machines ...*machine) {
	for _, m := range machines {
		n.hub.configure("link set " + m.name + " master island")
	}
}

func (n *network) printLogsOnFailure() {
	if !n.t.Failed() {
		return
	}
	files, _ := filepath.Glob(filepath.Join(n.dir, "*.log"))
	for _, file := range files {
		text, _ := os.ReadFile(file)
		n.t.Logf("the end of %s:\n%s", filepath.Base(file), text[max(0, len(text)-2000):])
		if err := os.WriteFile(filepath.Join(n.t.ArtifactDir(), filepath.Base(file)), text, 0o644); err != nil {
			n.t.Logf("cannot keep that log: %v", err)
		}
	}
}

// connect plugs m into the switch. Its ARP entries are permanent, so that a lost neighbor is silent,
// as it is behind a router. Otherwise connections to that neighbor would fail within seconds.
func (m *machine) connect(neighbors []*machine) {
	m.hub.configure(fmt.Sprintf("link add %s up master lan type veth peer name eth0 address %s netns %s", m.name, m.mac(), m.namespace))
	m.configure("link set lo up", "link set eth0 up", "address add "+m.ip+"/24 dev eth0")
	for _, neighbor := range neighbors {
		m.configure("neighbor add " + neighbor.ip + " lladdr " + neighbor.mac() + " dev eth0")
	}
}

func (m *machine) mac() string { return strings.Replace(m.ip, "10.0.0.", "02:00:00:00:00:", 1) }

// configure runs commands of ip(8).
func (m *machine) configure(commands ...string) {
	m.t.Helper()
	ip := exec.Command("nsenter", "--net", "--target", m.namespace, "ip", "-batch", "-")
	ip.Stdin = strings.NewReader(strings.Join(commands, "\n") + "\n")
	must.Run(m.t, ip)
}

// command prepares a command with its own PID namespace, so that its descendants die with it.
func (m *machine) command(args ...string) *exec.Cmd {
	command := exec.Command("nsenter", slices.Concat(
		[]string{"--net", "--target", m.namespace},
		[]string{"unshare", "--pid", "--ipc", "--uts", "--mount-proc", "--kill-child"},
		[]string{"sh", "-ec", `hostname "$0"; mount --bind hosts /etc/hosts; "$@"; exit`, m.name},
		args,
	)...)
	command.Dir = m.dir
	command.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + m.dir, "LANG=C.UTF-8", "LEADER_CONFIG=/dev/null"}
	return command
}

// start runs a command in the background, until the machine crashes or the test ends.
func (m *machine) start(logName string, args ...string) {
	m.t.Helper()
	log, err := os.OpenFile(filepath.Join(m.dir, logName+"-"+m.name+".log"), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	must.Succeed(m.t, err)
	defer log.Close()
	command := m.command(args...)
	command.Stdout = log
	command.Stderr = log
	process, err := child.Start(command)
	must.Succeed(m.t, err)
	m.processes = append(m.processes, process)
}

// run runs a command that must succeed, and returns its output.
func (m *machine) run(args ...string) string {
	m.t.Helper()
	return string(must.Run(m.t, m.command(append([]string{"timeout", "3m"}, args...)...)))
}

// awaitOutput repeats a command until it succeeds, and its output contains want.
func (m *machine) awaitOutput(want string, args ...string) {
	m.t.Helper()
	eventually(m.t, fmt.Sprintf("%q from %q", want, args), func() error {
		command := m.command(append([]string{"timeout", "1m"}, args...)...)
		output, err := command.CombinedOutput()
		if err != nil || !strings.Contains(string(output), want) {
			return fmt.Errorf("got %q and %v", output, command.ProcessState)
		}
		return nil
	})
}

// crash kills all processes of the machine.
func (m *machine) crash() {
	for _, process := range m.processes {
		process.Kill()
	}
}

// vanish crashes the machine without closing its connections.
func (m *machine) vanish() {
	m.cutOff(m)
	m.crash()
}
