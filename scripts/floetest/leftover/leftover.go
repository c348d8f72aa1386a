// Package leftover lists the goroutines that libraries leak, for goleak to ignore. Only tests import it.
package leftover

import "go.uber.org/goleak"

// Options returns more, plus options that ignore the goroutines left behind when a node stops during a leadership
// transfer or a gossip probe, or while it notifies an unresponsive node that it is leaving.
func Options(more ...goleak.Option) []goleak.Option {
	return append(more,
		goleak.IgnoreTopFunction("github.com/hashicorp/raft.(*Raft).leaderLoop.func2"),
		goleak.IgnoreTopFunction("github.com/hashicorp/raft.(*Raft).leadershipTransfer"),
		goleak.IgnoreAnyFunction("github.com/hashicorp/memberlist.(*Memberlist).probeNode"),
		goleak.IgnoreAnyFunction("github.com/hashicorp/memberlist.(*Memberlist).Ping"),
	)
}
