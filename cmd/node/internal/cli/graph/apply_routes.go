package graph

import (
	"context"
	"errors"

	"floe/cmd/node/internal/cli/command"
	"floe/cmd/node/internal/cli/rmr"
	"floe/transport/http/api"
)

// applyRouteFile loads a route file with the standard output of floe routes load. It lists the changes on standard
// error, with an undo if it removed something.
func applyRouteFile(ctx context.Context, s *command.Session, path, text string) error {
	diff, err := s.Client.DiffRoutes(ctx, text)
	if err != nil {
		return rmr.WithRepairHint(s, path, text, err)
	}
	if len(diff.Removed) > 0 {
		return replaceRoutes(ctx, s, path, text)
	}
	loaded, err := s.Client.LoadRoutes(ctx, text, &diff.Version)
	if refused, ok := errors.AsType[*api.Error](err); ok && refused.Kind == api.Changed {
		return replaceRoutes(ctx, s, path, text)
	}
	if err == nil {
		rmr.NoteRouteDiff(s, diff)
	}
	return rmr.PrintLoaded(s, path, loaded, err)
}

// replaceRoutes loads a route file through the endpoint that makes an undo file.
func replaceRoutes(ctx context.Context, s *command.Session, path, text string) error {
	checked, err := s.Client.CheckRoutes(ctx, text) // an apply has the findings only as text
	if err != nil {
		return err
	}
	applied, err := s.Client.ApplyFiles(ctx, api.ApplyFiles{Files: []api.File{api.NewFile(path, text)}})
	if err != nil {
		return err
	}
	if applied.Routes == nil { // another client has made the same change
		return rmr.LoadRoutes(ctx, s, path, text, nil)
	}
	rmr.NoteRouteDiff(s, api.RoutesDiff{Removed: applied.Removed, Added: applied.Added})
	defer s.PrintUndo(applied.Undo, applied.RevertTo)
	applied.Routes.Findings = checked.Findings
	return rmr.PrintLoaded(s, path, *applied.Routes, nil)
}
