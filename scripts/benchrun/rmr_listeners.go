package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"syscall"
	"time"

	"floe/scripts/rmrapp"
	"floe/transport/http/api"
)

// listeners measures how long a route change takes to reach RMR applications that only listen for tables and never
// request one. The cluster has three nodes, and a tenth of the registered addresses are unresponsive.
type listeners struct{ apps int }

func (l listeners) run(ctx context.Context, b *bench, _ system) (s sample, err error) {
	apps, err := rmrapp.StartFleet(l.apps, func(int) rmrapp.Config { return rmrapp.Config{Keep: 8} })
	if err != nil {
		return nil, err
	}
	defer apps.Close()
	var addresses []string
	for _, a := range apps {
		addresses = append(addresses, a.ControlAddress())
	}
	for i := range (l.apps + 8) / 9 {
		silent, err := listenSilently(i%2 == 0)
		if err != nil {
			return nil, err
		}
		defer silent.Close()
		addresses = append(addresses, silent.Addr().String())
	}
	f, err := b.launchRMR(ctx, 3)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, f.discard()) }()
	text, route := routeText(appRoutes)
	if err := f.servers[0].load(ctx, text); err != nil {
		return nil, err
	}
	if err := l.serve(ctx, f, addresses, apps); err != nil {
		return nil, err
	}
	return l.measure(ctx, f, apps, route)
}

// listenSilently returns a listener that never accepts or reads. If full is set, its accept queue is filled first, so
// that connection attempts hang as well.
func listenSilently(full bool) (net.Listener, error) {
	l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil || !full {
		return l, err
	}
	raw, err := l.SyscallConn()
	if err != nil {
		return nil, errors.Join(err, l.Close())
	}
	if failed := raw.Control(func(fd uintptr) { err = syscall.Listen(int(fd), 0) }); failed != nil || err != nil {
		return nil, errors.Join(failed, err, l.Close())
	}
	filler, err := net.DialTimeout("tcp", l.Addr().String(), waitTimeout)
	if err != nil {
		return nil, errors.Join(err, l.Close())
	}
	return l, filler.Close()
}

// serve waits until all nodes are voters, registers the addresses, and waits until every application has a table.
func (listeners) serve(ctx context.Context, f *fleet, addresses []string, apps rmrapp.Fleet) error {
	client := f.servers[0].api()
	defer client.Close()
	return withTimeout(ctx, ackLimit, func(ctx context.Context) error {
		for {
			st, err := client.Status(ctx)
			if err == nil && len(st.Members) == len(f.servers) &&
				!slices.ContainsFunc(st.Members, func(m api.Member) bool { return !m.Voter }) {
				break
			}
			if err := sleep(ctx, 50*time.Millisecond); err != nil {
				return err
			}
		}
		if _, err := client.AddListeners(ctx, addresses); err != nil {
			return err
		}
		return apps.Wait(ctx, "ready", (*rmrapp.App).Ready)
	})
}

// measure times changes on a healthy cluster, and then one after the worst possible failure: that of the leader, which
// also serves a third of the applications.
func (listeners) measure(ctx context.Context, f *fleet, apps rmrapp.Fleet, route api.RouteQuery) (sample, error) {
	var steady []time.Duration
	for i := range changesPerRun {
		took, err := timeRouteChange(ctx, f.servers[0], apps, route, fmt.Sprintf("changed%d.ricxapp:4560", i))
		if err != nil {
			return nil, err
		}
		steady = append(steady, took...)
	}
	leader, others, err := f.leader(ctx)
	if err != nil {
		return nil, err
	}
	f.servers = others
	defer leader.stdin.Close()
	if err := leader.killGroup(); err != nil {
		return nil, err
	}
	failover, err := timeRouteChange(ctx, others[0], apps, route, "failover.ricxapp:4560")
	if err != nil {
		return nil, err
	}
	_, steadyMicros := percentiles(steady)
	_, failoverMicros := percentiles(failover)
	return sample{reachP99: steadyMicros / 1000, failoverP99: failoverMicros / 1000}, apps.Faults()
}

// timeRouteChange points a route to an endpoint, and returns how long each application took to apply the change.
func timeRouteChange(ctx context.Context, at *server, apps rmrapp.Fleet, route api.RouteQuery, to string) ([]time.Duration, error) {
	start := time.Now()
	if err := at.load(ctx, routeUpdate(route, to)); err != nil {
		return nil, err
	}
	if _, err := awaitRoute(ctx, apps, route, to); err != nil {
		return nil, err
	}
	took := make([]time.Duration, len(apps))
	for i, a := range apps {
		took[i] = time.Since(start) // fallback, in case the application has not recorded the table yet
		if e, _ := a.Last(); e.At.After(start) {
			took[i] = e.At.Sub(start)
		}
	}
	return took, nil
}
