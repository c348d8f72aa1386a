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
	// simulateCommand makes this program simulate RMR programs for its parent.
	simulateCommand = "simulate-programs"
	// programsPerProcess keeps a simulator within 4,096 descriptors.
	programsPerProcess = 1000
	// Ports are fixed, because the kernel takes very long to find thousands of free ones. The ranges are apart: after
	// a failover a node also tries the control port at a program's data address.
	firstControlPort, firstDataPort = 11_000, 22_000
)

// scalePrograms measures how fast a route change reaches programs that are spread evenly over the nodes.
type scalePrograms struct {
	nodes, programs int
	rest            time.Duration
}

func (p scalePrograms) run(ctx context.Context, b *bench, _ system) (_ sample, err error) {
	var simulators []*child
	defer func() { // after the nodes, which would dial the vacated ports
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
		if err := p.confirmed(ctx, c.servers[0], 1); err != nil {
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
		return errors.Join(err, c.footprints(leader, s))
	})
}

// startSimulators starts each process when the programs of the one before have their tables.
// It returns the processes that it started, also with an error.
func (p scalePrograms) startSimulators(ctx context.Context, c *scaleCluster) (started []*child, _ error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	for first := 0; first < p.programs; first += programsPerProcess {
		simulator, err := startChild(self, simulateCommand)
		if err != nil {
			return started, err
		}
		started = append(started, simulator)
		var addresses []string
		for i := first; i < min(first+programsPerProcess, p.programs); i++ {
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

func (p scalePrograms) timeChanges(ctx context.Context, at *server, simulators []*child, s sample) error {
	node := at.api()
	defer node.Close()
	var took []float64
	for i := range changes {
		to, begin := fmt.Sprintf("changed%d.ricxapp:4560", i), time.Now()
		loaded, err := node.LoadRoutes(ctx, fmt.Sprintf("updatert|start|bench\nmse|%d|-1|%s\nupdatert|end|1\n", mtype, to), nil)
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
		if err := p.confirmed(ctx, at, loaded.Version); err != nil {
			return err
		}
		took = append(took, milliseconds(last.Sub(begin)))
		s[scaleConfirmed] = max(s[scaleConfirmed], milliseconds(time.Since(begin)))
	}
	s[lastAck] = median(took)
	return nil
}

// confirmed waits until the cluster lists every program with an acknowledged version of at least version.
func (p scalePrograms) confirmed(ctx context.Context, at *server, version uint64) error {
	node := at.api()
	defer node.Close()
	return at.eventually(ctx, func(ctx context.Context) error {
		apps, err := node.Apps(ctx)
		if i := slices.IndexFunc(apps, func(a api.App) bool { return a.VersionAcked < version }); i >= 0 {
			return fmt.Errorf("version %d is not acknowledged by %+v", version, apps[i])
		}
		if err == nil && len(apps) != p.programs {
			return fmt.Errorf("%d of %d programs are registered", len(apps), p.programs)
		}
		return err
	})
}

// lastAcknowledged reads the next answer of each simulator and returns the latest time.
func lastAcknowledged(ctx context.Context, simulators []*child) (time.Time, error) {
	var last int64
	for _, simulator := range simulators {
		line, err := simulator.lineWithin(ctx, "acknowledged", scaleLimit)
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

// simulatePrograms is a simulator. The first line of its input has each program's data, control and route manager
// address, and every further line an endpoint. It answers with the time at which the last program had a table, or
// routed to the endpoint.
func simulatePrograms(ctx context.Context, in io.Reader, out io.Writer) error {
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
		at, err := lastAt(ctx, apps, api.RouteQuery{MType: mtype}, lines.Text())
		if err := errors.Join(err, apps.Faults()); err != nil {
			return err
		}
		fmt.Fprintln(out, "acknowledged", at.UnixNano())
	}
	return lines.Err()
}
