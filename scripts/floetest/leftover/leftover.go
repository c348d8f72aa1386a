// Package leftover names the goroutines that libraries leave behind. Only tests import it.
package leftover

import "go.uber.org/goleak"

// Options returns more, and what remains when a node stops during a leadership
// transfer or a gossip probe, or says farewell to a silent node.
func Options(more ...goleak.Option) []goleak.Option {
	return append(more,
		goleak.IgnoreTopFunction("github.com/hashicorp/raft.(*Raft).leaderLoop.func2"),
		goleak.IgnoreTopFunction("github.com/hashicorp/raft.(*Raft).leadershipTransfer"),
		goleak.IgnoreAnyFunction("github.com/hashicorp/memberlist.(*Memberlist).probeNode"),
		goleak.IgnoreAnyFunction("github.com/hashicorp/memberlist.(*Memberlist).Ping"),
	)
}
