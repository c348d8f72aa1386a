package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"time"

	"floe/transport/http/client"
)

// scaleSize measures an empty cluster of one size.
type scaleSize struct {
	nodes, changes int
	rest, idle     time.Duration
}

func (z scaleSize) targets() []target {
	switch {
	case z.nodes == scaleVoters:
		return []target{{metric: scaleCores, limit: 0.05}}
	case z.nodes < 100:
		return nil
	}
	return []target{
		{metric: scaleFormed, limit: 60}, {metric: scaleCores, limit: 0.6},
		{metric: scaleElections},
		{metric: scaleEverywhere, limit: 1000}, {metric: scaleFailover, limit: 2000},
		{metric: scaleStatus, limit: 1000}, {metric: scaleNodeMB, limit: 40},
	}
}

func (z scaleSize) run(ctx context.Context, b *bench, _ system) (sample, error) {
	return b.onScaleCluster(ctx, z.nodes, z.measure)
}

func (z scaleSize) measure(ctx context.Context, c *scaleCluster, s sample) error {
	leader, firstTerm, err := c.leader(ctx)
	if err := errors.Join(err, sleep(ctx, z.rest)); err != nil {
		return err
	}
	if s[scaleCores], err = c.idleCores(ctx, z.idle); err != nil {
		return err
	}
	if err := errors.Join(c.recordFootprints(leader, s), c.timeChanges(ctx, leader, z.changes, s), c.timeStatus(ctx, s)); err != nil {
		return err
	}
	leader, lastTerm, err := c.leader(ctx)
	if err != nil {
		return err
	}
	s[scaleElections] = lastTerm - firstTerm
	return c.timeFailover(ctx, leader, s)
}

// recordFootprints adds the nodes' memory use and number of file descriptors to s.
func (c *scaleCluster) recordFootprints(leader int, s sample) error {
	for i, node := range c.servers {
		mb, errMemory := memoryOf([]int{node.pid}, "VmRSS")
		files, errFiles := os.ReadDir(fmt.Sprintf("/proc/%d/fd", node.pid))
		if err := errors.Join(errMemory, errFiles); err != nil {
			return err
		}
		if i == leader {
			s[leaderRSS], s[scaleLeaderFiles] = mb, float64(len(files))
		} else if i >= c.voters || len(c.servers) == c.voters {
			s[scaleNodeMB], s[scaleNodeFiles] = max(s[scaleNodeMB], mb), max(s[scaleNodeFiles], float64(len(files)))
		}
	}
	return nil
}

// timeChanges creates topics one at a time, and waits for each in a watch on every node.
func (c *scaleCluster) timeChanges(ctx context.Context, leader, count int, s sample) error {
	ctx, cancel := context.WithTimeout(ctx, scaleLimit)
	defer cancel()
	var watches []*client.Watch
	for _, node := range c.servers {
		api := node.api()
		defer api.Close()
		w := api.Watch(ctx, nil)
		defer w.Close()
		if _, err := w.Next(); err != nil { // the first event confirms that it is open
			return err
		}
		watches = append(watches, w)
	}
	api := c.servers[leader].api()
	defer api.Close()
	var committed, everywhere []time.Duration
	for i := range count {
		begin := time.Now()
		if _, err := api.Create(ctx, scaleTopic(i)); err != nil {
			return err
		}
		committed = append(committed, time.Since(begin))
		for _, w := range watches {
			if err := watchFor(w, scaleTopic(i)); err != nil {
				return err
			}
		}
		everywhere = append(everywhere, time.Since(begin))
	}
	middle, _ := percentiles(committed)
	_, high := percentiles(everywhere)
	s[scaleCommit], s[scaleEverywhere] = middle/1000, high/1000
	return nil
}

func watchFor(w *client.Watch, topic string) error {
	for {
		if event, err := w.Next(); err != nil || event.Change != nil && slices.Contains(event.Change.Topics, topic) {
			return err
		}
	}
}

// timeStatus runs floe status against the first, the middle and the last node.
func (c *scaleCluster) timeStatus(ctx context.Context, s sample) error {
	for _, i := range []int{0, len(c.servers) / 2, len(c.servers) - 1} {
		begin := time.Now()
		out, err := exec.CommandContext(ctx, c.program, "status",
			"--addr", c.servers[i].http, "--timeout", requestLimit.String()).CombinedOutput()
		if err != nil {
			return fmt.Errorf("floe status: %w\n%s", err, out)
		}
		s[scaleStatus] = max(s[scaleStatus], milliseconds(time.Since(begin)))
		s[scaleStatusLines] = max(s[scaleStatusLines], float64(bytes.Count(out, []byte("\n"))))
	}
	return nil
}

// timeFailover kills the leader and makes a change through the last node.
func (c *scaleCluster) timeFailover(ctx context.Context, leader int, s sample) error {
	begin := time.Now()
	if err := c.servers[leader].kill(); err != nil {
		return err
	}
	c.servers = slices.Delete(c.servers, leader, leader+1)
	last := c.servers[len(c.servers)-1]
	api := last.api()
	defer api.Close()
	attempts := 0
	err := last.eventually(ctx, func(ctx context.Context) error {
		attempts++
		_, err := api.Create(ctx, fmt.Sprintf("failover-%d", attempts))
		return err
	})
	s[scaleFailover] = milliseconds(time.Since(begin))
	return err
}
