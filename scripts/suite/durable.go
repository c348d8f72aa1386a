package main

import (
	"cmp"
	"path/filepath"

	"floe/scripts/suite/check"
	"floe/scripts/suite/history"
	"floe/scripts/suite/lab"
	"floe/scripts/suite/report"
	"floe/scripts/suite/workload"
)

// durable is the workload of durable topics. By default, its random faults keep every disk.
const durable = "durable"

func (r *run) newDurable() *workload.Durable {
	d := &workload.Durable{Log: r.log, Records: r.durableLog, Host: r.lab.ClientHost(),
		Sites:         []workload.Site{{Name: lab.HomeSite, Nodes: r.nodes}},
		MixedReleases: r.options.OtherBinary != "" || r.options.FarBinary != ""}
	if r.federation != nil {
		d.Sites = r.federation.Sites[:]
	}
	return d
}

// judgeDurable checks the durable workload against the faults of all clusters.
func judgeDurable(p *report.Page, f runInfo, ops []history.Op, dir string) (err error) {
	run := check.DurableRun{Subscribers: f.DurableSubscribers, Faults: f.Faults, Ops: ops,
		Sites: map[string][]string{lab.HomeSite: f.servingNodes(), lab.FarSite: f.farNames()}}
	result := check.Durable(run, func(record func(check.DurableRecord)) {
		err = cmp.Or(err, history.Scan(filepath.Join(dir, durableFile), record))
	})
	p.Events, p.Verdicts = &result, append(p.Verdicts, result.Verdicts...)
	p.Operations, p.Acknowledged, p.Lost = result.Sent, result.Accepted, result.LostAfterFaults
	return err
}
