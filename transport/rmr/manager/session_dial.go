package manager

import (
	"errors"
	"slices"
	"time"

	"floe/cluster/wake"
	"floe/fsm"
	"floe/transport/rmr/internal/reach"
)

const (
	// firstRedial is the first delay between two rounds of dialing an app.
	firstRedial = 100 * time.Millisecond
	// listenOnlyRedial is the longest delay between rounds for a listen-only app, which cannot start without a table.
	listenOnlyRedial = 2 * time.Second
)

// dialState schedules the attempts to reach an app. One round tries each control address once.
type dialState struct {
	inFlight bool
	next     int       // counts attempts, and so selects the next address
	at       time.Time // the earliest time for the next attempt
	backoff  wake.Backoff
	delay    time.Duration // the last value of backoff; 0 if no round has failed since the last acknowledgement
	// vacated has an entry for each address whose last dial failed. It is true if the address refused the connection,
	// or a stranger answered.
	vacated map[string]bool
	// closedByApp is set if the app itself has closed the session's last connection. One that ends before any response does
	// not count, because the listener of an exiting process can still accept it.
	closedByApp bool
	// roundFailed is set from the end of a failed round until the default address has been considered. probe is that
	// address while it is being dialed.
	roundFailed bool
	probe       string
}

// connState is the part of a connection that belongs to its session.
type connState struct {
	accepted bool // the app opened the connection
	opened   time.Time
	remote   string // the peer's resolved address
	address  string // the address that was dialed, if any

	confirmed bool      // the peer has acknowledged or refused a table
	missedAck bool      // an acknowledgement was overdue, and none has arrived since
	ackDue    time.Time // the deadline of the oldest unacknowledged table, or zero
	source    ackSource // from the last acknowledgement
	peer      identity
	gotTable  bool // the session has sent a table on it
	foreign   bool // the peer has acknowledged a table of another cluster
	query     queryState
	deltas    deltaTrial
	drain     drainState

	silentSince  time.Time // when the oldest unacknowledged table was written; valid while there is one
	needsTrailer bool      // the app did not acknowledge a sealed table without it
	checkingRead bool      // a checkRead action is running
}

// ackSource holds the two source fields of an acknowledgement, which name the app's control port.
type ackSource struct{ name, ip string }

// unconfirmed reports whether the peer might not be the app: it was dialed and has never responded.
func (c *connState) unconfirmed() bool { return !c.accepted && !c.confirmed }

// suspect reports whether the peer is probably not the app: it was dialed, has never responded, and has missed an
// acknowledgement deadline.
func (c *connState) suspect() bool { return c.missedAck && c.unconfirmed() }

func (c *connState) confirm() { c.confirmed, c.missedAck, c.ackDue = true, false, time.Time{} }

// dial tries the app's next address if an attempt is due. It returns the time until the next check.
func (s *session) dial(in *inputs) time.Duration {
	d := &s.dialer
	switch {
	case d.inFlight || !s.mayPush(in) || len(s.control) == 0 || s.unwanted(in):
		return idleWait
	case d.roundFailed:
		d.roundFailed = false
		if d.probe = s.defaultAddress(in); d.probe == "" {
			return s.dial(in)
		}
		d.inFlight = true
		s.emit(dialApp{d.probe})
		return idleWait
	case in.now.Before(d.at):
		return d.at.Sub(in.now)
	}
	address := s.control[d.next%len(s.control)]
	d.next++
	if s.conn != nil && (s.conn.address == address || !slices.Contains(s.control, s.conn.address)) {
		d.at = in.now.Add(s.cfg.Redial) // all other addresses have been tried
		return s.cfg.Redial
	}
	if s.hasLeft(in, address) {
		s.onDialFailure(in, address, endedError{first(s.control)})
		return 0
	}
	if err := s.knownStranger(address); err != nil {
		s.onDialFailure(in, address, err)
		return 0
	}
	d.inFlight = true
	s.emit(dialApp{address})
	return idleWait
}

// defaultAddress returns the address at which rtmgr would dial an unreachable app of the RIC inventory. It returns ""
// if that address is among the app's own, or belongs to another app.
func (s *session) defaultAddress(in *inputs) string {
	address := fsm.ControlAddress(s.name)
	if s.state != stateDisconnected || s.listenOnly || !isAnnounced(in.view, s.name) ||
		slices.Contains(in.app.Control, address) || in.book.at(address) != nil {
		return ""
	}
	return address
}

// isAnnounced reports whether the RIC inventory has an app that receives messages at endpoint.
func isAnnounced(v *fsm.View, endpoint string) bool {
	_, found := slices.BinarySearch(v.Routes.Facts.Programs(), endpoint)
	return found
}

// onProbeResult forgets the registration of an app that now listens at its default address. It has restarted as a
// listen-only app, and the state then has one in its place.
func (s *session) onProbeResult(in *inputs, r dialResult) {
	if r.err != nil {
		return
	}
	s.emit(releaseConn{r.conn})
	if s.state == stateDisconnected {
		refs := []fsm.AppRef{{Name: s.name, Serial: s.serial}}
		for _, a := range in.view.Replicas(s.name) {
			if a.Acked < in.app.Acked { // a vanished replica would keep the name from the listen-only app
				refs = append(refs, refOf(a))
			}
		}
		s.emit(forgetApp{fsm.ForgetApps{Apps: refs, Reason: "it now listens at " + r.address}, in.presentSince})
	}
}

// onDialResult adopts the new connection if the session has none. It also replaces a suspect connection, if the new
// connection leads to a different peer.
func (s *session) onDialResult(in *inputs, r dialResult) {
	s.dialer.inFlight = false
	if probe := s.dialer.probe; probe != "" && r.address == probe {
		s.dialer.probe = ""
		s.onProbeResult(in, r)
		return
	}
	if r.err != nil {
		s.onDialFailure(in, r.address, r.err)
		return
	}
	if err := s.knownStranger(r.conn.remote); err != nil {
		s.emit(releaseConn{r.conn})
		s.onDialFailure(in, r.address, err)
		return
	}

	r.conn.query = s.planQueries(in, r.address)
	delete(s.dialer.vacated, r.address)
	if s.conn != nil && s.conn.suspect() && s.conn.remote != r.conn.remote {
		s.abandonSuspect()
	}
	if s.state != stateDisconnected {
		s.emit(releaseConn{r.conn})
		return
	}
	s.conn = r.conn
	s.becomeStale()
	s.emit(attachConn{conn: r.conn, startReader: true})
	s.status.address = r.address
	s.status.connected = s.status.err == "" || r.conn.query.left == 0 // an unreachable app stays so until the answer
}

// abandonSuspect releases a connection whose peer has never responded. That peer may be the app after all. So the next
// table waits until the app has had time to read the previous table. A resend follows later, in case the app took
// longer than that.
func (s *session) abandonSuspect() {
	if s.state == stateAwaitingAck {
		s.retry.sendAt = s.inflight.readBy
		if s.status.read != 0 { // the peer is running, and callers may wait for the next table
			s.retry.sendAt = s.inflight.deliveredBy
		}
	}
	s.release()
	s.retry.repeatAt = time.Time{}
	s.progress.lateTablePossible = true
	s.progress.partialTablePossible = s.progress.partialTablePossible || s.cfg.Chunk > 0
}

// onDialFailure records that the app was not reached at an address.
func (s *session) onDialFailure(in *inputs, address string, err error) {
	vacated := reach.OutcomeOf(err) == reach.Refused || errors.As(err, new(strangerError)) || errors.As(err, new(endedError))
	if s.dialer.vacated == nil {
		s.dialer.vacated = map[string]bool{}
	}
	s.dialer.vacated[address] = vacated
	if vacated && address == first(s.control) {
		s.status.mayHoldDeleted = false // the process has ended
	}
	if s.state != stateDisconnected {
		return
	}

	s.status.connected = false
	s.status.err = unreachablePrefix + err.Error()
	if len(s.strangers) > 0 { // that explains more than the failure of another address
		c := s.strangers[0]
		s.status.err = unreachablePrefix + strangerError{c.peer, c.address}.Error()
	}
	s.withdrawAck()
	if s.shouldVacate(in) {
		s.emit(vacateApp{fsm.AppRef{Name: s.name, Serial: s.serial}})
	}
	s.search.refused = s.search.refused || vacated
	s.scheduleDial(in)
}

// scheduleDial follows a failed dial. The next is due at once if this round has another address, and otherwise after a
// backoff.
func (s *session) scheduleDial(in *inputs) {
	s.dialer.at = in.now
	if len(s.control) == 0 || s.dialer.next%len(s.control) == 0 {
		s.backOff()
		s.dialer.at, s.dialer.roundFailed = in.now.Add(s.dialer.delay), true
		s.searchIfDue(in)
	}
}

// backOff doubles the delay between dial rounds. The delay is capped so that the delay plus a round in which every dial
// times out takes at most Config.Redial.
func (s *session) backOff() {
	limit := max(firstRedial, s.cfg.Redial-time.Duration(len(s.control))*s.cfg.DialTimeout)
	if s.listenOnly {
		limit = min(limit, listenOnlyRedial)
	}
	s.dialer.backoff.Min, s.dialer.backoff.Max = firstRedial, limit
	s.dialer.delay = s.dialer.backoff.Next()
}

// forgetIfGone proposes to forget an app that has been unreachable for too long. Listen-only apps never expire.
func (s *session) forgetIfGone(in *inputs) {
	if s.state != stateDisconnected || s.listenOnly || in.now.Before(s.forgetAt) || !s.mayPush(in) {
		return
	}
	var reason string
	switch {
	case in.now.Sub(s.lastSeen) >= s.cfg.Expire:
		reason = "no sign of life for " + s.cfg.Expire.String()
	case s.unwanted(in):
		reason = "it is not in the RIC inventory"
	case s.dialer.delay > 0 && (s.superseded(in) || isPresumed(in.app)): // all its addresses have been tried
		reason = "unreachable, and another process has its name"
	default:
		return
	}
	s.forgetAt = in.now.Add(time.Minute)
	s.emit(forgetApp{fsm.ForgetApps{Apps: []fsm.AppRef{{Name: s.name, Serial: s.serial}}, Reason: reason}, in.presentSince})
}

// superseded reports whether the app's process has ended, and another of its name is registered. Silence proves
// nothing, and neither does one refusal, which may be a proxy's. The record with the plain name does not give way to
// replicas that it has outlived.
func (s *session) superseded(in *inputs) bool {
	if !s.refusedAtAllIPs() {
		return false
	}
	return slices.ContainsFunc(in.view.Replicas(in.app.Endpoint()), func(a fsm.App) bool {
		return a.Name != s.name && (a.Name == a.Endpoint() || a.Acked >= in.app.Acked)
	})
}
