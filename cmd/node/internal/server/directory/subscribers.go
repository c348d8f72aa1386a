package directory

import (
	"cmp"
	"net"
	"sort"
	"strconv"
	"sync"

	"floe/topics"
	"floe/topics/access"
	"floe/topics/subject"
	"floe/transport/clients"
	"floe/transport/delivery"
	"floe/transport/ice/proto"
)

// subscriber presents an Ice subscription or a durable queue group as a client, with this node's counters.
type subscriber struct {
	topic        string
	subscription *topics.Subscription
	topicStats   func() []delivery.ReceiverStats
}

// subscribers returns the Ice subscribers and groups of the local replica. It may leave out those that the pattern match
// does not select. The counters of a topic are read together, on first use.
func (d *Directory) subscribers(match string) (all []clients.Client) {
	selected := d.config.Cluster.View().Graph.WithReceivers()
	if name, isTopic := subject.TopicName([]byte(match)); isTopic && match != "" && subject.Literal(match) {
		selected = d.topics([]string{name})
	}
	for t := range selected {
		stats := sync.OnceValue(func() []delivery.ReceiverStats { return d.config.Deliveries(t.ID).Receivers })
		for i := range t.Subscriptions {
			all = append(all, subscriber{t.Name, &t.Subscriptions[i], stats})
		}
	}
	return all
}

// stats returns nil if this node has not opened the subscription.
func (s subscriber) stats() *delivery.ReceiverStats {
	all := s.topicStats()
	if i, found := sort.Find(len(all), func(i int) int { return cmp.Compare(s.subscription.Serial, all[i].Serial) }); found {
		return &all[i]
	}
	return nil
}

// ID implements clients.Client.
func (s subscriber) ID() clients.ID {
	return clients.ID{Kind: kindOf(s.subscription), Number: s.subscription.Serial}
}

func kindOf(s *topics.Subscription) clients.Kind {
	if s.Group != "" {
		return clients.Group
	}
	return clients.IceSubscriber
}

// isReplicated reports whether the clients of a kind are subscriptions, which belong to no node.
func isReplicated(k clients.Kind) bool { return k == clients.IceSubscriber || k == clients.Group }

// Info implements clients.Client.
func (s subscriber) Info() clients.Info {
	if s.subscription.Group != "" {
		return clients.Info{Name: s.subscription.Group}
	}
	return clients.Info{
		Name: proto.Identity(s.subscription.Identity).String(), Address: s.address(),
		Principal: access.ParseClient(s.subscription.Owner).Name,
	}
}

// address returns the address that this node last called, or else the first one in the proxy, or its adapter id.
func (s subscriber) address() string {
	if r := s.stats(); r != nil && r.Address != "" {
		return r.Address
	}
	decoder := proto.NewDecoder(s.subscription.Proxy, proto.Encoding11)
	p := decoder.Proxy()
	switch {
	case len(p.Endpoints) > 0:
		return net.JoinHostPort(p.Endpoints[0].Host, strconv.Itoa(int(p.Endpoints[0].Port)))
	case p.AdapterID != "":
		return "@" + p.AdapterID
	}
	return ""
}

// Usage implements clients.Client.
func (s subscriber) Usage() clients.Usage {
	r := s.stats()
	if r == nil {
		return clients.Usage{}
	}
	return clients.Usage{
		Delivered: r.Delivered, Dropped: r.Lost(), Backlog: r.Queued, BacklogBytes: int64(r.QueuedBytes), Oldest: r.Oldest,
	}
}

// Subscriptions implements clients.Client.
func (s subscriber) Subscriptions() []clients.Subscription {
	return []clients.Subscription{{Pattern: string(subject.Append(nil, s.topic)), ByName: true}}
}

// Disconnect implements clients.Client. It does nothing, because every node would call the subscriber again.
func (s subscriber) Disconnect() {}
