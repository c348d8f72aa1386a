package http

import (
	"context"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"floe/fsm"
	"floe/routing"
	"floe/transport/http/api"
)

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

// unknownMEID returns an error that suggests similar MEIDs, because users often zero-pad an MEID differently than the
// RAN does.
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
	result, err := s.loader.Load(ctx, u, condition(r), source(r))
	if err != nil {
		return api.MEIDsChanged{}, err
	}
	return api.MEIDsChanged{Version: result.Version, Changed: result.Count}, nil
}

// sortedUnique returns a sorted copy of names without duplicates.
func sortedUnique(names []string) []string {
	out := slices.Clone(names)
	slices.Sort(out)
	return slices.Compact(out)
}
