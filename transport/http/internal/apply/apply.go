package http

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"

	"floe/fsm"
	"floe/routing"
	"floe/topics"
	"floe/topics/subject"
	"floe/transport/federation"
	"floe/transport/http/api"
)

// applyAttempts limits the attempts of an apply or an import whose plan is invalidated by concurrent changes.
const applyAttempts = 5

var filesLimit = jsonLimit{routesLimit, 10_000}

// applyService exports the configuration, and applies scripts, route files and undo files.
type applyService struct {
	replica *replica
	routes  *routeService
	planner *planner
	grants  *grantService
}

// apply changes the graph to match a script, atomically.
func (s *applyService) apply(ctx context.Context, r *http.Request, req api.Apply) (api.Applied, error) {
	applied, err := s.applyFiles(ctx, r, api.ApplyFiles{
		Files: []api.File{{Name: "the script", Text: req.Script}}, Prune: req.Prune, AllowEmpty: req.AllowEmpty, Check: req.Check,
		AllowWidening: req.AllowWidening,
	})
	applied.Plan = "" // this request cannot name one
	return applied, err
}

func (s *applyService) applyFiles(ctx context.Context, r *http.Request, req api.ApplyFiles) (api.Applied, error) {
	if !req.Check || slices.ContainsFunc(req.Files, isUndoFile) { // the verdict on an undo file can reveal grants
		if err := infoOf(r).require(fsm.RoleOperate); err != nil {
			return api.Applied{}, err
		}
	}
	if err := checkApply(req); err != nil {
		return api.Applied{}, err
	}
	d, err := parseFiles(req.Files, func(text string) error {
		v, err := s.replica.Read(ctx)
		if err != nil {
			return err
		}
		return checkScriptSize(text, v.Graph)
	})
	if err != nil {
		return api.Applied{}, err
	}
	for range applyAttempts {
		p, err := s.plan(ctx, r, d, req)
		if err == nil && !req.Check {
			err = p.offerUndo(r, p.permissions)
		}
		if err != nil {
			return api.Applied{}, err
		}
		if req.Check {
			return p.out, nil
		}
		if err := s.commit(ctx, r, p); !isConflict(err) {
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
	if other := linesNotIn([]string{kindTopics, kindLinks}, req.Only); len(req.Match) > 0 && len(other) > 0 {
		return errorf(api.BadRequest, "a pattern selects topics and links, not %s", other[0])
	}
	for _, pattern := range req.Match {
		if !subject.ValidPattern(pattern) {
			return errorf(api.BadRequest, "%.100q is not %s", pattern, aPattern.expected)
		}
	}
	return nil
}

// peerTopics is implemented by a [Clusters] that can query a cluster before it is registered.
type peerTopics interface {
	TopicOf(ctx context.Context, peer fsm.Peer, topic string) (topics.Remote, error)
}

var _ peerTopics = (*federation.Federation)(nil)

func (s *applyService) plan(ctx context.Context, r *http.Request, d *desired, req api.ApplyFiles) (*applyPlan, error) {
	v, err := s.replica.readAll(ctx)
	if err != nil {
		return nil, err
	}
	p := &applyPlan{req: req, all: v, view: v.VisibleTo(permissionsIn(ctx)), permissions: permissionsIn(ctx),
		peers: map[string]fsm.Peer{}, destroyed: map[string]bool{}, pruned: map[string]int{},
		out: api.Applied{Changes: []api.Change{}, Index: v.Index, Applied: !req.Check, Warnings: slices.Clone(d.warnings)}}
	if isAdministrator(r) {
		p.requester = requester(r, s.grants.tls)
		p.census = func() *census { return s.grants.census(ctx, p.after) }
	}
	p.connected = sync.OnceValue(func() map[string]bool { return s.connectedTopics(ctx) })
	plans := *s.planner
	if accessOf(r).Role.Includes(fsm.RoleOperate) {
		p.recreated = p.recreatedTargets(ctx, plans.clusters, d)
	} else {
		plans.clusters = &assumedClusters{plan: p}
	}
	p.discover = func(name string, addresses []string) (fsm.Peer, error) {
		return plans.clusters.Discover(ctx, name, addresses)
	}
	found := map[[2]string]topics.Remote{}
	p.remote = func(cluster, name string) (to topics.Remote, err error) {
		to, known := found[[2]string{cluster, name}]
		switch early, ok := plans.clusters.(peerTopics); {
		case known:
		case ok && p.peers[cluster].ID != "":
			to, err = early.TopicOf(ctx, p.peers[cluster], name)
		default:
			to, err = remoteTopic(ctx, plans.clusters, cluster, name)
		}
		found[[2]string{cluster, name}] = to // an error ends the plan
		return to, err
	}
	if err := p.compare(d, s.routes.refuseReserved); err != nil {
		return nil, err
	}
	if err := p.verify(); err != nil {
		return nil, err
	}
	p.out.NeedsUndoFile = req.Check && len(p.undoOps(p.permissions)) > 0
	if err := p.report(plans.harm(ctx, p.all, p.after, "")); err != nil {
		return nil, err
	}
	return p, p.describe(ctx)
}

// commit proposes the steps of a plan.
func (s *applyService) commit(ctx context.Context, r *http.Request, p *applyPlan) error {
	var first uint64
	for i, op := range p.steps {
		result, err := s.propose(ctx, r, p, op)
		if err != nil && i > 0 {
			e := *wireError(withoutPart(err))
			e.Message = fmt.Sprintf("%d of %d steps were applied, and the same command finishes the rest; step %d failed: %s",
				i, len(p.steps), i+1, e.Message)
			return &e
		}
		if err != nil {
			return err
		}
		if p.out.Index = result.Index; i == 0 {
			first = result.Index
		}
	}
	if p.removes() && p.revertible && s.canRevert(ctx, first-1) {
		p.out.RevertTo = first - 1
	}
	if p.removes() && p.revertible && r.Header.Get(undoHeader) != "" {
		file, _ := encodeUndo(p.after, p.inverse(p.permissions)) // on an error, the revert remains
		p.out.Undo = string(file)
	}
	return nil
}

func (s *applyService) propose(ctx context.Context, r *http.Request, p *applyPlan, op fsm.Op) (fsm.Result, error) {
	routes, ok := op.(fsm.ChangeRoutes)
	if !ok {
		return s.replica.propose(ctx, r, op)
	}
	var unchanged fsm.Condition
	if p.req.IfPlan != "" { // a full table would also replace routes that the diff did not show
		now := s.replica.View().Routes
		if now.LoadedAt != p.all.Routes.LoadedAt {
			now = p.all.Routes
		}
		unchanged = fsm.AtVersion(now.Version)
	}
	result, err := s.routes.loader.Load(ctx, fsm.RouteUpdate(routes.Blocks), unchanged, source(r))
	noteProposed(ctx, result)
	p.out.Routes = &api.Loaded{Version: result.Version, Routes: result.Routes, MEIDs: result.MEIDs, Changed: true,
		Findings: []routing.Finding{}}
	return result, err
}

// canRevert reports whether the caller's revert to index would succeed now.
func (s *applyService) canRevert(ctx context.Context, index uint64) bool {
	v, err := s.replica.readAll(ctx)
	if err != nil {
		return false
	}
	batch, err := v.VisibleTo(permissionsIn(ctx)).RevertTo(index)
	if err != nil || len(batch.Ops) == 0 || v.Permits(permissionsIn(ctx), batch) != nil {
		return false
	}
	_, err = simulate(v, batch.Ops[1:])
	return err == nil
}

// isConflict reports whether a change was rejected because the state changed after it was planned.
func isConflict(err error) bool {
	refused, ok := errors.AsType[*fsm.Refusal](err)
	if !ok {
		return false
	}
	stale := slices.Contains(alreadyDone, refused.Kind) || refused.Kind == topics.ErrLinkExists || refused.Kind == fsm.ErrInUse
	return refused.Part > 0 && stale || refused.Kind == fsm.ErrRoutesChanged
}
