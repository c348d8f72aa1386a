package latest

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

func wantTake(t *testing.T, f *Feed, want string) {
	t.Helper()
	more := f.More()
	if got := textsOf(f.Take(10, frameBytes)); got != want || more != (want != "") {
		t.Errorf("took %q, and More was %t; want %q", got, more, want)
	}
}

func TestSlowSubscriberSkipsAndGetsOneValueOfAKeyAtATime(t *testing.T) {
	_, s := startStore(t)
	s.setRole(leading, 1, 0)
	s.put("a", "k.go=0", "k.go=1", "l.go=2", "k.stop=3")
	f := s.SubscriberFeed(s.id("a"), 1)
	wantTake(t, f, "k.go=1 l.go=2")

	s.put("a", "l.go=4", "l.go=5", "l.go=6")
	wantTake(t, f, "k.stop=3 l.go=6")
	f.Unanswered()
	wantTake(t, f, "k.stop=3 l.go=6")
	wantTake(t, f, "")
	if got := s.Stats().SkippedForReceivers; got != 2 {
		t.Errorf("%d skips are counted, want 2", got)
	}
}

func TestTakeKeepsToItsLimitsButAlwaysHasOneValue(t *testing.T) {
	_, s := startStore(t)
	s.put("a", "1.go=", "2.go=", "3.go=", "4.go=", "5.go=", "6.go=")
	f, size := s.SubscriberFeed(s.id("a"), 1), len(s.seen[0].Tail)
	for _, c := range []struct{ values, bytes, want int }{{0, size, 0}, {5, 1, 1}, {5, 2 * size, 2}, {2, 9 * size, 2}} {
		if got := len(f.Take(c.values, c.bytes)); got != c.want {
			t.Errorf("at most %d values and %d bytes: got %d, want %d", c.values, c.bytes, got, c.want)
		}
	}
}

func TestLinkCarriesWhatWasPublishedHereAndPassesItsCost(t *testing.T) {
	_, s := startStore(t)
	costly, linked := event("costly.go=3"), event("linked.go=4")
	costly.Cost, linked.Linked = 6, true
	for _, v := range []Value{event("k.go=1"), event("k.stop=2"), costly, linked} {
		if _, err := s.Put(s.target("a"), v, nil); err != nil {
			t.Fatal(err)
		}
	}

	f := s.LinkFeed(s.id("a"), 1)
	f.SetCost(5)
	wantTake(t, f, "k.go=1 k.stop=2")
	f.SetCost(5)
	wantTake(t, f, "")
	f.SetCost(6)
	wantTake(t, f, "k.go=1 k.stop=2 costly.go=3")
}

func TestNodeWithoutALeaderSendsOnlyItsOwnNewValues(t *testing.T) {
	_, stores := startStores(t, 2)
	s, streams := stores[0], connectAll(stores...)
	s.setRole(following, 1, 0)
	s.put("a", "old.go=1")
	*s.now += time.Second
	s.put("a", "unsent.go=2")
	stores[1].put("a", "other.go=3")
	carry(streams...)

	f := s.SubscriberFeed(s.id("a"), 1)
	wantTake(t, f, "")
	if s.Sends() {
		t.Error("a follower sends")
	}
	s.setRole(alone, 1, time.Second/2)
	s.put("a", "new.go=4")
	wantTake(t, f, "unsent.go=2 new.go=4")
}

func TestLeaderRepeatsAllValuesWhenInDoubt(t *testing.T) {
	type cluster struct{ leader, other *testStore }
	for name, c := range map[string]struct {
		doubt   func(cluster)
		repeats bool
	}{
		"nothing":                 {func(c cluster) { c.leader.setRole(leading, 1, 0) }, false},
		"its own delivery":        {func(c cluster) { c.leader.SubscriberFeed(c.leader.id("a"), 1).Settled() }, false},
		"another subscriber":      {func(c cluster) { c.other.Repeat(c.other.id("a"), 2) }, false},
		"a new term":              {func(c cluster) { c.leader.setRole(leading, 2, 0) }, true},
		"a repeated subscription": {func(c cluster) { c.other.Repeat(c.other.id("a"), 1) }, true},
		"the same at the leader":  {func(c cluster) { c.leader.Repeat(c.other.id("a"), 1) }, true},
		"another node's delivery": {func(c cluster) { c.other.SubscriberFeed(c.other.id("a"), 1).Settled() }, true},
		"a returning node":        {func(c cluster) { connect(c.other, c.leader) }, true},
		"a late former leader":    {func(c cluster) { c.other.setRole(leading, 0, 0); c.other.setRole(following, 1, 0) }, true},
	} {
		t.Run(name, func(t *testing.T) {
			_, stores := startStores(t, 2)
			leader, streams := stores[0], connectAll(stores...)
			leader.setRole(leading, 1, 0)
			leader.put("a", "k.go=1")
			f := leader.SubscriberFeed(leader.id("a"), 1)
			wantTake(t, f, "k.go=1")
			<-leader.FeedsDue()

			c.doubt(cluster{leader, stores[1]})
			carry(streams...)
			if c.repeats {
				<-leader.FeedsDue()
				wantTake(t, f, "k.go=1")
			}
			wantTake(t, f, "")
		})
	}
}

func TestNewRoundHasAllValuesEvenIfTheLastTakeComesBack(t *testing.T) {
	_, s := startStore(t)
	f := s.SubscriberFeed(s.id("a"), 1)
	s.put("a", "k.go=1", "k.stop=2")
	wantTake(t, f, "k.go=1")
	wantTake(t, f, "k.stop=2")

	f.Restart()
	f.More()
	f.Unanswered()
	wantTake(t, f, "k.go=1")
}

// slowSubscriber takes one value at a time, and calls between before each take. It returns the texts of the values.
func slowSubscriber(f *Feed, takes int, between func(take int)) (got []string) {
	for take := range takes {
		between(take)
		for _, v := range f.Take(1, frameBytes) {
			got = append(got, textOf(v))
		}
	}
	return got
}

func TestSlowSubscriberGetsEachOperationOfTheFastestKeyInEverySweep(t *testing.T) {
	for _, keys := range []int{40, 2 * fewKeys} {
		_, s := startStore(t)
		s.Watch(func(Topic, any) {})
		s.setRole(leading, 1, 0)
		const sweeps = 5
		got := slowSubscriber(s.SubscriberFeed(s.id("a"), 1), sweeps*keys, func(take int) {
			s.put("a", fmt.Sprintf("%d.go=%d", 2*take%keys, take), fmt.Sprintf("%d.go=%d", (2*take+1)%keys, take))
			s.put("a", fmt.Sprint("robot.battery=", take), fmt.Sprint("robot.pose=", take))
		})

		for _, name := range []string{"robot.battery=", "robot.pose=", "7.go="} {
			late := slices.DeleteFunc(slices.Clone(got[keys:]), func(text string) bool { return !strings.HasPrefix(text, name) })
			if len(late) < sweeps-2 || len(slices.Compact(late)) != len(late) {
				t.Errorf("among %d keys, the later sweeps have %q", keys, late)
			}
		}
	}
}

func TestNewValueDoesNotWaitBehindARepeat(t *testing.T) {
	_, s := startStore(t)
	s.setRole(leading, 1, 0)
	const keys = 100
	for key := range keys {
		s.put("a", fmt.Sprintf("%d.go=old", key))
	}

	got := slowSubscriber(s.SubscriberFeed(s.id("a"), 1), 2*keys, func(take int) {
		if take == 10 {
			s.put("a", "99.stop=new", "5.go=new")
		}
	})
	if early := strings.Join(got[10:15], " "); early != "99.go=old 99.stop=new 10.go=old 5.go=new 11.go=old" {
		t.Errorf("after the changes, it gets %s", early)
	}
	if len(got) != keys+2 {
		t.Errorf("it gets %d values, want each once: %q", len(got), got)
	}
}

func TestUnansweredTakeReturnsWithWhatHasReplacedIt(t *testing.T) {
	_, s := startStore(t)
	s.put("a", "k.go=1", "k.stop=2", "l.go=3")
	f := s.SubscriberFeed(s.id("a"), 1)
	wantTake(t, f, "k.go=1 l.go=3")

	f.Unanswered()
	s.put("a", "k.go=4")
	wantTake(t, f, "k.stop=2 l.go=3")
	wantTake(t, f, "k.go=4")
}
