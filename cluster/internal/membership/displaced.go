package membership

import (
	"fmt"
	"os"
	"path/filepath"
	"time"

	"floe/cluster/atomicfile"
	"floe/cluster/datadir"
	"floe/cluster/internal/lifecycle"
	"floe/cluster/internal/recovery"
)

// displacedFile holds a displacement, so that the node can still explain its removal after a restart.
const (
	displacedFile   = "displaced"
	displacedFormat = "%s %d %s\n"
)

// displacement records that a recovery has ended one membership of this node. It says nothing about a later one.
type displacement struct {
	cluster     string
	incarnation uint64
	address     string // of a node in the recovered cluster
}

func (d displacement) ended(life *lifecycle.Machine) bool {
	return d.address != "" && d.cluster == life.Cluster() && d.incarnation == life.Incarnation()
}

// readDisplacement returns a displacement without an address if dir records none.
func readDisplacement(dir string) (d displacement) {
	text, _ := os.ReadFile(filepath.Join(dir, displacedFile)) // it is normally missing
	_, _ = fmt.Sscanf(string(text), displacedFormat, &d.cluster, &d.incarnation, &d.address)
	return d
}

// LoadDisplacement restores the result of DisplacedBy after a restart.
func (m *Member) LoadDisplacement() { m.displaced.Store(new(readDisplacement(m.Dir))) }

// DisplacedBy returns a peer address of the cluster that was recovered without this node, or "".
func (m *Member) DisplacedBy() string {
	if d := m.displaced.Load(); d != nil && d.ended(m.Life) {
		return d.address
	}
	return ""
}

func (m *Member) recordDisplacement(address string) {
	d := displacement{m.Life.Cluster(), m.Life.Incarnation(), address}
	m.displaced.Store(&d)
	record := fmt.Appendf(nil, displacedFormat, d.cluster, d.incarnation, d.address)
	err := atomicfile.Write(filepath.Join(m.Dir, displacedFile), record)
	if err != nil {
		m.Log.Warn("cannot record the recovery for a restart", "error", err)
	}
}

// mayHaveNewerState reports whether this idle node may hold the last copy of changes that the named cluster lacks.
func (j *Joiner) mayHaveNewerState(cluster string) bool {
	ours := j.Life.Cluster()
	if cluster == ours {
		return readDisplacement(j.Dir).ended(j.Life) // the rest of that cluster is about to be displaced too
	}
	// Any removal may have been a displacement, because releases up to v0.6.0 did not record those.
	return j.Life.State() == lifecycle.Removed || lifecycle.ClusterUUID(cluster) == lifecycle.ClusterUUID(ours)
}

// keepNewerState sets this idle node's state aside, if entering the named cluster could erase its last copy.
func (j *Joiner) keepNewerState(cluster string) error {
	if !j.mayHaveNewerState(cluster) {
		return nil
	}
	saved, err := recovery.CopyState(j.Dir, datadir.BeforeJoin, time.Now())
	if err != nil {
		return fmt.Errorf("set the state in %s aside: %w; nothing was changed", j.Dir, err)
	}
	j.Log.Warn("set this node's state aside before it joins; floe recover can use that directory", "dir", saved)
	return nil
}
