package relay

import (
	"net/netip"
	"slices"
)

// The library does not rewrite the source of a buffer that rmr_mt_call returned,
// so a program that reuses it sends under the name of the program that replied.
// Such a message must be routed as that of the program on the connection.

// nobody is the origin of a message whose sender is unknown.
var nobody = &origin{}

// speaker is what is known of the program at the other end of a connection.
type speaker struct {
	own   *origin // the source that it has shown to be its own
	calls bool    // it has made a call here
}

// actual returns who sent the current message, whose header names claimed.
func (t *router) actual(claimed *origin) *origin {
	if t.from == nil {
		return claimed
	}
	s, peer := &t.speaker, t.from.addr
	s.calls = s.calls || t.msg.IsCall()
	switch {
	case s.own == claimed:
	case s.own == nil:
		if at := t.snap.apps.indexed().byHost[peer]; at != nil && claimed.Name != "" && !claimed.isAt(peer) {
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

// byCaller routes the current message, whose header names claimed. A
// connection's first call that is for its source alone bears a borrowed name.
func (t *router) byCaller(claimed *origin) (Reason, bool) {
	if t.origin == claimed && t.speaker.own != claimed && t.from != nil {
		if t.speaker.own == nil && t.msg.IsCall() && t.onlyFor(claimed) {
			t.origin = nobody
		} else {
			t.speaker.own = claimed
		}
	}
	return t.byEntry()
}

// onlyFor reports whether o is the only receiver of the current message.
func (t *router) onlyFor(o *origin) bool {
	e := t.snap.table.Lookup(t.msg.Type, t.msg.SubID, nobody.Sender)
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

// hostsOf returns the IP addresses among the hosts of endpoints.
func hostsOf(endpoints []string) (hosts []netip.Addr) {
	for _, endpoint := range endpoints {
		if at, err := netip.ParseAddrPort(endpoint); err == nil {
			hosts = append(hosts, at.Addr().Unmap())
		}
	}
	return hosts
}
