package relay_test

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"floe/fsm"
	"floe/scripts/floetest/memnet"
	"floe/scripts/floetest/virtual"
	grants "floe/topics/access"
	"floe/transport/rmr/proto"
	"floe/transport/rmr/relay"
)

// follower is a replica that applies a committed change only when a read waits for it.
type follower struct {
	*group
	roundTrip time.Duration
	noLeader  bool
	committed chan fsm.Op
	reads     atomic.Int32
}

func (f *follower) LeaderID() string {
	if f.noLeader {
		return ""
	}
	return "n2"
}

func (f *follower) Read(ctx context.Context) (*fsm.View, error) {
	f.reads.Add(1)
	select {
	case <-time.After(f.roundTrip):
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	for len(f.committed) > 0 {
		f.apply(<-f.committed)
	}
	return f.View(), nil
}

// topicPort is a follower's relay, with one sender at its topic listener.
type topicPort struct {
	*follower
	relay  *relay.Relay
	topics *topics
	send   func(mtype, subID int32)
}

func newTopicPort(t *testing.T, records ...string) *topicPort {
	f := &follower{group: newGroup(t), roundTrip: 4 * time.Millisecond, committed: make(chan fsm.Op, 10)}
	f.load(records...)
	p := &topicPort{follower: f, topics: newTopics()}
	p.relay = newRelay(t, relay.Config{Cluster: f, Publish: p.topics.publish})

	l := listen(t)
	served := make(chan error)
	go func() { served <- p.relay.ServeTopics(l) }()
	t.Cleanup(func() {
		report(t, p.relay.Shutdown(context.Background()))
		report(t, <-served)
	})

	sender := dialFrom(t, "127.0.0.2", l.Addr().String())
	p.send = func(mtype, subID int32) {
		write(t, sender, frame(t, proto.Message{Type: mtype, SubID: subID}))
		time.Sleep(10 * time.Millisecond)
	}
	return p
}

// loadElsewhere commits a table that the sender has, but the follower has not applied.
func (p *topicPort) loadElsewhere(records ...string) {
	p.committed <- fsm.ChangeRoutes{Blocks: blocks(p.t, records...)}
}

func (p *topicPort) want(topic string, published int, dropped uint64) {
	p.t.Helper()
	virtual.Wait()
	if got, lost := p.topics.count(topic), p.relay.Stats().Total.Dropped[relay.NoEntry]; got != published || lost != dropped {
		p.t.Errorf("%d messages on %s and %d without a route, want %d and %d", got, topic, lost, published, dropped)
	}
}

func TestMessageForATopicArrivesOnceWhileItsRouteChanges(t *testing.T) {
	const app, other = "127.0.0.5:4560", "127.0.0.6:4560"
	for name, c := range map[string]struct {
		withTopic, without []string
		subID              int32
	}{
		"an endpoint":     {[]string{"mse|1003|-1|topic:T"}, []string{"mse|1003|-1|" + app}, -1},
		"a subscription":  {[]string{"mse|1003|-1|topic:T"}, []string{"mse|1003|-1|topic:T", "mse|1003|7|" + app}, 7},
		"a second group":  {[]string{"mse|1003|-1|" + app + ";topic:T"}, []string{"mse|1003|-1|" + app + ";" + other}, -1},
		"the MEID map":    {[]string{"mse|1003|-1|topic:T"}, []string{"mse|1003|-1|%meid"}, -1},
		"no route at all": {[]string{"mse|1003|-1|topic:T"}, []string{"mse|1|-1|" + app}, -1},
	} {
		check := func(t *testing.T, p *topicPort) {
			endpoints := []*rawPeer{rawAppAt(t, app), rawAppAt(t, other)}
			for range 20 {
				p.send(1003, c.subID)
			}
			p.want("T", 20, 0)
			if n := endpoints[0].connections() + endpoints[1].connections(); n > 0 || p.reads.Load() != 1 {
				t.Errorf("%d connections to endpoints and %d reads, want 0 and 1", n, p.reads.Load())
			}
		}
		memnet.Run(t, "the sender still has the topic in place of "+name, func(t *testing.T) {
			p := newTopicPort(t, c.withTopic...)
			p.load(c.without...)
			check(t, p)
		})
		memnet.Run(t, "the sender already has the topic in place of "+name, func(t *testing.T) {
			p := newTopicPort(t, c.without...)
			p.loadElsewhere(c.withTopic...)
			check(t, p)
		})
	}
}

func TestChangesInARowLoseNoMessageForATopic(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		p := newTopicPort(t, "mse|1|-1|topic:T")
		p.load("mse|1|-1|app:1")
		p.send(1, -1)
		for mtype := int32(2); mtype <= 5; mtype++ {
			p.loadElsewhere(fmt.Sprintf("mse|%d|-1|topic:T", mtype))
			p.send(mtype, -1)
			p.send(mtype-1, -1)
		}
		p.want("T", 9, 0)
	})
}

func TestNewTopicComesBeforeAFormerOneAndTheNewestFormerOneBeforeOlderOnes(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		p := newTopicPort(t, "mse|1|-1|topic:old")
		p.load("mse|1|-1|app:1")
		p.loadElsewhere("mse|1|-1|topic:new")
		p.send(1, -1)
		p.load("mse|1|-1|app:1")
		p.send(1, -1)
		p.want("new", 2, 0)
	})
}

func TestFormerRouteToATopicLastsTenSecondsDespiteFurtherChanges(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		p := newTopicPort(t, "mse|1|-1|topic:T")
		for i := range 99 {
			p.load(fmt.Sprintf("mse|%d|-1|topic:other", 100+i))
			time.Sleep(100 * time.Millisecond)
		}
		p.send(1, -1)
		p.want("T", 1, 0)
		if got := p.relay.FormerTables(); got != 11 {
			t.Errorf("%d former tables, want one for each second and the newest", got)
		}

		time.Sleep(100 * time.Millisecond)
		p.send(1, -1)
		p.want("T", 1, 1)
		time.Sleep(10 * time.Second)
		if got, routes := p.relay.FormerTables(), p.relay.Stats().Routes; got != 0 || len(routes) > 0 {
			t.Errorf("an idle relay keeps %d former tables and the counts %+v", got, routes)
		}
	})
}

func TestReplacedTableWithoutTopicsIsNotKept(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		p := newTopicPort(t, "mse|1|-1|app:1")
		p.load("mse|1|-1|topic:T")
		p.send(1, -1)
		if got := p.relay.FormerTables(); got != 0 || p.reads.Load() != 0 {
			t.Errorf("%d former tables and %d reads, want none", got, p.reads.Load())
		}
	})
}

func TestFormerRouteToATopicObeysTheCurrentGrants(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		p := newTopicPort(t, "mse|1|-1|topic:T")
		p.load("mse|1|-1|app:1")
		p.committed <- fsm.SetGrant{Grant: grants.Grant{Who: "127.0.0.2/32", Publish: []string{"other"}}}
		p.send(1, -1)
		p.want("T", 0, 0)
		if got := p.relay.Stats().Total.Dropped[relay.NotAllowed]; got != 1 {
			t.Errorf("%d messages were denied, want 1", got)
		}
	})
}

func TestMessagesWithoutARouteSeldomDelayTheirConnection(t *testing.T) {
	for name, c := range map[string]struct {
		roundTrip time.Duration
		noLeader  bool
		reads     int32
	}{
		"with a leader":        {roundTrip: 4 * time.Millisecond, reads: 3},
		"with a silent leader": {roundTrip: time.Hour, reads: 2},
		"without a leader":     {roundTrip: time.Hour, noLeader: true},
	} {
		memnet.Run(t, name, func(t *testing.T) {
			p := newTopicPort(t, "mse|1|-1|topic:T")
			p.roundTrip, p.noLeader = c.roundTrip, c.noLeader
			for range 125 { // 2.5 s
				p.send(2, -1)
				p.send(1, -1)
			}
			p.want("T", 125, 125)
			if got := p.reads.Load(); got != c.reads {
				t.Errorf("%d reads, want %d", got, c.reads)
			}
		})
	}
}

func TestRelayListenerUsesOnlyTheCurrentTable(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		n := start(t, relay.Config{})
		n.load(t, "mse|1|-1|topic:T")
		n.load(t, "mse|2|-1|topic:T")
		write(t, dialFrom(t, "127.0.0.2", n.rmr), frame(t, text(1, "")))
		virtual.Wait()
		if got := n.topics.count("T"); got != 0 {
			t.Errorf("%d messages on the topic, want none", got)
		}
	})
}
