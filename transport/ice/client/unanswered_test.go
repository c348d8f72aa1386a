package client

import (
	"context"
	"math"
	"slices"
	"testing"
	"time"

	"floe/fsm"
	"floe/scripts/floetest/memnet"
	"floe/topics"
	"floe/transport/delivery"
	"floe/transport/ice/proto"
)

// answerOldest sends one held reply.
func answerOldest(s *server) {
	if len(s.held) > 0 {
		s.held[0]()
		s.held = s.held[1:]
	}
}

// subscribeToBusy adds a second durable topic with the same process.
func (r *repeating) subscribeToBusy() {
	r.group.must(fsm.CreateTopic{Name: "busy"})
	r.group.must(fsm.SetPolicy{Policy: fsm.Policy{Pattern: "busy", Durable: true, Retry: time.Second}})
	proxy := proto.AppendProxy(nil, new(proxyTo(proto.Oneway, r.server.endpoint())), proto.Encoding11)
	r.group.must(fsm.Subscribe{Topic: "busy", Subscription: topics.Subscription{Identity: topics.Identity{Name: "s"}, Proxy: proxy}})
}

func TestEventsBehindAnotherTopicOfASlowProcessAreNeitherRepeatedNorReported(t *testing.T) {
	eachRepeating(t, func(r *repeating) {
		r.subscribeToBusy()
		r.server.set(always(holdReply))
		for range 60 {
			r.Topic("busy").Publish(event("busy"), nil)
		}
		time.Sleep(time.Second)
		r.publish(names(3)...)
		for range 70 {
			r.server.set(answerOldest)
			time.Sleep(time.Second)
			wantEqual(r.t, len(r.Problems())+len(r.Warnings()), 0)
		}
		wantEqual(r.t, len(r.server.executed()), 63)
		wantEqual(r.t, r.Total(), delivery.Counts{Offered: 63, Delivered: 63})
	})
}

func TestEventFailsIfItsProcessAnswersOnlyLaterOnes(t *testing.T) {
	eachRepeating(t, func(r *repeating) {
		r.subscribeToBusy()
		r.server.set(failOn("hangs", holdReply))
		r.publish("hangs")
		for range 25 {
			time.Sleep(time.Second)
			r.Topic("busy").Publish(event("busy"), nil)
		}
		wantEqual(r.t, r.setAside(), "hangs\n")
	})
}

func TestActivityShowsTheWorkOfAProcessOnAnotherTopic(t *testing.T) {
	eachRepeating(t, func(r *repeating) {
		idle := r.group.View().Graph.Topic("a").Subscriptions[0].Proxy
		elsewhere := proto.AppendProxy(nil, new(proxyTo(proto.Twoway, newServer(r.t).endpoint())), proto.Encoding11)
		want := func(proxy []byte, within time.Duration, want ...bool) {
			r.t.Helper()
			time.Sleep(300 * time.Millisecond)
			busy, replied := r.client.Activity(proxy, within)
			wantEqual(r.t, []bool{busy, replied}, want)
		}
		r.subscribeToBusy()
		r.server.set(always(holdReply))
		r.Topic("busy").Publish(event("busy"), nil)
		want(idle, time.Hour, true, false)
		r.server.release()
		want(idle, time.Second, false, true)
		want(elsewhere, time.Second, false, false)
		want(idle, time.Second/2, false, false)

		r.group.must(fsm.SetPolicy{Policy: fsm.Policy{Pattern: "busy", Durable: true}}) // nothing is repeated
		r.server.set(always(holdReply))
		r.Topic("busy").Publish(event("hangs"), nil)
		want(idle, 0, true, false)
		time.Sleep(2 * time.Second) // the send timeout
		want(idle, 0, false, false)
	})
}

func TestRequestOrderSurvivesTheWrapOfIDs(t *testing.T) {
	wantEqual(t, []bool{precedes(1, 2), precedes(2, 2), precedes(math.MaxInt32, 1), precedes(1, math.MaxInt32)},
		[]bool{true, false, true, false})
}

func TestProcessThatRepliesMayLeaveItsSocketFull(t *testing.T) {
	for replies, connections := range map[bool]int{true: 1, false: 0} {
		memnet.Test(t, func(t *testing.T) {
			s := newServer(t, func(s *server) { s.stalled = true })
			st := newDurable(t, Config{SendTimeout: 2 * time.Second})
			st.group.subscribe("s", proxyTo(proto.Oneway, s.endpoint()))
			st.stream(0, 50, 10e3, 0)
			time.Sleep(time.Second / 2)
			s.listener.Close()
			for id := range int32(6) {
				s.set(func(s *server) {
					for nc := range s.conns {
						if replies {
							nc.Write(proto.AppendEmptyReply(nil, id+1, proto.Encoding11))
						}
					}
				})
				time.Sleep(time.Second)
			}
			wantEqual(t, len(st.client.connections()), connections)
		})
	}
}

func TestSubscribingAgainAtTheSameProxyRepeatsNothingAndAppliesTheNewQoS(t *testing.T) {
	for window, qos := range map[int][]topics.Setting{twowayWindow: nil, 1: {ordered}} {
		memnet.Test(t, func(t *testing.T) {
			s, st := newServer(t, always(holdReply)), newDurable(t, Config{})
			st.group.subscribe("s", proxyTo(proto.Twoway, s.endpoint()))
			st.publish(names(20)...)
			for range 2 {
				time.Sleep(3 * time.Second)
				sub := st.group.View().Graph.Topic("a").Subscriptions[0]
				sub.QoS = qos
				st.group.must(fsm.TakeOver{Topic: "a", Subscription: sub})
			}
			time.Sleep(3 * time.Second)
			s.release()
			time.Sleep(2 * time.Second)
			wantEqual(t, s.executed(), names(twowayWindow+window))
			s.set(always(replyOK))
			s.release()
			st.publish("e20")
			time.Sleep(time.Second)
			wantEqual(t, s.executed(), names(21))
			wantEqual(t, st.Total(), delivery.Counts{Offered: 21, Delivered: 21})
		})
	}
}

func TestNewRetryCountDoesNotWaitForTheEventsInFlight(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s, st := newServer(t, always(holdReply)), newDurable(t, Config{})
		st.group.subscribe("s", proxyTo(proto.Twoway, s.endpoint()))
		st.publish("e0")
		time.Sleep(time.Second)
		sub := st.group.View().Graph.Topic("a").Subscriptions[0]
		sub.QoS = []topics.Setting{{Key: "release", Value: "2"}, {Key: "reliability"}, {Key: "retryCount", Value: "5"}}
		st.group.must(fsm.TakeOver{Topic: "a", Subscription: sub})
		time.Sleep(time.Second)
		st.publish("e1")
		time.Sleep(time.Second)
		wantEqual(t, s.executed(), names(2))
	})
}

func TestSubscribingAgainInAnotherModeRepeatsNothing(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s, st := newServer(t, always(holdReply)), newDurable(t, Config{})
		st.group.subscribe("s", proxyTo(proto.Twoway, s.endpoint()))
		st.publish(names(20)...)
		time.Sleep(time.Second)
		sub, p := st.group.View().Graph.Topic("a").Subscriptions[0], proxyTo(proto.Oneway, s.endpoint())
		p.Identity = proto.Identity(sub.Identity)
		sub.Proxy = proto.AppendProxy(nil, &p, proto.Encoding11)
		st.group.must(fsm.TakeOver{Topic: "a", Subscription: sub})
		time.Sleep(3 * time.Second)
		s.release()
		time.Sleep(2 * time.Second)
		wantEqual(t, s.executed(), names(20)) // a oneway subscriber's window takes all the rest
	})
}

func TestDurableLinkSetsAsideOnlyTheEventsThatAreTooLarge(t *testing.T) {
	overOcean(t, "", func(t *testing.T, f *farNode) {
		f.with(func() { f.limit = 5000 })
		r := &repeating{spool: t.TempDir()}
		budget := delivery.NewBudget(delivery.BudgetConfig{SpoolDir: r.spool, SpoolBytes: 1 << 20})
		t.Cleanup(budget.Close)
		st := newFixture(t, Config{Clusters: f}, delivery.Config{Budget: budget,
			Record: func(_ string, _ delivery.Recipient, _ time.Time, e proto.Event) []byte {
				return slices.Concat(e.Operation, []byte("\n"))
			}})
		st.group.setPolicy(fsm.Policy{Durable: true})
		st.group.linkTo(otherCluster)
		st.stream(0, 20, 100, 10*time.Millisecond)
		st.stream(100, 102, 6000, 0)
		st.stream(20, 30, 100, 0)
		st.stream(102, 103, 6000, 0)
		time.Sleep(time.Second)
		st.stream(30, 40, 100, 0)
		f.wantAll(40)
		wantEqual(t, r.setAside(), "e100\ne101\ne102\n")
		wantEqual(t, st.receiver().Dropped[delivery.TooLarge], uint64(3))
		wantEqual(t, len(st.Problems()), 1)
	})
}

func TestRepliesToOtherNodesExcuseOneSendTimeoutForEach(t *testing.T) {
	for replied, limit := range map[bool]time.Duration{false: 20 * time.Second, true: time.Minute} {
		for silence, retry := range map[time.Duration]time.Duration{0: 0, Never: 10 * time.Second} {
			memnet.Test(t, func(t *testing.T) {
				s := newServer(t, freezes)
				st := newDurable(t, Config{SendTimeout: 20 * time.Second, Timeouts: Timeouts{Silence: silence},
					RepliedElsewhere: func(context.Context, []byte, time.Duration) (bool, int) { return replied, 2 }})
				st.group.must(fsm.SetPolicy{Policy: fsm.Policy{Pattern: "a", Durable: true, Retry: retry}})
				st.group.subscribe("s", proxyTo(proto.Twoway, s.endpoint()))
				st.publish("e")
				time.Sleep(limit - time.Second)
				wantEqual(t, s.executed(), []string{"e"})
				s.set(func(s *server) { s.skipValidate = false }) // for the repeat; the probe in flight gets no greeting
				wantEqual(t, len(st.Problems())+len(st.Warnings()), 0)
				time.Sleep(10 * time.Second)
				wantEqual(t, s.executed(), []string{"e", "e"})
			})
		}
	}
}
