package http

import (
	"context"
	"net/http"

	"floe/fsm"
	"floe/transport/http/api"
)

// Apps lists the RMR applications that requested a route table from any node. It must respond promptly, even without a
// leader.
type Apps interface {
	Apps(ctx context.Context) []api.App
}

// list returns each application with the table versions that it was sent and has acknowledged.
func (s *Server) listApps(ctx context.Context, _ *http.Request) ([]api.App, error) {
	v, err := s.view(ctx)
	if err != nil {
		return nil, err
	}
	if s.config.Apps != nil {
		return nonNil(s.config.Apps.Apps(ctx)), nil
	}
	out := []api.App{}
	for _, a := range v.Apps {
		out = append(out, RecordedApp(a))
	}
	return out, nil
}

// RecordedApp converts an application's record in the replicated state to its API form.
func RecordedApp(a fsm.App) api.App {
	out := api.App{Name: a.Name, Node: a.Node, VersionAcked: a.Acked}
	if len(a.Control) > 0 {
		out.Address = a.Control[0]
	}
	return out
}

func (s *Server) showRelay(v *fsm.View, _ query) (api.Relay, error) {
	return relayOf(v), nil
}

func relayOf(v *fsm.View) api.Relay {
	relay := v.Distribution.Relay
	return api.Relay{All: relay.All, Except: nonNil(relay.Except), Version: v.TableVersion()}
}

// setRelay returns the relay settings after the change.
func (s *Server) setRelay(ctx context.Context, r *http.Request, ask api.SetRelay) (api.Relay, error) {
	if _, err := s.propose(ctx, r, fsm.SetRelay{On: ask.On, MType: ask.MType}); err != nil {
		return api.Relay{}, err
	}
	return relayOf(s.config.Group.View()), nil
}
