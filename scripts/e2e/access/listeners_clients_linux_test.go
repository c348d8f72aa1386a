package access

import (
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/nats-io/nats.go"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/peers"
	"floe/transport/http/api"
	"floe/transport/http/client"
	"floe/transport/rmr/proto"
)

// visitor is one client of one listener. A nil function means that the listener lacks the operation, or has refused the
// client. publish and create return once the node has handled or refused the request.
type visitor struct {
	driver
	// list reports whether the client sees T among the topics.
	list func() bool
	// ask reports whether a listener without topics responds.
	ask func() bool
}

// try returns the letters of the operations that take effect. It ignores what the node tells the client about them.
func (h *host) try(c cell) (letters string) {
	p, known := h.clients[c.client]
	if !known {
		h.t.Fatalf("no credentials for the client %s", c.client)
	}
	h.connectFrom(c.from)
	v := h.visitor(c.listener, p)

	if v.list != nil && v.list() {
		letters += "L"
	}
	if v.subscribe != nil {
		if received, _ := v.subscribe("T"); received {
			letters += "S"
		}
	}
	if v.publish != nil {
		h.eventArrived() // discard the events for subscribers
		_ = v.publish("T")
		if h.eventArrived() {
			letters += "P"
		}
	}
	if v.create != nil {
		_ = v.create("new")
		created, err := h.seesTopic(h.api, "new")
		check(h.t, err)
		if created {
			letters += "C"
			check(h.t, h.api.Destroy(h.t.Context(), "new", false))
		}
	}
	if v.ask != nil && v.ask() {
		letters += "A"
	}
	return letters
}

// eventArrived reports whether T has had an event since the last call. A sentinel marks the end of the events.
func (h *host) eventArrived() bool {
	check(h.t, h.api.Publish(h.t.Context(), api.Publish{Topic: "T", Operation: "sentinel"}))
	for arrived := false; ; arrived = true {
		line, err := h.events.Next()
		check(h.t, err)
		if line.Received == nil {
			h.t.Fatalf("the administrator has missed events: %+v", line)
		}
		if line.Received.Operation == "sentinel" {
			return arrived
		}
	}
}

func (h *host) visitor(listener string, p principal) visitor {
	switch listener {
	case "http":
		return h.httpVisitor(p)
	case "nats":
		return h.natsVisitor("tls://"+h.address(listener), p)
	case "nats-ws":
		return h.natsVisitor("wss://"+h.address(listener), p)
	case "ice", "ice-ws", "ice-ssl", "ice-wss":
		return h.iceVisitor(listener, p)
	case "ice/udp":
		return visitor{driver: driver{publish: h.publishDatagram}}
	case "rmr", "rmr-topics":
		return visitor{driver: driver{publish: func(string) error {
			// The response to a health check shows that the message before it was routed.
			_, err := h.exchangeRMR(listener, harness.Message(500, "payload"), harness.Message(100, ""))
			return err
		}}}
	case "rtg":
		return visitor{ask: h.getsRouteTable}
	case "nbi":
		return visitor{ask: func() bool { return h.getsPage(listener, "/ric/v1/routes") }}
	case "metrics":
		return visitor{ask: func() bool { return h.getsPage(listener, "/metrics") }}
	case "peer":
		return visitor{ask: func() bool { return h.isGreetedAsPeer(p) }}
	}
	h.t.Fatalf("no client for the listener %s", listener)
	return visitor{}
}

func (h *host) seesTopic(c *client.Client, name string) (bool, error) {
	topics, err := c.Topics(h.t.Context())
	return slices.ContainsFunc(topics, func(topic api.Topic) bool { return topic.Name == name }), err
}

func (h *host) httpVisitor(p principal) visitor {
	c := h.http(p)
	v := visitor{driver: h.httpDriver(p, natsClient{})}
	v.list = func() bool {
		seen, _ := h.seesTopic(c, "T")
		return seen
	}
	// The driver's own function publishes over NATS, which the chart leaves closed.
	v.subscribe = func(topic string) (bool, error) {
		stream, err := c.Subscribe(h.t.Context(), []string{topic})
		if err != nil {
			return false, err
		}
		defer stream.Close()
		check(h.t, h.api.Publish(h.t.Context(), api.Publish{Topic: topic}))
		line, err := stream.Next()
		return line.Received != nil, err
	}
	return v
}

func (h *host) natsVisitor(url string, p principal) visitor {
	conn, err := nats.Connect(url, nats.Timeout(floetest.Patience), nats.Token(p.token), nats.Secure(h.tls(p)))
	if err != nil {
		return visitor{}
	}
	conn.Close()

	connect := func() natsClient { return connectNATSAt(h.t, url, p, h.tls(p)) }
	return visitor{driver: natsDriverOf(connect, h.nats(h.root))}
}

func (h *host) iceVisitor(listener string, p principal) visitor {
	service, proxies := h.iceAt(h.endpoint(listener), p), h.proxies[listener]
	return visitor{
		list: func() bool {
			lines, _ := peers.Call(h.t, service, "topics")
			return slices.ContainsFunc(lines, func(line string) bool { return strings.HasPrefix(line, "topic T ") })
		},
		driver: driver{
			publish: func(string) error { return h.callIce(service, "call", proxies.publisher, "tick") },
			create:  func(topic string) error { return h.callIce(service, "create", topic) },
			subscribe: func(string) (bool, error) {
				err := h.callIce(service, "subscribe", proxies.topic, "sink:"+sinkEndpoint)
				return h.sinkReceives(), err
			},
		},
	}
}

// sinkReceives reports whether the sink is subscribed to T. If it is, it must get an event, and is then unsubscribed.
func (h *host) sinkReceives() bool {
	subscribers, err := h.api.Subscribers(h.t.Context(), "T")
	check(h.t, err)
	if !slices.ContainsFunc(subscribers, func(s api.Subscriber) bool { return s.Identity == "sink" }) {
		return false
	}

	before := len(h.sink.Events())
	check(h.t, h.api.Publish(h.t.Context(), api.Publish{Topic: "T"}))
	h.sink.WaitEvents(before + 1)
	check(h.t, h.api.Unsubscribe(h.t.Context(), "T", "sink"))
	return true
}

// publishDatagram follows its event with an invalid datagram from loopback. The node reads datagrams in order, so the
// event has been handled once that one is counted. A second event could not serve as the sentinel under deny.
func (h *host) publishDatagram(topic string) error {
	before := h.invalidDatagrams()
	publisher := "IceStorm/" + topic + ".publish -d:" + harness.Endpoint("udp", h.IP, ports["ice"])
	check(h.t, h.callIce(h.iceAt(h.endpoint("ice"), principal{}), "call", publisher, "tick"))

	conn := harness.DialFrom(h.t, places["loopback"], "udp", h.address("ice"))
	defer conn.Close()
	_, err := io.WriteString(conn, "not an Ice message")
	check(h.t, err)

	floetest.Eventually(h.t, floetest.Patience, func() error {
		check(h.t, conn.SetReadDeadline(time.Now().Add(time.Millisecond)))
		_, err := conn.Read(make([]byte, 1))
		if errors.Is(err, syscall.ECONNREFUSED) || h.invalidDatagrams() != before {
			return nil
		}
		return errors.New("the invalid datagram is neither refused nor counted")
	})
	return nil
}

// invalidDatagrams returns the line of the metrics that counts them.
func (h *host) invalidDatagrams() string {
	metrics, err := h.api.Download(h.t.Context(), "/metrics", nil)
	check(h.t, err)
	return regexp.MustCompile(`floe_bad_input_total{listener="udp"} .*`).FindString(string(metrics))
}

// exchange sends a request on a new connection, with TLS unless config is nil, and calls read for the response. An error
// means that the node refused or closed the connection.
func (h *host) exchange(listener string, config *tls.Config, request []byte, read func(io.Reader) error) error {
	conn, err := net.DialTimeout("tcp", h.address(listener), floetest.Patience)
	if err != nil {
		return err
	}
	defer conn.Close()
	check(h.t, conn.SetDeadline(time.Now().Add(floetest.Patience)))
	if config != nil {
		conn = tls.Client(conn, config)
	}

	if _, err = conn.Write(request); err == nil {
		err = read(conn)
	}
	if errors.Is(err, os.ErrDeadlineExceeded) {
		h.t.Fatalf("%s neither responds nor closes the connection", listener)
	}
	return err
}

// exchangeRMR sends messages, and returns the first response.
func (h *host) exchangeRMR(listener string, messages ...proto.Message) (response proto.Message, err error) {
	var frames []byte
	for _, m := range messages {
		frames, err = proto.Append(frames, &m)
		check(h.t, err)
	}

	err = h.exchange(listener, nil, frames, func(r io.Reader) error {
		frame, err := proto.NewReader(r, proto.DefaultLimit).Next()
		if err != nil {
			return err
		}
		return proto.Parse(frame, &response)
	})
	return response, err
}

func (h *host) getsRouteTable() bool {
	name := net.JoinHostPort(places[h.place], "4570")
	request := harness.Message(proto.TypeRequest, string(proto.TableRequest{Name: name, Time: time.Now().Unix()}.Append(nil)))
	response, err := h.exchangeRMR("rtg", request)
	return err == nil && response.Type == proto.TypeTable
}

func (h *host) getsPage(listener, path string) bool {
	c := http.Client{Timeout: floetest.Patience, Transport: &http.Transport{DisableKeepAlives: true}}
	response, err := c.Get("http://" + h.address(listener) + path)
	if err != nil {
		return false
	}
	defer response.Body.Close()
	return response.StatusCode == http.StatusOK
}

// isGreetedAsPeer reports whether the peer port accepts a connection for calls, with TLS or without.
func (h *host) isGreetedAsPeer(p principal) bool {
	greeting := []byte("\xf1FLOE\x02\x03\x00")
	sameGreeting := func(r io.Reader) error {
		response := make([]byte, len(greeting))
		if _, err := io.ReadFull(r, response); err != nil {
			return err
		}
		if !slices.Equal(response, greeting) {
			return errors.New("refused")
		}
		return nil
	}
	return h.exchange("peer", h.tls(p), greeting, sameGreeting) == nil || h.exchange("peer", nil, greeting, sameGreeting) == nil
}
