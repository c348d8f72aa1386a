package server

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"floe/cluster/wake"
	"floe/topics"
	"floe/transport/delivery"
	"floe/transport/ice"
	iceadmin "floe/transport/ice/admin"
	"floe/transport/ice/client"
	iceconfig "floe/transport/ice/config"
	"floe/transport/ice/proto"
	"floe/transport/ice/server"
)

func (o *options) checkAdmin() error {
	a := o.IceAdmin
	if a == nil {
		return nil
	}
	for _, adapter := range []iceconfig.Adapter{a.Object, a.Manager} {
		for _, e := range adapter.Endpoints {
			if e.Type == proto.EndpointUDP {
				return usagef("%s.Endpoints: the admin object does not support udp", adapter.Name)
			}
			if at := firstExternal([]string{o.addressOf(e)}); at != "" && !e.Secure() && !o.IceBox &&
				len(o.allowList(IceListener(e.Type))) == 0 {
				return usagef("%s.Endpoints: %s is reachable from other hosts: set --allow-from CIDR[,...]", adapter.Name, at)
			}
		}
	}
	return o.checkIceSSL(a.Communicator, a.Object, a.Manager)
}

// Admin serves the administrative objects of a process.
type Admin struct {
	node    *Node // supplies the settings
	log     hclog.Logger
	comm    communicator
	caller  *client.Client
	servers []*server.Server
	history iceadmin.Log
	current sync.Map // the latest *Node of each service, by name
	stop    context.CancelFunc
	running sync.WaitGroup
}

// StartAdmin serves the admin objects in the first node's Config.IceAdmin, and
// registers the Process facet with IceGrid.
func StartAdmin(nodes []*Node, process iceadmin.Process) (*Admin, error) {
	o := nodes[0].options
	plan := o.IceAdmin
	a := &Admin{node: nodes[0], log: nodes[0].log.Named("admin")}
	var err error
	if a.comm, err = o.openCommunicator(plan.Communicator, a.log); err != nil {
		return nil, err
	}
	ctx, stop := context.WithCancel(context.Background())
	a.stop, a.caller = stop, a.comm.newClient(client.Config{Log: a.log, Locator: plan.Object.Registration.Locator})
	process.Caller, process.Log, process.Services = a.caller, &a.history, map[string]iceadmin.Source{}
	process.NeedsRestart = func(property string) {
		a.log.Warn("a changed property takes effect only from the configuration, at the next start", "property", property)
	}
	for _, n := range nodes {
		a.Attach(n)
		name := n.options.IceService.Name
		process.Services[name] = func() (*topics.Graph, delivery.Stats) {
			current, _ := a.current.Load(name)
			return current.(*Node).cluster.View().Graph, current.(*Node).hub.Stats()
		}
	}
	object, manager := iceadmin.Objects(&plan.Config, &process)
	endpoints, err := a.serve(&plan.Object, object)
	if err == nil {
		_, err = a.serve(&plan.Manager, manager)
	}
	if err != nil {
		a.Close()
		return nil, err
	}
	if a.comm.source != nil {
		a.running.Go(func() { a.comm.source.Run(ctx, nil) })
	}
	if plan.ServerID != "" {
		a.running.Go(func() {
			// IceGrid treats the registration of the process as the end of activation, and fails any lookups that still
			// wait for an adapter.
			for _, n := range nodes {
				n.AwaitRegistration()
			}
			a.register(ctx, plan, endpoints)
		})
	}
	return a, nil
}

// Attach makes the admin object show the metrics and the log of n, in place of an earlier node of the same service.
func (a *Admin) Attach(n *Node) {
	a.current.Store(n.options.IceService.Name, n)
	n.log.RegisterSink(leveledSink{n.log, &a.history})
}

// leveledSink passes on the messages that its logger's level enables. hclog gives a sink those of every level.
type leveledSink struct {
	log hclog.Logger
	to  *iceadmin.Log
}

// Accept implements hclog.SinkAdapter.
func (s leveledSink) Accept(name string, level hclog.Level, message string, pairs ...any) {
	if level >= s.log.GetLevel() {
		s.to.Accept(name, level, message, pairs...)
	}
}

// serve listens on an adapter's endpoints and returns the published ones.
func (a *Admin) serve(adapter *iceconfig.Adapter, objects server.Objects) (advertised []proto.Endpoint, err error) {
	o := a.node.options
	s := &sockets{gate: a.node.sockets.gate, byPeer: a.node.byPeer, listening: map[string]string{}}
	for _, e := range adapter.Endpoints {
		bound, err := s.openEndpoint(o, e, ice.RoleAll, a.comm.incoming(adapter.Name), adapter)
		if err != nil {
			s.close()
			return nil, fmt.Errorf("%s.Endpoints: %w", adapter.Name, err)
		}
		if e.IP.IsLoopback() { // not reachable at the --advertise address
			e.Port = int32(bound.(*net.TCPAddr).Port)
			advertised = append(advertised, e.Endpoint)
		} else {
			advertised = append(advertised, o.publishedEndpoints(adapter, e, bound, "127.0.0.1")...)
		}
		a.log.Info("listening", "adapter", adapter.Name, "address", bound)
	}
	srv := server.New(server.Config{
		Objects: objects, Allow: a.node.allowAdmin, Log: a.log, Heartbeat: o.IceAdmin.Heartbeat,
		MessageSizeMax: adapter.MessageSizeMax, Connections: adapter.Connections,
	})
	a.servers = append(a.servers, srv)
	for _, l := range s.ice {
		a.running.Go(func() {
			if err := srv.Serve(l.Listener, l.transport); err != nil && !errors.Is(err, server.ErrClosed) {
				a.log.Error("listener failed", "adapter", adapter.Name, "error", err)
			}
		})
	}
	if len(adapter.Published) > 0 {
		return adapter.Published, nil
	}
	return advertised, nil
}

// register retries until the registry has the Process facet.
func (a *Admin) register(ctx context.Context, plan *iceconfig.Admin, endpoints []proto.Endpoint) {
	registry := ice.Registry{Caller: a.caller, Locator: plan.Object.Registration.Locator}
	process := proto.NewProxy(plan.Config.Identity, endpoints...)
	process.Facet = "Process"
	backoff := wake.Backoff{Min: time.Second, Max: time.Minute}
	for {
		err := registry.SetProcess(ctx, plan.ServerID, &process)
		if err == nil || ctx.Err() != nil {
			return
		}
		a.log.Warn("cannot register Ice.Admin.ServerId, retrying", "server", plan.ServerID, "error", err)
		if !wake.After(ctx, backoff.Next()) {
			return
		}
	}
}

// Close finishes the calls in progress and stops serving.
func (a *Admin) Close() {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()
	a.stop()
	for _, s := range a.servers {
		_ = s.Shutdown(ctx) // slow clients are cut off
	}
	a.history.Close()
	a.caller.Close(ctx)
	a.running.Wait()
}
