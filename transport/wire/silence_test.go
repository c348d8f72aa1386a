package wire

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"net"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"floe/fsm"
	"floe/scripts/floetest/fakecluster"
	"floe/scripts/floetest/memnet"
	"floe/transport/delivery"
	"floe/transport/native"
)

// line carries the connections to one port. Like TCP, it keeps what it cannot deliver during a cut.
type line struct {
	net.Listener
	mu        sync.Mutex
	cutUntil  time.Time
	forgotten int // the connections up to this number carry nothing any more
	mtu       int // if not 0, a larger write blocks its direction
	conns     []net.Conn
}

func newLine(t *testing.T, to string) *line {
	l := &line{Listener: memnet.Listen(t)}
	var pumps sync.WaitGroup
	pumps.Go(func() {
		for {
			near, err := l.Accept()
			if err != nil {
				return
			}
			far, err := memnet.For(t).DialContext(t.Context(), "tcp", to)
			if err != nil {
				near.Close()
				continue
			}
			var number int
			l.change(func() { l.conns = append(l.conns, near, far); number = len(l.conns) })
			pumps.Go(func() { l.pump(t.Context(), number, near, far) })
			pumps.Go(func() { l.pump(t.Context(), number, far, near) })
		}
	})
	t.Cleanup(func() { l.Close(); l.reset(); pumps.Wait() })
	return l
}

func (l *line) change(f func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	f()
}

func (l *line) cut(d time.Duration) { l.change(func() { l.cutUntil = time.Now().Add(d) }) }
func (l *line) forget()             { l.change(func() { l.forgotten = len(l.conns) }) }

func (l *line) reset() {
	l.change(func() {
		for _, c := range l.conns {
			c.Close()
		}
	})
}

// pump passes bytes on in small pieces, so that a cut can fall within a record.
func (l *line) pump(ctx context.Context, number int, from, to net.Conn) {
	defer to.Close()
	buf := make([]byte, 1500)
	for {
		n, err := from.Read(buf)
		for blocked := true; blocked && ctx.Err() == nil; {
			l.change(func() { blocked = time.Now().Before(l.cutUntil) || number <= l.forgotten || l.mtu > 0 && n > l.mtu })
			if blocked {
				time.Sleep(100 * time.Millisecond)
			}
		}
		if _, failed := to.Write(buf[:n]); err != nil || failed != nil {
			return
		}
	}
}

func TestStreamResumesAfterBothEndsHaveStalled(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		server, client := openPort(t, Config{}), newClient(t, Options{})
		defer client.Close()
		server.ServeStreams(discardFrames)
		l := newLine(t, server.Advertised())
		s, err := client.OpenStream(t.Context(), l.Addr().String(), "events", nil)
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second) // for the opening frame
		l.cut(15 * time.Second)
		time.AfterFunc(time.Minute, s.Abort)
		defer wantElapsed(t, time.Now(), time.Minute)
		s.ReadFrame()
	})
}

func TestStalledStreamResumesWithinARecord(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		server, client := openPort(t, Config{}), newClient(t, Options{})
		defer client.Close()
		l := newLine(t, server.Advertised())
		var served atomic.Pointer[[]time.Duration]
		began := time.Now()
		record := func(into *atomic.Pointer[[]time.Duration]) func(time.Time) {
			into.Store(new([]time.Duration))
			return func(time.Time) { into.Store(new(append(*into.Load(), time.Since(began).Round(4*time.Second)))) }
		}
		server.ServeStreams(func(ctx context.Context, s *Stream) {
			s.OnStall(record(&served))
			l.change(func() { l.mtu = 1400 })
			s.WriteFrame([]byte("small"))
			s.Flush()
			time.Sleep(time.Millisecond)
			s.WriteFrame(make([]byte, 40000))
			s.Flush()
			discardFrames(ctx, s)
		})
		s, err := client.OpenStream(t.Context(), l.Addr().String(), "events", nil)
		if err != nil {
			t.Fatal(err)
		}
		defer s.Abort()
		var dialed atomic.Pointer[[]time.Duration]
		s.OnStall(record(&dialed))
		time.AfterFunc(16*time.Second, func() { l.change(func() { l.mtu = 0 }) })
		for _, want := range []int{5, 40000} {
			if frame, err := s.ReadFrame(); len(frame) != want {
				t.Fatalf("got %d bytes and %v, want %d bytes", len(frame), err, want)
			}
		}
		time.Sleep(time.Second)
		if got, want := *dialed.Load(), []time.Duration{4 * time.Second, 16 * time.Second}; !slices.Equal(got, want) {
			t.Errorf("the dialer stalled and resumed at %v, want %v", got, want)
		}
		if got, want := *served.Load(), []time.Duration{8 * time.Second, 16 * time.Second}; !slices.Equal(got, want) {
			t.Errorf("the other end stalled and resumed at %v, want %v", got, want)
		}
	})
}

// eventNode is one process of a node that exchanges events over real streams.
type eventNode struct {
	*native.Native
	line    *line
	started time.Time
	kill    func()
}

type eventCluster struct {
	*fakecluster.Cluster
	t     *testing.T
	nodes sync.Map
}

func (c *eventCluster) node(id string) *eventNode {
	n, _ := c.nodes.Load(id)
	node, _ := n.(*eventNode)
	return node
}

func (c *eventCluster) start(id string, others ...string) *eventNode {
	port := openPort(c.t, Config{})
	n := &eventNode{line: newLine(c.t, port.Advertised()), started: time.Now()}
	n.Native = native.New(native.Config{
		Node: id, Cluster: c, Hub: delivery.New(delivery.Config{Cluster: c}),
		Open: func(ctx context.Context, to string) (native.Stream, error) {
			if c.node(to) == nil {
				return nil, errors.New("not started")
			}
			return port.Client().OpenStream(ctx, c.node(to).line.Addr().String(), "events", []byte(id))
		},
		OnStall: func(s native.Stream, notify func(time.Time)) { s.(*Stream).OnStall(notify) },
		Uptime:  func(_ context.Context, of string) (time.Duration, error) { return time.Since(c.node(of).started), nil },
	})
	port.ServeStreams(func(ctx context.Context, s *Stream) { n.Serve(ctx, string(s.Hello()), s) })
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { n.Run(ctx) })
	n.kill = func() { cancel(); running.Wait(); shutdown(c.t, port) }
	c.t.Cleanup(n.kill)
	c.nodes.Store(id, n)
	n.Announce(within(c.t, time.Second), others)
	return n
}

type noWriter struct{}

func (noWriter) Flush() {}
func (noWriter) Wake()  {}

// Either a connected subscriber gets every message in order, or its node reports the loss.
func TestSubscriberGetsEveryMessageOrTheLossIsReported(t *testing.T) {
	for seed := range uint64(40) {
		memnet.Run(t, fmt.Sprint("seed ", seed), func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 0))
			between := func(least, most time.Duration) time.Duration {
				return least + time.Duration(random.Int64N(int64(most-least)))
			}
			c := &eventCluster{Cluster: fakecluster.New(fsm.New(fsm.Config{})), t: t}
			c.Commit(fsm.Init{ClusterID: "c", Instance: "IceStorm", Version: fsm.ProgramVersion})
			for _, id := range []string{"pub", "sub"} {
				c.Commit(fsm.SetMember{Member: fsm.Member{ID: id, Supports: fsm.ProgramVersion}})
			}
			pub, sub := c.start("pub"), c.start("sub")
			reader := sub.Connect("reader", noWriter{})
			defer reader.Close()
			reader.Subscribe("1", "a", "")
			reader.Settle()
			sent := 0
			publish := func(d time.Duration) {
				writer := pub.Connect("writer", noWriter{})
				defer writer.Close()
				for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(200 * time.Millisecond) {
					writer.Publish([]byte("a"), &native.Msg{Data: fmt.Appendf(nil, "%02000d", sent)})
					writer.Flush()
					sent++
				}
			}
			faults := []struct {
				name  string
				loses bool
				run   func()
			}{
				{"short cut", false, func() { d := between(time.Second, 18*time.Second); pub.line.cut(d); publish(d) }},
				{"short freeze", false, func() { d := between(time.Second, 18*time.Second); pub.line.cut(d); time.Sleep(d) }},
				{"restart", false, func() {
					pub.kill()
					time.Sleep(between(time.Millisecond, 30*time.Second))
					pub = c.start("pub", "sub")
				}},
				{"restart at once", false, func() { pub.kill(); time.Sleep(time.Millisecond); pub = c.start("pub", "sub") }},
				{"new address", false, func() {
					pub.line.cut(time.Hour)
					time.Sleep(between(4100*time.Millisecond, 18*time.Second))
					pub = c.start("pub", "sub")
				}},
				{"new address at once", false, func() {
					pub.line.cut(time.Hour)
					pub = c.start("pub", "sub")
					time.Sleep(4500 * time.Millisecond)
				}},
				{"long cut", true, func() { d := between(21*time.Second, time.Minute); pub.line.cut(d); publish(d) }},
				{"forgotten", true, func() { pub.line.forget(); publish(21 * time.Second) }},
				{"reset", true, func() { pub.line.reset(); publish(time.Second) }},
				{"wrong MTU", true, func() {
					pub.line.change(func() { pub.line.mtu = 1400 })
					publish(45 * time.Second)
					pub.line.change(func() { pub.line.mtu = 0 })
				}},
			}
			var history []string
			next, loses := 0, false
			for i := 0; i < 4 && !loses; i++ {
				publish(3 * time.Second)
				fault := faults[random.IntN(len(faults))]
				history, loses = append(history, fault.name), fault.loses
				fault.run()
				publish(5 * time.Second)
				missed := 0
				for taken := reader.Take(nil, math.MaxUint64); len(taken) > 0; taken = reader.Take(nil, math.MaxUint64) {
					for _, d := range taken {
						for m := new(native.Msg); d.Next(m); {
							got, _ := strconv.Atoi(string(m.Data))
							if got < next {
								t.Fatalf("%q: got message %d after %d", history, got, next-1)
							}
							missed, next = missed+got-next, got+1
						}
					}
				}
				if next != sent || missed > 0 && !loses {
					t.Errorf("%q: %d of %d messages are missing, and the last %d", history, missed, sent, sent-next)
				}
				if losses, problems := sub.Losses(), sub.Problems(); (len(losses) > 0) != loses || len(problems) > 0 {
					t.Errorf("%q: losses %q, problems %q", history, losses, problems)
				}
			}
			time.Sleep(10 * time.Minute)
			if losses := sub.Losses(); len(losses) > 0 {
				t.Errorf("%q: still reported after ten minutes: %q", history, losses)
			}
		})
	}
}
