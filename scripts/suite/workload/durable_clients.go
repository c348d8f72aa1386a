package workload

import (
	"errors"
	"fmt"
	"net"
	"time"

	"floe/scripts/suite/check"
	"floe/scripts/suite/ice"
	"floe/transport/http/api"
	"floe/transport/ice/proto"
)

// durableConn is a publisher's connection. publish returns nil once the node has acknowledged the event.
type durableConn struct {
	publish func(text string) error
	close   func()
}

// durableOperation is the operation that floe gives to events from HTTP and NATS.
const durableOperation = "message"

var durableProtocols = map[string]func(Node) (*durableConn, error){
	"ice": func(n Node) (*durableConn, error) {
		conn, err := n.dialIce()
		if err != nil {
			return nil, err
		}
		object, err := conn.TopicProxy(durableTopic, Patience)
		if err == nil {
			object, err = conn.Publisher(object.Identity, Patience)
		}
		if err != nil {
			conn.Close()
			return nil, err
		}
		return &durableConn{func(text string) error {
			_, err := conn.Call(ice.Request{Identity: object.Identity, Operation: durableOperation, Encaps: ice.Text(text)}, Patience)
			return err
		}, conn.Close}, nil
	},
	"http": func(n Node) (*durableConn, error) {
		c := newClient(n)
		return &durableConn{func(text string) error {
			return c.Publish(uncancelled, api.Publish{Topic: durableTopic, Text: text})
		}, c.Close}, nil
	},
	"nats": func(n Node) (*durableConn, error) {
		conn, err := n.dialNATS()
		if err != nil {
			return nil, err
		}
		return &durableConn{func(text string) error {
			return errors.Join(conn.Publish(durableTopic, []byte(text)), conn.FlushTimeout(Patience))
		}, conn.Close}, nil
	},
}

// A subscriber that crashes repeats a cycle: it works, hangs with the events that it has read, and then refuses
// connections. Two of them take turns, so that each fault finds a backlog, and events that are sent but not processed.
const (
	hangsAt    = 3 * time.Second
	crashesAt  = 7 * time.Second
	crashCycle = 8 * time.Second
)

// durableSubscriber is an Ice object with the default retryCount, which records the events that it has processed.
type durableSubscriber struct {
	check.DurableSubscriber
	net.Listener
	workload *Durable
	server   *ice.Server
	number   int
}

func (d *Durable) subscribe(site Site) error {
	conn, err := site.Nodes[0].dialIce()
	if err != nil {
		return err
	}
	defer conn.Close()
	topic, err := conn.TopicProxy(durableTopic, Patience)
	if err != nil {
		return err
	}
	for _, k := range []struct {
		name             string
		mode             proto.ProxyMode
		ordered, crashes bool
	}{
		{"ordered", proto.Twoway, true, false}, {"batch", proto.BatchOneway, false, false},
		{"crashing-ordered", proto.Twoway, true, true}, {"crashing-oneway", proto.Oneway, false, true},
	} {
		s := &durableSubscriber{workload: d, number: len(d.subscribers), DurableSubscriber: check.DurableSubscriber{
			Name: site.Name + "-" + k.name, Site: site.Name, Ordered: k.ordered, Crashes: k.crashes}}
		host, qos := Node{Local: d.Host}, map[string]string{}
		if k.mode == proto.BatchOneway {
			host = site.Nodes[0] // where network faults cut it off
		}
		if k.ordered {
			qos["reliability"] = "ordered"
		}
		if s.Listener, err = host.listen(); err != nil {
			return err
		}
		s.server = ice.ServeOrBreak(s, s.arrived)
		d.subscribers = append(d.subscribers, s)
		proxy := proto.NewProxy(proto.Identity{Name: s.Name, Category: durableTopic}, s.server.Endpoint())
		proxy.Mode = k.mode
		if err := conn.Subscribe(topic.Identity, qos, proxy, Patience); err != nil {
			return err
		}
	}
	return nil
}

// phase returns the subscriber's place in its cycle.
func (s *durableSubscriber) phase() time.Duration {
	if !s.Crashes || s.workload.released.Load() {
		return 0
	}
	return (time.Duration(s.workload.Records.Now()) + time.Duration(s.number)*crashCycle/2) % crashCycle
}

// Accept implements net.Listener.
func (s *durableSubscriber) Accept() (net.Conn, error) {
	for {
		conn, err := s.Listener.Accept()
		if err != nil || s.phase() < crashesAt {
			return conn, err
		}
		_ = conn.Close() // nothing was written
	}
}

func (s *durableSubscriber) arrived(r *proto.Request) error {
	if s.phase() >= hangsAt {
		for s.phase() >= hangsAt && s.phase() < crashesAt {
			time.Sleep(durablePace)
		}
		return net.ErrClosed
	}
	if string(r.Operation) != durableOperation {
		return nil // a liveness ping from floe
	}
	var e durableEvent
	text, _ := ice.ReadText(r.Encaps)
	if _, err := fmt.Sscan(text, &e.publisher, &e.seq); err != nil || text != e.payload() {
		e = durableEvent{} // the check reports an event that was never sent
	}
	id, _ := r.Context.Lookup("floe.id")
	now := s.workload.Records.Now()
	s.workload.Records.Write(check.DurableRecord{Publisher: e.publisher, Seq: e.seq, Subscriber: s.Name, ID: string(id),
		Span: check.Span{Start: now, End: now}})
	s.workload.note(e, durableState{receivers: 1 << s.number})
	return nil
}
