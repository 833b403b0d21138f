package e2e

import (
	"bufio"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"example.com/leaderelection/internal/child"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/leaderhttp"
)

func init() {
	if len(os.Args) > 1 && os.Args[1] == "application" {
		beApplication(os.Args[2:])
	}
}

// An application is a process that works while its sidecar has it lead, as our examples in other
// languages do.
func beApplication(args []string) {
	flags := flag.NewFlagSet("application", flag.ExitOnError)
	lingers := flags.Duration("lingers", 0, "work on for that long after a stop, and then hang up")
	listen := flags.String("listen", "", "also answer requests there, with the term")
	_ = flags.Parse(args)

	var told struct {
		sync.Mutex   // held during a step
		term         int64
		unix, uptime float64
	}
	step := func(work func()) (leads bool) {
		told.Lock()
		defer told.Unlock()
		var up float64
		text, _ := os.ReadFile("/proc/uptime")
		_, err := fmt.Sscan(string(text), &up)
		if leads = err == nil && up < told.uptime && float64(time.Now().UnixNano())/1e9 < told.unix; leads {
			work()
		}
		return leads
	}
	go func() {
		for ; ; time.Sleep(time.Millisecond) {
			step(func() {
				fmt.Println("working in term", told.term)
				time.Sleep(10 * time.Millisecond)
				fmt.Println("done in term", told.term)
			})
		}
	}()
	if *listen != "" {
		go func() {
			panic(http.ListenAndServe(*listen, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				answer := func() { _, _ = fmt.Fprint(w, told.term) }
				if step(answer) {
					return
				}
				time.Sleep(20 * time.Millisecond) // the leader may just change
				if !step(answer) {
					w.WriteHeader(http.StatusServiceUnavailable)
				}
			})))
		}()
	}
	for ; ; time.Sleep(10 * time.Millisecond) {
		response, err := http.Get("http://" + os.Getenv("SIDECAR") + "/lead?pid=" + strconv.Itoa(os.Getpid()))
		if err != nil {
			continue
		}
		for lines := bufio.NewScanner(response.Body); lines.Scan() && !strings.HasPrefix(lines.Text(), "stop "); {
			told.Lock()
			_, _ = fmt.Sscanf(lines.Text(), "lead %d %f %f", &told.term, &told.unix, &told.uptime)
			told.Unlock()
		}
		time.Sleep(*lingers)
		told.Lock()
		told.uptime = 0
		told.Unlock()
		_ = response.Body.Close()
	}
}

// pair is two machines, each with a sidecar and an application.
type pair struct {
	t        *testing.T
	redis    string
	flags    []string
	sidecars [2]*process
	hosts    [2]string
	apps     [2]*process
	work     string // the file where the applications print their steps, in the order in which they do them
}

// attended starts two sidecars, and a Redis.
func attended(t *testing.T, flags ...string) *pair {
	t.Helper()
	return attendedOn(t, settledRedis(t).URL(), flags...)
}

func attendedOn(t *testing.T, redis string, flags ...string) *pair {
	t.Helper()
	p := &pair{t: t, redis: redis, flags: flags, hosts: [2]string{child.FreeAddress(), child.FreeAddress()}, work: filepath.Join(t.TempDir(), "work")}
	for i := range p.sidecars {
		p.sidecar(i)
	}
	return p
}

// sidecar starts one, again if it has ended.
func (p *pair) sidecar(i int) {
	p.t.Helper()
	p.sidecars[i] = startOn(p.t, p.redis, append([]string{"serve", "--attended", "--key", "attended", "--id", strconv.Itoa(i), "--listen", p.hosts[i]}, p.flags...)...)
	awaitAnswer(p.t, "http://"+p.hosts[i]+"/livez", http.StatusOK)
}

// application starts one beside a sidecar. The words are a command; there is one in Go.
func (p *pair) application(beside int, words ...string) *process {
	p.t.Helper()
	if len(words) == 0 || strings.HasPrefix(words[0], "-") {
		words = append([]string{os.Args[0], "application"}, words...)
	}
	app := startProgram(p.t, "sh", []string{"SIDECAR=" + p.hosts[beside], "WORK=" + p.work}, append([]string{"-c", `exec "$@" >>"$WORK"`, "sh"}, words...)...)
	p.t.Cleanup(func() { app.signalAll(syscall.SIGKILL) })
	p.apps[beside] = app
	return app
}

// signalAll reaches also what a shell has started. Once all have ended, their number may be that of strangers.
func (i *process) signalAll(sig syscall.Signal) {
	if !i.HasEnded() {
		_ = syscall.Kill(-i.Pid, sig)
	}
}

// termOf returns the term in which a sidecar leads, 0 if it doesn't.
func (p *pair) termOf(i int) int64 {
	response, err := http.Get("http://" + p.hosts[i] + "/leader")
	if err != nil {
		return 0
	}
	defer func() { _ = response.Body.Close() }()
	var answer leaderhttp.Answer
	_ = json.NewDecoder(response.Body).Decode(&answer)
	return answer.Term
}

// leader waits until both take part, and one leads.
func (p *pair) leader() (leader int, term int64) {
	p.t.Helper()
	for _, host := range p.hosts {
		awaitAnswer(p.t, "http://"+host+"/readyz", http.StatusOK)
	}
	await(p.t, "a leader", func() bool { leader = 1 - leader; term = p.termOf(leader); return term > 0 })
	return leader, term
}

// suffer has something happen to the leader, until there is work in a new term.
func (p *pair) suffer(what string, begin, end func(leader int)) {
	p.t.Helper()
	leader, term := p.leader()
	p.t.Logf("%s, of leader %d in term %d", what, leader, term)
	begin(leader)
	p.awaitWork(term)
	end(leader)
}

// steps returns what the applications have printed.
func (p *pair) steps() []string {
	p.t.Helper()
	text, err := os.ReadFile(p.work)
	if err != nil && !os.IsNotExist(err) {
		p.t.Fatal(err)
	}
	return strings.Split(strings.TrimSpace(string(text)), "\n")
}

// termOfStep is 0 for a line that tells of no step.
func termOfStep(line string) int64 {
	_, term, _ := strings.Cut(line, " in term ")
	number, _ := strconv.ParseInt(term, 10, 64)
	return number
}

// awaitWork waits until one works in a term after that one.
func (p *pair) awaitWork(after int64) (term int64) {
	p.t.Helper()
	await(p.t, "work in a term after "+strconv.FormatInt(after, 10), func() bool {
		return slices.ContainsFunc(p.steps(), func(line string) bool { term = termOfStep(line); return term > after })
	})
	return term
}

// judge fails the test if two applications worked at once. One that was held up may be late with one step: it had
// decided on that before the next leader's first.
func (p *pair) judge(mayBeHeldUp bool) {
	p.t.Helper()
	lines, latest, begun := p.steps(), int64(0), 0
	for i, line := range lines {
		switch term := termOfStep(line); {
		case term > latest:
			latest, begun = term, 0
		case term != 0 && term < latest:
			if strings.HasPrefix(line, "working") {
				begun++
			}
			if !mayBeHeldUp || begun > 1 {
				p.t.Errorf("two worked at once: line %d of %d is %q, though term %d had begun", i+1, len(lines), line, latest)
				return
			}
		}
	}
}

// It believes what it was told, whatever --grace says.
func TestFrozenApplicationIsNotSucceededBeforeItsTimeIsOver(t *testing.T) {
	t.Parallel()
	p := attended(t, "--ttl", "5s", "--grace", "0s")
	first := p.application(0, "-lingers", "1s")
	term := p.awaitWork(0)
	p.application(1)
	first.signal(syscall.SIGSTOP)
	p.sidecars[0].signal(syscall.SIGTERM)
	p.awaitWork(term)
	first.signal(syscall.SIGCONT)
	time.Sleep(300 * time.Millisecond) // in which it would work
	p.judge(true)
}

// Its application asks again at once, and must not win before others could.
func TestAttendedSidecarStepsDown(t *testing.T) {
	t.Parallel()
	p := attended(t, "--ttl", "1m", "--retry", "2s")
	p.application(0)
	p.awaitWork(0)
	began := time.Now()
	startOn(t, p.redis, "step-down", "--key", "attended")
	await(t, "it to lead again", func() bool { return strings.Count(p.sidecars[0].stderr.String(), ": leading") == 2 })
	if after := time.Since(began); after < 2*time.Second {
		t.Errorf("it led again after %v", after)
	}
}

// holder is a request to /lead that this test holds itself.
type holder struct {
	t      *testing.T
	lines  *bufio.Scanner
	hangUp context.CancelFunc
}

func (p *pair) hold(beside int, query string) *holder {
	p.t.Helper()
	ctx, cancel := context.WithTimeout(p.t.Context(), testTimeout)
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+p.hosts[beside]+"/lead"+query, nil)
	must.Succeed(p.t, err)
	response, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(request)
	must.Succeed(p.t, err)
	p.t.Cleanup(func() { cancel(); _ = response.Body.Close() })
	if len(response.TransferEncoding) > 0 {
		p.t.Error("it is told in chunks, and PHP waits for 8 KB of those")
	}
	return &holder{p.t, bufio.NewScanner(response.Body), cancel}
}

// await reads until a line begins with that word.
func (a *holder) await(word string) {
	a.t.Helper()
	for a.lines.Scan() {
		if strings.HasPrefix(a.lines.Text(), word) {
			return
		}
	}
	a.t.Fatalf("it was never told %s: %v", word, a.lines.Err())
}

func TestSidecarDoesNotCampaignWithoutItsApplication(t *testing.T) {
	t.Parallel()
	p := attended(t, "--ttl", "1h")
	p.hold(0, "").await("lead")
	for _, when := range []string{"before it came", "after it has gone"} {
		url := "http://" + p.hosts[1]
		ready := awaitAnswer(t, url+"/readyz", http.StatusServiceUnavailable)
		leader := awaitAnswer(t, url+"/leader", http.StatusServiceUnavailable)
		metrics := awaitAnswer(t, url+"/metrics", http.StatusOK)
		if string(ready) != "not participating: no application holds /lead open\n" || string(leader) != `{"leading":false,"id":"1"}`+"\n" ||
			!strings.Contains(string(metrics), `leaderelection_has_leader{election="attended"} 0`) {
			t.Errorf("%s: want not ready, not leading and no leader in the metrics; got:\n%s%s%s", when, ready, leader, metrics)
		}
		application := p.hold(1, "")
		awaitAnswer(t, url+"/readyz", http.StatusOK)
		application.hangUp()
	}
}

func TestSecondApplicationOfASidecarWaitsForItsTurn(t *testing.T) {
	t.Parallel()
	p := attended(t, "--ttl", "1h", "--grace", "0s")
	first := p.hold(0, "")
	first.await("lead")
	second := p.hold(0, "")
	for range 2 {
		second.await("")
		if second.lines.Text() != "follow" {
			t.Errorf("it was told %q", second.lines.Text())
		}
	}
	p.sidecars[0].awaitLog("another client holds /lead open; request is queued holder=127.0.0.1:")
	first.hangUp()
	second.await("lead")
}

// Somebody has looked at /lead, and forgotten that.
func TestApplicationDisplacesAClientWithoutAPID(t *testing.T) {
	t.Parallel()
	p := attended(t, "--ttl", "10s")
	forgotten := p.hold(0, "")
	forgotten.await("lead")
	p.application(0)
	forgotten.await("stop")
	p.awaitWork(0)
}

// A shell names itself, and its curl holds the request; or the pid is from another container.
func TestDeathOfAnotherProcessProvesNothing(t *testing.T) {
	t.Parallel()
	p := attended(t, "--ttl", "1h")
	other := exec.Command("sleep", "60")
	must.Succeed(t, other.Start())
	first := p.hold(0, "?pid="+strconv.Itoa(other.Process.Pid))
	first.await("lead")
	p.sidecars[0].awaitLog("cannot verify that the process")
	_ = other.Process.Kill()
	_ = other.Wait()
	for range 2 {
		first.await("lead")
	}
}
