package http

import (
	"context"
	"net/http"
	"slices"

	"floe/fsm"
	"floe/routing"
	"floe/transport/http/api"
	"floe/transport/http/internal/apply"
	"floe/transport/http/internal/linktarget"
)

var (
	filesLimit = jsonLimit{bytes: apply.MaxRequest, items: 10_000}
	sliceLimit = jsonLimit{bytes: 8 * fsm.MaxSliceBytes, items: 10_000} // JSON takes up to six bytes for one
)

// applyService exports the configuration, and applies scripts, route files, Slice definitions and undo files.
type applyService struct {
	replica *replica
	routes  *routeService
	planner *planner
	grants  *grantService

	probeIceLink linktarget.Probe
}

// apply changes the graph to match a script, atomically.
func (s *applyService) apply(ctx context.Context, r *http.Request, req api.Apply) (api.Applied, error) {
	applied, err := s.applyFiles(ctx, r, api.ApplyFiles{
		Files: []api.File{{Name: "the script", Text: req.Script}}, Prune: req.Prune, AllowEmpty: req.AllowEmpty, Check: req.Check,
		AllowWidening: req.AllowWidening, AllowLoss: req.AllowLoss, Takeover: req.Takeover,
	})
	applied.Plan = "" // this request cannot name one
	return applied, err
}

func (s *applyService) applyFiles(ctx context.Context, r *http.Request, req api.ApplyFiles) (api.Applied, error) {
	if !req.Check || slices.ContainsFunc(req.Files, apply.IsUndoFile) { // the verdict on an undo file can reveal grants
		if err := infoOf(r).require(fsm.RoleOperate); err != nil {
			return api.Applied{}, err
		}
	}
	return s.engine(r).Apply(ctx, req, r.Header.Get(undoHeader))
}

func (s *applyService) engine(r *http.Request) apply.Engine {
	node := applyNode{s, requestState{s.replica, r}}
	return apply.Engine{State: node, Observer: node, Clusters: s.planner.clusters, ProbeIceLink: s.probeIceLink,
		RouteOptions: s.routeOptions, WireError: wireError, Transient: s.planner.transient}
}

func (s *applyService) showSlice(v *fsm.View, _ query) (api.Slice, error) {
	return apply.ShowSlice(v), nil
}

func (s *applyService) loadSlice(ctx context.Context, r *http.Request, req api.LoadSlice) (api.SliceChanged, error) {
	return s.engine(r).LoadSlice(ctx, req, r.Header.Get(undoHeader))
}

func (s *applyService) removeSlice(ctx context.Context, r *http.Request) (api.SliceChanged, error) {
	req := api.RemoveSlice{Check: queryOf(r).flag("check"), IfPlan: queryOf(r).Get("if_plan")}
	return s.engine(r).RemoveSlice(ctx, req, r.Header.Get(undoHeader))
}

func (s *applyService) routeOptions(v *fsm.View) routing.Options {
	return routing.Options{RefuseReserved: s.routes.refuseReserved, Program: appResolver(v)}
}

func (s *applyService) export(ctx context.Context, r *http.Request) (api.Export, error) {
	v, err := s.replica.view(ctx)
	if err != nil {
		return api.Export{}, err
	}
	return apply.Export(v, isAdministrator(r)), nil
}

func isAdministrator(r *http.Request) bool { return accessOf(r).Role.Includes(fsm.RoleCluster) }

// SliceFiles returns the files of Slice definitions for a request, with a prefix before their names.
func SliceFiles(stored *fsm.Slice, prefix string) []api.File { return apply.SliceFiles(stored, prefix) }

// ScriptSummary describes a valid graph script.
type ScriptSummary struct {
	// Topics and Links count the distinct topics and links that the script creates.
	Topics, Links int
	// Required lists the topics that the script links but does not create, and that must therefore exist. A topic of
	// another cluster is written CLUSTER/NAME.
	Required []string
	// Warnings name likely mistakes.
	Warnings []string
}

// CheckFiles validates files as far as that is possible without a cluster. It returns the errors that
// POST /v1/apply/files would.
func CheckFiles(req api.ApplyFiles) (ScriptSummary, error) {
	summary, err := apply.Check(req, wireError)
	return ScriptSummary(summary), err
}
