package client

import (
	"bufio"
	"context"
	"net"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"floe/cluster/wake"
	"floe/fsm"
	"floe/scripts/floetest/memnet"
	"floe/topics"
	"floe/transport/delivery"
	"floe/transport/ice/internal/linkkey"
	"floe/transport/ice/proto"
	"floe/transport/internal/tcpinfo"
)

// farNode is a receiving node at the end of a line with a rate and a round trip.
type farNode struct {
	clusters
	t        *testing.T
	endpoint proto.Endpoint
	wg       sync.WaitGroup

	mu       sync.Mutex
	rate     int // bytes per second
	trip     time.Duration
	limit    int
	buffered bool // a proxy in front of the line accepts any amount
	serial   bool // it makes no offer
	silent   bool // replies are lost
	refusals []proto.Status
	dedupe   *Dedupe
	conns    []net.Conn

	slowLookup bool         // a lookup waits behind the requests on the line
	free       time.Time    // when the last request has left the line
	pacedRate  atomic.Int64 // a copy of rate for the senders' connections
	downUntil  time.Time    // no connection can be made before then
	// isFull, if set, reports whether to refuse a request that has arrived in order.
	isFull func(*proto.Request) bool

	got               []string
	arrived           map[string]time.Time
	bytes, peakBytes  int // unanswered
	messages, peak    int // unanswered
	received, largest int
	outOfOrder        int // bytes that were refused because their predecessor was
}

func newFarNode(t *testing.T, rate int, trip time.Duration) *farNode {
	l := memnet.Listen(t)
	f := &farNode{t: t, rate: rate, trip: trip, limit: proto.DefaultMaxSize, dedupe: NewDedupe(0), arrived: map[string]time.Time{}}
	f.endpoint = proto.Endpoint{Type: proto.EndpointTCP, Host: "127.0.0.1", Port: int32(l.Addr().(*net.TCPAddr).Port)}
	f.setRate(rate)
	f.set(nil, f.endpoint)
	f.wg.Go(func() {
		for nc, err := l.Accept(); err == nil; nc, err = l.Accept() {
			f.with(func() { f.conns = append(f.conns, nc) })
			f.wg.Go(func() { f.serve(nc) })
		}
	})
	t.Cleanup(func() { l.Close(); f.cut(); f.wg.Wait() })
	return f
}

func (f *farNode) with(do func()) { f.mu.Lock(); defer f.mu.Unlock(); do() }

func (f *farNode) MessageSizeMax(string) (limit int) {
	f.with(func() { limit = f.limit })
	return limit
}

func (f *farNode) setRate(rate int) {
	f.with(func() { f.rate = rate })
	f.pacedRate.Store(int64(rate))
}

func (f *farNode) LinkProxy(ctx context.Context, cluster string, topic topics.ID) (proto.Proxy, error) {
	var wait time.Duration
	f.with(func() {
		if f.slowLookup {
			wait = max(0, time.Until(f.free)) + f.trip
		}
	})
	if wait > 0 && !wake.After(ctx, wait) {
		return proto.Proxy{}, ctx.Err()
	}
	return f.clusters.LinkProxy(ctx, cluster, topic)
}

func (f *farNode) cut() {
	f.with(func() {
		for _, nc := range f.conns {
			abort(nc)
		}
	})
}

type delayed struct {
	at   time.Time
	data []byte
	size int // of the request
}

func (f *farNode) serve(nc net.Conn) {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	defer nc.Close()
	carry := func(arrive func(delayed)) chan delayed {
		line := make(chan delayed, 4096)
		f.wg.Go(func() {
			for ctx.Err() == nil {
				select {
				case m := <-line:
					if time.Sleep(time.Until(m.at)); ctx.Err() == nil {
						f.with(func() { arrive(m) })
					}
				case <-ctx.Done():
				}
			}
		})
		return line
	}
	back := carry(func(m delayed) {
		f.bytes, f.messages = f.bytes-m.size, f.messages-1
		if !f.silent {
			nc.Write(m.data)
		}
	})
	forth := carry(func(m delayed) { back <- delayed{time.Now().Add(f.trip / 2), f.execute(m.data), m.size} })
	nc.Write(proto.AppendValidate(nil))
	for r, free := bufio.NewReader(nc), time.Now(); ; {
		r.Peek(1)
		began := time.Now() // a message that takes several writes enters the line with the first
		message, h, err := readFullMessage(r)
		if err != nil || h.Type == proto.MessageCloseConnection || h.Size > f.MessageSizeMax("") {
			return
		}
		if h.Type != proto.MessageRequest {
			continue
		}
		f.with(func() {
			f.bytes, f.messages = f.bytes+h.Size, f.messages+1
			f.peakBytes, f.peak, f.largest = max(f.peakBytes, f.bytes), max(f.peak, f.messages), max(f.largest, h.Size)
			free = began.Add(max(0, free.Sub(began)) + time.Duration(h.Size)*time.Second/time.Duration(f.rate))
			f.free = free
			forth <- delayed{free.Add(f.trip / 2), message, h.Size}
		})
	}
}

func (f *farNode) execute(message []byte) []byte {
	var r proto.Request
	wantEqual(f.t, proto.ParseRequest(message[proto.HeaderSize:], &r), nil)
	f.received += len(message)
	switch {
	case string(r.Operation) == "getLinkProxy":
		return proto.AppendReply(nil, &proto.Reply{ID: r.ID, Encaps: proxyEncaps(proxyTo(proto.Twoway, f.endpoint))})
	case len(f.refusals) > 0:
		status := f.refusals[0]
		f.refusals = f.refusals[1:]
		if status == proto.StatusObjectNotExist {
			return proto.AppendNotExist(nil, status, &r)
		}
		return proto.AppendUnknown(nil, r.ID, status, "refused")
	case !f.serial && !f.dedupe.InOrder(r.Context):
		if hasEvents(&r) { // an empty request only asks whether an earlier one has arrived
			f.outOfOrder += len(message)
		}
		return proto.AppendUnknown(nil, r.ID, linkkey.StatusNotNow, linkkey.Gap)
	case f.isFull != nil && f.isFull(&r):
		return proto.AppendUnknown(nil, r.ID, linkkey.StatusNotNow, "full")
	}
	repeated := sync.OnceValue(func() bool { return f.dedupe.Repeated(r.Context) })
	proto.ForEachEvent(r.Encaps, func(e proto.Event) {
		if !repeated() {
			f.got = append(f.got, string(e.Operation))
			f.arrived[string(e.Operation)] = time.Now()
		}
	})
	reply, result := proto.BeginResult(nil, r.ID, proto.Encoding11)
	if !f.serial {
		reply = linkkey.AppendOffer(reply, f.limit)
	}
	return proto.EndResult(reply, result)
}

func hasEvents(r *proto.Request) (found bool) {
	proto.ForEachEvent(r.Encaps, func(proto.Event) { found = true })
	return found
}

// sender starts a node with a link to f, and with its spool in dir.
func (f *farNode) sender(c Config, dir string) *fixture {
	st := f.unlinkedSender(c, delivery.Config{}, delivery.BudgetConfig{SpoolDir: dir, SpoolBytes: 64 << 20})
	st.group.linkTo(otherCluster)
	st.Resume()
	return st
}

// unlinkedSender starts a node at the near end of the line.
func (f *farNode) unlinkedSender(c Config, hub delivery.Config, budget delivery.BudgetConfig) *fixture {
	hub.Budget = delivery.NewBudget(budget)
	wantEqual(f.t, hub.Budget.Open(), nil)
	f.t.Cleanup(hub.Budget.Close)
	c.Clusters = f
	st := newFixture(f.t, c, hub)
	dial := st.client.dialContext
	st.client.dialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		var down bool
		f.with(func() { down = time.Now().Before(f.downUntil) })
		if down {
			return nil, syscall.EHOSTUNREACH
		}
		nc, err := dial(ctx, network, address)
		if err != nil || f.buffered {
			return nc, err
		}
		return &pacedConn{Conn: nc, rate: &f.pacedRate}, nil
	}
	return st
}

// asIceStorm returns the target of a link that takes f for an IceStorm.
func (f *farNode) asIceStorm() topics.Remote {
	proxy := proxyTo(proto.Twoway, f.endpoint)
	return topics.Remote{Identity: otherCluster.Identity, Proxy: proto.AppendProxy(nil, &proxy, proto.Encoding11)}
}

// pacedConn blocks its writer as TCP does on a line of that rate.
type pacedConn struct {
	net.Conn
	rate   *atomic.Int64
	sentAt atomic.Int64 // when the last written byte leaves, in Unix nanoseconds
}

func (c *pacedConn) timeOf(bytes int) time.Duration {
	return time.Duration(bytes) * time.Second / time.Duration(c.rate.Load())
}

func (c *pacedConn) queued() time.Duration { return max(0, time.Until(time.Unix(0, c.sentAt.Load()))) }

func (c *pacedConn) Write(p []byte) (int, error) {
	n, err := c.Conn.Write(p)
	c.sentAt.Store(time.Now().Add(c.queued() + c.timeOf(n)).UnixNano())
	time.Sleep(c.queued() - c.timeOf(lineUnsent))
	return n, err
}

func (c *pacedConn) Unacked() (int, error) {
	return int(c.queued().Seconds() * float64(c.rate.Load())), nil
}
func (*pacedConn) Info() (tcpinfo.Info, error) { return tcpinfo.Info{}, nil }

// saturate links further topics, and gives them that many events of 4 KiB in all.
func (s *fixture) saturate(links, events int) {
	ev := sized("busy", 4096)
	for _, name := range names(links) {
		s.group.must(fsm.CreateTopic{Name: name})
		s.group.must(fsm.Link{From: name, Remote: &otherCluster})
		for range events / links {
			s.Topic(name).Publish(ev, nil)
		}
	}
}

// stream publishes the events with these numbers, with a pause after each.
func (s *fixture) stream(from, to, size int, pause time.Duration) {
	for i := from; i < to; i++ {
		s.Topic("a").Publish(sized("e"+strconv.Itoa(i), size), nil)
		time.Sleep(pause)
	}
}

// wantAll waits, and then checks that n events have arrived, once and in order.
func (f *farNode) wantAll(n int) {
	f.t.Helper()
	time.Sleep(30 * time.Second)
	f.with(func() { wantEqual(f.t, f.got, names(n)) })
}
