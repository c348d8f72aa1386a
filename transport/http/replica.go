package http

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"floe/cluster/wake"
	"floe/fsm"
	"floe/topics/access"
	"floe/transport/http/api"
	"floe/transport/http/internal/apply"
	"floe/transport/standing"
)

const (
	// defaultTimeout applies to requests without a Floe-Timeout header.
	defaultTimeout = 5 * time.Second
	// timeoutMargin is how long before the client's timeout the server gives up.
	timeoutMargin = 100 * time.Millisecond
)

// replica gives handlers access to the replicated state. It adds what a request needs beyond [Cluster]: stale reads,
// the headers that let a client read its own changes, and the limits of the caller's grant. View returns the complete
// state, so a handler that calls it must apply the grant itself.
type replica struct {
	Cluster
	node      localNode
	standing  standing.Source
	importing func() bool // may be nil
	behind    func(ctx context.Context, index uint64) []string
	visible   fsm.TopicCounter

	// See announceStop.
	stopping    atomic.Bool
	lastPublish atomic.Pointer[time.Time]
}

// localNode is the part of [Nodes] that describes this node.
type localNode interface {
	ID() string
	Ready() error
	ContactAge() time.Duration
}

// respond runs call within the request's timeout and sends its result.
func (p *replica) respond(w http.ResponseWriter, r *http.Request, call func(context.Context) (any, error)) error {
	ctx, cancel := context.WithTimeout(r.Context(), requestTimeout(r))
	defer cancel()
	setWriteTimeout(w, requestTimeout(r)+bodyTimeout)
	ctx, err := p.pinStaleView(ctx, w, r)
	if err != nil {
		return err
	}
	var proposed uint64
	before := p.View().Index
	v, err := call(context.WithValue(ctx, proposedKey{}, &proposed))
	if undo, needed := err.(*apply.UndoNeeded); needed {
		writeUndo(w, undo)
		return nil
	}
	if err != nil {
		return err
	}
	if r.Method != http.MethodGet {
		w.Header().Set(indexHeader, strconv.FormatUint(max(proposed, p.View().Index), 10))
		p.nameNodesBehind(ctx, w, before, proposed)
	}
	if t, ok := v.(textResponse); ok {
		t.write(w)
	} else {
		writeJSON(w, http.StatusOK, v)
	}
	return nil
}

// behindHeader lists the nodes that have not applied a change that took access away.
const behindHeader = "Floe-Behind"

// nameNodesBehind sets behindHeader if access narrowed while a request was changing it. began and
// proposed are the indexes at its start and of its last proposal.
func (p *replica) nameNodesBehind(ctx context.Context, w http.ResponseWriter, began, proposed uint64) {
	narrowed := p.View().Access.Narrowed
	if narrowed <= began || proposed == 0 || !infoIn(ctx).changesAccess.Load() {
		return
	}
	if nodes := p.behind(ctx, min(narrowed, proposed)); len(nodes) > 0 {
		w.Header().Set(behindHeader, strings.Join(nodes, ","))
	}
}

// changesAccess reports whether op, which may be nil, changes tokens, grants or revocations.
func changesAccess(op fsm.Op) bool {
	switch op := op.(type) {
	case fsm.Batch:
		return slices.ContainsFunc(op.Ops, changesAccess)
	case fsm.SetToken, fsm.RenewToken, fsm.RetireSecrets, fsm.DropToken, fsm.SetGrant, fsm.DropGrant, fsm.ChangeAccess,
		fsm.SetAccessDefault, fsm.RevokeCertificate, fsm.CommitRestore:
		return true
	}
	return false
}

// timeoutHeader holds the client's timeout in milliseconds.
const timeoutHeader = "Floe-Timeout"

// requestTimeout returns how long the server may work on r. It ignores a malformed header.
func requestTimeout(r *http.Request) time.Duration {
	ms, err := strconv.ParseInt(r.Header.Get(timeoutHeader), 10, 32)
	if err != nil {
		return defaultTimeout
	}
	d := time.Duration(ms) * time.Millisecond
	return max(d-timeoutMargin, d/2)
}

// stale reports whether r asks for a read from the local replica. r must have passed checkQuery.
func stale(r *http.Request) bool { return queryOf(r).flag("stale") }

// staleViewKey is the context key of the View that a stale read uses. Pinning the View ensures that the body reflects
// exactly the index in the response headers.
type staleViewKey struct{}

// indexHeader holds an applied index in a response, and the minimum applied index in a stale read request. A client
// that copies it from the response to a change into a stale read is guaranteed to see that change.
const indexHeader = "Floe-Index"

// pinStaleView prepares a stale read: it waits until the local replica reaches the index that the client requires, and
// stores that View in the returned context. For other requests it returns ctx unchanged.
func (p *replica) pinStaleView(ctx context.Context, w http.ResponseWriter, r *http.Request) (context.Context, error) {
	if !stale(r) {
		return ctx, nil
	}
	index, _ := strconv.ParseUint(r.Header.Get(indexHeader), 10, 64) // passed checkHeaders; 0 if absent
	for {
		changed := p.Changed()
		v := p.View()
		if err := infoIn(ctx).authorize(); err != nil { // the caller may have lost access during the wait
			return nil, err
		}
		if v.Index >= index {
			p.setHeaders(w, v)
			return context.WithValue(ctx, staleViewKey{}, v), nil
		}
		if !wake.On(ctx, changed) {
			return nil, errorf(api.Timeout, "the local replica of node %s is at index %d, but the request needs %d",
				p.node.ID(), v.Index, index)
		}
	}
}

// setHeaders reports how current the local replica is.
func (p *replica) setHeaders(w http.ResponseWriter, v *fsm.View) {
	w.Header().Set("Floe-Node", p.node.ID())
	w.Header().Set(indexHeader, strconv.FormatUint(v.Index, 10))
	age := -1.0
	if a := p.node.ContactAge(); a >= 0 {
		age = a.Seconds()
	}
	w.Header().Set("Floe-Age", strconv.FormatFloat(age, 'f', 3, 64))
}

// view returns the View pinned for a stale read, or else performs a linearizable read.
func (p *replica) view(ctx context.Context) (*fsm.View, error) {
	if v, ok := ctx.Value(staleViewKey{}).(*fsm.View); ok {
		return v.VisibleTo(permissionsIn(ctx)), cmp.Or(p.checkLocalRead(ctx), p.requireState(v))
	}
	return p.Read(ctx)
}

// requireState refuses a view from before a cluster's first command, which a client would take for an empty cluster.
func (p *replica) requireState(v *fsm.View) error {
	if v.ClusterID == "" {
		return errorf(api.NotReady, "node %s is in no cluster yet, so it has no state to read", p.node.ID())
	}
	return nil
}

// Read performs a linearizable read, and returns the part of the state that the caller may see.
func (p *replica) Read(ctx context.Context) (*fsm.View, error) {
	v, err := p.readAll(ctx)
	if err != nil {
		return nil, err
	}
	return v.VisibleTo(permissionsIn(ctx)), nil
}

// readAll is like Read, but returns the complete state. The read may bring a revocation that the replica had missed, so
// it authorizes the request again.
func (p *replica) readAll(ctx context.Context) (*fsm.View, error) {
	if err := p.check(standing.Read); err != nil {
		return nil, err
	}
	v, err := p.Cluster.Read(ctx)
	if info := infoIn(ctx); err == nil && !info.changed.Load() {
		err = info.authorize()
	}
	return v, err
}

// changeFrom is change for proposals that start with op. It logs a failure that the group has not seen, other than the
// denial of a grant, which has its own line.
func (p *replica) changeFrom(ctx context.Context, op fsm.Op, from string, submit func(context.Context) error) (bool, error) {
	begun := time.Now()
	submitted, err := p.change(ctx, op, submit)
	if !submitted && !errors.As(err, new(*access.Denial)) {
		p.RecordFailure(op, from, begun, err)
	}
	return submitted, err
}

// Propose submits op if the caller's grant permits it.
func (p *replica) Propose(ctx context.Context, op fsm.Op, from string) (result fsm.Result, err error) {
	_, err = p.changeFrom(ctx, op, from, func(ctx context.Context) (err error) {
		result, err = p.Cluster.Propose(ctx, op, from)
		return err
	})
	return result, err
}

// proposedKey is the context key of the index of the request's latest proposal. That index may be ahead of the local
// replica if the change was forwarded through another node.
type proposedKey struct{}

// propose submits op on behalf of r's client.
func (p *replica) propose(ctx context.Context, r *http.Request, op fsm.Op) (fsm.Result, error) {
	result, err := p.Propose(ctx, op, source(r))
	noteProposed(ctx, result)
	return result, err
}

func noteProposed(ctx context.Context, result fsm.Result) {
	if index, ok := ctx.Value(proposedKey{}).(*uint64); ok {
		*index = max(*index, result.Index)
	}
}

// proposeEach submits ops in order until one fails, and returns the outcomes of the first few, at least one if there are
// any. The other ops have no effect.
func (p *replica) proposeEach(ctx context.Context, r *http.Request, ops []fsm.Op) ([]fsm.Result, []error) {
	if len(ops) == 0 {
		return nil, nil
	}
	var results []fsm.Result
	var errs []error
	submitted, err := p.changeFrom(ctx, ops[0], source(r), func(ctx context.Context) error {
		v, permitted := p.View(), 1
		for permitted < len(ops) && v.Permits(permissionsIn(ctx), ops[permitted]) == nil {
			permitted++
		}
		results, errs = p.Cluster.ProposeEach(ctx, ops[:permitted], source(r))
		return errs[0]
	})
	if !submitted {
		return []fsm.Result{{}}, []error{err}
	}
	if last := len(errs) - 1; last > 0 && errors.Is(errs[last], fsm.ErrOutdated) { // the caller submits it again
		results, errs = results[:last], errs[:last]
	}
	for _, result := range results {
		noteProposed(ctx, result)
	}
	return results, errs
}
