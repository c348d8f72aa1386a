package nats

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"floe/fsm"
	"floe/scripts/floetest/memnet"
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
		n.connect("").talk("PUB state.b 1|3|PING|", "PONG|")
		byName.Stop()
		wantLines(t, byName.Next, "state.b 2,state.b 3,")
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
