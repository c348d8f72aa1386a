package main

import (
	"context"
	"errors"
	"path/filepath"
	"slices"

	"floe/scripts/suite/check"
	"floe/scripts/suite/history"
	"floe/scripts/suite/lab"
	"floe/scripts/suite/report"
	"floe/scripts/suite/workload"
)

// latest is the workload of topics with the policy --latest.
const latest = "latest"

// crowd adds large values and many late subscribers to that workload.
const crowd = "crowd"

// newLatest returns nil if the run begins on another release, which may not know the policy. For the same reason it leaves out a far
// cluster that runs one.
func (r *run) newLatest() *workload.Latest {
	if r.options.OtherBinary != "" {
		return nil
	}

	w := &workload.Latest{Log: r.log, Records: r.latestLog, Seed: r.options.Seed, Host: r.lab.ClientHost(), Length: r.options.Time,
		Crowd: r.options.Workload.has(crowd), Sites: []workload.Site{{Name: lab.HomeSite, Nodes: r.nodes}}}
	if r.federation != nil && r.options.FarBinary == "" {
		w.Sites = r.federation.Sites[:]
	}
	return w
}

// finishLatest adds the late subscribers, and waits until all have the last values or have had their time.
func (r *run) finishLatest(ctx context.Context) {
	if r.runInfo.QuietFrom == 0 {
		return
	}
	if err := r.latest.SubscribeLate(ctx); err != nil {
		r.runInfo.Flaws = append(r.runInfo.Flaws, check.Omission{What: "the late subscribers", Reason: err.Error()})
		return
	}
	r.runInfo.LatestSettled = true

	ctx, cancel := context.WithTimeout(ctx, recoveryLimit)
	defer cancel()
	_ = poll(ctx, "the last values", func() error { // the check reports those that are missing
		run, err := latestRun(r.runInfo, r.options.Report)
		if err == nil && slices.ContainsFunc(check.Latest(run), check.Verdict.IsBroken) {
			return errors.New("a subscriber lacks one")
		}
		return err
	})
}

// latestRun reads the records of the latest workload, which may still be growing.
func latestRun(f runInfo, dir string) (check.LatestRun, error) {
	records, err := history.Lines[check.LatestRecord](filepath.Join(dir, latestFile))
	return check.LatestRun{Records: records, Settled: f.LatestSettled, Faults: withLostDisks(f.markedFaults(), f.farNames()),
		Sites: map[string][]string{lab.HomeSite: f.servingNodes(), lab.FarSite: f.farNames()}}, err
}

// judgeLatest checks the latest workload against the faults of all clusters.
func judgeLatest(p *report.Page, f runInfo, dir string) error {
	if f.Versions[otherRelease] != "" {
		const reason = "needs a cluster that runs this release from its start"
		p.Verdicts = append(p.Verdicts, check.Untested(check.LatestEndsOnLast, reason), check.Untested(check.LatestGoesForward, reason))
		return nil
	}

	run, err := latestRun(f, dir)
	if err != nil {
		return err
	}
	for _, r := range run.Records {
		if r.Subscriber == "" {
			p.CountEvents(1, r.Acknowledged)
		}
	}
	p.Verdicts = append(p.Verdicts, check.Latest(run)...)
	return nil
}
