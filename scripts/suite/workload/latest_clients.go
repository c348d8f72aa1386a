package workload

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"floe/scripts/suite/check"
	"floe/scripts/suite/ice"
	"floe/transport/http/api"
	"floe/transport/ice/proto"
)

const (
	keyEntry        = "floe.key"
	operationHeader = "Floe-Operation"
)

// latestConn is a publisher's connection. publish returns nil once the node holds the value.
type latestConn struct {
	publish func(operation, key, text string) error
	close   func()
}

// valueHandler takes a value that a subscriber has received.
type valueHandler func(operation, key, text string)

// latestProtocol has the clients of one protocol.
type latestProtocol struct {
	name string
	dial func(Node) (*latestConn, error)
	// follow reads one connection until that fails or ctx is done. It is nil for Ice, where floe connects to the subscriber.
	follow func(ctx context.Context, n Node, topic string, handle valueHandler)
}

var latestProtocols = []latestProtocol{
	{name: "ice", dial: dialIceForValues},
	{name: "http", dial: dialHTTPForValues, follow: followHTTP},
	{name: "nats", dial: dialNATSForValues, follow: followNATS},
}

func dialIceForValues(n Node) (*latestConn, error) {
	conn, publisher, err := n.dialPublisher(check.StateTopic)
	if err != nil {
		return nil, err
	}

	publish := func(operation, key, text string) error {
		_, err := conn.Call(ice.Request{Identity: publisher, Operation: operation, Context: map[string]string{keyEntry: key},
			Encaps: ice.Text(text)}, Patience)
		return err
	}
	return &latestConn{publish: publish, close: conn.Close}, nil
}

func dialHTTPForValues(n Node) (*latestConn, error) {
	c := newClient(n)
	publish := func(operation, key, text string) error {
		return c.Publish(uncancelled, api.Publish{Topic: check.StateTopic, Operation: operation,
			Context: map[string]string{keyEntry: key}, Text: text})
	}
	return &latestConn{publish: publish, close: c.Close}, nil
}

// dialNATSForValues returns a publisher that calls js.Publish, which tells a receipt from a refusal.
func dialNATSForValues(n Node) (*latestConn, error) {
	conn, js, err := n.dialJetStream()
	if err != nil {
		return nil, err
	}

	publish := func(operation, key, text string) error {
		_, err := js.PublishMsg(uncancelled, &nats.Msg{Subject: check.StateTopic, Data: []byte(text),
			Header: nats.Header{operationHeader: {operation}, keyEntry: {key}}})
		return err
	}
	return &latestConn{publish: publish, close: conn.Close}, nil
}

// followHTTP does without floe's client, which would replace a failed connection by itself.
func followHTTP(ctx context.Context, n Node, topic string, handle valueHandler) {
	request, err := n.request(http.MethodGet, "/v1/events?topic="+topic, nil)
	if err != nil {
		return
	}
	c := http.Client{Transport: &http.Transport{TLSClientConfig: n.TLS, DisableKeepAlives: true, ResponseHeaderTimeout: Patience}}
	response, err := c.Do(request.WithContext(ctx))
	if err != nil {
		return
	}
	defer response.Body.Close()

	for lines := json.NewDecoder(response.Body); response.StatusCode == http.StatusOK; {
		var line api.Event
		if err := lines.Decode(&line); err != nil {
			return
		}
		if e := line.Received; e != nil {
			handle(e.Operation, e.Context[keyEntry], string(e.Data))
		}
	}
}

func followNATS(ctx context.Context, n Node, topic string, handle valueHandler) {
	// A removed node closes a connection only when it is next used, so the client pings often.
	conn, err := n.dialNATS(nats.PingInterval(time.Second), nats.MaxPingsOutstanding(10))
	if err != nil {
		return
	}
	defer conn.Close()

	subscription, err := conn.SubscribeSync(topic)
	if err != nil {
		return
	}
	for {
		m, err := subscription.NextMsgWithContext(ctx)
		if err != nil {
			return
		}
		handle(m.Header.Get(operationHeader), m.Header.Get(keyEntry), string(m.Data))
	}
}

// subscribeAll gives each cluster an Ice subscriber of each kind, and each node a NATS and an HTTP subscriber. The topic behind the
// link gets one of each protocol. Their names end with suffix.
func (w *Latest) subscribeAll(suffix string) error {
	for _, site := range w.Sites {
		for i, topic := range []string{check.StateTopic, check.StateCopy} {
			nodes, iceKinds := site.Nodes, len(kinds)
			if topic == check.StateCopy {
				nodes, iceKinds = nodes[len(nodes)-1:], 1
			}
			for _, n := range nodes {
				w.followOn(n, check.LatestRecord{Site: site.Name, Node: n.Name, Topic: topic}, suffix)
			}

			for kind := range iceKinds {
				s := check.LatestRecord{Site: site.Name, Topic: topic,
					Subscriber: strings.Join([]string{site.Name, topic, kinds[kind].name, suffix}, "-")}
				if err := w.subscribeIce(site.Nodes[(i+kind)%len(site.Nodes)], s, kind); err != nil {
					return fmt.Errorf("subscribe %s: %w", s.Subscriber, err)
				}
			}
		}
	}
	return nil
}

// followOn starts the subscribers of a node, which connect to it again and again.
func (w *Latest) followOn(n Node, s check.LatestRecord, suffix string) {
	for _, protocol := range latestProtocols {
		if protocol.follow == nil {
			continue
		}
		s := s
		s.Subscriber = strings.Join([]string{n.Name, s.Topic, protocol.name, suffix}, "-")
		handle := w.begin(s)

		w.subscribers.Go(func() {
			pace(w.subscribed, latestPace, func() {
				protocol.follow(w.subscribed, n, s.Topic, handle)
				if w.subscribed.Err() == nil {
					w.begin(s)
				}
			})
		})
	}
}

func (w *Latest) subscribeIce(n Node, s check.LatestRecord, kind int) error {
	l, err := Node{Local: w.Host}.listen()
	if err != nil {
		return err
	}
	handle := w.begin(s)
	server := ice.Serve(l, func(r *proto.Request) {
		if slices.Contains(latestOperations, string(r.Operation)) { // floe also pings
			key, _ := r.Context.Lookup(keyEntry)
			text, _ := ice.ReadText(r.Encaps) // the check reports an unreadable one as never published
			handle(string(r.Operation), string(key), text)
		}
	})
	w.servers = append(w.servers, server)

	conn, err := n.dialIce()
	if err != nil {
		return err
	}
	defer conn.Close()

	qos := map[string]string{}
	if kinds[kind].ordered {
		qos["reliability"] = "ordered"
	}
	proxy := proto.NewProxy(proto.Identity{Name: s.Subscriber, Category: "suite"}, server.Endpoint())
	proxy.Mode = kinds[kind].mode
	return subscribeTo(conn, n, s.Topic, qos, proxy)
}

// begin records that a subscriber has no values, and returns the handler that records those which it gets.
func (w *Latest) begin(s check.LatestRecord) valueHandler {
	s.Start = w.Records.Now()
	w.Records.Write(s)

	return func(operation, key, text string) {
		now := w.Records.Now()
		w.Records.Write(check.LatestRecord{Subscriber: s.Subscriber, Operation: operation, Key: key,
			Value: strings.TrimSuffix(strings.TrimSuffix(text, padding), largePadding), Span: check.Span{Start: now, End: now}})
	}
}
