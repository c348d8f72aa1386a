package client

import (
	"slices"
	"testing"
	"time"

	"floe/fsm"
	"floe/scripts/floetest/memnet"
	"floe/topics"
	"floe/transport/delivery"
	"floe/transport/ice/proto"
)

func (g *group) setPolicy(p fsm.Policy) {
	p.Pattern = "a"
	g.must(fsm.SetPolicy{Policy: p})
}

func newDurable(t *testing.T, config Config) *fixture {
	budget := delivery.NewBudget(delivery.BudgetConfig{SpoolDir: t.TempDir(), SpoolBytes: 1 << 20})
	t.Cleanup(budget.Close)
	st := newFixture(t, config, delivery.Config{Budget: budget})
	st.group.setPolicy(fsm.Policy{Durable: true})
	return st
}

func firstOfEach(all []string) (first []string) {
	for _, name := range all {
		if !slices.Contains(first, name) {
			first = append(first, name)
		}
	}
	return first
}

func eachReplyingMode(t *testing.T, test func(t *testing.T, s *server, st *fixture, inOrder bool)) {
	for _, mode := range []proto.ProxyMode{proto.Twoway, proto.Oneway, proto.BatchOneway} {
		for _, qos := range []topics.Setting{retry("0"), {Key: "connectionCached", Value: "0"}} {
			memnet.Test(t, func(t *testing.T) {
				s, st := newServer(t), newDurable(t, Config{})
				st.group.subscribe("s", proxyTo(mode, s.endpoint(), s.endpoint()), qos)
				test(t, s, st, mode != proto.Twoway || qos == retry("0"))
			})
		}
	}
}

func TestDurableSubscriberGetsEventsAgainUntilItsServantReplies(t *testing.T) {
	eachReplyingMode(t, func(t *testing.T, s *server, st *fixture, inOrder bool) {
		for _, fault := range []action{crash, replyObjectNotExist, closeGracefully} {
			s.set(always(fault))
			st.publish(names(8)...)
			time.Sleep(time.Second)
			s.set(func(s *server) { always(replyOK)(s); s.got = nil })
			time.Sleep(time.Second)
			got := firstOfEach(s.executed())
			if !inOrder {
				slices.Sort(got)
			}
			wantEqual(t, got, names(8))
		}
		for _, exception := range []action{replyUserException, replyUnknown} {
			s.set(func(s *server) { once("bad", exception)(s); s.got = nil })
			st.publish("bad", "good")
			time.Sleep(time.Second)
			wantEqual(t, len(s.executed()), 2)
		}
		want := delivery.Counts{Offered: 28, Delivered: 26}
		want.Dropped[delivery.Refused] = 2
		wantEqual(t, st.receiver().Counts, want)
	})
}

func TestPolicyChangesUnderLoadLoseAndRepeatNothing(t *testing.T) {
	eachReplyingMode(t, func(t *testing.T, s *server, st *fixture, inOrder bool) {
		for i, name := range names(120) {
			if i%40 == 0 {
				st.group.setPolicy(fsm.Policy{Durable: true})
			} else if i%40 == 10 {
				st.group.must(fsm.DropPolicy{Pattern: "a"})
			}
			if st.publish(name); i%7 == 0 {
				time.Sleep(600 * time.Millisecond)
			}
		}
		time.Sleep(time.Second)
		if wantEqual(t, st.receiver().Counts, delivery.Counts{Offered: 120, Delivered: 120}); inOrder {
			wantEqual(t, s.executed(), names(120))
		}
	})
}

func TestDurableLinkRepeatsUntilTheOtherSideAccepts(t *testing.T) {
	for _, toFloe := range []bool{false, true} {
		memnet.Test(t, func(t *testing.T) {
			s, far := asTopic(newServer(t)), new(clusters)
			far.set(nil, s.endpoint())
			st := newDurable(t, Config{Clusters: far})
			if toFloe {
				st.group.linkTo(otherCluster)
			} else {
				st.group.linkTo(remoteTopic(s.server))
			}
			for i, fault := range []action{crash, replyUnknown} {
				s.set(once("forward", fault))
				st.publish(names(2)[i])
				time.Sleep(time.Second)
			}
			want := []string{"e0", "e0", "e1", "e1"}
			if toFloe { // it detects the repetition of an unanswered request
				want = want[1:]
			}
			wantEqual(t, s.events(), want)
			wantEqual(t, st.receiver().Counts, delivery.Counts{Offered: 2, Delivered: 2})
		})
	}
}

func TestMaxAgeCoversTheRequestThatALinkHolds(t *testing.T) {
	withHome(t, true, func(f *farCluster) {
		f.group.setPolicy(fsm.Policy{MaxAge: 2 * time.Second})
		f.home.set(always(closeGracefully))
		f.publish("old")
		time.Sleep(3 * time.Second)
		f.home.set(always(replyOK))
		time.Sleep(10 * time.Second)
		f.publish("new")
		f.after(time.Second, "[a new] []")
		wantEqual(f.t, f.receiver().Counts, delivery.Counts{Offered: 3, Delivered: 2, Expired: 1})
	})
}

func TestBatchIsFlushedBeforeItsEventsExpire(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s, st := newServer(t), newFixture(t, Config{FlushInterval: time.Second}, delivery.Config{})
		st.group.setPolicy(fsm.Policy{MaxAge: 100 * time.Millisecond})
		st.group.subscribe("s", proxyTo(proto.BatchOneway, s.endpoint()))
		st.publish("a")
		time.Sleep(2 * time.Second)
		wantEqual(t, s.executed(), []string{"a"})
	})
}

func TestStalledDurableSubscriberGetsFewExpiredEvents(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s, st := newServer(t, always(holdReply)), newDurable(t, Config{})
		st.group.setPolicy(fsm.Policy{Durable: true, MaxAge: time.Second})
		st.group.subscribe("s", proxyTo(proto.Oneway, s.endpoint()))
		st.publish(names(300)...)
		time.Sleep(2 * time.Second)
		s.release()
		time.Sleep(time.Second)
		wantEqual(t, st.receiver().Counts, delivery.Counts{Offered: 300, Delivered: 5, Expired: 295})
	})
}

func TestDatagramSubscriberIsNotDurable(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		st := newFixture(t, Config{}, delivery.Config{}) // without a spool, a durable receiver would fail the publish
		st.group.setPolicy(fsm.Policy{Durable: true})
		st.group.subscribe("s", proxyTo(proto.Datagram))
		st.group.subscribe("batch", proxyTo(proto.BatchDatagram))
		if err := st.Topic("a").PublishAndConfirm(t.Context(), event("a")); err != nil {
			t.Error(err)
		}
	})
}
