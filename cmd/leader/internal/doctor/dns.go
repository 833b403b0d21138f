package doctor

import (
	"strings"

	"example.com/leaderelection/internal/errkind"
)

// dnsFailure returns a cause if DNS explains why a request failed with err, and the zero cause
// otherwise. The error is not enough, because a client that waits for DNS may report only a timeout.
func (t *target) dnsFailure(err error) cause {
	// A rejection or a permanent error means that the client reached a server, so a failed lookup
	// of another host is not the cause.
	if t.DNS == nil || errkind.IsRejection(err) || errkind.IsPermanent(err) {
		return cause{}
	}
	hosts := t.DNS.Failing()
	if len(hosts) == 0 {
		return cause{}
	}
	return cause{
		why: "the DNS lookup of " + strings.Join(hosts, ", ") + " failed or got no response",
		do:  "check this machine's name servers and the network path to them",
	}
}
