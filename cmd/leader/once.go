//go:build unix

package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"example.com/leaderelection"
	"example.com/leaderelection/internal/machine"
)

func newOnceCommand() *cobra.Command {
	var options runOptions
	cmd := &cobra.Command{
		Use:     "once --per TIME [flags] -- COMMAND [ARGUMENTS...]",
		Short:   "Run a job on one machine of many: the same line in the crontab of each",
		Long:    onceHelp,
		Example: onceExamples,
	}
	options.runsCommand(cmd, "leader once --key invoices --per 12h -- ./send-invoices")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if options.job.per == 0 {
			return errors.New("--per is missing: how long a run counts, such as 12h for a nightly job")
		}
		return sayStatus(options.run(cmd, args))
	}
	flags := cmd.Flags()
	flags.Bool(onFailureFlag, false, "print nothing if all went well, and all that the job has printed if not: for cron, which mails it")
	flags.DurationVar(&options.job.per, "per", 0, "skip the job if a run began less than this long ago; half the time between two runs is good")
	flags.BoolVar(&options.job.retryFailed, "retry-failed", false, "run the job again if its last run failed")
	flags.BoolVar(&options.job.noWait, "no-wait", false, "don't wait for an instance that is running the job, nor for the end of a pause or an outage")
	flags.Lookup("wait").Usage = "give up if the job can't begin within this time (default: see above)"
	return cmd
}

// jobOptions are the flags that only "leader once" has.
type jobOptions struct {
	per         time.Duration
	retryFailed bool
	noWait      bool
}

// once runs the job, or says which instance does. To say it may fail, as on a full disk: the exit status tells that
// the job was done, and what comes after "leader once … &&" must start.
func (o jobOptions) once(ctx context.Context, out io.Writer, r *runner) error {
	run, err := r.election.Once(ctx, o.per, r.job)
	switch gaveUp := r.patience.err(); {
	case run.Here && r.ran:
		return nil // with the command's exit status
	case run.Here:
		return err
	case errors.Is(err, leaderelection.ErrStuck):
		return &statusError{statusWaited, errors.New("the command gave no sign of life in time, and was ended: the job is not done, and another instance may run it")}
	case r.unable != nil:
		return r.unable
	case run.Term != 0:
		r.status = 0 // a run of ours may have failed, and not count
		if mayBeLeftOut(run, o.per) {
			held.showAnyway()
		}
		_, _ = fmt.Fprint(out, doneBy(cmp.Or(run.Hostname, run.InstanceID), run, o.per))
		return nil
	case errors.Is(gaveUp, errBusy):
		_, _ = fmt.Fprintln(out, gaveUp)
		return nil
	case gaveUp != nil:
		return gaveUp
	case r.endSignal.Load() != 0:
		return exitWith(statusSignalled + int(r.endSignal.Load())) // the job may not be done
	default:
		return err
	}
}

// job is the work for the library's Once. It is done when the command has ended by itself, and has failed if
// the exit status isn't 0.
func (r *runner) job(ctx context.Context) error {
	r.ran = false
	err := r.unable // the command isn't there
	if err == nil {
		err = r.work(ctx)
	}
	switch {
	case err != nil:
		return r.leave(err, "it could not run here: "+err.Error())
	case !r.ran:
		return leaderelection.ErrResigned // somebody else's turn
	case isKilled(r.status):
		r.log.Warn("the command was killed, and not by leader: the job is not done, and another instance may run it", "signal", syscall.Signal(r.status-statusSignalled))
		return r.leave(exitWith(r.status), fmt.Sprintf("killed, exit status %d", r.status))
	case r.status != 0:
		return machine.DoneError{Result: fmt.Errorf("exit status %d", r.status)}
	default:
		return machine.DoneError{}
	}
}

// leave leaves the job to others, and has leader end with err.
func (r *runner) leave(err error, why string) error {
	r.unable = err
	r.done.Store(true)
	return left(why)
}

// left is why a job is not done, as leader status shows it.
type left string

func (l left) Error() string { return string(l) }

func (left) Is(target error) bool { return target == leaderelection.ErrResigned }

// isKilled reports whether others have ended the command: the kernel when memory was short, a reboot, a person.
// If they killed what a shell had started, the shell ends with the same status. Other signals, such as
// SIGSEGV, come from the command's own faults. It would fail elsewhere, too.
func isKilled(status int) bool {
	switch syscall.Signal(status - statusSignalled) {
	case syscall.SIGKILL, syscall.SIGTERM, syscall.SIGINT, syscall.SIGHUP, syscall.SIGQUIT:
		return true
	default:
		return false
	}
}

const onceHelp = `Run COMMAND, unless a run of this job began less than --per ago. Put the same
line into the crontab of every machine: one of them runs the job.

While another instance runs the job, leader once waits, and takes over if that
instance dies. While nobody can run it, since the election is paused or the
store is away, leader once waits for as long as --per: three times --ttl at
least, and an hour at most. With --wait it gives up after that time in any case,
so choose longer than the job takes. With --no-wait it waits for neither.

Machines may start seconds or minutes apart. Choose --per longer than that, and
shorter than the time between two runs. Half of that time is good.

The job is done when COMMAND has ended by itself, whatever its exit status. With
--retry-failed, the next instance tries at once if it has failed. The job is not
done if COMMAND was killed (out of memory, a reboot, kill), if leader has ended
it, or if it could not start. Then an instance that waits runs it from the
start, or the next one that starts, with a higher LEADER_TERM.

What COMMAND leaves running, such as a mail program, may end within --grace.
Then it is killed, and named on standard error.

COMMAND runs as under leader run, with the same guardian, signals and
environment: see leader run --help. So do --watchdog and --check. A job that is
stuck is ended, and is not done. This instance doesn't begin it again.

Exit status:
  COMMAND's  if it ran here
  0          if another instance ran it, or is running it and --no-wait is given
  128+n      if leader was ended by signal n before the job was done
  124        the job was not done: the wait was over, or COMMAND was stuck
  125        leader itself failed`

const onceExamples = `  0 2 * * *  /usr/bin/leader once --output-on-failure --key invoices --per 12h -- /usr/local/bin/send-invoices     # in every crontab
  leader once --store redis://localhost:6379 --key import --per 30m --no-wait -- ./import`
