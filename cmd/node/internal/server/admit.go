package server

import (
	"context"
	"net"
	"sync"
	"time"

	"floe/cluster/wake"
	"floe/transport/standing"
)

// IceQuorumWait is how long an Ice call waits for a majority of the nodes, in place of icebox. IceStorm has no limit.
const IceQuorumWait = 5 * time.Minute

// admitting is a listener that applies the table to new connections. It closes those that are refused, so that their
// clients move on to other nodes.
type admitting struct {
	net.Listener
	standing *nodeStanding
	kind     standing.Request
	// firstStart, if set, is Hooks.FirstStart. While it holds, connections pass, and holdRequests delays their requests: no
	// other node could serve them, and an Ice 3.8 client waits only 10 s for a connection.
	firstStart func() bool
}

func (n *Node) admit(l net.Listener, kind standing.Request) *admitting {
	return &admitting{Listener: l, standing: &n.standing, kind: kind}
}

func (l *admitting) Accept() (net.Conn, error) {
	for {
		c, err := l.Listener.Accept()
		if err != nil || l.admits() {
			return c, err
		}
		_ = c.Close()
	}
}

func (l *admitting) admits() bool {
	for {
		changed := l.standing.Changed()
		now := l.standing.Now()
		if decision := now.Decide(l.kind); decision != standing.Wait {
			return decision == standing.Serve
		}
		if l.passesEarly(now) {
			return true
		}
		<-changed // a stop ends the wait
	}
}

// passesEarly reports whether a waiting connection is accepted. Its client then sends oneway events and never repeats them,
// so a node without a state must know that this is the first start.
func (l *admitting) passesEarly(now standing.Standing) bool {
	if l.firstStart == nil || !l.firstStart() {
		return false
	}
	first, _ := l.standing.cluster.FirstStart()
	return first || !now.Forming
}

// admittingPackets is a socket that discards the datagrams that the table refuses.
type admittingPackets struct {
	net.PacketConn
	refuses func() bool
}

func (p admittingPackets) ReadFrom(b []byte) (int, net.Addr, error) {
	for {
		n, from, err := p.PacketConn.ReadFrom(b)
		if err != nil || !p.refuses() {
			return n, from, err
		}
	}
}

// drainage sends a node's Ice, NATS and RMR clients away while an operator or the table asks for that.
type drainage struct {
	mu        sync.Mutex
	requested bool // by an operator
	active    bool
}

// requestDrain begins or ends an operator's drain.
func (n *Node) requestDrain(ctx context.Context, on bool) {
	n.drainage.mu.Lock()
	n.drainage.requested = on
	n.drainage.mu.Unlock()
	n.updateDrain(ctx)
}

func (n *Node) updateDrain(ctx context.Context) {
	d := &n.drainage
	d.mu.Lock()
	defer d.mu.Unlock()
	now := n.standing.Now()
	// Like a draining node, a former member serves each connection until its client has left.
	wanted := d.requested || now.Phase == standing.Former || now.Decide(standing.Traffic) == standing.Refuse
	if wanted == d.active {
		return
	}
	d.active = wanted
	n.ice.Drain(wanted)
	n.nats.Drain(wanted)
	n.manager.Drain(ctx, !wanted)
}

// followStanding applies each change of the standing to the open connections, until ctx is done.
func (n *Node) followStanding(ctx context.Context) error {
	for ctx.Err() == nil {
		changed := n.standing.Changed()
		n.updateDrain(ctx)
		wake.On(ctx, changed)
	}
	return nil
}
