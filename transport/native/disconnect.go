package native

// reportDisconnect lists the unsent events of a reader that this node is about to disconnect as lost.
func (q *queue) reportDisconnect(tooSlow bool) {
	cause := "the node closed its connection"
	if tooSlow {
		cause = "it read too slowly or lost its network, and was disconnected; if it is slow, make it faster or use an Ice subscriber"
		q.mu.Lock()
		q.tooSlow = true
		q.mu.Unlock()
	}
	q.events.ReportDisconnect(q.unsent(), cause, true)
}

// ReportDisconnect lists the client's backlog as lost in the status. Call it before Close if this node ends the connection.
// The loss is a warning, because one viewer must not fail the cluster's health check.
func (c *Client) ReportDisconnect(tooSlow bool) { c.queue.reportDisconnect(tooSlow) }

// ReportDisconnect is like [Client.ReportDisconnect].
func (s *Subscriber) ReportDisconnect(tooSlow bool) { s.queue.reportDisconnect(tooSlow) }

// ReportDisconnect is like [Client.ReportDisconnect].
func (f *Follower) ReportDisconnect(tooSlow bool) { f.client.ReportDisconnect(tooSlow) }
