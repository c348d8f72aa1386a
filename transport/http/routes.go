package http

import (
	"context"
	"net/http"
	"strconv"
	"strings"

	"floe/fsm"
	"floe/routing"
	"floe/transport/http/api"
	"floe/transport/http/internal/apply"
	"floe/transport/http/internal/diff"
	"floe/transport/http/internal/explain"
	"floe/transport/internal/appaddr"
	"floe/transport/internal/httpguard"
	"floe/transport/routeload"
)

// routeService serves the route table and the MEID map.
type routeService struct {
	replica        *replica
	loader         *routeload.Loader
	apps           Apps
	refuseReserved bool
}

// show returns the route table and the MEID map as a route file that can be loaded again.
func (s *routeService) show(v *fsm.View, q query) (textResponse, error) {
	shown := v.Routes.State()
	if q.flag("loaded") {
		shown = v.Routes.Loaded
	}
	version := strconv.FormatUint(v.Routes.Version, 10)
	return textResponse{shown.AppendText(nil), map[string]string{"Floe-Routes-Version": version}}, nil
}

// parse parses the request body as a route file.
func (s *routeService) parse(r *http.Request) (*routing.Parsed, error) {
	var body strings.Builder
	if err := httpguard.Read(&body, r, routesLimit); err != nil {
		return nil, bodyError(err)
	}
	v := s.replica.View()
	return routing.Parse(body.String(), routing.Options{
		RefuseReserved: s.refuseReserved, LeaveOut: queryOf(r).flag("leave_out"), Program: appResolver(v),
		Topic: func(name string) bool { return v.Graph.Topic(name) != nil },
	}), nil
}

// appResolver returns a function that maps an endpoint to the name of the application behind it. An application is
// reachable under its name, and under its name's port on each host of its control addresses. The newest one at an address wins.
func appResolver(v *fsm.View) func(endpoint string) string {
	if len(v.Apps) == 0 {
		return nil
	}
	at := map[string]string{}
	for _, a := range appaddr.OldestFirst(v.Apps) {
		for _, endpoint := range appaddr.Endpoints(a) {
			if endpoint != a.Endpoint() || a.Name == endpoint { // of several replicas, only the newest has their name
				at[endpoint] = a.Name
			}
		}
	}
	return func(endpoint string) string { return at[endpoint] }
}

// parseValid is like parse, but fails if the file has errors.
func (s *routeService) parseValid(r *http.Request) (*routing.Parsed, error) {
	p, err := s.parse(r)
	if err != nil {
		return nil, err
	}
	return p, p.Err()
}

func (s *routeService) load(ctx context.Context, r *http.Request) (api.Loaded, error) {
	p, err := s.parseValid(r)
	if err != nil {
		return api.Loaded{}, err
	}
	result, err := s.change(ctx, r, p.Update)
	if err != nil {
		return api.Loaded{}, err
	}
	return api.Loaded{
		Version: result.Version, Routes: result.Routes, MEIDs: result.MEIDs,
		Changed: result.Version == result.Index+s.replica.View().Shift, Findings: nonNil(p.Findings),
		Warning: apply.OverriddenWarning(s.replica.View(), p.Update),
	}, nil
}

// change loads an update, after the client has saved an undo file if it needs one.
func (s *routeService) change(ctx context.Context, r *http.Request, u routing.Update) (fsm.Result, error) {
	if r.Header.Get(undoHeader) != "" {
		if err := s.replica.offerUndo(ctx, r, fsm.ChangeRoutes{Blocks: fsm.RouteBlocks(u), If: condition(r)}); err != nil {
			return fsm.Result{}, err
		}
	}
	return s.loader.Load(ctx, u, condition(r), source(r))
}

// condition returns the request's if_version precondition.
func condition(r *http.Request) fsm.Condition {
	version, err := strconv.ParseUint(queryOf(r).Get("if_version"), 10, 64) // fails only if absent
	return fsm.Condition{Given: err == nil, Version: version}
}

// check validates a route file without loading it.
func (s *routeService) check(_ context.Context, r *http.Request) (api.Checked, error) {
	p, err := s.parse(r)
	if err != nil {
		return api.Checked{}, err
	}
	checked := api.Checked{Findings: nonNil(p.Findings)}
	if p.Err() != nil {
		return checked, nil
	}
	if v := s.replica.View(); v.ClusterID != "" {
		if _, err := apply.Simulate(v, []fsm.Op{fsm.ChangeRoutes{Blocks: fsm.RouteBlocks(p.Update)}}); err != nil {
			return api.Checked{}, err
		}
	}
	made, _, err := routing.State{}.Apply(p.Update)
	if err != nil {
		return api.Checked{}, &fsm.Refusal{Kind: fsm.ErrRoutes, Detail: err.Error()}
	}
	checked.OK, checked.Routes, checked.MEIDs = true, made.Table.Len(), made.MEIDs.Len()
	checked.Warning = apply.OverriddenWarning(s.replica.View(), p.Update)
	return checked, nil
}

// diff returns the changes that loading a route file would make.
func (s *routeService) diff(ctx context.Context, r *http.Request) (api.RoutesDiff, error) {
	p, err := s.parseValid(r)
	if err != nil {
		return api.RoutesDiff{}, err
	}
	v, err := s.replica.view(ctx)
	if err != nil {
		return api.RoutesDiff{}, err
	}
	tried, err := apply.Simulate(v, []fsm.Op{fsm.ChangeRoutes{Blocks: fsm.RouteBlocks(p.Update)}})
	if err != nil {
		return api.RoutesDiff{}, err
	}

	changes := diff.Routes(v, tried.After())
	changes.Warning = apply.OverriddenWarning(v, p.Update)
	return changes, nil
}

func (s *routeService) lookup(ctx context.Context, v *fsm.View, q query) (api.RouteFound, error) {
	messages := explain.Messages{Apps: s.apps}
	return messages.Lookup(ctx, v, routeQuery(q), q.Get("sender")), nil
}

func routeQuery(q query) routing.Query {
	req := routing.Query{MType: *q.number("mtype"), SubID: routing.AnySubID, MEID: q.Get("meid")}
	if subid := q.number("subid"); subid != nil {
		req.SubID = *subid
	}
	return req
}

// listMEIDs returns a single MEID, or a sorted list that can be filtered by owner and prefix.
func (s *routeService) listMEIDs(v *fsm.View, q query) (any, error) {
	meids := v.Routes.State().MEIDs
	if q.Has("meid") {
		return oneMEID(meids, q.Get("meid"))
	}
	limit := q.count("limit", meids.Len())
	out := make([]api.MEID, 0, min(limit, meids.Len()))
	var only *string
	if q.Has("owner") {
		only = new(q.Get("owner"))
	}
	for meid, owner := range meids.First(limit, q.Get("prefix"), only) {
		out = append(out, api.MEID{MEID: meid, Owner: owner})
	}
	return out, nil
}

func oneMEID(meids *routing.MEIDMap, meid string) (any, error) {
	owner, known := meids.Owner(meid)
	if !known {
		return nil, unknownMEID(meids, meid)
	}
	return api.MEID{MEID: meid, Owner: owner}, nil
}

// unknownMEID returns an error that suggests similar MEIDs, because users often zero-pad differently than the RAN.
func unknownMEID(meids *routing.MEIDMap, meid string) error {
	if err := routing.CheckMEID(meid); err != nil {
		return errorf(api.NoSuchMEID, "%v", err)
	}
	message := "MEID " + strconv.Quote(meid) + " has no owner"
	if near := meids.Near(meid); len(near) > 0 {
		message += "; spelled almost like it: " + strings.Join(near, ", ")
	}
	return errorf(api.NoSuchMEID, "%s", message)
}

func (s *routeService) setMEIDs(ctx context.Context, r *http.Request, req api.SetMEIDs) (api.MEIDsChanged, error) {
	return s.changeMEIDs(ctx, r, routing.Record{Verb: routing.Assign, Owner: req.Owner, MEIDs: req.MEIDs})
}

// deleteMEIDs ignores unknown MEIDs.
func (s *routeService) deleteMEIDs(ctx context.Context, r *http.Request, req api.DeleteMEIDs) (api.MEIDsChanged, error) {
	return s.changeMEIDs(ctx, r, routing.Record{Verb: routing.Release, MEIDs: req.MEIDs})
}

func (s *routeService) changeMEIDs(ctx context.Context, r *http.Request, record routing.Record) (api.MEIDsChanged, error) {
	if len(record.MEIDs) == 0 {
		return api.MEIDsChanged{}, errorf(api.BadRequest, "the field \"meids\" names no MEID")
	}
	if err := record.Check(); err != nil {
		return api.MEIDsChanged{}, errorf(api.BadRequest, "%v", err)
	}
	u := routing.Update{Blocks: []routing.Block{{Kind: routing.MapUpdate, Records: []routing.Record{record}}}}
	result, err := s.change(ctx, r, u)
	if err != nil {
		return api.MEIDsChanged{}, err
	}
	return api.MEIDsChanged{Version: result.Version, Changed: result.Count, Warning: apply.OverriddenWarning(s.replica.View(), u)}, nil
}

func (s *routeService) listTypes(v *fsm.View, _ query) ([]api.MessageType, error) {
	var all []api.MessageType
	for _, t := range v.Routes.Facts.Config().NamedTypes() {
		all = append(all, api.MessageType{MType: t.Number, Name: t.Name})
	}
	return all, nil
}
