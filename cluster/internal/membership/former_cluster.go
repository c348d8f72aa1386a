package membership

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"al.essio.dev/pkg/shellescape"

	"floe/cluster/atomicfile"
	"floe/cluster/internal/advice"
	"floe/cluster/internal/discovery"
	"floe/cluster/logstore"
)

// A node that has lost its data and has no join list looks like the first node of a new cluster. Only its former cluster
// knows better, and keeps sending hellos to its address. So the node waits for those before it bootstraps. It only reports
// a later hello, because old nodes that return could otherwise stop a restored cluster; see rival.go.
//
// The same goes for nodes with --bootstrap-expect whose join lists lack the members that were added later. They keep running,
// because a listed node may still admit them.

// FormerClusterWait is how long a new node waits for a hello. A leader that misses a member sends one at least every
// discovery.MaxInterval, plus the time that a round takes.
const FormerClusterWait = discovery.MaxInterval + time.Second

// claimFile holds a claim. Without it, a node that a service manager keeps restarting would bootstrap as soon as it misses
// the hellos once.
const (
	claimFile   = "former-cluster"
	claimFormat = "%s %s %s %q\n"
)

// claim is a member's report that this node's address belongs to another member of its cluster.
type claim struct {
	cluster, expected string
	// reporter and reporterAddress identify the node that has reported it.
	reporter, reporterAddress string
}

// NoteHello records whether the sender of a hello expects a member at this node's address.
func (j *Joiner) NoteHello(from discovery.Hello) {
	id := j.expectedBy(from)
	if from.State != logstore.Member || id == "" {
		return
	}

	c := claim{from.Cluster, id, from.ID, from.Address}
	state := j.Life.Identity().State
	switch {
	case state == logstore.Member:
		j.noteRival(c)
	case j.AwaitsFormerCluster(), j.mayLackSurvivors() && state == logstore.New:
		j.claim.CompareAndSwap(nil, &c)
		j.Life.Changed.Fire()
	}
}

// expectedBy returns the id of the member that the sender of a hello expects here, or "". Older releases only list the
// addresses of the voters.
func (j *Joiner) expectedBy(from discovery.Hello) string {
	if from.Expected != "" {
		return from.Expected
	}
	for id, address := range from.Addresses {
		if address == j.Address && id != from.ID {
			return id
		}
	}
	return ""
}

// AwaitsFormerCluster reports whether this new node will bootstrap, unless a cluster claims its address first.
func (j *Joiner) AwaitsFormerCluster() bool {
	return j.CheckFormerCluster && j.Backup == "" && j.Life.Identity().State == logstore.New && j.WillBootstrap()
}

// mayLackSurvivors reports whether this node could bootstrap with others beside members that its join list lacks. A node
// that replaces its member must list and count all nodes.
func (j *Joiner) mayLackSurvivors() bool {
	return j.CheckFormerCluster && j.BootstrapExpect > 0 && j.Backup == "" && !j.replacesMember()
}

// awaitsSurvivors reports whether it is too early to bootstrap with others, because a claim may still come.
func (j *Joiner) awaitsSurvivors() bool {
	return j.mayLackSurvivors() && time.Since(j.Started) < FormerClusterWait
}

// unlistedClaim returns the claim of a node that is not among the hellos from the join list, or nil. The claim of a listed
// node is dropped, because its hellos show whether the cluster still exists.
func (j *Joiner) unlistedClaim(hellos []discovery.Hello) *claim {
	c := j.claim.Load()
	if c != nil && slices.ContainsFunc(hellos, func(h discovery.Hello) bool { return h.ID == c.reporter }) {
		j.claim.Store(nil)
		return nil
	}
	return c
}

// describeWait is the problem of a node that does not bootstrap with others because of the claim.
func (c *claim) describeWait() string {
	return fmt.Sprintf("in no cluster yet: node %s has reported that member %s of cluster %s belongs at this node's address, "+
		"so no second cluster is started. If the data is elsewhere (another --data, an unmounted disk), start with that. "+
		"If it is lost, run `floe remove %[2]s` on that cluster, or floe recover if it has no majority, and start with "+
		"--join %[4]s%[5]s. For a new cluster, stop the old nodes and restart this one",
		c.reporter, c.expected, c.cluster, shellescape.Quote(c.reporterAddress), advice.AndJoinToken)
}

// beginAlone bootstraps a cluster of one, unless the node's address belongs to a member of an existing cluster.
func (j *Joiner) beginAlone(ctx context.Context) error {
	if !j.AwaitsFormerCluster() {
		return j.bootstrap()
	}
	if err := j.loadClaim(); err != nil {
		return err
	}

	j.Log.Info("no data and no --join: checking that no cluster has a member at this address", "address", j.Address,
		"wait", FormerClusterWait)
	waited := time.After(FormerClusterWait)
	for {
		changed := j.Life.Changed.Next()
		if c := j.claim.Load(); c != nil {
			j.Life.ConditionChanged()
			return errors.Join(j.refusal(c), j.saveClaim(c))
		}
		select {
		case <-changed:
		case <-waited:
			if j.claim.Load() == nil {
				return j.bootstrap()
			}
		case <-ctx.Done():
			return nil
		}
	}
}

func (j *Joiner) refusal(c *claim) error {
	return fmt.Errorf("node %q, data directory %s: is empty, but node %s has reported that member %s of cluster %s belongs "+
		"at this node's address; no second cluster was started. If the data is elsewhere (another --data, an unmounted disk), "+
		"start with that. If it is lost, run `floe remove %[4]s` on that cluster, or floe recover if it has no majority, and "+
		"start with --join %[6]s%[7]s. For a new cluster at this address, remove %[4]s too or stop the old nodes, and then "+
		"delete the stored report, %[8]s, or start with a new data directory",
		j.ID, j.Dir, c.reporter, c.expected, c.cluster, shellescape.Quote(c.reporterAddress), advice.AndJoinToken,
		shellescape.Quote(filepath.Join(j.Dir, claimFile)))
}

func (j *Joiner) saveClaim(c *claim) error {
	record := fmt.Appendf(nil, claimFormat, c.cluster, c.expected, c.reporter, c.reporterAddress)
	return atomicfile.Write(filepath.Join(j.Dir, claimFile), record)
}

// loadClaim restores the claim that has stopped an earlier start, if there is one.
func (j *Joiner) loadClaim() error {
	path := filepath.Join(j.Dir, claimFile)
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}

	var c claim
	if _, err := fmt.Sscanf(string(text), claimFormat, &c.cluster, &c.expected, &c.reporter, &c.reporterAddress); err != nil {
		return fmt.Errorf("read %s: %w; start with --join, or with a new data directory", path, err)
	}
	j.claim.Store(&c)
	return nil
}
