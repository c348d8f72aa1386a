package manager

import (
	"bytes"
	"errors"
	"maps"
	"time"

	"floe/fsm"
)

const (
	// readTime is the time that an app is given to read a small table, if no acknowledgement can be expected from it.
	readTime = time.Second
	// requestTime is how long a restarted app may take to send its request.
	requestTime = time.Second
	// retransmitTime is how long a kernel keeps retransmitting the data of a process that is paused.
	retransmitTime = 35 * time.Second
	// probeTime is the least time to wait for a TCP acknowledgement before a host counts as dead. A live host whose
	// receive window is full acknowledges a zero-window probe within this time.
	probeTime = 3 * time.Second
	// delayedAck is how long a connection is safe from being reset after a table was written. TCP may delay its ACK by
	// 40 ms, so a table that has already arrived can still appear to be queued. A reset at that point would stop the
	// app from ever acknowledging again. delayedAck is shorter than the leader's margin on a lease.
	delayedAck = 60 * time.Millisecond

	maxRetryDelay   = 10 * time.Second // longest backoff after a refusal
	maxResendDelay  = 5 * time.Minute  // longest backoff after a timeout
	maxPossiblyHeld = 8                // limit on the length of progress.possiblyHeld

	noAckHint = "changes are still sent; an app that once failed to acknowledge applies them, " +
		"but acknowledges again only after its restart"
)

var errNotAllowed = errors.New("another node may serve the app by now")

// progress is what a session knows about the tables that its app holds.
type progress struct {
	// base is the snapshot that the app has acknowledged on this connection. It is nil if there is none, or if anything
	// has been sent since.
	base *snapshot
	// lastSent is the latest snapshot that was sent to this process, or skipped because no change affected the app.
	lastSent *snapshot
	// possiblyHeld lists the last acknowledged snapshot and all snapshots sent since. The app may hold MEIDs from any
	// of them.
	possiblyHeld []*snapshot
	// staleMEIDs holds the since-deleted MEIDs of the snapshots that no longer fit in possiblyHeld. The next full table
	// deletes these MEIDs too.
	staleMEIDs map[string]struct{}
	// partialTablePossible is set if the app may have received the start of a table, but not its end.
	partialTablePossible bool
	// lateTablePossible is set if an earlier connection may still deliver a table, which would overwrite this session's
	// table. The next acknowledgement then schedules resends in resendAt.
	lateTablePossible bool
	// resendAt lists the times at which the full table is sent again.
	resendAt []time.Time
}

// retryState spaces out the tables that follow a timeout or a refusal.
type retryState struct {
	timeouts int       // consecutive tables that were not acknowledged
	refusals int       // consecutive tables that were refused
	repeatAt time.Time // the earliest time to send the same snapshot again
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
	requested  bool // it is the response to a request
	leased     bool // what is not delivered when the lease expires is discarded
	read       bool // the app has read it, and probably cannot acknowledge; see receipt.go
	trailerDue bool // it is sealed, and gets a trailer unless it is acknowledged soon
	// overwritten is set if a table from elsewhere may arrive after this one. An acknowledgement then does not prove
	// that the app holds this table.
	overwritten bool
	timeout     time.Duration // wait for the acknowledgement; doubles while the app is not reading
	ackDue      time.Time     // when the acknowledgement becomes overdue
	readBy      time.Time     // when an app that cannot acknowledge is assumed to have read the table
	deliveredBy time.Time     // when TCP should have acknowledged the table, if it is small
}

// deltaTrial detects whether the app on a connection acknowledges route deltas. RMR before release 4.4.3 applies deltas
// without acknowledging them. Until the first delta is acknowledged, later route changes are sent as full tables.
type deltaTrial struct {
	id     string // table id of the first delta
	sentAt time.Time
	passed bool
}

// open reports whether the first delta is still unacknowledged.
func (t *deltaTrial) open() bool { return t.id != "" && !t.passed }

func (s *session) onTick(in *inputs, t tick) {
	if switched := in.view.Distribution.Switched; switched != s.switched {
		// In standby another route manager sends tables, and floe does not look for signs of life.
		s.switched, s.lastSeen, s.progress.lateTablePossible = switched, in.now, true
		s.invalidate()
	}
	s.checkStrangers(in)
	s.checkPeer(in)

	next := s.retestIfDue(in)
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
	if s.state == stateAwaitingAck && !s.inflight.trailerDue {
		wait = min(wait, s.checkReceipt(in, t), s.watchForResume(in))
	}
	if s.conn != nil && s.conn.suspect() {
		next = min(next, s.dial(in)) // try the app's other addresses meanwhile
	}
	if s.inflight == nil {
		wait = s.sendIfDue(in)
	}
	s.emit(setTimer{in.now.Add(min(next, wait))})
}

// invalidate forces a full table, because another table may have overwritten ours.
func (s *session) invalidate() {
	s.progress.base, s.retry.repeatAt = nil, time.Time{}
	s.progress.partialTablePossible = s.progress.partialTablePossible || s.cfg.Chunk > 0
	if s.conn != nil {
		s.conn.drain.done = false
	}
	switch s.state {
	case stateSynced:
		s.becomeStale()
	case stateAwaitingAck:
		s.inflight.overwritten = true
	}
}

// sendIfDue dials or pushes if the app needs a table and may get one. It returns the time until the next check.
func (s *session) sendIfDue(in *inputs) time.Duration {
	if in.standby {
		return idleWait
	}
	s.forgetIfGone(in)
	snap, requested := in.snapshot, s.state == stateRequested
	switch {
	case snap == nil, snap.mapOnly && s.listenOnly: // no table yet; an app that requested keeps requesting
		return idleWait
	case s.state == stateDisconnected:
		return min(s.dial(in), s.cfg.Expire)
	case in.connClosed, !requested && !s.mayPush(in):
		return idleWait
	}
	if s.listenOnly {
		if other := in.book.alias(&s.conn.connState); other != nil && other.Name != s.name {
			s.mirror(other)
			return idleWait
		}
		s.status.alias = ""
	}
	if wait := s.awaitAnswer(in); wait > 0 {
		return wait
	}
	if requested {
		if delay := s.reg.responseDelay(in); delay > 0 {
			return delay
		}
	}
	repeat := s.progress.base == nil && snap == s.progress.lastSent
	switch {
	case in.now.Before(s.retry.sendAt):
		return s.retry.sendAt.Sub(in.now)
	case repeat && in.now.Before(s.retry.repeatAt):
		return s.retry.repeatAt.Sub(in.now)
	case repeat && s.conn.suspect() && s.dialer.inFlight:
		return idleWait // wait for the dial, which may find a better connection for the table
	case s.progress.base != snap:
		if c := s.content(in, snap); len(c.texts) > 0 {
			return s.send(in, c)
		}
		s.markApplied(in, snap) // no change affects this app
	}
	if s.retest.due && s.conn.deltas.passed {
		return s.send(in, s.cache.emptyUpdate(snap))
	}
	s.returnHome(in)
	return idleWait
}

// mirror copies the acknowledged version of another app to this listen-only app, because both names refer to the same
// process.
func (s *session) mirror(other *fsm.App) {
	s.status.alias = other.Name
	// A table that this session has already sent may have overwritten a newer table from the other app's session.
	if s.progress.lastSent != nil {
		s.progress.lastSent = nil
		s.becomeStale()
		s.emit(requestResend{other.Name})
	}
	if other.Acked > 0 {
		s.emit(commitAck{s.serial, other.Acked})
		s.status.acked, s.status.err = other.Acked, ""
	}
}

// content returns an update to snap if the session knows which snapshot the app holds. Otherwise it returns a full
// table, which also deletes every obsolete MEID that the app may hold.
func (s *session) content(in *inputs, snap *snapshot) *content {
	p := &s.progress
	if p.base != nil && p.base.mapOnly == snap.mapOnly {
		c := s.cache.update(p.base, snap, s.audience(in, p.base, snap))
		takesDeltas := !s.cfg.Complete && !s.conn.deltas.open()
		if takesDeltas || !c.routeDelta() {
			return c
		}
	}
	for len(p.possiblyHeld) > maxPossiblyHeld {
		p.staleMEIDs = s.cache.addDeleted(p.staleMEIDs, p.possiblyHeld[0], snap)
		p.possiblyHeld = p.possiblyHeld[1:]
	}
	stale := maps.Clone(p.staleMEIDs)
	for _, old := range p.possiblyHeld {
		stale = s.cache.addDeleted(stale, old, snap)
	}
	return s.cache.table(snap, s.audience(in, snap), stale)
}

// send starts to write c, or returns how long it has to wait.
func (s *session) send(in *inputs, c *content) time.Duration {
	requested, texts := s.state == stateRequested, c.texts
	if s.progress.partialTablePossible && c.singleMessage() {
		// An app with an incomplete table sends a refusal for it when the next table starts. The app can respond only
		// once per message, so the start record is sent separately, and the rest can then be acknowledged.
		end := bytes.IndexByte(texts[0], '\n') + 1
		texts = withoutCount([][]byte{texts[0][:end], texts[0][end:]})
	}
	if wait := s.awaitTurn(in, len(texts)); wait > 0 {
		return wait
	}
	if !s.conn.unconfirmed() {
		s.emit(setUserTimeout{s.conn, retransmitTime - 5*time.Second}) // the app may be slow to read; see onTimeout
	}
	if unchecked := s.progress.lastSent == nil || !c.full; unchecked && len(texts) > libraryQueue {
		s.progress.lateTablePossible = true // the repeats repair or reveal dropped messages; see withoutCount
	}
	s.retest.due = false
	s.conn.gotTable = true
	s.becomeSending(c, !requested || !c.singleMessage() && s.mayPush(in))
	if len(texts) > 1 && s.canSeal(c) {
		texts = s.withTrailer(s.seal(in, c))
	}
	s.progress.lastSent, s.progress.possiblyHeld = c.snapshot, append(s.progress.possiblyHeld, c.snapshot)
	s.pushedWithoutLease = s.pushedWithoutLease || s.serial == 0
	s.pushedOnDialedConn = s.pushedOnDialedConn || !s.conn.accepted
	s.emit(writeTable{s.conn, c.id, texts, requested, s.inflight.leased})
	return idleWait
}

func (s *session) onWriteResult(in *inputs, r writeResult) {
	p := s.inflight
	if !p.requested && in.leaseLeft <= 0 {
		s.pushedWithoutLease = true // the lease has expired, so the table may arrive after another node's table
	}
	switch {
	case errors.Is(r.err, errNotAllowed):
		s.becomeStale()
	case r.err != nil:
		s.progress.partialTablePossible = s.progress.partialTablePossible || r.written > 0
		s.disconnect(in, "not sent: "+r.err.Error())
		s.emit(setTimer{in.now})
	default:
		s.progress.partialTablePossible = false
		s.becomeAwaitingAck(in.now)
		if s.conn.ackDue.IsZero() {
			s.conn.ackDue, s.conn.silentSince = p.ackDue, in.now
		}
		if s.conn.deltas.id == "" && p.routeDelta() {
			s.conn.deltas = deltaTrial{id: p.id, sentAt: in.now}
		}
		s.status.sent, s.status.sentAt = p.snapshot.version, in.now
		if in.view.Routes.Provisional() && !p.snapshot.mapOnly {
			s.emit(establishRoutes{})
		}
		s.emit(setTimer{in.now.Add(min(p.timeout, readTime, s.deltaTimeout(in), p.untilLeaseCheck(in), s.untilReceipt(in)))})
	}
}

// untilLeaseCheck returns the time until the lease expires, when the session must check whether this table is still in
// the send queue.
func (p *push) untilLeaseCheck(in *inputs) time.Duration {
	if left := max(in.leaseLeft, p.deliveredBy.Sub(in.now)); left > 0 && p.leased {
		return left
	}
	return idleWait
}

// checkInflight checks on the unacknowledged table. It either moves the session out of stateAwaitingAck, or returns the
// time until the next check.
func (s *session) checkInflight(in *inputs, t tick) time.Duration {
	p, c := s.inflight, s.conn
	stuck := t.queued && !in.now.Before(p.ackDue)
	ackUnlikely := c.missedAck || c.unconfirmed() || p.read || p.overwritten // a late table can mute the app
	blocksNewer := ackUnlikely && (p.overwritten || p.snapshot != in.snapshot) && s.mayPush(in)
	switch {
	case t.queued && in.leaseLeft <= 0 && p.leased && !in.now.Before(p.deliveredBy):
		// The lease has expired, and the rest of this table could arrive during or after a table from the app's next
		// node. So discard it.
		s.disconnect(in, errLeaseExpired.Error())
	case p.trailerDue && !stuck:
		return s.sendTrailer(in, t)
	case !in.now.Before(p.ackDue):
		return s.onTimeout(in, t)
	case c.deltas.open() && p.routeDelta():
		if left := scaledBySize(s.deltaTimeout(in), p.size) - in.now.Sub(c.deltas.sentAt); left > 0 || t.queued {
			return min(max(left, readTime/10), p.ackDue.Sub(in.now), p.untilLeaseCheck(in))
		}
		s.becomeStale() // an old library never acknowledges a delta
	case !blocksNewer:
		return min(p.ackDue.Sub(in.now), p.untilLeaseCheck(in))
	case t.queued, in.now.Before(p.readBy) && !p.read:
		return min(max(p.readBy.Sub(in.now), readTime/10), p.untilLeaseCheck(in))
	case in.now.Before(c.ackDue):
		s.becomeStale() // the acknowledgement may never come, so the newer table does not wait for it
	default:
		s.markAckOverdue(in)
	}
	return 0
}

// onTimeout handles a table whose acknowledgement is overdue. It returns the time until the next check.
func (s *session) onTimeout(in *inputs, t tick) time.Duration {
	p := s.inflight
	switch {
	case !t.queued:
		s.markAckOverdue(in)
	case s.conn.unconfirmed(): // the peer may not be the app
		s.emit(reportTimeout{})
		s.disconnect(in, "closed the unresponsive connection to "+s.conn.remote)
	case t.sinceTCPAck >= max(p.timeout, probeTime):
		s.disconnect(in, "the app's host is unresponsive")
	default:
		// The host responds, but the app is not reading: a large table takes many seconds on a busy machine. More
		// tables would only add to its backlog. The wait doubles, like the interval between TCP's probes.
		s.status.err = p.describe() + " is not being read"
		p.timeout = min(2*p.timeout, maxResendDelay)
		p.ackDue = in.now.Add(p.timeout)
		return min(p.timeout, p.untilLeaseCheck(in))
	}
	return 0
}

// markAckOverdue stops waiting for the acknowledgement of a table that TCP has delivered. The connection stays open,
// because an app that finds it closed never acknowledges again. If the peer has never responded, the session also dials
// the app's other addresses. The first two rounds of dialing have no delay.
func (s *session) markAckOverdue(in *inputs) {
	p, c := s.inflight, s.conn
	s.emit(reportTimeout{})
	s.status.err = p.describe() + " was not acknowledged: " + noAckHint
	s.status.mute = s.listenOnly
	s.becomeStale()
	if !p.overwritten {
		s.retry.repeatAt = in.now.Add(retryDelay(s.retry.timeouts, maxResendDelay))
	}
	if !c.missedAck && s.retry.timeouts >= 2*len(s.control) {
		s.dialer.at = in.now.Add(retryDelay(s.retry.timeouts, scaledBySize(s.cfg.Redial, p.size)))
	}
	s.retry.timeouts++
	c.missedAck, c.ackDue = true, time.Time{}
}

// onAck handles an acknowledgement or a refusal. A response on an older connection is not matched to the table in
// flight: it may come from another process, and apps that get the same text also get the same table id. Such a response
// only shows that some table arrived late, so it forces a full table.
func (s *session) onAck(in *inputs, a ack) {
	c, p := s.conn, s.inflight
	if a.conn != c && a.carriedTables {
		s.invalidate()
		return
	}
	if a.conn == c {
		c.source = a.source
		c.foreign = c.foreign || isOfOtherCluster(a.Text, in.view)
		c.query = queryState{}
		s.checkPeer(in)
		if c.peer.isStranger() || !c.accepted && !c.gotTable {
			return // the answer to a query says nothing about this session's tables
		}
		c.confirm()
	}

	s.lastSeen, s.status.read = in.now, 0
	s.status.mute = false
	if c != nil && c.deltas.open() && a.For(c.deltas.id) {
		c.deltas.passed = true
	}
	if s.state != stateAwaitingAck || !a.For(p.id) {
		return // the response is for an older table
	}
	s.retry.timeouts, s.retry.repeatAt = 0, time.Time{}
	s.emit(setUserTimeout{c, deadAfter})
	c.confirm()
	if !a.OK {
		s.becomeStale()
		s.emit(reportRefusal{p.describe(), a.Text})
		s.status.err = p.describe() + " refused: " + a.Text
		s.retry.sendAt = in.now.Add(retryDelay(s.retry.refusals, maxRetryDelay))
		s.retry.refusals++
		return
	}
	s.retry.refusals, s.dialer.delay = 0, 0
	s.dialer.backoff.Reset()
	s.dialer.vacated = nil
	s.noteSpeed(in)
	if p.overwritten {
		s.becomeStale()
	} else {
		s.markApplied(in, p.snapshot)
	}
}

// markApplied records that the app holds snap. If a late table is possible, it schedules two resends. The first
// overwrites a table that the network delayed. The second overwrites a table that the kernel of a paused node keeps
// retransmitting.
func (s *session) markApplied(in *inputs, snap *snapshot) {
	s.becomeSynced(snap)
	p := &s.progress
	p.lastSent, p.possiblyHeld, p.staleMEIDs = snap, []*snapshot{snap}, nil
	if p.lateTablePossible {
		p.lateTablePossible = false
		p.resendAt = []time.Time{in.now.Add(s.cfg.Late), in.now.Add(s.cfg.Late + retransmitTime)}
	}
	s.pushedWithoutLease = s.pushedWithoutLease && !s.mayPush(in)
	s.status.acked, s.status.ackedAt, s.status.err = snap.version, in.now, ""
	s.commitAck()
}

func (s *session) commitAck() {
	if s.serial != 0 && s.progress.base != nil {
		s.emit(commitAck{s.serial, s.progress.base.version})
	}
}

// withdrawAck resets the acknowledged version of a listen-only app. Such an app sends no request after a restart, so
// once it is disconnected it may have lost its table.
func (s *session) withdrawAck() {
	if s.listenOnly {
		s.emit(withdrawAck{s.serial})
		s.status.acked = 0
		s.status.mute = false
	}
}
