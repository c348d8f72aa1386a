package discovery

import (
	"context"
	"math"
	"slices"
	"sync"
	"time"

	"floe/cluster/internal/rpc"
)

// Probe is the outcome of a hello to one address.
type Probe struct {
	Target  string // the host:port that resolved to Address
	Address string
	Hello   Hello
	Err     error
}

// Responses returns the hellos of the probes that succeeded.
func Responses(probes []Probe) (hellos []Hello) {
	for _, p := range probes {
		if p.Err == nil {
			hellos = append(hellos, p.Hello)
		}
	}
	return hellos
}

// Probe sends hellos to all addresses of the targets concurrently. It returns the failures, and one response from each
// other process, in the order of the targets. If enough is not nil, the round stops shortly after a response satisfies
// it, and failures are then omitted.
func (s *Service) Probe(ctx context.Context, targets []string, enough func(Hello) bool) []Probe {
	return s.probeSample(ctx, targets, math.MaxInt, enough)
}

// probeSample is Probe with at most perTarget addresses of each target.
func (s *Service) probeSample(ctx context.Context, targets []string, perTarget int, enough func(Hello) bool) []Probe {
	round, cancel := context.WithCancel(ctx)
	defer cancel()
	finish := sync.OnceFunc(func() { time.AfterFunc(MinInterval, cancel) })
	probes := slices.Concat(rpc.Parallel(targets, func(target string) []Probe {
		addresses, err := s.Resolve(round, target)
		if err != nil {
			return []Probe{{Target: target, Address: target, Err: err}}
		}
		return rpc.Parallel(Sample(addresses, perTarget), func(address string) Probe {
			reply, err := s.HelloAt(round, address, s.PollTimeout)
			if err == nil {
				s.learn(reply)
			} else if round.Err() == nil {
				s.Book.Failed(address)
			}
			if err == nil && reply.Nonce != s.Nonce && enough != nil && enough(reply) {
				finish()
			}
			return Probe{target, address, reply, err}
		})
	})...)
	stoppedEarly := round.Err() != nil && ctx.Err() == nil
	seen := map[string]bool{s.Nonce: true}
	return slices.DeleteFunc(probes, func(p Probe) bool {
		if p.Err != nil {
			return stoppedEarly
		}
		repeated := seen[p.Hello.Nonce]
		seen[p.Hello.Nonce] = true
		return repeated
	})
}

// Resolve returns the addresses of a host:port, if the transport can resolve names. Nothing is cached.
func (s *Service) Resolve(ctx context.Context, target string) ([]string, error) {
	resolver, ok := s.RPC.Transport.(interface {
		Resolve(ctx context.Context, address string) ([]string, error)
	})
	if !ok {
		return []string{target}, nil
	}
	ctx, cancel := context.WithTimeout(ctx, rpc.Timeout)
	defer cancel()
	addresses, err := resolver.Resolve(ctx, target)
	slices.Sort(addresses) // a problem's text must not change with the order of DNS records
	return addresses, err
}

// ResolveMember returns the address of a member among those that name resolves to, or name if none responds.
func (s *Service) ResolveMember(ctx context.Context, name string) string {
	if addresses, _ := s.Resolve(ctx, name); len(addresses) > 1 {
		for _, p := range s.Probe(ctx, addresses, Hello.CanAdmit) {
			if p.Err == nil && p.Hello.CanAdmit() {
				return p.Address
			}
		}
	}
	return name
}
