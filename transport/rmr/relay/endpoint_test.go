package relay_test

import (
	"bytes"
	"context"
	"net"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"floe/fsm"
	"floe/scripts/floetest/memnet"
	"floe/scripts/floetest/needs"
	"floe/scripts/floetest/syncbuf"
	"floe/scripts/floetest/virtual"
	"floe/transport/rmr/proto"
	"floe/transport/rmr/relay"
)

// quick returns a configuration with a short backoff.
func quick() relay.Config {
	return relay.Config{Backoff: 40 * time.Millisecond, MaxBackoff: 80 * time.Millisecond}
}

func endpoint(n *node, name string) relay.EndpointStats {
	for _, e := range n.Stats().Endpoints {
		if e.Name == name {
			return e
		}
	}
	return relay.EndpointStats{}
}

// Only the messages already queued for a dead member are lost. The other members take its share until it returns.
func TestDeadMemberIsSkipped(t *testing.T) { memnet.Test(t, testDeadMemberIsSkipped) }

func testDeadMemberIsSkipped(t *testing.T) {
	a, toA := app(t)
	b, toB := app(t)
	dead := memnet.RefusingAddress(t)
	n := start(t, quick())
	n.load(t, "mse | 1 | -1 | "+toA+","+toB+","+dead)
	sender := newClient("s:1")
	for range 3 {
		send(t, sender, n.rmr, text(1, ""))
	}
	receive(t, a)
	receive(t, b)
	eventually(t, "the endpoint is marked dead", func() bool { return endpoint(n, dead).Dead })
	for range 20 {
		send(t, sender, n.rmr, text(1, ""))
	}
	for range 10 {
		receive(t, a)
		receive(t, b)
	}
	back := rawAppAt(t, dead)
	eventually(t, "the endpoint has recovered", func() bool { return !endpoint(n, dead).Dead })
	for range 3 {
		send(t, sender, n.rmr, text(1, ""))
	}
	back.next(t)
	s := n.Stats()
	if e := endpoint(n, dead); e.Dropped[relay.DeadEndpoint] != 1 || s.Total.Lost() != 1 {
		t.Errorf("unexpected stats: %+v", s)
	}
	balanced(t, s)
}

func TestLossAtAnUnreachableEndpointIsReportedForTenMinutes(t *testing.T) {
	for name, returns := range map[string]bool{"it returns": true, "it stays away": false} {
		memnet.Run(t, name, func(t *testing.T) {
			n, dead := start(t, relay.Config{}), memnet.RefusingAddress(t)
			n.load(t, "mse | 1 | -1 | "+dead)
			send(t, newClient("s:1"), n.rmr, text(1, ""))
			time.Sleep(30 * time.Second)
			wantProblem(t, n, "because "+dead+" can't be reached: start the application")

			if returns {
				rawAppAt(t, dead)
			}
			time.Sleep(9 * time.Minute)
			wantProblem(t, n, "in the last ten minutes because "+dead+" could not be reached")

			time.Sleep(time.Minute)
			wantProblem(t, n, "")
		})
	}
}

// The messages that fit the queue arrive, so no failed attempt drops any.
func TestOverflowDuringTheLastBackoffIsReported(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		first := rawApp(t)
		n := start(t, relay.Config{Queue: 1})
		n.load(t, "mse | 1 | -1 | "+first.name)
		sender := newClient("s:1")
		send(t, sender, n.rmr, text(1, ""))
		time.Sleep(5 * time.Second)

		first.stop()
		time.Sleep(time.Millisecond)
		send(t, sender, n.rmr, text(1, "waits"))
		send(t, sender, n.rmr, text(1, "dropped"))
		rawAppAt(t, first.name).next(t)

		wantProblem(t, n, first.name+" could not be reached")
	})
}

// wantProblem checks that a node's problem contains want, or that there is none if want is empty.
func wantProblem(t *testing.T, n *node, want string) {
	t.Helper()
	got := n.Stats().Problem()
	if !strings.Contains(got, want) || want == "" && got != "" {
		t.Errorf("problem %q, want %q", got, want)
	}
}

func TestProblemAbbreviatesItsEndpoints(t *testing.T) {
	var many relay.Stats
	for i := range 100 {
		many.Endpoints = append(many.Endpoints, relay.EndpointStats{Name: "a:" + strconv.Itoa(i), Losing: i > 0})
	}
	if got := many.Problem(); !strings.Contains(got, "because a:1, a:2, a:3 and 96 more can't") {
		t.Errorf("got %q", got)
	}
}

// A member that the probes found dead gets no messages while its group has other members.
func TestWithdrawnMemberIsSkipped(t *testing.T) { memnet.Test(t, testWithdrawnMemberIsSkipped) }

func testWithdrawnMemberIsSkipped(t *testing.T) {
	a, toA := app(t)
	b, toB := app(t)
	n := start(t, relay.Config{})
	n.load(t, "mse | 1 | -1 | "+toA+","+toB)
	n.group.apply(fsm.SetProbed{Dead: []string{toA}})
	n.current(t)
	for range 4 {
		_ = n.Send(new(text(1, "")))
		receive(t, b)
	}
	n.group.apply(fsm.SetProbed{Dead: []string{toB}})
	n.current(t)
	_ = n.Send(new(text(1, "")))
	_ = n.Send(new(text(1, "")))
	receive(t, a)
	receive(t, b)
}

func TestEndpointThatReturnsAfterALongOutageGetsFreshMessagesAtOnce(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		to := memnet.RefusingAddress(t)
		n := start(t, relay.Config{})
		n.load(t, "mse | 1 | -1 | "+to)
		sender := newClient("s:1")
		const last = 31
		for second := range last + 1 {
			send(t, sender, n.rmr, text(1, strconv.Itoa(second)))
			if second == 0 {
				time.Sleep(time.Second / 2) // keep the messages apart from the attempts
			}
			if second < last {
				time.Sleep(time.Second)
			}
		}

		returned := time.Now()
		m := parse(t, rawAppAt(t, to).next(t))
		if took := time.Since(returned); string(m.Payload) != strconv.Itoa(last) || took > time.Second {
			t.Errorf("got message %s after %v, want message %d within 1s", m.Payload, took, last)
		}
	})
}

func TestDeadEndpointWithoutWaitingMessagesIsDialedSeldom(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		var dials atomic.Int32
		n := start(t, relay.Config{})
		n.SetDial(func(ctx context.Context, network, address string) (net.Conn, error) {
			dials.Add(1)
			return memnet.For(t).DialContext(ctx, network, address)
		})
		n.load(t, "mse | 1 | -1 | "+memnet.RefusingAddress(t))
		send(t, newClient("s:1"), n.rmr, text(1, ""))
		time.Sleep(15 * time.Second)

		dials.Store(0)
		time.Sleep(40 * time.Second)
		if got := dials.Load(); got != 4 {
			t.Errorf("%d attempts in 40s, want 4", got)
		}
	})
}

// An application's message for an unreachable endpoint waits for the next connection attempt.
func TestMessagesWaitForReconnect(t *testing.T) {
	memnet.Test(t, testMessagesWaitForReconnect)
}

func testMessagesWaitForReconnect(t *testing.T) {
	to := memnet.RefusingAddress(t)
	cfg := quick()
	cfg.Backoff, cfg.MaxBackoff = 300*time.Millisecond, 300*time.Millisecond
	n := start(t, cfg)
	n.load(t, "mse | 1 | -1 | "+to)
	began := time.Now()
	sender := newClient("s:1")
	send(t, sender, n.rmr, text(1, "lost"))
	eventually(t, "the message is dropped", func() bool { return endpoint(n, to).Dropped[relay.DeadEndpoint] == 1 })
	back := rawAppAt(t, to)
	send(t, sender, n.rmr, text(1, "waits"))
	if m := parse(t, back.next(t)); string(m.Payload) != "waits" || time.Since(began) != cfg.Backoff {
		t.Errorf("got %q after %v, want the second message after %v", m.Payload, time.Since(began), cfg.Backoff)
	}
	if e := endpoint(n, to); !e.Connected || e.LastError == "" {
		t.Errorf("unexpected stats: %+v", e)
	}
}

// The relay reconnects to a restarted application, which receives only complete frames.
func TestReconnectsToRestartedEndpoint(t *testing.T) {
	memnet.Test(t, testReconnectsToRestartedEndpoint)
}

func testReconnectsToRestartedEndpoint(t *testing.T) {
	first := rawApp(t)
	n := start(t, quick())
	n.load(t, "mse | 1 | -1 | "+first.name)
	_ = n.Send(new(text(1, "one")))
	first.next(t)
	first.stop()
	eventually(t, "the idle relay notices the closed connection", func() bool { return !endpoint(n, first.name).Connected })
	second := rawAppAt(t, first.name)
	eventually(t, "there is a connection again", func() bool { return endpoint(n, first.name).Connected })
	_ = n.Send(new(text(1, "two")))
	if m := parse(t, second.next(t)); string(m.Payload) != "two" {
		t.Errorf("payload = %q, want two", m.Payload)
	}
	if second.connections() != 1 {
		t.Errorf("connections = %d, want 1", second.connections())
	}
}

// An endpoint that does not read fills only its own queue. The sender is not blocked, and other endpoints get their
// messages. Every message that the queue accepted eventually arrives complete and in order.
func TestSlowEndpoint(t *testing.T) {
	t.Run("sockets", testSlowEndpoint)
	memnet.Run(t, "memory", testSlowEndpoint)
}

func testSlowEndpoint(t *testing.T) {
	l := listen(t)
	defer l.Close()
	slow := l.Addr().String()
	fast, to := app(t)
	var out syncbuf.Buffer
	const queue = 50
	all := uint64(400) // more than the kernel buffers
	if memnet.Active(t) {
		all = 2 * queue
	}
	n := start(t, relay.Config{Queue: queue, Log: hclog.New(&hclog.LoggerOptions{Output: &out})})
	n.load(t, "mse | 1 | -1 | "+slow, "mse | 2 | -1 | "+to)
	sender := newClient("s:1")
	for i := range all {
		m := text(1, strconv.FormatUint(i, 10))
		m.Payload = append(m.Payload, make([]byte, 64<<10)...)
		send(t, sender, n.rmr, m)
		balanced(t, n.Stats())
		if i == 0 { // otherwise early messages could fill the queue before the connection exists
			eventually(t, "connected", func() bool { return endpoint(n, slow).Connected })
		}
	}
	send(t, sender, n.rmr, text(2, "fast"))
	receive(t, fast)
	e := endpoint(n, slow)
	if e.Offered != all || e.Dropped[relay.QueueFull] == 0 || e.Queued > queue {
		t.Errorf("unexpected stats: %+v", e)
	}
	if got := out.String(); !strings.Contains(got, "queue full, messages are dropped") || !strings.Contains(got, "to="+slow) {
		t.Errorf("log = %q, want a warning about the full queue", got)
	}
	nc, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer nc.Close()
	frames := proto.NewReader(nc, 0)
	last := -1
	for i := range int(all - e.Dropped[relay.QueueFull]) {
		f, err := frames.Next()
		if err != nil {
			t.Fatal(err)
		}
		digits, _, _ := bytes.Cut(parse(t, f).Payload, []byte{0})
		// Past the first queueful, gaps are allowed: the writer may have freed space while messages were being dropped.
		number, err := strconv.Atoi(string(digits))
		if err != nil || number <= last || i < queue && number != i {
			t.Fatalf("message %d is %q, after %d", i, digits, last)
		}
		last = number
	}
	eventually(t, "all is delivered", func() bool { e := endpoint(n, slow); return e.Queued == 0 && !e.Dead })
}

// A frame that was partly written when its connection broke is written again from its start.
func TestPartlyWrittenFrameIsResent(t *testing.T) {
	needs.Loopback(t)
	t.Run("sockets", testPartlyWrittenFrameIsResent)
	memnet.Run(t, "memory", testPartlyWrittenFrameIsResent)
}

func testPartlyWrittenFrameIsResent(t *testing.T) {
	l := listenAt(t, "tcp", "127.0.0.2:0") // outbound connections use 127.0.0.1, so none can take this port
	cfg := quick()
	cfg.QueueBytes = 32 << 20 // the first message leaves room for the second
	n := start(t, cfg)
	n.load(t, "mse | 1 | -1 | "+l.Addr().String())
	size := 8 << 20 // more than the kernel buffers
	if memnet.Active(t) {
		size = 2 * memnet.BufferSize
	}
	for i := range 2 {
		m := text(1, strconv.Itoa(i))
		m.Payload = append(m.Payload, make([]byte, size-1)...)
		if err := n.Send(&m); err != nil {
			t.Fatal(err)
		}
	}
	nc, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	if _, err := nc.Read(make([]byte, 1000)); err != nil {
		t.Fatal(err)
	}
	nc.Close()
	l.Close()
	again := rawAppAt(t, l.Addr().String())
	// The queued messages are delivered if the first reconnect succeeds, and otherwise counted as dropped.
	eventually(t, "each message is delivered or counted as dropped", func() bool {
		e := endpoint(n, again.name)
		return e.Queued == 0 && e.Delivered+e.Lost() == 2
	})
	for range endpoint(n, again.name).Delivered {
		if m := parse(t, again.next(t)); len(m.Payload) != size {
			t.Errorf("payload length = %d, want %d", len(m.Payload), size)
		}
	}
}

// A dead endpoint delays no other, and a message of any size fits in an empty queue.
func TestLargeMessages(t *testing.T) {
	to, toTo := app(t)
	n := start(t, relay.Config{QueueBytes: 1 << 20})
	n.load(t, "mse | 1 | -1 | "+toTo, "mse | 2 | -1 | "+memnet.RefusingAddress(t))
	sender := newClient("s:1")
	send(t, sender, n.rmr, text(2, "into the void"))
	for _, size := range []int{64 << 10, 1 << 20, 8 << 20} {
		payload := bytes.Repeat([]byte("0123456789abcdef"), size/16)
		send(t, sender, n.rmr, proto.Message{Type: 1, SubID: -1, Payload: payload})
		if r := receive(t, to); !bytes.Equal(r.Payload, payload) {
			t.Errorf("payload of %d bytes arrived changed, with %d bytes", size, len(r.Payload))
		}
		eventually(t, "the queue is empty", func() bool { return endpoint(n, toTo).Queued == 0 })
	}
}

// An idle endpoint is closed only if no route names it.
func TestIdleEndpointsClose(t *testing.T) { memnet.Test(t, testIdleEndpointsClose) }

func testIdleEndpointsClose(t *testing.T) {
	a, b := rawApp(t), rawApp(t)
	cfg := quick()
	cfg.IdleTimeout = 50 * time.Millisecond
	n := start(t, cfg)
	n.load(t, "mse | 1 | -1 | "+a.name+";"+b.name)
	_ = n.Send(new(text(1, "")))
	a.next(t)
	b.next(t)
	n.load(t, "mse | 1 | -1 | "+a.name)
	eventually(t, "the idle one is closed", func() bool { return len(n.Stats().Endpoints) == 1 && n.Stats().Total.Delivered == 2 })
	if s := n.Stats(); s.Endpoints[0].Name != a.name || !s.Endpoints[0].Connected {
		t.Errorf("unexpected stats: %+v", s)
	}
	n.load(t, "mse | 1 | -1 | "+b.name)
	_ = n.Send(new(text(1, "again")))
	b.next(t)
	eventually(t, "all are counted", func() bool { got := n.Stats().Total; return got.Delivered == 3 && got.Offered == 3 })
}

// A member that does not read is skipped once its queue is full.
func TestMemberWithFullQueueIsSkipped(t *testing.T) {
	memnet.Run(t, "from a link", func(t *testing.T) {
		lost := sendPastFullMember(t, func(n *node, m proto.Message) {
			if err := n.Send(&m); err != nil {
				t.Fatal(err)
			}
		})
		if lost != 0 {
			t.Errorf("lost = %d, want 0", lost)
		}
	})
	memnet.Run(t, "from an application", func(t *testing.T) {
		sender := newClient("s:1")
		lost := sendPastFullMember(t, func(n *node, m proto.Message) {
			send(t, sender, n.rmr, m)
			virtual.Wait()
		})
		if lost == 0 || lost > 2 {
			t.Errorf("lost = %d, want 1 or 2", lost)
		}
	})
}

// sendPastFullMember sends to a group of which one member does not read, and returns that member's drops.
func sendPastFullMember(t *testing.T, sendOne func(*node, proto.Message)) (lost uint64) {
	l := listen(t)
	defer l.Close()
	fast, to := app(t)
	n := start(t, relay.Config{Queue: 10})
	n.load(t, "mse | 1 | -1 | "+l.Addr().String()+","+to)
	got := 0
	m := proto.Message{Type: 1, SubID: -1, Payload: make([]byte, memnet.BufferSize/2)}
	for i := range 60 {
		sendOne(n, m)
		if i == 0 { // a member that is slow to connect would be skipped too
			eventually(t, "connected", func() bool { return endpoint(n, l.Addr().String()).Connected })
		}
		for endpoint(n, to).Offered > uint64(got) {
			receive(t, fast)
			got++
		}
	}
	if got < 40 {
		t.Errorf("the other member got %d of 60", got)
	}
	return endpoint(n, l.Addr().String()).Lost()
}

// An endpoint that accepts connections and closes them at once, like a proxy without a backend, is skipped.
func TestEndpointThatClosesAtOnceIsSkipped(t *testing.T) {
	memnet.Test(t, testEndpointThatClosesAtOnceIsSkipped)
}

func testEndpointThatClosesAtOnceIsSkipped(t *testing.T) {
	l := listen(t)
	defer l.Close()
	accepted := make(chan struct{})
	go func() {
		defer close(accepted)
		for {
			nc, err := l.Accept()
			if err != nil {
				return
			}
			nc.Close()
		}
	}()
	defer func() { l.Close(); <-accepted }()
	cfg := quick()
	cfg.Backoff, cfg.MaxBackoff = 10*time.Second, 10*time.Second
	n := start(t, cfg)
	n.load(t, "mse | 1 | -1 | "+l.Addr().String())
	_ = n.Send(new(text(1, "")))
	eventually(t, "the endpoint is skipped", func() bool { e := endpoint(n, l.Addr().String()); return e.Dead && !e.Connected && e.LastError != "" })
	if why := n.PassedOver(l.Addr().String()); why != "it can't be reached" {
		t.Errorf("PassedOver() = %q, want it to be unreachable", why)
	}
	if why := n.PassedOver(memnet.RefusingAddress(t)); why != "" {
		t.Errorf("PassedOver(unused endpoint) = %q, want no reason", why)
	}
}
