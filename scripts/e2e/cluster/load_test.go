package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"floe/scripts/floetest"
	"floe/transport/http/api"
	"floe/transport/http/client"
)

// createLoad creates topics one at a time, rotating through the nodes, until it is stopped.
type createLoad struct {
	cancel context.CancelFunc
	done   chan struct{}

	mu      sync.Mutex
	changed chan struct{}
	last    time.Time
	made    createResults
}

// createResults lists the topic names by the outcome of their create call.
type createResults struct {
	acked, failed, unknown []string
	// gap is the longest time between two acknowledged creates.
	gap time.Duration
}

// startCreateLoad starts creating topics whose names begin with prefix. It stops when the test ends, at the latest.
func startCreateLoad(t *testing.T, nodes []*floetest.Node, prefix string) *createLoad {
	t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	l := &createLoad{cancel: cancel, done: make(chan struct{}), changed: make(chan struct{}), last: time.Now()}
	var clients []*client.Client
	for _, n := range nodes {
		clients = append(clients, n.Client(5*time.Second))
	}
	go func() {
		defer close(l.done)
		for i := 0; ctx.Err() == nil; i++ {
			name := fmt.Sprintf("%s%d", prefix, i)
			_, err := clients[i%len(clients)].Create(ctx, name)
			if ctx.Err() == nil {
				l.record(name, err)
			}
		}
	}()
	t.Cleanup(func() { l.stop() })
	return l
}

func (l *createLoad) record(name string, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	var kind *api.Error
	switch {
	case err == nil:
		l.made.acked = append(l.made.acked, name)
		l.made.gap = max(l.made.gap, time.Since(l.last))
		l.last = time.Now()
	case errors.As(err, &kind) && kind.Kind == api.UnknownOutcome:
		l.made.unknown = append(l.made.unknown, name)
	default:
		l.made.failed = append(l.made.failed, name)
	}
	close(l.changed)
	l.changed = make(chan struct{})
}

// wait waits until n more creates are acknowledged.
func (l *createLoad) wait(t *testing.T, n int) {
	t.Helper()
	late := time.After(floetest.Patience)
	l.mu.Lock()
	want := len(l.made.acked) + n
	l.mu.Unlock()
	for {
		l.mu.Lock()
		have, changed := len(l.made.acked), l.changed
		l.mu.Unlock()
		if have >= want {
			return
		}
		select {
		case <-changed:
		case <-late:
			t.Fatalf("%d creates acknowledged within %v, want %d", have, floetest.Patience, want)
		}
	}
}

// stop stops the load and returns its results. It may be called more than once.
func (l *createLoad) stop() createResults {
	l.cancel()
	<-l.done
	return l.made
}

// checkHasTopics fails the test unless the node has every topic in acked.
func checkHasTopics(t *testing.T, n *floetest.Node, acked []string) {
	t.Helper()
	have := topicNames(t, n)
	for _, name := range acked {
		if !slices.Contains(have, name) {
			t.Errorf("%s: acknowledged topic %s is missing", n.ID, name)
		}
	}
}
