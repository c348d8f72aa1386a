package manager

import (
	"context"
	"encoding/json"
	"sync"
	"time"

	"floe/cluster/wake"
	"floe/fsm"
)

const (
	// maxAwait limits how long a node waits for the acknowledgements of its apps on behalf of a caller.
	maxAwait = 500 * time.Millisecond
	// promptAck is how soon an app that missed a wait must acknowledge a table to be awaited again.
	promptAck = 250 * time.Millisecond
	// awaitedDeltaTimeout replaces Config.DeltaTimeout while a caller waits, so that an app whose library does not
	// acknowledge deltas gets a full table in time.
	awaitedDeltaTimeout = 100 * time.Millisecond
)

// awaitRequest is the body of awaitMethod.
type awaitRequest struct {
	Apps    []string      `json:"apps"`
	Version uint64        `json:"version"`
	Within  time.Duration `json:"within"`
	// Aliased is set if the apps stand in for listen-only apps. It prevents a loop.
	Aliased bool `json:"aliased,omitempty"`
}

// AwaitE2Ts returns once the connected E2 terminations have a table version, when ctx is done, or after
// 500 ms. One that is too slow is not awaited again until it has taken a table promptly.
func (m *Manager) AwaitE2Ts(ctx context.Context, version uint64) {
	v, book := m.cfg.Cluster.View(), m.addresses.Load()
	if m.inStandby() {
		return
	}
	var apps []string
	for _, endpoint := range v.Routes.Facts.E2TAddresses() {
		apps = append(apps, book.receiving(endpoint)...)
	}
	m.await(ctx, v, awaitRequest{Apps: apps, Version: version})
}

// await passes a request to the nodes that serve its apps.
func (m *Manager) await(ctx context.Context, v *fsm.View, r awaitRequest) {
	ctx, cancel := context.WithTimeout(ctx, maxAwait)
	defer cancel()
	deadline, _ := ctx.Deadline()
	byNode := map[string][]string{}
	for _, name := range r.Apps {
		if a, _ := v.App(name); a.Node != "" {
			byNode[a.Node] = append(byNode[a.Node], name)
		}
	}
	var wg sync.WaitGroup
	for node, apps := range byNode {
		// The other node gives up a little earlier, so that it has noted a slow app before the caller's next request.
		body, _ := json.Marshal(awaitRequest{apps, r.Version, time.Until(deadline) * 19 / 20, r.Aliased})
		wg.Go(func() {
			if _, err := m.cfg.Cluster.Call(ctx, node, awaitMethod, body); err != nil {
				m.log.Debug("could not wait for acknowledgements", "node", node, "error", err)
			}
		})
	}
	wg.Wait()
}

// handleAwait handles awaitMethod.
func (m *Manager) handleAwait(ctx context.Context, _ string, body []byte) ([]byte, error) {
	var r awaitRequest
	if err := json.Unmarshal(body, &r); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, min(r.Within, maxAwait))
	defer cancel()
	var wg sync.WaitGroup
	for _, name := range r.Apps {
		d := m.driver(name)
		if d == nil {
			continue
		}
		if alias := d.status.Load().alias; alias != "" && !r.Aliased {
			other := awaitRequest{Apps: []string{alias}, Version: r.Version, Aliased: true}
			wg.Go(func() { m.await(ctx, m.cfg.Cluster.View(), other) })
		} else {
			wg.Go(func() { d.await(ctx, r.Version) })
		}
	}
	wg.Wait()
	return nil, nil
}

// await waits for the app to have version. The app's table does not wait for the next regular snapshot.
func (d *driver) await(ctx context.Context, version uint64) {
	d.waiters.Add(1)
	defer d.waiters.Add(-1)
	for pushed := false; ; {
		published, changed := d.published.Next(), d.m.cfg.Cluster.Changed()
		s := d.status.Load()
		if max(s.acked, s.read) >= version || !s.connected || s.promptAcks < d.promptAcksNeeded.Load() {
			return
		}
		if !pushed && d.m.cfg.Cluster.View().TableVersion() >= version {
			pushed = true
			d.m.refreshSnapshot()
			d.changed.Notify()
		}
		if !wake.On(ctx, published, changed) {
			d.promptAcksNeeded.Store(s.promptAcks + 1)
			return
		}
	}
}

// deltaTimeout returns how long the app may take to acknowledge its first delta.
func (s *session) deltaTimeout(in *inputs) time.Duration {
	if in.awaited {
		return min(s.cfg.DeltaTimeout, awaitedDeltaTimeout)
	}
	return s.cfg.DeltaTimeout
}

// retest schedules one extra table for an app that missed a wait and has caught up. If the app was only paused, it takes
// that table promptly, and the next subscription call waits for it again.
type retest struct {
	at   time.Time
	miss uint64 // the value of inputs.promptNeeded that has had its extra table
	due  bool   // the app gets an empty update, unless another table goes first
}

// noteSpeed records how long the app took for the table in flight.
func (s *session) noteSpeed(in *inputs) {
	switch {
	case in.now.Sub(s.status.sentAt) <= promptAck:
		s.status.promptAcks++
	case s.status.promptAcks < in.promptNeeded && s.retest.miss != in.promptNeeded:
		s.retest = retest{at: in.now.Add(promptAck), miss: in.promptNeeded}
	}
}

// retestIfDue returns the time until the next check.
func (s *session) retestIfDue(in *inputs) time.Duration {
	if in.now.Before(s.retest.at) {
		return s.retest.at.Sub(in.now)
	}
	if s.retest.at.IsZero() {
		return idleWait
	}
	s.retest.at = time.Time{}
	if s.conn != nil && s.conn.deltas.passed {
		s.retest.due = true // the app may be slow because a send waits, and a full table then crashes RMR before 4.9.2
	} else {
		s.invalidate()
	}
	return idleWait
}
