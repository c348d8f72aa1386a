package lab

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"
)

// The names of the two clusters of a lab that has far nodes. They share one network.
const (
	HomeSite = "east"
	FarSite  = "west"
)

// FarNames returns the names of the first count nodes of the far cluster.
func FarNames(count int) (names []string) {
	for i := range count {
		names = append(names, fmt.Sprintf("w%d", i+1))
	}
	return names
}

func siteName(far bool) string {
	if far {
		return FarSite
	}
	return HomeSite
}

// Site returns the nodes of the far cluster or of the home cluster.
func (l *Lab) Site(far bool) []*Node {
	return slices.DeleteFunc(slices.Clone(l.Nodes), func(n *Node) bool { return n.Far != far })
}

// siteBinary returns the floe program of the node's cluster.
func (n *Node) siteBinary() string {
	if n.Far && n.lab.FarBinary != "" {
		return n.lab.FarBinary
	}
	return n.lab.Binary
}

// SetRoundTrip delays the packets between the two clusters, by half of d in each direction. Heal does not undo it.
func (l *Lab) SetRoundTrip(d time.Duration) error {
	if !l.Namespaces {
		return ErrNoNetwork
	}
	l.RoundTrip = d
	return l.applyLines()
}

// SetLocalRoundTrip is like SetRoundTrip, for the packets between the nodes of one cluster.
func (l *Lab) SetLocalRoundTrip(d time.Duration) error {
	if !l.Namespaces {
		return ErrNoNetwork
	}
	l.LocalRoundTrip = d
	return l.applyLines()
}

// roundTrip returns the distance between two nodes.
func (l *Lab) roundTrip(a, b *Node) time.Duration {
	switch {
	case a == b:
		return 0
	case a.Far == b.Far:
		return l.LocalRoundTrip
	}
	return l.RoundTrip
}

// Renew replaces the node's machine with one at another address: the node leaves, and its data is deleted.
func (n *Node) Renew(ctx context.Context) error {
	if err := n.TakeOut(ctx, n.Leave); err != nil {
		return err
	}
	for n.Running() { // it still delivers what it has accepted
		select {
		case <-ctx.Done():
			return fmt.Errorf("%s has left, but does not exit", n.Name)
		case <-time.After(20 * time.Millisecond):
		}
	}
	return errors.Join(n.lab.Move(n.Name), n.wipe(ctx))
}

// SetEmpty kills the node if that changes whether it is empty. An empty node starts without its data, as if its volume
// were not mounted, and waits to join at an address where nothing listens. A replica asks the other replicas instead.
func (n *Node) SetEmpty(empty bool) error {
	if n.Empty == empty {
		return nil
	}
	err := n.Kill()
	n.update(func() { n.Empty = empty })
	return errors.Join(err, os.RemoveAll(n.emptyData()), n.lab.save())
}

func (n *Node) emptyData() string { return filepath.Join(n.lab.dir, n.Name+".empty") }
