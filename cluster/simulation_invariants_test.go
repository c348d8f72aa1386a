package cluster_test

import (
	"context"
	"sync"
	"testing"

	"github.com/hashicorp/go-hclog"

	"floe/cluster"
	"floe/cluster/clustertest"
	"floe/topics"
)

// watch checks the safety invariants while a simulation runs.
type watch struct {
	t    *testing.T
	seed uint64
	ctx  context.Context
	quit context.CancelFunc
	done sync.WaitGroup

	mu        sync.Mutex
	campaigns int               // the number of campaigns
	leaders   map[uint64]string // by term
	digests   map[uint64]topics.Digest
	removals  map[string]uint64 // by node, the term in which it was removed
}

func newWatch(t *testing.T, seed uint64) *watch {
	w := &watch{t: t, seed: seed, leaders: map[uint64]string{}, digests: map[uint64]topics.Digest{}, removals: map[string]uint64{}}
	w.ctx, w.quit = context.WithCancel(context.Background())
	t.Cleanup(func() { w.quit(); w.done.Wait() })
	return w
}

// follow compares each state of a node with those of other nodes at the same index, and with its earlier ones.
func (w *watch) follow(n *clustertest.Node) {
	node := n.Node // a restart replaces n.Node
	w.done.Go(func() {
		for served := uint64(0); ; {
			changed := node.Changed()
			w.compare(node)
			index := node.View().Index
			if index < served {
				w.t.Errorf("seed %d: %s serves index %d after %d", w.seed, node.ID(), index, served)
			}
			served = index
			select {
			case <-changed:
			case <-w.ctx.Done():
				return
			}
		}
	})
}

func (w *watch) compare(n *cluster.Node) {
	view := n.View()
	digest := view.Digest()
	w.mu.Lock()
	defer w.mu.Unlock()
	known, ok := w.digests[view.Index]
	if ok && known != digest {
		w.t.Errorf("seed %d: at index %d, %s has digest %v, but another node had %v", w.seed, view.Index, n.ID(), digest, known)
	}
	w.digests[view.Index] = digest
}

// recordRemoval records that a node was removed in a term.
func (w *watch) recordRemoval(name string, term uint64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.removals[name] = term
}

// forgetRemoval undoes recordRemoval, for a node that joins again.
func (w *watch) forgetRemoval(name string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.removals, name)
}

func (w *watch) elected(name string, term uint64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if before, ok := w.leaders[term]; ok && before != name {
		w.t.Errorf("seed %d: %s and %s were elected in term %d", w.seed, before, name, term)
	}
	w.leaders[term] = name
	if removed, ok := w.removals[name]; ok && term > removed {
		w.t.Errorf("seed %d: %s, removed in term %d, was elected in term %d", w.seed, name, removed, term)
	}
}

func (w *watch) elections() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.campaigns
}

// log returns a node's logger, which observes elections. Raft reports the winner of a term nowhere else.
func (w *watch) log(name string) hclog.Logger {
	return &electionLog{installCounter: installCounter{Logger: hclog.NewNullLogger()}, watch: w, name: name}
}

type electionLog struct {
	installCounter
	watch *watch
	name  string
}

func (l *electionLog) Named(string) hclog.Logger { return l }

// Info records campaigns, winners and installed snapshots.
func (l *electionLog) Info(message string, args ...any) {
	switch message {
	case "Installed remote snapshot":
		l.installCounter.Info(message)
		if l.count.Load() == 15 {
			l.watch.t.Errorf("seed %d: %s installs snapshots over and over", l.watch.seed, l.name)
		}
	case "election won":
		l.watch.elected(l.name, args[1].(uint64))
	case "entering candidate state":
		l.watch.mu.Lock()
		defer l.watch.mu.Unlock()
		l.watch.campaigns++
	}
}
