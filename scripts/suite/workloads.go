package main

import (
	"context"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"sync"

	"floe/scripts/suite/workload"
)

// workloads is a list of workload names.
type workloads []string

// allWorkloads lists the workloads of one cluster, in the order shown to users.
var allWorkloads = workloads{"graph", "routes", "meids", "events", "members", "bursts", "bulk", "backlogs", "nats"}

// specialWorkloads lists the workloads that run only if they are named.
var specialWorkloads = workloads{durable, federation, procedures, linkedProcedures, paths, recordsWorkload, relay, latest, crowd}

// scenarioWorkloads is the default for a scenario on a cluster that the suite starts.
var scenarioWorkloads = workloads{"graph", "routes", "meids", "events", "nats"}

// externalWorkloads is the default for a user's cluster. They leave routes and members alone.
var externalWorkloads = workloads{"graph", "events", "nats"}

// eventWorkloads lists the workloads that count their lost deliveries.
var eventWorkloads = workloads{"events", "bursts", "backlogs", "nats", relay, durable, federation, procedures, linkedProcedures}

// all is the argument that selects allWorkloads.
const all = "all"

// parseWorkloads reads a comma-separated list of workloads, or "all".
func parseWorkloads(text string) (workloads, error) {
	if text == all {
		return allWorkloads, nil
	}
	var chosen workloads
	for word := range strings.SplitSeq(text, ",") {
		word = strings.TrimSpace(word)
		if !allWorkloads.has(word) && !specialWorkloads.has(word) {
			return nil, fmt.Errorf("unknown workload %q: want %s, %s or all", word, strings.Join(allWorkloads, ", "),
				strings.Join(specialWorkloads, ", "))
		}
		if !chosen.has(word) {
			chosen = append(chosen, word)
		}
	}
	return chosen, nil
}

// String writes workloads as parseWorkloads reads them.
func (w workloads) String() string {
	if len(w) == len(allWorkloads) && !slices.ContainsFunc(specialWorkloads, w.has) {
		return all
	}
	return strings.Join(w, ",")
}

func (w workloads) has(name string) bool { return slices.Contains(w, name) }

// messages reports whether the workloads need RMR applications.
func (w workloads) messages() bool { return w.has("routes") || w.has("meids") }

// usesNATS reports whether the workloads need the NATS listener.
func (w workloads) usesNATS() bool { return w.has("nats") || w.has(durable) || w.has(latest) }

// changes reports whether the workloads make changes that are checked for linearizability.
func (w workloads) changes() bool {
	return w.has("graph") || w.has("members") || w.has("bulk") || w.messages()
}

// createWorkloads creates the selected workloads.
func (r *run) createWorkloads() {
	chosen, seed := r.options.Workload, r.options.Seed
	if chosen.has("graph") {
		admin, err := exec.LookPath("icestormadmin")
		if err != nil {
			fmt.Println("icestormadmin is missing, so the graph workload runs without it: run scripts/install-deps")
		}
		r.graph = &workload.Graph{Log: r.log, Nodes: r.nodes, Seed: seed, Admin: admin}
	}
	if chosen.has("events") {
		r.events = &workload.Events{Log: r.log, Sent: r.sent, Got: r.got, Nodes: r.nodes, Seed: seed,
			Rate: r.options.Rate / 2} // each event has about a dozen deliveries
		r.steering = &workload.Steering{Log: r.log, Records: r.steeringLog, Nodes: r.nodes, Seed: seed, Host: r.clientHost()}
	}
	if chosen.messages() {
		r.apps = &workload.Apps{Log: r.log, Messages: r.messages, Nodes: r.nodes, Seed: seed,
			Routes: chosen.has("routes"), MEIDs: chosen.has("meids")}
	}
	if chosen.has("routes") {
		r.routes = &workload.Routes{Log: r.log, Nodes: r.nodes, Seed: seed, Apps: r.apps, Staged: r.lab != nil}
	}
	if chosen.has("meids") {
		r.meids = &workload.MEIDs{Log: r.log, Nodes: r.nodes, Seed: seed, Apps: r.apps}
	}
	if chosen.has("bursts") {
		r.bursts = &workload.Bursts{Log: r.log, Nodes: r.nodes, Seed: seed, Host: r.clientHost()}
	}
	if chosen.has("bulk") {
		r.bulk = &workload.Bulk{Log: r.log, Nodes: r.nodes, Seed: seed}
	}
	if chosen.has("backlogs") {
		r.backlogs = &workload.Backlogs{Log: r.log, Records: r.backlogLog, Nodes: r.nodes, Host: r.lab.ClientHost(),
			Dir: r.lab.Dir()}
		for _, n := range r.lab.Site(false)[r.options.size():] {
			r.backlogs.Spares = append(r.backlogs.Spares, workload.Node{Name: n.Name, HTTP: n.HTTP(), TLS: r.nodes[0].TLS})
		}
	}
	if chosen.has("nats") {
		r.nats = &workload.NATS{Log: r.log, Records: r.natsLog, Nodes: r.nodes, Rate: r.options.Rate}
	}
	if chosen.has(relay) {
		r.relay = &workload.Relay{Log: r.log, Records: r.relayLog, Nodes: r.nodes, Host: r.clientHost(), Rate: r.options.Rate,
			FixedRoutes: r.options.OtherBinary != ""}
	}
	if chosen.has(federation) {
		r.federation = r.newFederation()
	}
	if chosen.has(paths) {
		r.paths = r.newPaths()
	}
	if chosen.has(durable) {
		r.durable = r.newDurable()
	}
	if chosen.has(latest) {
		r.latest = r.newLatest()
	}
	if chosen.has("members") {
		n := r.lab.Nodes[r.options.size()]
		r.members = &workload.Members{Log: r.log, Nodes: r.nodes, Seed: seed, Holds: make(chan chan struct{}),
			Spare: workload.Spare{Name: n.Name, Join: n.JoinAsVoter, Leave: n.Leave, Remove: n.ForceRemove,
				Renew: n.RemoveAndWipe}}
	}
}

// setUp sets up each workload in turn. The cluster must be healthy.
func (r *run) setUp(ctx context.Context) error {
	if r.options.hasRecords() {
		if err := r.setUpRecords(ctx); err != nil {
			return err
		}
	}
	if r.paths != nil {
		if err := r.paths.Setup(ctx); err != nil {
			return err
		}
		return r.useToken(ctx) // from now on, a replica that starts empty cannot join
	}
	if r.operator != nil {
		return r.operator.Setup(ctx)
	}
	if r.federation != nil {
		if err := r.federation.Setup(ctx); err != nil {
			return err
		}
		r.runInfo.LinkSubscribers = r.federation.Events.Subscribers()
	}
	if r.durable != nil {
		if err := r.durable.Setup(ctx); err != nil {
			return err
		}
		r.runInfo.DurableSubscribers = r.durable.Subscribers()
	}
	if r.latest != nil {
		if err := r.latest.Setup(ctx); err != nil {
			return err
		}
	}
	if r.backlogs != nil {
		if err := r.backlogs.Setup(); err != nil {
			return err
		}
	}
	if r.nats != nil {
		if err := r.nats.Setup(); err != nil {
			return err
		}
	}
	if r.relay != nil {
		if err := r.relay.Setup(ctx); err != nil {
			return err
		}
	}
	if r.bulk != nil {
		if err := r.bulk.Setup(); err != nil {
			return err
		}
	}
	if r.bursts != nil {
		if err := r.bursts.Setup(); err != nil {
			return err
		}
	}
	if r.graph != nil {
		if err := r.graph.Setup(ctx); err != nil {
			return err
		}
	}
	if r.apps != nil {
		if err := r.apps.Start(); err != nil {
			return err
		}
		r.runInfo.MEIDSinks = r.apps.SinkNodes()
	}
	if r.routes != nil {
		if err := r.routes.Setup(ctx); err != nil {
			return err
		}
	}
	if r.meids != nil {
		if err := r.meids.Setup(ctx); err != nil {
			return err
		}
	}
	if r.events != nil {
		if err := r.events.Setup(ctx); err != nil {
			return err
		}
		r.runInfo.Subscribers = r.events.Subscribers()
		if err := r.steering.Setup(); err != nil {
			return fmt.Errorf("set up the topics that change: %w", err)
		}
	}
	return nil
}

// work starts all workloads.
func (r *run) work(ctx context.Context, all *sync.WaitGroup) {
	if r.paths != nil {
		all.Go(func() { r.paths.Run(ctx) })
		return
	}
	if r.programs != nil {
		all.Go(func() { r.programs.Run(ctx) })
		return
	}

	changing, cancel := context.WithCancel(ctx)
	var changers sync.WaitGroup
	r.makeChanges(changing, &changers)
	all.Go(changers.Wait)
	r.stopChanges = func() {
		cancel()
		changers.Wait()
	}

	if r.apps != nil {
		all.Go(func() { r.apps.Run(ctx) })
	}
	if r.events != nil {
		all.Go(func() { r.events.Run(ctx) })
		all.Go(func() { r.steering.Run(ctx) })
	}
	if r.bursts != nil {
		all.Go(func() { r.bursts.Run(ctx) })
	}
	if r.backlogs != nil {
		all.Go(func() { r.backlogs.Run(ctx) })
	}
	if r.nats != nil {
		all.Go(func() { r.nats.Run(ctx) })
	}
	if r.relay != nil {
		all.Go(func() { r.relay.Run(ctx) })
	}
	if r.federation != nil {
		all.Go(func() { r.federation.Run(ctx) })
	}
	if r.durable != nil {
		all.Go(func() { r.durable.Run(ctx) })
	}
	if r.latest != nil {
		all.Go(func() { r.latest.Run(ctx) })
	}
	if r.graph != nil && r.lab != nil {
		all.Go(func() { workload.Watch(ctx, r.log, r.nodes) })
	}
	stale := workload.StaleReader{Log: r.log, Nodes: r.nodes, SkipRoutes: r.lab == nil && r.apps == nil}
	if r.apps != nil {
		stale.Sinks = r.apps.Sinks()
	}
	all.Go(func() { stale.Run(ctx) })
}

// makeChanges starts the clients that change the replicated state.
func (r *run) makeChanges(ctx context.Context, all *sync.WaitGroup) {
	if r.graph != nil {
		all.Go(func() { r.graph.Run(ctx) })
	}
	if r.routes != nil {
		all.Go(func() { r.routes.Run(ctx) })
	}
	if r.meids != nil {
		all.Go(func() { r.meids.Run(ctx) })
	}
	if r.members != nil {
		all.Go(func() { r.members.Run(ctx) })
	}
	if r.bulk != nil {
		all.Go(func() { r.bulk.Run(ctx) })
	}
	if r.records != nil {
		all.Go(func() { r.records.Run(ctx, r.nodes) })
	}
	if r.steering != nil {
		all.Go(func() { r.steering.Change(ctx) })
	}
	if r.options.Workload.changes() {
		own := workload.OwnWriter{Log: r.log, Nodes: r.nodes, Seed: r.options.Seed}
		all.Go(func() { own.Run(ctx) })
	}
}
