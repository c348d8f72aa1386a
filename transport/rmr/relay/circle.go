package relay

import (
	"fmt"
	"net"
	"net/netip"
	"slices"
	"sync"

	"floe/fsm"
)

// Listeners of nodes for messages, as fsm.Member.Addresses has them.
var listeners = []string{"rmr", "rmr-topics", BoundListener}

// BoundListener is the key in fsm.Member.Addresses of where a node's
// listeners for messages are bound, as far as that is not what programs are told.
const BoundListener = "rmr-bound"

// nodes tells where this cluster's nodes take messages. It never changes.
type nodes struct {
	members []fsm.Member
	names   map[string]struct{} // as they are published
	spots   func() []spot       // computed at the first call
}

// spot is where a node listens for messages.
type spot struct {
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
	n.spots = sync.OnceValue(func() []spot { return spotsOf(members) })
	for _, m := range members {
		for _, listener := range listeners {
			for _, address := range m.Addresses[listener] {
				n.names[address] = struct{}{}
			}
		}
	}
	return n
}

func spotsOf(members []fsm.Member) (spots []spot) {
	own := machine()
	for _, m := range members {
		here := isHere(m, own)
		for _, listener := range listeners {
			for _, address := range m.Addresses[listener] {
				if at, err := netip.ParseAddrPort(address); err == nil {
					spots = append(spots, spot{m.ID, plain(at), here})
				}
			}
		}
	}
	return spots
}

// machine returns this machine's addresses.
func machine() (own []netip.Addr) {
	all, _ := net.InterfaceAddrs() // none: loopback ones are known anyhow
	for _, a := range all {
		if p, err := netip.ParsePrefix(a.String()); err == nil {
			own = append(own, p.Addr().Unmap().WithZone(""))
		}
	}
	return own
}

// isHere tells whether a node is on this machine. Its address for other nodes
// says so: those of containers' networks may be the same on several machines.
func isHere(m fsm.Member, own []netip.Addr) bool {
	at, err := netip.ParseAddrPort(m.Address("peer"))
	if err != nil {
		return false
	}
	ip := plain(at).Addr()
	return ip.IsLoopback() || slices.Contains(own, ip)
}

// plain makes equal what is the same address.
func plain(a netip.AddrPort) netip.AddrPort {
	return netip.AddrPortFrom(a.Addr().Unmap().WithZone(""), a.Port())
}

func addressOf(a net.Addr) netip.AddrPort {
	if tcp, ok := a.(*net.TCPAddr); ok {
		return plain(tcp.AddrPort())
	}
	return netip.AddrPort{}
}

// meets tells whether who connects to an address meets this listener. An
// address of this machine means nothing of listeners elsewhere.
func (s spot) meets(to netip.AddrPort, local bool) bool {
	switch {
	case to.Port() != s.at.Port() || local && !s.here:
		return false
	case local && s.at.Addr().IsUnspecified():
		return s.at.Addr().Is6() || to.Addr().Is4()
	}
	return to == s.at
}

// circleError says that an endpoint is a listener of this cluster.
type circleError struct {
	node string // "": this one
	at   netip.AddrPort
}

// Error names the node.
func (e *circleError) Error() string {
	node := "node " + e.node
	if e.node == "" {
		node = "this node"
	}
	return fmt.Sprintf("%s is a listener of %s itself, so messages would loop: name the receiving application", e.at, node)
}

// circle returns a circleError if a connection that we opened leads to a
// listener for messages of this cluster, whatever name it was opened by: frames
// count no hops, so what is forwarded there may go round for ever. The lock is
// held, at least for reading.
func (r *Relay) circle(nc net.Conn) error {
	to := addressOf(nc.RemoteAddr())
	local := to.Addr().IsLoopback() || to.Addr() == addressOf(nc.LocalAddr()).Addr()
	for _, ln := range r.listeners {
		if (spot{at: addressOf(ln.socket.Addr()), here: true}).meets(to, local) {
			return &circleError{at: to}
		}
	}
	for _, s := range r.current.Load().nodes.spots() {
		if s.meets(to, local) {
			return &circleError{node: s.node, at: to}
		}
	}
	return nil
}
