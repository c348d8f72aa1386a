// Package routeload loads route tables and MEID maps of any size into a cluster. An update that fits in one log entry
// is proposed as one command. A larger one is staged in parts and then committed by a final command, so other changes
// can run in between while readers still see it atomically. Any route change drops the staged parts, so the
// update is then proposed as one compressed command, if that is small enough. Start with [Loader.Load].
package routeload

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"

	"floe/fsm"
	"floe/routing"
)

// maxAttempts limits how often a large load is attempted when concurrent route changes invalidate it.
const maxAttempts = 5

// maxUnstaged is the size in bytes of the largest command that replaces a dropped load. Other changes wait while it is
// replicated, for about 1.4 s at 6 Mbit/s.
const maxUnstaged = 1 << 20

var errKeepsChanging = &fsm.Refusal{Kind: fsm.ErrNoLoad,
	Detail: "other changes of routes or MEIDs kept interrupting this large load; pause them, and load it again"}

// Cluster gives access to the replicated state. *cluster.Node implements it.
type Cluster interface {
	Propose(ctx context.Context, op fsm.Op, from string) (fsm.Result, error)
	Read(ctx context.Context) (*fsm.View, error)
}

// Loader loads routes into one cluster. It is safe for concurrent use. Large loads run one at a time.
type Loader struct {
	cluster Cluster
	slot    chan struct{}
}

// New returns a loader.
func New(cluster Cluster) *Loader { return &Loader{cluster: cluster, slot: make(chan struct{}, 1)} }

// Load applies an update atomically, if the condition holds. from identifies the requester for the history. Load
// returns the errors of Propose and Read. A *fsm.Refusal of kind [fsm.ErrRoutesChanged] means that the condition does
// not hold, and one of kind [fsm.ErrNoLoad] that concurrent route changes invalidated every attempt.
func (l *Loader) Load(ctx context.Context, u routing.Update, c fsm.Condition, from string) (fsm.Result, error) {
	if r, err := l.confirmUnchanged(ctx, u, c, from); !errors.Is(err, errDiffers) {
		return r, err
	}
	blocks := fsm.RouteBlocks(u)
	parts := fsm.RouteParts(blocks)
	if len(parts) == 1 {
		return l.cluster.Propose(ctx, fsm.ChangeRoutes{Blocks: parts[0], If: c}, from)
	}
	select {
	case l.slot <- struct{}{}:
		defer func() { <-l.slot }()
	case <-ctx.Done():
		return fsm.Result{}, ctx.Err()
	}
	stages := make([]fsm.StageRoutes, len(parts))
	for i, part := range parts {
		stages[i] = fsm.StageRoutes{Part: i, Blocks: part}
	}
	stages[0].MEIDs = fsm.MEIDsNamed(blocks)

	unstaged := fsm.ChangeRoutes{Blocks: blocks, If: c}
	for attempt := range maxAttempts {
		r, err := l.stageAndCommit(ctx, stages, c, from)
		if !errors.Is(err, fsm.ErrNoLoad) {
			return r, err
		}
		if attempt == 0 && l.fitsOneCommand(ctx, unstaged) {
			return l.cluster.Propose(ctx, unstaged, from)
		}
	}
	return fsm.Result{}, errKeepsChanging
}

// fitsOneCommand reports whether op is known to take at most maxUnstaged bytes in this cluster's log.
func (l *Loader) fitsOneCommand(ctx context.Context, op fsm.ChangeRoutes) bool {
	v, err := l.cluster.Read(ctx)
	if err != nil {
		return false
	}

	encoded, err := fsm.Command{Op: op}.EncodeFor(v.Version)
	return err == nil && len(encoded) <= maxUnstaged
}

func (l *Loader) stageAndCommit(ctx context.Context, stages []fsm.StageRoutes, c fsm.Condition, from string) (fsm.Result, error) {
	if err := l.checkCondition(ctx, c); err != nil {
		return fsm.Result{}, err
	}
	id := newID()
	for _, stage := range stages {
		stage.Load = id
		if _, err := l.cluster.Propose(ctx, stage, from); err != nil {
			return fsm.Result{}, stagingError(err)
		}
	}
	return l.cluster.Propose(ctx, fsm.CommitRoutes{Load: id, Parts: len(stages), If: c}, from)
}

// checkCondition tests the condition before staging, to avoid wasted work. The commit tests it again.
func (l *Loader) checkCondition(ctx context.Context, c fsm.Condition) error {
	v, err := l.cluster.Read(ctx)
	if err != nil {
		return err
	}
	return v.Routes.Check(c)
}

// stagingError wraps an error from proposing one part. Even if that part's outcome is unknown, the routes are
// unchanged, because the commit was never proposed.
func stagingError(err error) error {
	var refused *fsm.Refusal
	if errors.As(err, &refused) {
		return err
	}
	return &NotMade{Cause: err}
}

// NotMade means that a load was abandoned before its commit was proposed. It changed nothing and never will.
type NotMade struct{ Cause error }

// Error implements error.
func (e *NotMade) Error() string { return fmt.Sprintf("nothing was changed: %v", e.Cause) }

// Unwrap returns the cause.
func (e *NotMade) Unwrap() error { return e.Cause }

func newID() uint64 {
	var b [8]byte
	rand.Read(b[:]) // never fails
	return binary.BigEndian.Uint64(b[:])
}

// worthComparing is the minimum number of records and MEIDs for which an update is first compared with the current
// routes. Proposing a smaller update is cheaper than the read.
const worthComparing = 32

// errDiffers means that an update changes the routes and must be loaded.
var errDiffers = errors.New("the update changes the routes")

// confirmUnchanged proposes an empty command in place of an update that would change nothing. That command produces the
// same audit line and result as the update would. If the update changes something, it returns errDiffers.
func (l *Loader) confirmUnchanged(ctx context.Context, u routing.Update, c fsm.Condition, from string) (fsm.Result, error) {
	if !large(u) {
		return fsm.Result{}, errDiffers
	}
	v, err := l.cluster.Read(ctx)
	if err != nil {
		return fsm.Result{}, err
	}
	routes := v.Routes
	// Checking the last record first detects most real changes without applying the entire update.
	if routes.LoadedAt == 0 || routes.Check(c) != nil || changes(routes.Loaded, lastRecord(u)) || changes(routes.Loaded, u) {
		return fsm.Result{}, errDiffers
	}
	r, err := l.cluster.Propose(ctx, fsm.ChangeRoutes{If: fsm.AtVersion(routes.Version)}, from)
	if errors.Is(err, fsm.ErrRoutesChanged) {
		return fsm.Result{}, errDiffers
	}
	return r, err
}

func large(u routing.Update) bool {
	n := 0
	for _, b := range u.Blocks {
		for i := range b.Records {
			n += 1 + len(b.Records[i].MEIDs)
			if n >= worthComparing {
				return true
			}
		}
	}
	return false
}

// lastRecord returns an update that holds only u's last record, which no other record can override.
func lastRecord(u routing.Update) routing.Update {
	b := u.Blocks[len(u.Blocks)-1]
	if b.Kind == routing.FullTable {
		b.Kind = routing.TableDelta
	}
	b.Records = b.Records[max(0, len(b.Records)-1):]
	return routing.Update{Blocks: []routing.Block{b}}
}

// changes reports whether u changes s. An invalid update counts as a change, so that loading it reports the error.
func changes(s routing.State, u routing.Update) bool {
	_, changed, err := s.Apply(u)
	return err != nil || !changed.Empty()
}
