package main

import (
	"context"
	"path/filepath"
	"slices"
	"time"

	"floe/scripts/suite/check"
	"floe/scripts/suite/history"
	"floe/scripts/suite/lab"
	"floe/scripts/suite/nemesis"
	"floe/scripts/suite/report"
	"floe/scripts/suite/schedule"
	"floe/scripts/suite/workload"
)

// federation is the workload that adds a second cluster, of farNodes voters.
const (
	federation = "federation"
	farNodes   = 3
)

// farNames returns the nodes of the second cluster, if the run has one.
func (o options) farNames() []string {
	if !o.Workload.has(federation) && !o.Workload.has(linkedProcedures) {
		return nil
	}
	return lab.FarNames(farNodes)
}

// hasSpare reports whether the lab has a node that is no permanent member.
func (o options) hasSpare() bool { return o.Workload.has("members") || o.needs(nemesis.Spare) }

// everyNode returns the permanent members of both clusters.
func (r *run) everyNode() []workload.Node { return slices.Concat(r.nodes, r.far) }

func (r *run) isFar(n workload.Node) bool {
	return slices.Contains(r.options.machines()[lab.FarSite], n.Name)
}

func (r *run) newFederation() *workload.Federation {
	site := func(name string, nodes []workload.Node) workload.Site {
		s := workload.Site{Name: name, Nodes: nodes}
		for _, n := range r.lab.Site(name == lab.FarSite)[:len(nodes)] {
			s.Peers = append(s.Peers, n.Peer())
		}
		if r.options.Balancer && name == lab.FarSite {
			s.Peers = []string{lab.BalancerAddress}
		}
		return s
	}
	return &workload.Federation{Host: r.lab.ClientHost(),
		Events: workload.Events{Log: r.log, Sent: r.linkSent, Got: r.linkGot, Seed: r.options.Seed},
		Sites:  [2]workload.Site{site(lab.HomeSite, r.nodes), site(lab.FarSite, r.far)}}
}

// awaitLinks waits until every link has carried a new event from every node, or has had its time.
func (r *run) awaitLinks(ctx context.Context) error {
	since := r.log.Now()
	ctx, cancel := context.WithTimeout(ctx, check.LinkLimit)
	defer cancel()
	return poll(ctx, "the links", func() error { return r.federation.CarriedSince(since, r.everyNode()...) })
}

// linksComplete reports whether every event that crosses a link has arrived, as far as that is quick to find out.
func (r *run) linksComplete() bool {
	if r.options.Time > 2*time.Minute {
		return false
	}
	result, err := federationResult(r.runInfo, nil, r.options.Report)
	return err == nil && result.LostAfterFaults == 0
}

// federationResult reads and checks the logs of the federation workload, which may still be growing.
func federationResult(f runInfo, ops []history.Op, dir string) (check.EventResult, error) {
	sent, err := history.Lines[check.Publication](filepath.Join(dir, linkSentFile))
	if err != nil {
		return check.EventResult{}, err
	}
	run := check.FederationRun{Ops: ops,
		Sites: map[string][]string{lab.HomeSite: f.servingNodes(), lab.FarSite: f.farNames()},
		EventRun: check.EventRun{Links: workload.FederationLinks, Subscribers: f.LinkSubscribers, Sent: sent,
			Faults: withLostDisks(f.Faults, f.farNames()), QuietFrom: f.QuietFrom}}
	result := check.Federation(run, func(deliver func(check.EventDelivery)) {
		err = history.Scan(filepath.Join(dir, linkGotFile), deliver)
	})
	return result, err
}

// withLostDisks extends each recovery, which names only its survivor, to the far nodes that lose their disks in it.
func withLostDisks(faults []check.Fault, far []string) []check.Fault {
	faults = slices.Clone(faults)
	for i, f := range faults {
		if f.Kind == string(schedule.Recover) {
			faults[i].Nodes, faults[i].Effect = far, check.Wiped
		}
	}
	return faults
}

// judgeFederation checks the links. It returns the faults and the operations of the home cluster, which is all that
// the other checks know.
func judgeFederation(p *report.Page, f runInfo, ops []history.Op, dir string) ([]check.Fault, []history.Op, error) {
	result, err := federationResult(f, ops, dir)
	p.Events, p.Verdicts = &result, append(p.Verdicts, result.Verdicts...)
	p.Operations, p.Acknowledged, p.Lost = p.Operations+result.Sent, p.Acknowledged+result.Accepted, p.Lost+result.LostAfterFaults
	farNames := f.farNames()
	far := func(name string) bool { return slices.Contains(farNames, name) }
	var faults []check.Fault
	for _, fault := range f.Faults {
		if fault.Nodes = slices.DeleteFunc(slices.Clone(fault.Nodes), far); len(fault.Nodes) > 0 && !fault.Between {
			faults = append(faults, fault)
		}
	}
	return faults, slices.DeleteFunc(slices.Clone(ops), func(o history.Op) bool { return far(o.Node) }), err
}
