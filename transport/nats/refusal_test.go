package nats

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"floe/cluster/finding"
	"floe/fsm"
	"floe/scripts/floetest/memnet"
	"floe/scripts/floetest/virtual"
	"floe/topics/access"
	"floe/topics/brief"
)

const refusedWorker = `-ERR 'Permissions Violation for Subscription to "orders" using queue "w": ` + workerNeedsRole + "'|"

func noticeOfRole(subscription string) string {
	return "-ERR 'Permissions Violation for Subscription to " + subscription + ": " + workerNeedsRole + "'|"
}

// startWithRoles returns a node with the durable group "w" of the topic "orders", and tokens that are named after their roles.
func startWithRoles(t *testing.T) *durableNode {
	n := startDurable(t, 1<<20)
	n.declare(fsm.Policy{Pattern: "orders", Durable: true})
	for _, role := range []fsm.Role{fsm.RoleCluster, fsm.RolePublish, fsm.RoleRead} {
		n.do(fsm.SetToken{Token: fsm.Token{Name: string(role), Role: role, Hash: fsm.HashToken(string(role))}})
	}
	return n
}

func (n *node) withRole(role fsm.Role) *client {
	return n.connect(`,"name":"app","auth_token":"` + string(role) + `"`)
}

func (n *node) grantReader(patterns ...string) {
	n.do(fsm.SetGrant{Grant: access.Grant{Who: access.Token("read"), Subscribe: patterns}})
}

// wantFinding checks that the status has one line, with that code and those parts.
func (n *node) wantFinding(code finding.Code, parts ...string) {
	n.t.Helper()
	virtual.Wait()
	found := n.server.Findings()
	if len(found) != 1 || found[0].Code != code {
		n.t.Fatalf("findings = %v, want one with the code %s", found, code)
	}
	for _, part := range parts {
		if !strings.Contains(found[0].Text, part) {
			n.t.Errorf("the finding %q lacks %q", found[0].Text, part)
		}
	}
}

func (n *node) wantNoFinding() {
	n.t.Helper()
	virtual.Wait()
	if found := n.server.Findings(); len(found) > 0 {
		n.t.Errorf("findings = %v, want none", found)
	}
}

func TestRefusedWorkerIsAProblemUntilItsGroupHasAnother(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		n := startWithRoles(t)
		reader := n.withRole(fsm.RoleRead)
		reader.talk("SUB orders w 1|PING|", refusedWorker+"PONG|")
		n.withRole(fsm.RolePublish).talk("PUB orders 1|x|PING|", "PONG|")
		reader.expectSilence()
		n.wantFinding(finding.DeliveryStuck, `n1/nats-1 ("app" at `, `queue group "w" of topic "orders"`,
			"token:read has the role read", "floe token add NAME --role publish")

		worker := n.withRole(fsm.RolePublish)
		worker.talk("SUB orders w 1|", "")
		if _, payload, _ := worker.message(); string(payload) != "x" {
			t.Errorf("the worker got %q, want the event", payload)
		}
		n.wantFinding(finding.Denied, "n1/nats-1", "other workers get the events")
	})
}

func TestReportOfARefusedWorkerEndsWithItsCause(t *testing.T) {
	for name, end := range map[string]func(*durableNode, *client){
		"UNSUB":        func(_ *durableNode, c *client) { c.talk("UNSUB 1|PING|", "PONG|") },
		"disconnect":   func(_ *durableNode, c *client) { c.Close() },
		"group remove": func(n *durableNode, _ *client) { n.do(fsm.DropGroup{Topic: "orders", Name: "w"}) },
	} {
		for pattern, response := range map[string]string{"orders": refusedWorker, ">": noticeOfRole("> w")} {
			t.Run(name+" "+pattern, func(t *testing.T) {
				memnet.Test(t, func(t *testing.T) {
					n := startWithRoles(t)
					reader := n.withRole(fsm.RoleRead)
					reader.talk("SUB "+pattern+" w 1|PING|", response+"PONG|")
					n.wantFinding(finding.DeliveryStuck)
					end(n, reader)
					if name == "group remove" && pattern == "orders" { // the SUB has failed, so it does not resume
						n.wantFinding(finding.Denied, "must subscribe again")
						reader.talk("SUB orders w 1|PING|", "PONG|")
					}
					n.wantNoFinding()
				})
			})
		}
	}
}

func TestReaderIsToldAgainWhenItSubscribesAgain(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		reader := startWithRoles(t).withRole(fsm.RoleRead)
		for range 2 {
			reader.talk("SUB > w 1|PING|", noticeOfRole("> w")+"PONG|")
			reader.talk("SUB > w 2|UNSUB 1|UNSUB 2|PING|", "PONG|")
		}
	})
}

func TestReaderKeepsPlainGroupsAndSubscriptions(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		n := startWithRoles(t)
		reader, publisher := n.withRole(fsm.RoleRead), n.withRole(fsm.RolePublish)
		reader.talk("SUB orders other 1|SUB plain w 2|SUB plain.> w 3|SUB news 4|PING|", "PONG|")
		publisher.talk("PUB plain 1|x|PUB orders 1|y|PING|", "PONG|")
		reader.talk("", "MSG plain 2 1|x|MSG orders 1 1|y|")
		n.wantNoFinding()
	})
}

func TestNamesakeGroupOnAPatternIsToldOnceAndGetsOtherTopics(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		n := startWithRoles(t)
		reader := n.withRole(fsm.RoleRead)
		time.Sleep(2 * groupCheckInterval)
		reader.talk("SUB > w 1|PING|", noticeOfRole("> w")+"PONG|")
		n.do(fsm.CreateTopic{Name: "news"})
		n.withRole(fsm.RolePublish).talk("PUB orders 1|x|PUB news 1|y|PING|", "PONG|")
		reader.talk("", "MSG news 1 1|y|")
		reader.expectSilence()
	})
}

func TestMemberFromBeforeTheGroupIsToldAndResumesAfterIt(t *testing.T) {
	for _, pattern := range []string{"jobs.a", "jobs.*"} {
		t.Run(pattern, func(t *testing.T) {
			memnet.Test(t, func(t *testing.T) {
				n := startWithRoles(t)
				reader, publisher := n.withRole(fsm.RoleRead), n.withRole(fsm.RolePublish)
				reader.talk("SUB "+pattern+" w 1|PING|", "PONG|")
				n.wantNoFinding()

				n.declare(fsm.Policy{Pattern: "jobs.a", Durable: true})
				publisher.talk("PUB jobs.a 1|x|PING|", "PONG|")
				reader.talk("", noticeOfRole(pattern+" w"))
				reader.expectSilence()
				n.wantFinding(finding.DeliveryStuck, `topic "jobs.a"`)

				n.do(fsm.DropGroup{Topic: "jobs.a", Name: "w"})
				publisher.talk("PUB jobs.a 1|y|PING|", "PONG|")
				reader.talk("", "MSG jobs.a 1 1|y|")
				n.wantNoFinding()
			})
		})
	}
}

func TestReaderLearnsOfAGroupOnlyWithinItsGrant(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		n := startWithRoles(t)
		n.grantReader("news")
		reader := n.withRole(fsm.RoleRead)
		reader.talk("SUB > w 1|PING|", "PONG|")
		n.wantNoFinding()
		reader.talk("SUB orders w 2|UNSUB 2|", `-ERR 'Permissions Violation for Subscription to "orders" using queue "w"'|`)

		time.Sleep(2 * groupCheckInterval)
		n.grantReader("news", "orders")
		reader.talk("", noticeOfRole("> w"))
	})
}

func TestReaderCannotAnswerAWorkersEvent(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		n := startWithRoles(t)
		worker := n.withRole(fsm.RolePublish)
		worker.talk("SUB orders w 1|PUB orders 1|x|", "")
		reply, _, _ := worker.message()

		n.withRole(fsm.RoleRead).talk("PUB "+reply+" 4|+ACK|PING|", roleViolation(reply)+"PONG|")
		if _, acknowledged := n.counts("orders"); acknowledged != 0 {
			t.Error("the reader has acknowledged the event")
		}
	})
}

func TestSuspendedSubscriptionIsReportedUntilItsGrantReturns(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		n := startWithRoles(t)
		n.withRole(fsm.RoleRead).talk("SUB news 1|SUB > 2|SUB _INBOX.a.* 3|PING|", "PONG|")
		n.grantReader("other")
		n.wantFinding(finding.Denied, "n1/nats-1", `"news" is suspended`, "floe access grant token:read --subscribe")
		n.grantReader("news")
		n.wantNoFinding()
	})
}

// A client that reconnects repeats its suspended subscriptions.
func TestRefusedSubscriptionIsReportedUntilItsClientActs(t *testing.T) {
	for name, end := range map[string]func(*client){
		"SUB":        func(c *client) { c.talk("SUB news q 2|PING|", "PONG|") },
		"UNSUB":      func(c *client) { c.talk("UNSUB 1|PING|", "PONG|") },
		"disconnect": func(c *client) { c.Close() },
	} {
		memnet.Run(t, name, func(t *testing.T) {
			n := startWithRoles(t)
			n.grantReader("other")
			reader := n.withRole(fsm.RoleRead)
			reader.talk("SUB news q 1|", `-ERR 'Permissions Violation for Subscription to "news" using queue "q"'|`)
			n.wantFinding(finding.Denied, `"news" in queue group "q" was refused`, "lacks the permission", "subscribe again")

			n.grantReader("news", "other")
			reader.talk("SUB other 7|UNSUB 7|PING|", "PONG|")
			n.wantFinding(finding.Denied, "NATS client n1/nats-1", `"news" in queue group "q"`, "permitted now", "must subscribe again")

			end(reader)
			n.wantNoFinding()
		})
	}
}

func TestRepeatedSubscriptionIsSuspendedByTheNextWithdrawal(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		n := startWithRoles(t)
		n.grantReader("other")
		reader := n.withRole(fsm.RoleRead)
		reader.talk("SUB news 1|", violation("Subscription to", "news"))
		n.grantReader("news")
		reader.talk("SUB news 2|PING|", "PONG|")

		n.grantReader("other")
		n.wantFinding(finding.Denied, `"news" is suspended`)
	})
}

func TestFindingsStayShortForManyClientsAndSubscriptions(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		n := startWithRoles(t)
		for range 50 {
			n.withRole(fsm.RoleRead).talk("SUB orders w 1|", refusedWorker)
		}
		n.wantFinding(finding.DeliveryStuck, "n1/nats-3 ", "and 47 more")

		n.grantReader("orders")
		reader := n.withRole(fsm.RoleRead)
		for i := range 2 * maxRefused {
			reader.talk(fmt.Sprintf("SUB s%d %[1]d|", i), violation("Subscription to", fmt.Sprint("s", i)))
		}
		warnings := n.server.Findings().Warnings()
		want := fmt.Sprint(maxRefused-brief.Usual, " more NATS subscriptions lack a grant")
		if len(warnings) != brief.Usual+1 || warnings[brief.Usual] != want {
			t.Errorf("warnings = %q, want %d and %q", warnings, brief.Usual, want)
		}
	})
}

func TestReaderIsToldOnceOfEachWithheldGroupAndOfNoOther(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		n := startWithRoles(t)
		reader := n.withRole(fsm.RoleRead)
		reader.talk("SUB jobs.* w 1|SUB jobs.* w 2|SUB plain w 3|PING|", "PONG|")

		n.declare(fsm.Policy{Pattern: "jobs.a", Durable: true})
		time.Sleep(2 * groupCheckInterval)
		reader.talk("PING|", noticeOfRole("jobs.* w")+"PONG|")
		n.wantFinding(finding.DeliveryStuck, `of topic "jobs.a", because`, "so the events wait")
		if got := n.server.Findings()[0].Topic; got != "jobs.a" {
			t.Errorf("the finding has the topic %q", got)
		}

		n.declare(fsm.Policy{Pattern: "jobs.b", Durable: true})
		time.Sleep(2 * groupCheckInterval)
		reader.talk("PING|", "PONG|")
		n.wantFinding(finding.DeliveryStuck, "and 1 more")
		if got := n.server.Findings()[0].Topic; got != "" {
			t.Errorf("a finding about two topics has the topic %q", got)
		}
	})
}

func TestAdviceForARefusedWorkerFitsItsCredentials(t *testing.T) {
	for principal, want := range map[string]string{"cert:a": "floe cert client", "token:a": "floe token add"} {
		got := restriction{principal: principal}.workerFinding(finding.Denied, "client", []string{"orders"})
		if !strings.Contains(got.Text, want) {
			t.Errorf("%s: %q lacks %q", principal, got.Text, want)
		}
	}
}

func TestFindingNamesTheGrantOfAClientWithoutCredentials(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		n := startDurable(t, 1<<20)
		n.do(fsm.SetGrant{Grant: access.Grant{Who: "127.0.0.0/8", Subscribe: []string{"other"}}})
		n.connect("").talk("SUB news 1|", violation("Subscription to", "news"))
		n.wantFinding(finding.Denied, "floe access grant 127.0.0.0/8 --subscribe")
	})
}
