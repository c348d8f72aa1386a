package apply

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"floe/fsm"
	"floe/routing"
	"floe/topics"
	"floe/topics/access"
	"floe/topics/subject"
	"floe/transport/http/api"
	"floe/transport/http/internal/linktarget"
)

// Attempts limits the attempts of an apply or an import whose plan is invalidated by concurrent changes.
const Attempts = 5

// MaxRequest is the size in bytes of the largest request with files. An undo file must fit in one.
const MaxRequest = 128 << 20

// Apply makes the state match the files, or only reports the changes if req.Check is set. The handler must have checked
// the caller's role. For receipt, see [UndoNeeded].
func (e Engine) Apply(ctx context.Context, req api.ApplyFiles, receipt string) (api.Applied, error) {
	if err := checkApply(req); err != nil {
		return api.Applied{}, err
	}
	d, err := parseFiles(req.Files, e.WireError, func(text string) error {
		v, caller, err := e.State.Read(ctx)
		if err != nil {
			return err
		}
		return checkScriptSize(text, v.VisibleTo(caller.Permissions).Graph)
	})
	if err != nil {
		return api.Applied{}, err
	}
	for attempt := 1; attempt <= Attempts; attempt++ {
		p, err := e.plan(ctx, d, req)
		if err == nil && !req.Check {
			err = p.OfferUndo(receipt, p.permissions)
		}
		if err != nil {
			return api.Applied{}, err
		}
		if req.Check {
			return p.out, nil
		}
		if attempt < Attempts { // busy clients must not prevent the change
			p.requireUnchangedGraph()
		}
		err = e.commit(ctx, p, receipt != "")
		if !IsConflict(err) {
			return p.out, err
		}
	}
	return api.Applied{}, errorf(api.Changed, "the graph kept changing concurrently; nothing was changed, try again")
}

func checkApply(req api.ApplyFiles) error {
	if len(req.Files) == 0 {
		return errorf(api.BadRequest, "there is no file to apply")
	}
	if !req.Prune && len(req.Only)+len(req.Match) > 0 {
		return errorf(api.BadRequest, `"only" and "match" need "prune"`)
	}
	if unknown := linesNotIn(pruneKinds, req.Only); len(unknown) > 0 {
		return errorf(api.BadRequest, "cannot prune %.100q; the kinds are %s", unknown[0], strings.Join(pruneKinds, ", "))
	}
	if other := linesNotIn(matchedKinds, req.Only); len(req.Match) > 0 && len(other) > 0 {
		return errorf(api.BadRequest, "a pattern selects topics, links and groups, not %s", other[0])
	}
	for _, pattern := range req.Match {
		if !subject.ValidPattern(pattern) {
			return errorf(api.BadRequest, "%.100q is not a pattern such as orders.* or plant.>", pattern)
		}
	}
	return nil
}

func (e Engine) plan(ctx context.Context, d *desired, req api.ApplyFiles) (*applyPlan, error) {
	v, caller, err := e.State.Read(ctx)
	if err != nil {
		return nil, err
	}
	p := &applyPlan{req: req, all: v, view: v.VisibleTo(caller.Permissions), permissions: caller.Permissions,
		peers: map[string]fsm.Peer{}, destroyed: map[string]bool{}, pruned: map[string]int{},
		out: api.Applied{Changes: []api.Change{}, Index: v.Index, Applied: !req.Check, Warnings: slices.Clone(d.warnings)}}
	p.requester = caller.Administrator
	p.grantChecker = func() func(access.Grant) []string { return e.Observer.GrantChecker(ctx, p.after) }
	p.connected = sync.OnceValue(func() Subscribed { return e.Observer.Subscribed(ctx) })
	discover, probe := e.Clusters.Discover, skipSilent(e.ProbeIceLink)
	if caller.MayContact {
		p.recreated = p.recreatedTargets(ctx, e.Clusters, d)
		p.remote = p.targetFinder(d, func(cluster, topic string) (topics.Remote, error) {
			if peer := p.peers[cluster]; peer.ID != "" {
				return e.Clusters.TopicOf(ctx, peer, topic)
			}
			return linktarget.Remote(ctx, e.Clusters, p.permissions, cluster, topic)
		})
	} else {
		assumed := &assumedClusters{plan: p} // takes one call at a time, so nothing is looked up ahead
		discover, probe = assumed.Discover, assumed.probe
		p.remote = p.targetFinder(&desired{}, func(cluster, topic string) (topics.Remote, error) {
			return linktarget.Remote(ctx, assumed, p.permissions, cluster, topic)
		})
	}
	p.linkIdentity = func(l linktarget.ClusterLink) (topics.Identity, error) { return l.Identity(ctx, v, probe) }
	p.discover = func(name string, addresses []string) (fsm.Peer, error) { return discover(ctx, name, addresses) }
	if err := p.compare(d, e.RouteOptions); err != nil {
		return nil, err
	}
	if err := e.Transient.Check(fsm.Batch{Ops: slices.Concat(p.groups...)}); err != nil { // before the first of several steps
		return nil, err
	}
	if err := p.verify(ctx); err != nil {
		return nil, err
	}
	p.out.NeedsUndoFile = req.Check && len(p.undoOps(p.permissions)) > 0
	if err := p.report(ctx, e.Observer, d); err != nil {
		return nil, err
	}
	return p, p.describe(ctx)
}

// commit proposes the steps of a plan.
func (e Engine) commit(ctx context.Context, p *applyPlan, savesUndo bool) error {
	var first uint64
	for i, op := range p.steps {
		result, err := e.propose(ctx, p, op)
		if err != nil && i > 0 {
			failure := *e.WireError(withoutPart(err))
			failure.Message = fmt.Sprintf("%d of %d steps were applied, and the same command finishes the rest; step %d failed: %s",
				i, len(p.steps), i+1, failure.Message)
			return &failure
		}
		if err != nil {
			return err
		}
		p.out.Index = result.Index
		if i == 0 {
			first = result.Index
		}
	}
	if p.removesOrReplaces() && p.revertible && e.canRevert(ctx, first-1) {
		p.out.RevertTo = first - 1
	}
	if p.removesOrReplaces() && p.revertible && savesUndo {
		file, _ := encodeUndo(p.after, p.inverse(p.permissions)) // on an error, the revert remains
		p.out.Undo = string(file)
	}
	return nil
}

func (e Engine) propose(ctx context.Context, p *applyPlan, op fsm.Op) (fsm.Result, error) {
	routes, ok := op.(fsm.ChangeRoutes)
	if !ok {
		return p.imports.Propose(ctx, e.State, op)
	}
	var unchanged fsm.Condition
	if p.req.IfPlan != "" { // a full table would also replace routes that the diff did not show
		now := e.State.View().Routes
		if now.LoadedAt != p.all.Routes.LoadedAt {
			now = p.all.Routes
		}
		unchanged = fsm.AtVersion(now.Version)
	}
	result, err := e.State.LoadRoutes(ctx, fsm.RouteUpdate(routes.Blocks), unchanged)
	p.out.Routes = &api.Loaded{Version: result.Version, Routes: result.Routes, MEIDs: result.MEIDs, Changed: true,
		Findings: []routing.Finding{}}
	return result, err
}

// canRevert reports whether the caller's revert to index would succeed now.
func (e Engine) canRevert(ctx context.Context, index uint64) bool {
	v, caller, err := e.State.Read(ctx)
	if err != nil {
		return false
	}
	batch, err := v.VisibleTo(caller.Permissions).RevertTo(index)
	if err != nil || len(batch.Ops) == 0 || v.Permits(caller.Permissions, batch) != nil {
		return false
	}
	_, err = Simulate(v, batch.Ops[1:])
	return err == nil
}

// IsConflict reports whether a change was rejected because the state changed after it was planned.
func IsConflict(err error) bool {
	refused, ok := errors.AsType[*fsm.Refusal](err)
	if !ok {
		return false
	}
	stale := slices.Contains(alreadyDone, refused.Kind) || refused.Kind == topics.ErrLinkExists || refused.Kind == fsm.ErrInUse
	stale = stale || refused.Kind == fsm.ErrChanged // see requireUnchangedGraph
	stale = stale || refused.Kind == fsm.ErrRoutes  // a listener that another client has removed
	return refused.Part > 0 && stale || refused.Kind == fsm.ErrRoutesChanged
}

func errorf(kind api.Kind, format string, args ...any) error {
	return &api.Error{Kind: kind, Message: fmt.Sprintf(format, args...)}
}
