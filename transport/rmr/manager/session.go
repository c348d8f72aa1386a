package manager

import (
	"slices"
	"time"

	"floe/fsm"
)

// session is the state machine that delivers tables to one app. It does no I/O and starts no goroutine: step takes an
// event and the current inputs, and returns actions for the driver to perform. DESIGN.md has the diagram.
type session struct {
	name, node string
	cfg        *Config
	cache      *contentCache

	state    sessionState
	conn     *conn // nil in stateDisconnected; the session uses only its connState
	inflight *push // set in stateSending and stateAwaitingAck
	progress progress
	retry    retryState
	dialer   dialState
	search   searchState
	retest   retest

	strangers []*conn // idle connections to other processes at the app's addresses; see leaveStranger

	serial     uint64        // identifies the app's process; 0 until its registration is committed
	control    []string      // the app's control addresses, including the vacated ones
	listenOnly bool          // the app never sent a request; see fsm.App.Dialed
	reg        *registration // set while a registration is uncommitted
	lastSeen   time.Time     // the last sign of life
	forgetAt   time.Time     // the earliest time for another proposal to forget the app
	// handedOver is the app's fsm.App.Assigned value at the time when this node began to hand the app over. The session
	// does not push while that assignment is current. See returnHome.
	handedOver uint64
	switched   uint64 // the last fsm.Distribution.Switched that the session has seen

	// These flags record pushes that may have overwritten a table from the app's next node. See onStop.
	pushedWithoutLease bool // a table was sent without a committed registration or a valid lease
	pushedOnDialedConn bool // a table was sent on a connection that this node dialed

	status  status
	actions []action // the output of the current step
}

type sessionState int

const (
	// In stateDisconnected there is no connection. The session dials the app if this node may push to it.
	stateDisconnected sessionState = iota
	// In stateRequested the app has requested a table and is waiting for it. The response needs no lease.
	stateRequested
	// In stateStale the app's current table is unknown, so the next push is a full table.
	stateStale
	// In stateSending a writeTable action is running. Its writeResult is always the next event.
	stateSending
	// In stateAwaitingAck one table has been written, and the app has not acknowledged it yet.
	stateAwaitingAck
	// In stateSynced the app is known to hold progress.base, so the next push is an update.
	stateSynced
)

func (s *session) becomeDisconnected() {
	s.state, s.conn, s.inflight, s.progress.base = stateDisconnected, nil, nil, nil
}

func (s *session) becomeRequested(c *conn) {
	s.state, s.conn, s.inflight, s.progress.base = stateRequested, c, nil, nil
}

func (s *session) becomeStale() {
	s.state, s.inflight, s.progress.base = stateStale, nil, nil
}

func (s *session) becomeSending(c *content, leased bool) {
	s.inflight = &push{content: c, requested: s.state == stateRequested, leased: leased}
	s.state, s.progress.base = stateSending, nil
}

func (s *session) becomeAwaitingAck(now time.Time) {
	s.state = stateAwaitingAck
	p := s.inflight
	p.timeout = scaledBySize(s.cfg.AckTimeout, p.size)
	p.ackDue, p.deliveredBy = now.Add(p.timeout), now.Add(delayedAck)
	p.readBy = now.Add(min(p.timeout, scaledBySize(readTime, p.size)))
}

// becomeSynced records that the app holds snap. If the app is waiting for a response and snap produced no message, the
// session stays in stateRequested.
func (s *session) becomeSynced(snap *snapshot) {
	if s.state != stateRequested {
		s.state = stateSynced
	}
	s.inflight, s.progress.base = nil, snap
}

// idleWait is the timer delay of a goroutine that has nothing to do until its next event.
const idleWait = time.Hour

// step applies one event and returns the resulting actions.
func (s *session) step(in *inputs, ev event) []action {
	// An open connection shows that the app is alive. A dialed connection on which the peer has never responded counts
	// only after it has stayed open for a while, because a proxy without a backend accepts and then closes.
	if c := s.conn; c != nil && (!c.unconfirmed() || in.now.Sub(c.opened) >= min(s.cfg.AckTimeout, s.cfg.Expire)) {
		s.lastSeen = in.now
	}
	if s.lastSeen.Before(in.presentSince) { // this node was away, so it may have missed signs of life
		s.lastSeen = in.presentSince
		s.dialer.vacated = nil
	}
	s.actions = nil
	switch ev := ev.(type) {
	case reconcile:
		s.onReconcile(in)
	case tick:
		s.onTick(in, ev)
	case *tableRequest:
		s.onRequest(in, ev)
	case ack:
		s.onAck(in, ev)
	case dialResult:
		s.onDialResult(in, ev)
	case searchResult:
		s.onSearchResult(in, ev)
	case writeResult:
		s.onWriteResult(in, ev)
	case drained:
		s.onDrained(ev.conn)
	case runningResult:
		s.onRunningResult(ev)
	case tableRead:
		s.onTableRead(in, ev)
	case connLost:
		s.onConnLost(in, ev)
	case overwritten:
		s.invalidate()
	case registrationStored:
		s.reg.stored = true
	case registrationCommitted:
		s.endRegistration()
		s.serial, s.pushedWithoutLease = ev.serial, false
		s.commitAck()
	case stopping:
		s.onStop(in)
	}

	s.status.peerStatus = s.describePeers()
	return s.actions
}

// record returns the app's name and control addresses, which the state may not have yet.
func (s *session) record() fsm.App { return fsm.App{Name: s.name, Control: s.control} }

func (s *session) emit(a action) { s.actions = append(s.actions, a) }

// mayPush reports whether this node may send the app an unsolicited table.
func (s *session) mayPush(in *inputs) bool {
	return s.serial != 0 && in.covered && in.known &&
		in.app.Serial == s.serial && in.app.Node == s.node && in.app.Assigned != s.handedOver
}

func (s *session) onReconcile(in *inputs) {
	a := in.app
	ours := in.known && a.Node == s.node
	switch {
	case s.reg != nil:
		if in.known && !ours && !a.Dialed && a.Serial > s.reg.since { // the app has since registered elsewhere
			s.endRegistration()
			s.emit(exit{})
		}
	case !ours:
		s.emit(exit{})
	case a.Serial == s.serial && s.handedOver != 0 && s.handedOver != a.Assigned: // moved away and back again
		s.handedOver = 0
		s.invalidate()
	case a.Serial == s.serial:
		if a.Dialed && a.Acked == 0 {
			s.commitAck() // restore the acknowledgement, in case a late withdrawal has erased it
		}
	case s.conn != nil && s.conn.accepted:
		// The app's registrations were committed out of order, so the state has the serial of an earlier one. The
		// connected process is still the right one, so adopt that serial.
		s.serial = a.Serial
		s.commitAck()
		if !slices.Equal(a.Control, s.control) {
			s.register(in, false)
		}
	default:
		s.takeOver(in)
	}
}

// takeOver starts to serve an app that the state assigns to this node, but that sent no request to this session.
func (s *session) takeOver(in *inputs) {
	s.release()
	s.releaseStrangers()
	a := in.app
	s.serial = a.Serial
	s.control = a.Addresses()
	s.listenOnly = a.Dialed
	s.lastSeen = in.now
	s.pushedWithoutLease, s.pushedOnDialedConn = false, false
	s.progress = progress{partialTablePossible: s.cfg.Chunk > 0, lateTablePossible: a.Before != "" || wasServed(a)}
	s.retry = retryState{}
	s.dialer = dialState{inFlight: s.dialer.inFlight, next: s.dialer.next}
	s.status = status{address: first(s.control), acked: a.Acked, promptAcks: s.status.promptAcks}
	s.switched = in.view.Distribution.Switched
	// Tombstones wait only for the apps in the state, and this process may have got a table before it was added.
	if pruned := in.view.Routes.FirstPruned; pruned != 0 && pruned < a.Serial && a.Acked == 0 && !isPresumed(a) {
		s.status.mayHoldDeleted = true
		s.emit(reportLostTombstones{})
	}
}

// wasServed reports whether an app has had a table, perhaps from an earlier process of this node.
func wasServed(a fsm.App) bool { return !a.Dialed || a.Acked > 0 }

// onRequest handles a table request. A request on a new connection may come from a restarted process, so the session
// assumes that the app has no table.
func (s *session) onRequest(in *inputs, r *tableRequest) {
	s.lastSeen = in.now
	if r.conn == s.conn {
		return // a repeated request: the response is pending or already on its way
	}
	yielded := s.yieldOrRelease(in, r.control)
	if in.known && !in.app.Dialed && !slices.Equal(in.app.Addresses(), r.control) {
		s.emit(reportMove{r, in.app.Addresses()})
	}
	s.becomeRequested(r.conn)
	r.conn.query.checking = false // if another session has yielded the connection, the result goes there
	s.emit(attachConn{conn: r.conn})
	s.serial, s.control, s.listenOnly = 0, r.control, false
	s.pushedOnDialedConn = false
	s.dialer.vacated = nil
	s.dialer.closedByApp = false
	s.progress, s.retry = progress{}, retryState{}
	s.status = status{address: first(r.control), connected: true, promptAcks: s.status.promptAcks}
	s.switched = in.view.Distribution.Switched
	s.register(in, yielded)
}

// onStop releases the connection. If this session may have overwritten another node's table, it asks for a resend.
func (s *session) onStop(in *inputs) {
	s.releaseStrangers()
	replaced := in.known && in.app.Serial != s.serial
	if replaced && !in.app.Dialed {
		s.yieldOrRelease(in, in.app.Control)
	} else {
		s.release()
	}
	// A listen-only app that has left the state may have registered under another name.
	if s.listenOnly && s.pushedOnDialedConn && !in.known {
		s.emit(requestResend{appAt(in.view, s.control...)})
	}
	// If the app restarted and requested from another node, this node's tables can have reached the new process only on
	// a connection that this node dialed.
	if s.pushedWithoutLease || s.pushedOnDialedConn && replaced && in.app.Node != s.node {
		s.emit(requestResend{s.name})
	}
}

// release gives up a working connection, if there is one.
func (s *session) release() {
	if s.conn != nil {
		s.emit(releaseConn{s.conn})
	}
	s.becomeDisconnected()
}

// yieldOrRelease gives up the connection because another process has taken the app's name. successor lists the control
// addresses of the new process. If the connection leads to an older process that is still alive, the older process
// keeps the connection and is served as a replica.
func (s *session) yieldOrRelease(in *inputs, successor []string) (yielded bool) {
	if s.conn == nil || in.connClosed || s.listenOnly || slices.Equal(s.control, successor) || s.mayReach(successor) {
		s.release()
		return false
	}
	if s.conn.peer.kind == standIn && expectsOther(in.view, s.record(), s.conn.address) {
		s.release() // it now gets a record of its own
		return false
	}
	if name, control := asReplica(s.name, s.control, successor); name != s.name {
		s.emit(yieldConn{s.conn, name, control})
		s.becomeDisconnected()
		return true
	}
	s.release()
	return false
}

// onConnLost counts a dial as failed if its connection closes before any response. A proxy does that if it has no backend,
// or leads back to floe.
func (s *session) onConnLost(in *inputs, lost connLost) {
	dialFailed := s.conn.unconfirmed() && !s.conn.suspect() && !s.listenOnly
	closedByApp := lost.closedByPeer && !s.conn.unconfirmed() && s.conn.peer.kind == ownApp

	s.disconnect(in, "connection lost")
	if closedByApp {
		s.dialer.closedByApp = true
		s.dialer.vacated = nil // only later refusals count
	}
	if dialFailed {
		s.search.refused = true
		s.scheduleDial(in)
	}
}

// disconnect drops a connection that has failed.
func (s *session) disconnect(in *inputs, reason string) {
	s.emit(releaseConn{s.conn})
	if !s.conn.unconfirmed() || s.conn.suspect() {
		s.dialer.closedByApp = false
	}
	if s.listenOnly && s.conn.unconfirmed() {
		s.backOff() // a proxy without a backend accepts connections and closes them
	}
	s.withdrawAck()
	if s.state == stateAwaitingAck || s.state == stateRequested {
		reason += " before the table was acknowledged"
	}
	if s.state == stateAwaitingAck {
		s.progress.partialTablePossible = s.progress.partialTablePossible || !s.inflight.singleMessage()
		s.progress.lateTablePossible = true
	}
	s.becomeDisconnected()
	s.dialer.at = in.now.Add(s.dialer.delay)
	s.retry.timeouts, s.retry.repeatAt = 0, time.Time{}
	s.status.connected, s.status.err, s.status.alias, s.status.read = false, reason, "", 0
	if s.reg != nil && s.progress.lastSent == nil {
		s.endRegistration() // the app has no table, so it will request again
	}
}

// registration is a session's record of an uncommitted fsm.RegisterApp.
type registration struct {
	since     uint64    // a registration with a higher serial supersedes this one
	stored    bool      // the registration is on disk, or does not have to be
	respondBy time.Time // when the request gets its response even if the registration is not durable
}

// register starts to commit the registration that assigns the app to this node. The app gets its response even if that
// commit is delayed; see responseDelay.
func (s *session) register(in *inputs, yielded bool) {
	s.reg = &registration{since: in.view.Index + in.view.Shift, respondBy: in.now.Add(responseWait)}
	p := pending{Cluster: in.view.ClusterID, Since: s.reg.since, Name: s.name, Control: s.control, Time: in.now.UnixNano()}
	p.yielded = yielded
	s.emit(startRegistration{p, s.conn})
}

func (s *session) endRegistration() {
	s.reg = nil
	s.emit(cancelRegistration{})
}

// responseDelay returns how long the response must still wait for the registration to become durable. The wait is
// extended while the disk makes progress with other registrations.
func (r *registration) responseDelay(in *inputs) time.Duration {
	if r == nil || r.stored {
		return 0
	}
	if in.lastStored != nil {
		r.respondBy = latest(r.respondBy, in.lastStored.Add(responseWait))
	}
	return r.respondBy.Sub(in.now)
}

// returnHome moves an app that failed over to this node back to its home node, the non-voter on the app's host. It must
// not be called with a table in flight. This node stops pushing before it proposes the move, so the home node does not
// have to wait for a lease to expire.
func (s *session) returnHome(in *inputs) {
	if in.app.Before == "" && !in.app.Dialed {
		return // the app requested from this node, so it stays here
	}
	if home := in.book.homes.of(in.app); home != "" && home != s.node && s.mayPush(in) {
		s.handedOver = in.app.Assigned
		s.emit(handOver{in.app, home})
	}
}

func first(list []string) string {
	if len(list) == 0 {
		return ""
	}
	return list[0]
}
