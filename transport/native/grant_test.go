package native

import (
	"context"
	"errors"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"floe/scripts/floetest/virtual"
	"floe/topics/access"
)

// granted returns a token's permissions, given as "PUBLISH...|SUBSCRIBE...", or nil for "".
func granted(name, patterns string) *access.Permissions {
	if patterns == "" {
		return nil
	}
	publish, subscribe, _ := strings.Cut(patterns, "|")
	table, err := access.NewTable([]access.Grant{{Who: access.Token(name), Publish: strings.Fields(publish), Subscribe: strings.Fields(subscribe)}})
	if err != nil {
		panic(err)
	}
	return table.Of(access.Token(name))
}

// limited returns a client with a grant, and with those of the subscriptions that the grant permits.
func limited(t *testing.T, n *Native, name, patterns string, subscriptions ...string) *testClient {
	c := connect(t, n)
	c.Limit(granted(name, patterns))
	for i, s := range subscriptions {
		subjects, group, _ := strings.Cut(s, " ")
		if err := c.Subscribe(fmt.Sprint(i), subjects, group); err != nil && !errors.As(err, new(*access.Denial)) {
			t.Fatal(err)
		}
	}
	c.Settle()
	return c
}

var tags = regexp.MustCompile(`_INBOX\._([PR])[0-9a-f]{32}\.`)

// brief shortens the prefixes of a reply subject to "P:" and "R:".
func brief(name []byte, err error) string {
	if err != nil {
		return "denied"
	}
	return tags.ReplaceAllString(string(name), "$1:")
}

// private returns the private form of a subject for the token "me".
func private(name string) string { return string(privatePrefixOf("token:me")) + name }

// ask sends a request on "svc", and returns the reply subject that the responder receives.
func (c *testClient) ask(responder *testClient, reply string) []byte {
	c.Publish([]byte("svc"), &Msg{Reply: []byte(reply)})
	c.Flush()
	var m Msg
	responder.Take(nil, math.MaxUint64)[0].Next(&m)
	return slices.Clone(m.Reply)
}

func same(t *testing.T, what, got any, want string) {
	t.Helper()
	if fmt.Sprint(got) != want {
		t.Errorf("%v: got %v, want %s", what, got, want)
	}
}

func TestWhoReceivesOnAnInbox(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		n := newNet(t, newGroup(t)).start("n1")
		from := connect(t, n)
		for _, row := range [][4]string{ // principal, grant, subscription, messages
			{"other", "", ">", "event shared private"},
			{"other", "|>", ">", "event"},
			{"other", "|>", "_INBOX.x", ""},
			{"other", "|*.*", "_INBOX.>", ""},
			{"other", "|> _INBOX.y", ">", "event"},
			{"other", "|_INBOX.>", ">", "shared"},
			{"other", ">|>", ">", "event shared"},
			{"other", ">|>", "> q", "event shared"},
			{"other", ">|_INBOX.>", private("_INBOX.x"), ""},
			{"other", "a|a", "_INBOX.x", ""},
			{"me", "a|a", "_INBOX.x", "private"},
			{"me", "a|a", "_INBOX.x q", "private"},
			{"me", "a|a", ">", "event"},
			{"me", "|", "_INBOX.x", ""},
		} {
			c := limited(t, n, row[0], row[1], row[2])
			from.send("a", "event")
			from.send("_INBOX.x", "shared")
			from.send(private("_INBOX.x"), "private")
			var got []string
			for _, m := range c.receive(0) {
				got = append(got, strings.Fields(m)[2])
			}
			same(t, row, strings.Join(got, " "), row[3])
			c.Close()
		}
		overlapping := limited(t, n, "me", "|a.* *.b", ">")
		from.send("a.b", "once")
		overlapping.expect("0 a.b once")
	})
}

func TestObserversDoNotChangeTheCountOfUnclaimedReplies(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		net := newNet(t, newGroup(t))
		n1, n2, n3 := net.start("n1"), net.start("n2"), net.start("n3")
		from := connect(t, n1)
		limited(t, n2, "me", "a|_INBOX_app.>", "_INBOX.x", "_INBOX_app.x")
		limited(t, n2, "reader", "|>", "_INBOX.closed")
		for _, observer := range []string{"|", "|>", ""} {
			limited(t, n3, "other", observer, ">", "_INBOX.>")
			for name, want := range map[string]string{private("_INBOX.x"): "0", "_INBOX_app.x": "0", "event": "0",
				private("_INBOX.y"): "2", "_INBOX_app.y": "2", "_INBOX.closed": "2"} {
				count := func() uint64 { return n1.UnclaimedReplies() + n2.UnclaimedReplies() + n3.UnclaimedReplies() }
				before := count()
				from.send(name, "1", "2")
				time.Sleep(time.Second)
				same(t, observer+" "+name, count()-before, want)
			}
		}
		late, left := envelope{subject: []byte("_INBOX.x"), hops: 1}.bundle([]Msg{{}}), newNet(t, newGroup(t)).start("n1")
		err := (&router{native: left}).receive(0, late.Tail)
		same(t, "on a node that the requester has left", fmt.Sprint(left.UnclaimedReplies(), err), "1 <nil>")
	})
}

// A row has a grant, a subscription, and the patterns that other nodes learn of, followed by the load.
func TestSubscriptionIsAnnouncedAsItsPermittedParts(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		n := newNet(t, newGroup(t)).start("n1")
		for _, row := range [][3]string{
			{"", "a.*", "[a.*] 1"},
			{"|a.x a.y", "a.*", "[a.x a.y] 2"},
			{"|a.x a.y", "a.* q", "[a.x a.y] 2"},
			{"|a.x", "b", "[] 0"},
			{"|", "_INBOX.x", "[P:_INBOX.x] 1"},
			{"|", "_INBOX.>", "[] 0"},
			{"a|", "_INBOX.*", "[] 0"},
			{"a|", "_INBOX.>", "[] 0"},
			{"a|", "_INBOX.x.*", "[P:_INBOX.x.*] 1"},
			{"a|_INBOX.>", "_INBOX.x.*", "[_INBOX.x.*] 1"},
			{"a|_INBOX_app.>", "_INBOX_app.x", "[_INBOX_app.x] 1"},
			{"a|r.>", "r.x", "[r.x P:r.x] 1"},
			{"a|r.>", "*.x", "[r.x] 1"},
			{"r.>|r.>", "r.x", "[r.x] 1"},
		} {
			c := limited(t, n, "me", row[0], row[1])
			same(t, row, c.announced(), row[2])
			c.Close()
			same(t, "left in the index", n.subjects.Len()+n.load, "0")
		}
	})
}

func (c *testClient) announced() string {
	var all []string
	for _, s := range c.subs {
		for _, route := range s.routes {
			for p := range route.announced {
				all = append(all, brief([]byte(p.subject), nil))
			}
		}
	}
	return fmt.Sprint(all, c.load)
}

func TestChangedGrantAppliesToSubscriptionsOnEveryNode(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		net := newNet(t, newGroup(t))
		n1, n2 := net.start("n1"), net.start("n2")
		from, c := connect(t, n1), connect(t, n2, "a.*", "b.* q", "_INBOX.x")
		for _, row := range [][4]string{ // grant, silenced, listed, received
			{"", "[]", "[_INBOX.x a.* b.*]", "[0 a.x 0 a.y 1 b.x 2 _INBOX.x]"},
			{"|a.x b.x", "[]", "[_INBOX.x a.x b.x]", "[0 a.x 1 b.x 2 _INBOX.x mine]"},
			{"|a.y", "[b.* q]", "[_INBOX.x a.y]", "[0 a.y 2 _INBOX.x mine]"},
			{"", "[]", "[_INBOX.x a.* b.*]", "[0 a.x 0 a.y 1 b.x 2 _INBOX.x 2 _INBOX.x mine]"},
			{"|b.x", "[a.*]", "[_INBOX.x b.x]", "[1 b.x 2 _INBOX.x mine]"},
			{"|", "[b.* q]", "[_INBOX.x]", "[]"},
		} {
			p := granted("me", row[0])
			same(t, row, slices.Sorted(slices.Values(c.Limit(p))), row[1])
			if g := c.guard.Load(); c.Limit(p) != nil || c.guard.Load() != g {
				t.Errorf("%q: the same grant was applied again", row)
			}
			var listed []string
			for _, s := range c.Subscriptions() {
				listed = append(listed, s.Pattern)
			}
			same(t, row, slices.Sorted(slices.Values(listed)), row[2])
			time.Sleep(time.Second)
			for _, name := range []string{"a.x", "a.y", "b.x", "_INBOX.x"} {
				from.send(name, "")
			}
			from.send(private("_INBOX.x"), "mine")
			time.Sleep(time.Second)
			same(t, row, strings.Fields(strings.Join(c.receive(0), " ")), row[3])
		}
		same(t, "announced under an empty grant", c.announced(), "[P:_INBOX.x] 3")
		same(t, "index entries of each node", fmt.Sprint(n1.subjects.Len(), n2.subjects.Len()), "1 1")
	})
}

// A publisher may be between matching and queueing, so a route that is replaced could deliver twice.
func TestChangedGrantKeepsTheRoutesThatItStillPermits(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		c := limited(t, newNet(t, newGroup(t)).start("n1"), "me", "|a b", "* q")
		before := c.subs["0"].routes
		if c.Limit(granted("me", "|a b c")); !slices.Equal(c.subs["0"].routes[:2], before) {
			t.Error("a route was replaced")
		}
	})
}

func TestQueuedMessagesFollowTheCurrentGrant(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		n := newNet(t, newGroup(t)).start("n1")
		from := connect(t, n)
		for next, want := range map[string]int{"a|r _INBOX.y": 4, "a|": 1, "|": 0} {
			c := limited(t, n, "me", "a|r _INBOX.y", "r", "_INBOX.x", "_INBOX.y")
			for _, name := range []string{"r", private("r"), private("_INBOX.x"), "_INBOX.y"} {
				from.send(name, "")
			}
			<-c.wake
			c.Limit(granted("me", next))
			if got := c.receive(0); len(got) != want || want == 0 && len(c.wake) == 0 {
				t.Errorf("under %q: got %q, want %d, and a wake-up after an empty result", next, got, want)
			}
		}
		limited(t, n, "other", "|a", ">")
		same(t, "a subscription outside its grant responds", from.Publish([]byte("b"), &Msg{Reply: []byte("r")}), "false")
	})
}

func TestReplySubjectOfARequest(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		n := newNet(t, newGroup(t, "_INBOX_topic", "_INBOX.topic")).start("n1")
		connect(t, n, ">")
		limited(t, n, "me", "a|r", "r")
		forged := signedPrefix + strings.Repeat("f", 2*tagBytes) + "."
		for _, row := range [][4]string{ // grant, subscription, reply subject, result
			{"", "a", "x", "x"},
			{"a|", "a", "_INBOX.x", "P:_INBOX.x"},
			{"a|_INBOX.>", "a", "_INBOX.x", "_INBOX.x"},
			{"a|>", "a", private("_INBOX.x"), "P:P:_INBOX.x"},
			{"a|>", "a", "_INBOX_app.x", "_INBOX_app.x"},
			{"a|>", "a", "_INBOX_topic", "denied"},
			{"a|", "a", "_INBOX_app.x", "denied"},
			{">|", "a", "_INBOX.x", "_INBOX.x"},
			{">|", "_INBOX.x", "_INBOX.x", "P:_INBOX.x"},
			{"r|", "a", "r", "r"},
			{"a|r", "a", "r", "P:r"},
			{"a|", "a", "r", "denied"},
			{"a|s", "a", "s", "denied"},
			{"a|", "a", forged + "a", "a"},
			{"a|", "a", forged + "_INBOX.x", "denied"},
			{"_INBOX.>|", "a", forged + forged + "b", "denied"},
			{"", "a", forged, "R:"},
			{"", "a", forged[:len(forged)-1] + "xa", forged[:len(forged)-1] + "xa"},
		} {
			c := limited(t, n, "me", row[0], row[1])
			same(t, row, brief(c.ReplySubject([]byte(row[2]))), row[3])
			c.Close()
		}
		lifted := limited(t, n, "me", "a|", "_INBOX.topic")
		lifted.Limit(nil)
		same(t, "after the grant was revoked", brief(lifted.ReplySubject([]byte("_INBOX.topic"))), "_INBOX.topic")
	})
}

func TestResponderMayAnswerOnlyWhatItWasAsked(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		n := newNet(t, newGroup(t, "topic", "own", "", "%zz.*")).start("n1")
		asker, service, other := connect(t, n), limited(t, n, "service", "own|svc", "svc"), limited(t, n, "other", "|svc")
		for reply, want := range map[string]string{ // as received, then its destination before and at the time limit
			"own": "own own own", private("own"): "P:own P:own P:own", "topic": "R:topic denied denied", "x": "R:x x denied",
			"_INBOX_app": "R:_INBOX_app _INBOX_app _INBOX_app", private("x"): "R:P:x P:x P:x", "%zz.*": "R:%zz.* %zz.* denied",
		} {
			got := asker.ask(service, reply)
			time.Sleep(answerTime - time.Second)
			early := brief(service.Destination(got))
			same(t, reply+" by another principal", brief(other.Destination(got)), "denied")
			same(t, reply+" with a suffix", brief(service.Destination(append(slices.Clone(got), 'x'))), "denied")
			time.Sleep(time.Second)
			same(t, reply, brief(got, nil)+" "+early+" "+brief(service.Destination(got)), want)
		}
		same(t, "an event's reply subject", string(asker.ask(service, "")), "")
		signed := asker.ask(service, "x")
		prolonged := slices.Clone(signed)
		prolonged[len(signedPrefix)] = 'f'
		same(t, "a changed expiry", brief(service.Destination(prolonged)), "denied")
		same(t, "without a grant", brief(asker.Destination(signed)), "x")
		same(t, "to a responder without a grant", string(asker.ask(connect(t, n, "svc"), "x")), "x")
		service.Limit(granted("service", "|"))
		same(t, "under an empty grant", brief(service.Destination(signed)), "denied")
	})
}

func TestFollowerReceivesOnlyEventsWithinItsCurrentGrant(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		g := newGroup(t)
		n := newNet(t, g).start("n1")
		from := connect(t, n)
		for _, row := range [][3]string{ // the grants before and after the first event is read, and all events
			{"", "", "[a r _INBOX.x]"}, {"x|>", "x|>", "[a r]"}, {"x|>", "", "[a r _INBOX.x]"}, {"", "|a", "[a]"}, {"|a", "", "denied"},
		} {
			f, err := n.Follow(t.Context(), []string{"a", "r", "_INBOX.x"}, granted("me", row[0]))
			if err != nil {
				same(t, row, brief(nil, err), row[2])
				continue
			}
			for _, name := range []string{"a", "r", private("r"), "_INBOX.x"} {
				from.send(name, "")
			}
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			var got []string
			for line, err := f.Next(ctx); err == nil; line, err = f.Next(ctx) {
				got = append(got, line.Event.Subject)
				f.Limit(granted("me", row[1]))
			}
			same(t, row, got, row[2])
			cancel()
			f.Close()
		}
	})
}
