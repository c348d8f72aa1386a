package cluster

import (
	"context"
	"time"

	"floe/cluster/internal/gossip"
	"floe/cluster/wake"
	"floe/fsm"
)

// runGossip runs memberlist while the half runs. memberlist advertises one IP
// address for life, so it waits until the advertised name resolves, and starts
// again when the name moves.
func (h *half) runGossip(ctx context.Context) {
	n := h.n
	if n.cfg.Network.Gossip == nil {
		return
	}
	for began := time.Now(); ctx.Err() == nil; wake.After(ctx, lookLater/4) {
		addresses, err := n.resolve(ctx, n.cfg.Network.Address)
		if err == nil {
			err = h.gossipAt(ctx, addresses[0])
		}
		if err != nil && ctx.Err() == nil && time.Since(began) > gossip.MeetTime {
			n.problems.set("gossip", "gossip is not running: "+whySilent(err))
		}
	}
}

// Alive tells whether gossip holds a node to be alive; where no gossip runs,
// all are. It asks nobody: a death is known some seconds later.
func (n *Node) Alive(id string) bool {
	if id == n.id {
		return true
	}
	h := n.half.Load()
	if h == nil {
		return true
	}
	g := h.gossip.Load()
	return g == nil || g.Lives(id)
}

// gossipAt runs one memberlist that advertises an ip:port.
func (h *half) gossipAt(ctx context.Context, address string) error {
	n := h.n
	g, err := gossip.Start(ctx, address, gossip.Config{
		ID: n.id, Group: n.clusterID(), Address: n.cfg.Network.Address, WAN: n.cfg.Timing.Gossip == "wan",
		Transport: n.cfg.Network.Gossip, Keys: n.ring, Book: n.book, State: n.state, Log: n.cfg.Log.Named("gossip"),
		Self: n.gossipMeta, SelfChanged: &n.poke, Stirred: &n.stirred, Resolve: n.resolve, Problem: n.problems.set,
		Conflict: func(other string) {
			h.spawn(func() {
				if err := n.doubleAt(ctx, other); err != nil {
					n.end(err)
				}
			})
		},
	})
	if err != nil {
		return err
	}
	h.gossip.Store(g)
	n.problems.set("gossip", "")
	g.Run()
	return g.Leave(h.stopTime(n.cfg.Timing.askTime()))
}

func (n *Node) gossipMeta() gossip.Meta {
	id, member := n.Identity(), n.member()
	return gossip.Meta{
		Cluster: id.ClusterID, Incarnation: member.Incarnation, Address: n.cfg.Network.Address, Program: member.Program,
		Supports: fsm.ProgramVersion, State: id.State, NonVoter: member.NonVoter, Draining: n.draining.Load(),
	}
}
