//go:build unix

package run

import (
	"errors"
	"os/exec"
	"testing"

	"example.com/leaderelection"
	"example.com/leaderelection/cmd/leader/internal/exit"
	"example.com/leaderelection/internal/hooks"
)

func TestHowAJobIsClassified(t *testing.T) {
	exited := func(status int) ending { return ending{kind: finished, status: status} }
	for name, test := range map[string]struct {
		end         ending
		interrupted interruption
		notHere     int
		want        resultKind
	}{
		"not started":          {end: ending{kind: notStarted}, want: jobUnfinished},
		"start failed":         {end: ending{kind: startFailed}, want: jobUnfinished},
		"stopped":              {end: ending{kind: stopped}, want: jobUnfinished},
		"guardian died":        {end: ending{kind: guardianDied, status: 137}, want: jobUnfinished},
		"handled a signal":     {end: exited(0), interrupted: stoppedBySignal, want: jobUnfinished},
		"succeeded":            {end: exited(0), want: jobDone},
		"failed":               {end: exited(3), notHere: 75, want: jobDone},
		"terminated itself":    {end: exited(143), want: jobDone},
		"declined":             {end: exited(75), notHere: 75, want: jobDeclined},
		"declined with 137":    {end: exited(137), notHere: 137, want: jobDeclined},
		"killed":               {end: exited(137), want: jobKilled},
		"failed in a shutdown": {end: exited(3), interrupted: failedInShutdown, want: jobFailedInShutdown},
		"killed in a shutdown": {end: exited(137), interrupted: failedInShutdown, want: jobFailedInShutdown},
	} {
		if got := classify(test.end, test.interrupted, test.notHere).kind; got != test.want {
			t.Errorf("%s: got kind %d, want %d", name, got, test.want)
		}
	}
}

func TestWhatAJobRecordsAndReturns(t *testing.T) {
	type effects struct {
		text                    string
		status                  int
		owed, abandoned, killed bool
	}
	missing := &exit.Error{Status: exit.NotFound, Err: &exec.Error{Name: "PASSWORD=hunter2", Err: exec.ErrNotFound}}
	for result, want := range map[jobResult]effects{
		{kind: jobUnfinished}:                  {text: leaderelection.ErrResigned.Error(), owed: true},
		{kind: jobDone}:                        {text: "done: <nil>"},
		{kind: jobDone, status: 3}:             {text: "done: exit status 3", status: 3},
		{kind: jobCannotRun, err: missing}:     {text: "it could not run here: " + exec.ErrNotFound.Error(), status: 127, owed: true, abandoned: true},
		{kind: jobDeclined, status: 75}:        {text: "it could not run here: exit status 75", status: 75, owed: true, abandoned: true},
		{kind: jobFailedInShutdown, status: 3}: {text: "stopped, exit status 3", status: 3, owed: true, abandoned: true},
		{kind: jobKilled, status: 137}:         {text: "killed, exit status 137", status: 137, owed: true, abandoned: true, killed: true},
	} {
		err := result.workError()
		got := effects{
			text:      err.Error(),
			status:    exit.StatusOf(result.exitError()),
			owed:      errors.Is(err, leaderelection.ErrResigned),
			abandoned: result.isAbandoned(),
			killed:    errors.Is(err, hooks.ErrKilled),
		}
		if got != want {
			t.Errorf("%+v: got %+v, want %+v", result, got, want)
		}
	}
}
