package doctor

import (
	"context"
	"errors"
	"io"
	"net"
	"regexp"
	"strings"

	"example.com/leaderelection/internal/dialerr"
	"example.com/leaderelection/internal/errkind"
)

// cause is why something is amiss, what mends it, and what happens then. A line of do that is a command has nothing
// else in it, so that people can copy it.
type cause struct{ why, do, then string }

const (
	goesOn  = "the instances go on by themselves: none needs a restart"
	leadsOn = "new connections are taken again. A leader that has kept its connection may be leading all the while"
)

// refusal is an answer by which a store says that it has run out of something.
type refusal struct {
	says *regexp.Regexp // codes where there are some: servers translate their texts
	hits reach
	cause
}

// reach is what a store refuses then.
type reach int

const (
	newConnections reach = iota // instances that are connected go on
	newRows                     // an election that has its rows may go on
	allWrites
)

var refusals = []refusal{
	{regexp.MustCompile(`MISCONF`), allWrites, cause{
		"Redis can't save to its disk, and refuses all writes (MISCONF). As a rule, the disk is full",
		"make room on the disk that CONFIG GET dir names. If there is room, Redis's log says what else is wrong. Then, since the next snapshot may be an hour away:\nBGSAVE",
		"once Redis has saved, " + goesOn}},
	{regexp.MustCompile(`SQLSTATE 53100`), newRows, cause{
		"PostgreSQL's disk is full",
		"make room on it, or enlarge it. Delete nothing in pg_wal",
		goesOn + ". If PostgreSQL has stopped meanwhile, start it"}},
	{regexp.MustCompile(`Error (1021|1114)\b|Error \d+.*No space left on device`), newRows, cause{
		"MySQL's disk is full, or the space for its tables",
		"make room on the disk of its datadir, or enlarge it. PURGE BINARY LOGS removes old logs", goesOn}},
	{regexp.MustCompile(`database space exceeded`), allWrites, cause{
		"etcd is full, and refuses all writes (NOSPACE)",
		"make room by etcdctl compact REVISION and etcdctl defrag, or raise --quota-backend-bytes. Then:\netcdctl alarm disarm", goesOn}},
	{regexp.MustCompile(`max number of clients`), newConnections, cause{
		"Redis has no connection left (maxclients)",
		"stop the program that holds them, or raise maxclients. CLIENT LIST shows them, on a connection that is open", leadsOn}},
	{regexp.MustCompile(`SQLSTATE 53300|max_client_conn`), newConnections, cause{
		"PostgreSQL has no connection left (max_connections, or a limit of the user, the database or a pooler)",
		"as a superuser, find who holds them in pg_stat_activity, and end those by pg_terminate_backend(pid). A query keeps its connection also after its program has ended", leadsOn}},
	{regexp.MustCompile(`Error (1040|1203)\b|Error 1226.*max_user_connections`), newConnections, cause{
		"MySQL has no connection left (max_connections, or max_user_connections)",
		"as an administrator, find who holds them by SHOW PROCESSLIST, and KILL those, or raise the limit. But first look at its disk: while that is full, writes wait, and each keeps its connection", leadsOn}},
}

// refusalOf returns nil for any other error.
func refusalOf(err error) *refusal {
	for i, known := range refusals {
		if known.says.MatchString(errkind.Cause(err)) {
			return &refusals[i]
		}
	}
	return nil
}

var largePackets = cause{
	"small requests are answered, large ones are not: the network drops large packets. A leader may still renew its lease, until it needs a large one",
	"correct the MTU between this machine and the store: look at tunnels, VPNs, and firewalls that drop ICMP. On Linux, this tells whether a size passes:\nping -M do -s 1472 HOST",
	goesOn,
}

// large is more than fits into a packet, also into a jumbo frame.
var large = strings.Repeat("x", 10_000)

// answersOnly reports whether the store answers one kind of request and not another. It alternates
// between them twice, to rule out a store that is slow for a moment. An error reply counts as an answer.
func (e *target) answersOnly(ctx context.Context, answered, lost func(context.Context) error) bool {
	isLost := func(ask func(context.Context) error) (late bool) {
		within(ctx, e.patience/2, func(ctx context.Context) { late = isLate(ask(ctx)) })
		return late
	}
	return isLost(lost) && !isLost(answered) && isLost(lost) && !isLost(answered)
}

// lateRemedy stands in for any other after a time-out, which is no missing permission.
const lateRemedy = "try again. If it stays so, look at the network, and at the load of the server"

// isLate reports whether no answer came in time. Of that, gRPC keeps only the text.
func isLate(err error) bool {
	var late net.Error
	return errors.As(err, &late) && late.Timeout() || errkind.CauseContains(err, context.DeadlineExceeded.Error())
}

// isUnanswered reports whether the store has said neither yes nor no.
func isUnanswered(err error) bool {
	if known := refusalOf(err); known != nil {
		return known.hits == newConnections
	}
	var broken net.Error
	return isLate(err) || errors.As(err, &broken) || dialerr.IsHungUp(err) ||
		errors.Is(err, context.Canceled) || errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF)
}

// forbids finds what PostgreSQL, MySQL, etcd and Kubernetes answer to a user who may not write, also by read-only
// sessions, or may not have one more Lease.
var forbids = regexp.MustCompile(`SQLSTATE (42501|25006)|Error (114[23]|1792)\b|etcdserver: permission denied|is forbidden: |denied the request`)

// isForbidden reports whether an error is about the doctor's user. The instances may have another.
func isForbidden(err error) bool {
	return isRefusal(err) || forbids.MatchString(errkind.Cause(err))
}
