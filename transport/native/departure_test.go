package native

import (
	"context"
	"testing"
	"time"

	"floe/fsm"
	"floe/scripts/floetest/virtual"
)

// departure is a cluster in which n1 has a subscriber, and n2 has a publisher and has just been removed.
type departure struct {
	net                   *net
	n1, n2                *Native
	at1                   *stalls
	subscriber, publisher *testClient
}

func newDeparture(t *testing.T) departure {
	d := departure{net: newNet(t, newGroup(t, "A")), at1: new(stalls)}
	d.n1 = d.net.start("n1", d.at1.configure)
	d.n2 = d.net.start("n2")
	d.subscriber = connect(t, d.n1, "a")
	d.publisher = connect(t, d.n2)

	d.net.group.do(t, fsm.DropMember{ID: "n2"})
	virtual.Wait()
	return d
}

// arrived publishes ten messages, and returns how many the subscriber gets.
func (d departure) arrived() int {
	d.publisher.send("a", numbers(10, "%d")...)
	return d.subscriber.count()
}

func TestFormerMembersStreamIsReadForALimitedTime(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		d := newDeparture(t)
		same(t, "after the removal", d.arrived(), "10")

		time.Sleep(lastStreamTime - time.Millisecond)
		d.net.group.do(t, fsm.CreateTopic{Name: "B"})
		same(t, "just before the limit", d.arrived(), "10")

		time.Sleep(time.Millisecond)
		virtual.Wait()
		same(t, "at the limit", d.arrived(), "0")

		time.Sleep(time.Minute)
		same(t, "later", d.arrived(), "0")
		same(t, "reports", append(d.n1.Problems(), d.n1.Losses()...), "[]")
	})
}

// A revoked certificate ends the stream in this way.
func TestFormerMembersStreamIsNotReopenedAndItsEndIsNoGap(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		d := newDeparture(t)
		byName := subscribe(t, d.n1, "A")
		d.at1.streams[0].Abort()
		time.Sleep(lastStreamTime / 2)

		same(t, "arrived", d.arrived(), "0")
		same(t, "streams opened", len(d.at1.streams), "1")
		publish(t, d.n1, "A", Message{Data: []byte("local")})
		if line := next(t, byName); line.Event == nil {
			t.Errorf("the first line is %+v, want the event", line)
		}
	})
}

func TestFormerMemberLearnsOfSubscriptionsButDelaysNone(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		d := newDeparture(t)
		moved := connect(t, d.n1, "b")
		virtual.Wait()
		d.publisher.send("b", "x")
		same(t, "arrived", moved.count(), "1")

		d.n1.mu.Lock()
		defer d.n1.mu.Unlock()
		if settled := d.n1.settled(""); settled <= d.n1.seq {
			t.Errorf("the next subscription waits for the former member, which has acknowledged %d", settled)
		}
	})
}

func TestRemovalEndsTheWaitForAnUnresponsiveNode(t *testing.T) {
	for name, established := range map[string]bool{"with a stream": true, "without one": false} {
		virtual.Test(t, func(t *testing.T) {
			g := newGroup(t)
			near, far := newStreams()
			n1 := newNet(t, g).start("n1", func(c *Config) {
				c.Open = func(context.Context, string) (Stream, error) { return near, nil }
			})
			g.do(t, fsm.SetMember{Member: fsm.Member{ID: "n2"}})
			if established {
				_ = far.WriteFrame(frameHead(frameAck, 1))
				connect(t, n1, "a")
			}

			const removedAfter = settleTime / 2
			begun := time.Now()
			time.AfterFunc(removedAfter, func() { g.do(t, fsm.DropMember{ID: "n2"}) })
			connect(t, n1, "b")
			same(t, name, time.Since(begun), removedAfter.String())
		})
	}
}

func TestWorkersOfAFormerMemberGetNoEvents(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		d := newDeparture(t)
		if answers, _ := d.n1.pathTo(&outlet{node: "n2"}); answers {
			t.Error("a queue group would use the former member")
		}
	})
}

func TestStalledStreamOfAFormerMemberEndsAtOnce(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		d := newDeparture(t)
		d.at1.set(true)
		same(t, "closed", d.at1.closed(), "true")
	})
}

func TestUnreachableFormerMemberIsNotDialedAgain(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		net := newNet(t, newGroup(t))
		n1, n2 := net.start("n1"), net.start("n2")
		subscriber, publisher := connect(t, n1, "a"), connect(t, n2)
		net.setCut("n2", true)
		virtual.Wait()
		net.group.do(t, fsm.DropMember{ID: "n2"})
		virtual.Wait()

		net.setCut("n2", false)
		time.Sleep(lastStreamTime / 2)
		publisher.send("a", "x")
		same(t, "arrived", subscriber.count(), "0")
	})
}

func TestReturnedMemberHasOneStreamThatOutlastsTheLimit(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		d := newDeparture(t)
		d.net.group.do(t, fsm.SetMember{Member: fsm.Member{ID: "n2"}})
		virtual.Wait()
		same(t, "after its return", d.arrived(), "10")

		time.Sleep(2 * lastStreamTime)
		same(t, "after the limit", d.arrived(), "10")
		same(t, "streams opened", len(d.at1.streams), "2")
	})
}

func TestSuccessorReplacesTheStreamOfAFormerMember(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		d := newDeparture(t)
		delete(d.net.nodes, "n2") // its address is the successor's now
		successor := connect(t, d.net.start("n2"))
		time.Sleep(maxBackoff)

		successor.send("a", "x")
		same(t, "from the successor", d.subscriber.count(), "1")
		same(t, "from the former member", d.arrived(), "0")
	})
}

func TestNodeThatJoinsAnotherClusterTakesNoEventsFromItsFormerOne(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		net, own := newNet(t, newGroup(t)), newGroup(t)
		own.do(t, fsm.SetMember{Member: fsm.Member{ID: "n1"}})
		n1 := net.start("n1")
		n2 := net.start("n2", func(c *Config) { c.Cluster = own })
		publisher, subscriber := connect(t, n1), connect(t, n2, "a")
		publisher.send("a", "x")
		same(t, "before the join", subscriber.count(), "1")

		own.Reset()
		own.do(t, fsm.Init{ClusterID: "other", Instance: "IceStorm", Version: fsm.ProgramVersion})
		virtual.Wait()
		publisher.send("a", "x")
		same(t, "after the join", subscriber.count(), "0")
	})
}
