package workload

import (
	"context"
	"errors"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/nats-io/nats.go"

	"floe/scripts/suite/check"
	"floe/scripts/suite/ice"
	"floe/transport/http/api"
	"floe/transport/ice/proto"
)

// durableConn is a publisher's connection. publish returns nil once the node has acknowledged the event.
type durableConn struct {
	publish func(text string) error
	close   func()
	// receipts is set if the acknowledgement is a receipt.
	receipts bool
}

// durableOperation is the operation that floe gives to events from HTTP and NATS.
const durableOperation = "message"

var durableProtocols = map[string]func(Node) (*durableConn, error){
	"ice": func(n Node) (*durableConn, error) {
		conn, publisher, err := n.dialPublisher(durableTopic)
		if err != nil {
			return nil, err
		}
		return &durableConn{publish: func(text string) error {
			_, err := conn.Call(ice.Request{Identity: publisher, Operation: durableOperation, Encaps: ice.Text(text)}, Patience)
			return err
		}, close: conn.Close}, nil
	},
	"http": func(n Node) (*durableConn, error) {
		c := newClient(n)
		return &durableConn{publish: func(text string) error {
			return c.Publish(uncancelled, api.Publish{Topic: durableTopic, Text: text})
		}, close: c.Close}, nil
	},
	"nats": func(n Node) (*durableConn, error) {
		conn, err := n.dialNATS(nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {})) // the flush fails too
		if err != nil {
			return nil, err
		}
		return &durableConn{publish: func(text string) error {
			return errors.Join(conn.Publish(durableTopic, []byte(text)), conn.FlushTimeout(Patience))
		}, close: conn.Close}, nil
	},
}

// dialForReceipts returns a publisher that calls js.Publish. The library sends a refused event three times.
func dialForReceipts(n Node) (*durableConn, error) {
	conn, js, err := n.dialJetStream()
	if err != nil {
		return nil, err
	}
	publish := func(text string) error {
		_, err := js.Publish(uncancelled, durableTopic, []byte(text))
		return err
	}
	return &durableConn{publish: publish, close: conn.Close, receipts: true}, nil
}

// A subscriber that crashes repeats a cycle: it works, hangs with the events that it has read, and then refuses
// connections. Two of them take turns, so that each fault finds a backlog, and events that are sent but not processed.
const (
	hangsAt    = 3 * time.Second
	crashesAt  = 7 * time.Second
	crashCycle = 8 * time.Second
)

// habit is how a subscriber misbehaves in each crashCycle.
type habit int

const (
	behaves habit = iota
	crashes
	throws // while another would refuse connections
	moves  // it restarts on a new port, and subscribes through any node
	lags   // it has one thread, which the bursts of the sideTopics keep busy
)

// durableSubscriber is an Ice object with the default retryCount, which records the events that it has processed.
type durableSubscriber struct {
	check.DurableSubscriber
	net.Listener
	workload *Durable
	server   *ice.Server
	number   int
	habit    habit
	mode     proto.ProxyMode
	host     Node
	nodes    []Node
	thread   sync.Mutex // see lags
}

func (d *Durable) subscribe(site Site) error {
	for _, k := range []struct {
		name  string
		mode  proto.ProxyMode
		habit habit
	}{
		{"ordered", proto.Twoway, behaves}, {"batch", proto.BatchOneway, behaves},
		{"crashing-ordered", proto.Twoway, crashes}, {"crashing-oneway", proto.Oneway, crashes},
		{"throwing-ordered", proto.Twoway, throws}, {"throwing-oneway", proto.Oneway, throws},
		{"moving-ordered", proto.Twoway, moves}, {"slow-oneway", proto.Oneway, lags}, {"slow-ordered", proto.Twoway, lags},
	} {
		s := &durableSubscriber{workload: d, number: len(d.subscribers), habit: k.habit, mode: k.mode,
			host: Node{Local: d.Host}, nodes: site.Nodes}
		s.DurableSubscriber = check.DurableSubscriber{Name: site.Name + "-" + k.name, Site: site.Name,
			Ordered: k.mode == proto.Twoway, Crashes: k.habit == crashes || k.habit == moves}
		if k.mode == proto.BatchOneway {
			s.host = site.Nodes[0] // where network faults cut it off
		}
		if err := s.listen(); err != nil {
			return err
		}
		d.subscribers = append(d.subscribers, s)
		for _, topic := range s.topics() {
			if err := s.subscribeThrough(site.Nodes[0], topic); err != nil {
				return err
			}
		}
	}
	return nil
}

func (s *durableSubscriber) listen() error {
	l, err := s.host.listen()
	if err == nil {
		s.Listener = l
		s.server = ice.ServeOrBreak(s, s.arrived)
	}
	return err
}

func (s *durableSubscriber) subscribeThrough(n Node, name string) error {
	conn, err := n.dialIce()
	if err != nil {
		return err
	}
	defer conn.Close()
	topic, err := conn.TopicProxy(name, Patience)
	if err != nil {
		return err
	}
	qos := map[string]string{}
	if s.Ordered {
		qos["reliability"] = "ordered"
	}
	proxy := proto.NewProxy(proto.Identity{Name: s.Name, Category: name}, s.server.Endpoint())
	proxy.Mode = s.mode
	return conn.Subscribe(topic.Identity, qos, proxy, Patience)
}

// subscribeAgain tries the nodes until one responds. Like a real program, it ignores AlreadySubscribed.
func (s *durableSubscriber) subscribeAgain(ctx context.Context, limit time.Duration) {
	for began := time.Now(); ctx.Err() == nil && time.Since(began) < limit; sleep(ctx, durablePace) {
		s.nodes = slices.Concat(s.nodes[1:], s.nodes[:1])
		if err := s.subscribeThrough(s.nodes[0], durableTopic); err == nil || errors.As(err, new(*proto.UserException)) {
			return
		}
	}
}

func (s *durableSubscriber) keepMoving(ctx context.Context) {
	for sleep(ctx, hangsAt); ctx.Err() == nil && !s.workload.released.Load(); sleep(ctx, crashesAt) {
		s.server.Close()
		sleep(ctx, crashCycle-crashesAt)
		if s.listen() == nil { // otherwise the next cycle tries again
			s.subscribeAgain(ctx, time.Hour)
		}
	}
}

// phase returns the subscriber's place in its cycle.
func (s *durableSubscriber) phase() time.Duration {
	if s.habit == behaves || s.habit == moves || s.workload.released.Load() {
		return 0
	}
	return (time.Duration(s.workload.Records.Now()) + time.Duration(s.number)*crashCycle/2) % crashCycle
}

// Accept implements net.Listener.
func (s *durableSubscriber) Accept() (net.Conn, error) {
	for {
		conn, err := s.Listener.Accept()
		if err != nil || s.habit != crashes || s.phase() < crashesAt {
			return conn, err
		}
		_ = conn.Close() // nothing was written
	}
}

func (s *durableSubscriber) arrived(r *proto.Request) error {
	if s.habit == lags {
		s.thread.Lock()
		defer s.thread.Unlock()
	}
	if r.Identity.Category != durableTopic {
		s.handleSideEvent()
		return nil
	}
	if s.habit == throws && s.phase() >= crashesAt {
		return ice.ErrThrow
	}
	if s.habit == crashes && s.phase() >= hangsAt {
		for s.phase() >= hangsAt && s.phase() < crashesAt {
			time.Sleep(durablePace)
		}
		return net.ErrClosed
	}
	if string(r.Operation) != durableOperation {
		return nil // a liveness ping from floe
	}
	text, _ := ice.ReadText(r.Encaps)
	e := parseDurableEvent(text)
	id, _ := r.Context.Lookup("floe.id")
	now := s.workload.Records.Now()
	s.workload.Records.Write(check.DurableRecord{Publisher: e.publisher, Seq: e.seq, Subscriber: s.Name, ID: string(id),
		Span: check.Span{Start: now, End: now}})
	s.workload.note(e, durableState{receivers: 1 << s.number})
	return nil
}
