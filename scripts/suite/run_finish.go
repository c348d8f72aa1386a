package main

import (
	"context"
	"slices"
	"time"

	"floe/scripts/suite/check"
	"floe/scripts/suite/workload"
)

// finish waits for the last events and reads the final state.
func (r *run) finish(ctx context.Context) error {
	r.phase("final reads")
	r.runInfo.Calm.End = r.log.Now()
	r.runInfo.LeaderChanges = r.watch.changes()
	if r.paths != nil {
		r.finishPaths(ctx)
		return nil
	}
	if r.operator != nil {
		r.finishProcedures(ctx)
		return nil
	}
	if r.backlogs != nil {
		r.backlogs.Finish(ctx)
	}
	if r.nats != nil {
		r.nats.Settle(ctx, r.natsComplete)
	}
	if r.relay != nil {
		r.relay.Settle(ctx, r.relayComplete)
	}
	if r.bursts != nil {
		r.runInfo.Bursts = r.bursts.Finish()
	}
	if r.events != nil {
		settling, cancel := context.WithTimeout(ctx, settleTime)
		defer cancel()
		r.events.Settle(settling, r.complete)
	}
	if r.federation != nil {
		settling, cancel := context.WithTimeout(ctx, settleTime)
		defer cancel()
		r.federation.Events.Settle(settling, r.linksComplete)
	}
	if r.durable != nil {
		r.durable.Finish(ctx)
	}
	if r.latest != nil {
		r.finishLatest(ctx)
	}
	r.finishRecords(ctx)
	routes := ""
	for _, step := range []func(context.Context){
		func(ctx context.Context) { routes = workload.Final(ctx, r.log, r.serving()) },
		func(ctx context.Context) { r.watch.digests(ctx, r.serving()) },
		func(ctx context.Context) {
			if r.apps != nil {
				r.apps.Finish(ctx, routes)
			}
		},
	} {
		// Each step has its own timeout, so that one that times out does not make the next ones fail.
		within, cancel := context.WithTimeout(ctx, finalTime)
		step(within)
		cancel()
	}
	return nil
}

const (
	// settleTime limits the wait for late events, and finalTime each of the final reads. Both usually finish at once.
	settleTime = time.Minute
	finalTime  = 30 * time.Second
)

// complete reports whether every event that was published outside a fault has been delivered.
func (r *run) complete() bool {
	if r.options.Time > 2*time.Minute {
		return false // reading the logs would take longer than waiting for deliveries to stop
	}
	result, err := eventResult(r.runInfo, r.options.Report)
	return err == nil && result.LostAfterFaults == 0 && r.steeringComplete()
}

// natsComplete reports whether the NATS messages that have arrived so far pass all checks.
func (r *run) natsComplete() bool {
	records, err := natsRun(r.runInfo, r.options.Report)
	return err == nil && !slices.ContainsFunc(check.NATS(records), check.Verdict.IsBroken)
}
