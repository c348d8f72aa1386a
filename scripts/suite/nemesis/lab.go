package nemesis

import (
	"context"
	"fmt"
	"time"

	"floe/scripts/suite/lab"
	"floe/scripts/suite/schedule"
)

// Lab is the set of operations that a nemesis performs on nodes; see [InLab]. Undoing an inactive fault has no effect.
type Lab interface {
	Names() []string
	Kill(node string) error
	Start(node string) error
	// JoinSilent adds unresponsive join addresses to a node's next start. Stop sends SIGTERM.
	JoinSilent(node string, stopTimeout time.Duration) error
	Stop(node string, limit time.Duration) (exited bool, err error)
	Drain(ctx context.Context, node string) error
	Pause(node string) error
	Resume(node string) error
	PowerCut(node string) error
	Fill(node string, leave int64) error
	Unfill(node string) error
	Freeze(node string) error
	Thaw(node string) error
	InjectDiskFault(node string, t lab.DiskFault) error
	ClearDiskFault(node string) error
	// Damage flips a bit in a file of a stopped node. StartAndWait returns a [lab.StartError] if the node exits.
	Damage(node, file string, place int) (what string, err error)
	StartAndWait(ctx context.Context, node string) error
	// Move kills nodes and gives each a new peer address.
	Move(nodes ...string) error
	SetClock(node string, offset time.Duration) error
	SetDrift(node string, percent int) error
	Partition(name string, victims []string, apart bool) error
	Oneway(name string, from, to []string) error
	Bridge(name, over string) error
	Halves(over string) (first, second []string)
	Spoil(name string, from, to []string, q lab.Quality) error
	Heal(name string) error
	// RemoveMember takes a node out of the cluster, and Readmit brings it back.
	RemoveMember(ctx context.Context, node string, exit schedule.Exit) error
	Readmit(ctx context.Context, node string) error
	// Running reports whether the node's successor runs, or the node itself if it has none.
	Running(node string) bool
	// The remaining methods are described at [lab.Node].
	StartWith(node string, flags ...string) error
	StartJoining(node string, flags ...string) error
	StartListing(node string, listed []string) error
	ClusterID(ctx context.Context, node string) (string, error)
	SetEmpty(node string, empty bool) error
	Invite(ctx context.Context, node string) error
	Set(ctx context.Context, node, name, value string) error
	AwaitRefusal(ctx context.Context, node, reason string) error
	OtherRelease(node string) bool
	Upgrade(node string) error
	MoveAside(node string) error
	CopyAside(node string) error
	SwapData(node string) error
	DropAside(node string) error
	StartSuccessor(node string) error
	AdoptSuccessor(node string) error
	StartBeforeVolume(node string, alone bool) error
	StatusBeforeVolume(ctx context.Context, node string) (lab.Status, error)
	MountVolume(node string) error
	ReturnVolume(node string) (changed []string, err error)
}

// InLab returns a [Lab] that consists of the first count nodes of l, and its far nodes.
func InLab(l *lab.Lab, count int) Lab { return nodes{l, count} }

type nodes struct {
	*lab.Lab
	count int
}

// Names returns the nodes that faults may target.
func (l nodes) Names() []string {
	return append(l.Lab.Names()[:l.count], lab.FarNames(len(l.Site(true)))...)
}

func (l nodes) on(name string, f func(*lab.Node) error) error {
	n, err := l.Node(name)
	if err != nil {
		return err
	}
	return f(n)
}

func (l nodes) Kill(node string) error     { return l.on(node, (*lab.Node).Kill) }
func (l nodes) Start(node string) error    { return l.on(node, (*lab.Node).Start) }
func (l nodes) Pause(node string) error    { return l.on(node, (*lab.Node).Pause) }
func (l nodes) Resume(node string) error   { return l.on(node, (*lab.Node).Resume) }
func (l nodes) PowerCut(node string) error { return l.on(node, (*lab.Node).PowerCut) }
func (l nodes) Unfill(node string) error   { return l.on(node, (*lab.Node).Unfill) }
func (l nodes) Freeze(node string) error   { return l.on(node, (*lab.Node).Freeze) }
func (l nodes) Thaw(node string) error     { return l.on(node, (*lab.Node).Thaw) }

func (l nodes) ClearDiskFault(node string) error { return l.on(node, (*lab.Node).ClearDiskFault) }

func (l nodes) InjectDiskFault(node string, t lab.DiskFault) error {
	return l.on(node, func(n *lab.Node) error { return n.InjectDiskFault(t) })
}

func (l nodes) Damage(node, file string, place int) (what string, err error) {
	err = l.on(node, func(n *lab.Node) error {
		path, at, err := n.Damage(file, place)
		what = fmt.Sprintf("byte %d of %s", at, path)
		return err
	})
	return what, err
}

func (l nodes) StartAndWait(ctx context.Context, node string) error {
	return l.on(node, func(n *lab.Node) error { return n.StartAndWait(ctx) })
}

func (l nodes) Fill(node string, leave int64) error {
	return l.on(node, func(n *lab.Node) error { return n.Fill(leave) })
}

func (l nodes) SetClock(node string, offset time.Duration) error {
	if !l.Clocks && offset == 0 {
		return nil
	}
	return l.on(node, func(n *lab.Node) error { return n.SetClock(offset) })
}

func (l nodes) SetDrift(node string, percent int) error {
	if !l.Clocks && percent == 0 {
		return nil
	}
	return l.on(node, func(n *lab.Node) error { return n.SetDrift(percent) })
}

func (l nodes) RemoveMember(ctx context.Context, node string, exit schedule.Exit) error {
	return l.on(node, func(n *lab.Node) error {
		switch exit {
		case schedule.Leave:
			return n.TakeOut(ctx, n.Leave)
		case schedule.Remove:
			return n.TakeOut(ctx, n.ForceRemove)
		case schedule.Replace:
			return n.Replace(ctx)
		case schedule.Renew:
			return n.Renew(ctx)
		case schedule.Wipe:
			return n.LoseData(ctx)
		}
		return fmt.Errorf("unknown exit %q", exit)
	})
}

func (l nodes) Readmit(ctx context.Context, node string) error {
	return l.on(node, func(n *lab.Node) error { return n.Readmit(ctx) })
}

func (l nodes) JoinSilent(node string, stopTimeout time.Duration) error {
	return l.on(node, func(n *lab.Node) error { return n.JoinSilent(stopTimeout) })
}

func (l nodes) Stop(node string, limit time.Duration) (exited bool, err error) {
	err = l.on(node, func(n *lab.Node) error {
		exited, err = n.Stop(limit)
		return err
	})
	return exited, err
}

func (l nodes) Drain(ctx context.Context, node string) error {
	return l.on(node, func(n *lab.Node) error { return n.Drain(ctx) })
}

func (l nodes) StartWith(node string, flags ...string) error {
	return l.on(node, func(n *lab.Node) error { return n.StartWith(flags...) })
}

func (l nodes) StartJoining(node string, flags ...string) error {
	return l.on(node, func(n *lab.Node) error { return n.StartJoining(flags...) })
}

func (l nodes) StartListing(node string, listed []string) error {
	return l.on(node, func(n *lab.Node) error { return n.StartListing(listed) })
}

func (l nodes) ClusterID(ctx context.Context, node string) (string, error) {
	n, err := l.Node(node)
	if err != nil {
		return "", err
	}
	return n.ClusterID(ctx)
}

func (l nodes) SetEmpty(node string, empty bool) error {
	return l.on(node, func(n *lab.Node) error { return n.SetEmpty(empty) })
}

func (l nodes) Invite(ctx context.Context, node string) error {
	return l.on(node, func(n *lab.Node) error { return l.Lab.Invite(ctx, n) })
}

func (l nodes) Set(ctx context.Context, node, name, value string) error {
	return l.on(node, func(n *lab.Node) error { return n.Set(ctx, name, value) })
}

func (l nodes) AwaitRefusal(ctx context.Context, node, reason string) error {
	return l.on(node, func(n *lab.Node) error { return n.AwaitRefusal(ctx, reason) })
}

func (l nodes) Running(node string) bool {
	n, err := l.Node(node)
	return err == nil && n.Current().Running()
}

func (l nodes) OtherRelease(node string) bool {
	n, err := l.Node(node)
	return err == nil && n.OtherRelease
}

func (l nodes) Upgrade(node string) error        { return l.on(node, (*lab.Node).Upgrade) }
func (l nodes) MoveAside(node string) error      { return l.on(node, (*lab.Node).MoveAside) }
func (l nodes) CopyAside(node string) error      { return l.on(node, (*lab.Node).CopyAside) }
func (l nodes) SwapData(node string) error       { return l.on(node, (*lab.Node).SwapData) }
func (l nodes) DropAside(node string) error      { return l.on(node, (*lab.Node).DropAside) }
func (l nodes) StartSuccessor(node string) error { return l.on(node, (*lab.Node).StartSuccessor) }
func (l nodes) AdoptSuccessor(node string) error { return l.on(node, (*lab.Node).AdoptSuccessor) }
func (l nodes) MountVolume(node string) error    { return l.on(node, (*lab.Node).MountVolume) }

func (l nodes) StartBeforeVolume(node string, alone bool) error {
	return l.on(node, func(n *lab.Node) error { return n.StartBeforeVolume(alone) })
}

func (l nodes) StatusBeforeVolume(ctx context.Context, node string) (status lab.Status, err error) {
	err = l.on(node, func(n *lab.Node) error {
		status, err = n.StatusBeforeVolume(ctx)
		return err
	})
	return status, err
}

func (l nodes) ReturnVolume(node string) (changed []string, err error) {
	err = l.on(node, func(n *lab.Node) error {
		changed, err = n.ReturnVolume()
		return err
	})
	return changed, err
}
