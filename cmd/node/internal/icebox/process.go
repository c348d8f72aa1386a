package icebox

import (
	"context"
	"errors"
	"io"
	"os"
	"slices"
	"strings"
	"sync"

	"github.com/hashicorp/go-hclog"

	"floe/cluster/wake"
	"floe/cmd/node/internal/server"
	iceadmin "floe/transport/ice/admin"
	iceconfig "floe/transport/ice/config"
)

// process runs the nodes of floe start: one, or one for each IceStorm service. The Ice admin object can stop a service
// and start it again, and an outdated replica starts again by itself. A node that stops for any other reason
// shuts the process down.
type process struct {
	host     Host
	ctx      context.Context // done once the process shuts down
	shutdown context.CancelFunc
	launches []*Launch
	admin    *admin // nil without an admin object

	// starting is held while a service starts again, so that wait sees every node.
	starting sync.Mutex
	running  sync.WaitGroup

	mu        sync.Mutex
	instances map[*Launch]*instance // the latest of each launch
	left      server.Undelivered
	err       error
}

// instance is one run of a launch.
type instance struct {
	*Launch
	node     *server.Node
	parts    server.Parts
	importer importer
	remover  replicaRemover  // unused unless the node is a replica
	hosts    *replicaHosts   // nil unless the peer port admits only the replicas
	members  *memberRecorder // nil if hosts is
	address  io.Closer       // keeps addressFile valid; may be nil
	stop     context.CancelCauseFunc
	done     chan struct{}
}

// errServiceStopped is the cause with which the admin object stops a single service.
var errServiceStopped = errors.New("the service was stopped")

// Host is what the command line does for a process.
type Host struct {
	Stdout, Stderr io.Writer
	// Open creates a node from l.Config.
	Open func(ctx context.Context, l *Launch) (*server.Node, error)
	// Announce is called when all nodes listen.
	Announce func(nodes []*server.Node)
	// Restarted is called when the node of a stopped service listens again.
	Restarted func(log hclog.Logger, node server.Info)
	// Notify reports the status to a service manager while the nodes run.
	Notify func(ctx context.Context, log hclog.Logger, awaitStarted func() bool, status func() string)
	// Stopped is called when all nodes have stopped.
	Stopped func(left server.Undelivered)
}

// Run runs the nodes until ctx is done, one of them stops, or the Ice admin object requests a shutdown.
func Run(ctx context.Context, host Host, plan *iceconfig.Plan, launches []*Launch) error {
	p := &process{host: host, launches: launches, instances: map[*Launch]*instance{}}
	p.ctx, p.shutdown = context.WithCancel(ctx)
	defer p.shutdown()
	var opened []*instance
	var nodes []*server.Node
	abandon := func(err error) error {
		for _, in := range opened {
			in.node.Close()
			in.release()
		}
		return err
	}
	for _, l := range launches {
		in, err := p.open(l)
		if errors.Is(err, context.Canceled) { // interrupted during startup
			return abandon(nil)
		} else if err != nil {
			return abandon(err)
		}
		opened, nodes = append(opened, in), append(nodes, in.node)
	}
	p.starting.Lock() // the admin object's requests wait until the nodes run
	err := p.startAdmin(plan, opened)
	if p.admin != nil {
		defer p.admin.close()
	}
	if err != nil {
		p.shutdown()
		p.starting.Unlock()
		return abandon(err)
	}
	host.Announce(nodes)
	for _, in := range opened {
		p.run(in)
	}
	p.starting.Unlock()
	host.Notify(p.ctx, nodes[0].Log(), p.awaitStarted, p.status)
	p.wait()
	host.Stopped(p.left)
	return p.err
}

func (p *process) startAdmin(plan *iceconfig.Plan, all []*instance) (err error) {
	if plan.Admin != nil {
		p.admin, err = startAdmin(plan.Admin, all, iceadmin.Process{
			Shutdown: p.shutdown, StartService: p.startService, StopService: p.stopService,
			Stdout: p.host.Stdout, Stderr: p.host.Stderr,
		})
	}
	return err
}

// open creates a node, which listens but does not serve yet.
func (p *process) open(l *Launch) (in *instance, err error) {
	l.Config.LogOutput = p.host.Stderr
	in = &instance{Launch: l, done: make(chan struct{})}
	in.importer.predecessors, err = l.checkStart(p.ctx)
	if err != nil {
		return nil, err
	}
	if err := l.findReplicas(p.ctx); err != nil {
		return nil, err
	}
	if err := l.prepareData(); err != nil {
		return nil, err
	}
	l.Config.Hooks = in.hooks()
	if in.node, err = p.host.Open(p.ctx, l); err != nil {
		in.release()
		return nil, l.rewordError(err)
	}
	if err := in.attach(p.ctx); err != nil {
		in.node.Close()
		in.release()
		return nil, err
	}
	if l.InPlace {
		if in.address, err = l.recordAddress(in.node.Info()); err != nil {
			in.node.Log().Warn("cannot record the HTTP address, so commands need --addr", "error", err)
		}
	}
	return in, nil
}

// release frees what an instance holds besides its node.
func (in *instance) release() {
	if in.address != nil {
		_ = in.address.Close()
	}
	if in.temporary != "" {
		_ = os.RemoveAll(in.temporary)
	}
}

func (p *process) run(in *instance) {
	var ctx context.Context
	ctx, in.stop = context.WithCancelCause(p.ctx)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.instances[in.Launch] = in
	p.running.Go(func() {
		defer close(in.done)
		left, err := in.node.Run(ctx)
		in.release()
		if in.temporary != "" { // its directory is gone
			left.Saved = 0
		}
		if outdated, ok := errors.AsType[server.OutdatedReplicaError](err); ok {
			err = p.rejoin(ctx, in, outdated)
			if err == nil {
				return
			}
		}
		if err != nil || !errors.Is(context.Cause(ctx), errServiceStopped) {
			p.shutdown()
		}
		p.mu.Lock()
		defer p.mu.Unlock()
		p.err = errors.Join(p.err, in.rewordError(in.importer.explainRefusal(err)))
		if p.ctx.Err() != nil { // a service that starts again delivers what it has saved
			p.left.Events, p.left.Saved = p.left.Events+left.Events, p.left.Saved+left.Saved
		}
	})
}

// rejoin replaces the stopped node of an outdated replica with an empty one, unless the service is to stop anyway.
func (p *process) rejoin(ctx context.Context, old *instance, cause server.OutdatedReplicaError) error {
	if err := old.node.SetStateAside(cause); err != nil {
		return err
	}
	err := p.reopen(ctx, old.Launch)
	if errors.Is(err, context.Canceled) {
		return nil
	}
	return err
}

// awaitStarted waits until a service manager should count all nodes as started. It reports false if the process shuts
// down first.
func (p *process) awaitStarted() bool {
	for _, l := range p.launches {
		for in := p.latest(l); !in.node.AwaitStarted(p.ctx); in = p.latest(l) {
			if !wake.On(p.ctx, in.done) || p.latest(l) == in {
				<-p.ctx.Done()
				return false
			}
		}
	}
	return true
}

// wait returns when the process has been shut down and all nodes have stopped.
func (p *process) wait() {
	<-p.ctx.Done()
	p.running.Go(func() { // a service that is starting again is waited for too, and no other starts after it
		p.starting.Lock()
		defer p.starting.Unlock()
	})
	p.running.Wait()
}

// launchOf returns the launch of a service. The admin object passes only the names of existing services.
func (p *process) launchOf(service string) *Launch {
	return p.launches[slices.IndexFunc(p.launches, func(l *Launch) bool { return l.service.Name == service })]
}

func (p *process) latest(l *Launch) *instance {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.instances[l]
}

func (p *process) stopService(service string) error {
	p.starting.Lock()
	in := p.latest(p.launchOf(service))
	if in == nil { // the process failed to start
		p.starting.Unlock()
		return p.ctx.Err()
	}
	in.stop(errServiceStopped)
	p.starting.Unlock()
	<-in.done
	return nil
}

func (p *process) startService(service string) error { return p.reopen(p.ctx, p.launchOf(service)) }

// reopen runs a new node for a launch whose node has stopped, unless ctx is done.
func (p *process) reopen(ctx context.Context, l *Launch) error {
	p.starting.Lock()
	defer p.starting.Unlock()
	if err := ctx.Err(); err != nil {
		return err
	}
	in, err := p.open(l)
	if err != nil {
		return err
	}
	if p.admin != nil {
		p.admin.attach(in)
	}
	p.host.Restarted(in.node.Log(), in.node.Info())
	in.node.AwaitRegistration()
	p.run(in)
	return nil
}

// status describes the nodes in one line.
func (p *process) status() string {
	var parts []string
	for _, l := range p.launches {
		in, text := p.latest(l), "stopped"
		select {
		case <-in.done:
		default:
			text = in.node.Condition()
		}
		if len(p.launches) > 1 {
			text = l.service.Name + ": " + text
		}
		parts = append(parts, text)
	}
	return strings.Join(parts, "; ")
}
