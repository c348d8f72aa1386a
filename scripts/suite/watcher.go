package main

import (
	"context"
	"slices"
	"sync"
	"time"

	"floe/scripts/suite/check"
	"floe/scripts/suite/history"
	"floe/scripts/suite/workload"
	"floe/transport/http/api"
	"floe/transport/http/client"
)

// watcher polls the status of every node, to record the leader, and each node's queues and state digest.
type watcher struct {
	log   *history.Log
	nodes []workload.Node
	// symptoms is nil unless the user injects the faults by hand.
	symptoms *symptoms
	// inService, if not nil, selects the nodes that are polled at the moment.
	inService func(node string) bool

	mu      sync.Mutex
	term    uint64
	current string
	leads   int // the number of terms in which a leader was seen
	at      map[string]uint64
}

func (w *watcher) run(ctx context.Context) {
	var all sync.WaitGroup
	defer all.Wait()
	for _, n := range w.nodes {
		all.Go(func() { w.follow(ctx, n) })
	}
}

// pollsPerNote keeps the long texts of problems and warnings from dominating the history.
const pollsPerNote = 4

func (w *watcher) follow(ctx context.Context, n workload.Node) {
	c := n.Client(client.Config{Timeout: time.Second, Stale: true})
	defer c.Close()
	tick := time.NewTicker(check.PollInterval)
	defer tick.Stop()
	for polls := 0; ; polls++ {
		if w.inService == nil || w.inService(n.Name) {
			start := w.log.Now()
			s, err := w.recordStatus(context.WithoutCancel(ctx), c, n) // a cancelled poll would pass for an outage
			if w.symptoms != nil && ctx.Err() == nil {
				w.symptoms.observe(n.Name, check.Span{Start: start, End: w.log.Now()}, s, err)
			}
			if polls%pollsPerNote == 0 {
				noteStatus(w.log, n.Name, s)
			}
		}
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

// recordStatus fetches a node's status and records its digest. The digest and the index describe the same state.
func (w *watcher) recordStatus(ctx context.Context, c *client.Client, n workload.Node) (api.Status, error) {
	p := w.log.Invoke(check.PollerPrefix+n.Name, n.Name, "digest", "", nil)
	s, err := c.Status(ctx)
	switch {
	case err != nil:
		p.Fail(err.Error())
		return s, err
	case s.Digest == "":
		p.Fail("it has no digest")
	default:
		p.OK(&history.Value{Index: s.AppliedIndex, Text: s.Digest, Term: s.Term, Owner: s.Leader, Queues: queuesOf(s)})
	}
	w.noteLeader(s)
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.at == nil {
		w.at = map[string]uint64{}
	}
	w.at[n.Name] = s.AppliedIndex
	return s, nil
}

// queuesOf returns what the responding node has queued, or nil if it does not report that.
func queuesOf(s api.Status) *history.Queues {
	i := slices.IndexFunc(s.Nodes, func(r api.NodeReport) bool { return r.ID == s.Node })
	if i < 0 || s.Nodes[i].Queues == nil {
		return nil
	}
	q := &history.Queues{Subscribers: map[string]int{}, Links: map[string]int{}}
	inFlight := int(s.Nodes[i].Events.Queued)
	for _, b := range s.Nodes[i].Queues.Backlogs {
		inFlight -= b.Events
		switch {
		case b.Topic == "":
			q.Other += b.Events
		case b.Kind == "link":
			q.Links[b.Topic] += b.Events
		default:
			q.Subscribers[b.Topic] += b.Events
		}
	}
	q.Other += max(0, inFlight) // the total lacks saved backlogs that are not resumed yet
	return q
}

// noteLeader records the leader in s if its term is newer than any seen so far.
func (w *watcher) noteLeader(s api.Status) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if s.Leader == "" || s.Term <= w.term {
		return
	}
	w.term, w.current = s.Term, s.Leader
	w.leads++
	w.log.Note("leader", s.Leader, "leads", &history.Value{Index: s.Term})
}

// forgetTerm makes the watcher accept a leader of any term, because the cluster's history may have gone back.
func (w *watcher) forgetTerm() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.term = 0
}

// applied returns the applied index that a node reported last.
func (w *watcher) applied(node string) uint64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.at[node]
}

// leader returns the most recently seen leader.
func (w *watcher) leader() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.current
}

// changes returns how often the leader changed.
func (w *watcher) changes() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return max(0, w.leads-1)
}

// digests records the nodes' digests until all report the same applied index or ctx is done.
func (w *watcher) digests(ctx context.Context, nodes []workload.Node) {
	_ = poll(ctx, "equal applied indexes", func() error { // the digest check reports a timeout
		seen := map[uint64]int{}
		for _, n := range nodes {
			c := n.Client(client.Config{Timeout: time.Second, Stale: true})
			s, err := w.recordStatus(ctx, c, n)
			c.Close()
			if err != nil {
				return err
			}
			seen[s.AppliedIndex]++
		}
		if len(seen) > 1 {
			return errIndexesDiffer
		}
		return nil
	})
}

// pollOnce records each node's status, so that the leader is known. Unlike digests, it does not wait for a cluster with
// other clients to stand still.
func (w *watcher) pollOnce(ctx context.Context) {
	for _, n := range w.nodes {
		c := n.Client(client.Config{Timeout: time.Second, Stale: true})
		_, _ = w.recordStatus(ctx, c, n) // the history has the error
		c.Close()
	}
}
