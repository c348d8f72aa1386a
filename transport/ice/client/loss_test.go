package client

import (
	"errors"
	"runtime"
	"slices"
	"syscall"
	"testing"
	"time"

	"net"

	"floe/scripts/floetest/memnet"
	"floe/topics"
	"floe/transport/delivery"
	"floe/transport/ice/proto"
	"floe/transport/internal/tcpinfo"
)

var uncached = topics.Setting{Key: "connectionCached", Value: "0"}

// send writes a message to all connections.
func (s *server) send(message []byte) {
	s.set(func(s *server) {
		for nc := range s.conns {
			nc.Write(message)
		}
	})
}

func TestErrorReplyAffectsOnlyItsSubscriber(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		// A text body is malformed for status 2, and valid for the other statuses.
		for _, status := range []proto.Status{2, 8, 9, 255} {
			s := newServer(t, always(holdReply))
			st := newFixture(t, Config{}, delivery.Config{})
			st.group.subscribe("s", proxyTo(proto.Twoway, s.endpoint()))
			st.group.subscribe("u", proxyTo(proto.Twoway, s.endpoint()))
			st.publish("a")
			eventually(t, "both subscribers have the event", func() bool { return len(s.executed()) == 2 })
			refused, other := s.requests[0], s.requests[1]
			s.send(proto.AppendEmptyReply(proto.AppendUnknown(nil, refused.ID, status, "no"), other.ID, proto.Encoding11))
			eventually(t, "one is removed", func() bool { return !st.group.subscribed(refused.Identity.Name) })
			eventually(t, "both are counted", func() bool { return st.Stats().Total.Queued == 0 })
			if got := st.Stats().Total; got.Delivered != 1 || !st.group.subscribed(other.Identity.Name) {
				t.Errorf("status %d: the other subscriber failed too: %+v", status, got)
			}
		}
	})
}

func TestSubscriberWaitsForAllSlowEndpoints(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		never, late := newServer(t), newServer(t)
		for _, s := range []*server{never, late} {
			s.set(func(s *server) { s.skipValidate = true })
		}
		const turn = 20 * time.Millisecond
		st := newFixture(t, Config{ConnectTimeout: turn}, delivery.Config{})
		st.group.subscribe("s", proxyTo(proto.Oneway, never.endpoint(), late.endpoint()))
		st.publish("a")
		time.Sleep(5 * turn)
		eventually(t, "the event arrives", func() bool {
			late.send(proto.AppendValidate(nil))
			return len(late.executed()) == 1
		})
	})
}

func TestUncachedSubscriberGetsEachEventOnce(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		for _, mode := range []proto.ProxyMode{proto.Oneway, proto.Twoway, proto.BatchOneway} {
			first, second := newServer(t), newServer(t)
			st := newFixture(t, Config{MessageSizeMax: 100}, delivery.Config{}) // many small batches
			st.group.subscribe("s", proxyTo(mode, first.endpoint(), second.endpoint()), uncached)
			want := names(400)
			st.publish(want...)
			eventually(t, "all arrive", func() bool { return len(first.executed())+len(second.executed()) >= len(want) })
			eventually(t, "all are counted", func() bool { return st.receiver().Delivered == 400 })
			got := append(first.executed(), second.executed()...)
			slices.Sort(got)
			slices.Sort(want)
			if n := len(first.executed()); n < 60 || n > 340 || !slices.Equal(got, want) {
				t.Errorf("mode %d: the first endpoint got %d of %v", mode, n, got)
			}
		}
	})
}

func TestUncachedTwowayKeepsItsWindow(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		first, second := newServer(t), newServer(t)
		first.set(always(holdReply))
		second.set(always(holdReply))
		st := newFixture(t, Config{}, delivery.Config{})
		st.group.subscribe("s", proxyTo(proto.Twoway, first.endpoint(), second.endpoint()), uncached)
		for i, name := range names(twowayWindow) {
			st.publish(name)
			eventually(t, name+" is in flight", func() bool { return len(first.executed())+len(second.executed()) == i+1 })
		}
	})
}

func TestResetDropsUnacknowledgedEvents(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("only Linux reports acknowledgements")
	}
	s := newServer(t, func(s *server) { s.stalled = true })
	st := newFixture(t, Config{}, delivery.Config{})
	st.group.subscribe("s", proxyTo(proto.Oneway, s.endpoint()), retry("-1"))
	st.publish("first")
	eventually(t, "the subscriber is connected", func() bool { return st.delivered() == 1 })
	var b delivery.Burst
	u := &st.client.connections()[0].unacked
	// Fill the peer's receive buffer slowly, so that complete events get stuck in the local send buffer.
	eventually(t, "the peer's window is closed", func() bool {
		for range 20 {
			st.Topic("a").Publish(sized("e", 1000), &b)
			b.Flush()
		}
		u.refresh()
		return st.receiver().Queued > 1000 && !u.empty()
	})
	s.stop()
	eventually(t, "drops are counted", func() bool { return st.receiver().Dropped[delivery.Doubtful] > 0 })
	if r := st.receiver(); r.Offered != r.Delivered+r.Lost()+r.Queued {
		t.Errorf("counters don't add up: %+v", r.Counts)
	}
}

func TestWrittenEventsCountAsDeliveredOnlyIfTheKernelCannotReportAcknowledgements(t *testing.T) {
	for err, delivered := range map[error]bool{errors.ErrUnsupported: true, syscall.ENOPROTOOPT: true, net.ErrClosed: false} {
		u := unacked{socket: noTCPInfo{err: err}}
		s := &subscriber{sender: sender{receiver: new(delivery.Receiver), awaitsAcks: true}}
		u.add(&batch{entries: []entry{{end: 10}}, parts: []part{{source: s, to: 1}}}, 10)
		u.refresh()
		if u.empty() != delivered {
			t.Errorf("%v: delivered = %v, want %v", err, u.empty(), delivered)
		}
	}
}

func TestUnacknowledgedRunsAreMerged(t *testing.T) {
	u := unacked{socket: noTCPInfo{err: net.ErrClosed}} // nothing is ever acknowledged
	first, second := new(delivery.Receiver), new(delivery.Receiver)
	b := &batch{entries: []entry{{end: 10}, {end: 20}, {end: 30}, {end: 40}}, parts: []part{
		{&subscriber{sender: sender{receiver: first, awaitsAcks: true}}, 0, 2},
		{&subscriber{sender: sender{receiver: second, awaitsAcks: true}}, 2, 4},
	}}
	for range 1000 {
		u.add(b, 35) // the last event is only partly written
	}
	if got := byReceiver(u.runs); got[first] != 2000 || got[second] != 1000 || len(u.runs) > 3*exactRuns {
		t.Errorf("%d and %d events in %d runs", got[first], got[second], len(u.runs))
	}
}

func TestAckMonitorMeasuresUnacknowledgedRetransmissions(t *testing.T) {
	var s ackMonitor
	for _, step := range []struct{ at, tries, sinceAck, want time.Duration }{
		{0, 0, 30, 0},
		{1, 2, 31, 0},
		{52, 8, 82, 0},
		{100, 8, 130, 51}, // TCP is backing off
		{103, 9, 133, 51}, // this retransmission may still be acknowledged
		{104, 9, 134, 102},
		{105, 1, 0, 0}, // it was acknowledged, and then another segment was lost
	} {
		got := s.observe(time.Time{}.Add(step.at*time.Second), tcpinfo.Info{Retransmits: int(step.tries), SinceAck: step.sinceAck * time.Second})
		if got != step.want*time.Second {
			t.Errorf("at %d s: got %v, want %d s", step.at, got, step.want)
		}
	}
}
