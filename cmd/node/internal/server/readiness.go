package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"floe/cluster"
	"floe/fsm"
	"floe/transport/standing"
)

// startPatience is how long a start may wait for other nodes before it counts as complete.
const startPatience = 3 * time.Second

// AwaitStarted waits until a service manager should count the running node as started, and reports false if ctx is
// done first or the start fails. That is when the node serves clients or, if it needs other nodes for that, after
// startPatience at the latest: they may be started only after this one, and restarting it would not help.
func (n *Node) AwaitStarted(ctx context.Context) bool {
	patience := ctx
	if len(n.options.Join) > 0 || len(n.others()) > 0 || n.cluster.Outside() {
		var cancel context.CancelFunc
		patience, cancel = context.WithTimeout(ctx, startPatience)
		defer cancel()
	}
	if n.standing.awaitStart(patience) >= stageStopping {
		return false
	}
	return ctx.Err() == nil
}

// Condition describes in a few words whether the node serves clients.
func (n *Node) Condition() string {
	if err := n.standing.Now().Check(standing.Probe); err != nil {
		return "not ready: " + err.Error()
	}
	if n.cluster.LeaderID() == "" {
		return "delivering events; changes need a majority of the nodes"
	}
	return "serving"
}

// ready decides /readyz. A platform stops the next old voter once a new node passes it.
func (n *Node) ready() error {
	if err := cmp.Or(n.standing.certificate.Revoked(), n.cluster.Outdated(), n.cluster.Ready()); err != nil {
		return err
	}
	if awaitsVote(n.cluster.View(), n.cluster.ID()) {
		return errors.New("waiting for its vote; if that lasts, see floe status")
	}
	if now := n.standing.Now(); now.Decide(standing.Traffic) == standing.Refuse { // for a moment after it has caught up
		return now.Check(standing.Traffic)
	}
	return nil
}

// awaitsVote reports whether a member is meant to vote, and does not yet.
func awaitsVote(v *fsm.View, id string) bool {
	member, _ := v.Member(id)
	return !member.NonVoter && slices.Contains(v.Servers, fsm.Server{ID: id, Voter: false})
}

func unreachable(members []cluster.MemberInfo) (ids []string) {
	for _, m := range members {
		if m.Role == "unreachable" {
			ids = append(ids, m.ID)
		}
	}
	return ids
}

// toleranceProblems warns when voters are down and the rest are a bare majority.
func toleranceProblems(members []cluster.MemberInfo) []string {
	voters, up := 0, 0
	for _, m := range members {
		if !m.Voter {
			continue
		}
		voters++
		if m.Role != "unreachable" && m.Role != "out of service" {
			up++
		}
	}
	if up == voters || up != voters/2+1 {
		return nil
	}
	return []string{fmt.Sprintf("no further failure can be tolerated: %d of %d voters are available; restart the others, or use `floe remove ID` if they are permanently gone", up, voters)}
}
