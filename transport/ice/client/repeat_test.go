package client

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"floe/fsm"
	"floe/scripts/floetest/memnet"
	"floe/topics"
	"floe/transport/delivery"
	"floe/transport/ice/proto"
)

// repeating is a subscriber under a policy that repeats events for longer than it keeps an absent subscriber.
type repeating struct {
	*fixture
	t       *testing.T
	server  *server
	budget  *delivery.Budget
	spool   string
	ordered bool
}

func eachRepeating(t *testing.T, test func(*repeating)) {
	eachRepeatingWithMemory(t, delivery.DefaultMemory, test)
}

func eachRepeatingWithMemory(t *testing.T, memory int64, test func(*repeating)) {
	for qos, mode := range map[topics.Setting]proto.ProxyMode{
		{Key: "reliability", Value: "ordered"}: proto.Twoway, {Key: "connectionCached", Value: "0"}: proto.Twoway,
		retry("0"): proto.Twoway, retry("1"): proto.Oneway, retry("2"): proto.BatchOneway,
	} {
		memnet.Test(t, func(t *testing.T) {
			r := &repeating{t: t, server: newServer(t), spool: t.TempDir(), ordered: qos.Value == "ordered"}
			budget := delivery.NewBudget(delivery.BudgetConfig{Memory: memory, SpoolDir: r.spool, SpoolBytes: 1 << 20})
			t.Cleanup(budget.Close)
			r.budget = budget
			r.fixture = newFixture(t, Config{SendTimeout: 2 * time.Second, Timeouts: Timeouts{Silence: Never}}, delivery.Config{
				Budget: budget, Interval: 4 * time.Second, FirstDelay: 500 * time.Millisecond,
				Record: func(_ string, _ delivery.Recipient, _ time.Time, e proto.Event) []byte {
					return fmt.Appendf(nil, "%s\n", e.Operation)
				}})
			r.group.must(fsm.SetPolicy{Policy: fsm.Policy{Pattern: "a", Durable: true, Keep: 4 * time.Second, Retry: 8 * time.Second}})
			r.group.subscribe("s", proxyTo(mode, r.server.endpoint(), r.server.endpoint()), qos)
			test(r)
		})
	}
}

func (r *repeating) setAside() string {
	files, _ := filepath.Glob(filepath.Join(r.spool, "failed", "*"))
	text, _ := os.ReadFile(strings.Join(files, ""))
	return string(text)
}

func (r *repeating) takeOver(s *server) {
	sub, p := r.group.View().Graph.Topic("a").Subscriptions[0], proxyTo(proto.Twoway, s.endpoint())
	p.Identity = proto.Identity(sub.Identity)
	sub.Proxy = proto.AppendProxy(nil, &p, proto.Encoding11)
	r.group.must(fsm.TakeOver{Topic: "a", Subscription: sub})
}

func failOn(operation string, fault action) func(*server) {
	return func(s *server) {
		s.decide = func(r *proto.Request) action {
			if string(r.Operation) == operation {
				return fault
			}
			return replyOK
		}
	}
}

func TestSubscriberThatThrowsForAWhileLosesNothing(t *testing.T) {
	eachRepeating(t, func(r *repeating) {
		r.server.set(always(replyUnknown))
		r.publish(names(200)...)
		time.Sleep(6*time.Second + time.Millisecond)
		r.server.set(func(s *server) { always(replyOK)(s); s.got = nil })
		time.Sleep(3 * time.Second)
		wantEqual(r.t, r.receiver().Counts, delivery.Counts{Offered: 200, Delivered: 200})
		if r.ordered {
			wantEqual(r.t, r.server.executed(), names(200))
		}
		wantEqual(r.t, len(r.Problems())+len(r.Warnings()), 0)
	})
}

func TestOnlyTheEventThatKeepsFailingIsSetAside(t *testing.T) {
	for _, fault := range []action{replyUserException, replyObjectNotExist, crash, holdReply} {
		eachRepeating(t, func(r *repeating) {
			r.server.set(failOn("e2", fault))
			r.publish(names(10)...)
			time.Sleep(7 * time.Second)
			wantEqual(r.t, r.setAside(), "")
			time.Sleep(20 * time.Second)
			wantEqual(r.t, r.setAside(), "e2\n")
			wantEqual(r.t, r.receiver().Delivered, uint64(9))
			if r.ordered {
				wantEqual(r.t, slices.Compact(r.server.executedEvents()), names(10))
			}
		})
	}
}

func TestTakeOverMovesTheBacklogWithoutANewEvent(t *testing.T) {
	eachRepeating(t, func(r *repeating) {
		r.publish("first")
		time.Sleep(time.Second)
		r.server.set(always(holdReply))
		r.publish(names(10)...)
		time.Sleep(time.Second)
		next := newServer(r.t)
		r.takeOver(next)
		time.Sleep(time.Second)
		wantEqual(r.t, slices.Sorted(slices.Values(next.executed())), names(10))
		r.server.release()
		r.publish("last")
		time.Sleep(time.Second)
		wantEqual(r.t, r.receiver().Counts, delivery.Counts{Offered: 12, Delivered: 12})
		wantEqual(r.t, r.Total(), delivery.Counts{Offered: 12, Delivered: 12})
	})
}

func TestEventIsSetAsideAlthoughEachCrashLeadsToANewPort(t *testing.T) {
	eachRepeating(t, func(r *repeating) {
		r.server.set(failOn("e2", crash))
		r.publish(names(5)...)
		for range 15 {
			time.Sleep(time.Second)
			r.takeOver(newServer(r.t, failOn("e2", crash)))
		}
		wantEqual(r.t, r.setAside(), "e2\n")
		wantEqual(r.t, r.receiver().Delivered, uint64(4))
	})
}

func TestMissingObjectIsAnAbsenceAndSetsNothingAside(t *testing.T) {
	eachRepeating(t, func(r *repeating) {
		r.group.must(fsm.SetPolicy{Policy: fsm.Policy{Pattern: "a", Durable: true, Retry: time.Second}})
		r.server.set(always(replyObjectNotExist))
		r.publish("a")
		time.Sleep(10 * time.Second)
		wantEqual(r.t, r.receiver().Queued, uint64(1))
	})
}

func TestWithoutRetryAnotherMissingObjectCostsOneEventAndAnAbsenceNone(t *testing.T) {
	eachRepeating(t, func(r *repeating) {
		r.group.must(fsm.SetPolicy{Policy: fsm.Policy{Pattern: "a", Durable: true}})
		r.server.set(failOn("e2", replyOtherObjectNotExist))
		r.publish(names(10)...)
		time.Sleep(10 * time.Second)
		wantEqual(r.t, r.receiver().Delivered, uint64(9))
		r.server.set(always(replyObjectNotExist))
		r.publish(names(5)...)
		time.Sleep(10 * time.Second)
		wantEqual(r.t, r.receiver().Queued, uint64(5))
	})
}
