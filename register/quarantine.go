package register

import "example.com/leaderelection/contract"

// endQuarantine ends the wait for leases whose holders are gone, as a person says: one that stands, and those that
// the server may have forgotten. The terms stay, so the next one is higher.
//
// Followers remember the long TTL until they hear of the next term. They begin no quarantine with it, since the stamp
// has the server answer for this record. A leader that is heard keeps its lease: each renewal changes the version
// and the age.
func (e Entry) endQuarantine(order contract.Order) (*Change, contract.Verdict, error) {
	switch {
	case e.Foreign != nil, e.lease() == 0 && e.quarantine() == 0, e.Age < contract.Silence:
		return Read(e)
	case e.hasForgotten(contract.Silence): // the age says nothing of a leader that it has forgotten since
		return e.suspect(max(e.TTL, e.SeenTTL), 0), contract.Quarantined, nil
	}
	c := e.change()
	if e.lease() > 0 {
		c.Asked = &contract.StepDown{By: order.By} // for the history
		c.end(contract.End{Reason: contract.ReasonDied})
		c.Orders = c.ended(e.Now)
	}
	c.expire(e)
	c.stamp(e.Now, 0, 0)
	c.TTL, c.SeenTTL = 0, 0 // or the next loss of data would bring the wait back
	c.Vacant = !e.isPaused()
	c.Events = append(c.Events, Event{Kind: order.Kind.String(), By: order.By})
	return c, contract.Granted, nil
}
