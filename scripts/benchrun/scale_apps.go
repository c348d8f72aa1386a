package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"floe/scripts/rmrapp"
	"floe/transport/http/api"
)

const (
	// simulateCommand is the subcommand with which benchrun starts itself as a simulator of RMR applications.
	simulateCommand = "simulate-programs"
	// appsPerProcess keeps a simulator below 4,096 file descriptors.
	appsPerProcess = 1000
	// The ports are fixed, because the kernel takes very long to find thousands of free ones. The ranges must not
	// overlap, because after a failover a node also tries the control port on the host of an application's data
	// address.
	firstControlPort, firstDataPort = 11_000, 22_000
)

// scaleApps measures how fast a route change reaches RMR applications that are spread evenly over the nodes.
type scaleApps struct {
	nodes, apps int
	rest        time.Duration
}

func (p scaleApps) run(ctx context.Context, b *bench, _ system) (_ sample, err error) {
	var simulators []*child
	defer func() { // kill the simulators after the nodes, which would otherwise dial the closed ports
		for _, simulator := range simulators {
			err = errors.Join(err, simulator.kill())
		}
	}()
	return b.onScaleCluster(ctx, p.nodes, func(ctx context.Context, c *scaleCluster, s sample) (err error) {
		if err := c.servers[0].addRoutes(ctx, appRoutes); err != nil {
			return err
		}
		begin := time.Now()
		if simulators, err = p.startSimulators(ctx, c); err != nil {
			return err
		}
		if err := p.awaitConfirmed(ctx, c.servers[0], 1); err != nil {
			return err
		}
		s[scaleRegistered] = time.Since(begin).Seconds()
		if err := errors.Join(p.timeChanges(ctx, c.servers[0], simulators, s), sleep(ctx, p.rest)); err != nil {
			return err
		}
		if s[scaleCores], err = c.idleCores(ctx, p.rest/2); err != nil {
			return err
		}
		leader, _, err := c.leader(ctx)
		return errors.Join(err, c.recordFootprints(leader, s))
	})
}

// startSimulators starts the simulators one by one, each after the previous one's applications have their tables. It
// returns the processes that it started, even if it also returns an error.
func (p scaleApps) startSimulators(ctx context.Context, c *scaleCluster) (started []*child, _ error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	for first := 0; first < p.apps; first += appsPerProcess {
		simulator, err := startChild(self, simulateCommand)
		if err != nil {
			return started, err
		}
		started = append(started, simulator)
		var addresses []string
		for i := first; i < min(first+appsPerProcess, p.apps); i++ {
			data, control := fmt.Sprintf("%s:%d", c.ip(i%p.nodes), firstDataPort+i), fmt.Sprintf("127.0.0.1:%d", firstControlPort+i)
			addresses = append(addresses, data, control, c.servers[i%p.nodes].rtg)
		}
		if _, err := fmt.Fprintln(simulator.stdin, strings.Join(addresses, " ")); err != nil {
			return started, err
		}
		if _, err := lastAcknowledged(ctx, []*child{simulator}); err != nil {
			return started, err
		}
	}
	return started, nil
}

func (p scaleApps) timeChanges(ctx context.Context, at *server, simulators []*child, s sample) error {
	node := at.api()
	defer node.Close()
	var took []float64
	for i := range changesPerRun {
		to, begin := fmt.Sprintf("changed%d.ricxapp:4560", i), time.Now()
		loaded, err := node.LoadRoutes(ctx, routeUpdate(api.RouteQuery{MType: mtype, SubID: -1}, to), nil)
		if err != nil {
			return err
		}
		for _, simulator := range simulators {
			if _, err := fmt.Fprintln(simulator.stdin, to); err != nil {
				return err
			}
		}
		last, err := lastAcknowledged(ctx, simulators)
		if err != nil {
			return err
		}
		if err := p.awaitConfirmed(ctx, at, loaded.Version); err != nil {
			return err
		}
		took = append(took, milliseconds(last.Sub(begin)))
		s[scaleConfirmed] = max(s[scaleConfirmed], milliseconds(time.Since(begin)))
	}
	s[lastAck] = median(took)
	return nil
}

// awaitConfirmed waits until the cluster shows that every application has acknowledged version or a later one.
func (p scaleApps) awaitConfirmed(ctx context.Context, at *server, version uint64) error {
	node := at.api()
	defer node.Close()
	return at.eventually(ctx, func(ctx context.Context) error {
		apps, err := node.Apps(ctx)
		if i := slices.IndexFunc(apps, func(a api.App) bool { return a.VersionAcked < version }); i >= 0 {
			return fmt.Errorf("version %d is not acknowledged by %+v", version, apps[i])
		}
		if err == nil && len(apps) != p.apps {
			return fmt.Errorf("%d of %d applications are registered", len(apps), p.apps)
		}
		return err
	})
}

// lastAcknowledged reads the next response of each simulator and returns the latest of their times.
func lastAcknowledged(ctx context.Context, simulators []*child) (time.Time, error) {
	var last int64
	for _, simulator := range simulators {
		line, err := simulator.waitLineWithin(ctx, "acknowledged", scaleLimit)
		if err != nil {
			return time.Time{}, err
		}
		at, err := strconv.ParseInt(strings.TrimPrefix(line, "acknowledged "), 10, 64)
		if err != nil {
			return time.Time{}, err
		}
		last = max(last, at)
	}
	return time.Unix(0, last), nil
}

// simulateApps is the main loop of a simulator process. The first input line holds the data, control and route manager
// address of each application; the response is the time at which all of them had a table. Each further line holds an
// endpoint; the response is the time at which all applications routed to it.
func simulateApps(ctx context.Context, in io.Reader, out io.Writer) error {
	lines := bufio.NewScanner(in)
	lines.Scan()
	addresses := strings.Fields(lines.Text())
	apps, err := rmrapp.StartFleet(len(addresses)/3, func(i int) rmrapp.Config {
		return rmrapp.Config{Listen: addresses[3*i], Control: addresses[3*i+1], RouteManager: addresses[3*i+2], Keep: 4, Queue: 1}
	})
	if err != nil {
		return err
	}
	defer apps.Close()
	if err := apps.Wait(ctx, "ready", (*rmrapp.App).Ready); err != nil {
		return err
	}
	fmt.Fprintln(out, "acknowledged", time.Now().UnixNano())
	for lines.Scan() {
		at, err := awaitRoute(ctx, apps, api.RouteQuery{MType: mtype}, lines.Text())
		if err := errors.Join(err, apps.Faults()); err != nil {
			return err
		}
		fmt.Fprintln(out, "acknowledged", at.UnixNano())
	}
	return lines.Err()
}
