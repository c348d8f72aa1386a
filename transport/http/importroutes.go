package http

import (
	"context"
	"net/http"

	"floe/fsm"
	"floe/routing/derive"
	"floe/transport/http/api"
)

// OldManager holds the state imported from rtmgr, as changes to the RIC inventory from which routes are derived.
type OldManager struct {
	Changes []derive.Change
	// Facts and Notes are human-readable: Facts lists what was found, and Notes what cannot be imported unchanged.
	Facts, Notes []string
}

// routeManager imports rtmgr's state.
func (s *Server) importRouteManager(ctx context.Context, r *http.Request, ask api.ImportRouteManager) (api.RoutesImported, error) {
	if s.config.OldManager == nil {
		return api.RoutesImported{}, refuse(api.BadRequest, "this node cannot import from rtmgr")
	}
	v, err := s.config.Group.Read(ctx)
	if err != nil {
		return api.RoutesImported{}, err
	}
	found, err := s.config.OldManager(v.Routes.Facts, ask.Texts)
	if err != nil {
		return api.RoutesImported{}, refuse(api.BadRequest, err.Error())
	}
	was := v.Routes.Facts.State()
	facts, changes, err := v.Routes.Facts.ApplyAll(found.Changes)
	if err != nil {
		return api.RoutesImported{}, &fsm.Refusal{Kind: fsm.ErrRoutes, Detail: err.Error()}
	}
	next := facts.State()
	imported := api.RoutesImported{
		Facts: nonNil(found.Facts), Notes: nonNil(found.Notes),
		Removed: diffRecords(was, next, changes), Added: diffRecords(next, was, changes),
		Changed: facts != v.Routes.Facts, Version: v.Routes.Version, Applied: !ask.Check,
	}
	if ask.Check || !imported.Changed {
		return imported, nil
	}
	result, err := s.propose(ctx, r, fsm.ChangeFacts{Changes: found.Changes})
	imported.Version = result.Version
	return imported, err
}
