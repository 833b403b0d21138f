package scale

import (
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/internal/testkit/releases"
)

var sizes = []int{1, 1000, 10000}

// A call is a shell command. $LEADER and $PROGRAM are one version's programs, $KEY is a name for this
// call and version, and $ROUND is the number of the round.
type call struct {
	name string
	line string
	want string // in its output
}

var calls = []call{
	{name: "`once`", line: `"$LEADER" once --key $KEY --per 1s -- echo ran`, want: "ran\n"},
	{name: "`lock`", line: `"$LEADER" lock --key $KEY -- echo ran`, want: "ran\n"},
	{name: "`TryLead`", line: `"$PROGRAM" "$LEADER_STORE" $KEY`, want: "ran\n"},
	{name: "`run`", line: `"$LEADER" run --key $KEY -- echo ran`, want: "ran\n"},
	{name: "`status`", line: `"$LEADER" status --key other0`, want: "other0"},
	{name: "`pause`", line: `"$LEADER" pause --key other0 --for 1s`, want: "paused"},
	{name: "`lock` with a new name", line: `"$LEADER" lock --key $KEY-$ROUND --ttl 3s -- echo ran`, want: "ran\n"},
}

type version struct{ name, leader, program string }

// A cell is one call of one version beside one number of elections. Its costs are sums over the rounds.
type cell struct {
	call
	store          store
	env            []string
	client, server time.Duration
	bytes          int64
}

// BenchmarkScale runs each call beside 1, 1,000 and 10,000 finished jobs. Each number has its own
// store, and the calls take turns, so that the machine's load affects them equally. Each figure is the
// mean of the rounds.
func BenchmarkScale(b *testing.B) {
	versions := []version{build(b, releases.Last), build(b, releases.Release{Version: "now", Commit: releases.Today})}
	for _, kind := range stores {
		b.Run(kind.name, func(b *testing.B) {
			filled := make([]store, len(sizes))
			for i, size := range sizes {
				filled[i] = kind.start(b)
				must.Run(b, exec.CommandContext(b.Context(), versions[1].program, filled[i].url, "other", strconv.Itoa(size)))
			}
			cells := newCells(versions, filled)
			createElections(b, cells)
			rounds := 0
			for b.Loop() {
				rounds++
				time.Sleep(time.Second) // the job's period
				for _, c := range cells {
					c.measure(b, rounds)
				}
			}
			printTable(kind.name, versions, cells, rounds)
		})
	}
}

func build(b *testing.B, release releases.Release) version {
	return version{
		name:    release.Version,
		leader:  release.Leader(b),
		program: releases.BuildAgainst(b, release.Commit, "testdata/program.go"),
	}
}

// newCells returns the cells in the order of the table.
func newCells(versions []version, filled []store) (cells []*cell) {
	for i, call := range calls {
		for j, version := range versions {
			for _, store := range filled {
				env := append(os.Environ(),
					"LEADER="+version.leader,
					"PROGRAM="+version.program,
					"LEADER_CONFIG="+os.DevNull,
					"LEADER_STORE="+store.url,
					fmt.Sprintf("KEY=key%d-%d", i, j),
				)
				cells = append(cells, &cell{call: call, store: store, env: env})
			}
		}
	}
	return cells
}

// createElections runs all calls once and together, because each can wait for a quarantine. Some may
// fail under that load, but their elections then exist too.
func createElections(b *testing.B, cells []*cell) {
	var all sync.WaitGroup
	for _, c := range cells {
		all.Go(func() { _ = c.command(b, 0).Run() })
	}
	all.Wait()
	for _, c := range cells {
		_ = c.command(b, 0).Run()
	}
}

func (c *cell) command(b *testing.B, round int) *exec.Cmd {
	command := exec.CommandContext(b.Context(), "sh", "-c", "exec "+c.line)
	command.Env = slices.Concat(c.env, []string{fmt.Sprint("ROUND=", round)})
	return command
}

func (c *cell) measure(b *testing.B, round int) {
	command := c.command(b, round)
	serverBefore := c.store.cpuTime()
	bytesBefore := bytesRead(b)
	output, err := command.CombinedOutput()
	c.bytes += bytesRead(b) - bytesBefore
	c.server += c.store.cpuTime() - serverBefore
	if !strings.Contains(string(output), c.want) {
		b.Fatalf("%s: got the output %q (error %v), want %q", c.line, output, err, c.want)
	}
	c.client += command.ProcessState.UserTime() + command.ProcessState.SystemTime() // includes its children
}

// bytesRead returns how much this process and its finished children have read from files and sockets.
func bytesRead(b *testing.B) (total int64) {
	text, err := os.ReadFile("/proc/self/io")
	must.Succeed(b, err)
	_, err = fmt.Sscanf(string(text), "rchar: %d", &total)
	must.Succeed(b, err)
	return total
}

func printTable(store string, versions []version, cells []*cell, rounds int) {
	fmt.Printf("\n| on %s: client's CPU ms / KB read / server's CPU ms |", store)
	for _, version := range versions {
		for _, size := range sizes {
			fmt.Printf(" %s, %d |", version.name, size)
		}
	}
	columns := len(versions) * len(sizes)
	fmt.Println("\n|---|" + strings.Repeat("---:|", columns))
	milliseconds := func(sum time.Duration) float64 { return sum.Seconds() * 1000 / float64(rounds) }
	for row := range slices.Chunk(cells, columns) {
		fmt.Printf("| %s |", row[0].name)
		for _, c := range row {
			fmt.Printf(" %.0f / %d / %.1f |", milliseconds(c.client), c.bytes/1000/int64(rounds), milliseconds(c.server))
		}
		fmt.Println()
	}
}
