package ice

import (
	"context"
	"errors"
	"fmt"

	"floe/transport/ice/proto"
)

// Registry is a client of an IceGrid registry.
type Registry struct {
	Caller  Caller
	Locator proto.Proxy
}

// FindAdapter returns the endpoints of an adapter, or none if it is inactive.
// IceGrid first starts the adapter's server if that is activated on demand.
func (r *Registry) FindAdapter(ctx context.Context, id string) ([]proto.Endpoint, error) {
	p, err := r.lookUp(ctx, "findAdapterById", encapsulate(func(dst []byte) []byte { return proto.AppendString(dst, id) }))
	return p.Endpoints, err
}

// Replicas returns the adapter ids in the replica group of a proxy.
func (r *Registry) Replicas(ctx context.Context, of *proto.Proxy) ([]string, error) {
	query, err := r.lookUp(ctx, "getLocalQuery", nil)
	if err != nil {
		return nil, err
	}
	params := encapsulate(func(dst []byte) []byte { return proto.AppendProxy(dst, of, proto.Encoding11) })
	result, err := call(ctx, r.Caller, &query, "findAllReplicas", proto.ModeIdempotent, params)
	if err != nil {
		return nil, err
	}
	d, err := proto.OpenEncapsulation(result)
	if err != nil {
		return nil, err
	}
	var ids []string
	for range d.SeqSize(2) {
		ids = append(ids, d.Proxy().AdapterID)
	}
	return ids, d.Finish()
}

// SetProcess registers the Ice::Process object through which IceGrid stops a server.
func (r *Registry) SetProcess(ctx context.Context, serverID string, process *proto.Proxy) error {
	return r.set(ctx, "setServerProcessProxy", process, serverID)
}

// setAdapter registers an adapter's proxy; the null proxy withdraws it.
func (r *Registry) setAdapter(ctx context.Context, a *Adapter, p *proto.Proxy) error {
	if a.ReplicaGroup != "" {
		return r.set(ctx, "setReplicatedAdapterDirectProxy", p, a.ID, a.ReplicaGroup)
	}
	return r.set(ctx, "setAdapterDirectProxy", p, a.ID)
}

// set calls an operation of Ice::LocatorRegistry. Each takes names, then a proxy.
func (r *Registry) set(ctx context.Context, operation string, p *proto.Proxy, names ...string) error {
	registry, err := r.lookUp(ctx, "getRegistry", nil)
	if err != nil {
		return err
	}
	if registry.IsNull() {
		return errors.New("the locator has no registry")
	}
	_, err = call(ctx, r.Caller, &registry, operation, proto.ModeIdempotent, encapsulate(func(dst []byte) []byte {
		for _, name := range names {
			dst = proto.AppendString(dst, name)
		}
		return proto.AppendProxy(dst, p, proto.Encoding11)
	}))
	return err
}

// lookUp calls an operation of the locator that returns a proxy.
func (r *Registry) lookUp(ctx context.Context, operation string, params []byte) (proto.Proxy, error) {
	result, err := call(ctx, r.Caller, &r.Locator, operation, proto.ModeNonmutating, params)
	if err != nil {
		return proto.Proxy{}, fmt.Errorf("%s: %w", operation, err)
	}
	return decodeProxy(result)
}

var errNoCaller = errors.New("this node is not configured to call other Ice servers")

// call invokes an operation on another Ice server and returns the result's encapsulation. An exception is returned as
// by proto.Reply.Err. Any other error means that no reply was received.
func call(ctx context.Context, caller Caller, target *proto.Proxy, operation string, mode byte, params []byte) ([]byte, error) {
	if caller == nil {
		return nil, errNoCaller
	}
	reply, err := caller.Call(ctx, target, operation, mode, nil, params)
	if err != nil {
		return nil, err
	}
	return reply.Encaps, reply.Err()
}

// decodeProxy decodes a result that is a proxy.
func decodeProxy(result []byte) (proto.Proxy, error) {
	d, err := proto.OpenEncapsulation(result)
	if err != nil {
		return proto.Proxy{}, err
	}
	p := d.Proxy()
	return p, d.Finish()
}

// encapsulate returns an encapsulation of what appendTo appends.
func encapsulate(appendTo func([]byte) []byte) []byte {
	dst, start := proto.BeginEncapsulation(nil, proto.Encoding11)
	return proto.EndEncapsulation(appendTo(dst), start)
}
