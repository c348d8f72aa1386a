package main

import (
	"cmp"
	"context"
	"encoding/json"
	"sync"
	"time"

	"floe/scripts/suite/check"
	"floe/scripts/suite/history"
	"floe/scripts/suite/lab"
	"floe/transport/http/api"
)

const (
	// healthLimit is how long floe status --check may still fail after the final reads.
	healthLimit = 30 * time.Second
	healthPace  = 500 * time.Millisecond
)

// checkHealth records the result of floe status --check on every member of a lab.
func (r *run) checkHealth(ctx context.Context) {
	var all sync.WaitGroup
	defer all.Wait()
	for _, member := range r.everyNode() {
		if n, err := r.lab.Node(member.Name); err == nil {
			all.Go(func() { r.awaitHealth(ctx, n) })
		}
	}
}

// awaitHealth repeats the command for as long as waiting may make it pass.
func (r *run) awaitHealth(ctx context.Context, n *lab.Node) {
	p := r.log.Invoke("health-"+n.Name, n.Name, check.HealthOp, "", nil)
	for deadline := time.Now().Add(healthLimit); ; time.Sleep(healthPace) {
		last := time.Now().After(deadline) || ctx.Err() != nil || r.runInfo.QuietFrom == 0
		output, failure := n.Command(ctx, "status", "--check", "--json")
		var s api.Status
		if err := json.Unmarshal([]byte(output), &s); err != nil {
			if last {
				p.Fail(cmp.Or(failure, err).Error())
				return
			}
			continue
		}
		noteStatus(r.log, n.Name, s)
		if failure == nil || last || check.InReportingPeriod(s.Problems, time.Duration(r.log.Now()-r.runInfo.QuietFrom)) {
			p.OK(&history.Value{Problems: s.Problems, Refused: failure != nil})
			return
		}
	}
}

func noteStatus(log *history.Log, node string, s api.Status) {
	if len(s.Problems)+len(s.Warnings) > 0 {
		log.Note(check.StatusNote, node, "", &history.Value{Problems: s.Problems, Warnings: s.Warnings})
	}
}
