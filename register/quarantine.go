package register

import "example.com/leaderelection/contract"

// endQuarantine ends the wait for leases whose holders an operator has declared gone: both the
// current lease and any that the server may have forgotten. The record keeps its terms, so the next
// term is higher.
//
// Followers remember the long TTL until they see the next term. They don't start a new quarantine
// because of it, since the stamp makes the server vouch for this record. A leader that still
// reaches the server keeps its lease, because every renewal changes the version and resets the age.
func (e Entry) endQuarantine(order contract.Order) (*Change, contract.Verdict, error) {
	switch {
	case e.Foreign != nil, e.lease() == 0 && e.quarantine() == 0, e.Age < contract.Silence:
		return Read(e)
	case e.mayHaveLostLease(contract.Silence): // Age doesn't rule out a leader that the server has forgotten since
		return e.startQuarantine(max(e.TTL, e.SeenTTL), 0), contract.Quarantined, nil
	}
	c := e.change()
	if e.lease() > 0 {
		c.Asked = &contract.StepDown{By: order.By} // names the operator in the history
		c.end(contract.End{Reason: contract.ReasonDied})
		c.Orders = c.afterRelease(e.Now)
	}
	c.expire(e)
	c.stamp(e.Now, 0, 0)
	c.TTL, c.SeenTTL = 0, 0 // otherwise the next data loss would bring the long wait back
	c.Vacant = !e.isPaused()
	c.Events = append(c.Events, Event{Kind: order.Kind.String(), By: order.By})
	return c, contract.Granted, nil
}
