package discovery

import (
	"fmt"

	"floe/cluster/internal/advice"
	"floe/cluster/internal/lifecycle"
)

// displacedLeader is a node that still led an earlier generation of this cluster. Only a majority has a leader, so
// that majority was not lost. Old nodes that merely return learn of the recovery before they elect one.
type displacedLeader struct {
	id string
	// cluster is this node's cluster when it learned of the leader, and incarnation what that cluster had under the id.
	cluster     string
	incarnation uint64
}

// learnDisplaced records the leader in a hello from before this cluster's recovery.
func (s *Service) learnDisplaced(from Hello) {
	ours := s.Life.Cluster()
	hasLeader := from.CanAdmit() && lifecycle.ValidID(from.Leader)
	if !hasLeader || !lifecycle.RecoveredFrom(from.Cluster, ours) {
		return
	}
	member, _ := s.State.View().Member(from.Leader)
	leader := displacedLeader{id: from.Leader, cluster: ours, incarnation: member.Incarnation}
	if before := s.displaced.Swap(&leader); before == nil || *before != leader {
		s.Log.Error("problem", "what", leader.problem())
	}
}

// DisplacedMajority describes the running majority that this cluster's recovery has taken out of service. It returns ""
// if this process has met none, or once the leader of that majority has joined this cluster.
func (s *Service) DisplacedMajority() string {
	leader := s.displaced.Load()
	if leader == nil {
		return ""
	}
	member, _ := s.State.View().Member(leader.id)
	if member.Incarnation != leader.incarnation || leader.cluster != s.Life.Cluster() {
		s.displaced.CompareAndSwap(leader, nil)
		return ""
	}
	return leader.problem()
}

func (l displacedLeader) problem() string {
	return fmt.Sprintf("floe recover has displaced a running majority, led by node %s, and this cluster lacks its "+
		"later changes. %s. To keep the recovery, run floe join on the displaced nodes; this problem ends when %[1]s "+
		"has joined, or this node restarts", l.id, advice.UndoRecovery("node "+l.id))
}
