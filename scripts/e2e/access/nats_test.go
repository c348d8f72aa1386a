package access

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"floe/scripts/floetest"
)

func TestRequestsWorkWithoutOpeningInboxes(t *testing.T) {
	s := startSite(t)
	asker := s.nats(s.addToken("asker", "--publish", "svc"))
	service := s.nats(s.addToken("service", "--subscribe", "svc", "--role", "publish"))
	spying := s.addToken("spy", "--subscribe", ">", "--subscribe", "_INBOX.>", "--publish", "own")
	spy, accomplice := s.nats(spying), s.nats(spying)
	requests, everything, inboxes := service.subscribe("svc", ""), spy.subscribe(">", ""), spy.subscribe("_INBOX.>", "")
	inbox := strings.TrimRight(asker.NewRespInbox(), "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz")
	answered := make(chan error)
	go func() {
		_, err := asker.Request("svc", nil, floetest.Patience)
		answered <- err
	}()
	request := service.next(requests)

	// The spy has seen the request. Neither of its connections can claim the reply by asking for it too.
	s.nats(s.root).subscribe("own", "") // otherwise they get "no responders"
	stolen, exact := accomplice.subscribe(inbox+"*", ""), accomplice.subscribe(request.Reply, "")
	for _, c := range []natsClient{spy, accomplice} {
		check(t, c.PublishRequest("own", request.Reply[strings.Index(request.Reply, inbox):], nil))
		check(t, c.PublishRequest("own", request.Reply, nil))
		c.flush()
		wantPart(t, "claiming an inbox", fmt.Sprint(c.LastError()), "Permissions Violation for Publish with Reply")
	}
	check(t, request.Respond(nil))
	check(t, <-answered)
	wantText(t, "the spy's messages", fmt.Sprint(spy.received(everything), spy.received(inboxes), accomplice.received(stolen),
		accomplice.received(exact)), "[svc own own] [] [] []")

	service.publish(request.Reply + "x")
	wantPart(t, "answering no request", fmt.Sprint(service.LastError()), "Permissions Violation for Publish to")
	check(t, asker.PublishRequest("svc", "secret", nil))
	asker.flush()
	wantPart(t, "a reply to a forbidden subject", fmt.Sprint(asker.LastError()), `with Reply of "secret"`)
	wantText(t, "requests", fmt.Sprint(service.received(requests)), "[]")
}

func TestAnsweringARequestGrantsNoOtherPublishing(t *testing.T) {
	s := startSite(t)
	s.must(s.root, "create", "alarms")
	team := s.nats(s.addToken("team", "--publish", "own", "--subscribe", "own", "--subscribe", "cmd.>"))
	admin := s.nats(s.root)
	requests, forbidden := team.subscribe("own", ""), admin.subscribe("alarms", "")

	check(t, team.PublishRequest("own", "cmd.open", nil))
	team.flush()
	wantPart(t, "a reply subject that it may only subscribe to", fmt.Sprint(team.LastError()), `with Reply of "cmd.open"`)

	check(t, admin.PublishRequest("own", "alarms", nil))
	check(t, team.next(requests).Respond(nil))
	team.flush()
	wantPart(t, "an answer on a topic", fmt.Sprint(team.LastError()), `Publish to "alarms"`)
	wantText(t, "the topic's messages", fmt.Sprint(admin.received(forbidden)), "[]")
}

// A member that may receive only some subjects of its queue group takes no others away, on any node.
func TestLimitedQueueMemberLosesNoMessages(t *testing.T) {
	t.Parallel()
	c := floetest.StartCluster(t, 2, "--nats=:4222")
	s := &site{Node: c.Nodes[0], t: t}
	s.root = s.addToken("root", "--role", "cluster")
	team := s.addToken("team", "--subscribe", "job.a", "--subscribe", "job.b")
	(&site{Node: c.Nodes[1], t: t}).must(s.root, "topics") // a linearizable read, after which the node has the token
	limited, admin := connectNATS(t, c.Nodes[1], team, nil), s.nats(s.root)
	some, rest := limited.subscribe("job.*", "q"), admin.subscribe("job.secret", "q")
	for range 50 {
		admin.publish("job.secret")
	}
	admin.publish("job.a", "job.b")
	got := []string{limited.next(some).Subject, limited.next(some).Subject}
	wantText(t, "the limited member's messages", strings.Join(got, " "), "job.a job.b")
	if got := admin.received(rest); !slices.Equal(got, slices.Repeat([]string{"job.secret"}, 50)) {
		t.Errorf("the other member got %d of 50 messages", len(got))
	}
}
