package client

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"floe/scripts/floetest/memnet"
	"floe/transport/delivery"
	"floe/transport/ice/proto"
	"floe/transport/internal/monotime"
)

func TestVotersAreAskedAboutTheEndpointOnlyWhileItIsSilentAndAtIntervals(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := newServer(t, always(holdReply))
		var asked atomic.Int32
		confirm := func(_ context.Context, proxy []byte) (reachable, answered bool) {
			asked.Add(1)
			d := proto.NewDecoder(proxy, proto.Encoding11)
			got, want := d.Proxy().Endpoints, s.endpoint()
			if len(got) != 1 || got[0].Type != want.Type || got[0].Host != want.Host || got[0].Port != want.Port {
				t.Errorf("asked about %+v, want %+v", got, want)
			}
			return true, true
		}
		st := newFixture(t, Config{Confirm: confirm}, delivery.Config{})
		st.group.subscribe("s", proxyTo(proto.Twoway, s.endpoint()))
		st.publish("long")
		virtualSleep(5 * time.Minute)
		wantEqual(t, int(asked.Load()), 0)

		s.set(func(s *server) { s.skipValidate = true })
		virtualSleep(2 * time.Minute)
		if got := asked.Load(); got < 7 || got > 10 {
			t.Errorf("asked %d times, want every 10 s after 40 s of silence", got)
		}
	})
}

func TestRepliesOutOfOrderLeaveTheFirstAndTheLatestRequest(t *testing.T) {
	var c conn
	for _, id := range []int32{5, 9, 2, 7} {
		c.takeAnswered(id)
	}
	wantEqual(t, []int32{c.firstAnswered, c.latestAnswered}, []int32{2, 9})
}

func TestTwowayEventRestartsTheWaitForASubscriberAndAnyWriteForALink(t *testing.T) {
	twoway := &batch{entries: []entry{{id: 1, event: event("e")}}}
	onewayAndPing := &batch{entries: []entry{{event: event("e")}, {id: 2}}}
	var link, subscriber conn
	subscriber.servesSubscribers.Store(true)
	wantEqual(t, subscriber.restartsWait(twoway), true)
	wantEqual(t, subscriber.restartsWait(onewayAndPing), false)
	wantEqual(t, link.restartsWait(onewayAndPing), true)
}

func TestConnectionNeedsReplacingOnlyIfSilentAndWithoutOnewayEvents(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c := &conn{client: newClient(t, Config{})}
		c.lastRead.Store(monotime.Now())
		virtualSleep(59 * time.Second)
		wantEqual(t, c.needsReplacing(), false)

		virtualSleep(time.Second)
		wantEqual(t, c.needsReplacing(), true)

		c.unacked.trimAt = 1
		wantEqual(t, c.needsReplacing(), false)
	})
}

func TestExpiredCallClosesOnlyTheConnectionOfASilentProcess(t *testing.T) {
	for want, peer := range map[connState]func(*server){connOpen: beating, connLost: freezes} {
		memnet.Test(t, func(t *testing.T) {
			s := newServer(t, peer)
			st := newFixture(t, Config{Timeouts: Timeouts{Silence: Never, WholeCall: true}}, delivery.Config{})
			st.group.subscribe("s", proxyTo(proto.Twoway, s.endpoint()))
			st.publish("e")
			virtualSleep(time.Second)
			first := st.client.connections()[0]
			first.lastUse.Add(int64(time.Minute)) // or else it would be closed as idle
			virtualSleep(62 * time.Second)
			wantEqual(t, first.currentState(), want)
		})
	}
}
