package main

import (
	"context"
	"path/filepath"
	"slices"

	"floe/scripts/suite/check"
	"floe/scripts/suite/history"
	"floe/scripts/suite/lab"
	"floe/scripts/suite/report"
	"floe/scripts/suite/schedule"
	"floe/scripts/suite/workload"
)

// recordsWorkload changes every kind of replicated record.
const recordsWorkload = "records"

// hasRecords reports whether the run has the workload records, which comes with each procedure that rebuilds the state.
func (o options) hasRecords() bool {
	if o.Workload.operated() {
		return slices.ContainsFunc([]schedule.Kind{schedule.Restore, schedule.Recover, schedule.PutBack}, o.injects)
	}
	return o.Workload.has(recordsWorkload)
}

// hasNeighbor reports whether the lab's second cluster is a single node that exists only to be registered.
func (o options) hasNeighbor() bool { return o.hasRecords() && o.farNames() == nil }

// setUpRecords creates the first records of each site that gets them.
func (r *run) setUpRecords(ctx context.Context) error {
	r.records = r.newRecords(lab.HomeSite)
	if r.options.hasNeighbor() {
		neighbor := r.lab.Site(true)
		nodes, err := labNodes(r.lab, neighbor)
		if err != nil {
			return err
		}
		if err := startNodes(ctx, r.lab, nodes); err != nil {
			return err
		}
		r.records.Neighbor = neighbor[0].Peer()
	}
	if err := r.records.Setup(ctx, r.nodes); err != nil || r.programs == nil {
		return err
	}

	r.programs.Managed = map[string]*workload.Records{lab.HomeSite: r.records}
	if r.far == nil {
		return nil
	}
	r.farRecords = r.newRecords(lab.FarSite)
	r.programs.Managed[lab.FarSite] = r.farRecords
	return r.farRecords.Setup(ctx, r.far)
}

func (r *run) newRecords(site string) *workload.Records {
	return &workload.Records{Log: r.log, Site: site, Host: r.lab.ClientHost(), TLS: r.lab.TLS,
		MEIDs: !r.options.Workload.messages()}
}

func (r *run) finishRecords(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, finalTime)
	defer cancel()

	if r.records != nil {
		r.records.Finish(ctx, r.nodes)
	}
	if r.farRecords != nil {
		r.farRecords.Finish(ctx, r.far)
	}
}

func judgeRecords(p *report.Page, ops []history.Op, dir string) error {
	programs, err := history.Lines[check.ProgramRecord](filepath.Join(dir, programFile))
	p.Verdicts = append(p.Verdicts, check.Records(ops, programs))
	return err
}
