package cluster

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"

	"floe/cluster/datadir"
	"floe/cluster/internal/health"
	"floe/cluster/internal/lifecycle"
	"floe/cluster/internal/raftnet"
	"floe/cluster/internal/recovery"
	"floe/cluster/internal/rpc"
	"floe/cluster/internal/survivor"
	"floe/cluster/logstore"
	"floe/fsm"
)

// RecoveredMember is a node that a recovery keeps.
type RecoveredMember struct {
	// ID is the node's id.
	ID string `json:"id"`
	// Address is the host:port of its peer port.
	Address string `json:"address"`
}

// ParseMembers parses ID=HOST:PORT[,...], in which ids and addresses must be unique. The order matters; see
// [Recovery.Recover].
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

// Recovery describes what a stopped node's data can restore after the permanent loss of a majority. It holds the lock
// of the data directory until Close.
type Recovery struct {
	// Node is the node's id, Dir its data directory.
	Node string `json:"node"`
	Dir  string `json:"data"`
	// ClusterID is the cluster's UUID, which a recovery keeps. Group is the name by which nodes identify the recovered
	// cluster: the UUID with a generation number.
	ClusterID string `json:"cluster_id"`
	Group     string `json:"group"`
	// Voters are the ids of the voters at the end of the log.
	Voters []string `json:"voters"`
	// Members are the nodes that the recovery keeps, and Gone the ids of all others. Only the data of the first member
	// is used.
	Members []RecoveredMember `json:"members"`
	Gone    []string          `json:"gone"`
	// NonVoters are the ids of the members that stay non-voters. The first member always votes.
	NonVoters []string `json:"non_voters,omitempty"`
	// Last and Term identify the last log entry. LastTime is when its leader appended it (RFC 3339), or "" if it is
	// only in a snapshot. Committed is the last index known to be committed; later entries may never have been
	// acknowledged.
	Last      uint64 `json:"last_index"`
	Term      uint64 `json:"term"`
	LastTime  string `json:"last_time,omitempty"`
	Committed uint64 `json:"committed_index"`
	// Membership is the node's state before the recovery: member, joining, left or removed.
	Membership string `json:"membership"`
	// StateTime is the time of the last entry, or else of the last change in the history. It is zero if neither is known.
	StateTime time.Time `json:"state_time,omitzero"`
	// Digest and the counts describe the state with the complete log applied.
	Digest string `json:"digest"`
	Topics int    `json:"topics"`
	Routes int    `json:"routes"`
	MEIDs  int    `json:"meids"`
	// Apps names the RMR applications that get the routes of this state.
	Apps []string `json:"apps,omitempty"`
	// EndedApps names those that had ended, and get no routes at their former IP addresses.
	EndedApps []string `json:"ended_apps,omitempty"`
	// MissedWithdrawal is set if the node has heard of a withdrawal of access that its log lacks.
	MissedWithdrawal bool `json:"missed_withdrawal,omitempty"`

	// From is set when starting over. It is the directory with the files from before the earlier recovery, which the
	// fields above describe.
	From string `json:"from,omitempty"`

	startsOver bool
	lock       *logstore.DirLock
	log        hclog.Logger
	identity   logstore.Identity
	data       *recovery.Data
}

// OpenRecovery reads the data directory of a stopped node and describes a recovery with these members, which must
// include the node. It changes nothing. The caller may call Recover, and must call Close.
//
// Errors: *logstore.LockedError while the node runs, *[Refused], *[DamagedData], and others of logstore.
func OpenRecovery(dir string, members []RecoveredMember, log hclog.Logger) (*Recovery, error) {
	return openRecovery(&Recovery{Dir: dir, Members: members, log: log})
}

// ReopenRecovery is like [OpenRecovery], but starts over: if the node was recovered, it reads the files that were saved
// then. Its changes since that recovery are lost. Either all survivors start over, or none does.
func ReopenRecovery(dir string, members []RecoveredMember, log hclog.Logger) (*Recovery, error) {
	return openRecovery(&Recovery{Dir: dir, Members: members, log: log, startsOver: true})
}

func openRecovery(r *Recovery) (_ *Recovery, err error) {
	dir := r.Dir
	if r.log == nil {
		r.log = hclog.NewNullLogger()
	}
	if _, err := logstore.ReadIdentity(dir); errors.Is(err, fs.ErrNotExist) {
		return nil, refused(rpc.CodeInvalid, "%s holds no node data", dir)
	}
	if r.lock, err = logstore.Lock(dir); err != nil {
		return nil, err
	}
	if err := r.examine(); err != nil {
		return nil, errors.Join(explainCorrupt(dir, err), r.Close())
	}
	return r, nil
}

// Close releases the data directory.
func (r *Recovery) Close() error {
	if r.lock == nil {
		return nil
	}
	err := r.lock.Release()
	r.lock = nil
	return err
}

// Counts reports whether this node is the first of Members, whose data the recovered cluster continues with.
func (r *Recovery) Counts() bool { return r.Node == r.Members[0].ID }

// Search returns the search for a running cluster that this recovery would displace. The caller sets Caller and Node.
// The first survivor may already run again, so the others do not ask it.
func (r *Recovery) Search() Search {
	addresses := r.data.State.View().VoterAddresses()
	if !r.Counts() {
		addresses = slices.DeleteFunc(addresses, func(a string) bool { return a == r.Members[0].Address })
	}
	return Search{ClusterID: r.ClusterID, Addresses: addresses, Except: r.Group}
}

func (r *Recovery) examine() (err error) {
	if r.identity, err = logstore.ReadIdentity(r.Dir); err != nil {
		return err
	}
	if recovery.Recovered(r.Dir) {
		return refused(CodeAlready, "%s is recovered already; start the node", r.Dir)
	}
	current := r.identity.ClusterID
	if err := r.checkEarlier(); err != nil {
		return err
	}

	id, dir := r.identity, cmp.Or(r.From, r.Dir)
	r.Node, r.ClusterID = id.NodeID, lifecycle.ClusterUUID(id.ClusterID)
	r.Membership = string(id.State)
	noState := refused(CodeNotMember, "node %s holds no state of a cluster (it is %s); there is nothing to recover",
		id.NodeID, id.State)
	hasLog := slices.Contains(recovery.StateFiles(dir), datadir.Log)
	if id.State != logstore.Member && !hasLog {
		return noState
	}
	if r.data, err = recovery.Read(dir, id, r.log); err != nil {
		return err
	}
	if id.State == logstore.New || r.data.State.View().ClusterID == "" {
		return noState
	}
	r.Last, r.Term, r.LastTime, r.Committed = r.data.Last, r.data.Term, r.data.LastTime, r.data.Committed
	r.StateTime = r.stateTime()
	r.MissedWithdrawal = health.MissedWithdrawal(dir, id.ClusterID, r.Last)
	if err := r.checkMembers(); err != nil {
		return err
	}
	if r.Group == current { // a name must not stand for two histories
		return refused(CodeAlready, "%s has started over with these members already; start the node", r.Dir)
	}
	return nil
}

// checkEarlier considers the node's last recovery. To start over, it selects the files that were saved then. Otherwise it
// refuses to build on a recovery that a listed survivor has not joined, because that survivor has no state to recover.
func (r *Recovery) checkEarlier() error {
	earlier, err := survivor.Read(r.Dir, r.identity.ClusterID)
	if err != nil && r.startsOver {
		return err
	}
	if earlier == nil { // a lost record must not prevent a recovery
		return nil
	}

	if r.startsOver {
		return r.selectSaved(earlier)
	}

	const startOver = "To change the order or the members, add --start-over on every survivor (startOver=true in the Helm chart)"
	if !earlier.Settled && r.identity.State == logstore.Joining {
		return refused(CodeAlready, "%s is recovered already; start the node. %s", r.Dir, startOver)
	}
	if id := r.firstListed(earlier.Waiting); id != "" {
		return refused(CodeAlready, "%s is recovered already, and node %s has not joined since; run the same command "+
			"there if it still lacks that, and start both. %s", r.Dir, id, startOver)
	}
	return nil
}

// firstListed returns the first of Members that is among ids, or "".
func (r *Recovery) firstListed(ids []string) string {
	for _, m := range r.Members {
		if slices.Contains(ids, m.ID) {
			return m.ID
		}
	}
	return ""
}

// selectSaved makes the recovery read the files from before an earlier one. That one may have succeeded long ago, so the
// state of a former member, and of the member that is listed first, is not given up. The exception is a first member
// that still waits for a listed survivor: if that one has started over, it can join only after this one has too.
func (r *Recovery) selectSaved(earlier *survivor.Record) (err error) {
	if lifecycle.StateOf(r.identity).Idle() {
		return nil
	}
	waits := r.firstListed(earlier.Waiting) != "" && r.firstListed(earlier.Ahead) == ""
	if r.identity.State == logstore.Member && r.identity.NodeID == r.Members[0].ID && !waits {
		return refused(CodeAlready, "%s is recovered already, and is listed first, so starting over would lose its changes "+
			"since then; start the node, or list first the survivor that refuses to start. To recover from a new loss, "+
			"leave out --start-over", r.Dir)
	}

	r.From = filepath.Join(r.Dir, earlier.Saved)
	r.identity, err = logstore.ReadIdentity(r.From)
	if errors.Is(err, fs.ErrNotExist) {
		return refused(rpc.CodeInvalid, "cannot start over, because the files from before the last recovery are no longer "+
			"in %s; put them back, or leave this node out of --members, and let it join as a new node", r.From)
	}
	return err
}

func (r *Recovery) stateTime() time.Time {
	if appended, err := time.Parse(time.RFC3339, r.LastTime); err == nil {
		return appended
	}
	history := r.data.State.View().History
	changes, _ := history.After(history.Floor())
	for _, c := range slices.Backward(changes) {
		if c.Time != 0 {
			return time.Unix(0, c.Time).UTC()
		}
	}
	return time.Time{}
}

// checkMembers checks the requested members against the recovered state, and fills in the description.
func (r *Recovery) checkMembers() error {
	view := r.data.State.View()
	servers := raftnet.Applied(view)
	var kept []string
	for _, m := range r.Members {
		ownsState := m.ID == r.Node && r.Counts() // the state of a former member may no longer list it
		if !servers.Has(m.ID) && !ownsState {
			return refused(CodeUnknownNode, "node %s is not in the cluster, whose nodes are %s; "+
				"new nodes can join after the recovery; if %[1]s joined while this node was down, its data is newer: "+
				"recover there without this node, which can then join as a new node", m.ID, strings.Join(servers.IDs(), ", "))
		}
		kept = append(kept, m.ID)
	}
	if !slices.Contains(kept, r.Node) {
		return refused(rpc.CodeInvalid, "%s is the data of node %s, which is not in the member list", r.Dir, r.Node)
	}
	r.Voters = servers.Voters()
	for _, id := range kept[1:] {
		record, _ := view.Member(id)
		if record.NonVoter {
			r.NonVoters = append(r.NonVoters, id)
		}
	}
	for _, id := range kept {
		servers = servers.Without(id)
	}
	r.Gone = slices.Sorted(slices.Values(servers.IDs()))
	r.Group = lifecycle.NextGeneration(r.identity.ClusterID, kept)
	if r.identity.State == logstore.Removed && len(kept) == 1 { // several survivors must all compute the same name
		r.Group = lifecycle.NextGeneration(r.Group, kept) // outranks the recovery that displaced the node
	}
	if r.startsOver { // outranks the earlier recovery, and so displaces the nodes that have joined it
		r.Group = lifecycle.NextGeneration(r.Group, kept)
	}
	if !view.Distribution.Standby {
		r.Apps, r.EndedApps = view.SplitAppNames()
	}
	r.Digest, r.Topics = view.Digest().String(), view.Graph.Len()
	r.Routes, r.MEIDs = view.Routes.Loaded.Table.Len(), view.Routes.Loaded.MEIDs.Len()
	return nil
}

// members returns the records of the nodes that are kept. This node gets a new incarnation, so that a process started
// from an old copy of its data is not accepted in its place.
func (r *Recovery) members(incarnation uint64) []fsm.Member {
	var all []fsm.Member
	for _, m := range r.Members {
		record, _ := r.data.State.View().Member(m.ID)
		record.ID = m.ID
		record.NonVoter = slices.Contains(r.NonVoters, m.ID)
		record.Addresses = maps.Collect(maps.All(record.Addresses)) // a copy that is never nil
		record.Addresses["peer"] = []string{m.Address}
		if m.ID == r.Node {
			record.Incarnation = incarnation
		}
		all = append(all, record)
	}
	slices.SortFunc(all, func(a, b fsm.Member) int { return strings.Compare(a.ID, b.ID) })
	return all
}

// Recover makes the node part of a new generation of its cluster that consists of Members only. It returns the path of
// a backup of the data directory. The first member keeps its complete log and is the only voter. Any other member is
// emptied, because the survivors' logs may conflict; it then catches up like a joining node, and is promoted unless it
// is one of NonVoters. If its log was ahead of the first member's, [Node.Run] fails instead; see [DiscardNewer].
//
// If Recover is interrupted, the node refuses to start until it has been run again.
func (r *Recovery) Recover(now time.Time) (saved string, err error) {
	next := r.nextIdentity()
	var survivors []survivor.Member
	for _, m := range r.Members {
		survivors = append(survivors, survivor.Member(m))
	}
	return r.data.Recover(recovery.Plan{
		Dir: r.Dir, Next: next, Members: r.members(lifecycle.IncarnationOf(next)),
		Record: survivor.NewRecord(r.Group, r.Node, survivors, raftnet.Position{Term: r.Term, Index: r.Last}),
	}, now)
}

// nextIdentity returns the node's identity after the recovery. A node whose data is deleted keeps its incarnation,
// because the first member's records list it under that number.
func (r *Recovery) nextIdentity() logstore.Identity {
	if !r.Counts() {
		return logstore.Identity{
			ClusterID: r.Group, NodeID: r.Node, State: logstore.Joining, Incarnation: r.identity.Incarnation,
		}
	}
	incarnation := max(lifecycle.NewIncarnation(r.Last), lifecycle.IncarnationOf(r.identity)+1)
	return logstore.Identity{ClusterID: r.Group, NodeID: r.Node, State: logstore.Member,
		Incarnation: strconv.FormatUint(incarnation, 10), VoteTerm: r.identity.VoteTerm, CommitIndex: r.Last}
}

// Skipped is the result of [Skip].
type Skipped struct {
	// Node is the node the data directory belongs to.
	Node string
	// Index is the index of the skipped entry.
	Index uint64
	// Copy is the file with the entry's original data, or "" if the entry had already been skipped.
	Copy string
}

// Skip makes a stopped node permanently skip a log entry that halts every node. It saves the entry's data to a file and
// replaces it in the log with a no-op, which nodes that join later receive too. It must be run on every node before any
// of them starts, or their states will differ.
//
// Errors: *logstore.LockedError while the node runs, those of [Open], or a plain error if the entry does not exist or
// cannot be skipped. Nothing is changed then.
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
