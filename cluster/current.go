package cluster

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// elections is for how many election time-outs a node that starts waits for a
// leader before it makes do with its own copy.
const elections = 5

// mostCatchingUp bounds how long it waits where there is a leader.
const mostCatchingUp = 30 * time.Second

// AwaitCurrent waits until this node was as far as a leader since it started.
// Before that its copy may lack changes that were acknowledged when it
// stopped: which entries are committed is written with the next one, so that
// what a node loads by itself ends before its last ones. An event delivered by
// such a copy would miss the latest subscribers.
//
// It gives up with an error that says why after five election time-outs
// without a leader, or after 30 s where there is one. A node that has no copy
// yet would say of every topic that it does not exist: it waits on, until ctx
// ends.
func (n *Node) AwaitCurrent(ctx context.Context) error {
	alone := time.NewTimer(elections * n.cfg.Timing.Election)
	defer alone.Stop()
	behind := time.NewTimer(mostCatchingUp)
	defer behind.Stop()
	for {
		select {
		case <-n.current:
			return nil
		case <-alone.C:
			if n.LeaderID() == "" && n.View().Index > 0 {
				return errNoLeaderYet
			}
		case <-behind.C:
			if n.View().Index == 0 {
				behind.Reset(mostCatchingUp)
				continue
			}
			if leader := n.LeaderID(); leader != "" {
				return fmt.Errorf("not caught up with leader %s after %v", leader, mostCatchingUp)
			}
			return errNoLeaderYet
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

var errNoLeaderYet = errors.New("no leader is known")

// Outside tells whether this node is in no cluster and about to found none: it
// has no copy of a state, and nobody knows when it will.
func (n *Node) Outside() bool { return n.View().Index == 0 && !n.founds() }

// isCurrent notes that this node was as far as a leader.
func (n *Node) isCurrent() { n.currentOnce.Do(func() { close(n.current) }) }
