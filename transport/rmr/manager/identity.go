package manager

import (
	"fmt"
	"net"
	"slices"

	"floe/fsm"
	"floe/transport/internal/appaddr"
)

// This file decides who has answered a dial, because a remembered address may have passed to another process. See "Who
// answers a dial" in DESIGN.md.

// identity describes the process at the other end of a connection. The zero value is the session's own app.
type identity struct {
	kind identityKind
	name string // of the process's record or, without one, of its host
}

type identityKind int

const (
	// ownApp is the session's app, or a process that has not shown otherwise.
	ownApp identityKind = iota
	// standIn has another name, and perhaps no record of its own. So it gets the session's tables.
	standIn
	// otherApp gets its tables from its own session.
	otherApp
	// foreignApp has another name, and the table of another cluster.
	foreignApp
)

// isStranger reports whether the session must leave the process alone.
func (who identity) isStranger() bool { return who.kind == otherApp || who.kind == foreignApp }

// whoAnswered identifies the peer of c by its acknowledgements.
func (s *session) whoAnswered(v *fsm.View, c *connState) identity {
	host := appaddr.Host(c.source.name)
	if c.accepted || s.listenOnly || host == "" {
		return identity{}
	}

	// An acknowledgement lacks the data port, so the candidates are the apps with this session's.
	endpoint := net.JoinHostPort(host, dataPortOf(fsm.App{Name: s.name}))
	who := identity{standIn, host}
	best := 0
	if endpoint == endpointOf(s.name) || slices.Contains(s.control, c.source.name) {
		who = identity{}
		best = c.resemblance(s.control)
	}
	for _, a := range v.Replicas(endpoint) {
		if r := c.resemblance(a.Control); r > best && !a.Dialed && a.Name != s.name {
			who = identity{otherApp, a.Name}
			best = r
		}
	}

	record, _ := v.App(s.name)
	switch {
	case who.kind != standIn:
	case c.foreign && !expectsOther(v, s.record(), c.address) && !isListenOnly(v, c.source.name):
		return identity{foreignApp, host}
	case hasHostName(c.address):
		return identity{} // the app's name leads to this process, whatever it calls itself
	case isPresumed(record):
		return identity{otherApp, host} // the record was kept only in case its own process still runs
	}
	return who
}

// expectsOther reports whether the listeners or the RIC inventory have a listen-only app at one of an app's control
// addresses. That app has no record while this one has the address.
func expectsOther(v *fsm.View, a fsm.App, address string) bool {
	if slices.Contains(v.Listeners, address) {
		return true
	}

	programs := v.Routes.Facts.Programs()
	first, _ := slices.BinarySearch(programs, net.JoinHostPort(appaddr.Host(address), ""))
	for _, endpoint := range programs[first:] {
		if fsm.ControlAddress(endpoint) != address {
			break
		}
		if !slices.Contains(appaddr.Endpoints(a), endpoint) {
			return true
		}
	}
	return false
}

// isListenOnly reports whether a control address is that of a listen-only app. If it leads to the IP address of a stopped
// app, its session only mirrors that app's.
func isListenOnly(v *fsm.View, address string) bool {
	return slices.ContainsFunc(v.Apps, func(a fsm.App) bool { return a.Dialed && slices.Contains(a.Control, address) })
}

// resemblance rates how well the peer matches an app's control addresses. The address at which it was reached counts for
// more than the one that it reports, which hosts behind NAT can share.
func (c *connState) resemblance(control []string) (points int) {
	if slices.Contains(control, c.remote) {
		points += 2
	}
	if slices.Contains(control, c.source.ip) {
		points++
	}
	return points
}

// mayReach reports whether the connection may lead to a newer process of the app's name, which has the given control
// addresses.
func (s *session) mayReach(successor []string) bool {
	c := s.conn
	return slices.Contains(successor, c.address) && c.resemblance(successor) >= c.resemblance(s.control)
}

// strangerError is the failure of a dial that another process has answered.
type strangerError struct {
	who     identity
	address string
}

func (e strangerError) Error() string {
	if e.who.kind == foreignApp {
		return fmt.Sprintf("%q of another cluster answers at %s", e.who.name, e.address)
	}
	return fmt.Sprintf("%s answers at %s", e.who.name, e.address)
}

// checkPeer acts on the identity of the connection's peer. It must also run when the apps change, because a process can
// answer before its registration reaches this node.
func (s *session) checkPeer(in *inputs) {
	c := s.conn
	if c == nil {
		return
	}
	before := c.peer
	c.peer = s.whoAnswered(in.view, &c.connState)

	switch {
	case c.peer.isStranger():
		s.leaveStranger(in)
	case c.peer != before && c.gotTable && in.snapshot != nil && len(in.snapshot.senders.known) > 0:
		s.invalidate() // its table may lack its own entries
	case c.peer.kind == ownApp && c.confirmed:
		s.releaseStrangers()
	}
}

// leaveStranger counts the dial of the current connection as failed. The connection stays open and idle: until it
// closes, the same process has that address, and need not be disturbed again.
func (s *session) leaveStranger(in *inputs) {
	c := s.conn
	if c.peer.kind == otherApp && (c.gotTable || s.cfg.Complete) { // a query empties the stash file
		s.emit(requestResend{c.peer.name})
	}
	s.strangers = append(s.strangers, c)
	s.becomeDisconnected()
	s.retry = retryState{}
	s.onDialFailure(in, c.address, strangerError{c.peer, c.address})
}

// checkStrangers releases the connections that have closed, or whose peers are no longer strangers.
func (s *session) checkStrangers(in *inputs) {
	var kept []*conn
	for _, c := range s.strangers {
		c.peer = s.whoAnswered(in.view, &c.connState)
		if c.peer.isStranger() && !c.closed() {
			kept = append(kept, c)
		} else {
			s.emit(releaseConn{c})
		}
	}
	s.strangers = kept
}

// knownStranger returns a strangerError if the session is connected to a stranger at an IP address and port.
func (s *session) knownStranger(remote string) error {
	for _, c := range s.strangers {
		if c.remote == remote && !c.closed() {
			return strangerError{c.peer, c.address}
		}
	}
	return nil
}

func (s *session) releaseStrangers() {
	for _, c := range s.strangers {
		s.emit(releaseConn{c})
	}
	s.strangers = nil
}

// peerStatus is what a session knows about the processes at its app's addresses.
type peerStatus struct {
	source         ackSource // see AppStatus.Source
	standIn        string    // the host name of the stand-in that gets the tables, if any
	siblingAnswers bool      // one of the addresses leads to another replica of the app
	foreignAnswers bool      // one of them leads to an app of another cluster
}

func (s *session) describePeers() (p peerStatus) {
	if s.conn != nil {
		p.source = s.conn.source
		p.standIn = s.conn.peer.name
	}
	for _, c := range s.strangers {
		if endpointOf(c.peer.name) == endpointOf(s.name) {
			p.siblingAnswers = true
		}
		if c.peer.kind == foreignApp {
			p.foreignAnswers = true
		}
	}
	return p
}
