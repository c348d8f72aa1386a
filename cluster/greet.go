package cluster

import (
	"context"
	"math"
	"slices"
	"sync"
	"time"

	"floe/cluster/internal/peers"
	"floe/cluster/logstore"
)

// Resolver is an optional interface of a [Caller]. With it, a name in a join
// list stands for all its addresses. *wire.Client is one.
type Resolver interface {
	// Resolve returns the addresses that a host:port stands for now.
	Resolve(ctx context.Context, address string) ([]string, error)
}

// greeting is one answer to a hello.
type greeting struct {
	place   string // what was resolved to address
	address string
	info    nodeInfo
	err     error
}

// greet says hello at all addresses of all places at once. It returns the
// answers and failures in the order of the places, one answer for each process
// other than this one.
func (n *Node) greet(ctx context.Context, places []string) []greeting {
	return n.greetUntil(ctx, places, func(nodeInfo) bool { return false })
}

// greetUntil is greet that waits only a moment longer once an answer is enough.
// Addresses that have not answered by then are left out.
func (n *Node) greetUntil(ctx context.Context, places []string, enough func(nodeInfo) bool) []greeting {
	return n.greetSome(ctx, places, math.MaxInt, enough)
}

// greetSome is greetUntil that tries at most perName addresses of each name.
func (n *Node) greetSome(ctx context.Context, places []string, perName int, enough func(nodeInfo) bool) []greeting {
	round, cancel := context.WithCancel(ctx)
	defer cancel()
	finish := sync.OnceFunc(func() { time.AfterFunc(lookSoon, cancel) })
	all := slices.Concat(inParallel(places, func(place string) []greeting {
		addresses, err := n.resolve(round, place)
		if err != nil {
			return []greeting{{place: place, address: place, err: err}}
		}
		return inParallel(peers.Sample(addresses, perName), func(address string) greeting {
			g := n.greetAddress(round, address)
			g.place = place
			if g.err == nil && g.info.Nonce != n.nonce && enough(g.info) {
				finish()
			}
			return g
		})
	})...)
	cutShort := round.Err() != nil && ctx.Err() == nil
	seen := map[string]bool{n.nonce: true}
	return slices.DeleteFunc(all, func(g greeting) bool {
		if g.err != nil {
			return cutShort
		}
		repeated := seen[g.info.Nonce]
		seen[g.info.Nonce] = true
		return repeated
	})
}

func (n *Node) greetAddress(ctx context.Context, address string) greeting {
	limited, cancel := context.WithTimeout(ctx, n.cfg.Timing.askTime())
	defer cancel()
	info, err := ask[nodeInfo](limited, n, address, "cluster.hello", n.info())
	if err == nil {
		n.learn(info)
	} else if ctx.Err() == nil {
		n.book.Failed(address)
	}
	return greeting{address: address, info: info, err: err}
}

// resolve looks a place up. Nothing is cached.
func (n *Node) resolve(ctx context.Context, place string) ([]string, error) {
	resolver, ok := n.cfg.Network.Caller.(Resolver)
	if !ok {
		return []string{place}, nil
	}
	ctx, cancel := context.WithTimeout(ctx, DefaultTimeout)
	defer cancel()
	addresses, err := resolver.Resolve(ctx, place)
	slices.Sort(addresses) // a problem's text must not change with the order of DNS records
	return addresses, err
}

// admitsNodes reports whether a node can pass a join request on to a leader.
func admitsNodes(info nodeInfo) bool { return info.State == logstore.Member && info.Leader != "" }

// memberAt returns the address of a member among those that a name stands for,
// or the name if none answers.
func (n *Node) memberAt(ctx context.Context, name string) string {
	if addresses, _ := n.resolve(ctx, name); len(addresses) > 1 {
		for _, g := range n.greetUntil(ctx, addresses, admitsNodes) {
			if g.err == nil && admitsNodes(g.info) {
				return g.address
			}
		}
	}
	return name
}

// inParallel calls f for all addresses at once and returns the results in order.
func inParallel[T any](addresses []string, f func(string) T) []T {
	results := make([]T, len(addresses))
	var wg sync.WaitGroup
	for i, address := range addresses {
		wg.Go(func() { results[i] = f(address) })
	}
	wg.Wait()
	return results
}
