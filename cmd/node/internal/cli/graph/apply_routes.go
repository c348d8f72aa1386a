package cli

import (
	"context"
	"errors"

	"floe/transport/http/api"
)

// applyRouteFile loads a route file with the standard output of floe routes load. It lists the changes on standard
// error, with an undo if it removed something.
func (s *session) applyRouteFile(ctx context.Context, path, text string) error {
	diff, err := s.client.DiffRoutes(ctx, text)
	if err != nil {
		return s.withRepairHint(path, text, err)
	}
	if len(diff.Removed) > 0 {
		return s.replaceRoutes(ctx, path, text, diff)
	}
	loaded, err := s.client.LoadRoutes(ctx, text, &diff.Version)
	if refused, ok := errors.AsType[*api.Error](err); ok && refused.Kind == api.Changed {
		return s.replaceRoutes(ctx, path, text, diff)
	}
	if err == nil {
		s.noteRouteDiff(diff)
	}
	return s.printLoaded(path, loaded, err)
}

// replaceRoutes loads a route file through the endpoint that makes an undo file. It lists diff if the node, being of
// v0.6.0 or older, reports no records.
func (s *session) replaceRoutes(ctx context.Context, path, text string, diff api.RoutesDiff) error {
	checked, err := s.client.CheckRoutes(ctx, text) // an apply has the findings only as text
	if err != nil {
		return err
	}
	applied, err := s.client.ApplyFiles(ctx, api.ApplyFiles{Files: []api.File{api.NewFile(path, text)}})
	if err != nil && !isOlderNode(err) {
		return err
	}
	if applied.Routes == nil { // the node lacks the endpoint, or another client has made the same change
		return s.loadRoutes(ctx, path, text, nil)
	}
	if len(applied.Removed)+len(applied.Added) > 0 {
		diff = api.RoutesDiff{Removed: applied.Removed, Added: applied.Added}
	}
	s.noteRouteDiff(diff)
	defer s.printUndo(applied.Undo, applied.RevertTo)
	applied.Routes.Findings = checked.Findings
	return s.printLoaded(path, *applied.Routes, nil)
}

func (s *session) noteRouteDiff(diff api.RoutesDiff) {
	s.meter.stop()
	s.onStderr().printRouteDiff(diff.Removed, diff.Added, "")
}
