package nats

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"floe/fsm"
	"floe/scripts/floetest/memnet"
	"floe/topics/access"
)

// as connects with a token, which it adds if necessary, after setting its grant.
func (n *node) as(name, publish, subscribe string) *client {
	_, _ = n.Commit(fsm.SetToken{Token: fsm.Token{Name: name, Role: fsm.RolePublish, Hash: fsm.HashToken(name)}})
	n.do(fsm.SetGrant{Grant: access.Grant{Who: access.Token(name), Publish: strings.Fields(publish), Subscribe: strings.Fields(subscribe)}})
	return n.connect(`,"headers":true,"no_responders":true,"auth_token":"` + name + `"`)
}

func TestPrivateReplyFollowsItsRequesterToAnotherNode(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c := startCluster(t)
		asker, service, spy := c.n1.as("asker", "svc", ""), c.n2.as("service", "", "svc"), c.n2.as("spy", "own", "own")
		service.talk("SUB svc 1|PING|", "PONG|")
		spy.talk("SUB _INBOX.a.* 1|SUB > 2|PING|", "PONG|")
		asker.talk("SUB _INBOX.a.* 1|PUB svc _INBOX.a.1 0||UNSUB 1|PING|", "PONG|")
		reply, _, _ := service.message()
		answer := "PUB " + reply + " 0||PING|"
		service.talk(answer, "PONG|")
		if n := c.n2.server.config.Native.UnclaimedReplies(); n != 1 {
			t.Errorf("%d replies were counted as unclaimed, want 1", n)
		}
		moved := c.n3.as("asker", "svc", "")
		moved.talk("SUB _INBOX.a.* 1|PING|", "PONG|")
		for _, change := range []fsm.Op{fsm.Barrier{}, fsm.DropGrant{Who: "token:asker"}} {
			c.n1.do(change)
			time.Sleep(time.Second)
			service.talk(answer, "PONG|")
			moved.talk("", "MSG _INBOX.a.1 1 0||")
		}
		spy.talk(answer, "-ERR 'Permissions Violation for Publish to")
		service.talk("PUB "+reply+"2 0||", "-ERR 'Permissions Violation for Publish to")
	})
}

func TestRequestCannotMakeAResponderPublishOutsideTheGrant(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		n := start(t, 0)
		team, door := n.as("team", "svc _INBOX.>", "cmd.>"), n.as("door", ">", "svc cmd.>")
		door.talk("SUB svc 1|SUB cmd.> 2|PING|", "PONG|")
		team.talk("SUB cmd.open 1|PUB svc cmd.open 0||", "")
		reply, _, _ := door.message()
		door.talk("PUB "+reply+" 0||PING|", "PONG|")
		team.talk("", "MSG cmd.open 1 0||")
		for depth := range 3 {
			forged := strings.Repeat("_INBOX._R"+strings.Repeat("f", 32)+".", depth) + "cmd.close"
			team.talk("PUB svc "+forged+" 0||", `-ERR 'Permissions Violation for Publish with Reply of "`+forged+`"'|`)
		}
	})
}

func TestAnswerOutsideInboxesAndGrantExpires(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		n := start(t, 0)
		asker, service := n.as("asker", ">", ">"), n.as("service", "", "svc")
		service.talk("SUB svc 1|PING|", "PONG|")
		asker.talk("PUB svc done 0||PUB svc _INBOX_app.1 0||", "")
		plain, _, _ := service.message()
		inbox, _, _ := service.message()
		answers := "PUB " + inbox + " 0||PUB " + plain + " 0||PING|"
		time.Sleep(119 * time.Second)
		n.as("service", "", "svc").talk(answers, "PONG|")
		time.Sleep(time.Second)
		n.as("service", "", "svc").talk(answers, `-ERR 'Permissions Violation for Publish to "done"'|PONG|`)
		n.as("service", "", "").talk(answers, `-ERR 'Permissions Violation for Publish to "_INBOX_app.1"'|`)
	})
}

func TestOtherNodesKnowOnlyThePermittedPartOfAPattern(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c := startCluster(t)
		a, b := c.n1.as("a", ">", ""), c.n2.as("b", "", "b.> *.x")
		b.talk("SUB > 1|SUB b.q w 2|PING|", "PONG|")
		a.talk("PUB b.x 0||PUB b.y 0||", "")
		b.talk("", "MSG b.x 1 0||MSG b.y 1 0||")
		a.talk("SUB _INBOX.a 1|PUB a.y _INBOX.a 0||", "HMSG _INBOX.a 1 35 35|NATS/1.0 503|Nats-Subject: a.y|||")
		c.n2.as("b", "", "a.>")
		b.talk("", `-ERR 'Permissions Violation for Subscription to b.q w: suspended until a grant permits it'|`)
		time.Sleep(time.Second)
		a.talk("PUB a.y 0||PUB b.y _INBOX.a 0||", "HMSG _INBOX.a 1 35 35|NATS/1.0 503|")
		b.talk("", "MSG a.y 1 0||")
	})
}

func TestLiveNodeWhoseEventsDoNotArriveIsAProblem(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c := startCluster(t)
		c.n3Frozen.Store(true)
		c.n1.connect("").talk("SUB a 1|", "")
		for i, step := range []struct{ frozen, down, reported bool }{{true, false, true}, {true, true, false}, {true, false, true}, {}} {
			c.n3Frozen.Store(step.frozen)
			c.n3Down.Store(step.down)
			time.Sleep(10 * time.Second)
			if p := c.n1.server.config.Native.Problems(); strings.Contains(fmt.Sprint(p), "node n3") != step.reported {
				t.Errorf("step %d: %q", i, p)
			}
		}
	})
}

func TestEqualMessagesInOneWriteAreTreatedAlike(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		const count = 200
		n := start(t, 0)
		asker, service := n.as("asker", "svc", ""), n.as("service", "events", "svc")
		service.talk("SUB svc 1|PING|", "PONG|")
		asker.talk("SUB _INBOX.a 1|"+strings.Repeat("PUB svc _INBOX.a 1|q|", count)+"PING|", "PONG|")
		reply, _, _ := service.message()
		service.talk("", strings.Repeat("MSG svc 1 "+reply+" 1|q|", count-1))

		service.talk(strings.Repeat("PUB "+reply+" 1|a|", count)+"PING|", "PONG|")
		asker.talk("", strings.Repeat("MSG _INBOX.a 1 1|a|", count))

		denial := violation("Publish with Reply of", "secret")
		asker.talk(strings.Repeat("PUB svc secret 0||", 3)+"PING|", strings.Repeat(denial, 3)+"PONG|")
		service.talk("PING|", "PONG|")
	})
}

func TestLongestReplySubjectCanBeAnswered(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		n := start(t, 0)
		asker, service := n.as("asker", "s", ""), n.as("service", "", "s")
		service.talk("SUB s 1|PING|", "PONG|")
		inbox := "_INBOX.a." + strings.Repeat("x", maxLine-len("s _INBOX.a. 0"))
		asker.talk("SUB _INBOX.a.* 1|PUB s "+inbox+" 0||PING|", "PONG|")
		reply, _, _ := service.message()
		service.talk("HPUB "+reply+" 12 12|NATS/1.0|||PING|", "PONG|")
		asker.talk("", "HMSG "+inbox+" 1 12 12|NATS/1.0|||")

		n.as("service", "s", "s").talk("PUB s "+reply+" 0||PING|", "PONG|") // it passes the request on
		service.talk("", "MSG s 1 "+reply+" 0||")
		asker.talk("PUB s "+taggedReply+strings.Repeat("x", maxLine+tagRoom/2)+" 0||", errLine.line()+"$")
	})
}
