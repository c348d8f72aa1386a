package symptom

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"floe/scripts/suite/check"
	"floe/scripts/suite/lab"
	"floe/scripts/suite/workload"
	"floe/transport/http/api"
	"floe/transport/http/client"
)

// silence is how long a node, a network path or a disk must fail to respond.
const silence = 700 * time.Millisecond

// Silent is the symptom of a node that is down or paused.
func Silent(ctx context.Context, w *Witness, s Scene) check.Sighting {
	return w.each(s.Victims, func(n workload.Node) check.Sighting {
		switch _, err := n.Clock(ctx, max(silence, w.Patience)); {
		case err == nil:
			return absent("%s still responds", n.Name)
		case ctx.Err() != nil:
			return tooShort
		}
		return seen("%s does not respond", n.Name)
	})
}

func (w *Witness) client(n workload.Node) *client.Client {
	return n.Client(client.Config{Timeout: max(2*time.Second, w.Patience), Stale: true})
}

func (w *Witness) members(ctx context.Context, n workload.Node) ([]api.Member, error) {
	c := w.client(n)
	defer c.Close()
	return c.Members(ctx)
}

// Unlisted is the symptom of a node that is no longer a member. The nodes in s.From are asked, and may lag.
func Unlisted(ctx context.Context, w *Witness, s Scene) check.Sighting {
	victim, result := s.Victims[0], unconfirmed("no other member responds")
	for _, n := range w.Nodes {
		if !slices.Contains(s.From, n.Name) {
			continue
		}
		all, err := w.members(ctx, n)
		if err != nil {
			continue
		}
		if !slices.ContainsFunc(all, func(m api.Member) bool { return m.ID == victim }) {
			return seen("%s does not list %s as a member", n.Name, victim)
		}
		result = absent("%s still lists %s as a member", n.Name, victim)
	}
	return result
}

// WrongClock is the symptom of a wall clock that has jumped or drifts. The Date header of HTTP shows it.
func WrongClock(ctx context.Context, w *Witness, s Scene) check.Sighting {
	const resolution, tolerance = time.Second, 100 * time.Millisecond
	return w.each(s.Victims, func(n workload.Node) check.Sighting {
		sent := time.Now()
		date, err := n.Clock(ctx, max(silence, w.Patience))
		want := s.Step.Offset + sent.Sub(s.Since)*time.Duration(s.Step.Percent)/100
		// The node's clock is ahead by at least low and at most high.
		low, high := time.Until(date), date.Add(resolution).Sub(sent)
		switch {
		case err != nil:
			return unconfirmed("%s does not tell its time", n.Name)
		case low > tolerance || high < -tolerance:
			return seen("the clock of %s is off by about %s", n.Name, ((low + high) / 2).Round(tolerance))
		case want.Abs() > 3*resolution:
			return absent("the clock of %s is still right", n.Name)
		}
		return unconfirmed("the error of the clock is too small to see")
	})
}

// FullDisk is the symptom of a disk with little free space.
func FullDisk(ctx context.Context, w *Witness, s Scene) check.Sighting {
	const freed = 64 // MiB of its own files that a node may have deleted since
	return w.each(s.Victims, func(n workload.Node) check.Sighting {
		free, err := w.freeSpace(ctx, n)
		switch {
		case err != nil:
			return unconfirmed("the free space of %s is unknown", n.Name)
		case free>>20 > uint64(s.Step.Room+freed):
			return absent("%s still has %d MiB free", n.Name, free>>20)
		}
		return seen("%s has %d MiB free", n.Name, free>>20)
	})
}

func (w *Witness) freeSpace(ctx context.Context, n workload.Node) (uint64, error) {
	if w.Lab != nil {
		node, err := w.Lab.Node(n.Name)
		if err != nil {
			return 0, err
		}
		return node.FreeSpace()
	}
	c := w.client(n)
	defer c.Close()
	status, err := c.Status(ctx)
	for _, r := range status.Nodes {
		if r.ID == n.Name {
			return r.DiskFree, nil
		}
	}
	return 0, cmp.Or(err, errors.New("the node does not report on itself"))
}

// HungDisk is the symptom of a disk on which writes block.
func HungDisk(ctx context.Context, w *Witness, s Scene) check.Sighting {
	return w.inLab(s.Victims, func(n *lab.Node) check.Sighting {
		select {
		case err := <-n.TouchDisk():
			if err != nil {
				return unconfirmed("%v", err)
			}
			return absent("the disk of %s still takes writes", n.Name)
		case <-ctx.Done():
			return tooShort
		case <-time.After(silence):
			return seen("a write to the disk of %s blocks", n.Name)
		}
	})
}

// FaultyCalls is the symptom of a disk fault that is injected into a node's system calls.
func FaultyCalls(_ context.Context, w *Witness, s Scene) check.Sighting {
	return w.inLab(s.Victims, func(n *lab.Node) check.Sighting {
		if n.DiskFaultHit() {
			return seen("a system call of %s failed or was delayed", n.Name)
		}
		return unconfirmed("%s made no system call that the fault affects", n.Name)
	})
}

// Empty is the symptom of a node that runs without its data.
func Empty(ctx context.Context, w *Witness, s Scene) check.Sighting {
	return w.each(s.Victims, func(n workload.Node) check.Sighting {
		c := w.client(n)
		defer c.Close()
		switch status, err := c.Status(ctx); {
		case err != nil:
			return unconfirmed("%s does not report its status", n.Name)
		case status.ClusterID != "":
			return absent("%s still belongs to a cluster", n.Name)
		}
		return seen("%s belongs to no cluster", n.Name)
	})
}
