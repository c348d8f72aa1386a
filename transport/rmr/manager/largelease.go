package manager

import (
	"slices"
	"time"

	"floe/fsm"
)

// In a large cluster, non-voters have longer leases. Otherwise their renewals would be most of the leader's work, and
// under load it would move the apps of nodes that are merely slow. The leader already waits for such leases in a
// cluster of half that size, to cover leases that began before nodes were removed.
const (
	largeCluster = 32
	longerLease  = 3 * time.Second
)

// extraLease returns how much longer than usual a node's next lease lasts.
func extraLease(v *fsm.View, node string) time.Duration {
	if m, _ := v.Member(node); v.Version >= fsm.Version4 && len(v.Servers) > largeCluster && m.NonVoter && nonVoter(v, node) {
		return longerLease
	}
	return 0
}

// extraWait returns how much longer than usual a node's current lease may last.
func extraWait(v *fsm.View, node string) time.Duration {
	if len(v.Servers) > largeCluster/2 && !slices.Contains(v.Servers, fsm.Server{ID: node, Voter: true}) {
		return withMargin(longerLease)
	}
	return 0
}
