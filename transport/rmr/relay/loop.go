package relay

import (
	"fmt"
	"net"
	"net/netip"
	"slices"
	"sync"

	"floe/fsm"
)

// listeners are the keys in fsm.Member.Addresses under which nodes list their RMR listeners.
var listeners = []string{"rmr", "rmr-topics", BoundListener}

// BoundListener is the key in fsm.Member.Addresses for the bind addresses of a node's RMR listeners, if they differ
// from the advertised ones.
const BoundListener = "rmr-bound"

// nodes holds the RMR listener addresses of this cluster's nodes. It is immutable.
type nodes struct {
	members []fsm.Member
	names   map[string]struct{} // the addresses as text
	addrs   func() []listenAddr // computed at the first call
}

// listenAddr is the address of one node's RMR listener.
type listenAddr struct {
	node string
	at   netip.AddrPort
	here bool // the node is on this machine
}

// compileNodes returns old if the same nodes listen at the same addresses.
func compileNodes(members []fsm.Member, old *nodes) *nodes {
	if old != nil && (sameSlice(members, old.members) || slices.EqualFunc(members, old.members, fsm.Member.Equal)) {
		return old
	}
	n := &nodes{members: members, names: map[string]struct{}{}}
	n.addrs = sync.OnceValue(func() []listenAddr { return listenAddrsOf(members) })
	for _, m := range members {
		for _, listener := range listeners {
			for _, address := range m.Addresses[listener] {
				n.names[address] = struct{}{}
			}
		}
	}
	return n
}

func listenAddrsOf(members []fsm.Member) (spots []listenAddr) {
	own := localAddrs()
	for _, m := range members {
		here := isHere(m, own)
		for _, listener := range listeners {
			for _, address := range m.Addresses[listener] {
				if at, err := netip.ParseAddrPort(address); err == nil {
					spots = append(spots, listenAddr{m.ID, normalize(at), here})
				}
			}
		}
	}
	return spots
}

// localAddrs returns this machine's IP addresses.
func localAddrs() (own []netip.Addr) {
	all, _ := net.InterfaceAddrs() // if this fails, loopback addresses are still recognized
	for _, a := range all {
		if p, err := netip.ParsePrefix(a.String()); err == nil {
			own = append(own, p.Addr().Unmap().WithZone(""))
		}
	}
	return own
}

// isHere reports whether a node runs on this machine. It goes by the node's peer address, because the addresses of
// container networks may be the same on several machines.
func isHere(m fsm.Member, own []netip.Addr) bool {
	at, err := netip.ParseAddrPort(m.Address("peer"))
	if err != nil {
		return false
	}
	ip := normalize(at).Addr()
	return ip.IsLoopback() || slices.Contains(own, ip)
}

// normalize removes the IPv4 mapping and the zone, so that addresses can be compared.
func normalize(a netip.AddrPort) netip.AddrPort {
	return netip.AddrPortFrom(a.Addr().Unmap().WithZone(""), a.Port())
}

func addressOf(a net.Addr) netip.AddrPort {
	if tcp, ok := a.(*net.TCPAddr); ok {
		return normalize(tcp.AddrPort())
	}
	return netip.AddrPort{}
}

// accepts reports whether a connection to the address would reach this listener. local means that the address belongs
// to this machine, which rules out listeners on other machines.
func (s listenAddr) accepts(to netip.AddrPort, local bool) bool {
	switch {
	case to.Port() != s.at.Port() || local && !s.here:
		return false
	case local && s.at.Addr().IsUnspecified():
		return s.at.Addr().Is6() || to.Addr().Is4()
	}
	return to == s.at
}

// loopError reports that an endpoint is a listener of this cluster.
type loopError struct {
	node string // empty for this node
	at   netip.AddrPort
}

func (e *loopError) Error() string {
	node := "node " + e.node
	if e.node == "" {
		node = "this node"
	}
	return fmt.Sprintf("%s is a listener of %s itself, so messages would loop: name the receiving application", e.at, node)
}

// checkLoop returns a loopError if an outbound connection leads to an RMR listener of this cluster, under whatever
// name. Frames have no hop count, so a message forwarded there could loop forever. r.mu must be held, at least for
// reading.
func (r *Relay) checkLoop(nc net.Conn) error {
	to := addressOf(nc.RemoteAddr())
	local := to.Addr().IsLoopback() || to.Addr() == addressOf(nc.LocalAddr()).Addr()
	for _, ln := range r.listeners {
		if (listenAddr{at: addressOf(ln.socket.Addr()), here: true}).accepts(to, local) {
			return &loopError{at: to}
		}
	}
	for _, s := range r.current.Load().nodes.addrs() {
		if s.accepts(to, local) {
			return &loopError{node: s.node, at: to}
		}
	}
	return nil
}
