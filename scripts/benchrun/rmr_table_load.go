package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"time"

	"floe/scripts/rmrapp"
	"floe/transport/http/api"
)

const (
	// topicPause is the interval between topic creations during a load.
	topicPause = 2 * time.Millisecond
	// restPeriod is how long a cluster stays idle after a load before its memory is read.
	restPeriod = 5 * time.Second
	// ackLimit is how long applications may take to receive a table.
	ackLimit = 60 * time.Second
)

// tableLoad loads a route table, or a MEID map if meids is not 0, into a new cluster with one application.
type tableLoad struct{ nodes, entries, meids int }

// run loads the table twice: into an idle cluster to time the load, and into a cluster that is creating topics to
// measure how long the load delays them.
func (l tableLoad) run(ctx context.Context, b *bench, _ system) (sample, error) {
	s, err := l.measureLoad(ctx, b)
	if err != nil {
		return nil, err
	}
	h, err := l.measureDelay(ctx, b)
	maps.Copy(s, h)
	return s, err
}

// loadCluster is a cluster with one application that has received firstTable.
type loadCluster struct {
	*fleet
	leader    *server
	followers []*server
	app       *rmrapp.App
}

func (b *bench) startLoadCluster(ctx context.Context, nodes int) (_ *loadCluster, err error) {
	f, err := b.launchRMR(ctx, nodes)
	if err != nil {
		return nil, err
	}
	s := &loadCluster{fleet: f}
	defer func() {
		if err != nil {
			err = errors.Join(err, s.close())
		}
	}()
	if s.leader, s.followers, err = f.leader(ctx); err != nil {
		return nil, err
	}
	if err := s.leader.load(ctx, firstTable); err != nil {
		return nil, err
	}
	if s.app, err = rmrapp.Start(rmrapp.Config{RouteManager: f.servers[0].rtg}); err != nil {
		return nil, err
	}
	return s, withTimeout(ctx, ackLimit, s.app.WaitReady)
}

func (s *loadCluster) close() error {
	if s.app != nil {
		s.app.Close()
	}
	return s.fleet.discard()
}

// measureLoad measures the duration, CPU time and memory use of a load.
func (l tableLoad) measureLoad(ctx context.Context, b *bench) (s sample, err error) {
	c, err := b.startLoadCluster(ctx, l.nodes)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, c.close()) }()
	file, last, err := l.write(c.dir)
	if err != nil {
		return nil, err
	}
	before, err := c.cpu()
	if err != nil {
		return nil, err
	}
	start := time.Now()
	if err := b.loadFile(ctx, c.leader, file); err != nil {
		return nil, err
	}
	if err := c.checkRoute(ctx, last); err != nil {
		return nil, err
	}
	done := time.Now()
	after, err := c.cpu()
	if err != nil {
		return nil, err
	}
	at, err := appliedAt(ctx, c.app, last)
	if err != nil {
		return nil, err
	}
	s = sample{readable: milliseconds(done.Sub(start)), acked: milliseconds(at.Sub(start)), loadCPU: milliseconds(after - before)}
	return s, recordMemory(ctx, s, c.leader, c.followers)
}

// measureDelay measures how long a load delays topic creation at the leader. For comparison, it creates topics on a
// separate node at the same time.
func (l tableLoad) measureDelay(ctx context.Context, b *bench) (s sample, err error) {
	c, err := b.startLoadCluster(ctx, l.nodes)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, c.close()) }()
	control, err := b.launchRMR(ctx, 1)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, control.discard()) }()
	file, last, err := l.write(c.dir)
	if err != nil {
		return nil, err
	}
	return whileCreatingTopics(ctx, c.leader, control.servers[0], func() error {
		if err := b.loadFile(ctx, c.leader, file); err != nil {
			return err
		}
		return c.checkRoute(ctx, last)
	})
}

// write writes the table to a file in dir. It returns the path and a query that matches the table's last record.
func (l tableLoad) write(dir string) (string, api.RouteQuery, error) {
	text, last := routeText(l.entries)
	if l.meids > 0 {
		text, last = mapText(l.meids, []string{"e2term1.ricplt:38000", "e2term2.ricplt:38000"})
	}
	path := filepath.Join(dir, "routes.txt")
	return path, last, os.WriteFile(path, []byte(text), 0o666)
}

// loadFile loads the file with "floe routes load", as an operator would.
func (b *bench) loadFile(ctx context.Context, s *server, file string) error {
	out, err := exec.CommandContext(ctx, b.floePath, "routes", "load", file,
		"--addr", s.http, "--timeout", requestLimit.String()).CombinedOutput()
	if err != nil {
		return fmt.Errorf("floe routes load: %w\n%s", err, out)
	}
	return nil
}

// checkRoute checks that every node finds a route for q. The lookups are linearizable, so each waits until its node has
// applied the load.
func (f *fleet) checkRoute(ctx context.Context, q api.RouteQuery) error {
	for _, s := range f.servers {
		api := s.api()
		found, err := api.LookupRoute(ctx, q)
		api.Close()
		if err != nil {
			return err
		}
		if found.Reason != "" {
			return fmt.Errorf("no route for %+v after the load: %s", q, found.Reason)
		}
	}
	return nil
}

// appliedAt waits until the application has a route for q, and returns when it acknowledged that table.
func appliedAt(ctx context.Context, app *rmrapp.App, q api.RouteQuery) (time.Time, error) {
	err := withTimeout(ctx, ackLimit, func(ctx context.Context) error {
		return app.Wait(ctx, "using the new table", func(a *rmrapp.App) bool { return a.Lookup(q.MType, q.SubID, q.MEID) != nil })
	})
	event, _ := app.Last()
	return event.At, err
}

// whileCreatingTopics calls action while it creates topics on both nodes. It returns the slowest creation on each.
func whileCreatingTopics(ctx context.Context, leader, control *server, action func() error) (sample, error) {
	stop := make(chan struct{})
	var longest [2]time.Duration
	var errs [3]error
	var wg sync.WaitGroup
	for i, node := range []*server{leader, control} {
		wg.Go(func() { longest[i], errs[i] = createTopicsUntil(ctx, node, stop) })
	}
	errs[2] = action()
	close(stop)
	wg.Wait()
	return sample{createDelay: milliseconds(longest[0]), controlDelay: milliseconds(longest[1])}, errors.Join(errs[:]...)
}

// createTopicsUntil creates topics one at a time until stop is closed, and returns the duration of the slowest request.
// That includes a request that is in flight when stop is closed.
func createTopicsUntil(ctx context.Context, node *server, stop <-chan struct{}) (longest time.Duration, err error) {
	api := node.api()
	defer api.Close()
	for i := 0; ; i++ {
		start := time.Now()
		if _, err := api.Create(ctx, fmt.Sprintf("topic-%d", i)); err != nil {
			return longest, err
		}
		longest = max(longest, time.Since(start))
		select {
		case <-stop:
			return longest, nil
		case <-time.After(topicPause):
		}
	}
}

// recordMemory waits for restPeriod and adds the nodes' memory use to s.
func recordMemory(ctx context.Context, s sample, leader *server, followers []*server) error {
	if err := sleep(ctx, restPeriod); err != nil {
		return err
	}
	var errs []error
	read := func(of *server, field string, to metric) {
		mb, err := memoryOf([]int{of.pid}, field)
		s[to] = max(s[to], mb)
		errs = append(errs, err)
	}
	read(leader, "VmRSS", leaderRSS)
	read(leader, "RssAnon", leaderAnon)
	for _, f := range followers {
		read(f, "VmRSS", followerRSS)
		read(f, "RssAnon", followerAnon)
	}
	return errors.Join(errs...)
}
