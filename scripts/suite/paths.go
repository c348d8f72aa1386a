package main

import (
	"context"
	"fmt"
	"path/filepath"
	"time"

	"floe/scripts/suite/check"
	"floe/scripts/suite/history"
	"floe/scripts/suite/lab"
	"floe/scripts/suite/report"
	"floe/scripts/suite/schedule"
	"floe/scripts/suite/workload"
)

// paths is the workload whose traffic has a way around the faults. It runs alone, on nodes in place of icebox and rtmgr.
const paths = "paths"

// pathKinds lists the faults for which check.Paths knows which ways stay healthy.
var pathKinds = []schedule.Kind{schedule.Hide, schedule.NoNames, schedule.Empty, schedule.Kill}

func (r *run) newPaths() *workload.Paths {
	return &workload.Paths{Log: r.log, Records: r.pathLog, Nodes: r.nodes, Host: r.lab.ClientHost(), Name: lab.HostName,
		NamedAddress: r.lab.NamedAddress(), NBI: fmt.Sprintf("%s:%d", r.lab.Nodes[0].Host, lab.NBIPort)}
}

// finishPaths waits for the last messages.
func (r *run) finishPaths(ctx context.Context) {
	for end := time.Now().Add(workload.Patience); ctx.Err() == nil && time.Now().Before(end); {
		time.Sleep(healthPace)
		result, err := pathResult(r.runInfo, r.options.Report)
		if err != nil || result.LostAfterFaults == 0 {
			return
		}
	}
}

// pathResult reads and checks the records of the workload, which may still be growing.
func pathResult(f runInfo, dir string) (check.EventResult, error) {
	records, err := history.Lines[check.PathRecord](filepath.Join(dir, pathFile))
	return check.Paths(check.PathRun{Records: records, Faults: f.Faults, Nodes: f.servingNodes()}), err
}

func judgePaths(p *report.Page, f runInfo, ops []history.Op, dir string) error {
	result, err := pathResult(f, dir)
	p.Events, p.HomeFaults = &result, f.Faults
	p.Operations, p.Acknowledged, p.Lost = result.Sent, result.Accepted, result.LostAfterFaults
	p.Verdicts = append(p.Verdicts, result.Verdicts...)
	for _, id := range []check.ID{check.LogReplay, check.StaleReads} {
		p.Verdicts = append(p.Verdicts, check.Untested(id, "needs a workload without derived routes"))
	}
	judgeCluster(p, f, ops, nil)
	return err
}
