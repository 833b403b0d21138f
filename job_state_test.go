package leaderelection_test

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/crontab"
	"example.com/leaderelection/internal/testkit/must"
)

// programsSchedule hides a schedule's type, so that only the time zone reveals the date of a run.
type programsSchedule struct{ leaderelection.Schedule }

// instanceAt returns an instance with a crontab line, in a zone where the test starts at 19:00.
func (h *hourlyJob) instanceAt(id, line string) *candidate {
	schedule, err := crontab.Parse(line)
	must.Succeed(h.t, err)
	return h.instance(id, leaderelection.WithSchedule(programsSchedule{schedule}), leaderelection.WithLocation(time.FixedZone("EST", -5*3600)))
}

func (h *hourlyJob) mustBeNextDue(t *testing.T, want string) {
	t.Helper()
	if got := h.inspect().NextDue().Format(time.RFC3339); got != want {
		t.Errorf("the job is next due at %s, want %s", got, want)
	}
}

// The instance with the old schedule waits behind RunNow to make up for a missed time.
func TestNewScheduleReplacesAMissedTimeWithAWarning(t *testing.T) {
	withHourlyJob(t, "RunSchedule", func(t *testing.T, h *hourlyJob) {
		advance(30 * time.Minute)
		h.runNow(h.instance("operator"), succeeds).mustReturnRun(t, "operator", true)
		blocker := h.instance("blocker")
		h.runNow(blocker, untilCanceled)
		advance(time.Hour)
		h.runOn(h.instance("old"), succeeds)

		updated := h.runOn(h.instanceAt("new", "0 19 * * *"), succeeds)
		blocker.mustStop(t)
		advance(time.Minute)

		h.mustEqual(t, "operator 00:30 for 00:00", "blocker 00:30 for 00:00")
		mustCount(t, 1, "warnings", updated.logs.containing(slog.LevelWarn, "postpones the job's next run"))
	})
}

func TestAnotherScheduleDoesNotRepeatARun(t *testing.T) {
	withHourlyJob(t, "Once", func(t *testing.T, h *hourlyJob) {
		early, late := h.instanceAt("early", "0 2 * * *"), h.instanceAt("late", "0 22 * * *")
		advance(7 * time.Hour)
		_, err := early.Once(t.Context(), leaderelection.PerSchedule, succeeds)
		must.Succeed(t, err)

		advance(20 * time.Hour)
		run, err := late.Once(t.Context(), leaderelection.PerSchedule, succeeds)
		if run.Here || run.InstanceID != "early" {
			t.Errorf("on the same date: Once = %+v, want the earlier run", run)
		}
		mustContain(t, err, "it is due at 2000-01-01 02:00:00 EST and next at 2000-01-02 02:00:00 EST, "+
			"but here it is due at 2000-01-01 22:00:00 EST and next at 2000-01-02 22:00:00 EST")
		mustCount(t, 0, "errors in the log", late.logs.at(slog.LevelError))
		h.mustBeNextDue(t, "2000-01-03T03:00:00Z")

		advance(24 * time.Hour)
		run, err = late.Once(t.Context(), leaderelection.PerSchedule, func(context.Context) error {
			if zone := h.inspect().Running.Period.From.Location(); zone != time.UTC {
				t.Errorf("the record has the period's start in %v, want UTC", zone)
			}
			return nil
		})
		if err != nil || !run.Here {
			t.Errorf("on the next date: Once = %+v, %v, want a run", run, err)
		}
	})
	withHourlyJob(t, "RunSchedule", func(t *testing.T, h *hourlyJob) {
		early := h.runOn(h.instanceAt("early", "0 2 * * *"), succeeds)
		late := h.runOn(h.instanceAt("late", "17 2 * * *"), succeeds)
		advance(48 * time.Hour)
		h.mustEqual(t, "early 07:00", "early 07:00")
		mustCount(t, 0, "errors of the first instance", early.logs.at(slog.LevelError))
		mustCount(t, 2, "refusals", late.logs.containing(slog.LevelError, "another schedule"))
	})
	withHourlyJob(t, "a deployment moves the job to later in the day", func(t *testing.T, h *hourlyJob) {
		old := h.runOn(h.instanceAt("old", "0 2 * * *"), succeeds)
		advance(8 * time.Hour)
		old.mustStop(t)
		h.runOn(h.instanceAt("new", "0 22 * * *"), succeeds)
		h.mustBeNextDue(t, "2000-01-03T03:00:00Z")
		advance(48 * time.Hour)
		h.mustEqual(t, "old 07:00", "new 03:00")
	})
}
