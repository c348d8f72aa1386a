package nemesis

import (
	"context"
	"errors"
	"fmt"
	"time"

	"floe/scripts/suite/lab"
	"floe/scripts/suite/schedule"
)

// Clients makes the requests that a fault needs at an exact moment.
type Clients interface {
	// ReadAcross connects to a node and calls isolate. It then creates a topic through one of the others, sends reads
	// of that topic on the open connections, and calls resume.
	ReadAcross(node string, others []string, isolate, resume func() error) error
	// Recreate creates a topic through a follower and calls cut. It then destroys the topic through the follower, and
	// creates it again at the leader. stays fails if the topic disappears before its context is done.
	Recreate(follower, leader string, cut func()) (stays func(context.Context) error, err error)
	// Bury creates count topics through a node, which are not in the history. remove, which is never nil, destroys them.
	Bury(ctx context.Context, node string, count int) (remove func(context.Context) error, err error)
	// DrawBacklog makes subscribers take events that wait in the spool of a node, and does not wait for that.
	DrawBacklog(node string)
	// LargeChange begins a change of several megabytes and does not wait for it.
	LargeChange()
	// Change returns once a change through one of the nodes is acknowledged.
	Change(ctx context.Context, nodes []string) error
	// Flood sends a node count concurrent changes and does not wait for them.
	Flood(node string, count int)
	// Lead transfers the leadership to a voter.
	Lead(ctx context.Context, node string) error
	// Settle waits until every node is ready and is a member in its role.
	Settle(ctx context.Context) error
	// StayReady probes all nodes until ctx is done, and returns an error if one is often not ready.
	StayReady(ctx context.Context) error
	// HoldMembers keeps the extra node of the members workload out of the cluster until release, which is never nil.
	HoldMembers(ctx context.Context) (release func(), err error)
	// GatherLog collects a node's committed entries before they are lost or compacted.
	GatherLog(node string)
}

// depose pauses and partitions the leader, which is the first victim, and resumes it with reads waiting while it still
// believes that it leads. The partition stays until the step ends.
func (n *Nemesis) depose(s schedule.Step, victims []string) error {
	leader := victims[0]
	return n.Clients.ReadAcross(leader, n.others(victims),
		func() error { return errors.Join(n.pause(leader), n.Lab.Partition(stepName(s), victims, false)) },
		func() error { return n.resume(leader) })
}

func (n *Nemesis) throttle(s schedule.Step, victims []string) error {
	if err := n.Lab.Spoil(stepName(s), n.Lab.Names(), victims, lab.Quality{Delay: s.Delay, Mbit: s.Mbit}); err != nil {
		return err
	}
	n.Clients.LargeChange()
	return nil
}

const (
	// stopTimeout is the --stop-timeout of a node with unresponsive join addresses. stopLimit is the time within which
	// it must exit, even on a busy machine.
	stopTimeout = 2 * time.Second
	stopLimit   = 8 * time.Second
)

// startSilent restarts a node that gets no response from any of its join addresses or from any member.
func (n *Nemesis) startSilent(s schedule.Step, name string) error {
	return errors.Join(n.takeDown(name, n.Lab.Kill), n.Lab.Partition(stepName(s), []string{name}, false),
		n.Lab.JoinSilent(name, stopTimeout), n.start(name))
}

// stopSilent records whether the node stops in time, and starts it as usual.
func (n *Nemesis) stopSilent(s schedule.Step, name string) error {
	p := n.Log.Invoke("nemesis", name, "stop", name, nil)
	exited, err := n.Lab.Stop(name, stopLimit)
	if exited {
		p.OK(nil)
	} else {
		p.Fail(fmt.Sprintf("still running %s after SIGTERM, with --stop-timeout %s", stopLimit, stopTimeout))
	}
	return errors.Join(err, n.takeDown(name, n.Lab.Kill), n.Lab.Heal(stepName(s)), n.start(name))
}
