// Package lifecycle holds a node's identity and the state machine of its life, from the first start until it leaves its
// cluster or is removed. Start reading at [Machine]; ../../DESIGN.md has the diagram.
package lifecycle

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"floe/cluster/logstore"
	"floe/cluster/wake"
)

// State is a stage in the life of a node. All states but Leaving are stored in identity.json and survive a crash.
type State string

const (
	New           State = "new"           // has never been accepted by a cluster
	Bootstrapping State = "bootstrapping" // is creating a cluster
	Joining       State = "joining"       // was accepted, but does not see itself in the configuration yet
	Member        State = "member"        // is in the configuration, as a voter or a non-voter
	Leaving       State = "leaving"       // is a member that has requested its own removal
	Left          State = "left"          // left at its own request, or is about to replace its data
	Removed       State = "removed"       // has learned that it was removed
)

// RunsRaft reports whether a node in this state takes part in a cluster.
func (s State) RunsRaft() bool { return s != New && !s.Idle() }

// IsMember reports whether the node has completed its join, and has neither left nor been removed.
func (s State) IsMember() bool { return s == Member || s == Leaving }

// Idle reports whether the node has left or was removed.
func (s State) Idle() bool { return s == Left || s == Removed }

// bootstrapMark is the stored value of Identity.PromisedTo in the state Bootstrapping.
const bootstrapMark = "founding"

// StateOf returns the state that a stored identity encodes.
func StateOf(id logstore.Identity) State {
	if id.State == logstore.Joining && id.PromisedTo == bootstrapMark {
		return Bootstrapping
	}
	return State(id.State)
}

// ErrTransition is returned for a transition that the current state does not allow.
var ErrTransition = errors.New("invalid lifecycle transition")

// Process holds the settings and facts that are constant while a node's process runs.
type Process struct {
	ID      string
	Nonce   string // distinguishes processes that claim the same ID
	Address string // the advertised host:port of the peer port
	Dir     string // the data directory
	Started time.Time

	Election    time.Duration // the configured election timeout
	PollTimeout time.Duration // how long to wait for the response to a hello
	Log         hclog.Logger
}

// Machine is the state machine of a node's life, with one method for each transition. It is the only writer of
// identity.json and is safe for concurrent use.
type Machine struct {
	// Changed fires when something changes that the node reports about itself. Other parts of the node fire it too.
	Changed wake.Broadcast
	// OnCondition is cluster.Config.OnCondition, and may be nil.
	OnCondition func()

	dir       string
	writing   sync.Mutex // serializes writers; readers take no lock, because a write may hang on the disk
	identity  atomic.Pointer[logstore.Identity]
	leaving   atomic.Bool
	mayRejoin atomic.Bool
	fatal     chan error
}

// NewMachine starts in the state of a stored identity. rejoin is the initial value of [Machine.MayRejoin].
func NewMachine(dir string, stored logstore.Identity, rejoin bool) *Machine {
	m := &Machine{dir: dir, fatal: make(chan error, 1)}
	m.Reload(stored)
	m.mayRejoin.Store(rejoin)
	return m
}

// Reload replaces the identity with one that was read from the data directory again.
func (m *Machine) Reload(stored logstore.Identity) { m.identity.Store(&stored) }

// Identity returns the content of identity.json. It never waits for the disk.
func (m *Machine) Identity() logstore.Identity { return *m.identity.Load() }

// Cluster returns the name by which nodes identify their cluster (see [ClusterUUID]), or "" for a new node.
func (m *Machine) Cluster() string { return m.identity.Load().ClusterID }

// Incarnation returns the number that distinguishes this node from earlier and later members with the same id.
func (m *Machine) Incarnation() uint64 { return IncarnationOf(m.Identity()) }

// State returns the current state.
func (m *Machine) State() State {
	s := StateOf(m.Identity())
	if s == Member && m.leaving.Load() {
		return Leaving
	}
	return s
}

// MayRejoin reports whether a node that has left or was removed joins its former cluster again automatically
// (--rejoin). It turns false once a leader has confirmed this process as a member, or the process has been accepted by
// a cluster or has tried to leave. Otherwise a running node would rejoin right after an operator removed it.
func (m *Machine) MayRejoin() bool { return m.mayRejoin.Load() }

// Confirm records that a leader has confirmed this process as a member, which clears MayRejoin.
func (m *Machine) Confirm() {
	m.mayRejoin.Store(false)
	m.ConditionChanged()
}

// ConditionChanged calls OnCondition. Other parts of the node call it too.
func (m *Machine) ConditionChanged() {
	if m.OnCondition != nil {
		m.OnCondition()
	}
}

// Bootstrap moves from New to Bootstrapping, as the first node of a cluster.
func (m *Machine) Bootstrap(cluster string) error {
	return m.transition(Bootstrapping, []State{New}, func(id *logstore.Identity) {
		id.ClusterID, id.State, id.Incarnation, id.PromisedTo = cluster, logstore.Joining, "1", bootstrapMark
	})
}

// Detach moves from any state but New to Left, and clears the stored vote term and commit index. A node in the state
// Left can start without Raft data, so the caller may then delete that data. A new node stays new.
func (m *Machine) Detach() error {
	return m.update(func(id *logstore.Identity) error {
		if id.State != logstore.New {
			id.State, id.VoteTerm, id.CommitIndex = logstore.Left, 0, 0
		}
		return nil
	})
}

// Accept moves from New or Left to Joining, as the given incarnation. The caller has deleted the old Raft data.
func (m *Machine) Accept(cluster string, incarnation uint64) error {
	defer m.Confirm() // no earlier: a node that is Left and may not rejoin hands over its backlogs
	return m.transition(Joining, []State{New, Left}, func(id *logstore.Identity) {
		*id = logstore.Identity{
			ClusterID: cluster, NodeID: id.NodeID, State: logstore.Joining,
			Incarnation: strconv.FormatUint(incarnation, 10),
		}
	})
}

// Abandon moves from Joining to Left, so that another cluster can accept the node.
func (m *Machine) Abandon() error {
	return m.transition(Left, []State{Joining}, func(id *logstore.Identity) { id.State = logstore.Left })
}

// Admit moves from Bootstrapping or Joining to Member, once the state at index lists the node.
func (m *Machine) Admit(index uint64) error {
	return m.transition(Member, []State{Bootstrapping, Joining}, func(id *logstore.Identity) {
		id.State, id.PromisedTo, id.CommitIndex = logstore.Member, "", index
	})
}

// BeginLeave moves from Member to Leaving. The returned function moves back, unless Leave has been called.
func (m *Machine) BeginLeave() (end func(), err error) {
	if s := m.State(); !s.IsMember() {
		return nil, fmt.Errorf("%w from %s to %s", ErrTransition, s, Leaving)
	}
	m.mayRejoin.Store(false)
	m.leaving.Store(true)
	return func() { m.leaving.Store(false) }, nil
}

// Leave moves from Leaving to Left, once the leader has removed the node. A concurrent leave or removal may have
// changed the state in the meantime.
func (m *Machine) Leave() error {
	return m.transition(Left, []State{Leaving, Member, Left, Removed}, func(id *logstore.Identity) {
		id.State = logstore.Left
	})
}

// Remove moves from Member or Leaving to Removed.
func (m *Machine) Remove() error {
	return m.transition(Removed, []State{Member, Leaving}, func(id *logstore.Identity) { id.State = logstore.Removed })
}

// RecordVote stores the term of a vote, so that the node cannot vote twice even if its log is emptied.
func (m *Machine) RecordVote(term uint64) error {
	return m.update(func(id *logstore.Identity) error {
		id.VoteTerm = term
		return nil
	})
}

// RecordCommit stores a member's applied index, so that the next start detects an older copy of the log.
func (m *Machine) RecordCommit(index uint64) error {
	return m.update(func(id *logstore.Identity) error {
		if id.State == logstore.Member {
			id.CommitIndex = max(id.CommitIndex, index)
		}
		return nil
	})
}

// Fail reports an error that must stop the process. It does not block, and drops err if another error is pending.
func (m *Machine) Fail(err error) {
	select {
	case m.fatal <- err:
	default:
	}
}

// Failed delivers the error that was passed to Fail.
func (m *Machine) Failed() <-chan error { return m.fatal }

func (m *Machine) transition(to State, from []State, change func(*logstore.Identity)) error {
	return m.update(func(id *logstore.Identity) error {
		if s := m.State(); !slices.Contains(from, s) {
			return fmt.Errorf("%w from %s to %s", ErrTransition, s, to)
		}
		change(id)
		return nil
	})
}

// update changes the identity on disk, then in memory.
func (m *Machine) update(change func(*logstore.Identity) error) error {
	m.writing.Lock()
	defer m.writing.Unlock()
	next := m.Identity()
	if err := change(&next); err != nil || next == m.Identity() {
		return err
	}
	if err := logstore.WriteIdentity(m.dir, next); err != nil {
		return fmt.Errorf("identity: %w", err)
	}
	m.identity.Store(&next)
	m.ConditionChanged()
	return nil
}
