package cluster

import (
	"context"
	"time"

	"github.com/hashicorp/raft"

	"floe/cluster/internal/discovery"
	"floe/cluster/internal/membership"
	"floe/cluster/internal/rpc"
	"floe/fsm"
)

// Replica returns the applied state, which View hides while it predates the node's join.
func (n *Node) Replica() *fsm.View { return n.state.View() }

// Corrupt makes a node's state diverge by applying op locally, at its current index. No other change may be in flight.
func (n *Node) Corrupt(op fsm.Op) error {
	data, err := fsm.Command{Op: op}.Encode()
	if err != nil {
		return err
	}
	n.state.ApplyBatch([]*raft.Log{{Index: n.View().Index, Term: 1, Type: raft.LogCommand, Data: data}})
	n.marks.SetCurrent(n.View())
	return nil
}

// ApplyRaw appends data to this leader's log without checking it.
func (n *Node) ApplyRaw(data []byte) uint64 {
	f := n.raft().Apply(data, 0)
	_ = f.Error()
	return f.Index()
}

// Pipeline tries to open a Raft pipeline to another node.
func (n *Node) Pipeline(id string) error {
	_, err := n.raft().Gate.AppendEntriesPipeline(raft.ServerID(id), raft.ServerAddress(id))
	return err
}

// Halt halts this node's state machine, as a corrupt entry in its log would. No other change may be in flight.
func (n *Node) Halt() { n.state.Apply(&raft.Log{Index: n.View().Index + 1, Data: []byte("corrupt")}) }

type Hello = discovery.Hello

// RewriteHello changes this node's responses to hellos from now on.
func (n *Node) RewriteHello(change func(*Hello)) {
	n.HandleOpen("cluster.hello", rpc.JSON(func(ctx context.Context, caller string, from Hello) (Hello, error) {
		info, err := n.peers.ServeHello(ctx, caller, from)
		change(&info)
		return info, err
	}))
}

// RaftAddress returns a node's address in this node's Raft configuration.
func (n *Node) RaftAddress(id string) string {
	address, _ := n.raft().Gate.Member(raft.ServerID(id))
	return string(address)
}

// FailJoinsLate makes this node carry out each join, but report a failure a second later.
func (n *Node) FailJoinsLate() {
	n.HandleOpen("cluster.join", rpc.JSON(func(ctx context.Context, caller string, r membership.JoinRequest) (membership.JoinReply, error) {
		reply, err := n.member.ServeJoin(ctx, caller, r)
		if r.Incarnation == 0 {
			return reply, err
		}
		time.Sleep(time.Second)
		return membership.JoinReply{}, refused(rpc.CodeNoQuorum, "too late")
	}))
}

// InterceptProposals passes each cluster.propose call that this node serves to f, with the number of its commands.
func (n *Node) InterceptProposals(f func(commands int, serve func() ([]byte, error)) ([]byte, error)) {
	n.Handle("cluster.propose", func(ctx context.Context, from string, body []byte) ([]byte, error) {
		g, _ := decodeConvoy(body)
		return f(len(g), func() ([]byte, error) { return n.servePropose(ctx, from, body) })
	})
}

// ForgetCaughtUp makes a follower distrust its replica, as it does just after a start.
func (n *Node) ForgetCaughtUp() { n.instance.Load().caughtUp.Store(false) }
