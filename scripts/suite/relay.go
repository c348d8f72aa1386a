package main

import (
	"path/filepath"

	"floe/scripts/suite/check"
	"floe/scripts/suite/history"
	"floe/scripts/suite/report"
)

// relay is the workload that sends RMR messages through the nodes. It needs the route table for itself.
const relay = "relay"

func judgeRelay(p *report.Page, f runInfo, dir string) error {
	records, err := history.Lines[check.RelayRecord](filepath.Join(dir, relayFile))
	if err != nil {
		return err
	}
	for _, r := range records {
		if r.Receiver == "" {
			p.CountEvents(1, r.Error == "")
		}
	}
	p.AddEventVerdicts(check.Relay(records, f.markedFaults()))
	return nil
}

// relayComplete reports whether the RMR messages that have arrived so far pass the check.
func (r *run) relayComplete() bool {
	records, err := history.Lines[check.RelayRecord](filepath.Join(r.options.Report, relayFile))
	return err == nil && !check.Relay(records, r.runInfo.markedFaults()).IsBroken()
}
