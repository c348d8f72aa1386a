package ice

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/hashicorp/go-hclog"

	"floe/transport/ice/proto"
)

// Adapter describes how this node registers at an IceGrid registry. The zero value disables registration.
type Adapter struct {
	// ID is the adapter id this node's endpoints are registered under.
	ID string
	// ReplicaGroup, if set, is the replica group that the adapter joins.
	ReplicaGroup string
	// Locator is the registry's locator.
	Locator proto.Proxy
	// Every is the interval between checks of the registration. The default is 10s.
	Every time.Duration
}

const (
	registerTimeout = 5 * time.Second
	// registerRetryTimeout outlasts the wait at several filtered endpoints of the locator and of the registry. The start
	// of a node waits only for the first attempt.
	registerRetryTimeout = 30 * time.Second
	withdrawTimeout      = 2 * time.Second
)

// hasID reports whether id names the adapter or its replica group.
func (a *Adapter) hasID(id string) bool { return id != "" && (id == a.ID || id == a.ReplicaGroup) }

// Register keeps an adapter's endpoints registered at its locator until
// Shutdown withdraws them. It ignores an adapter without an ID.
func (svc *Service) Register(a Adapter, endpoints []proto.Endpoint) {
	if a.ID == "" {
		return
	}
	r := &registration{
		adapter: a, registry: Registry{svc.config.Caller, a.Locator}, log: svc.log.With("adapter", a.ID),
		proxy: proto.NewProxy(proto.Identity{Name: "dummy"}, endpoints...),
	}
	svc.registering.Add(1)
	svc.background.Go(func() {
		r.renew(svc.running)
		svc.registering.Done()
		r.keep(svc.running)
	})
}

// AwaitRegistration waits for the first attempt to register each adapter. It
// must not run concurrently with Register.
func (svc *Service) AwaitRegistration() { svc.registering.Wait() }

// registration is the entry of one adapter at a registry.
type registration struct {
	adapter  Adapter
	registry Registry
	proxy    proto.Proxy
	log      hclog.Logger
	accepted bool   // whether the registry has accepted the proxy at least once
	failure  string // error text of the last attempt, or empty
}

func (r *registration) keep(ctx context.Context) {
	for {
		wait := cmp.Or(r.adapter.Every, 10*time.Second)
		if r.failure != "" {
			wait = min(wait, time.Second)
		}
		select {
		case <-time.After(wait):
			r.renew(ctx)
		case <-ctx.Done():
			r.withdraw()
			return
		}
	}
}

// renew registers the adapter if necessary, and logs when the outcome changes.
func (r *registration) renew(ctx context.Context) {
	switch err := r.register(ctx); {
	case ctx.Err() != nil:
	case err != nil && err.Error() != r.failure:
		r.failure = err.Error()
		r.log.Warn("adapter not registered, trying again", "error", err)
	case err == nil && (!r.accepted || r.failure != ""):
		r.accepted, r.failure = true, ""
		r.log.Info("adapter registered", "replica_group", r.adapter.ReplicaGroup)
	}
}

func (r *registration) register(ctx context.Context) error {
	limit := registerTimeout
	if r.failure != "" {
		limit = registerRetryTimeout
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	if !r.accepted { // IceGrid blocks lookups until the adapter is registered
		return r.registry.setAdapter(ctx, &r.adapter, &r.proxy)
	}
	found, err := r.registry.FindAdapter(ctx, r.adapter.ID)
	if err == nil && slices.EqualFunc(found, r.proxy.Endpoints, sameEndpoint) {
		return nil
	}
	err = r.registry.setAdapter(ctx, &r.adapter, &r.proxy)
	if e, ok := errors.AsType[*proto.UserException](err); ok && e.TypeID == "::Ice::AdapterAlreadyActiveException" {
		return nil // IceGrid hides the endpoints of a disabled server
	}
	return err
}

func sameEndpoint(a, b proto.Endpoint) bool {
	return a.Type == b.Type && a.Host == b.Host && a.Port == b.Port
}

// withdraw unregisters the adapter. It tries only once, because the registry may be shutting down too.
func (r *registration) withdraw() {
	if !r.accepted && r.failure != "" { // the entry may belong to another server
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), withdrawTimeout)
	defer cancel()
	if err := r.registry.setAdapter(ctx, &r.adapter, &proto.Proxy{}); err != nil {
		r.log.Warn("adapter not withdrawn", "error", err)
	}
}
