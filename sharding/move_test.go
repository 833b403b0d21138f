package sharding_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"example.com/leaderelection"
	"example.com/leaderelection/contract"
	"example.com/leaderelection/internal/testkit/must"
	"example.com/leaderelection/register"
	"example.com/leaderelection/sharding"
)

const drainTimeout = leaderelection.DefaultDrainTimeout

// startLongMove starts two instances with two shards. The first is then moving shard 0, whose work
// needs five more minutes. progress is the deadline that the work sets, if it is not 0.
func (c *cluster) startLongMove(progress time.Duration) (first *instance) {
	c.Helper()
	c.work = func(ctx context.Context, id string, shard int) error {
		<-ctx.Done()
		if id == "i1" && shard == 0 {
			if progress > 0 {
				leaderelection.Progress(ctx, progress)
			}
			select {
			case <-time.After(5 * time.Minute):
			case <-c.Context().Done():
			}
		}
		return nil
	}
	c.grow(1)
	c.join()
	time.Sleep(soon)
	if c.read("ingest/0").StepDown == nil {
		c.Fatalf("shard 0 is not moving: %+v", c.read("ingest/0"))
	}
	return c.running[0]
}

func TestMoveWaitsForTheWorkToReturn(t *testing.T) {
	for _, progress := range []time.Duration{0, 6 * time.Minute} {
		inCluster(t, 2, func(c *cluster) {
			first := c.startLongMove(progress)
			c.mustBeEvenAfter(5 * time.Minute)
			warnings := slices.DeleteFunc(first.takeLogs(), func(line string) bool { return strings.HasPrefix(line, "INFO") })
			if len(warnings) != 1 || !strings.Contains(warnings[0], "shard is moving") {
				c.Errorf("the warnings are %q, want one about the long move", warnings)
			}
			c.leave(first)
		})
	}
}

func TestDrainTimeoutAppliesOnceAMoveIsUrgent(t *testing.T) {
	for name, interrupt := range map[string]func(c *cluster){
		"stop":  func(c *cluster) { c.running[0].stop() },
		"pause": func(c *cluster) { c.pause("ingest/0", false) },
		"step-down": func(c *cluster) {
			_, err := register.New(c.database).Administer(c.Context(), "ingest/0", contract.AdminRequest{Kind: contract.RequestStepDown, By: "alice"})
			must.Succeed(c, err)
		},
	} {
		t.Run(name, func(t *testing.T) {
			inCluster(t, 2, func(c *cluster) {
				first := c.startLongMove(time.Hour)
				time.Sleep(time.Minute)
				start := time.Now()
				interrupt(c)
				<-first.done
				if took := time.Since(start); !errors.Is(first.err, leaderelection.ErrDrainTimeout) || took < drainTimeout || took > drainTimeout+ttl/2 {
					c.Errorf("Lead returned %v after %v, want ErrDrainTimeout after %v", first.err, took, drainTimeout)
				}
			})
		})
	}
}

func TestMoveStopsWaitingForStuckWork(t *testing.T) {
	for progress, want := range map[time.Duration]time.Duration{time.Minute: time.Minute, time.Second: drainTimeout} {
		inCluster(t, 2, func(c *cluster) {
			first, start := c.startLongMove(progress), time.Now()
			<-first.done
			if took := time.Since(start); !errors.Is(first.err, leaderelection.ErrDrainTimeout) || took < want-soon || took > want+retry {
				c.Errorf("Lead returned %v after %v, want ErrDrainTimeout after about %v", first.err, took, want)
			}
		})
	}
}

func TestOperatorsStepDownKeepsTheDrainTimeout(t *testing.T) {
	inCluster(t, 1, func(c *cluster) {
		c.work = func(ctx context.Context, _ string, _ int) error {
			leaderelection.Progress(ctx, time.Hour)
			<-c.Context().Done()
			return nil
		}
		c.grow(1)
		_, err := register.New(c.database).Administer(c.Context(), "ingest/0", contract.AdminRequest{Kind: contract.RequestStepDown, By: "alice"})
		must.Succeed(c, err)
		start := time.Now()
		<-c.running[0].done
		if time.Since(start) != drainTimeout {
			c.Errorf("Lead returned %v after %v, want %v", c.running[0].err, time.Since(start), drainTimeout)
		}
	})
}

func TestOwnerTakesItsShardBackAfterAnOperatorsStepDown(t *testing.T) {
	inCluster(t, 4, func(c *cluster) {
		c.grow(2)
		succession, err := c.operator("ingest/0").StepDown(c.Context(), "")
		if err != nil || succession.To.InstanceID == succession.From.InstanceID {
			c.Errorf("StepDown returned %+v, %v, want another leader", succession, err)
		}
		c.mustBeEvenAfter(soon)
	})
}

func TestPausedShardStaysWithItsLeader(t *testing.T) {
	inCluster(t, 4, func(c *cluster) {
		c.grow(1)
		for shard := range c.shards {
			c.pause(sharding.Key("ingest", shard), true)
		}
		c.moves()
		c.join()
		c.mustBeLedAfter(time.Minute)
		c.mustHaveMoved(0)
	})
}

func TestPausingTheGroupStopsOnlyTheBalancing(t *testing.T) {
	inCluster(t, 12, func(c *cluster) {
		c.grow(2)
		c.pause("ingest", false)
		c.moves()
		c.join()
		c.mustBeLedAfter(time.Minute)
		c.mustHaveMoved(0)
		_, err := c.operator("ingest").Resume(c.Context())
		must.Succeed(c, err)
		c.mustBeEvenAfter(soon)
		c.mustHaveMoved(4)
	})
}

func TestNewBalancerStartsFromTheActualLeaders(t *testing.T) {
	inCluster(t, 12, func(c *cluster) {
		c.pause("ingest", false)
		c.join()
		c.join()
		c.mustBeEvenAfter(ttl)
		c.join()
		time.Sleep(ttl)
		c.moves()
		_, err := c.operator("ingest").Resume(c.Context())
		must.Succeed(c, err)
		c.mustBeEvenAfter(soon)
		c.mustHaveMoved(4)
	})
}

func TestPauseShardsStopsAllWorkUntilResumeShards(t *testing.T) {
	inCluster(t, 40, func(c *cluster) {
		c.grow(4)
		before, operator := c.spread(), c.operator("ingest")
		if n, err := operator.PauseShards(c.Context(), leaderelection.UntilResume, false); n != 40 || err != nil {
			c.Fatalf("PauseShards returned %d, %v, want 40", n, err)
		}
		time.Sleep(time.Hour / 12)
		if len(c.spread()) > 0 || c.read("ingest").Pause == nil {
			c.Fatalf("the loads are %v, want none and a paused group", c.loads())
		}
		if n, err := operator.ResumeShards(c.Context()); n != 40 || err != nil {
			c.Fatalf("ResumeShards returned %d, %v, want 40", n, err)
		}
		c.mustBeEvenAfter(time.Millisecond)
		c.mustBeSpreadAs(before)
		if n, err := operator.ResumeShards(c.Context()); n != 0 || err != nil || c.read("ingest").Pause != nil {
			c.Errorf("the second ResumeShards returned %d, %v, want 0 and a resumed group", n, err)
		}
	})
}

func TestPauseShardsReportsWhatItCouldNotDo(t *testing.T) {
	inCluster(t, 4, func(c *cluster) {
		c.grow(1)
		for key, want := range map[string]string{"ingset": `check the name "ingset"`, "ingest/1": `the name of its group, "ingest"`} {
			_, pauseErr := c.operator(key).PauseShards(c.Context(), time.Hour, false)
			_, resumeErr := c.operator(key).ResumeShards(c.Context())
			for _, err := range []error{pauseErr, resumeErr} {
				if !errors.Is(err, leaderelection.ErrNoShards) || !strings.Contains(err.Error(), want) || c.read(key).Pause != nil {
					c.Errorf("got %v for %s, want ErrNoShards with %q and no pause", err, key, want)
				}
			}
		}
		if _, err := (leaderelection.Operator{}).ResumeShards(c.Context()); err == nil {
			c.Error("the zero Operator resumed shards, want an error")
		}

		link := &instance{Store: register.New(c.database), cluster: c}
		operator := leaderelection.Operator{Store: link, Key: "ingest", Name: "alice"}
		for _, broken := range []string{"Read ingest", "Administer ingest", "Administer ingest/2"} {
			link.fault.Store(new(func(method, key string) error {
				if method+" "+key == broken {
					return errCutOff
				}
				return nil
			}))
			_, err := operator.PauseShards(c.Context(), time.Hour, true)
			must.Be(c, err, errCutOff)
			_, err = operator.ResumeShards(c.Context())
			must.Be(c, err, errCutOff)
		}
		if c.read("ingest").Pause == nil {
			c.Error("the group was resumed, want it paused while a shard may be")
		}
	})
}
