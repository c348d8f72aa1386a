package relay_test

import (
	"context"
	"errors"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"floe/cluster/wake"
	"floe/fsm"
	"floe/scripts/floetest/memnet"
	"floe/transport/internal/tcpinfo"
	"floe/transport/rmr/proto"
	"floe/transport/rmr/relay"
)

// burst is several times what an endpoint's queue and connection hold.
const burst = 40_000

// pacedApp is an application that reads at a fixed rate.
type pacedApp struct {
	address string
	got     atomic.Int64
}

// readEvery starts an application that pauses after each message.
func readEvery(t *testing.T, pause time.Duration) *pacedApp { return readFrom(t, listen(t), pause) }

// readFrom is readEvery for the first connection of a listener.
func readFrom(t *testing.T, l net.Listener, pause time.Duration) *pacedApp {
	a := &pacedApp{address: l.Addr().String()}
	var reading sync.WaitGroup
	reading.Go(func() {
		nc, err := l.Accept()
		if err != nil {
			return
		}
		defer nc.Close()
		context.AfterFunc(t.Context(), func() { _ = nc.Close() })

		frames := proto.NewReader(inSips{nc}, proto.DefaultLimit)
		for wake.After(t.Context(), pause) {
			if _, err := frames.Next(); err != nil {
				return
			}
			a.got.Add(1)
		}
	})
	t.Cleanup(func() {
		_ = l.Close()
		reading.Wait()
	})
	return a
}

// inSips keeps a reader's buffer from hiding its pace.
type inSips struct{ net.Conn }

func (c inSips) Read(b []byte) (int, error) { return c.Conn.Read(b[:min(len(b), 512)]) }

// sendAsLink sends messages of type 1000 as a link does, and returns how long that took.
func (n *node) sendAsLink(t *testing.T, messages int, meid string) time.Duration {
	began := time.Now()
	for sent := 0; sent < messages; {
		err := n.Send(&proto.Message{Type: 1000, SubID: -1, MEID: []byte(meid), Payload: make([]byte, 256)})
		if full, ok := errors.AsType[*relay.NoRoom](err); ok {
			wake.After(t.Context(), time.Second, full.Freed)
			continue
		}
		if err != nil {
			t.Error(err)
			break
		}
		sent++
	}
	return time.Since(began)
}

func TestLinkLosesNothingToEndpointsThatRead(t *testing.T) {
	for name, route := range map[string]string{
		"alone":                       "A",
		"in a group of unequal speed": "A,B",
		"beside a topic":              "A;topic:a",
		"beside a withdrawn member":   "A,WITHDRAWN",
		"beside an unreachable group": "A;DEAD",
	} {
		memnet.Run(t, name, func(t *testing.T) {
			a, b := readEvery(t, time.Millisecond), readEvery(t, 5*time.Millisecond)
			withdrawn := readEvery(t, 0).address
			n := start(t, relay.Config{})
			addresses := strings.NewReplacer("DEAD", memnet.RefusingAddress(t), "WITHDRAWN", withdrawn, "A", a.address, "B", b.address)
			n.load(t, "mse | 1000 | -1 | "+addresses.Replace(route))
			n.group.apply(fsm.SetProbed{Dead: []string{withdrawn}})
			n.current(t)
			n.sendAsLink(t, 1, "")
			time.Sleep(time.Hour) // a long silence does not make an endpoint frozen
			n.sendAsLink(t, 1, "")
			time.Sleep(time.Millisecond)

			n.sendAsLink(t, burst, "")
			time.Sleep(5 * time.Minute)

			if got := a.got.Load() + b.got.Load(); got != burst+2 {
				t.Errorf("%d of %d messages arrived", got, burst+2)
			}
			if strings.Contains(route, "DEAD") { // its own loss is reported for ten minutes
				wantProblem(t, n, "could not be reached")
				if problem := n.Stats().Problem(); strings.Contains(problem, a.address) {
					t.Errorf("problem %q names the endpoint that reads", problem)
				}
			} else {
				wantProblem(t, n, "")
			}
		})
	}
}

func TestLinkWaitsForAnEndpointThatIsStillConnecting(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		n := start(t, relay.Config{Queue: 10})
		n.SetDial(func(ctx context.Context, network, address string) (net.Conn, error) {
			time.Sleep(time.Second)
			return memnet.For(t).DialContext(ctx, network, address)
		})
		n.load(t, "mse | 1000 | -1 | "+readEvery(t, 0).address)
		time.Sleep(time.Hour)

		n.sendAsLink(t, 100, "")

		if lost := n.Stats().Total.Lost(); lost != 0 {
			t.Errorf("%d messages were dropped", lost)
		}
	})
}

func TestManyLinksShareAnEndpointAtItsSpeed(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		const links, pause = 40, 10 * time.Microsecond
		a := readEvery(t, pause)
		n := start(t, relay.Config{Queue: 10})
		n.load(t, "mse | 1000 | -1 | "+a.address)

		began := time.Now()
		var all sync.WaitGroup
		for range links {
			all.Go(func() { n.sendAsLink(t, 50, "") })
		}
		all.Wait()

		if took := time.Since(began); took > links*50*pause {
			t.Errorf("sending took %v, which is longer than reading", took)
		}
		if lost := n.Stats().Total.Lost(); lost != 0 {
			t.Errorf("%d messages were dropped", lost)
		}
	})
}

func TestSlowEndpointDelaysNoFasterOneAndItsLossIsReported(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		const pause = 50 * time.Microsecond
		fast, slow := readEvery(t, pause), readEvery(t, 10*time.Millisecond)
		n := start(t, relay.Config{})
		n.load(t, "mse | 1000 | -1 | "+slow.address+";"+fast.address)

		if took := n.sendAsLink(t, burst, ""); took > burst*pause {
			t.Errorf("sending took %v, which is longer than the faster endpoint needs", took)
		}
		time.Sleep(9 * time.Minute)

		if got := fast.got.Load(); got != burst {
			t.Errorf("the faster endpoint got %d of %d messages", got, burst)
		}
		if got := n.Stats().Problem(); !strings.Contains(got, "because "+slow.address+" did not read them in time") {
			t.Errorf("problem %q, want one that names only %s", got, slow.address)
		}
		time.Sleep(2 * time.Minute)
		if got := n.Stats().Problem(); got != "" {
			t.Errorf("problem %q remains", got)
		}
	})
}

func TestLinkWaitsOnlyTenSecondsForAFrozenOrUnreachableEndpoint(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		n := start(t, relay.Config{})
		n.load(t, "mse | 1000 | -1 | "+readEvery(t, time.Hour).address)
		if took := n.sendAsLink(t, burst, ""); took < 10*time.Second || took > 13*time.Second {
			t.Errorf("a frozen endpoint held the link up for %v, want about 10s", took)
		}
		if got := n.Stats().Problem(); !strings.Contains(got, "did not read them in time") {
			t.Errorf("problem %q, want the loss at the frozen endpoint", got)
		}

		n.load(t, "mse | 1000 | -1 | "+memnet.RefusingAddress(t))
		n.sendAsLink(t, 1, "")
		time.Sleep(time.Millisecond)
		if took := n.sendAsLink(t, burst, ""); took < 9*time.Second || took > 11*time.Second {
			t.Errorf("an unreachable endpoint held the link up for %v, want about 10s", took)
		}
		for range 30 { // each failed attempt empties the queue
			time.Sleep(time.Second)
			if took := n.sendAsLink(t, 10, ""); took > 0 {
				t.Fatalf("a dead endpoint held the link up again, for %v", took)
			}
		}
		wantProblem(t, n, "can't be reached")
	})
}

// startAndEnd routes type 1000 to an application that ends after it has been quiet for a while. It returns its address.
func (n *node) startAndEnd(t *testing.T, quiet time.Duration, otherGroups string) string {
	a := rawApp(t)
	n.load(t, "mse | 1000 | -1 | "+a.name+otherGroups)
	n.sendAsLink(t, 1, "")
	time.Sleep(quiet)

	a.stop()
	time.Sleep(time.Millisecond)
	return a.name
}

func TestLinkKeepsItsBacklogForARestartingEndpoint(t *testing.T) {
	const messages = 1000
	for name, c := range map[string]struct{ quiet, down time.Duration }{
		"quick restart":        {quiet: 2 * time.Second, down: time.Second / 2},
		"slow restart":         {quiet: 2 * time.Second, down: 9500 * time.Millisecond},
		"after a quiet period": {quiet: 30 * time.Second, down: 2 * time.Second},
	} {
		memnet.Run(t, name, func(t *testing.T) {
			n := start(t, relay.Config{Queue: 10})
			address := n.startAndEnd(t, c.quiet, "")

			var link sync.WaitGroup
			var took time.Duration
			link.Go(func() { took = n.sendAsLink(t, messages, "") })
			time.Sleep(c.down)
			restarted := readFrom(t, listenAt(t, "tcp", address), 0)
			link.Wait()
			time.Sleep(time.Second)

			if got := restarted.got.Load(); got != messages || took > 11*time.Second {
				t.Errorf("%d of %d messages arrived after %v", got, messages, took)
			}
			wantProblem(t, n, "")
		})
	}
}

func TestRestartingEndpointDelaysNoOther(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		n := start(t, relay.Config{})
		n.startAndEnd(t, 2*time.Second, ";"+readEvery(t, 0).address)

		if took := n.sendAsLink(t, 100, ""); took > 0 {
			t.Errorf("the link waited for %v", took)
		}
	})
}

// deadProxy returns the address of a proxy that closes each connection after a delay, and its count of them.
func deadProxy(t *testing.T, delay time.Duration) (string, *atomic.Int32) {
	proxy, accepted := listen(t), new(atomic.Int32)
	var accepting sync.WaitGroup
	accepting.Go(func() {
		for {
			nc, err := proxy.Accept()
			if err != nil {
				return
			}
			accepted.Add(1)
			time.Sleep(delay)
			_ = nc.Close()
		}
	})
	t.Cleanup(func() {
		_ = proxy.Close()
		accepting.Wait()
	})
	return proxy.Addr().String(), accepted
}

// Each connection would take some of the group's messages, and lose them.
func TestDeadGroupMemberBehindAProxyIsDialedSeldom(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		// Without a delay, the close can precede the write. The message then stays queued, which rightly hastens the next attempt.
		proxy, accepted := deadProxy(t, time.Millisecond)
		n := start(t, relay.Config{})
		healthy := readEvery(t, 0)
		n.load(t, "mse | 1000 | -1 | "+proxy+","+healthy.address)
		n.sendAsLink(t, 2, "")
		for range 120 {
			n.sendAsLink(t, 1, "")
			time.Sleep(100 * time.Millisecond)
		}
		if got := accepted.Load(); got != 5 {
			t.Errorf("%d connections in 12s, want 5", got)
		}
		if got := healthy.got.Load(); got < 122-5 {
			t.Errorf("the healthy member got %d of 122 messages, want all but one for each connection of the proxy", got)
		}
	})
}

// endTwice routes type 1000 to an application that is down at first, and then runs for 2 s without a message. It returns
// the application's address.
func endTwice(t *testing.T, n *node) string {
	address := memnet.RefusingAddress(t)
	n.load(t, "mse | 1000 | -1 | "+address)
	n.sendAsLink(t, 1, "")
	time.Sleep(3500 * time.Millisecond)

	l := listenAt(t, "tcp", address)
	var accepting sync.WaitGroup
	accepting.Go(func() {
		if nc, err := l.Accept(); err == nil {
			time.Sleep(2 * time.Second)
			_ = nc.Close()
		}
	})
	time.Sleep(2250 * time.Millisecond)
	_ = l.Close()
	accepting.Wait()
	time.Sleep(time.Second / 2)
	return address
}

func TestQuietLinkWaitsAgainAfterASecondEnd(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		n := start(t, relay.Config{})
		endTwice(t, n)

		if took := n.sendAsLink(t, 1, ""); took < 9*time.Second {
			t.Errorf("the link waited for %v, want about 10s", took)
		}
	})
}

func TestQuietLinkKeepsItsBacklogThroughASecondRestart(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		const backlog = 20
		n := start(t, relay.Config{})
		address := endTwice(t, n)

		var link sync.WaitGroup
		link.Go(func() { n.sendAsLink(t, backlog, "") })
		time.Sleep(8 * time.Second) // past 10 s since the first failure
		a := readFrom(t, listenAt(t, "tcp", address), 0)
		link.Wait()
		time.Sleep(time.Minute)

		if got := a.got.Load(); got != backlog {
			t.Errorf("%d of %d messages arrived", got, backlog)
		}
	})
}

func TestLinkGivesUpADeadApplicationBehindAProxy(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		proxy, _ := deadProxy(t, 0)
		n := start(t, relay.Config{Queue: 10})
		n.load(t, "mse | 1000 | -1 | "+proxy)

		if took := n.sendAsLink(t, burst, ""); took > 12*time.Second {
			t.Errorf("the link waited for %v, want about 10s", took)
		}
	})
}

func TestLinkByMEIDWaitsOnlyIfNoOwnerHasRoom(t *testing.T) {
	const meid = "gnb1"
	memnet.Test(t, func(t *testing.T) {
		owner := readEvery(t, time.Millisecond)
		n := start(t, relay.Config{})
		n.load(t, "mse | 1000 | -1 | %meid")
		assign := func(meid, owner string) {
			n.group.apply(fsm.ChangeRoutes{Blocks: parsed(t, "meid_map", []string{"mme_ar | " + owner + " | " + meid})})
		}

		assign(meid, owner.address)
		n.sendAsLink(t, burst, meid)
		if lost := n.Stats().Total.Lost(); lost != 0 {
			t.Errorf("the only owner lost %d messages", lost)
		}

		assign("gnb2", readEvery(t, 0).address)
		if took := n.sendAsLink(t, burst, meid); took > 0 {
			t.Errorf("one owner held up the messages of the other for %v", took)
		}
	})
}

// inspectable is a connection whose send queue is visible, as on Linux.
type inspectable struct{ *memnet.Conn }

func (c inspectable) Unacked() (int, error)       { return c.Unacknowledged(), nil }
func (c inspectable) Info() (tcpinfo.Info, error) { return tcpinfo.Info{}, nil }

// Write continues only once a third of the buffer is free, as on Linux.
func (c inspectable) Write(b []byte) (int, error) {
	c.WaitWritable(time.Hour)
	return c.Conn.Write(b)
}

func TestLinkWaitsForAReaderWhoseProgressTheSocketHides(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		a := readEvery(t, 500*time.Millisecond)
		n := start(t, relay.Config{Queue: 100})
		n.SetDial(func(ctx context.Context, network, address string) (net.Conn, error) {
			nc, err := memnet.For(t).DialContext(ctx, network, address)
			if err != nil {
				return nil, err
			}
			return inspectable{nc.(*memnet.Conn)}, nil
		})
		n.load(t, "mse | 1000 | -1 | "+a.address)

		n.sendAsLink(t, 1000, "")

		if lost := n.Stats().Total.Lost(); lost != 0 {
			t.Errorf("%d messages were dropped", lost)
		}
	})
}
