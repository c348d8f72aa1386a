package discovery

import (
	"floe/cluster/internal/rpc"
	"floe/fsm"
)

// CheckReleases returns an error if the sender of a hello is too old, and still takes part in a cluster or waits for one.
// A node that has halted does not: it has met the entry that raised the cluster version.
func CheckReleases(hellos ...Hello) error {
	for _, h := range hellos {
		if h.Supports < fsm.OldestPeer && !h.Halted && !h.Idle() {
			return rpc.Refuse(rpc.CodeVersion, "node %s at %s runs floe %s, and this release runs only beside v0.16.0 or later. "+
				"Stop all nodes and start them on this release, or first upgrade them one by one to v0.16.0", h.ID, h.Address, h.Program)
		}
	}
	return nil
}

// refuseOlder stops this process if it would raise the cluster version beside a node that is too old, and so halt that
// node. Once the version is raised, such a node cannot stop this one.
func (s *Service) refuseOlder(h Hello) {
	if err := CheckReleases(h); err != nil && s.State.View().Version < fsm.OldestPeer {
		s.Life.Fail(err)
	}
}
