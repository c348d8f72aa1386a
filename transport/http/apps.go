package http

import (
	"context"
	"net/http"
	"slices"

	"floe/fsm"
	"floe/routing/derive"
	"floe/transport/http/api"
)

// Apps lists the RMR applications of all nodes. It must respond promptly, even without a leader.
type Apps interface {
	Apps(ctx context.Context) []api.App
}

// appService lists RMR applications and controls how route tables are distributed to them.
type appService struct {
	replica *replica
	apps    Apps
}

// list returns each application with the table versions that it was sent and has acknowledged.
func (s *appService) list(ctx context.Context, _ *http.Request) ([]api.App, error) {
	if _, err := s.replica.view(ctx); err != nil {
		return nil, err
	}
	return nonNil(s.apps.Apps(ctx)), nil
}

// forget removes an application's registration and its RIC subscriptions, or one item of the RIC inventory.
func (s *appService) forget(ctx context.Context, r *http.Request) (api.ForgottenApp, error) {
	out, ops, err := s.forgetOps(ctx, queryOf(r))
	for _, op := range ops {
		if _, err := s.replica.propose(ctx, r, op); err != nil {
			return out, err
		}
	}
	return out, err
}

func (s *appService) planForget(ctx context.Context, r *http.Request) (api.ForgottenApp, error) {
	out, _, err := s.forgetOps(ctx, queryOf(r))
	return out, err
}

// forgetOps returns what a request to forget would remove, and the ops that do so.
func (s *appService) forgetOps(ctx context.Context, q query) (out api.ForgottenApp, ops []fsm.Op, err error) {
	out.Name = q.Get("name")
	v, err := s.replica.view(ctx)
	if err != nil {
		return out, nil, err
	}
	if removal, found := itemRemoval(v.Routes.Facts, out.Name); found {
		if removal.Kind == derive.DropE2T && !q.flag("force") && s.isConnected(ctx, removal.E2T) {
			return out, nil, errorf(api.InUse, "%s is connected, and would lose its routes and all its RANs; "+
				"stop it first, or use --force", out.Name)
		}
		out.Subscriptions = []int32{}
		return out, []fsm.Op{fsm.ChangeFacts{Changes: []derive.Change{removal}}}, nil
	}
	app, known := v.App(out.Name)
	out.Registered = known && !app.Dialed
	var changes []derive.Change
	changes, out.Subscriptions = forgetting(v.Routes.Facts, out.Name)
	switch {
	case !known && len(changes) == 0:
		return out, nil, errorf(api.NotFound, "no RMR application is named %q; floe routes apps lists them", out.Name)
	case !out.Registered && len(changes) == 0:
		return out, nil, errorf(api.InUse, "%s has no registration or subscription to forget; floe dials it as long as "+
			"the RIC's managers, --nbi-config or floe routes listeners name it", out.Name)
	case !q.flag("force") && s.isConnected(ctx, out.Name):
		return out, nil, errorf(api.InUse, "%s is connected, and would lose its subscriptions and its updates; "+
			"stop it first, or use --force", out.Name)
	}
	if len(changes) > 0 {
		ops = append(ops, fsm.ChangeFacts{Changes: changes})
	}
	if out.Registered {
		ops = append(ops, fsm.ForgetApps{Apps: []fsm.AppRef{{Name: app.Name, Serial: app.Serial}}, Reason: "requested"})
	}
	return out, ops, nil
}

// itemRemoval returns the change that removes the E2T, RAN or subscription that [derive.Item.String] calls name.
func itemRemoval(f *derive.Facts, name string) (removal derive.Change, found bool) {
	for _, address := range f.E2TAddresses() {
		if it := (derive.Item{Kind: derive.E2TItem, Endpoint: address}); it.String() == name {
			return derive.Change{Kind: derive.DropE2T, E2T: address}, true
		}
	}
	for ran, owner := range f.State().MEIDs.All() {
		if it := (derive.Item{Kind: derive.RANItem, RAN: ran, Endpoint: owner}); it.String() == name {
			return derive.Change{Kind: derive.Dissociate, E2T: owner, RANs: []string{ran}}, true
		}
	}
	for _, sub := range f.Subscriptions() {
		for _, endpoint := range sub.Endpoints {
			if it := (derive.Item{Kind: derive.SubscriptionItem, SubID: sub.SubID, Endpoint: endpoint}); it.String() == name {
				return derive.Change{Kind: derive.Unsubscribe, SubID: sub.SubID, Endpoint: endpoint}, true
			}
		}
	}
	return derive.Change{}, false
}

// forgetting returns the changes that make the RIC inventory forget an application, and its subscription ids.
func forgetting(f *derive.Facts, endpoint string) (changes []derive.Change, ids []int32) {
	for _, sub := range f.Subscriptions() {
		it := derive.Item{Kind: derive.SubscriptionItem, SubID: sub.SubID, Endpoint: endpoint}
		if slices.Contains(sub.Endpoints, endpoint) && !f.Is(it, derive.Orphaned) {
			ids = append(ids, sub.SubID)
			changes = append(changes, derive.Change{Kind: derive.Unsubscribe, SubID: sub.SubID, Endpoint: endpoint})
		}
	}
	withheld := slices.ContainsFunc(f.Exceptions(), func(e derive.Exception) bool {
		return e.Item.Endpoint == endpoint && e.State == derive.Withheld
	})
	if withheld || len(ids) > 0 {
		changes = []derive.Change{{Kind: derive.Forget, Endpoint: endpoint}}
	}
	return changes, nonNil(ids)
}

func (s *appService) isConnected(ctx context.Context, name string) bool {
	return slices.ContainsFunc(s.apps.Apps(ctx), func(a api.App) bool { return a.Name == name && getsTables(a) })
}

func getsTables(a api.App) bool {
	isReached := a.State != "unreachable" || a.Source != "" // perhaps another process, at its address
	return isReached && a.State != "standby"
}

func (s *appService) showRelay(v *fsm.View, _ query) (api.Relay, error) {
	return relayOf(v), nil
}

func relayOf(v *fsm.View) api.Relay {
	relay := v.Distribution.Relay
	return api.Relay{All: relay.All, Except: nonNil(relay.Except), Version: v.TableVersion()}
}

// setRelay returns the relay settings after the change.
func (s *appService) setRelay(ctx context.Context, r *http.Request, req api.SetRelay) (api.Relay, error) {
	if _, err := s.replica.propose(ctx, r, fsm.SetRelay{On: req.On, MType: req.MType}); err != nil {
		return api.Relay{}, err
	}
	return relayOf(s.replica.View()), nil
}

func (s *appService) showStandby(v *fsm.View, _ query) (api.Standby, error) {
	return api.Standby{On: v.Distribution.Standby}, nil
}

func (s *appService) setStandby(ctx context.Context, r *http.Request, req api.Standby) (api.Standby, error) {
	_, err := s.replica.propose(ctx, r, fsm.SetStandby{On: req.On})
	return req, err
}

func (s *appService) listListeners(v *fsm.View, _ query) (api.Listeners, error) {
	return api.Listeners{Addresses: nonNil(v.Listeners)}, nil
}

func (s *appService) addListeners(ctx context.Context, r *http.Request, req api.Listeners) (api.Listeners, error) {
	return s.changeListeners(ctx, r, fsm.ChangeListeners{Add: withControlPort(req.Addresses)})
}

func (s *appService) removeListeners(ctx context.Context, r *http.Request, req api.Listeners) (api.Listeners, error) {
	return s.changeListeners(ctx, r, fsm.ChangeListeners{Remove: withControlPort(req.Addresses)})
}

func (s *appService) changeListeners(ctx context.Context, r *http.Request, op fsm.ChangeListeners) (api.Listeners, error) {
	if _, err := s.replica.propose(ctx, r, op); err != nil {
		return api.Listeners{}, err
	}
	return s.listListeners(s.replica.View(), queryOf(r))
}

// withControlPort adds the default port to the addresses that have none.
func withControlPort(addresses []string) []string {
	for i, address := range addresses {
		addresses[i] = fsm.ListenerAddress(address)
	}
	return addresses
}
