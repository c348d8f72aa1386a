package nats

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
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

const roundTrip = 20 * time.Millisecond

// delayedStream is one end of a stream between nodes. Each frame takes half a round trip.
type delayedStream struct {
	in, out chan delayedFrame
	delay   time.Duration
	ctx     context.Context
	cancel  context.CancelFunc
}

type delayedFrame struct {
	bytes   []byte
	arrives time.Time
}

func (*delayedStream) TakesAtOnce(int) bool { return false }

func (s *delayedStream) ReadFrame() ([]byte, error) {
	select {
	case f := <-s.in:
		time.Sleep(time.Until(f.arrives))
		return f.bytes, nil
	case <-s.ctx.Done():
		return nil, io.ErrUnexpectedEOF
	}
}

func (s *delayedStream) WriteFrame(parts ...[]byte) error {
	select {
	case s.out <- delayedFrame{slices.Concat(parts...), time.Now().Add(s.delay)}:
		return nil
	case <-s.ctx.Done():
		return io.ErrClosedPipe
	}
}

func (s *delayedStream) Flush() error { return nil }
func (s *delayedStream) Abort()       { s.cancel() }

// testCluster is three nodes that share one state. Its tests run in virtual time.
type testCluster struct {
	*fakecluster.Cluster
	n1, n2, n3 *node
	// interestDelay is added to the frames from a subscriber's node, so that its messages could overtake them.
	interestDelay time.Duration
	// n3Frozen makes attempts to reach n3 hang, and n3Down makes gossip report that.
	n3Frozen, n3Down atomic.Bool
}

func (c *testCluster) Alive(id string) bool { return id != "n3" || !c.n3Down.Load() }

func startCluster(t *testing.T) *testCluster {
	c := &testCluster{Cluster: fakecluster.New(fsm.New(fsm.Config{}))}
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	events := map[string]*native.Native{}
	for id, at := range map[string]**node{"n1": &c.n1, "n2": &c.n2, "n3": &c.n3} {
		open := func(ctx context.Context, to string) (native.Stream, error) {
			if to == "n3" && c.n3Frozen.Load() {
				<-ctx.Done()
				return nil, ctx.Err()
			}
			up, down := make(chan delayedFrame, 4096), make(chan delayedFrame, 4096)
			ctx, cancel := context.WithCancel(t.Context())
			running.Go(func() {
				_ = events[to].Serve(ctx, id, &delayedStream{up, down, roundTrip / 2, ctx, cancel})
			})
			return &delayedStream{down, up, roundTrip/2 + c.interestDelay, ctx, cancel}, nil
		}
		n := &node{Cluster: c.Cluster, t: t}
		if *at = n; len(events) == 0 {
			n.do(fsm.Init{ClusterID: "c", Instance: "IceStorm", Version: fsm.ProgramVersion})
		}
		n.do(fsm.SetMember{Member: fsm.Member{ID: id, Supports: fsm.ProgramVersion}})
		e := native.New(native.Config{Node: id, Cluster: c, Hub: delivery.New(delivery.Config{Cluster: c}), Open: open})
		events[id] = e
		running.Go(func() { _ = e.Run(t.Context()) })
		n.serve(Config{Node: id, Cluster: c, Native: e})
	}
	return c
}

// message reads one MSG. It returns false if the connection is closed.
func (c *client) message() (reply string, payload []byte, ok bool) {
	line, _ := c.r.ReadString('\n')
	fields := strings.Fields(line)
	if len(fields) < 4 {
		return "", nil, false
	}
	size, _ := strconv.Atoi(fields[len(fields)-1])
	payload = make([]byte, size+2)
	_, err := io.ReadFull(c.r, payload)
	return fields[3], payload[:size], err == nil
}

// respond answers each request to svc with its payload.
func (c *client) respond() {
	c.talk("SUB svc 1|PING|", "PONG|")
	go func() {
		for reply, payload, ok := c.message(); ok; reply, payload, ok = c.message() {
			fmt.Fprintf(c, "PUB %s %d\r\n%s\r\n", reply, len(payload), payload)
		}
	}()
}

// repeat returns text 500 times, with each # replaced by the number of the repetition.
func repeat(text string) string {
	var all strings.Builder
	for i := range 500 {
		all.WriteString(strings.ReplaceAll(text, "#", strconv.Itoa(i)))
	}
	return all.String()
}

func TestWaitsForOtherNodesOverlap(t *testing.T) {
	for name, c := range map[string][2]string{
		"own inbox":      {"SUB i.# #|UNSUB # 1|PUB svc i.# 1|x|", "MSG i.# # 1|x|"},
		"unrelated":      {"SUB other.# #|PUB svc shared.# 1|x|", "MSG shared.# s 1|x|"},
		"flush":          {"SUB other.# #|PING|", "PONG|"},
		"order of lines": {"SUB other.# #|PING|SUB . x|", "PONG|-ERR 'Invalid Subject'|"},
	} {
		memnet.Run(t, name, func(t *testing.T) {
			cluster := startCluster(t)
			cluster.interestDelay = roundTrip
			cluster.n2.connect("").respond()
			caller := cluster.n1.connect("")
			caller.talk("SUB shared.* s|PING|", "PONG|")
			began := time.Now()
			caller.talk(repeat(c[0]), repeat(c[1]))
			if took := time.Since(began); took < roundTrip || took > 3*roundTrip {
				t.Errorf("took %v, want one to three round trips", took)
			}
		})
	}
}

func TestPongFollowsAcknowledgementButDelaysNothing(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		cluster := startCluster(t)
		cluster.n2.connect("").respond()
		c, remote := cluster.n1.connect(""), cluster.n2.connect("")
		cluster.n3Frozen.Store(true)
		c.talk("SUB a 1|PING|PUB a 1|x|PUB svc a 1|y|", "MSG a 1 1|x|MSG a 1 1|y|PONG|")
		c.talk("SUB b 2|PING|", "PONG|")
		remote.talk("PUB b 1|z|", "")
		c.talk("", "MSG b 2 1|z|")
	})
}

func TestHeldMessagesOutliveTheirPublisherInOrder(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		cluster := startCluster(t)
		reader, from := cluster.n2.connect(""), cluster.n1.connect("")
		reader.talk("SUB a.* 1|PING|", "PONG|")
		payload := strings.Repeat("x", 8000) // in all, more than a client may have waiting
		began := time.Now()
		from.talk(repeat("SUB other.# #|PUB a.# 8000|"+payload+"|"), "")
		if took := time.Since(began); took < 2*roundTrip {
			t.Errorf("the node read 4 MB in %v, want it to hold at most 1 MiB per round trip", took)
		}
		from.Close()
		reader.talk("", repeat("MSG a.# 1 8000|"+payload+"|"))
	})
}

func TestShortLivedClientsDoNotWaitForUnresponsiveNode(t *testing.T) {
	for name, reported := range map[string]bool{"reported by gossip": true, "found by an earlier client": false} {
		memnet.Run(t, name, func(t *testing.T) {
			cluster := startCluster(t)
			cluster.n3Frozen.Store(true)
			if cluster.n3Down.Store(reported); !reported {
				impatient := cluster.n1.connect("")
				impatient.talk("SUB a 1|", "")
				time.Sleep(roundTrip)
				impatient.Close()
				time.Sleep(3 * time.Second)
			}
			for range 4 {
				c, began := cluster.n1.connect(""), time.Now()
				if c.talk("SUB a 1|PING|", "PONG|"); time.Since(began) > roundTrip {
					t.Errorf("a flush took %v, want one round trip", time.Since(began))
				}
				c.Close()
				time.Sleep(time.Second)
			}
			cluster.n3Frozen.Store(false)
			cluster.n3Down.Store(false)
			time.Sleep(5 * time.Second)
			c := cluster.n1.connect("")
			c.talk("SUB a 1|PING|", "PONG|")
			cluster.n3.connect("").talk("PUB a 1|x|", "")
			c.talk("", "MSG a 1 1|x|")
		})
	}
}

func TestSlowReaderDelaysNoOtherSubject(t *testing.T) {
	const publishers, size, interval = 4, 16_000, 500 * time.Microsecond // 32 MB/s each
	const messages = 600
	memnet.Test(t, func(t *testing.T) {
		cluster := startCluster(t)
		slow, probe, from := cluster.n2.connect(""), cluster.n2.connect(""), cluster.n1.connect("")
		slow.talk("SUB bulk 1|PING|", "PONG|")
		probe.talk("SUB probe 1|PING|", "PONG|")
		var all sync.WaitGroup
		defer all.Wait()
		message, began := fmt.Appendf(nil, "PUB bulk %d\r\n%s\r\n", size, make([]byte, size)), time.Now()
		for range publishers {
			c := cluster.n1.connect("")
			all.Go(func() {
				for range messages {
					_, _ = c.Write(message) // the reader notices a failure
					time.Sleep(interval)
				}
				if time.Since(began) <= messages*interval {
					t.Error("the publisher was not slowed")
				}
			})
		}
		all.Go(func() {
			for i := range publishers * messages {
				if _, _, ok := slow.message(); !ok {
					t.Errorf("the slow reader got only %d messages", i)
					return
				}
				time.Sleep(size * time.Second / 18e6)
			}
		})
		for range 20 {
			time.Sleep(30 * time.Millisecond)
			sent := time.Now()
			from.talk("PUB probe 0||", "")
			if probe.talk("", "MSG probe 1 0||"); time.Since(sent) > roundTrip {
				t.Fatalf("a probe took %v, want half a round trip", time.Since(sent))
			}
		}
	})
}
