package relay

import (
	"net/netip"
	"slices"
)

// The RMR library does not rewrite the source of a buffer that rmr_mt_call returned. An application that reuses the
// buffer therefore sends under the name of the application that replied. This file detects such messages, so that they
// are routed as coming from the application on the connection.

// unknownOrigin stands for a sender that cannot be identified.
var unknownOrigin = &origin{}

// peerIdentity is what a router has learned about the application at the other end of its connection.
type peerIdentity struct {
	own   *origin // the application's real source; nil until known
	calls bool    // it has made a call on this connection
}

// actualOrigin returns the real sender of the current message, whose header names claimed.
func (t *router) actualOrigin(claimed *origin) *origin {
	if t.from == nil {
		return claimed
	}
	s, peer := &t.peer, t.from.addr
	s.calls = s.calls || t.msg.IsCall()
	switch {
	case s.own == claimed:
	case s.own == nil:
		if at := t.snap.apps.indexed().byHost[peer]; at != nil && claimed.Name != "" && claimed.isAwayFrom(peer) {
			return t.originOf(originKey{src: at.name})
		}
	case claimed.isAt(peer) != s.own.isAt(peer):
		if s.own.isAt(peer) {
			return s.own
		}
	case s.calls && !t.onlyFor(s.own):
		return s.own
	}
	return claimed
}

// learnAndRoute updates the peer's identity and routes the current message, whose header names claimed. If the first
// call on a connection would go only to its own source, that source must come from a reused buffer.
func (t *router) learnAndRoute(claimed *origin) (Reason, bool) {
	if t.origin == claimed && t.peer.own != claimed && t.from != nil {
		if t.peer.own == nil && t.msg.IsCall() && t.onlyFor(claimed) {
			t.origin = unknownOrigin
		} else {
			t.peer.own = claimed
		}
	}
	return t.byEntry()
}

// onlyFor reports whether o is the only receiver of the current message.
func (t *router) onlyFor(o *origin) bool {
	e := t.snap.table.Lookup(t.msg.Type, t.msg.SubID, unknownOrigin.Sender)
	if e == nil {
		return false
	}
	if e.ByMEID {
		owner, known := t.snap.meids.Owner(string(t.msg.MEID))
		return known && o.has(owner)
	}
	return !slices.ContainsFunc(e.Groups, func(group []string) bool {
		return slices.ContainsFunc(group, func(member string) bool { return !o.has(member) })
	})
}

func (o *origin) isAt(host netip.Addr) bool { return slices.Contains(o.hosts, host) }

// isAwayFrom reports whether the sender is known to run at other addresses than host. A passive application may report
// none, and must not be taken for the former holder of its address.
func (o *origin) isAwayFrom(host netip.Addr) bool {
	return !o.isAt(host) && slices.ContainsFunc(o.hosts, func(a netip.Addr) bool { return !a.IsUnspecified() })
}

// hostsOf returns the IP addresses among the hosts of endpoints.
func hostsOf(endpoints []string) (hosts []netip.Addr) {
	for _, endpoint := range endpoints {
		if at, err := netip.ParseAddrPort(endpoint); err == nil {
			hosts = append(hosts, at.Addr().Unmap())
		}
	}
	return hosts
}
