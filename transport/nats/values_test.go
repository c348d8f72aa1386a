package nats

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"floe/fsm"
	"floe/scripts/floetest/memnet"
	"floe/scripts/floetest/virtual"
	"floe/topics/access"
	"floe/transport/native"
)

func holdingValues(t *testing.T) *durableNode {
	n := startDurable(t, 1<<20)
	n.do(fsm.SetPolicy{Policy: fsm.Policy{Pattern: "state.>", Latest: true}})
	n.do(fsm.CreateTopic{Name: "state.a"})
	n.do(fsm.CreateTopic{Name: "state.b"})
	return n
}

// expectValues reads messages up to a PONG, and compares their "SUBJECT SID PAYLOAD". Each must have an id.
func (c *client) expectValues(want ...string) {
	c.t.Helper()
	for _, each := range want {
		control, header, payload := c.headed()
		if got := fmt.Sprint(control[1], " ", control[2], " ", payload); got != each || !strings.Contains(header, "floe.id: ") {
			c.t.Errorf("got %q with the header %q, want %q", got, header, each)
		}
	}
	c.talk("PING|", "PONG|")
}

func TestPlainSubscriberGetsTheValuesFirstAndAGroupOnlyLaterEvents(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		n := holdingValues(t)
		publisher, plain, group := n.connect(withHeaders), n.connect(withHeaders), n.connect("")
		publisher.talk("PUB state.a 1|1|PUB state.a 1|2|HPUB state.a 25 26|NATS/1.0|floe.key: k||3|PING|", "PONG|")

		group.talk("SUB state.* workers 1|PING|", "PONG|")
		plain.talk("SUB state.* 1|SUB state.b 2|", "")
		plain.expectValues("state.a 1 2", "state.a 1 3")

		publisher.talk("PUB state.a 1|4|PING|", "PONG|")
		plain.expectValues("state.a 1 4")
		group.talk("PING|", "MSG state.a 1 1|4|PONG|")
	})
}

func TestRequestForAValueIsAnsweredAndDoesNotEcho(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		n := holdingValues(t)
		quiet, other := n.requester(`,"echo":false`), n.connect(withHeaders)
		quiet.talk("SUB state.a 2|PING|", "PONG|")
		other.talk("SUB state.a 1|PING|", "PONG|")

		quiet.talk(request("state.a", 1)+"PING|", receiptFor("state.a", 1)+"PONG|")
		other.expectValues("state.a 1 x")
	})
}

func TestValueKeepsARepeatedHeader(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c := holdingValues(t).connect(withHeaders)
		c.talk("HPUB state.a 24 25|NATS/1.0|h: 1|h: 2||x|SUB state.a 1|", "")
		if _, header, _ := c.headed(); !strings.Contains(header, "h: 1") || !strings.Contains(header, "h: 2") {
			t.Errorf("the header is %q", header)
		}
	})
}

func TestWiderGrantBringsTheValuesThatWereWithheld(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		n := holdingValues(t)
		n.connect("").talk("PUB state.a 1|1|PUB state.b 1|2|PING|", "PONG|")
		permissions := func(patterns ...string) *access.Permissions {
			table, err := access.NewTable([]access.Grant{{Who: "token:app", Subscribe: patterns}})
			if err != nil {
				t.Fatal(err)
			}
			return table.Of("token:app")
		}

		follower, err := n.native.Follow(t.Context(), []string{"state.>"}, permissions("state.a"))
		if err != nil {
			t.Fatal(err)
		}
		defer follower.Close()
		follower.Limit(permissions("state.>"))
		follower.Limit(nil)
		follower.Stop()
		wantLines(t, follower.Next, "state.a 1,state.b 2,")

		byName, err := n.native.Subscribe(t.Context(), []string{"state.b"})
		if err != nil {
			t.Fatal(err)
		}
		defer byName.Close()
		if line, err := byName.Next(t.Context()); err != nil || string(line.Event.Data) != "2" {
			t.Errorf("the first line is %+v: %v", line, err)
		}
		n.connect("").talk("PUB state.b 1|3|PING|", "PONG|")
		byName.Stop()
		wantLines(t, byName.Next, "state.b 3,")
	})
}

func TestRestoredGrantBringsOnlyTheValuesOfTheTopicsThatItAdds(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		n := holdingValues(t)
		n.connect("").talk("PUB state.a 1|1|PUB state.b 1|2|PING|", "PONG|")
		c := n.native.Connect("c", idleWriter{})
		defer c.Close()
		wantAfterGrant := func(pattern string, want ...string) {
			t.Helper()
			table, err := access.NewTable([]access.Grant{{Who: "token:app", Subscribe: []string{pattern}}})
			if err != nil {
				t.Fatal(err)
			}
			c.Limit(table.Of("token:app"))

			var got []string
			for _, d := range c.Take(nil, c.Mark()) {
				got = append(got, string(d.Subject))
			}
			slices.Sort(got)
			if !slices.Equal(got, want) {
				t.Errorf("with a grant for %s, it takes %q, want %q", pattern, got, want)
			}
		}

		if err := c.Subscribe("1", "state.*", ""); err != nil {
			t.Fatal(err)
		}
		wantAfterGrant("state.*", "state.a", "state.b")
		wantAfterGrant("state.a")
		wantAfterGrant("state.*", "state.b")
	})
}

// A connection's writer takes under a lock, for which all of the node's subscriptions and publishers can come to wait.
func TestTakeDoesNotWaitForTheLongTurnOfAnotherClient(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		n := holdingValues(t)
		publisher, value := n.connect(withHeaders), strings.Repeat("x", 200)
		for key := 100; key < 300; key++ {
			publisher.talk(fmt.Sprintf("HPUB state.a 27 227|NATS/1.0|floe.key: %d||%s|PING|", key, value), "PONG|")
		}

		var clients []*native.Client
		for range 2 {
			c := n.native.Connect("c", idleWriter{})
			defer c.Close()
			if err := c.Subscribe("1", "state.a", ""); err != nil {
				t.Fatal(err)
			}
			if c.HasMoreValues() || len(c.Take(nil, c.Mark())) == 0 || !c.HasMoreValues() {
				t.Fatal("want further values after the first take")
			}
			clients = append(clients, c)
		}

		defer clients[0].YieldToPublishers()()
		for c := clients[1]; c.HasMoreValues(); {
			if len(c.Take(nil, c.Mark())) == 0 {
				t.Fatal("a take has no values")
			}
		}
	})
}

func TestChangesShareATurnThatHasNotBegun(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		n := holdingValues(t)
		c := n.native.Connect("c", idleWriter{})
		defer c.Close()
		if err := c.Subscribe("1", "state.a", ""); err != nil {
			t.Fatal(err)
		}

		before := c.Mark()
		n.connect("").talk(strings.Repeat("PUB state.a 1|1|", 100)+"PING|", "PONG|")
		if got := c.Mark() - before; got != 1 {
			t.Errorf("the queue has grown by %d positions, want 1", got)
		}
	})
}

func TestNarrowerGrantWithholdsAValueThatWasDue(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		n := holdingValues(t)
		n.connect("").talk("PUB state.a 1|1|PUB state.b 1|2|PING|", "PONG|")
		table, err := access.NewTable([]access.Grant{{Who: "token:app", Subscribe: []string{"state.b"}}})
		if err != nil {
			t.Fatal(err)
		}

		c := n.native.Connect("c", idleWriter{})
		defer c.Close()
		if err := c.Subscribe("1", "state.*", ""); err != nil {
			t.Fatal(err)
		}
		c.Limit(table.Of("token:app"))
		if got := c.Take(nil, c.Mark()); len(got) != 1 || string(got[0].Subject) != "state.b" {
			t.Errorf("it takes %+v", got)
		}
	})
}

type idleWriter struct{}

func (idleWriter) Flush() {}
func (idleWriter) Wake()  {}

// publishKeys gives state.a the keys from 0 on, each with the payload.
func publishKeys(c *client, keys int, payload string) {
	for key := range keys {
		header := fmt.Sprintf("NATS/1.0|floe.key: %d||", key)
		size := len(header) + strings.Count(header, "|")
		c.talk(fmt.Sprintf("HPUB state.a %d %d|%s%s|", size, size+len(payload), header, payload), "")
	}
	c.talk("PING|", "PONG|")
}

func TestCrowdGetsAllValuesDespiteTheQueueLimitsAndHoldsUpNoPublisher(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		const keys = 40
		n := holdingValues(t)
		n.native.SetQueue(2, 0)
		publisher, large := n.connect(withHeaders), strings.Repeat("x", 30_000)
		publishKeys(publisher, keys, "old"+large)

		var crowd []*client
		for range 5 {
			c := n.connect(withHeaders)
			c.talk("SUB state.* 1|", "")
			crowd = append(crowd, c)
		}
		publishKeys(publisher, keys, "new"+large)

		for _, c := range crowd {
			last := map[string]string{}
			for fresh := 0; fresh < keys; {
				_, header, payload := c.headed()
				key := regexp.MustCompile(`floe.key: \d+`).FindString(header)
				if last[key] == "new" {
					t.Fatalf("%s comes again with %.3s", key, payload)
				}
				last[key] = payload[:3]
				if last[key] == "new" {
					fresh++
				}
			}
			c.talk("PING|", "PONG|")
		}
		if stats := n.native.Stats(); stats.Dropped != 0 || stats.Offered != stats.Delivered || stats.Delivered < 5*keys {
			t.Errorf("the counters are %+v", stats)
		}
	})
}

func TestValuePrecedesALaterMessageAndAFlushAlsoAfterDrops(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		n := holdingValues(t)
		n.native.SetQueue(4, 0)
		publisher, c := n.connect(""), n.native.Connect("c", idleWriter{})
		defer c.Close()
		if err := c.Subscribe("1", ">", ""); err != nil {
			t.Fatal(err)
		}
		publisher.talk(strings.Repeat("PUB early 0||", 4)+"PUB state.a 1|1|"+strings.Repeat("PUB later 0||", 3)+"PING|", "PONG|")

		var got []string
		for mark := c.Mark(); !c.Passed(mark); {
			for _, d := range c.Take(nil, mark) {
				got = append(got, string(d.Subject))
			}
		}
		if text := strings.Join(got, " "); text != "early state.a later later later" {
			t.Errorf("it takes %s", text)
		}
	})
}

func TestSubscriptionEndsAtItsLimitAmongTheValues(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		n := holdingValues(t)
		publisher, c := n.connect(withHeaders), n.connect(withHeaders)
		c.talk("SUB state.a 1|UNSUB 1 2|PING|", "PONG|")
		publishKeys(publisher, 5, "v")
		c.expectValues("state.a 1 v", "state.a 1 v")

		virtual.Wait()
		if got := n.native.Stats().Subscriptions; got != 0 {
			t.Errorf("%d subscriptions are left", got)
		}
		c.talk("SUB state.a 1|UNSUB 1|", "")
		c.expectValues(slices.Repeat([]string{"state.a 1 v"}, 5)...)
	})
}

func TestStoppedStreamCountsTheValuesThatAreDueAndGetsNoLaterOne(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		n := holdingValues(t)
		publisher := n.connect(withHeaders)
		publishKeys(publisher, 2, "1")
		s, err := n.native.Subscribe(t.Context(), []string{"state.a"})
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()

		first := s.Stop()
		publishKeys(publisher, 3, "2")
		wantLines(t, s.Next, "state.a 1,state.a 1,")
		if again := s.Stop(); first != 2 || again != 2 || s.Usage().Delivered != 2 || n.native.Stats().Delivered != 2 {
			t.Errorf("the totals are %d and %d; %+v, %+v", first, again, s.Usage(), n.native.Stats())
		}
	})
}

func wantLines(t *testing.T, next func(context.Context) (native.Line, error), want string) {
	t.Helper()
	got := ""
	for line, err := next(t.Context()); err == nil; line, err = next(t.Context()) {
		got += fmt.Sprintf("%s %s,", line.Event.Topic, line.Event.Data)
	}
	if got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
