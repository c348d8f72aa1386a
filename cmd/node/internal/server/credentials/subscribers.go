package credentials

import (
	"context"
	"crypto/tls"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"sync"
	"time"

	"floe/fsm"
	"floe/topics"
	"floe/transport/certs"
	"floe/transport/ice/proto"
)

// certified holds the subscriptions of a graph that were made with certificates, and the CAs of those.
type certified struct {
	graph       *topics.Graph
	byOwner     map[string][]*topics.Subscription
	authorities map[string]bool
	topicOf     map[*topics.Subscription]string
}

func findCertified(g *topics.Graph) certified {
	all := certified{g, map[string][]*topics.Subscription{}, map[string]bool{}, map[*topics.Subscription]string{}}
	for t := range g.WithReceivers() {
		for i := range t.Subscriptions {
			s := &t.Subscriptions[i]
			if len(s.Credentials) > 0 {
				all.byOwner[s.Owner] = append(all.byOwner[s.Owner], s)
				all.topicOf[s] = t.Name
			}
			for _, c := range s.Credentials {
				for _, authority := range c.Authorities {
					all.authorities[authority] = true
				}
			}
		}
	}
	return all
}

// endsAny reports whether op would remove a subscription.
func (c certified) endsAny(v *fsm.View, op fsm.EndSubscriptions) bool {
	return slices.ContainsFunc(c.lapsed(op), func(s *topics.Subscription) bool { return op.Ends(v, c.topicOf[s], s) })
}

// lapsed returns the subscriptions that have no valid certificate by the time and the CAs of op.
func (c certified) lapsed(op fsm.EndSubscriptions) (out []*topics.Subscription) {
	for _, owned := range c.byOwner {
		for _, s := range owned {
			if s.Lapsed(op.Now, op.Lost) {
				out = append(out, s)
			}
		}
	}
	return out
}

const (
	// maxHandshakes limits the subscribers that are asked at once.
	maxHandshakes = 32
	// handshakeTime is how long one has to present its certificate.
	handshakeTime = 5 * time.Second
)

// askSubscribers returns the certificates that the subscribers present at their ssl and wss endpoints. One that was
// restarted with a renewed certificate need not have called any node.
func (k *Keeper) askSubscribers(ctx context.Context, lapsed []*topics.Subscription) (holders []certs.Holder) {
	addresses := map[string]bool{}
	for _, s := range lapsed {
		decoder := proto.NewDecoder(s.Proxy, proto.Encoding11)
		for _, e := range decoder.Proxy().Endpoints {
			if e.Type == proto.EndpointSSL || e.Type == proto.EndpointWSS {
				addresses[net.JoinHostPort(e.Host, strconv.Itoa(int(e.Port)))] = true
			}
		}
	}
	var mu sync.Mutex
	var all sync.WaitGroup
	slots := make(chan struct{}, maxHandshakes)
	for address := range addresses {
		slots <- struct{}{}
		all.Go(func() {
			defer func() { <-slots }()
			if h, err := k.ask(ctx, address); err == nil {
				mu.Lock()
				defer mu.Unlock()
				holders = append(holders, h)
			}
		})
	}
	all.Wait()
	return holders
}

func (k *Keeper) ask(ctx context.Context, address string) (certs.Holder, error) {
	ctx, cancel := context.WithTimeout(ctx, handshakeTime)
	defer cancel()
	tcp, err := k.Dial(ctx, "tcp", address)
	if err != nil {
		return certs.Holder{}, err
	}
	defer tcp.Close()
	config := k.Ice.IceClient()
	config.InsecureSkipVerify = true // Identify verifies the certificate, as that of a client
	c := tls.Client(tcp, config)
	if err := c.HandshakeContext(ctx); err != nil {
		return certs.Holder{}, err
	}
	from, _ := netip.ParseAddrPort(tcp.RemoteAddr().String())
	return k.Ice.Identify(new(c.ConnectionState()), from.Addr())
}
