package manager

import (
	"context"
	"slices"
	"time"
)

// This file asks the peer of a dial who it is, before a table overwrites the one that it has.

const (
	// queryTableID takes the place of a table id for idQuery.
	queryTableID = "0.0.query"
	// queryInterval is the time between two queries. The library ignores those that come before its first table.
	queryInterval = 250 * time.Millisecond
	// answerTime is how long a table waits for the answer. Mute apps and old libraries give none.
	answerTime = 500 * time.Millisecond
	// newcomerTime replaces answerTime at an address whose last dial failed. The process there may have just started,
	// and its own cluster needs up to listenOnlyRedial to give it a table.
	newcomerTime = 3 * time.Second
	// runningTime is how long the peer has to show that it runs. It allows for one repeated SYN, because the library's
	// listen queue holds only two connections.
	runningTime = 1500 * time.Millisecond
	// maxQueriedRoutes is the largest table whose apps are queried. A query is an update, for which libraries before 4.4.6
	// list their routes in an array of this size, without a check. They crash on a larger table.
	maxQueriedRoutes = 2048
)

// queryState schedules the queries on a dialed connection. With the zero value, tables need not wait.
type queryState struct {
	left     int       // the queries that are still to be sent
	next     time.Time // when the last one counts as unanswered
	checking bool      // a checkRunning action has started
	running  bool      // it has succeeded
}

// planQueries returns the schedule for a new connection to address.
func (s *session) planQueries(in *inputs, address string) queryState {
	wait := answerTime
	_, failedBefore := s.dialer.vacated[address]
	switch {
	case s.listenOnly: // it is whoever has the address
		wait = 0
	case s.conn != nil: // the app seems to be mute, and tries its addresses in turn
		wait = 0
	case in.view.Routes.State().Table.Len() > maxQueriedRoutes:
		wait = 0
	case failedBefore && !expectsOther(in.view, s.record(), address):
		wait = newcomerTime
	case in.view.Routes.MapOnly: // no app of this cluster answers, so each failover would take the whole time
		wait = queryInterval
	}
	return queryState{left: int(wait / queryInterval)}
}

// awaitAnswer sends a query if one is due, and returns how long the connection's first table must still wait.
func (s *session) awaitAnswer(in *inputs) time.Duration {
	q := &s.conn.query
	if in.now.Before(q.next) {
		return q.next.Sub(in.now)
	}
	if q.left == 0 {
		s.status.connected = true
		return 0
	}

	texts := [][]byte{[]byte(idQuery)}
	if s.progress.partialTablePossible || s.cfg.Chunk > 0 {
		// The start may be answered with a refusal; see send. The count keeps the end from closing another table.
		texts = [][]byte{[]byte("updatert|start\n"), []byte("updatert|end|0\n")}
	}
	if wait := s.awaitTurn(in, len(texts)); wait > 0 {
		return wait
	}
	if !q.running && !s.conn.drain.done {
		if !q.checking {
			q.checking = true
			s.emit(checkRunning{s.conn})
		}
		return idleWait
	}

	q.left--
	q.next = in.now.Add(queryInterval)
	s.emit(writeQuery{s.conn, texts})
	return queryInterval
}

// checkRunning performs the action of that name.
func (d *driver) checkRunning(c *conn) {
	ctx, cancel := context.WithTimeout(d.m.ctx, runningTime)
	defer cancel()
	result := runningResult{c, d.m.cfg.isReading(ctx, c.remote)}
	select {
	case d.checked <- result:
	case <-d.done:
	}
}

// onRunningResult lets a paused peer have its table without a query. If the table then does not fit into its socket, the
// connection is reset, and the failed answer to a query would leave the app mute.
func (s *session) onRunningResult(r runningResult) {
	switch {
	case r.conn != s.conn:
	case r.running:
		s.conn.query.running = true
	default:
		s.conn.query = queryState{}
	}
}

// query performs writeQuery. The session learns of a failure as a lost connection.
func (d *driver) query(q writeQuery) {
	q.conn.beginTable(queryTableID)
	for _, text := range q.texts {
		err := d.writeMessage(writeTable{conn: q.conn, id: queryTableID}, text, func() time.Duration { return idleWait })
		if err != nil {
			q.conn.abort()
			return
		}
	}
	q.conn.allowDelayedAck()
}

// answered returns the position of the table or query that an acknowledgement is for, or -1. The answer to a query has
// the id of some earlier table.
func (p *pendingAcks) answered(isFor func(id string) bool) int {
	if i := slices.IndexFunc(p.ids, isFor); i >= 0 {
		return i
	}
	return slices.Index(p.ids, queryTableID)
}
