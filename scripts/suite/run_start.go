package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"floe/scripts/suite/lab"
	"floe/scripts/suite/schedule"
)

// start forms the cluster, unless the user has, and sets up the workloads.
func (r *run) start(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	if r.lab != nil {
		err := r.formCluster(ctx)
		if _, exited := errors.AsType[*lab.StartError](err); exited && len(r.options.NodeFlags) > 0 {
			return &inputError{fmt.Errorf("with the node flags %s, %w", strings.Join(r.options.NodeFlags, " "), err)}
		}
		if err != nil {
			return err
		}
	} else {
		r.watch.pollOnce(ctx)
	}
	if err := r.setUp(ctx); err != nil {
		return err
	}
	// A slow start must not shorten the fault-free phase.
	r.options.Started = max(r.options.Started, time.Now().Add(-setUpTime).UnixNano())
	r.printProgress("the cluster is up: %d nodes, faults begin; times count from %s", len(r.everyNode()),
		r.runInfo.Date.Format("15:04:05.000 MST"))
	return r.runInfo.save(r.options.Report)
}

func (r *run) formCluster(ctx context.Context) error {
	if r.options.injects(schedule.Bootstrap) && r.operator == nil {
		if err := r.bootstrap(ctx); err != nil {
			return err
		}
	}
	if err := startNodes(ctx, r.lab, r.nodes); err != nil {
		return err
	}
	if r.far != nil {
		if err := startNodes(ctx, r.lab, r.far); err != nil {
			return err
		}
	}
	if r.lab.TLS && r.operator == nil { // a new cluster knows no token
		if err := r.useToken(ctx); err != nil {
			return err
		}
	}
	if r.deniesByDefault() {
		if err := r.denyByDefault(ctx); err != nil {
			return err
		}
	}
	if r.lab.Advertise {
		if err := checkAdvertised(ctx, r.nodes[0]); err != nil {
			return err
		}
	}
	r.watch.digests(ctx, r.nodes)
	for i := range r.nodes {
		r.gatherFrom(i) // before a large change causes the first entries to be compacted
	}
	return nil
}
