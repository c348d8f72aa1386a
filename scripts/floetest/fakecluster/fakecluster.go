// Package fakecluster replaces cluster.Node in the unit tests of protocol adapters. It applies commands to a real
// fsm.State at once, without Raft. A test that needs more of a node's methods embeds [Cluster] and adds them.
package fakecluster

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"floe/fsm"
)

// Cluster is a cluster with a single replica. It is safe for concurrent use.
type Cluster struct {
	*fsm.State

	mu        sync.Mutex
	index     uint64
	err       error
	intercept func(fsm.Op) error
	proposals []Proposal
}

// Proposal holds the arguments of one call of Propose.
type Proposal struct {
	Op   fsm.Op
	From string
}

// New returns a cluster that applies commands to state.
func New(state *fsm.State) *Cluster { return &Cluster{State: state} }

// Fail makes Propose and Read return err, as a cluster without quorum does. Fail(nil) ends that.
func (c *Cluster) Fail(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.err = err
}

// Intercept makes Propose call f first, and fail if f does. f may call any method of c. Intercept(nil) removes it.
func (c *Cluster) Intercept(f func(fsm.Op) error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.intercept = f
}

// Proposals returns all calls of Propose so far, including those that failed.
func (c *Cluster) Proposals() []Proposal {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.proposals)
}

// Read returns the current state.
func (c *Cluster) Read(context.Context) (*fsm.View, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.err != nil {
		return nil, c.err
	}
	return c.View(), nil
}

// Propose records the call and commits op, unless ctx is done or Fail or Intercept prevents it.
func (c *Cluster) Propose(ctx context.Context, op fsm.Op, from string) (fsm.Result, error) {
	c.mu.Lock()
	c.proposals = append(c.proposals, Proposal{op, from})
	err, intercept := c.err, c.intercept
	c.mu.Unlock()
	if err == nil && intercept != nil {
		err = intercept(op)
	}
	if err == nil {
		err = ctx.Err()
	}
	if err != nil {
		return fsm.Result{}, err
	}

	return c.commit(fsm.Command{Op: op, Authority: c.View().AuthorityIn(ctx), Scope: fsm.ScopeIn(ctx)})
}

// ProposeEach proposes only the first of ops, as a real cluster may.
func (c *Cluster) ProposeEach(ctx context.Context, ops []fsm.Op, from string) ([]fsm.Result, []error) {
	result, err := c.Propose(ctx, ops[0], from)
	return []fsm.Result{result}, []error{err}
}

// RecordFailure does nothing, because there is no audit log.
func (*Cluster) RecordFailure(fsm.Op, string, time.Time, error) {}

// Commit applies op as if another node had proposed it: it is neither recorded nor affected by Fail and Intercept.
func (c *Cluster) Commit(op fsm.Op) (fsm.Result, error) { return c.commit(fsm.Command{Op: op}) }

// CommitRequest is like Commit for a request with that id, from which a new topic's id is derived.
func (c *Cluster) CommitRequest(id fsm.RequestID, op fsm.Op) (fsm.Result, error) {
	return c.commit(fsm.Command{Op: op, Request: id})
}

// CommitAt is like Commit, for a command that has a time.
func (c *Cluster) CommitAt(at time.Time, op fsm.Op) (fsm.Result, error) {
	return c.commit(fsm.Command{Op: op, Time: at.UnixNano()})
}

func (c *Cluster) commit(command fsm.Command) (fsm.Result, error) {
	data, err := command.Encode()
	if err != nil {
		return fsm.Result{}, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.index = max(c.index, c.View().Index) + 1
	result, ok := c.Apply(&raft.Log{Index: c.index, Data: data}).(fsm.Result)
	if !ok {
		return fsm.Result{}, errors.New("the state machine has halted")
	}
	return result, result.Err()
}

// Skip leaves out the next n log indexes, as Raft's own entries do.
func (c *Cluster) Skip(n uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.index = max(c.index, c.View().Index) + n
}

// Alive reports every node as alive.
func (*Cluster) Alive(string) bool { return true }

// ID returns "n1".
func (*Cluster) ID() string { return "n1" }

// LeaderID returns the node's own id.
func (c *Cluster) LeaderID() string { return c.ID() }

// Call fails, because no other node runs.
func (*Cluster) Call(context.Context, string, string, []byte) ([]byte, error) {
	return nil, errors.New("no other node runs")
}

// Handle does nothing, because no other node calls.
func (*Cluster) Handle(string, func(context.Context, string, []byte) ([]byte, error)) {}

// Impaired returns nil.
func (*Cluster) Impaired() error { return nil }

// AwaitImpaired returns nil.
func (*Cluster) AwaitImpaired(context.Context) error { return nil }
