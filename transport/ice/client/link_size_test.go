package client

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"floe/transport/delivery"
	"floe/transport/ice/proto"
)

func TestGrowingEventsAreSentUpToTheReceiversLimit(t *testing.T) {
	overOcean(t, "", func(t *testing.T, f *farNode) {
		const limit, events = 2000, 300
		f.with(func() { f.limit = limit })
		st := f.sender(Config{}, "")
		for i := range events {
			st.stream(i, i+1, limit-events+i, 10*time.Millisecond)
		}
		time.Sleep(30 * time.Second)
		f.wantAll(events - int(st.receiver().Dropped[delivery.TooLarge]))
		const unused = 5 // forwardOverhead allows for a long event count and an empty context
		wantEqual(t, f.largest, limit-unused)
		wantEqual(t, len(f.conns), 1) // a larger message closes the connection

		report := fmt.Sprintf("%d queued events were dropped", st.receiver().Dropped[delivery.TooLarge])
		if got := fmt.Sprint(st.Problems()); !strings.Contains(got, report) || !strings.Contains(got, "too large for the link's target") {
			t.Errorf("problems = %s", got)
		}
	})
}

func TestFullRequestLeavesRoomForItsHeader(t *testing.T) {
	overOcean(t, "", func(t *testing.T, f *farNode) {
		const events = 3 * forwardEvents
		ev := sized("e", 300)
		limit := forwardEvents*(len(ev.Tail)+eventPrefix) + 20
		f.with(func() {
			f.serial = true
			f.limit = limit
		})
		st := newFixture(t, Config{LinkMessageSizeMax: limit}, delivery.Config{})
		st.group.linkTo(f.asIceStorm())
		for range events {
			st.Topic("a").Publish(ev, nil)
		}
		time.Sleep(5 * time.Second)
		f.with(func() {
			wantEqual(t, len(f.got), events)
			wantEqual(t, len(f.conns), 1)
		})
	})
}

// A request may be repeated at a node whose limit was not raised.
func TestRequestOfSmallEventsDoesNotUseARaisedLimit(t *testing.T) {
	const raised = 8 << 20
	s := &link{origin: "o", remoteLimit: raised}
	s.client = clientFor(t, Config{MessageSizeMax: raised})
	defer s.client.Close(expired())
	if _, bytes := s.requestSize(turn{bytes: raised}, raised); bytes < proto.DefaultMaxSize/2 || bytes > proto.DefaultMaxSize {
		t.Errorf("a request may have %d bytes", bytes)
	}
}
