package raftnet

import (
	"net"
	"sync"

	"github.com/hashicorp/raft"
)

// pool is a class of requests that has its own connections to each node. If all requests shared connections, a
// heartbeat could find them all busy, and on a high-latency link dialling a new one takes longer than the leader's
// lease.
type pool int

const (
	controlPool pool = iota // heartbeats and votes
	logPool                 // entries and snapshots
	hintPool
	poolCount
)

func poolFor(r *raft.AppendEntriesRequest) pool {
	switch {
	//lint:ignore SA1019 Raft sets the field in all its own requests.
	case len(r.Leader) == 0:
		return hintPool
	case r.PrevLogEntry == 0 && len(r.Entries) == 0:
		return controlPool
	}
	return logPool
}

// sendFunc sends one request through a transport.
type sendFunc func(t *raft.NetworkTransport, target raft.ServerAddress) error

// pools holds the outgoing connections. Raft's transport cannot close the idle connections to just one node, so each
// pool is a transport of its own, which is closed when the node moves or leaves.
type pools struct {
	open func() *raft.NetworkTransport

	mu  sync.Mutex
	all map[poolKey]pooled // nil after close
}

type poolKey struct {
	id   raft.ServerID
	pool pool
}

type pooled struct {
	target    raft.ServerAddress
	transport *raft.NetworkTransport
}

// close closes the idle connections at once, and the others when their requests finish.
func (p pooled) close() {
	if p.transport != nil {
		p.transport.Close()
		p.transport.CloseStreams()
	}
}

// use calls send with the transport of a pool, which it replaces if the target has changed.
func (p *pools) use(key poolKey, target raft.ServerAddress, send sendFunc) error {
	p.mu.Lock()
	if p.all == nil {
		p.mu.Unlock()
		return net.ErrClosed
	}
	current := p.all[key]
	if current.transport == nil || current.target != target {
		current.close()
		current = pooled{target, p.open()}
		p.all[key] = current
	}
	p.mu.Unlock()
	return send(current.transport, target)
}

// drop closes all pools of a node.
func (p *pools) drop(id raft.ServerID) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for class := range poolCount {
		p.all[poolKey{id, class}].close()
		delete(p.all, poolKey{id, class})
	}
}

// nodes returns the nodes that have a pool, once for each pool.
func (p *pools) nodes() (ids []raft.ServerID) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for key := range p.all {
		ids = append(ids, key.id)
	}
	return ids
}

func (p *pools) close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, one := range p.all {
		one.close()
	}
	p.all = nil
}
