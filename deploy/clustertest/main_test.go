package clustertest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// clusterTimeout limits each command and each wait. It is longer than the other tests' timeout,
// because Kubernetes takes at least 50 s to notice that a kubelet has stopped.
const clusterTimeout = 3 * time.Minute

// cluster is the cluster under test. Only explicit variables select it, because the tests drain
// nodes, cut them off and freeze the API server.
var cluster struct {
	kubeconfig   string
	nodeExec     []string // the command that runs its remaining arguments on a node
	home         string   // kubectl's home directory, so that it never reads the user's
	controlPlane node
	nodes        []node
}

func TestMain(m *testing.M) {
	if err := runTests(m); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func runTests(m *testing.M) (err error) {
	cluster.kubeconfig = os.Getenv("CLUSTER_KUBECONFIG")
	cluster.nodeExec = strings.Fields(os.Getenv("CLUSTER_NODE_EXEC"))
	images, _ := filepath.Glob(filepath.Join(os.Getenv("CLUSTER_IMAGES"), "*.tar"))
	if cluster.kubeconfig == "" || len(cluster.nodeExec) == 0 || len(images) == 0 {
		return errors.New(`these tests need CLUSTER_KUBECONFIG, CLUSTER_NODE_EXEC and CLUSTER_IMAGES: run "make test-cluster"`)
	}
	cluster.home, err = os.MkdirTemp("", "clustertest")
	if err != nil {
		return err
	}
	defer os.RemoveAll(cluster.home)
	if err := findNodes(); err != nil {
		return err
	}
	for _, n := range cluster.nodes {
		if err := n.loadImages(images); err != nil {
			return err
		}
	}
	defer keepLogs()()
	m.Run() // the testing package exits with its result
	results.print()
	return nil
}

func findNodes() error {
	// With a kubeconfig that has no context, kubectl would fall back to a default server.
	if _, err := kubectl("", "config", "current-context"); err != nil {
		return fmt.Errorf("CLUSTER_KUBECONFIG selects no cluster: %w", err)
	}
	const role, names = "node-role.kubernetes.io/control-plane", "--output=jsonpath={.items[*].metadata.name}"
	controlPlane, err := kubectl("", "get", "nodes", "--selector", role, names)
	if err != nil {
		return err
	}
	workers, err := kubectl("", "get", "nodes", "--selector", "!"+role, names)
	if err != nil {
		return err
	}
	if len(strings.Fields(controlPlane)) != 1 || len(strings.Fields(workers)) != 2 {
		return fmt.Errorf("the cluster has control plane nodes %q and workers %q, want one and two", controlPlane, workers)
	}
	cluster.controlPlane = node(controlPlane)
	for name := range strings.FieldsSeq(controlPlane + " " + workers) {
		cluster.nodes = append(cluster.nodes, node(name))
	}
	return nil
}

// kubectl runs kubectl on the cluster under test, without the user's environment.
func kubectl(stdin string, args ...string) (string, error) {
	return execute([]string{"HOME=" + cluster.home, "PATH=" + os.Getenv("PATH")}, strings.NewReader(stdin),
		append([]string{"kubectl", "--kubeconfig", cluster.kubeconfig}, args...))
}

// execute runs a command and returns its standard output. A nil env inherits the environment.
func execute(env []string, stdin io.Reader, args []string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), clusterTimeout)
	defer cancel()
	var stdout, stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, args[0], args[1:]...)
	cmd.Env, cmd.Stdin, cmd.Stdout, cmd.Stderr, cmd.WaitDelay = env, stdin, &stdout, &stderr, time.Minute
	if err := cmd.Run(); err != nil {
		return stdout.String(), fmt.Errorf("%s: %w\n%s", strings.Join(args, " "), errors.Join(err, ctx.Err()), &stderr)
	}
	return stdout.String(), nil
}

// eventually fails the test unless check returns nil before a generous timeout. It polls slowly,
// because each check starts processes that compete with the cluster for the CPU.
func eventually(t *testing.T, check func() error) {
	t.Helper()
	deadline := time.Now().Add(clusterTimeout)
	for err := check(); err != nil; err = check() {
		if time.Now().After(deadline) {
			t.Fatalf("after %v: %v", clusterTimeout, err)
		}
		time.Sleep(time.Second)
	}
}
