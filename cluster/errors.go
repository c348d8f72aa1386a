package cluster

import (
	"errors"
	"fmt"
	"io/fs"
	"syscall"

	"al.essio.dev/pkg/shellescape"

	"floe/cluster/internal/advice"
	"floe/cluster/internal/discovery"
	"floe/cluster/internal/lifecycle"
	"floe/cluster/internal/owner"
	"floe/cluster/internal/rpc"
	"floe/cluster/logstore"
	"floe/fsm"
)

// NoQuorum means that a request failed, and will never take effect, because no leader could be found.
type NoQuorum struct {
	// Voters is the number of voters. Reachable is how many of them responded, including this node.
	Voters, Reachable int
	// LastLeader is the id of the last known leader, or "".
	LastLeader string
	// Reason is an optional explanation.
	Reason string
	// Leader is the leader's id if the cluster has one, but this node cannot use it. Voters and Reachable are then 0.
	Leader string
}

// Error returns one human-readable line.
func (e *NoQuorum) Error() string {
	if e.Leader != "" {
		return "no quorum at this node: " + e.Reason
	}
	return "no quorum: " + e.detail()
}

func (e *NoQuorum) detail() string {
	if e.Voters == 0 && e.Reason != "" {
		return e.Reason
	}
	text := fmt.Sprintf("%d of %d voters reachable", e.Reachable, e.Voters)
	if e.Voters > 0 {
		text += fmt.Sprintf(", %d needed", e.Voters/2+1)
	}
	if e.LastLeader != "" {
		text += ", last leader " + e.LastLeader
	}
	if missing := e.Voters/2 + 1 - e.Reachable; e.Voters > 0 && missing > 0 {
		text += fmt.Sprintf("; start %d more, or see floe recover if they are permanently lost", missing)
	}
	switch {
	case e.Reason != "":
		text += "; " + e.Reason
	case e.Voters > 0 && 2*e.Reachable > e.Voters:
		text += "; an election is under way, try again"
	}
	return text
}

// Unknown means that a change was submitted to Raft and its outcome is unknown: it may have taken effect, or may yet.
// Unknown has no Unwrap method, because callers would mistake a cause such as [NoQuorum] for a definite failure.
type Unknown struct{ Cause error }

// Error returns one human-readable line.
func (e *Unknown) Error() string { return (*rpc.UnknownOutcome)(e).Error() }

// DuplicateID means that another member or process has this node's id.
type DuplicateID struct {
	// ID is the node id. Address is that of the other process, or "" if it is unknown.
	ID, Address string
	// Dir is the data directory of this process.
	Dir string
	// Detail describes the other member. It is usually a part of the error with which the leader refused the join.
	Detail string
	// Bound reports whether the data directory has already been in a cluster under this id, so that the id cannot be
	// changed. Such a directory is most likely a copy of the other member's.
	Bound bool
}

// Error names the node, the directory and the remedy.
func (e *DuplicateID) Error() string {
	member := e.Detail
	if e.Address != "" {
		member = " at " + e.Address + member
	}
	running, unresponsive := rpc.DuplicateStatus(e.Detail)
	if unresponsive {
		member += "; if that is this node and its data is elsewhere (another --data, an unmounted disk), " +
			"start it with that data"
	}
	remedy := "choose another --id"
	if e.Bound {
		remedy = "this directory is a copy of that member's, or an older one, and cannot take another id: " +
			advice.MoveAside + ", and start with another --id and --join"
	}
	if !e.Bound || !running {
		remedy += fmt.Sprintf(", or, if that member is permanently gone, "+
			"run `floe remove %s` on the cluster first", e.ID)
	}
	return fmt.Sprintf("node %q, data directory %s: the id belongs to a member%s; %s", e.ID, e.Dir, member, remedy)
}

// WrongID means that --id differs from the id in the data directory.
type WrongID struct{ Given, Stored, Dir string }

// Error names the node, the directory and the remedy.
func (e *WrongID) Error() string {
	return fmt.Sprintf("node %q, data directory %s: belongs to node %q; start without --id or with --id %[3]s, "+
		"or use another directory", e.Given, e.Dir, e.Stored)
}

// DamagedData means that a data directory is corrupt.
type DamagedData struct {
	// Node is the node's id, or "" if that cannot be read either.
	Node string
	// Dir is the data directory.
	Dir string
	// Cause names the file and the fault.
	Cause error
}

// Error names the node, the directory and the remedy.
func (e *DamagedData) Error() string {
	node, id := "", "ID"
	if e.Node != "" {
		node, id = fmt.Sprintf("node %q, ", e.Node), e.Node
	}
	return fmt.Sprintf("%sdata directory %s: %v; %s; otherwise keep a copy of it, and restore a backup",
		node, e.Dir, e.Cause, advice.Replace(id))
}

// Unwrap returns the cause.
func (e *DamagedData) Unwrap() error { return e.Cause }

// OlderData means that a data directory is an older copy: another node has seen this node with more data.
type OlderData struct {
	// ID is the node's id, and Dir its data directory.
	ID, Dir string
	// Witness is the id of the node that detected the problem, and Seen is the progress that it recorded for this node.
	Witness string
	Seen    logstore.Sight
	// Index and VoteTerm are the last index and the term of the last vote in the directory.
	Index, VoteTerm uint64
}

// Error names the node, the directory and the remedy.
func (e *OlderData) Error() string {
	what := fmt.Sprintf("its log ends at index %d, but node %s knows that it had index %d",
		e.Index, e.Witness, e.Seen.Index)
	if e.Seen.Index <= e.Index {
		what = fmt.Sprintf("it records no vote after term %d, but node %s knows that it voted in term %d",
			e.VoteTerm, e.Witness, e.Seen.VoteTerm)
	}
	return fmt.Sprintf("node %q, data directory %s: is an older copy: %s; %s", e.ID, e.Dir, what, advice.Replace(e.ID))
}

// OtherCluster means that this node's join list leads to another cluster.
type OtherCluster struct {
	// Node is this node's id, and Dir its data directory.
	Node, Dir string
	// Ours and Theirs are the cluster ids.
	Ours, Theirs string
	// Address is that of the node of the other cluster.
	Address string
}

// Error names both clusters and the remedy.
func (e *OtherCluster) Error() string {
	node := fmt.Sprintf("node %q, data directory %s: ", e.Node, e.Dir)
	if lifecycle.RecoveredFrom(e.Ours, e.Theirs) {
		return node + fmt.Sprintf("its cluster was recovered without it, as %s shows (group %s, this node is in %s); "+
			"nothing was changed. To join that, %s, and start with --join %s. %s",
			e.Address, e.Theirs, e.Ours, advice.MoveAside, shellescape.Quote(e.Address),
			advice.UndoRecovery("the old node with the newest state"))
	}
	if lifecycle.RecoveredApart(e.Ours, e.Theirs) {
		return node + fmt.Sprintf("it and the node at %s were recovered with different lists of members (groups %s and %s); "+
			"nothing was changed. %s", e.Address, e.Ours, e.Theirs, advice.RecoverTogether)
	}
	return node + fmt.Sprintf("belongs to cluster %s, but %s belongs to cluster %s; nothing was changed. "+
		"Use --join with members of its own cluster; if those have started without their data, stop them all and bring it back. "+
		"To join the other, first %s",
		e.Ours, e.Address, e.Theirs, advice.MoveAside)
}

// Refused means that an operation was refused and nothing was changed.
type Refused struct {
	// Code is one of the Code constants.
	Code string
	// Text is one human-readable line.
	Text string
	// Elsewhere reports whether the refusal applies to this node only, so that another node may accept the request.
	Elsewhere bool
}

// Error returns the text.
func (e *Refused) Error() string { return e.Text }

// ErrorCode returns the code, which the transport sends to a calling node.
func (e *Refused) ErrorCode() string { return e.Code }

// Is reports whether target is a *Refused with the same code.
func (e *Refused) Is(target error) bool {
	r, ok := target.(*Refused)
	return ok && r.Code == e.Code
}

// Codes of [Refused], which are also sent between nodes.
const (
	CodeDuplicate     = rpc.CodeDuplicate
	CodeOtherCluster  = rpc.CodeOtherCluster
	CodeVersion       = rpc.CodeVersion
	CodeAlready       = rpc.CodeAlready
	CodeUnknownNode   = rpc.CodeUnknownNode
	CodeQuorum        = rpc.CodeQuorum
	CodeLastNode      = rpc.CodeLastNode
	CodeNotVoter      = rpc.CodeNotVoter
	CodeLagging       = rpc.CodeLagging
	CodeUnchanged     = rpc.CodeUnchanged
	CodeNotMember     = rpc.CodeNotMember
	CodeUnknownMethod = rpc.CodeUnknownMethod
	CodeNoSpace       = rpc.CodeNoSpace
	CodeToken         = rpc.CodeToken
	CodeKeys          = rpc.CodeKeys
)

func refused(code, format string, args ...any) *Refused {
	return &Refused{Code: code, Text: fmt.Sprintf(format, args...)}
}

// Unreachable means that no floe node responded at an address. Nothing was changed.
type Unreachable struct {
	// Address is the host:port that was called.
	Address string
	// Cause is the error of the call.
	Cause error
}

// Error names the address, the cause and the remedy.
func (e *Unreachable) Error() string {
	remedy := "give the peer address (HOST:PORT) of a running member: floe members lists them"
	if rpc.Listening(e.Cause) && !rpc.WrongPort(e.Cause) {
		remedy = "if a node listens there, restart one of the two with matching flags, else " + remedy
	}
	return fmt.Sprintf("join through %s: %s; %s", e.Address, rpc.Explain(e.Cause), remedy)
}

// Unwrap returns the cause.
func (e *Unreachable) Unwrap() error { return e.Cause }

// joinError describes a failed call to the cluster to join: either a refusal or an *Unreachable.
func joinError(address string, err error) error {
	if errors.As(err, new(*rpc.Error)) {
		return fmt.Errorf("join through %s: %w", address, publicError(err))
	}
	return &Unreachable{Address: address, Cause: err}
}

// publicError converts the errors of package rpc, which cannot import this package, into *Refused and *Unknown.
// Exported methods pass the errors of internal packages through it.
func publicError(err error) error {
	switch e := err.(type) {
	case nil:
		return nil
	case *rpc.Error:
		if e.Code == rpc.CodeOutdated {
			return &fsm.Refusal{Kind: fsm.ErrOutdated, Detail: e.Text}
		}
		return &Refused{Code: e.Code, Text: e.Text}
	case *rpc.UnknownOutcome:
		return &Unknown{Cause: publicError(e.Cause)}
	}
	if inner, ok := errors.AsType[*rpc.Error](err); ok {
		return wrappedRefusal{err, publicError(inner)}
	}
	return err
}

// wrappedRefusal keeps an error's text and chain, and adds the public form of the refusal that it wraps.
type wrappedRefusal struct {
	error
	public error
}

func (e wrappedRefusal) Unwrap() []error { return []error{e.public, e.error} }

// fatalError converts an error that stops Run into its exported type. It handles the errors of package discovery, and
// passes all others to publicError.
func fatalError(self lifecycle.Process, err error) error {
	switch e := err.(type) {
	case *discovery.DuplicateIDError:
		return &DuplicateID{ID: self.ID, Dir: self.Dir, Address: e.Address, Detail: e.Detail, Bound: e.Bound}
	case *discovery.OtherClusterError:
		return &OtherCluster{Node: self.ID, Dir: self.Dir, Ours: e.Ours, Theirs: e.Theirs, Address: e.Address}
	case *discovery.OutdatedError:
		return &OlderData{
			ID: self.ID, Dir: self.Dir, Witness: e.Witness, Seen: e.Seen, Index: e.Index, VoteTerm: e.VoteTerm,
		}
	}
	return publicError(err)
}

// explainFull adds the remedy if err, from a start or a join, is caused by a full file system.
func explainFull(dir string, err error) error {
	if !errors.Is(err, syscall.ENOSPC) {
		return err
	}
	other := ""
	if id, _ := logstore.ReadIdentity(dir); id.State == "" || id.State == logstore.New { // the node has no data to lose
		other = ", or choose a directory on another file system with --data,"
	}
	return fmt.Errorf("%w; the file system of data directory %s is full: free some of it%s and start the node again",
		err, dir, other)
}

// explainCorrupt wraps err in a *DamagedData if it reports corruption.
func explainCorrupt(dir string, err error) error {
	if errors.Is(err, fs.ErrPermission) {
		return owner.Explain(dir, err)
	}
	if !errors.As(err, new(*logstore.CorruptError)) && !errors.As(err, new(*logstore.GapError)) {
		return err
	}
	id, _ := logstore.ReadIdentity(dir) // the id is optional, and identity.json may be the corrupt file
	return &DamagedData{Node: id.NodeID, Dir: dir, Cause: err}
}
