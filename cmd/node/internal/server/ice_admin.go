package server

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"floe/fsm"
	"floe/transport/ice"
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

// AdminPorts are the sockets of the adapters in Config.IceAdmin. They outlive the node that supplies their settings.
type AdminPorts struct {
	// Caller makes calls with the settings of the admin object.
	Caller *client.Client

	node    *Node
	replica adminReplica
	log     hclog.Logger
	comm    communicator
	servers []*server.Server
	stop    context.CancelFunc
	running sync.WaitGroup
}

// adminReplica is the state of whichever node runs a service now.
type adminReplica func() *fsm.View

func (r adminReplica) View() *fsm.View { return r() }

// Changed polls, because a node that was replaced reports no more changes.
func (adminReplica) Changed() <-chan struct{} {
	changed := make(chan struct{})
	time.AfterFunc(time.Second, func() { close(changed) })
	return changed
}

// NewAdminPorts loads the certificates of the admin object. view supplies the revocations, also after n has stopped.
func (n *Node) NewAdminPorts(log hclog.Logger, view func() *fsm.View) (*AdminPorts, error) {
	plan := n.options.IceAdmin
	comm, err := n.options.openCommunicator(plan.Communicator, log)
	if err != nil {
		return nil, err
	}
	ctx, stop := context.WithCancel(context.Background())
	a := &AdminPorts{node: n, replica: view, log: log, comm: comm, stop: stop}
	a.Caller = comm.newClient(client.Config{Log: log, Locator: plan.Object.Registration.Locator})
	if comm.source != nil {
		a.running.Go(func() { comm.source.Run(ctx, nil) })
	}
	return a, nil
}

// Serve listens on an adapter's endpoints and returns the published ones.
func (a *AdminPorts) Serve(adapter *iceconfig.Adapter, objects server.Objects) (advertised []proto.Endpoint, err error) {
	o := a.node.options
	s := &sockets{gate: a.node.sockets.gate, byPeer: a.node.byPeer, listening: map[string]string{}}
	for _, e := range adapter.Endpoints {
		bound, err := s.openEndpoint(o, e, ice.RoleAll, a.comm.incoming(IceListener(e.Type), adapter.Name), adapter)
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
		Authorizer: server.NewAuthorizer(a.replica, a.comm.source),
		Allow:      func(r *server.Request, _ server.Servant) error { return r.Access().Current().Err }, // grants do not apply
		Objects:    objects, Log: a.log, Heartbeat: o.IceAdmin.Heartbeat,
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

// Shutdown finishes the calls in progress and closes the sockets. Caller stays open.
func (a *AdminPorts) Shutdown(ctx context.Context) {
	a.stop()
	for _, s := range a.servers {
		_ = s.Shutdown(ctx) // slow clients are cut off
	}
	a.running.Wait()
}
