package icebox

import (
	"context"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"floe/cluster/wake"
	"floe/cmd/node/internal/server"
	"floe/fsm"
	"floe/topics"
	"floe/transport/delivery"
	"floe/transport/ice"
	iceadmin "floe/transport/ice/admin"
	iceconfig "floe/transport/ice/config"
	"floe/transport/ice/proto"
)

// admin serves the administrative objects of a process.
type admin struct {
	ports   *server.AdminPorts
	log     hclog.Logger
	history iceadmin.Log
	current sync.Map // the latest *server.Parts of each service, by name
	stop    context.CancelFunc
	running sync.WaitGroup
}

// startAdmin serves the admin objects, and registers the Process facet with IceGrid.
func startAdmin(plan *iceconfig.Admin, all []*instance, process iceadmin.Process) (*admin, error) {
	a, first := &admin{log: all[0].parts.Log.Named("admin")}, all[0].service.Name
	ports, err := all[0].node.NewAdminPorts(a.log, func() *fsm.View {
		current, _ := a.current.Load(first)
		return current.(*server.Parts).Cluster.View()
	})
	if err != nil {
		return nil, err
	}
	ctx, stop := context.WithCancel(context.Background())
	a.ports, a.stop = ports, stop
	process.Caller, process.Log, process.Services = a.ports.Caller, &a.history, map[string]iceadmin.Source{}
	process.NeedsRestart = func(property string) {
		a.log.Warn("a changed property takes effect only from the configuration, at the next start", "property", property)
	}
	for _, in := range all {
		a.attach(in)
		name := in.service.Name
		process.Services[name] = func() (*topics.Graph, delivery.Stats) {
			current, _ := a.current.Load(name)
			return current.(*server.Parts).Cluster.View().Graph, current.(*server.Parts).Hub.Stats()
		}
	}
	object, manager := iceadmin.Objects(&plan.Config, &process)
	endpoints, err := ports.Serve(&plan.Object, object)
	if err == nil {
		_, err = ports.Serve(&plan.Manager, manager)
	}
	if err != nil {
		a.close()
		return nil, err
	}
	if plan.ServerID != "" {
		a.running.Go(func() {
			// IceGrid treats the registration of the process as the end of activation, and fails any lookups that still
			// wait for an adapter.
			for _, in := range all {
				in.node.AwaitRegistration()
			}
			a.register(ctx, plan, endpoints)
		})
	}
	return a, nil
}

// attach makes the admin object show the metrics and the log of a node, in place of an earlier one of the same service.
func (a *admin) attach(in *instance) {
	a.current.Store(in.service.Name, &in.parts)
	in.parts.Log.RegisterSink(leveledSink{in.parts.Log, &a.history})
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

// register retries until the registry has the Process facet.
func (a *admin) register(ctx context.Context, plan *iceconfig.Admin, endpoints []proto.Endpoint) {
	registry := ice.Registry{Caller: a.ports.Caller, Locator: plan.Object.Registration.Locator}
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

// close finishes the calls in progress and stops serving.
func (a *admin) close() {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()
	a.stop()
	a.ports.Shutdown(ctx)
	a.history.Close()
	a.ports.Caller.Close(ctx)
	a.running.Wait()
}
