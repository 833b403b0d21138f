package dashboard

import (
	"slices"
	"time"

	"example.com/leaderelection/contract"
)

// content is what a poll shows of an open election, without the times that advance with each read
// or renewal. The status and the history are resent whenever the content changes.
type content struct {
	Status pageStatus
	// LastRequest is in the history even if the request has left the status as it was.
	LastRequest time.Time
}

func contentOf(status pageStatus, found contract.Inspection) content {
	status.At = time.Time{}
	status.Remaining = nil
	if status.Leader != nil {
		leader := *status.Leader
		leader.LastHeartbeat = nil
		status.Leader = &leader
	}
	status.Candidates = slices.Clone(status.Candidates)
	for i := range status.Candidates {
		status.Candidates[i].PresentUntil = time.Time{}
	}
	c := content{Status: status}
	// A poll reads only the end of the history, so ignore requests that a longer read would add.
	if len(found.AdminRequests) > 0 && isInLastTerm(found.AdminRequests[0], found) {
		c.LastRequest = found.AdminRequests[0].At
	}
	return c
}

func isInLastTerm(request contract.RequestRecord, found contract.Inspection) bool {
	return len(found.Terms) == 0 || !request.At.Before(found.Terms[0].Began)
}
