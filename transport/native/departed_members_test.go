package native

import (
	"context"
	"slices"
	"testing"
	"time"
	"unicode"

	"floe/scripts/floetest/virtual"
	"floe/transport/delivery"
)

// slowReads takes a millisecond for each frame, and returns none once the stream is aborted.
type slowReads struct {
	Stream
	aborted context.Context
	abort   context.CancelFunc
}

func (s slowReads) ReadFrame() ([]byte, error) {
	frame, err := s.Stream.ReadFrame()
	time.Sleep(time.Millisecond)
	if s.aborted.Err() != nil {
		return nil, s.aborted.Err()
	}
	return frame, err
}

func (s slowReads) Abort() {
	s.abort()
	s.Stream.Abort()
}

func withSlowReads(c *Config) {
	open := c.Open
	c.Open = func(ctx context.Context, node string) (Stream, error) {
		s, err := open(ctx, node)
		aborted, abort := context.WithCancel(context.Background())
		return slowReads{s, aborted, abort}, err
	}
}

func (c *testClient) countAll() (total int) {
	for n := c.count(); n > 0; n = c.count() {
		total += n
	}
	return total
}

func TestNodeThatLosesItsLastClientPassesOnTheMessagesOnTheirWay(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		const messages = 3000
		net := newNet(t, newGroup(t))
		n1, n2, n3 := net.start("n1"), net.start("n2", withSlowReads), net.start("n3")
		leaves := connect(t, n2, "job g")
		publisher := connect(t, n1)
		stays := connect(t, n3, "job g")
		for _, payload := range numbers(messages, "%04000d") { // each is too large for a parcel
			publisher.send("job", payload)
		}
		leaves.UnsubscribeAll()
		taken := leaves.countAll()
		leaves.Close()

		n2.AwaitMembersLeft(t.Context())
		n2.Drain(t.Context())
		if rest := stays.countAll(); taken+rest != messages {
			t.Errorf("the members got %d and %d of %d messages", taken, rest, messages)
		}
	})
}

// A request waits on the publisher's node until the member's node knows the subscription for the response.
func TestRequestsThatWaitForTheirSubscriptionOutliveTheMember(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		const requests = 100
		net := newNet(t, newGroup(t))
		n1, n2, n3 := net.start("n1", withSlowReads), net.start("n2"), net.start("n3")
		leaves := connect(t, n2, "job g")
		stays := connect(t, n3, "job g")
		publisher := connect(t, n1)
		publisher.subscribe("0", "inbox")
		for _, payload := range numbers(requests, "%d") {
			publisher.send("job", payload)
		}
		leaves.Close()

		began := time.Now()
		n2.AwaitMembersLeft(t.Context())
		if took := time.Since(began); took >= settleTime {
			t.Errorf("n2 waited for %v, so n1 did not acknowledge", took)
		}
		n2.Drain(t.Context())
		if got := stays.countAll(); got != requests {
			t.Errorf("the other member got %d of %d requests", got, requests)
		}
	})
}

// lateInterests delays what a node tells the others about its subscribers.
type lateInterests struct{ Stream }

func (s lateInterests) WriteFrame(parts ...[]byte) error {
	time.Sleep(10 * time.Millisecond)
	return s.Stream.WriteFrame(parts...)
}

func withLateInterests(c *Config) {
	open := c.Open
	c.Open = func(ctx context.Context, node string) (Stream, error) {
		s, err := open(ctx, node)
		return lateInterests{s}, err
	}
}

// Each of those nodes still believes that the others have members.
func TestMessagesGetPastNodesWhoseMembersLeaveTogether(t *testing.T) {
	for _, order := range []string{"Abc", "aBc", "abC", "Abcdef", "abcDef", "fedcbA"} { // the capital's member stays
		virtual.Test(t, func(t *testing.T) {
			const messages = 1000
			net := newNet(t, newGroup(t))
			n1 := net.start("n1")
			var stays *testClient
			var leaving []*testClient
			for _, letter := range order {
				n := net.start(string(unicode.ToLower(letter)), withLateInterests)
				if unicode.IsUpper(letter) {
					stays = connect(t, n, "job g")
				} else {
					leaving = append(leaving, connect(t, n, slices.Repeat([]string{"job g"}, 20)...))
				}
			}
			publisher := connect(t, n1)
			time.Sleep(time.Second)

			for _, c := range leaving {
				c.Close()
			}
			for _, payload := range numbers(messages, "%d") {
				publisher.send("job", payload)
			}
			time.Sleep(time.Second)
			if got := stays.countAll(); got != messages {
				t.Errorf("%s: the member got %d of %d messages", order, got, messages)
			}
		})
	}
}

func TestMessageIsPassedToAStalledNodeLast(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		net, at1 := newNet(t, newGroup(t)), new(stalls)
		n1, n2, n3 := net.start("n1", at1.configure), net.start("n2"), net.start("n3")
		stalled := connect(t, n2, "job g")
		flowing := connect(t, n3, "job g")
		at1.set(true)

		twicePassed := envelope{subject: []byte("job"), group: []byte("g"), hops: 2}
		if err := (&router{native: n1}).receive(0, twicePassed.appendBundle(nil, []Msg{{}})); err != nil {
			t.Fatal(err)
		}
		if behindStall, other := stalled.count(), flowing.count(); behindStall != 0 || other != 1 {
			t.Errorf("the members got %d and %d messages", behindStall, other)
		}
	})
}

func TestMessageDoesNotCircleOnceAllMembersHaveLeft(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		net := newNet(t, newGroup(t))
		nodes := []*Native{net.start("n1"), net.start("n2", withLateInterests), net.start("n3", withLateInterests)}
		first, second := connect(t, nodes[1], "job g"), connect(t, nodes[2], "job g")
		first.Close()
		second.Close()
		connect(t, nodes[0]).send("job", "late")
		virtual.Wait()

		var dropped uint64
		for _, n := range nodes {
			dropped += n.Stats().DroppedBetween
		}
		if dropped != 1 {
			t.Errorf("%d messages were dropped", dropped)
		}
	})
}

// Only the acknowledgement that ends a stream waits for the messages of members that have left.
func TestOtherAcknowledgementsOvertakeABacklog(t *testing.T) {
	for name, row := range map[string]struct{ leaves, stays []string }{
		"a subscriber stays":    {leaves: []string{"job g"}, stays: []string{"other"}},
		"no member has existed": {leaves: []string{"job"}},
	} {
		virtual.Test(t, func(t *testing.T) {
			const messages = 3000 // they take longer than settleTime, and those in the stream's buffer do not
			net := newNet(t, newGroup(t))
			n1, n2 := net.start("n1"), net.start("n2", withSlowReads)
			leaves := connect(t, n2, row.leaves...)
			connect(t, n2, row.stays...)
			publisher := connect(t, n1)
			for _, payload := range numbers(messages, "%04000d") {
				publisher.send("job", payload)
			}

			began := time.Now()
			leaves.Unsubscribe("0", 0)
			leaves.Settle()
			if took := time.Since(began); took >= settleTime {
				t.Errorf("%s: the acknowledgement took %v", name, took)
			}
		})
	}
}

func TestOnlyANodeWithMembersWaitsForTheOthersAtItsStop(t *testing.T) {
	for subscription, waits := range map[string]bool{"job": false, "job g": true} {
		virtual.Test(t, func(t *testing.T) {
			net := newNet(t, newGroup(t))
			_, n2 := net.start("n1"), net.start("n2", withSlowReads)
			c := connect(t, n2, subscription)
			virtual.Wait()
			c.Close()

			began := time.Now()
			n2.AwaitMembersLeft(t.Context())
			if took := time.Since(began); took > 0 != waits || took >= settleTime {
				t.Errorf("after %q, it waited for %v", subscription, took)
			}
		})
	}
}

func TestMembersThatLeaveAfterTheMatchRefuseTheMessage(t *testing.T) {
	for name, size := range map[string]int{"in a parcel": 1, "in a bundle": 2 * maxParceled} {
		virtual.Test(t, func(t *testing.T) {
			net := newNet(t, newGroup(t))
			n1, n2 := net.start("n1"), net.start("n2")
			leaves := connect(t, n2, "job g", "other")
			r := &router{native: n1, burst: new(delivery.Burst), inlet: new(inlet)}
			r.address([]byte("job"), 0)
			if !r.match() {
				t.Fatal("n1 does not know the member")
			}
			leaves.Unsubscribe("0", 0)
			leaves.Settle()

			if took := r.giveOwn(r.matches[0], []Msg{{Data: make([]byte, size)}}, 0); took != 0 {
				t.Errorf("%s: n2 took %d messages", name, took)
			}
		})
	}
}
