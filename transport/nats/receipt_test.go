package nats

import (
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"floe/fsm"
	"floe/scripts/floetest/memnet"
	"floe/topics"
	"floe/topics/access"
	"floe/transport/delivery"
)

const withNoResponders = `,"headers":true,"no_responders":true`

func withReceipts(pattern string) fsm.Policy {
	return fsm.Policy{Pattern: pattern, Durable: true, Receipts: true}
}

// requester returns a client whose subscription 1 receives on "_INBOX.p.*".
func (n *durableNode) requester(options string) *client {
	c := n.connect(withNoResponders + options)
	c.talk("SUB _INBOX.p.* 1|PING|", "PONG|")
	return c
}

// observer returns a plain subscriber to a pattern.
func (n *durableNode) observer(pattern string) *client {
	c := n.connect("")
	c.talk("SUB "+pattern+" 1|PING|", "PONG|")
	return c
}

// request, receiptFor and noResponders return the messages of a requester's request with the given number.
func request(subject string, number int) string {
	return fmt.Sprintf("PUB %s _INBOX.p.%d 1|x|", subject, number)
}

func receiptFor(subject string, number int) string {
	payload := fmt.Sprintf(`{"stream":%q,"seq":0}`, subject)
	return fmt.Sprintf("MSG _INBOX.p.%d 1 %d|%s|", number, len(payload), payload)
}

func noResponders(subject string, number int) string {
	return fmt.Sprintf("HMSG _INBOX.p.%d 1 %d %[2]d|NATS/1.0 503|Nats-Subject: %s|||", number, 32+len(subject), subject)
}

func iceSubscriber(topic string) fsm.Op {
	return fsm.Subscribe{Topic: topic, Subscription: topics.Subscription{Identity: topics.Identity{Name: "s"}}}
}

func TestRequestGetsAReceiptOnlyIfItReachesADurableReceiver(t *testing.T) {
	durableTarget := fsm.SetPolicy{Policy: fsm.Policy{Pattern: "b", Durable: true}}
	groupOfTarget := fsm.AddGroup{Topic: "b", Name: "w"}
	for name, c := range map[string]struct {
		ops    []fsm.Op
		stored bool
	}{
		"a group":                   {[]fsm.Op{fsm.AddGroup{Topic: "a", Name: "w"}}, true},
		"an Ice subscriber":         {[]fsm.Op{iceSubscriber("a")}, true},
		"a link that is down":       {[]fsm.Op{fsm.Link{From: "a", Remote: &topics.Remote{Identity: topics.Identity{Name: "far"}}}}, true},
		"a local link to a group":   {[]fsm.Op{durableTarget, groupOfTarget, fsm.Link{From: "a", To: "b", Cost: 5}}, true},
		"no receiver":               {nil, false},
		"a link for lower costs":    {[]fsm.Op{durableTarget, groupOfTarget, fsm.Link{From: "a", To: "b", Cost: 4}}, false},
		"a target without any":      {[]fsm.Op{durableTarget, fsm.Link{From: "a", To: "b"}}, false},
		"a target without a policy": {[]fsm.Op{iceSubscriber("b"), fsm.Link{From: "a", To: "b"}}, false},
	} {
		t.Run(name, func(t *testing.T) {
			memnet.Test(t, func(t *testing.T) {
				n := startDurable(t, 1<<20)
				n.do(fsm.Batch{Ops: []fsm.Op{fsm.CreateTopic{Name: "a"}, fsm.CreateTopic{Name: "b"}, fsm.SetPolicy{Policy: withReceipts("a")}}})
				for _, op := range c.ops {
					n.do(op)
				}
				observer := n.observer("a")
				response, observed := noResponders("a", 1), ""
				if c.stored {
					response, observed = receiptFor("a", 1), "MSG a 1 1|x|"
				}
				n.requester("").talk("HPUB a _INBOX.p.1 21 22|NATS/1.0|cost: 5||x|PING|", response+"PONG|")
				observer.talk("PING|", observed+"PONG|")
				if offered, _ := n.counts("b"); offered > 0 && !c.stored {
					t.Error("the link's target got the refused event")
				}
			})
		})
	}
}

func TestReceiverOfAnEndedPolicyEarnsNoReceipt(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		n := startDurable(t, 1<<20)
		n.do(fsm.Batch{Ops: []fsm.Op{
			fsm.CreateTopic{Name: "a"}, fsm.SetPolicy{Policy: withReceipts("a")},
			fsm.CreateTopic{Name: "b"}, fsm.SetPolicy{Policy: fsm.Policy{Pattern: "b", Durable: true}},
			iceSubscriber("b"), fsm.Link{From: "a", To: "b"},
		}})
		c := n.requester("")
		c.talk(request("a", 1), receiptFor("a", 1))
		n.do(fsm.DropPolicy{Pattern: "b"}) // its subscriber stays durable for the first event
		c.talk(request("a", 2), noResponders("a", 2))
	})
}

func TestReceiptsLeaveOtherMessagesAlone(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		n := startDurable(t, 1<<20)
		n.declare(withReceipts("with.a"))
		n.do(fsm.SetPolicy{Policy: withReceipts("with.>")})
		n.declare(fsm.Policy{Pattern: "without", Durable: true})
		n.do(fsm.Link{From: "without", To: "with.a"})
		n.do(fsm.CreateTopic{Name: "with.unread"})
		c, service := n.requester(""), n.observer(">")

		c.talk(request("without", 1)+"PING|", "PONG|") // the policy of the link's target does not count
		service.talk("", "MSG without 1 _INBOX.p.1 1|x|MSG with.a 1 _INBOX.p.1 1|x|")
		c.talk(request("with.no-topic", 2)+"PING|", "PONG|")
		service.talk("", "MSG with.no-topic 1 _INBOX.p.2 1|x|")
		c.talk("PUB with.unread 1|x|PUB with.a 1|x|PING|", "PONG|")
		service.talk("", "MSG with.unread 1 1|x|MSG with.a 1 1|x|")

		n.do(fsm.SetPolicy{Policy: withReceipts("without")})
		c.talk(request("without", 3), receiptFor("without", 3))
		n.do(fsm.SetPolicy{Policy: fsm.Policy{Pattern: "without", Durable: true}})
		c.talk(request("without", 4)+"PING|", "PONG|")
	})
}

func TestReceiptReachesEachKindOfClient(t *testing.T) {
	for name, c := range map[string]struct{ options, send, want string }{
		"verbose":           {`,"verbose":true`, "SUB _INBOX.p.* 1|" + request("a", 1), "+OK|+OK|+OK|" + receiptFor("a", 1)},
		"no echo":           {`,"echo":false`, "SUB _INBOX.p.* 1|" + request("a", 1), receiptFor("a", 1)},
		"old request style": {"", "SUB _INBOX.p.1 1|UNSUB 1 1|" + request("a", 1), receiptFor("a", 1)},
		"other patterns":    {`,"echo":false`, "SUB > 2|SUB _INBOX.p.* 1|SUB *.*.* 3|" + request("a", 1), receiptFor("a", 1)},
		"several topics": {"", "SUB _INBOX.p.* 1|" + request("a", 1) + request("a", 2) + request(`b"`, 3) + "PING|",
			receiptFor("a", 1) + receiptFor("a", 2) + receiptFor(`b"`, 3) + "PONG|"},
		"a refusal without no_responders": {"", "SUB _INBOX.p.* 1|" + request("unread", 1) + "PING|", "PONG|"},
	} {
		t.Run(name, func(t *testing.T) {
			memnet.Test(t, func(t *testing.T) {
				n := startDurable(t, 1<<20)
				n.declare(withReceipts("a"))
				n.do(fsm.SetPolicy{Policy: withReceipts("*")})
				n.do(fsm.Batch{Ops: []fsm.Op{fsm.CreateTopic{Name: "unread"}, fsm.CreateTopic{Name: `b"`}, iceSubscriber(`b"`)}})
				n.dial().talk(`CONNECT {"verbose":false`+c.options+"}|"+c.send, c.want)
			})
		})
	}
}

func TestDeniedRequestHarmsNoOtherReceipt(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		n := startDurable(t, 1<<20)
		n.declare(withReceipts("a"))
		n.declare(withReceipts("denied"))
		n.do(fsm.SetToken{Token: fsm.Token{Name: "p", Role: fsm.RolePublish, Hash: fsm.HashToken("p")}})
		n.do(fsm.SetGrant{Grant: access.Grant{Who: access.Token("p"), Publish: []string{"a"}}})
		c := n.requester(`,"auth_token":"p"`)
		c.talk(request("denied", 1)+request("a", 2), violation("Publish to", "denied")+receiptFor("a", 2))
		if offered, _ := n.counts("denied"); offered != 0 {
			t.Error("the denied event is stored")
		}
	})
}

func TestRefusedRequestGetsNoRespondersAndKeepsItsConnection(t *testing.T) {
	for name, spoolBytes := range map[string]int64{"a full spool": 256 << 10, "too large for a subscriber": 64 << 20} {
		t.Run(name, func(t *testing.T) {
			memnet.Test(t, func(t *testing.T) {
				n := startDurable(t, spoolBytes)
				n.declare(withReceipts("a"))
				size := 300_000
				if size < int(spoolBytes) { // only its own limit refuses the event, although it is not durable
					n.do(fsm.Batch{Ops: []fsm.Op{fsm.CreateTopic{Name: "b"}, iceSubscriber("b"), fsm.Link{From: "a", To: "b"}}})
					size = 600_000
				}
				c, observer := n.requester(""), n.observer("a")
				c.talk(publishOfSize("a _INBOX.p.1", size)+request("a", 2)+"PING|", noResponders("a", 1)+receiptFor("a", 2)+"PONG|")
				observer.talk("PING|", "MSG a 1 1|x|PONG|")
			})
		})
	}
}

func TestBacklogOfAFullSpoolEqualsTheReceipts(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		const requests = 600
		n := startDurable(t, 256<<10)
		n.declare(withReceipts("a"))
		c := n.requester("")
		c.talk(strings.Repeat(publishOfSize("a _INBOX.p.1", 1000), requests), "")
		receipts := uint64(0)
		for range requests {
			_, payload, ok := c.message()
			if !ok {
				t.Fatal("the connection has ended")
			}
			if payload[0] == '{' {
				receipts++
			}
		}
		if offered, _ := n.counts("a"); offered != receipts || receipts == 0 || receipts == requests {
			t.Errorf("%d receipts for %d requests, and a backlog of %d", receipts, requests, offered)
		}
	})
}

func TestFailedSyncClosesTheConnectionWithoutAReceipt(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		n := startDurable(t, 1<<20)
		n.declare(withReceipts("a"))
		n.declare(withReceipts("b"))
		c := n.requester("")
		c.talk(request("a", 1), receiptFor("a", 1))
		repair := n.breakSpool("b")
		c.talk(request("b", 2), "-ERR '"+refusalPrefix+delivery.ErrNotSynced.Error())
		if rest, _ := io.ReadAll(c.r); strings.Contains(string(rest), "MSG") {
			t.Errorf("the error is followed by %q", rest)
		}
		c = n.requester("")
		c.talk(request("b", 3), noResponders("b", 3))
		repair()
		time.Sleep(10 * time.Second)
		c.talk(request("b", 4), receiptFor("b", 4))
	})
}

func TestRemovedNodeSendsNoReceipt(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		n := startDurable(t, 1<<20)
		n.declare(withReceipts("a"))
		c := n.requester("")
		n.removed.Store(true)
		c.talk(request("a", 1), "$")
	})
}

func TestQueueLimitsDropNoReceiptAndNoRefusal(t *testing.T) {
	for subject, response := range map[string]func(string, int) string{"a": receiptFor, "unread": noResponders} {
		t.Run(subject, func(t *testing.T) {
			memnet.Test(t, func(t *testing.T) {
				n := startDurable(t, 1<<20)
				n.declare(withReceipts("a"))
				n.do(fsm.Batch{Ops: []fsm.Op{fsm.CreateTopic{Name: "unread"}, fsm.SetPolicy{Policy: withReceipts("unread")}}})
				n.native.SetQueue(10, 0)
				n.requester("").talk(strings.Repeat(request(subject, 1), 1000), strings.Repeat(response(subject, 1), 1000))
			})
		})
	}
}

func TestOnlyAPublisherIsSentAwayFromABadDisk(t *testing.T) {
	for name, c := range map[string]struct {
		before               string
		young, alone, unread bool // unread: the topic has no receiver
		othersAreFull        bool
		holdsJob, closed     bool
	}{
		"a publisher":        {closed: true},
		"a new connection":   {young: true},
		"no other node":      {alone: true},
		"all disks are full": {othersAreFull: true},
		"another refusal":    {unread: true},
		"a subscriber":       {before: "SUB news 2|"},
		"an inbox observer":  {before: "SUB _INBOX.*.x 2|"},
		"a draining worker":  {before: "SUB a w 2|UNSUB 2 1|", holdsJob: true},
	} {
		memnet.Run(t, name, func(t *testing.T) {
			n := startDurable(t, 1<<20)
			n.othersAreFull.Store(c.othersAreFull)
			n.declare(withReceipts("a"))
			n.declare(withReceipts("b"))
			n.do(fsm.Batch{Ops: []fsm.Op{fsm.CreateTopic{Name: "unread"}, fsm.SetPolicy{Policy: withReceipts("unread")}}})
			if !c.alone {
				n.do(fsm.SetMember{Member: fsm.Member{ID: "n2", Supports: fsm.ProgramVersion, Addresses: map[string][]string{Listener: {"n2:4222"}}}})
			}
			client := n.requester("")
			client.talk(c.before+"PING|", "PONG|")
			n.requester("").talk(request("a", 1), receiptFor("a", 1))
			if c.holdsJob {
				client.message()
			}
			n.breakSpool("b")
			n.requester("").talk(request("b", 2), "-ERR '"+refusalPrefix+delivery.ErrNotSynced.Error())
			time.Sleep(moveAfter)
			if c.young {
				client = n.requester("")
			}
			topic := "b"
			if c.unread {
				topic = "unread"
			}
			client.talk(request(topic, 3), noResponders(topic, 3))
			if c.closed {
				client.talk("", "$")
				return
			}
			time.Sleep(moveAfter) // the refusal has no later effect either
			client.talk("PING|", "PONG|")
			client.talk("PING|", "PONG|")
		})
	}
}
