package client

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"floe/fsm"
	"floe/scripts/floetest/memnet"
	"floe/scripts/floetest/virtual"
	"floe/topics"
	"floe/transport/delivery"
	"floe/transport/ice/proto"
	"floe/transport/internal/tcpinfo"
)

// slowProcess has the oneway subscriber "s" of topic "a", and does not read that connection until catchUp is called. TCP
// shows no more of a slow reader.
type slowProcess struct {
	*fixture
	server  *server
	at      proto.Endpoint
	first   net.Conn
	catchUp func()

	vouchedFor atomic.Bool // the response of the other voters
}

type unreadConn struct {
	net.Conn
	until <-chan struct{}
}

func (c unreadConn) Read(p []byte) (int, error) {
	<-c.until
	return c.Conn.Read(p)
}

type withSendQueue struct{ *memnet.Conn }

func (c withSendQueue) Unacked() (int, error)     { return c.Unacknowledged(), nil }
func (withSendQueue) Info() (tcpinfo.Info, error) { return tcpinfo.Info{}, nil }

func newSlowProcess(t *testing.T, kind proto.EndpointType, mode proto.ProxyMode) *slowProcess {
	cert, pool := certificate(t)
	reads := make(chan struct{})
	p := &slowProcess{catchUp: sync.OnceFunc(func() { close(reads) })}
	var accepted atomic.Int32
	p.server = serverOn(t, func(l net.Listener) net.Listener {
		return wrapped{l, func(nc net.Conn) (_ net.Conn, err error) {
			switch kind {
			case proto.EndpointSSL:
				nc = tls.Server(nc, &tls.Config{Certificates: []tls.Certificate{cert}})
			case proto.EndpointWS:
				nc, err = acceptWebSocket(nc)
			}
			if accepted.Add(1) > 1 {
				return nc, err
			}
			p.first = nc
			return unreadConn{nc, reads}, err
		}}
	})
	t.Cleanup(p.catchUp)
	budget := delivery.NewBudget(delivery.BudgetConfig{SpoolDir: t.TempDir(), SpoolBytes: 16 << 20})
	t.Cleanup(budget.Close)
	config := Config{
		TLS:     func() *tls.Config { return &tls.Config{RootCAs: pool} },
		Confirm: func(context.Context, []byte) (reachable, asked bool) { return p.vouchedFor.Load(), true },
	}
	p.fixture = newFixture(t, config, delivery.Config{Budget: budget})
	p.client.dialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		nc, err := memnet.For(t).DialContext(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return withSendQueue{nc.(*memnet.Conn)}, nil
	}
	p.at = p.server.endpoint()
	p.at.Type = kind
	p.group.subscribe("s", proxyTo(mode, p.at))
	return p
}

// burst publishes n events of 1 KB. About 64 reach the process's host, and 256 block a write.
func (p *slowProcess) burst(n int) []string {
	for _, name := range names(n) {
		p.Topic("a").Publish(sized(name, 1000), nil)
	}
	virtualSleep(time.Second)
	return names(n)
}

func virtualSleep(d time.Duration) {
	time.Sleep(d)
	virtual.Wait()
}

func (p *slowProcess) freeze() { p.server.set(func(s *server) { s.skipValidate = true }) }

// dispatchFor sends the heartbeats of a long dispatch on the first connection.
func (p *slowProcess) dispatchFor(d time.Duration) {
	for range d / (30 * time.Second) {
		p.first.Write(proto.AppendValidate(nil))
		virtualSleep(30 * time.Second)
	}
}

func (p *slowProcess) subscribeTwowayToB() (subscribed func() bool) {
	proxy := proxyTo(proto.Twoway, p.at)
	s := topics.Subscription{Identity: topics.Identity{Name: "s"}, Proxy: proto.AppendProxy(nil, &proxy, proto.Encoding11)}
	p.group.must(fsm.CreateTopic{Name: "b"})
	p.group.must(fsm.Subscribe{Topic: "b", Subscription: s})
	return func() bool { return len(p.group.View().Graph.Topic("b").Subscriptions) == 1 }
}

func (p *slowProcess) wantAfterCatchingUp(t *testing.T, want []string) {
	t.Helper()
	p.catchUp()
	virtualSleep(5 * time.Second)
	wantEqual(t, p.server.executed(), want)
	wantStatus(t, append(p.Problems(), p.client.Warnings()...), "")
}

// wantStatus expects one line that contains want, or no line if want is empty.
func wantStatus(t *testing.T, lines []string, want string) {
	t.Helper()
	if len(lines) != min(1, len(want)) || !strings.Contains(strings.Join(lines, ""), want) {
		t.Errorf("status = %q, want %q", lines, want)
	}
}

func TestSlowOnewaySubscriberGetsEveryEventInOrder(t *testing.T) {
	for _, kind := range []proto.EndpointType{proto.EndpointTCP, proto.EndpointSSL, proto.EndpointWS} {
		for _, mode := range []proto.ProxyMode{proto.Oneway, proto.BatchOneway} {
			for _, events := range []int{10, 600} { // the connection becomes idle, or a write blocks
				memnet.Run(t, fmt.Sprint(kind, mode, events), func(t *testing.T) {
					p := newSlowProcess(t, kind, mode)
					want := p.burst(events)
					virtualSleep(5 * time.Minute)
					wantEqual(t, len(p.client.Warnings()), events/600)
					p.publish("late")
					virtualSleep(5 * time.Minute)
					wantStatus(t, p.client.Warnings(), `subscriber "s" of topic "a" at `+p.server.address())
					p.wantAfterCatchingUp(t, append(want, "late"))
				})
			}
		}
	}
}

func TestTwowayEventWaitsBehindOnewayEventsOnTheSameConnection(t *testing.T) {
	for _, events := range []int{10, 600} {
		memnet.Test(t, func(t *testing.T) {
			p := newSlowProcess(t, proto.EndpointTCP, proto.Oneway)
			want := p.burst(events)
			subscribed := p.subscribeTwowayToB()
			p.Topic("b").Publish(event("twoway"), nil)
			virtualSleep(5 * time.Minute)
			wantEqual(t, len(p.client.connections()), 1)
			wantEqual(t, len(p.server.executed()), 0)

			p.catchUp()
			virtualSleep(5 * time.Second)
			wantEqual(t, len(p.server.executed()), len(want)+1)
			wantEqual(t, subscribed(), true)
			wantStatus(t, p.Problems(), "")
		})
	}
}

func TestLongTwowayEventWithoutHeartbeatsOnlyBringsAWarning(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := newServer(t, once("long", holdReply))
		st := newFixture(t, Config{}, delivery.Config{})
		st.group.subscribe("s", proxyTo(proto.Twoway, s.endpoint()), ordered)
		st.publish("long", "next")
		virtualSleep(55 * time.Second)
		wantStatus(t, st.client.Warnings(), "")
		virtualSleep(10 * time.Minute)
		wantStatus(t, st.client.Warnings(), "has not replied for over 1m0s")

		s.release()
		virtualSleep(time.Second)
		wantEqual(t, s.executed(), []string{"long", "next"})
		wantStatus(t, append(st.Problems(), st.client.Warnings()...), "")
		s.set(func(s *server) {
			probes := s.accepted - 1
			wantEqual(t, probes, 65)
			wantEqual(t, s.closes, probes)
		})
	})
}

func TestSubscriberThatKeepsReplyingIsNotProbed(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := newServer(t, always(holdReply))
		st := newFixture(t, Config{}, delivery.Config{})
		st.group.subscribe("s", proxyTo(proto.Twoway, s.endpoint()))
		st.publish(names(30)...)
		for range 30 {
			virtualSleep(8 * time.Second)
			s.set(answerOldest)
		}
		s.set(func(s *server) { wantEqual(t, s.accepted, 1) })
	})
}

func TestLinkIsNotProbedAndTimesOut(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := asTopic(newServer(t))
		s.set(once("forward", holdReply))
		st := newFixture(t, Config{}, delivery.Config{})
		st.group.linkTo(remoteTopic(s.server))
		st.publish("e")
		becomesTrue(t, "the link fails", time.Minute, 62*time.Second, func() bool { return st.receiver().Lost() == 1 })
	})
}

func TestOnewayWritesDoNotExtendTheWaitForAReply(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		p := newSlowProcess(t, proto.EndpointTCP, proto.Oneway)
		p.burst(1)
		p.freeze()
		subscribed := p.subscribeTwowayToB()
		p.Topic("b").Publish(event("twoway"), nil)
		for range 55 {
			p.burst(1)
		}
		becomesTrue(t, "it is removed", 5*time.Second, 7*time.Second, func() bool { return !subscribed() })
	})
}

// retryOnB makes topic "b" durable, and repeats its hung events.
func (p *slowProcess) retryOnB() {
	p.group.must(fsm.SetPolicy{Policy: fsm.Policy{Pattern: "b", Durable: true, Retry: 5 * time.Second}})
	p.subscribeTwowayToB()
}

func TestRetryBehindOnewayEventsCountsFromALaterReply(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		p := newSlowProcess(t, proto.EndpointTCP, proto.Oneway)
		p.server.set(once("hangs", holdReply))
		p.retryOnB()
		want := p.burst(10)
		p.Topic("b").Publish(event("hangs"), nil)
		virtualSleep(10 * time.Minute)
		wantStatus(t, p.Warnings(), "has not replied")

		p.catchUp()
		virtualSleep(59 * time.Second)
		wantEqual(t, p.server.executedEvents(), append(want, "hangs"))
		virtualSleep(4 * time.Second)
		wantEqual(t, p.server.executedEvents(), append(want, "hangs", "hangs"))
	})
}

func TestEarlierReplyDoesNotStartRetryBehindOnewayEvents(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		p := newSlowProcess(t, proto.EndpointTCP, proto.Oneway)
		p.catchUp()
		p.retryOnB()
		p.Topic("b").Publish(event("answered"), nil)
		virtualSleep(time.Second)
		p.burst(1)
		p.server.set(always(holdReply))
		p.Topic("b").Publish(event("waits"), nil)
		virtualSleep(10 * time.Minute)
		wantEqual(t, p.server.executedEvents(), []string{"answered", "e0", "waits"})
	})
}

func TestRetryReplacesAConnectionOnlyIfItIsNotRead(t *testing.T) {
	for _, reads := range []bool{false, true} {
		memnet.Test(t, func(t *testing.T) {
			p := newSlowProcess(t, proto.EndpointTCP, proto.Oneway)
			if reads {
				p.server.set(once("e", holdReply))
				p.catchUp()
			}
			p.retryOnB()
			p.Topic("b").Publish(event("e"), nil)
			virtualSleep(time.Second)
			first := p.client.connections()[0]
			becomesTrue(t, "it is delivered", 59*time.Second, 63*time.Second, func() bool { return p.Total().Delivered == 1 })
			wantEqual(t, first.currentState() == connOpen, reads)
		})
	}
}

func TestRetryKeepsADurableSubscriberWhoseOnlyThreadWorksUntilItsHeartbeatsEnd(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		const keep = 5 * time.Minute
		p := newSlowProcess(t, proto.EndpointTCP, proto.Oneway)
		p.group.must(fsm.SetPolicy{Policy: fsm.Policy{Pattern: "b", Durable: true, Keep: keep, Retry: 5 * time.Second}})
		subscribed := p.subscribeTwowayToB()
		p.Topic("b").Publish(event("long"), nil)
		virtualSleep(time.Second)
		p.freeze() // no thread is left to greet a new connection
		p.dispatchFor(2 * keep)
		p.Topic("b").Publish(event("later"), nil)
		p.dispatchFor(2 * keep)
		wantEqual(t, subscribed(), true)

		p.Topic("b").Publish(event("last"), nil)
		virtualSleep(2 * keep)
		wantEqual(t, subscribed(), false)
	})
}

func TestHeartbeatsKeepAnIdleConnectionOpenOnlyAfterOnewayEvents(t *testing.T) {
	for mode, wantCloses := range map[proto.ProxyMode]int{proto.Oneway: 0, proto.Twoway: 1} {
		memnet.Test(t, func(t *testing.T) {
			p := newSlowProcess(t, proto.EndpointTCP, mode)
			p.catchUp()
			p.publish("a")
			eventually(t, "the event has arrived", func() bool { return len(p.server.executed()) == 1 })

			p.dispatchFor(5 * time.Minute)

			p.server.set(func(s *server) { wantEqual(t, s.closes, wantCloses) })
		})
	}
}

func TestFrozenOnewaySubscriberIsRemovedAndItsLossReported(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		p := newSlowProcess(t, proto.EndpointTCP, proto.Oneway)
		p.burst(600)
		p.freeze()
		becomesTrue(t, "it is removed", 118*time.Second, 3*time.Minute, func() bool { return !p.group.subscribed("s") })
		wantStatus(t, p.Problems(), fmt.Sprint(p.Stats().Total.Dropped[delivery.Doubtful], " queued events were dropped"))
		wantStatus(t, p.client.Warnings(), "")
	})
}

func TestSubscriberThatFreezesAfterAProbeIsRemoved(t *testing.T) {
	for _, events := range []int{1, 600} {
		memnet.Test(t, func(t *testing.T) {
			p := newSlowProcess(t, proto.EndpointTCP, proto.BatchOneway)
			p.burst(events)
			virtualSleep(330 * time.Second)
			p.freeze()
			p.publish("late")
			becomesTrue(t, "it is removed", 2*time.Minute, 3*time.Minute, func() bool { return !p.group.subscribed("s") })
		})
	}
}

func TestDroppedEventsAreReportedOnlyIfThisNodeClosed(t *testing.T) {
	memnet.Run(t, "the process exits", func(t *testing.T) {
		p := newSlowProcess(t, proto.EndpointTCP, proto.Oneway)
		p.burst(600)
		abort(p.first)
		virtualSleep(time.Second)
		wantEqual(t, p.Stats().Total.Dropped[delivery.Doubtful] > 0, true)
		wantStatus(t, append(p.Problems(), p.Warnings()...), "")
	})
	memnet.Run(t, "the node stops", func(t *testing.T) {
		p := newSlowProcess(t, proto.EndpointTCP, proto.Oneway)
		p.burst(200)
		p.Suspend()
		p.client.Close(t.Context())
		wantStatus(t, p.Problems(), "")
		wantStatus(t, p.Warnings(), "the node stopped")
	})
}

func TestHeartbeatsKeepABusyOnewaySubscriberWithAWarning(t *testing.T) {
	for _, mode := range []proto.ProxyMode{proto.Oneway, proto.BatchOneway} {
		memnet.Test(t, func(t *testing.T) {
			p := newSlowProcess(t, proto.EndpointTCP, mode)
			want := p.burst(600)
			p.freeze()
			p.dispatchFor(10 * time.Minute)
			wantStatus(t, p.client.Warnings(), "has accepted no data")
			p.wantAfterCatchingUp(t, want)
		})
	}
}

func TestVoterVouchesForAProcessWhileItSendsHeartbeats(t *testing.T) {
	for _, mode := range []proto.ProxyMode{proto.Twoway, proto.Oneway, proto.BatchOneway} {
		memnet.Test(t, func(t *testing.T) {
			p := newSlowProcess(t, proto.EndpointTCP, mode)
			reachable := func(at proto.Endpoint) bool {
				proxy := proxyTo(mode, at)
				return p.client.Probe(t.Context(), proto.AppendProxy(nil, &proxy, proto.Encoding11))
			}
			p.burst(10)
			p.freeze()
			p.dispatchFor(10 * time.Minute)
			wantEqual(t, reachable(p.at), true)

			otherProcess := p.at
			otherProcess.Port++
			wantEqual(t, reachable(otherProcess), false)

			virtualSleep(31 * time.Second) // the last heartbeat is now older than the send timeout
			wantEqual(t, reachable(p.at), false)
		})
	}
}

func TestSilentProcessKeepsItsConnectionWhileAVoterVouchesForIt(t *testing.T) {
	for name, tt := range map[string]struct {
		mode   proto.ProxyMode
		events int
	}{
		"late reply": {mode: proto.Twoway, events: 10},
		"late write": {mode: proto.Oneway, events: 600},
		"late close": {mode: proto.Oneway, events: 10},
	} {
		memnet.Run(t, name, func(t *testing.T) {
			p := newSlowProcess(t, proto.EndpointTCP, tt.mode)
			p.vouchedFor.Store(true)
			p.burst(tt.events)
			first := p.client.connections()[0]
			p.freeze()
			virtualSleep(10 * time.Minute)
			wantEqual(t, first.currentState() == connLost, false)

			proxy := proxyTo(tt.mode, p.at)
			vouchesInTurn := p.client.Probe(t.Context(), proto.AppendProxy(nil, &proxy, proto.Encoding11))
			wantEqual(t, vouchesInTurn, false)

			p.vouchedFor.Store(false)
			virtualSleep(80 * time.Second)
			wantEqual(t, first.currentState(), connLost)
		})
	}
}

func TestVoterDoesNotVouchForAFrozenProcessByAnotherEndpointOfItsProxy(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		frozen, healthy := newServer(t, freezes), newServer(t)
		voter := newClient(t, Config{})
		confirm := func(ctx context.Context, proxy []byte) (reachable, asked bool) { return voter.Probe(ctx, proxy), true }
		st := newFixture(t, Config{Confirm: confirm, Selection: Selection{Ordered: true}}, delivery.Config{})
		st.group.subscribe("s", proxyTo(proto.Twoway, frozen.endpoint(), healthy.endpoint()), retry("-1"))
		st.publish("e")
		becomesTrue(t, "the event times out", time.Minute, 62*time.Second, func() bool { return st.receiver().Lost() == 1 })
	})
}

func TestVotersThatAskEachOtherRemoveAFrozenSubscriber(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := newServer(t, always(holdReply))
		var voters [2]*fixture
		for i := range voters {
			confirm := func(ctx context.Context, proxy []byte) (reachable, asked bool) {
				return voters[1-i].client.Probe(ctx, proxy), true
			}
			voters[i] = newFixture(t, Config{Confirm: confirm}, delivery.Config{})
		}
		for _, voter := range voters {
			voter.group.subscribe("s", proxyTo(proto.Twoway, s.endpoint()))
			voter.publish("e")
		}
		virtualSleep(time.Second)
		s.set(func(s *server) { s.skipValidate = true })
		becomesTrue(t, "both remove it", 59*time.Second, 80*time.Second, func() bool {
			return !voters[0].group.subscribed("s") && !voters[1].group.subscribed("s")
		})
	})
}

func TestVoterVouchesForASlowReaderWhosePingWaits(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		p := newSlowProcess(t, proto.EndpointTCP, proto.Oneway)
		for range 4 { // too few to block a write, so nothing is late
			p.burst(1)
			virtualSleep(30 * time.Second)
		}
		proxy := proxyTo(proto.Oneway, p.at)
		wantEqual(t, p.client.Probe(t.Context(), proto.AppendProxy(nil, &proxy, proto.Encoding11)), true)
	})
}

func TestLongOnewayDispatchKeepsATwowaySubscriberUntilItsHeartbeatsEnd(t *testing.T) {
	for name, idle := range map[string]time.Duration{"open connection": 0, "closing connection": 65 * time.Second} {
		memnet.Run(t, name, func(t *testing.T) {
			p := newSlowProcess(t, proto.EndpointTCP, proto.Oneway)
			p.burst(1)
			virtualSleep(idle)
			subscribed := p.subscribeTwowayToB()
			p.freeze()
			p.Topic("b").Publish(event("e"), nil)
			p.dispatchFor(5 * time.Minute)
			becomesTrue(t, "it is removed", 29*time.Second, 92*time.Second, func() bool { return !subscribed() })
		})
	}
}

func TestNewPolicyKeepsTheOrderOfASlowSubscriber(t *testing.T) {
	for _, events := range []int{10, 600} {
		memnet.Test(t, func(t *testing.T) {
			p := newSlowProcess(t, proto.EndpointTCP, proto.Oneway)
			want := p.burst(events)
			p.group.setPolicy(fsm.Policy{Durable: true})
			virtualSleep(time.Second)
			p.publish("durable")
			virtualSleep(5 * time.Minute)
			p.wantAfterCatchingUp(t, append(want, "durable"))

			p.group.must(fsm.SetPolicy{Policy: fsm.Policy{Pattern: "a", MaxAge: time.Hour}})
			virtualSleep(5 * time.Second)
			p.publish("ordinary")
			p.wantAfterCatchingUp(t, append(want, "durable", "ordinary"))
			wantEqual(t, len(p.client.connections()), 1)
		})
	}
}

func TestWarningEndsWhileTheBacklogDrains(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		p := newSlowProcess(t, proto.EndpointTCP, proto.Oneway)
		p.burst(2000)
		virtualSleep(3 * time.Minute)
		wantStatus(t, p.client.Warnings(), "has accepted no data")
		_, err := p.first.Read(make([]byte, memnet.BufferSize))
		wantEqual(t, err, nil)
		virtualSleep(time.Second)
		wantStatus(t, p.client.Warnings(), "")
	})
}

func TestLongTwowayDispatchKeepsAOnewaySubscriber(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		p := newSlowProcess(t, proto.EndpointTCP, proto.Oneway)
		p.subscribeTwowayToB()
		p.Topic("b").Publish(event("long"), nil)
		virtualSleep(time.Second)
		p.freeze()
		p.publish("waits")
		p.dispatchFor(5 * time.Minute)
		wantEqual(t, p.group.subscribed("s"), true)
	})
}

func TestGracefulCloseCompletesAPartlyWrittenMessage(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := newServer(t)
		conn, err := newClient(t, Config{}).dial(addressOf(new(s.endpoint())))
		wantEqual(t, err, nil)
		conn.partial = newBatch(conn, conn.limit)
		conn.partial.request(0, proto.AppendTarget(nil, proto.Identity{Name: "s"}, ""), event("e"))
		conn.partialSent, _ = conn.nc.Write(conn.partial.buf[:20])
		conn.closeGracefully()
		conn.run()
		wantEqual(t, s.executed(), []string{"e"})
	})
}

func TestLossWithAVanishedHostIsReported(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		p := newSlowProcess(t, proto.EndpointTCP, proto.Oneway)
		p.burst(200)
		p.client.connections()[0].fail(errHostUnresponsive)
		virtual.Wait()
		wantStatus(t, p.Problems(), "its host stopped acknowledging data")
	})
}

// Several batches would occupy all threads of a process, and lose their order.
func TestLargeFlushIsOneBatch(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		p := newSlowProcess(t, proto.EndpointTCP, proto.BatchOneway)
		p.publish(names(250)...)
		p.wantAfterCatchingUp(t, names(250))
		p.server.set(func(s *server) { wantEqual(t, s.batches, []int{250}) })
	})
}
