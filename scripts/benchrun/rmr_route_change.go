package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"floe/routing"
	"floe/scripts/rmrapp"
	"floe/transport/http/api"
)

const (
	// appRoutes is the number of entries in the route table that is pushed to the applications.
	appRoutes = 100
	// changesPerRun is how many times a run changes that table.
	changesPerRun = 5
)

// routeChange measures how long a change of one route takes to reach all applications.
type routeChange struct{ nodes, apps int }

func (c routeChange) run(ctx context.Context, b *bench, _ system) (s sample, err error) {
	f, err := b.launchRMR(ctx, c.nodes)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, f.discard()) }()
	text, last := routeText(appRoutes)
	if err := f.servers[0].load(ctx, text); err != nil {
		return nil, err
	}
	apps, err := rmrapp.StartFleet(c.apps, func(i int) rmrapp.Config {
		return rmrapp.Config{RouteManager: f.servers[i%len(f.servers)].rtg, Keep: 4, Forgiving: true}
	})
	if err != nil {
		return nil, err
	}
	defer apps.Close()
	if err := c.awaitTables(ctx, f, apps); err != nil {
		return nil, err
	}
	return c.measure(ctx, f, apps, last)
}

// awaitTables waits until every application has a table and the cluster has recorded every acknowledgement.
func (c routeChange) awaitTables(ctx context.Context, f *fleet, apps rmrapp.Fleet) error {
	return withTimeout(ctx, ackLimit, func(ctx context.Context) error {
		if err := apps.Wait(ctx, "ready", (*rmrapp.App).Ready); err != nil {
			return err
		}
		client := f.servers[0].api()
		defer client.Close()
		for {
			known, err := client.Apps(ctx)
			if err != nil {
				return err
			}
			waits := slices.ContainsFunc(known, func(a api.App) bool { return a.VersionAcked != a.VersionSent })
			if len(known) == c.apps && !waits {
				return nil
			}
			if err := sleep(ctx, 50*time.Millisecond); err != nil {
				return fmt.Errorf("only %d of %d applications are registered: %w", len(known), c.apps, err)
			}
		}
	})
}

// measure changes the route changesPerRun times, and waits for all applications after each change.
func (c routeChange) measure(ctx context.Context, f *fleet, apps rmrapp.Fleet, route api.RouteQuery) (sample, error) {
	var took []float64
	for i := range changesPerRun {
		to := fmt.Sprintf("changed%d.ricxapp:4560", i)
		start := time.Now()
		err := f.servers[0].load(ctx, routeUpdate(route, to))
		if err != nil {
			return nil, err
		}
		at, err := awaitRoute(ctx, apps, route, to)
		if err != nil {
			return nil, err
		}
		took = append(took, milliseconds(at.Sub(start)))
	}
	return sample{lastAck: median(took), worstAck: slices.Max(took)}, apps.Faults()
}

// awaitRoute waits until every application routes to the endpoint, and returns the time of the last acknowledgement.
func awaitRoute(ctx context.Context, apps rmrapp.Fleet, route api.RouteQuery, to string) (time.Time, error) {
	var last time.Time
	err := withTimeout(ctx, ackLimit, func(ctx context.Context) error {
		return apps.Wait(ctx, "using the changed route", func(a *rmrapp.App) bool {
			groups := a.Lookup(route.MType, routing.AnySubID, "")
			return len(groups) == 1 && groups[0][0] == to
		})
	})
	for _, a := range apps {
		if e, ok := a.Last(); ok && e.At.After(last) {
			last = e.At
		}
	}
	return last, err
}
