package manager

import (
	"bytes"
	"errors"
	"maps"
	"time"

	"floe/fsm"
)

const (
	// readTime is how long an app that may never acknowledge gets to read a small table.
	readTime = time.Second
	// requestTime is how long a restarted app may take to send its request.
	requestTime = time.Second
	// orphanTime is how long a kernel keeps trying to deliver the data of a process that has exited.
	orphanTime = 35 * time.Second
	// probeTime is the shortest period in which a live host with a full receive window has acknowledged a TCP probe.
	probeTime = 3 * time.Second
	// delayedAck covers the 40 ms for which TCP may delay its acknowledgement of a table that has arrived. A reset in
	// that time would stop the app from ever acknowledging again. It is less than the leader's margin on a lease.
	delayedAck = 60 * time.Millisecond

	maxRetry   = 10 * time.Second // longest backoff after a refusal
	maxRepeat  = 5 * time.Minute  // longest backoff after a timeout
	maxUnacked = 8                // editions kept in progress.mayHold

	muteHint = "changes are still sent; an app that once failed to acknowledge applies them, " +
		"but acknowledges again only after its restart"
)

var errNotAllowed = errors.New("another node may serve the app by now")

// progress is what a session knows about the tables that its app holds.
type progress struct {
	// base is the edition that the app has acknowledged on this connection, if nothing was sent since. Otherwise nil.
	base *edition
	// lastSent is the last edition that this process was sent or did not need.
	lastSent *edition
	// mayHold lists the last acknowledged edition and those sent since. The app may hold MEIDs from any of them.
	mayHold []*edition
	// lost holds the deleted MEIDs of the editions that were dropped from mayHold.
	lost map[string]struct{}
	// partialTablePossible is set if the app may have received the start of a table, but not its end.
	partialTablePossible bool
	// lateTablePossible is set if an earlier connection may still deliver a table, which would overwrite ours. The next
	// acknowledgement then fills resendAt.
	lateTablePossible bool
	// resendAt lists the times at which the full table is sent again.
	resendAt []time.Time
}

// retryState spaces out the tables that follow a timeout or a refusal.
type retryState struct {
	timeouts int       // consecutive tables that were not acknowledged
	refusals int       // consecutive tables that were refused
	repeatAt time.Time // the earliest time to send the same edition again
	sendAt   time.Time // the earliest time to send anything
}

// retryDelay returns the delay after n earlier failures: 0, 1, 2, 4 and so on seconds, up to limit.
func retryDelay(n int, limit time.Duration) time.Duration {
	if n == 0 {
		return 0
	}
	return min(time.Second<<min(n-1, 20), limit)
}

// push is a table in flight.
type push struct {
	*content
	requested   bool          // it is the response to a request
	overwritten bool          // another table may follow it, so its acknowledgement does not show what the app holds
	timeout     time.Duration // doubles while the app is not reading
	ackDue      time.Time     // when it counts as not acknowledged
	readBy      time.Time     // when an app that cannot acknowledge is assumed to have read it
	deliveredBy time.Time     // when a healthy host's TCP has acknowledged a small table
}

// deltaTrial finds out whether the app on a connection acknowledges route deltas. Before release 4.4.3 the library
// applies them silently. Until the first delta is acknowledged, later route changes are sent as full tables.
type deltaTrial struct {
	id       string // table id of the first delta
	deadline time.Time
	passed   bool
}

// open reports whether the first delta is still unacknowledged.
func (t *deltaTrial) open() bool { return t.id != "" && !t.passed }

func (s *session) onTick(in *inputs, t tick) {
	next := never
	for p := &s.progress; len(p.resendAt) > 0; p.resendAt = p.resendAt[1:] {
		if in.now.Before(p.resendAt[0]) {
			next = p.resendAt[0].Sub(in.now)
			break
		}
		s.invalidate()
	}
	var wait time.Duration
	if s.state == stateAwaitingAck {
		wait = s.checkInflight(in, t)
	}
	if s.conn != nil && s.conn.suspect() {
		next = min(next, s.dial(in)) // try the app's other addresses meanwhile
	}
	if s.state != stateAwaitingAck {
		wait = s.sendIfDue(in)
	}
	s.emit(setTimer{in.now.Add(min(next, wait))})
}

// invalidate forces a full table, because another table may have overwritten ours.
func (s *session) invalidate() {
	s.progress.base, s.retry.repeatAt = nil, time.Time{}
	s.progress.partialTablePossible = s.progress.partialTablePossible || s.cfg.Chunk > 0
	switch s.state {
	case stateSynced:
		s.becomeStale()
	case stateAwaitingAck:
		s.inflight.overwritten = true
	}
}

// sendIfDue dials or pushes if the app needs a table and may get one. It returns the time until the next check.
func (s *session) sendIfDue(in *inputs) time.Duration {
	s.forgetIfGone(in)
	e, requested := in.edition, s.state == stateRequested
	switch {
	case e == nil, e.mapOnly && s.listenOnly: // no table yet; an app that requested keeps requesting
		return never
	case s.state == stateDisconnected:
		return min(s.dial(in), s.cfg.Expire)
	case in.connClosed, !requested && !s.mayPush(in):
		return never
	}
	if s.listenOnly {
		if other := in.book.alias(&s.conn.connState); other != nil && other.Name != s.name {
			s.mirror(other)
			return never
		}
	}
	if requested {
		if delay := s.reg.responseDelay(in); delay > 0 {
			return delay
		}
	}
	repeat := s.progress.base == nil && e == s.progress.lastSent
	switch {
	case in.now.Before(s.retry.sendAt):
		return s.retry.sendAt.Sub(in.now)
	case repeat && in.now.Before(s.retry.repeatAt):
		return s.retry.repeatAt.Sub(in.now)
	case repeat && s.conn.suspect() && s.dialer.inFlight:
		return never // the table may be about to go to another address
	case s.progress.base != e:
		if c := s.content(e); len(c.texts) > 0 {
			return s.send(in, c)
		}
		s.markApplied(in, e) // no change affects this app
	}
	s.returnHome(in)
	return never
}

// mirror reports the progress of other as this app's own, because both names lead to the same process.
func (s *session) mirror(other *fsm.App) {
	if s.progress.lastSent != nil { // our table may have overwritten a newer one
		s.progress.lastSent = nil
		s.becomeStale()
		s.emit(requestResend{other.Name})
	}
	if other.Acked > 0 {
		s.emit(commitAck{s.serial, other.Acked})
		s.status.acked, s.status.err = other.Acked, ""
	}
}

// content returns an update to e if the app's edition is known. Otherwise it returns a full table, which also deletes
// every obsolete MEID that the app may hold.
func (s *session) content(e *edition) *content {
	p := &s.progress
	if p.base != nil && p.base.mapOnly == e.mapOnly {
		if c := s.cache.update(p.base, e, s.audience(p.base, e)); !c.routeDelta() || !s.conn.deltas.open() {
			return c
		}
	}
	for len(p.mayHold) > maxUnacked {
		p.lost = s.cache.addLost(p.lost, p.mayHold[0], e)
		p.mayHold = p.mayHold[1:]
	}
	lost := maps.Clone(p.lost)
	for _, old := range p.mayHold {
		lost = s.cache.addLost(lost, old, e)
	}
	return s.cache.table(e, s.audience(e), lost)
}

func (s *session) audience(editions ...*edition) audience {
	if s.listenOnly {
		return audience{allEntries: true}
	}
	var to audience
	for _, e := range editions {
		to.own = append(to.own, e.senders.matching(s.name, s.control)...)
	}
	return to
}

// send starts to write c, or returns how long it has to wait.
func (s *session) send(in *inputs, c *content) time.Duration {
	requested, texts := s.state == stateRequested, c.texts
	if s.progress.partialTablePossible && c.singleMessage() {
		// The app refuses its incomplete table when the next one starts, and can respond only once to each message. So
		// the start record gets a message of its own.
		end := bytes.IndexByte(texts[0], '\n') + 1
		texts = [][]byte{texts[0][:end], texts[0][end:]}
	}
	// A redialed app may have restarted and be about to request. The messages of two tables must not interleave.
	if len(texts) > 1 && !requested && !s.conn.accepted && s.progress.lastSent != nil {
		if wait := requestTime - in.now.Sub(s.conn.opened); wait > 0 {
			return wait
		}
	}
	if !s.conn.unconfirmed() {
		s.emit(setUserTimeout{s.conn, orphanTime - 5*time.Second}) // the app may be slow to read; see onTimeout
	}
	s.becomeSending(c)
	s.progress.lastSent, s.progress.mayHold = c.edition, append(s.progress.mayHold, c.edition)
	s.pushedUnowned = s.pushedUnowned || s.serial == 0
	s.pushedByDial = s.pushedByDial || !s.conn.accepted
	s.emit(writeTable{s.conn, c.id, texts, requested, !requested && c.singleMessage()})
	return never
}

func (s *session) onWriteResult(in *inputs, r writeResult) {
	p := s.inflight
	if !p.requested && in.leaseLeft <= 0 {
		s.pushedUnowned = true // it may have arrived after another node's table
	}
	switch {
	case errors.Is(r.err, errNotAllowed):
		s.progress.partialTablePossible = s.progress.partialTablePossible || r.written > 0
		s.becomeStale()
	case r.err != nil:
		s.progress.partialTablePossible = s.progress.partialTablePossible || !p.singleMessage()
		s.disconnect(in, closeAbort, "not sent: "+r.err.Error())
		s.emit(setTimer{in.now})
	default:
		s.progress.partialTablePossible = false
		s.becomeAwaitingAck(in.now)
		if s.conn.ackDue.IsZero() {
			s.conn.ackDue = p.ackDue
		}
		if s.conn.deltas.id == "" && p.routeDelta() {
			s.conn.deltas = deltaTrial{id: p.id, deadline: in.now.Add(scaledBySize(s.cfg.DeltaTimeout, p.size))}
		}
		s.status.sent, s.status.sentAt = p.edition.version, in.now
		s.emit(setTimer{in.now.Add(min(p.timeout, s.cfg.DeltaTimeout, p.untilLeaseCheck(in)))})
	}
}

// untilLeaseCheck returns when an unsolicited table must be checked, in case the lease is not renewed.
func (p *push) untilLeaseCheck(in *inputs) time.Duration {
	if left := max(in.leaseLeft, p.deliveredBy.Sub(in.now)); left > 0 && !p.requested {
		return left
	}
	return never
}

// checkInflight either leaves stateAwaitingAck, or returns the time until the next check.
func (s *session) checkInflight(in *inputs, t tick) time.Duration {
	p, c := s.inflight, s.conn
	blocksNewer := (c.mute || c.unconfirmed()) && (p.overwritten || p.edition != in.edition) && s.mayPush(in)
	switch {
	case t.queued && in.leaseLeft <= 0 && !p.requested && p.singleMessage() && in.now.After(p.deliveredBy):
		// The rest of the table could arrive after the next node's. A table of several messages is not discarded,
		// because those that the app has not read yet would interleave with the table on a new connection.
		s.disconnect(in, closeAbort, errLeaseExpired.Error())
	case !in.now.Before(p.ackDue):
		return s.onTimeout(in, t)
	case c.deltas.open() && p.routeDelta():
		if left := c.deltas.deadline.Sub(in.now); left > 0 || t.queued {
			return min(max(left, readTime/10), p.ackDue.Sub(in.now), p.untilLeaseCheck(in))
		}
		s.becomeStale() // an old library never acknowledges a delta
	case !blocksNewer:
		return min(p.ackDue.Sub(in.now), p.untilLeaseCheck(in))
	case in.now.Before(p.readBy) || t.queued:
		return min(max(p.readBy.Sub(in.now), readTime/10), p.untilLeaseCheck(in))
	case in.now.Before(c.ackDue):
		s.becomeStale() // the acknowledgement may never come, so the newer table does not wait for it
	default:
		s.markMute(in)
	}
	return 0
}

// onTimeout handles a table whose acknowledgement is overdue. It returns the time until the next check.
func (s *session) onTimeout(in *inputs, t tick) time.Duration {
	p := s.inflight
	switch {
	case !t.queued:
		s.markMute(in)
	case s.conn.unconfirmed(): // the peer may not be the app
		s.emit(reportTimeout{})
		s.disconnect(in, closeAbort, "closed the unresponsive connection to "+s.conn.remote)
	case t.sinceTCPAck >= max(p.timeout, probeTime):
		s.disconnect(in, closeAbort, "the app's host is unresponsive")
	default:
		// The host responds, but the app is not reading: a large table takes many seconds on a busy machine. More
		// tables would only add to its backlog. The wait doubles, like the interval between TCP's probes.
		s.status.err = p.describe() + " is not being read"
		p.timeout = min(2*p.timeout, maxRepeat)
		p.ackDue = in.now.Add(p.timeout)
		return p.timeout
	}
	return 0
}

// markMute stops waiting for the acknowledgement of a delivered table. The connection stays open, because an app that
// finds it closed never acknowledges again. If it is unconfirmed, the other addresses are dialed meanwhile, for the
// first two rounds without a delay.
func (s *session) markMute(in *inputs) {
	p, c := s.inflight, s.conn
	s.emit(reportTimeout{})
	s.status.err = p.describe() + " was not acknowledged: " + muteHint
	s.becomeStale()
	if !p.overwritten {
		s.retry.repeatAt = in.now.Add(retryDelay(s.retry.timeouts, maxRepeat))
	}
	if !c.mute && s.retry.timeouts >= 2*len(s.control) {
		s.dialer.at = in.now.Add(retryDelay(s.retry.timeouts, scaledBySize(s.cfg.Redial, p.size)))
	}
	s.retry.timeouts++
	c.mute, c.ackDue = true, time.Time{}
}

// onAck handles an acknowledgement or a refusal. One on an older connection only shows that some table arrived late: it
// may come from another process, and apps that share a text also share its id.
func (s *session) onAck(in *inputs, a ack) {
	c, p := s.conn, s.inflight
	if a.conn != c && a.carriedTables {
		s.invalidate()
		return
	}
	s.lastSeen = in.now
	if c != nil && c.deltas.open() && a.For(c.deltas.id) {
		c.deltas.passed = true
	}
	if a.conn == c {
		c.source = a.source
		c.confirm()
	}
	if s.state != stateAwaitingAck || !a.For(p.id) {
		return // it is for an older table
	}
	s.retry.timeouts, s.retry.repeatAt = 0, time.Time{}
	s.emit(setUserTimeout{c, deadAfter})
	c.confirm()
	if !a.OK {
		s.becomeStale()
		s.emit(reportRefusal{p.describe(), a.Text})
		s.status.err = p.describe() + " refused: " + a.Text
		s.retry.sendAt = in.now.Add(retryDelay(s.retry.refusals, maxRetry))
		s.retry.refusals++
		return
	}
	s.retry.refusals, s.dialer.delay = 0, 0
	s.dialer.backoff.Reset()
	if p.overwritten {
		s.becomeStale()
	} else {
		s.markApplied(in, p.edition)
	}
}

// markApplied records that the app holds e. If a late table is possible, it schedules two resends: one for a table
// that the network delayed, and one for a table that the kernel of a killed process keeps retransmitting.
func (s *session) markApplied(in *inputs, e *edition) {
	s.becomeSynced(e)
	p := &s.progress
	p.lastSent, p.mayHold, p.lost = e, []*edition{e}, nil
	if p.lateTablePossible {
		p.lateTablePossible = false
		p.resendAt = []time.Time{in.now.Add(s.cfg.Late), in.now.Add(s.cfg.Late + orphanTime)}
	}
	s.pushedUnowned = s.pushedUnowned && !s.mayPush(in)
	s.status.acked, s.status.ackedAt, s.status.err = e.version, in.now, ""
	s.commitAck()
}

func (s *session) commitAck() {
	if s.serial != 0 && s.progress.base != nil {
		s.emit(commitAck{s.serial, s.progress.base.version})
	}
}

// withdrawAck resets the acknowledged version of a listen-only app, which would not announce a restart.
func (s *session) withdrawAck() {
	if s.listenOnly {
		s.emit(withdrawAck{s.serial})
		s.status.acked = 0
	}
}
