package relay_test

import (
	"bytes"
	"fmt"
	"net"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"

	"floe/scripts/floetest/memnet"
	"floe/scripts/floetest/syncbuf"
	"floe/transport/rmr"
	"floe/transport/rmr/proto"
	"floe/transport/rmr/relay"
)

// Replies reach the caller whether or not its source address is reachable.
func TestCallsThroughTheRelay(t *testing.T) {
	server, to := app(t)
	answerAll(t, server)
	n := start(t, relay.Config{})
	n.load(t, "mse | 10 | -1 | "+to)
	listening, _ := app(t)
	for name, caller := range map[string]*rmr.App{
		"reachable":          listening,
		"no source":          appOn(t, rmr.Config{}),
		"unreachable source": appOn(t, rmr.Config{Source: memnet.RefusingAddress(t)}),
	} {
		for i := range 20 {
			r, err := caller.Call(within(t), n.rmr, text(10, fmt.Sprint(i)))
			if err != nil {
				t.Fatalf("%s: %v", name, err)
			}
			if r.Type != 11 || string(r.Payload) != fmt.Sprint(i) {
				t.Errorf("%s: %+v", name, r.Message)
			}
		}
	}
	eventually(t, "all are counted", func() bool { return n.Stats().Answers.Delivered == 40 })
	s := n.Stats()
	if s.Total.Lost() != 0 {
		t.Errorf("unexpected stats: %+v", s)
	}
	balanced(t, s)
}

// A reply on the endpoint's connection is matched by transaction id and call id, and passed back unchanged.
func TestRepliesReturnToRequester(t *testing.T) { memnet.Test(t, testRepliesReturnToRequester) }

func testRepliesReturnToRequester(t *testing.T) {
	server := rawApp(t)
	n := start(t, relay.Config{})
	n.load(t, "mse | 600 | -1 | "+server.name)
	ask := func(src, xid string, call byte) (m proto.Message) {
		m = text(600, "?")
		if call > 0 {
			m = proto.NewCall(call)
			m.Type = 600
		}
		m.Src = []byte(src)
		copy(m.XID[:], xid)
		return m
	}
	requests := []proto.Message{
		ask("", "rts-2", 0), ask("away1:1", "rts-2", 1), ask("away2:1", "rts-2", 2), ask("away1:1", "other", 1),
		ask("away1:1", "plain", 0), ask("", "", 0),
	}
	conns := make([]net.Conn, len(requests))
	for i, m := range requests {
		conns[i] = dial(t, n.rmr)
		write(t, conns[i], frame(t, m))
		server.next(t)
	}
	for round := range 2 { // one request may get several replies
		for i, m := range requests {
			reply := m.Reply(601, fmt.Appendf(nil, "%d/%d", i, round), []byte("server:1"), []byte("10.0.0.1:1"))
			f := frame(t, reply)
			write(t, server.last(), f)
			if got := nextFrame(t, conns[i]); !bytes.Equal(got, f) {
				t.Errorf("requester %d got the wrong reply: %q", i, parse(t, got).Payload)
			}
		}
	}
	// A reply that matches no request is dropped, even if its type has a route.
	n.load(t, "mse | 600 | -1 | "+server.name, "mse | 601 | -1 | "+server.name)
	for _, m := range []proto.Message{ask("", "unknown", 0), ask("", "rts-2", 3)} {
		write(t, server.last(), frame(t, m.Reply(601, nil, nil, nil)))
	}
	write(t, server.last(), frame(t, requests[1])) // a call, not a reply
	eventually(t, "they are dropped", func() bool { return n.Stats().Total.Dropped[relay.NoSender] == 3 })
	balanced(t, n.Stats())
}

// A request with a source but no transaction or call id is not remembered, since a reply could belong to another
// sender.
func TestReplyWithoutIDGoesToAnonymousSender(t *testing.T) {
	memnet.Test(t, testReplyWithoutIDGoesToAnonymousSender)
}

func testReplyWithoutIDGoesToAnonymousSender(t *testing.T) {
	server := rawApp(t)
	n := start(t, relay.Config{})
	n.load(t, "mse | 600 | -1 | "+server.name)
	unnamed, named := dial(t, n.rmr), dial(t, n.rmr)
	m := text(600, "?")
	write(t, unnamed, frame(t, m))
	server.next(t)
	m.Src = []byte("named:1")
	write(t, named, frame(t, m))
	server.next(t)
	write(t, server.last(), frame(t, m.Reply(601, []byte("!"), nil, nil)))
	if got := parse(t, nextFrame(t, unnamed)); string(got.Payload) != "!" {
		t.Errorf("unexpected result: %+v", got)
	}
}

func TestReplyToClosedConnectionIsDropped(t *testing.T) {
	memnet.Test(t, testReplyToClosedConnectionIsDropped)
}

func testReplyToClosedConnectionIsDropped(t *testing.T) {
	server := rawApp(t)
	n := start(t, relay.Config{})
	n.load(t, "mse | 600 | -1 | "+server.name)
	nc := dial(t, n.rmr)
	m := text(600, "?")
	write(t, nc, frame(t, m))
	server.next(t)
	nc.Close()
	eventually(t, "the connection is closed", func() bool { return listener(n).Connections == 0 })
	write(t, server.last(), frame(t, m.Reply(601, nil, nil, nil)))
	eventually(t, "the answer is dropped", func() bool { return n.Stats().Total.Dropped[relay.NoSender] == 1 })
}

func TestBadInputFromEndpointCausesReconnect(t *testing.T) {
	memnet.Test(t, testBadInputFromEndpointCausesReconnect)
}

func testBadInputFromEndpointCausesReconnect(t *testing.T) {
	server := rawApp(t)
	log := &syncbuf.Buffer{}
	cfg := quick()
	cfg.Log = hclog.New(&hclog.LoggerOptions{Output: log})
	n := start(t, cfg)
	n.load(t, "mse | 600 | -1 | "+server.name)
	_ = n.Send(new(text(600, "")))
	server.next(t)
	write(t, server.last(), []byte("GET / HTTP/1.1\r\n\r\n"))
	eventually(t, "the relay has reconnected", func() bool { return n.Stats().BadAnswers == 1 && server.connections() == 2 })
	if want := "closed for bad input: endpoint=" + server.name + " "; !strings.Contains(log.String(), want) {
		t.Errorf("the log does not say %q:\n%s", want, log.String())
	}
	_ = n.Send(new(text(600, "")))
	server.next(t)
}

// A health check without a route gets a response at its source or on its connection, even before a table is loaded.
func TestHealthCheck(t *testing.T) {
	n := start(t, relay.Config{})
	listening, _ := app(t)
	for name, caller := range map[string]*rmr.App{
		"reachable":          listening,
		"no source":          appOn(t, rmr.Config{}),
		"unreachable source": appOn(t, rmr.Config{Source: memnet.RefusingAddress(t)}),
	} {
		for _, to := range []string{n.rmr, n.rmrTopics} {
			r, err := caller.Call(within(t), to, text(100, "well?"))
			if err != nil {
				t.Fatalf("%s: %v", name, err)
			}
			if r.Type != 101 || string(r.Payload) != "OK\n" || string(r.Src) != n.rmr {
				t.Errorf("%s: %+v", name, r.Message)
			}
		}
	}
	if s := n.Stats(); s.HealthChecks != 6 || s.Total.Lost() != 0 {
		t.Errorf("unexpected stats: %+v", s)
	}

	// The response goes to the source over a new connection.
	named := rawApp(t)
	m := text(100, "well?")
	m.Src = []byte(named.name)
	write(t, dial(t, n.rmr), frame(t, m))
	if got := parse(t, named.next(t)); got.Type != 101 {
		t.Errorf("unexpected result: %+v", got)
	}

	server, to := app(t)
	n.load(t, "mse | 100 | -1 | "+to)
	send(t, newClient("s:1"), n.rmr, text(100, "yours"))
	if r := receive(t, server); string(r.Payload) != "yours" {
		t.Errorf("unexpected result: %+v", r.Message)
	}
}

// A client that never reads its responses fills only a bounded queue, and the relay keeps reading from it.
func TestReplyQueueIsBounded(t *testing.T) { memnet.Test(t, testReplyQueueIsBounded) }

func testReplyQueueIsBounded(t *testing.T) {
	n := start(t, relay.Config{})
	nc := dial(t, n.rmr)
	f := frame(t, text(100, string(make([]byte, 1000))))
	var batch []byte
	for range 100 {
		batch = append(batch, f...)
	}
	eventually(t, "answers are dropped", func() bool {
		write(t, nc, batch)
		return n.Stats().Answers.Dropped[relay.QueueFull] > 0
	})
	s := n.Stats()
	if s.Answers.Queued > 1000 {
		t.Errorf("unexpected stats: %+v", s.Answers)
	}
	balanced(t, s)
}
