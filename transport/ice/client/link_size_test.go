package client

import (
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
	})
}

func TestFullRequestLeavesRoomForItsHeaderAndContext(t *testing.T) {
	overOcean(t, "", func(t *testing.T, f *farNode) {
		const events = 3 * forwardEvents
		ev := sized("e", 300)
		f.with(func() {
			f.serial = true
			f.limit = forwardEvents*(len(ev.Tail)+eventPrefix) + 60
		})
		st := f.sender(Config{}, "")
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
	overOcean(t, "", func(t *testing.T, f *farNode) {
		const raised = 8 << 20
		f.with(func() {
			f.serial = true
			f.limit = raised
		})
		f.sender(Config{MessageSizeMax: raised}, "").stream(0, 800, 4096, 0)
		f.wantAll(800)
		if f.largest < proto.DefaultMaxSize/2 || f.largest > proto.DefaultMaxSize {
			t.Errorf("the largest message had %d bytes", f.largest)
		}
	})
}
