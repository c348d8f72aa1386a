package latest

import (
	"errors"
	"flag"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"floe/fsm"
)

var update = flag.Bool("update", false, "write the fixture of a new format")

func bytesOf(streams []*testStream) (total int) {
	for _, s := range streams {
		total += s.bytes
		s.bytes = 0
	}
	return total
}

func TestHealthyClusterSendsEachValueOnceToEachNode(t *testing.T) {
	_, stores := startStores(t, 15)
	streams := connectAll(stores...)
	bytesOf(streams)

	stores[3].put("a", "k.go=0", "k.go="+strings.Repeat("x", 100))
	carry(streams...)
	if got, most := bytesOf(streams), 14*(len(stores[3].seen[1].Tail)+80); got > most {
		t.Errorf("%d bytes were sent, want at most %d", got, most)
	}
	if got := stores[3].Stats().SkippedForNodes; got != 14 {
		t.Errorf("%d skips are counted, want 14", got)
	}
	stores[14].wantSeen("k.go=" + strings.Repeat("x", 100))
}

func TestNewNodeFetchesEachValueFromOneNodeOnly(t *testing.T) {
	c, stores := startStores(t, 4)
	streams := connectAll(stores...)
	const keys, size = 5000, 1000
	for i := range keys {
		stores[i%4].put("a", fmt.Sprintf("%d.go=%0*d", i, size, i))
	}
	carry(streams...)

	joined, toJoined := newTestStore(t, c.View, stores[0].now, 1000), []*testStream{}
	for _, s := range stores {
		toJoined = append(toJoined, connect(s, joined))
	}
	if toJoined[0].inlet.isComplete() {
		t.Error("it is complete before it has fetched anything")
	}
	carry(toJoined...)
	if got := bytesOf(toJoined); len(joined.seen) != keys || got > keys*size*3/2 || !toJoined[0].inlet.isComplete() {
		t.Errorf("it has got %d of %d values in %d bytes", len(joined.seen), keys, got)
	}
}

func TestValueOfALostNodeReachesTheOthersThroughOneThatHasIt(t *testing.T) {
	_, stores := startStores(t, 3)
	streams := connectAll(stores...)
	stores[0].put("a", "k.stop=1")
	carry(streams[0]) // to the second store only
	carry(streams[2:]...)
	stores[2].wantValues("a", "")

	carry(without(streams, stores[0])...)
	stores[2].wantValues("a", "k.stop=1")
}

func TestValueThatComesBeforeItsTopicIsRequestedAgain(t *testing.T) {
	c, ahead := startStore(t)
	view := c.View()
	behind := newTestStore(t, func() *fsm.View { return view }, ahead.now, 1)
	streams := connectAll(ahead, behind)

	commit(t, c, fsm.CreateTopic{Name: "new"})
	ahead.put("new", "k.go=1")
	ahead.beginStop()
	carry(streams...)
	if ahead.isHandedOver() {
		t.Error("a node that lacks the topic has taken its values")
	}

	view = c.View()
	behind.refresh()
	carry(streams...)
	behind.wantValues("new", "k.go=1")
	if !ahead.isHandedOver() || !ahead.taken {
		t.Error("the values are not taken")
	}
}

func TestNodesThatStopTogetherDoNotWaitForEachOther(t *testing.T) {
	_, stores := startStores(t, 2)
	streams := connectAll(stores...)
	stores[0].put("a", "k.go=1")
	stores[0].beginStop()
	stores[1].beginStop()
	carry(streams...)
	for i, s := range stores {
		if final := s.isHandedOver(); s.taken || !final {
			t.Errorf("store %d: taken is %t, and final %t", i, s.taken, final)
		}
	}
}

func TestNodeThatStartsInACutKeepsTheOrderWhateverItsClock(t *testing.T) {
	for _, wall := range []era{1, 1000} {
		c, stores := startStores(t, 2)
		connectAll(stores...)
		*stores[0].now += time.Hour
		stores[0].put("a", "k.mode=before")

		late := NewStore(Config{View: c.View, elapsed: func() time.Duration { return *stores[0].now - time.Hour }, era: wall, origin: 7})
		s := &testStore{Store: late, t: t, now: stores[0].now}
		s.put("a", "k.mode=cut", "l.mode=cut")
		stores[0].put("a", "l.mode=after")

		_, first := s.addOutlet()
		if _, err := stores[0].addInlet("other", first); err == nil {
			t.Fatal("a running node has left its era")
		}
		carry(connect(stores[0], s), connect(s, stores[0]))
		stores[0].wantValues("a", "l.mode=after k.mode=cut")
	}
}

func FuzzFrames(f *testing.F) {
	c, now := newCluster(f, "c", "a"), new(time.Duration)
	from, to := newTestStore(f, c.View, now, 2), newTestStore(f, c.View, now, 1)
	from.put("a", "k.go=1")
	s := connect(from, to)
	for range 3 {
		request, _ := s.inlet.next(nil)
		_ = s.outlet.handle(request)
		frame, _ := s.outlet.next(nil)
		_ = s.inlet.handle(frame)
		f.Add(request)
		f.Add(frame)
	}

	f.Fuzz(func(t *testing.T, frame []byte) {
		from, to := newTestStore(t, c.View, now, 2), newTestStore(t, c.View, now, 1)
		s := connect(from, to)
		_, _ = s.inlet.handle(frame), s.outlet.handle(frame)
		_, _ = to.addInlet("other", frame)
		if got, want := len(to.Values(to.id("a"))), to.Stats().Values; got != want {
			t.Errorf("it has %d values, and counts %d", got, want)
		}
	})
}

func TestCopyOfAValueHasAllItsFields(t *testing.T) {
	_, stores := startStores(t, 2)
	streams := connectAll(stores...)
	far := newTestStore(t, newCluster(t, "far", "a").View, stores[0].now, 7)
	far.put("a", "k.go=1")

	sent, err := stores[0].Put(stores[0].target("a"), Value{Tail: far.seen[0].Tail, Cost: 3, Foreign: true, Linked: true}, nil)
	carry(streams...)
	if err != nil || !reflect.DeepEqual(stores[1].seen, []Value{sent}) {
		t.Errorf("got %+v, want %+v: %v", stores[1].seen, sent, err)
	}
}

func TestArrivalOverALinkReachesANodeThatNeverHadItsValue(t *testing.T) {
	_, stores := startStores(t, 2)
	streams := connectAll(stores...)
	far := newTestStore(t, newCluster(t, "far", "a").View, stores[0].now, 7)
	far.put("a", "k.mode=far")
	linked := Value{Tail: far.seen[0].Tail, Linked: true}

	if _, err := stores[0].Put(stores[0].target("a"), linked, nil); err != nil {
		t.Fatal(err)
	}
	stores[1].put("a", "k.mode=own")
	carry(streams[1]) // replaces the linked value before it is sent
	carry(streams...)

	if _, err := stores[1].Put(stores[1].target("a"), linked, nil); !errors.Is(err, ErrNoValue) {
		t.Errorf("the link's repeat: got %v, want %v", err, ErrNoValue)
	}
	stores[1].wantValues("a", "k.mode=own")
}

func TestTwoRunningErasMeetInTheOlder(t *testing.T) {
	_, stores := startStores(t, 4)
	connectAll(stores[:2]...)
	connectAll(stores[2:]...)
	newer, older := stores[0], stores[2]

	_, first := newer.addOutlet()
	if _, err := older.addInlet("other", first); !errors.Is(err, errOtherEra) {
		t.Errorf("got %v, want %v", err, errOtherEra)
	}
	connect(older, newer)
	if newer.clock.era != older.clock.era {
		t.Errorf("the eras are %d and %d", newer.clock.era, older.clock.era)
	}
}
