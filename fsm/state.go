// Package fsm is floe's replicated state machine: the commands that change the state, the code that applies them, and
// the read-only [View] that the other packages read.
//
// Raft applies committed entries to a [State]. Applying a command is a pure function of the command and the state: it
// uses no clock, randomness or map iteration order. The proposer chooses times, ids and random values and puts them in
// the [Command]. After each batch of entries, State publishes a new View. Views are immutable, so forwarding needs no
// lock and taking a snapshot is cheap. [State.Wait] blocks until a given index is applied.
//
// A command is an envelope around an [Op], and each kind of op has its own type. An op that is newer than the cluster
// version is never proposed, so old members do not see kinds that they cannot decode. If a command still cannot be
// decoded, it is never skipped: the State halts at that index, reports the [Halt], and keeps serving its last View.
//
// Start reading at state.go and view.go. table.go lists the ops, features.go lists the cluster versions, and DESIGN.md
// has the invariants.
package fsm

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"floe/topics"
)

// Config configures a [State]. The zero value is valid.
type Config struct {
	// Log receives errors that need an operator's attention. If it is nil, nothing is logged.
	Log hclog.Logger
	// OnHalt is called once, from Raft's goroutine, when the state halts.
	OnHalt func(*Halt)
	// BeforePublish is called with each new view before any reader can see it, from the goroutine that changes the
	// state. The first call, with the empty view, comes from New.
	BeforePublish func(next *View)
}

// State is the replicated state machine. It implements raft.BatchingFSM and raft.ConfigurationStore. Raft calls Apply,
// Snapshot and Restore from one goroutine; all other methods are safe for concurrent use.
type State struct {
	config   Config
	log      hclog.Logger
	requests *requestLog
	view     atomic.Pointer[View]
	changed  atomic.Pointer[chan struct{}]
	halt     atomic.Pointer[Halt]
}

// Halt is the error that describes where and why a State stopped applying entries.
type Halt struct {
	// Index is the entry that could not be applied.
	Index uint64
	// Cause is the decoding error or the panic.
	Cause error
}

// Error returns the index, the cause and how to recover.
func (h *Halt) Error() string {
	return fmt.Sprintf("entry %d could not be applied: %v; this node serves the state before it. Upgrade floe, or: floe recover --skip %d",
		h.Index, h.Cause, h.Index)
}

// Unwrap returns the cause.
func (h *Halt) Unwrap() error { return h.Cause }

// New returns an empty state.
func New(config Config) *State {
	log := config.Log
	if log == nil {
		log = hclog.NewNullLogger()
	}
	s := &State{config: config, log: log}
	s.reset()
	return s
}

func (s *State) reset() {
	s.requests = newRequestLog()
	s.publish(&View{Graph: topics.New("IceStorm")})
}

// Reset empties the state so that the node can join another cluster. No Raft instance may be using it.
func (s *State) Reset() {
	s.halt.Store(nil)
	s.reset()
}

// View returns the current state.
func (s *State) View() *View { return s.view.Load() }

// Changed returns a channel that is closed when the view next changes. Call it before View, so that no change is
// missed.
func (s *State) Changed() <-chan struct{} { return *s.changed.Load() }

// Halted returns where and why the state stopped applying entries, or nil if it has not stopped.
func (s *State) Halted() *Halt { return s.halt.Load() }

// Wait blocks until the view has reached index, and returns it. It returns an error if ctx is done or the state halts
// first.
func (s *State) Wait(ctx context.Context, index uint64) (*View, error) {
	for {
		changed := s.Changed()
		if v := s.View(); v.Index >= index {
			return v, nil
		}
		if h := s.Halted(); h != nil {
			return nil, h
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// publish makes v the current view and wakes all waiters.
func (s *State) publish(v *View) {
	if s.config.BeforePublish != nil {
		s.config.BeforePublish(v)
	}
	s.view.Store(v)
	next := make(chan struct{})
	if old := s.changed.Swap(&next); old != nil {
		close(*old)
	}
}

// Apply applies one entry; see [State.ApplyBatch].
func (s *State) Apply(l *raft.Log) any { return s.ApplyBatch([]*raft.Log{l})[0] }

// ApplyBatch applies entries in order and then publishes one view. Each response is a [Result] or, once the state has
// halted, a *[Halt].
func (s *State) ApplyBatch(logs []*raft.Log) []any {
	responses := make([]any, len(logs))
	d := &draft{View: *s.View()}
	for i, l := range logs {
		responses[i] = s.applyEntry(d, l)
	}
	v := d.View
	s.publish(&v)
	return responses
}

func (s *State) applyEntry(d *draft, l *raft.Log) any {
	if h := s.Halted(); h != nil {
		return h
	}
	if l.Type == raft.LogConfiguration {
		d.View = d.withServers(servers(raft.DecodeConfiguration(l.Data)), l.Index)
		return nil
	}
	c, err := DecodeCommand(l.Data)
	if err != nil {
		return s.stop(l.Index, err)
	}
	result, err := s.applyCommand(d, c, l.Index)
	if err != nil {
		return s.stop(l.Index, err)
	}
	d.Index = l.Index
	return result
}

// applyCommand applies one command to the draft. It returns an error only if the op panics.
func (s *State) applyCommand(d *draft, c Command, index uint64) (result Result, err error) {
	if r, known := s.requests.lookup(c, d.Version, index); known {
		return r, nil
	}
	if outdated := d.CheckAuthor(c.Authority, c.Author); outdated != nil {
		result = Result{Index: index, Refused: refusal(outdated)}
		if c.Author != nil { // it may have its access back when a late copy arrives
			s.requests.remember(c.Request, keep(result, d.Version))
		}
		return result, nil
	}
	at := index + d.Shift
	d.Routes.loads, d.restore = pruneLoads(d.Routes.loads, at), d.restore.unexpired(at)
	work := &draft{View: d.View, at: at, nextTopic: firstTopicID(c.Request, d.Version)}
	_, result, err = work.try(c.Op)
	if err != nil {
		return Result{}, err
	}
	if result.Refused == nil {
		if exceeded := c.Scope.Check(c.Op, &d.View, &work.View); exceeded != nil {
			result = Result{Refused: refusal(exceeded)}
		}
	}

	result.Index = index
	if result.Refused == nil {
		work.UserChanges = d.UserChanges
		if changesUserData(c.Op) {
			work.UserChanges++
			if c.Automatic && d.Version >= Version7 {
				work.automaticChanges++
			}
		}
		work.Access = accessAfter(&d.View, &work.View, c.Op, index)
		work.noteAccessChange(&d.View, c)
		work.addToHistory(&d.View, c, index)
		d.View = work.View
	}
	s.requests.remember(c.Request, keep(result, d.Version))
	return result, nil
}

// try applies op to the draft. A refusal is returned in the result, with the original view. A panic is returned as err.
func (d *draft) try(op Op) (next View, result Result, err error) {
	v := d.View
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("kind %d: panic: %v", op.Kind(), p)
		}
	}()
	if err := v.Supports(op); err != nil {
		return v, Result{Refused: refusal(err)}, nil
	}
	if v.ClusterID == "" && op.Kind().spec().content { // Init would discard the change when it replaces the graph
		return v, Result{Refused: &Refusal{Kind: ErrUnnamed}}, nil
	}
	result, refused := op.apply(d)
	if refused == nil {
		refused = cmp.Or(d.checkGroupsStayDurable(&v), d.followLatestPolicies(&v))
	}
	if refused != nil {
		return v, Result{Refused: refusal(refused)}, nil
	}
	return d.View, result, nil
}

// Try returns the result that op would have on v, without changing anything. The leader tries each command before
// appending it, so that a command that panics never reaches the log. For a part of a load, Try checks that the part is
// acceptable and in sequence, but does not process it.
func (v *View) Try(op Op) (Result, error) {
	_, result, err := (&draft{View: *v, at: v.Index + 1 + v.Shift, dryRun: true}).try(op)
	return result, err
}

// stop halts the state at an index.
func (s *State) stop(index uint64, cause error) *Halt {
	h := &Halt{Index: index, Cause: cause}
	s.halt.Store(h)
	s.log.Error("stopped applying", "index", index, "cause", cause)
	if s.config.OnHalt != nil {
		s.config.OnHalt(h)
	}
	return h
}

// StoreConfiguration records a Raft configuration. Raft calls it for entries that it does not pass to ApplyBatch.
func (s *State) StoreConfiguration(index uint64, c raft.Configuration) {
	v := s.View().withServers(servers(c), index)
	s.publish(&v)
}

func servers(c raft.Configuration) []Server {
	out := make([]Server, 0, len(c.Servers))
	for _, srv := range c.Servers {
		out = append(out, Server{ID: string(srv.ID), Voter: srv.Suffrage == raft.Voter})
	}
	slices.SortFunc(out, func(a, b Server) int { return strings.Compare(a.ID, b.ID) })
	return out
}

var errHalted = errors.New("cannot snapshot a halted state")
