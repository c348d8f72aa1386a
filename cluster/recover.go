package cluster

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"

	"floe/cluster/internal/lifecycle"
	"floe/cluster/internal/raftnet"
	"floe/cluster/internal/recovery"
	"floe/cluster/internal/rpc"
	"floe/cluster/logstore"
	"floe/fsm"
)

// RecoveredMember is a node that a recovery keeps.
type RecoveredMember struct {
	// ID is its id.
	ID string `json:"id"`
	// Address is the host:port of its peer port.
	Address string `json:"address"`
}

// ParseMembers reads ID=HOST:PORT[,...]. Each id and each address stands there
// once. The order is kept: see [Recovery.Recover].
func ParseMembers(list string) ([]RecoveredMember, error) {
	var all []RecoveredMember
	for _, part := range strings.Split(list, ",") {
		id, address, found := strings.Cut(part, "=")
		if !found || id == "" || CheckID(id) != nil {
			return nil, fmt.Errorf("%q is not ID=HOST:PORT", part)
		}
		if err := CheckAddress(address); err != nil {
			return nil, fmt.Errorf("%q is not ID=HOST:PORT: %w", part, err)
		}
		for _, m := range all {
			if m.ID == id || m.Address == address {
				return nil, fmt.Errorf("%q: the id or the address is listed twice", part)
			}
		}
		all = append(all, RecoveredMember{id, address})
	}
	return all, nil
}

// Recovery is what a stopped node's data can bring back after the loss of a
// majority. It holds the data directory until Close.
type Recovery struct {
	// Node is the node's id, Dir its data directory.
	Node string `json:"node"`
	Dir  string `json:"data"`
	// ClusterID is that of its cluster, which a recovery keeps; Group is what
	// the cluster goes by between nodes from then on.
	ClusterID string `json:"cluster_id"`
	Group     string `json:"group"`
	// Voters are the ids of those that count for quorum as the log ends.
	Voters []string `json:"voters"`
	// Members are those that a recovery keeps, Gone the ids of all others. The
	// data of the first member counts, and no other.
	Members []RecoveredMember `json:"members"`
	Gone    []string          `json:"gone"`
	// Last is the last index in the log, Term its term, LastTime when it was
	// made by the clock of the leader of then (RFC 3339, "" where only a
	// snapshot tells). Committed is the last index known to be committed: what
	// lies between may never have been acknowledged.
	Last      uint64 `json:"last_index"`
	Term      uint64 `json:"term"`
	LastTime  string `json:"last_time,omitempty"`
	Committed uint64 `json:"committed_index"`
	// Digest is that of the content, all of the log applied.
	Digest string `json:"digest"`
	Topics int    `json:"topics"`
	Routes int    `json:"routes"`
	MEIDs  int    `json:"meids"`

	lock     *logstore.DirLock
	log      hclog.Logger
	identity logstore.Identity
	data     *recovery.Data
}

// OpenRecovery looks at the data directory of a stopped node and says what a
// recovery with these members, of which the node is one, would bring back. It
// changes nothing. The caller calls Recover, and Close in any case.
//
// Errors: *logstore.LockedError while the node runs, *[Refused], *[DamagedData]
// and others of logstore.
func OpenRecovery(dir string, members []RecoveredMember, log hclog.Logger) (*Recovery, error) {
	if log == nil {
		log = hclog.NewNullLogger()
	}
	if _, err := logstore.ReadIdentity(dir); errors.Is(err, fs.ErrNotExist) {
		return nil, refused(rpc.CodeInvalid, "%s holds no node data", dir)
	}
	lock, err := logstore.Lock(dir)
	if err != nil {
		return nil, err
	}
	r := &Recovery{Dir: dir, Members: members, lock: lock, log: log}
	if err := r.examine(); err != nil {
		return nil, errors.Join(explainCorrupt(dir, err), r.Close())
	}
	return r, nil
}

// Close gives the data directory back.
func (r *Recovery) Close() error {
	if r.lock == nil {
		return nil
	}
	err := r.lock.Release()
	r.lock = nil
	return err
}

// Counts tells whether this node is the one whose data the cluster goes on with.
func (r *Recovery) Counts() bool { return r.Node == r.Members[0].ID }

func (r *Recovery) examine() (err error) {
	if r.identity, err = logstore.ReadIdentity(r.Dir); err != nil {
		return err
	}
	if recovery.Recovered(r.Dir) {
		return refused(CodeAlready, "%s is recovered already; start the node", r.Dir)
	}
	id := r.identity
	r.Node, r.ClusterID = id.NodeID, lifecycle.ClusterUUID(id.ClusterID)
	if id.State != logstore.Member {
		return refused(CodeNotMember, "node %s is not a member of a cluster (it is %s); there is nothing to recover", id.NodeID, id.State)
	}
	if r.data, err = recovery.Read(r.Dir, id, r.log); err != nil {
		return err
	}
	r.Last, r.Term, r.LastTime, r.Committed = r.data.Last, r.data.Term, r.data.LastTime, r.data.Committed
	return r.compare()
}

// compare holds the members wanted against those that the data knows.
func (r *Recovery) compare() error {
	view := r.data.State.View()
	known := map[string]bool{}
	for _, s := range view.Servers {
		known[s.ID] = true
		if s.Voter {
			r.Voters = append(r.Voters, s.ID)
		}
	}
	kept := map[string]bool{}
	var ids []string
	for _, m := range r.Members {
		if !known[m.ID] {
			return refused(CodeUnknownNode, "node %s is not in the cluster, whose nodes are %s; nodes that are new join once it is recovered", m.ID, strings.Join(raftnet.Applied(view).IDs(), ", "))
		}
		kept[m.ID] = true
		ids = append(ids, m.ID)
	}
	if !kept[r.Node] {
		return refused(rpc.CodeInvalid, "%s is the data of node %s, which is not among the members named", r.Dir, r.Node)
	}
	for id := range known {
		if !kept[id] {
			r.Gone = append(r.Gone, id)
		}
	}
	slices.Sort(r.Gone)
	r.Group = lifecycle.NextGeneration(r.identity.ClusterID, ids)
	r.Digest, r.Topics = view.Digest().String(), view.Graph.Len()
	r.Routes, r.MEIDs = view.Routes.Loaded.Table.Len(), view.Routes.Loaded.MEIDs.Len()
	return nil
}

// members are the records of the nodes that are kept. This one begins anew, so
// that no other copy of its data passes for it.
func (r *Recovery) members(incarnation uint64) []fsm.Member {
	var all []fsm.Member
	for _, m := range r.Members {
		record, _ := r.data.State.View().Member(m.ID)
		record.ID, record.NonVoter = m.ID, false
		record.Addresses = maps.Clone(record.Addresses)
		if record.Addresses == nil {
			record.Addresses = map[string][]string{}
		}
		record.Addresses["peer"] = []string{m.Address}
		if m.ID == r.Node {
			record.Incarnation = incarnation
		}
		all = append(all, record)
	}
	slices.SortFunc(all, func(a, b fsm.Member) int { return strings.Compare(a.ID, b.ID) })
	return all
}

// Recover makes the node one of a group of the members alone, and returns the
// directory with the files as they were before. The first member keeps all that
// its log holds and is the only voter. Any other is emptied, as the logs of
// survivors may contradict each other: it gets the state from the first, and
// then its vote, as a node that joins does.
//
// Once begun it has to come to its end: until then the node does not start, and
// Recover may be tried again.
func (r *Recovery) Recover(now time.Time) (saved string, err error) {
	next := r.nextIdentity()
	return r.data.Recover(next, r.members(lifecycle.IncarnationOf(next)), now)
}

// nextIdentity is who the node is afterwards. One that joins keeps its
// incarnation, by which the first knows it.
func (r *Recovery) nextIdentity() logstore.Identity {
	if !r.Counts() {
		return logstore.Identity{ClusterID: r.Group, NodeID: r.Node, State: logstore.Joining, Incarnation: r.identity.Incarnation}
	}
	incarnation := max(lifecycle.NewIncarnation(r.Last), lifecycle.IncarnationOf(r.identity)+1)
	return logstore.Identity{ClusterID: r.Group, NodeID: r.Node, State: logstore.Member,
		Incarnation: strconv.FormatUint(incarnation, 10), VoteTerm: r.identity.VoteTerm, CommitIndex: r.Last}
}

// Skipped says what Skip did.
type Skipped struct {
	// Node is the node the data directory belongs to.
	Node string
	// Index is the entry.
	Index uint64
	// Copy is the file that holds what the entry said, "" where it was
	// skipped already.
	Copy string
}

// Skip has a node that does not run pass over one log entry, for good: the way
// out where an entry can't be applied and every node stops before it. What the
// entry said is replaced in the log by a change that changes nothing, so that
// nodes that enter later get that, too, and kept in a file beside it. It has
// to be done on every node of the cluster before any of them starts, or their
// states differ.
//
// Errors: *logstore.LockedError where the node runs, those of [Open], and in
// words where the entry is not there or may not be skipped. Nothing is changed
// then.
func Skip(dataDir string, index uint64) (Skipped, error) {
	s := Skipped{Index: index}
	id, err := logstore.ReadIdentity(dataDir)
	if err != nil {
		return s, fmt.Errorf("data directory %s: %w", dataDir, err)
	}
	s.Node = id.NodeID
	lock, err := logstore.Lock(dataDir)
	if err != nil {
		return s, err
	}
	s.Copy, err = recovery.Skip(dataDir, id.NodeID, index)
	return s, errors.Join(err, lock.Release())
}
