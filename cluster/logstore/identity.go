package logstore

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"

	"floe/cluster/datadir"
	"floe/cluster/internal/advice"
)

// Phase is a node's membership state.
type Phase string

// The phases of a node. Raft data is meaningful only for a Member or a Joining node.
const (
	New     Phase = "new"     // created, but not yet in a cluster
	Joining Phase = "joining" // has asked to join a cluster
	Member  Phase = "member"  // has appeared in the cluster's configuration
	Left    Phase = "left"    // left voluntarily
	Removed Phase = "removed" // removed by another node
)

func (p Phase) valid() bool {
	switch p {
	case New, Joining, Member, Left, Removed:
		return true
	}
	return false
}

// Identity identifies a node. It is stored in identity.json, separately from the log, so that each can be checked
// against the other.
type Identity struct {
	// ClusterID is the cluster's UUID, or "" before the node has a cluster.
	ClusterID string `json:"cluster_id"`
	// NodeID is the node's permanent name.
	NodeID string `json:"node_id"`
	// Incarnation is unique to one membership: a node that rejoins gets a new one.
	Incarnation string `json:"incarnation"`
	// State is the node's membership state.
	State Phase `json:"state"`
	// PromisedTo is a fixed marker while the node bootstraps a cluster, and otherwise "". See package lifecycle.
	PromisedTo string `json:"promised_to,omitempty"`
	// VoteTerm is a term in which this node voted, not necessarily the latest, or 0. See Config.OnVote.
	VoteTerm uint64 `json:"vote_term,omitempty"`
	// CommitIndex is an index known to be committed, or 0. The log or a snapshot must reach it.
	CommitIndex uint64 `json:"commit_index,omitempty"`
	// Checksum is filled in by WriteIdentity.
	Checksum string `json:"checksum"`
}

func (id *Identity) checksumField() *string { return &id.Checksum }

func (id Identity) owner() string {
	return id.ClusterID + "/" + id.NodeID + "/" + id.Incarnation
}

// ReadIdentity reads identity.json in dir. It returns fs.ErrNotExist if the file is missing, and a *CorruptError if it
// is invalid.
func ReadIdentity(dir string) (Identity, error) {
	path := filepath.Join(dir, datadir.Identity)
	var id Identity
	if err := readChecksummed(path, &id); err != nil {
		return Identity{}, err
	}
	if err := id.check(); err != nil {
		return Identity{}, &CorruptError{File: path, Err: err}
	}
	return id, nil
}

// WriteIdentity atomically and durably replaces identity.json in dir.
func WriteIdentity(dir string, id Identity) error {
	if err := id.check(); err != nil {
		return fmt.Errorf("identity: %w", err)
	}
	return writeChecksummed(filepath.Join(dir, datadir.Identity), &id)
}

func (id Identity) check() error {
	switch {
	case id.NodeID == "":
		return errors.New("no node id")
	case id.Incarnation == "":
		return errors.New("no incarnation")
	case !id.State.valid():
		return fmt.Errorf("unknown state %q", id.State)
	case id.State == Member && id.ClusterID == "":
		return errors.New("state is member, but there is no cluster id")
	}
	return nil
}

// History summarizes the log and snapshots, for comparison with an Identity.
type History struct {
	// Last is the last index of the log, 0 for an empty one.
	Last uint64
	// Snapshot is the index of the newest readable snapshot, 0 for none.
	Snapshot uint64
	// VoteTerm is the term of the last vote in the stable store.
	VoteTerm uint64
	// Owner is the value that SetOwner wrote, or "".
	Owner string
}

// node returns the node id in Owner, or "" if there is none.
func (h History) node() string {
	parts := strings.Split(h.Owner, "/")
	if len(parts) != 3 {
		return ""
	}
	return parts[1]
}

// ForeignDataError means that the identity, log and snapshots in a data directory do not belong together. A node that
// started with them could vote twice or lose entries that it acknowledged.
type ForeignDataError struct {
	// Node is the id of the node, or "" if unknown.
	Node string
	// Dir is the data directory.
	Dir string
	// Reason describes the mismatch.
	Reason string
	// Missing is true if the identity file is missing, so that restoring it would fix the problem.
	Missing bool
}

func (e *ForeignDataError) Error() string {
	node, id, restore := "", "ID", ""
	if e.Node != "" {
		node, id = fmt.Sprintf("node %q, ", e.Node), e.Node
	}
	if e.Missing {
		restore = "put the missing file back, or "
	}
	return fmt.Sprintf("%sdata directory %s: %s; %s%s", node, e.Dir, e.Reason, restore, advice.Replace(id))
}

// CheckHistory checks that a node may start as id with the data in dir. It returns a *ForeignDataError if the directory
// was emptied, is outdated, was partly copied, or belongs to another node. identityErr is the error from ReadIdentity.
func CheckHistory(dir string, id Identity, identityErr error, h History) error {
	if errors.Is(identityErr, fs.ErrNotExist) {
		if h == (History{}) {
			return nil
		}
		reason := "there is raft data but no " + datadir.Identity
		return &ForeignDataError{Node: h.node(), Dir: dir, Reason: reason, Missing: true}
	}
	if identityErr != nil {
		return identityErr
	}
	if reason := id.mismatch(h); reason != "" {
		return &ForeignDataError{Node: id.NodeID, Dir: dir, Reason: reason}
	}
	return nil
}

// mismatch describes how id and h contradict each other, or returns "" if they agree.
func (id Identity) mismatch(h History) string {
	lastIndex := max(h.Last, h.Snapshot)
	switch {
	case h.Owner != "" && h.Owner != id.owner():
		return fmt.Sprintf("the raft data belongs to %s, the identity is %s", h.Owner, id.owner())
	case id.State == Member && lastIndex == 0:
		return "it is a member of a cluster, but its raft log and snapshots are empty"
	case lastIndex < id.CommitIndex:
		return fmt.Sprintf("its raft log and snapshots end at index %d, but index %d was committed",
			lastIndex, id.CommitIndex)
	case h.VoteTerm < id.VoteTerm:
		return fmt.Sprintf("its raft data records no vote after term %d, but it voted in term %d",
			h.VoteTerm, id.VoteTerm)
	}
	return ""
}
