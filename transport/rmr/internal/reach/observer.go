// Package reach observes whether this node can connect to RMR applications, and if not, why.
//
// A node has one [Observer], which makes its probes and decides nothing. The prober reads it to withdraw endpoints and
// for the status, the route manager to find out whether an application runs, and the relay for its detours.
package reach

import (
	"context"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"floe/cluster/presence"
)

// Workers limits the concurrent probes of a round.
const Workers = 64

// Observer probes addresses by connecting to them, and keeps the [State] of the watched addresses. It is safe for
// concurrent use.
type Observer struct {
	// Dial opens a connection.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
	// Presence discards what this node observed before a cut or a pause. It may be nil.
	Presence *presence.Watch

	mu      sync.Mutex
	watched map[string]State
	held    map[string]net.Conn // nil while an address has no connection; see hold.go
	since   time.Time           // start of the period of presence that the states belong to
}

// Round replaces the watched addresses, and probes each once. It also watches the addresses in held, but keeps their
// connections, and probes them only while they have none.
func (o *Observer) Round(ctx context.Context, timeout time.Duration, addresses []string, held ...string) {
	o.watch(slices.Concat(addresses, held))
	addresses = slices.Concat(addresses, o.hold(held))
	slices.Sort(addresses)
	addresses = slices.Compact(addresses)
	work := make(chan string)
	var probing sync.WaitGroup
	for range min(Workers, len(addresses)) {
		probing.Go(func() {
			for address := range work {
				o.probe(ctx, timeout, address)
			}
		})
	}
	for _, address := range addresses {
		if ctx.Err() != nil {
			break
		}
		work <- address
	}
	close(work)
	probing.Wait()
}

// State returns what is known about an address, which is nothing unless it is watched.
func (o *Observer) State(address string) State {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.dropOldEvidence()
	state := o.watched[address]
	state.connected = o.held[address] != nil
	return state
}

// Reaches reports whether any of the addresses accepts a connection now. They need not be watched.
func (o *Observer) Reaches(ctx context.Context, timeout time.Duration, addresses ...string) bool {
	_, found := First(ctx, addresses, func(ctx context.Context, address string) bool {
		return o.probe(ctx, timeout, address) == Accepted
	})
	return found
}

// First tries all candidates at once, and returns the first that succeeds. It cancels the other attempts and waits for
// them.
func First(ctx context.Context, candidates []string, try func(context.Context, string) bool) (first string, found bool) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var succeeded atomic.Bool
	var trying sync.WaitGroup
	for _, candidate := range candidates {
		trying.Go(func() {
			if try(ctx, candidate) && succeeded.CompareAndSwap(false, true) {
				first = candidate
				cancel()
			}
		})
	}
	trying.Wait()
	return first, succeeded.Load()
}

func (o *Observer) watch(addresses []string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	watched := make(map[string]State, len(addresses))
	for _, address := range addresses {
		watched[address] = o.watched[address]
	}
	o.watched = watched
}

func (o *Observer) probe(ctx context.Context, timeout time.Duration, address string) Outcome {
	limited, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	began := time.Now()
	conn, err := o.Dial(limited, "tcp", address)
	if err == nil {
		o.keepOrClose(ctx, address, conn)
	}
	outcome := OutcomeOf(err)
	if ctx.Err() == nil { // otherwise a failure is not the application's fault
		o.record(address, outcome, began)
	}
	return outcome
}

func (o *Observer) record(address string, outcome Outcome, began time.Time) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.dropOldEvidence()
	state, watched := o.watched[address]
	if !watched || began.Before(o.since) {
		return
	}
	state.record(outcome, time.Now())
	o.watched[address] = state
}

// dropOldEvidence forgets the probes from before this node's last absence. o.mu must be held.
func (o *Observer) dropOldEvidence() {
	if since := o.Presence.Since(); !since.Equal(o.since) {
		o.since = since
		for address := range o.watched {
			o.watched[address] = State{}
		}
	}
}
