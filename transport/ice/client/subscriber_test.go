package client

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"floe/scripts/floetest/memnet"
	"floe/scripts/floetest/virtual"
	"floe/topics"
	"floe/transport/delivery"
	"floe/transport/ice/proto"
)

func TestAllModesDeliverInOrder(t *testing.T) {
	tests := []struct {
		name string
		mode proto.ProxyMode
		qos  []topics.Setting
		peak int // maximum number of requests that await a reply
	}{
		{"oneway", proto.Oneway, nil, 0},
		{"twoway", proto.Twoway, nil, 5},
		{"ordered", proto.Twoway, []topics.Setting{ordered}, 1},
		{"batch", proto.BatchOneway, nil, 0},
	}
	for _, test := range tests {
		memnet.Run(t, test.name, func(t *testing.T) {
			s := newServer(t)
			st := newFixture(t, Config{}, delivery.Config{})
			st.group.subscribe("s", proxyTo(test.mode, s.endpoint()), test.qos...)
			s.set(always(holdReply))
			st.publish(names(50)...)
			eventually(t, "the window is full", func() bool { return len(s.executed()) >= test.peak })
			deadline := time.Now().Add(time.Minute)
			for len(s.executed()) < 50 && time.Now().Before(deadline) {
				s.release()
				time.Sleep(time.Millisecond)
			}
			wantEqual(t, s.executed(), names(50))
			s.set(func(s *server) {
				if s.peak != test.peak {
					t.Errorf("peak requests in flight = %d, want %d", s.peak, test.peak)
				}
			})
			s.release()
			eventually(t, "all are counted", func() bool { s.release(); return st.receiver().Delivered == 50 })
		})
	}
}

func TestBatchIsCoalesced(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := newServer(t)
		st := newFixture(t, Config{FlushInterval: time.Second}, delivery.Config{})
		st.group.subscribe("s", proxyTo(proto.BatchOneway, s.endpoint()))
		st.publish(names(50)...)
		becomesTrue(t, "50 have arrived", time.Second, time.Second, func() bool { return len(s.executed()) == 50 })
		s.set(func(s *server) {
			wantEqual(t, s.batches, []int{50})
		})
	})
}

func TestBatchesRespectMessageSizeLimit(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := newServer(t)
		st := newFixture(t, Config{MessageSizeMax: 1000}, delivery.Config{})
		st.group.subscribe("s", proxyTo(proto.BatchOneway, s.endpoint()))
		st.publish(names(200)...)
		eventually(t, "200 arrive", func() bool { return len(s.executed()) == 200 })
		s.set(func(s *server) {
			for _, m := range s.raw {
				if len(m) > 1000 {
					t.Errorf("message size = %d, want at most 1000", len(m))
				}
			}
		})
	})
}

// Some events that are due for a batch are dropped before the connection is established.
func TestBatchIsSentAfterDueEventsWereDropped(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := newServer(t, func(s *server) { s.skipValidate = true })
		st := newFixture(t, Config{}, delivery.Config{Queue: delivery.Limits{Bytes: 64 << 10}})
		st.group.subscribe("s", proxyTo(proto.BatchOneway, s.endpoint()))
		st.publish(names(300)...)
		accepted := func() (n int) { s.set(func(s *server) { n = len(s.conns) }); return n }
		eventually(t, "the flush has dialed the subscriber", func() bool { return accepted() == 1 })
		for i := range 6 {
			st.Topic("a").Publish(sized(fmt.Sprint("large", i), 20<<10), nil)
		}
		s.send(proto.AppendValidate(nil))
		for _, last := range []string{"large5", "next"} {
			eventually(t, last+" arrives", func() bool { return slices.Contains(s.executed(), last) })
			st.publish("next")
		}
	})
}

func TestBatchIsSentEarlyBeforeTheQueueIsFull(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := newServer(t)
		st := newFixture(t, Config{FlushInterval: time.Hour}, delivery.Config{Queue: delivery.Limits{Events: 100}})
		st.group.subscribe("s", proxyTo(proto.BatchOneway, s.endpoint()))
		st.publish(names(50)...)
		eventually(t, "50 arrive", func() bool { return len(s.executed()) == 50 })
	})
}

func TestTwowayReplyDecidesRetryOrRemoval(t *testing.T) {
	tests := []struct {
		name    string
		action  action
		retry   string
		got     []string // the executed operations
		lost    map[delivery.Reason]uint64
		removed bool
	}{
		{"user exception", replyUserException, "0", []string{"a", "b", "c"}, nil, false},
		{"object does not exist", replyObjectNotExist, "-1", []string{"a", "b"}, nil, true},
		{"servant exception, no retries", replyUnknown, "0", []string{"a", "b"}, nil, true},
		{"servant exception, retries", replyUnknown, "1", []string{"a", "b", "c"}, map[delivery.Reason]uint64{delivery.Refused: 1}, false},
		{"graceful close", closeGracefully, "0", []string{"a", "b", "c"}, nil, false},
		{"dies after executing, retries", crash, "1", []string{"a", "b", "c"}, map[delivery.Reason]uint64{delivery.Doubtful: 1}, false},
		{"dies after executing, no retries", crash, "0", []string{"a", "b"}, nil, true},
	}
	for _, test := range tests {
		memnet.Run(t, test.name, func(t *testing.T) {
			s := newServer(t, once("b", test.action))
			st := newFixture(t, Config{}, delivery.Config{})
			st.group.subscribe("s", proxyTo(proto.Twoway, s.endpoint()), ordered, retry(test.retry))
			st.publish("a", "b", "c")
			if test.removed {
				eventually(t, "the subscriber is removed", func() bool { return !st.group.subscribed("s") })
			} else {
				eventually(t, "the last arrives", func() bool { return slices.Contains(s.executed(), "c") })
				eventually(t, "all are counted", func() bool { return st.receiver().Queued == 0 })
				checkLost(t, st.receiver().Counts, test.lost)
			}
			wantEqual(t, s.executed(), test.got)
		})
	}
}

func checkLost(t *testing.T, got delivery.Counts, want map[delivery.Reason]uint64) {
	t.Helper()
	for _, reason := range delivery.Reasons() {
		if got.Dropped[reason] != want[reason] {
			t.Errorf("%v: got %d dropped, want %d", reason, got.Dropped[reason], want[reason])
		}
	}
	if got.Offered != got.Delivered+got.Lost()+got.Queued {
		t.Errorf("counters don't add up: %+v", got)
	}
}

func TestRefusedConnectionRemovesSubscriber(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		for _, mode := range []proto.ProxyMode{proto.Oneway, proto.Twoway, proto.BatchOneway} {
			s := newServer(t)
			endpoint := s.endpoint()
			s.stop()
			st := newFixture(t, Config{}, delivery.Config{})
			st.group.subscribe("s", proxyTo(mode, endpoint))
			st.publish("a")
			eventually(t, "the subscriber is removed", func() bool { return !st.group.subscribed("s") })
		}
	})
}

func TestSubscriberThatNeverValidatesIsRemoved(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := newServer(t, func(s *server) { s.skipValidate = true })
		st := newFixture(t, Config{}, delivery.Config{})
		st.group.subscribe("s", proxyTo(proto.Oneway, s.endpoint()))
		st.publish("a")
		becomesTrue(t, "the subscriber is removed", time.Minute, 62*time.Second, func() bool { return !st.group.subscribed("s") })
	})
}

func TestSubscriberFailsOverToNextEndpoint(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		dead, alive := newServer(t), newServer(t)
		dead.stop()
		st := newFixture(t, Config{}, delivery.Config{})
		st.group.subscribe("s", proxyTo(proto.Oneway, dead.endpoint(), alive.endpoint()))
		st.publish("a")
		eventually(t, "the event arrives", func() bool { return len(alive.executed()) == 1 })
	})
}

func TestBacklogIsDeliveredInOrderAfterOutage(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		for _, mode := range []proto.ProxyMode{proto.Oneway, proto.Twoway, proto.BatchOneway} {
			s := newServer(t)
			address := s.address()
			st := newFixture(t, Config{}, delivery.Config{Interval: time.Second})
			qos := []topics.Setting{retry("-1")}
			if mode == proto.Twoway {
				qos = append(qos, ordered)
			}
			st.group.subscribe("s", proxyTo(mode, s.endpoint()), qos...)
			st.publish("first")
			eventually(t, "the first arrives", func() bool { return st.receiver().Delivered == 1 })
			s.stop()
			virtual.Wait() // the client has seen the reset, so no event is written to the lost connection
			for _, name := range names(20) {
				st.publish(name)
				time.Sleep(2 * time.Millisecond)
			}
			s = serverAt(t, address)
			// Wait for the last event, because written does not yet mean executed.
			eventually(t, "the backlog arrives", func() bool {
				got := s.executed()
				return len(got) > 0 && got[len(got)-1] == "e19"
			})
			eventually(t, "nothing is left", func() bool { return st.receiver().Queued == 0 })
			got := s.executed()
			if want := names(20); !slices.Equal(got, want) {
				t.Errorf("mode %d: got %v, want %v", mode, got, want)
			}
		}
	})
}

func TestStalledSubscriberDoesNotDelayOthers(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		stalled, healthy := newServer(t), newServer(t)
		stalled.set(func(s *server) { s.stalled = true })
		st := newFixture(t, Config{}, delivery.Config{Queue: delivery.Limits{Events: 100}})
		st.group.subscribe("stalled", proxyTo(proto.Oneway, stalled.endpoint()), retry("-1"))
		st.group.subscribe("healthy", proxyTo(proto.Oneway, healthy.endpoint()), retry("-1"))
		ev := sized("big", 16<<10)
		for i := range 200 {
			st.Topic("a").Publish(ev, nil)
			eventually(t, "the healthy subscriber has the event", func() bool { return len(healthy.executed()) == i+1 })
		}
		r := st.receiver()
		if r.Queued > 100+shareEvents || r.Dropped[delivery.QueueFull] == 0 {
			t.Errorf("got %d queued and %d dropped of 200", r.Queued, r.Dropped[delivery.QueueFull])
		}
		stalled.set(func(s *server) { s.stalled = false })
		eventually(t, "the rest is delivered", func() bool { return st.receiver().Queued == 0 })
		r = st.receiver()
		if r.Offered != 200 || r.Delivered+r.Lost() != 200 {
			t.Errorf("counters don't add up: %+v", r.Counts)
		}
	})
}

func TestFrozenTwowaySubscriberIsRemoved(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := newServer(t, freezes)
		st := newFixture(t, Config{}, delivery.Config{})
		st.group.subscribe("s", proxyTo(proto.Twoway, s.endpoint()))
		st.publish("a")
		becomesTrue(t, "the subscriber is removed", time.Minute, 62*time.Second, func() bool { return !st.group.subscribed("s") })
	})
}

func TestConnectionIsSharedAndClosedWhenIdle(t *testing.T) {
	for _, mode := range []proto.ProxyMode{proto.Oneway, proto.Twoway} {
		memnet.Test(t, func(t *testing.T) {
			s := newServer(t)
			st := newFixture(t, Config{}, delivery.Config{})
			st.group.subscribe("s", proxyTo(mode, s.endpoint()))
			st.group.subscribe("u", proxyTo(mode, s.endpoint()))
			st.publish("a")
			eventually(t, "both subscribers have the event", func() bool { return len(s.executed()) == 2 })
			becomesTrue(t, "the connection is closed", 59*time.Second, 62*time.Second, func() bool { s.mu.Lock(); defer s.mu.Unlock(); return s.closes == 1 })
			st.publish("b")
			eventually(t, "both subscribers have the event", func() bool { return len(s.executed()) == 4 })
			s.set(func(s *server) {
				if s.accepted != 2 {
					t.Errorf("got %d connections, want 2, one after the other", s.accepted)
				}
			})
		})
	}
}

func TestStopClosesGracefully(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := newServer(t)
		st := newFixture(t, Config{}, delivery.Config{})
		st.group.subscribe("s", proxyTo(proto.Oneway, s.endpoint()))
		st.publish("a")
		eventually(t, "the event arrives", func() bool { return len(s.executed()) == 1 })
		st.stop()
		eventually(t, "a CloseConnection message comes", func() bool { s.mu.Lock(); defer s.mu.Unlock(); return s.closes == 1 })
	})
}

func TestStopDoesNotWaitForAStalledSubscriber(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		stalled, silent := newServer(t), newServer(t)
		stalled.set(func(s *server) { s.stalled = true })
		silent.set(always(holdReply))
		st := newFixture(t, Config{}, delivery.Config{})
		st.group.subscribe("stalled", proxyTo(proto.Oneway, stalled.endpoint()))
		st.group.subscribe("silent", proxyTo(proto.Twoway, silent.endpoint()))
		ev := sized("big", 256<<10)
		for range 60 {
			st.Topic("a").Publish(ev, nil)
		}
		eventually(t, "the unresponsive subscriber's window is full", func() bool { return len(silent.executed()) == 5 })
		began := time.Now()
		st.stop()
		if took := time.Since(began); took > 200*time.Millisecond {
			t.Errorf("stopping took %v", took)
		}
	})
}

func TestDrainFlushesBatches(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := newServer(t)
		st := newFixture(t, Config{FlushInterval: time.Hour}, delivery.Config{})
		st.group.subscribe("s", proxyTo(proto.BatchOneway, s.endpoint()))
		st.publish(names(10)...)
		if left := st.Drain(t.Context()); left != 0 {
			t.Errorf("got %d left, want 0", left)
		}
		eventually(t, "all arrive", func() bool { return len(s.executed()) == 10 })
	})
}
