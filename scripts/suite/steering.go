package main

import (
	"errors"
	"os"
	"path/filepath"

	"floe/scripts/suite/check"
	"floe/scripts/suite/history"
	"floe/scripts/suite/report"
)

// clientHost returns an address for subscribers that no network fault affects.
func (r *run) clientHost() string {
	if r.lab != nil {
		return r.lab.ClientHost()
	}
	return r.nodes[0].Local
}

func judgeSteering(p *report.Page, f runInfo, ops []history.Op, dir string) error {
	records, err := history.Lines[check.SteeredEvent](filepath.Join(dir, steeringFile))
	if errors.Is(err, os.ErrNotExist) {
		return nil // the run of an older release
	}
	p.Verdicts = append(p.Verdicts, check.Steering(records, ops, f.markedFaults()))
	return err
}

// steeringComplete reports whether the deliveries so far obey the changes.
func (r *run) steeringComplete() bool {
	ops, _, opsErr := history.Read(filepath.Join(r.options.Report, historyFile))
	records, err := history.Lines[check.SteeredEvent](filepath.Join(r.options.Report, steeringFile))
	return errors.Join(opsErr, err) == nil && !check.Steering(records, ops, r.runInfo.markedFaults()).IsBroken()
}
