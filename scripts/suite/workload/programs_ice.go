package workload

import (
	"context"
	"errors"
	"net"
	"slices"
	"strconv"
	"sync/atomic"

	"floe/scripts/suite/check"
	"floe/scripts/suite/ice"
	"floe/transport/ice/proto"
)

// flow is a topic with one ordered subscriber, which has the default retryCount.
type flow struct {
	site, topic string
	// feeder, if not empty, is a topic of feederSite that links to topic.
	feederSite, feeder string

	server    *ice.Server
	port      int
	stoppedAt int64
	throwing  atomic.Bool
	// firstProxy is the publisher's proxy at the start of the run. Only a site's main flow has one.
	firstProxy proto.Proxy
}

func (p *Programs) durableFlow(site, name string) *flow {
	f := &flow{site: site, topic: check.DurablePrefix + site + "-" + name}
	for _, other := range p.Sites {
		if other.Name != site {
			f.feederSite, f.feeder = other.Name, f.topic+"-feed"
		}
	}
	return f
}

func (f *flow) subscriber() string { return f.topic + "-reader" }

// listen starts the subscriber of a flow.
func (p *Programs) listen(f *flow, newPort bool) error {
	if newPort {
		p.ports++
		f.port = subscriberPorts + p.ports
	}
	l, err := net.Listen("tcp", net.JoinHostPort(p.Host, strconv.Itoa(f.port)))
	if err != nil {
		return err
	}
	f.server = ice.ServeOrBreak(l, func(request *proto.Request) (err error) {
		if string(request.Operation) != durableOperation {
			return nil // a liveness ping from floe
		}
		r := check.ProgramRecord{Kind: check.EventReceived, Subscriber: f.subscriber()}
		text, _ := ice.ReadText(request.Encaps)
		r.Number, _ = strconv.ParseUint(text, 10, 64) // the check reports an event that was never sent
		if f.throwing.Load() {
			r.Kind, err = check.EventRefused, ice.ErrThrow
		}
		p.record(r, p.Records.Now())
		return err
	})
	return nil
}

// subscribe ignores AlreadySubscribed, unless renew makes it unsubscribe and subscribe again.
func (p *Programs) subscribe(ctx context.Context, f *flow, renew bool) error {
	proxy := proto.NewProxy(proto.Identity{Name: f.subscriber()}, f.server.Endpoint())
	qos := map[string]string{"reliability": "ordered"}
	return p.request(ctx, f.site, func(n Node, _ *topicClient) error {
		conn, err := n.dialIce()
		if err != nil {
			return err
		}
		defer conn.Close()
		topic, err := conn.TopicProxy(f.topic, Patience)
		if err != nil {
			return err
		}
		err = conn.Subscribe(topic.Identity, qos, proxy, Patience)
		if e, ok := errors.AsType[*proto.UserException](err); !ok || e.TypeID != proto.TypeAlreadySubscribed {
			return err
		}
		if !renew {
			return nil
		}
		if err := conn.Unsubscribe(topic.Identity, proxy, Patience); err != nil {
			return err
		}
		return conn.Subscribe(topic.Identity, qos, proxy, Patience)
	})
}

// mainFlow returns the busy durable flow of a site, whose subscriber the following methods act on.
func (p *Programs) mainFlow(site string) *flow {
	return p.busy[slices.IndexFunc(p.busy, func(f *flow) bool { return f.site == site })]
}

// StopSubscriber ends the subscriber without unsubscribing.
func (p *Programs) StopSubscriber(site string) {
	f := p.mainFlow(site)
	f.stoppedAt = p.Records.Now()
	f.server.Close()
}

// RestartSubscriber starts the subscriber with the same identity. With renew, it responds to AlreadySubscribed by
// unsubscribing and subscribing.
func (p *Programs) RestartSubscriber(ctx context.Context, site string, newPort, renew bool) error {
	f := p.mainFlow(site)
	f.server.Close()
	p.record(check.ProgramRecord{Kind: check.SubscriberAway, Subscriber: f.subscriber()}, f.stoppedAt)
	if err := p.listen(f, newPort); err != nil {
		return err
	}
	return p.subscribe(ctx, f, renew)
}

// SubscribeAgain makes the subscriber repeat its subscription.
func (p *Programs) SubscribeAgain(ctx context.Context, site string) error {
	return p.subscribe(ctx, p.mainFlow(site), false)
}

// SetThrowing sets whether the subscriber responds to events with an exception.
func (p *Programs) SetThrowing(site string, throwing bool) { p.mainFlow(site).throwing.Store(throwing) }

// localPublisher is a twoway Ice publisher on a node's own machine, so that it reaches a node without a network.
type localPublisher struct {
	programs *Programs
	site     string
	node     Node
	conn     *ice.Conn
	// objects holds the publisher objects that were retrieved on conn, by topic.
	objects map[string]proto.Identity
}

// publish sends one event into each flow that has a topic at the publisher's site.
func (l *localPublisher) publish(flows []*flow) {
	for _, f := range flows {
		if !l.programs.InService(l.node.Name) || l.connect() != nil {
			return
		}
		var err error
		switch l.site {
		case f.site:
			err = l.send(f.topic, f)
		case f.feederSite:
			err = l.send(f.feeder, f)
		}
		if err != nil {
			l.disconnect()
		}
	}
}

func (l *localPublisher) connect() error {
	if l.conn != nil {
		return nil
	}
	l.objects = map[string]proto.Identity{}
	return l.node.Within(func() (err error) {
		l.conn, err = l.node.dialIce()
		return err
	})
}

func (l *localPublisher) disconnect() {
	if l.conn != nil {
		l.conn.Close()
		l.conn = nil
	}
}

func (l *localPublisher) send(topic string, f *flow) error {
	if _, known := l.objects[topic]; !known {
		object, err := l.conn.TopicProxy(topic, Patience)
		if err == nil {
			object, err = l.conn.Publisher(object.Identity, Patience)
		}
		if err != nil {
			return err
		}
		l.objects[topic] = object.Identity
	}
	r := check.ProgramRecord{Kind: check.EventAccepted, Node: l.node.Name, Name: topic, Site: f.site,
		Subscriber: f.subscriber(), Number: l.programs.events.Add(1)}
	start := l.programs.Records.Now()
	_, err := l.conn.Call(ice.Request{Identity: l.objects[topic], Operation: durableOperation,
		Encaps: ice.Text(strconv.FormatUint(r.Number, 10))}, Patience)
	if err != nil {
		r.Kind = check.EventAttempted
	}
	l.programs.record(r, start)
	return err
}
