package membership

import (
	"fmt"
	"time"

	"al.essio.dev/pkg/shellescape"

	"floe/cluster/internal/advice"
	"floe/cluster/internal/lifecycle"
	"floe/cluster/logstore"
)

// rivalMemory is how long a claim is reported after its last hello. A cluster that misses a member sends one every few
// seconds, and so does a member that a service manager keeps restarting.
const rivalMemory = 15 * time.Second

// rival is another cluster that has a member at the address of this member.
type rival struct {
	claim
	heard time.Time
}

// noteRival records a claim that arrives after this node has entered a cluster.
func (j *Joiner) noteRival(c claim) {
	if !j.isRival(c.cluster) {
		return
	}

	reported := j.RivalProblem() != ""
	j.rival.Store(&rival{c, time.Now()})
	if !reported {
		j.Log.Error("problem", "what", j.RivalProblem())
	}
}

// isRival reports whether the named cluster competes with that of this member. Of two generations of one cluster, the
// later one displaces the earlier one instead.
func (j *Joiner) isRival(cluster string) bool {
	id := j.Life.Identity()
	unrelated := lifecycle.ClusterUUID(cluster) != lifecycle.ClusterUUID(id.ClusterID)
	return id.State == logstore.Member && (unrelated || lifecycle.RecoveredApart(cluster, id.ClusterID))
}

// RivalProblem describes another cluster that has recently expected a member at this member's address, or returns "".
func (j *Joiner) RivalProblem() string {
	r := j.rival.Load()
	if r == nil || time.Since(r.heard) > rivalMemory || !j.isRival(r.cluster) {
		return ""
	}

	if lifecycle.RecoveredApart(r.cluster, j.Life.Cluster()) {
		return fmt.Sprintf("floe recover was given another list of members on node %s, so that node serves a separate cluster. %s",
			r.reporter, advice.RecoverTogether)
	}
	return fmt.Sprintf("another cluster (%s) has its member %s at this node's address, so clients may be split between the two. "+
		"If this node has started without its data (another --data, an unmounted disk), stop it and start it with that. "+
		"If the data is lost, run `floe remove %[2]s` on that cluster, stop this node, %s, and start with --join %s%s. "+
		"If this cluster is the right one, stop the old nodes, or remove %[2]s from their cluster",
		r.cluster, r.expected, advice.MoveAside, shellescape.Quote(r.reporterAddress), advice.AndJoinToken)
}
