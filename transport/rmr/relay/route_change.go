package relay

import (
	"context"
	"slices"
	"time"

	"floe/routing"
)

// A sender gets a change of routes earlier or later than this node. So a message can arrive at the topic listener although
// the node's table has no topic for it yet, or no longer. The sender has served the endpoints of its own table, so only that
// table's topics are right for the message. This file finds them.

const (
	// catchUpTime limits one wait for the local replica, which also delays the connection's later messages.
	catchUpTime = 500 * time.Millisecond
	// catchUpPause is how long a connection does not wait again after a wait that was of no use.
	catchUpPause = time.Second
	// formerTableAge is how long a replaced table stays in use.
	formerTableAge = 10 * time.Second
	// formerTableStep is the least time between the replaced tables that are kept, apart from the newest one.
	formerTableStep = time.Second
)

// formerTable is a replaced table with routes to topics.
type formerTable struct {
	table      *routing.Table
	replacedAt time.Time
}

// formerTables lists replaced tables, oldest first. It is immutable.
type formerTables []formerTable

// with returns the list with a table that has just been replaced, unless that has no topics.
func (f formerTables) with(table *routing.Table, now time.Time) formerTables {
	if !table.HasTopics() {
		return f
	}
	if n := len(f); n >= 2 && f[n-1].replacedAt.Sub(f[n-2].replacedAt) < formerTableStep {
		f = f[:n-1]
	}
	return append(slices.Clone(f), formerTable{table, now})
}

// withoutExpired returns a copy of the list without the tables that are too old.
func (f formerTables) withoutExpired(now time.Time) formerTables {
	return slices.DeleteFunc(slices.Clone(f), func(t formerTable) bool { return now.Sub(t.replacedAt) >= formerTableAge })
}

// catchUpPauses holds the times before which a connection does not wait for the replica. Messages that a former table
// explains have their own, so that the removal of one route does not cost the first messages of the next new route.
type catchUpPauses struct{ explained, unexplained time.Time }

// topicEntry returns the entry by which the sender has sent the current message to the topic listener. If no table leads to a
// topic, it returns the current entry, or nil.
func (t *router) topicEntry() *routing.Entry {
	current := t.lookUp(t.snap.table)
	if current.LeadsToTopic() {
		return current
	}

	former := t.formerTopicEntry()
	pauseEnd := &t.pauses.unexplained
	if former != nil {
		pauseEnd = &t.pauses.explained
	}
	if !time.Now().Before(*pauseEnd) && t.relay.cfg.Cluster.LeaderID() != "" {
		t.catchUp()
		current = t.lookUp(t.snap.table)
		if current.LeadsToTopic() {
			return current
		}
		*pauseEnd = time.Now().Add(catchUpPause)
	}

	if former != nil {
		return former
	}
	return current
}

// formerTopicEntry returns the current message's entry in the newest former table that leads it to a topic, or nil.
func (t *router) formerTopicEntry() *routing.Entry {
	for _, former := range slices.Backward(t.snap.former) {
		if e := t.lookUp(former.table); e.LeadsToTopic() {
			return e
		}
	}
	return nil
}

// catchUp waits until the local replica has every change that a sender can have, and continues with that state.
func (t *router) catchUp() {
	ctx, cancel := context.WithTimeout(t.relay.ctx, catchUpTime)
	defer cancel()
	_, _ = t.relay.cfg.Cluster.Read(ctx) // after a failure, the state at hand has to do
	t.snap = t.relay.newest()
}
