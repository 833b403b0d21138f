package leaderelection

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"unicode"

	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/errkind"
)

// TermError says why a term ended. It is the cause (context.Cause) of the ctx given to
// Lead's work, and the Err of TermEnded. errors.Is compares it with the errors below.
type TermError struct {
	Reason string // as in the history: contract.ReasonExpired, for one

	By  string // stepped down: who asked for that
	To  string // stepped down: in whose favour; "" in nobody's
	Err error  // failed: what work returned, or a *PanicError; expired: what the clock or the process did, if that is why

	of *term // that ended; a reason from another election's ctx doesn't count
}

// Why a term ended.
var (
	// ErrLeaseExpired: the lease could not be renewed in time.
	ErrLeaseExpired error = &TermError{Reason: contract.ReasonExpired}

	// ErrDeposed: the store answered that the lease is no longer ours.
	ErrDeposed error = &TermError{Reason: contract.ReasonDeposed}

	// ErrResigned: the leader gave the lead up, by Resign, because its work returned, or
	// because somebody asked it to step down.
	ErrResigned error = &TermError{Reason: contract.ReasonResigned}

	// ErrStuck: the work has not called Progress again in the time that it had promised. The leader gives the
	// lead up, so this is an ErrResigned too.
	ErrStuck error = &TermError{Reason: contract.ReasonStuck}

	// ErrStopped: Stop was called, or Start's ctx ended. Start and Lead return it when they
	// are called after Stop.
	ErrStopped error = &TermError{Reason: contract.ReasonStopped}
)

func (e *TermError) Error() string {
	switch {
	case e.Reason == contract.ReasonExpired && e.Err != nil:
		return "leaderelection: the lease may have expired: " + e.Err.Error()
	case e.Reason == contract.ReasonExpired:
		return "leaderelection: the lease expired before it could be renewed"
	case e.Reason == contract.ReasonDeposed:
		return "leaderelection: deposed: the store no longer holds our lease"
	case e.Reason == contract.ReasonSteppedDown && e.To == "":
		return "leaderelection: stepped down, asked by " + shown(e.By)
	case e.Reason == contract.ReasonSteppedDown:
		return fmt.Sprintf("leaderelection: stepped down in favour of %s, asked by %s", shown(e.To), shown(e.By))
	case e.isStuck():
		return "leaderelection: stuck: the work has given no sign of life in time"
	case e.Err != nil:
		text := e.Err.Error()
		if panicked, ok := errors.AsType[*PanicError](e.Err); ok { // without the stack, which Start returns
			text = strings.TrimSpace(strings.Replace(text, string(panicked.Stack), "", 1))
		}
		return "leaderelection: resigned after: " + text
	default:
		return "leaderelection: " + e.Reason
	}
}

// Is reports whether target is for the same reason.
func (e *TermError) Is(target error) bool {
	other, ok := target.(*TermError)
	return ok && (other.Reason == e.Reason || other.Reason == contract.ReasonResigned && e.isResignation())
}

// Unwrap returns Err.
func (e *TermError) Unwrap() error { return e.Err }

// isLoss reports whether the lease was lost, so that there is nothing to renew.
func (e *TermError) isLoss() bool {
	return e.Reason == contract.ReasonExpired || e.Reason == contract.ReasonDeposed
}

func (e *TermError) isStuck() bool { return e.Reason == contract.ReasonStuck }

// isResignation reports whether others are to have the next turn.
func (e *TermError) isResignation() bool {
	return e.Reason == contract.ReasonFinished || e.Reason == contract.ReasonResigned || e.Reason == contract.ReasonSteppedDown ||
		e.Reason == contract.ReasonFailed || e.isStuck()
}

// What a call can answer.
var (
	// ErrNoLeader is the answer when nobody leads.
	ErrNoLeader = errors.New("leaderelection: nobody leads")

	// ErrNotLeader is Resign's answer when this instance does not lead.
	ErrNotLeader = errors.New("leaderelection: this instance does not lead")

	// ErrNotCandidate is the answer where a candidate is named that is not present.
	ErrNotCandidate = contract.ErrNotCandidate

	// ErrAlreadyStarted is the answer to a second Start or Lead while the first runs.
	ErrAlreadyStarted = errors.New("leaderelection: already started: this Election runs one Start, Lead or Once at a time; run all workers in one, or give each an election with a name of its own")

	// ErrDrainTimeout says that callbacks or work had not returned within the
	// drain timeout. The lease is then not released but left to expire.
	ErrDrainTimeout = errors.New("leaderelection: callbacks or work did not return within the drain timeout")

	// ErrStoreStalled says that the store was not asked, since too many
	// earlier calls to it have not returned yet.
	ErrStoreStalled = contract.ErrStoreStalled
)

// ConfigurationError is what Start returns when the store's first answer shows that retrying
// cannot help: a wrong password, a missing permission, a key of the wrong type. Its text
// names what to change.
type ConfigurationError = contract.ConfigurationError

func isPermanent(err error) bool {
	configuration := (*ConfigurationError)(nil)
	return errors.As(err, &configuration)
}

// isOfClosedClient reports whether the program has closed the store's client, which cannot be reopened.
// The texts are those of go-redis, database/sql, pgxpool and gRPC, which this package cannot import.
func isOfClosedClient(err error) bool {
	return errors.Is(err, errkind.ErrClientClosed) || errkind.CauseContains(err,
		"redis: client is closed", "sql: database is closed", "closed pool", "grpc: the client connection is closing")
}

// isRefusal reports whether the store was reached, and has answered with an error that may pass.
func isRefusal(err error) bool {
	var ofPostgreSQL interface{ SQLState() string }
	return errors.As(err, &ofPostgreSQL) || errors.Is(err, errkind.ErrReadOnly) || errkind.CauseContains(err,
		"MISCONF ", "READONLY ", "OOM ", "NOREPLICAS ", "LOADING ", "BUSY ", "MASTERDOWN ", "CLUSTERDOWN ", "max number of clients", // Redis
		"Error 1040", "Error 1203", "Error 1226", "Error 1114", // MySQL: too many connections, a full disk
		"read-only", "database space exceeded", // replicas; etcd
	)
}

// PanicError is what Start and Lead return after a callback or work panicked:
// the term was ended and the lease released first.
type PanicError struct {
	Value any    // what was passed to panic; "runtime.Goexit" after a Goexit
	Stack []byte // of the goroutine that panicked
}

func (e *PanicError) Error() string {
	return fmt.Sprintf("leaderelection: panic in a callback or in work: %v\n\n%s", e.Value, e.Stack)
}

// Unwrap returns the panic's value where that is an error.
func (e *PanicError) Unwrap() error {
	err, _ := e.Value.(error)
	return err
}

// shown is how a message has a name from the store. Others may have written a line break there.
func shown(name string) string {
	if strings.ContainsFunc(name, func(r rune) bool { return !unicode.IsPrint(r) }) {
		return strconv.Quote(name)
	}
	return name
}
