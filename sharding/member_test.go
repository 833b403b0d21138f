package sharding_test

import (
	"bytes"
	"log/slog"
	"regexp"
	"strings"
	"testing"
	"time"

	"example.com/leaderelection"
)

func TestRecordsHaveASourcePosition(t *testing.T) {
	var output bytes.Buffer
	inCluster(t, 4, func(c *cluster) {
		handler := slog.NewTextHandler(&output, &slog.HandlerOptions{AddSource: true, Level: slog.LevelDebug})
		i := c.join(leaderelection.WithLogger(slog.New(handler)))
		c.mustBeLedAfter(time.Minute)
		i.cutOff()
		time.Sleep(time.Minute)
		i.reconnect()
		c.mustBeLedAfter(time.Minute)
	})
	position := regexp.MustCompile(` source=.+\.go:[1-9]`)
	for line := range strings.Lines(output.String()) {
		if !position.MatchString(line) {
			t.Errorf("got the record %q, want a file and a line in it", line)
		}
	}
	for _, want := range []string{`/balancer\.go:.*changed the plan`, `/lead\.go:.*cannot renew the lease`} {
		if !regexp.MustCompile(want).Match(output.Bytes()) {
			t.Errorf("got no record that matches %q in:\n%s", want, &output)
		}
	}
}
