package access

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/floetest/needs"
	"floe/scripts/peers"
)

// natsUsers has each user's patterns for publishing and for subscribing, on both servers.
var natsUsers = map[string][2]string{
	"all":     {">", ">"},
	"listed":  {"a.> _INBOX.>", "a.> _INBOX.>"},
	"private": {"a.>", "a.>"},
	"prefix":  {"a.>", "a.> _INBOX_app.>"},
	"replies": {"a.>", "a.> replies.>"},
	"service": {"a.>", "a.>"},
}

// TestExchangesWorkAsOnNATSServer runs the same exchanges on floe and on nats-server. There, every user may answer
// requests, and the user "private" needs a pattern for its inboxes.
func TestExchangesWorkAsOnNATSServer(t *testing.T) {
	needs.Heavy(t) // it compiles nats-server
	s, reference := startSite(t), floetest.NewIP(t)
	tokens, config := map[string]string{}, ""
	for name, patterns := range natsUsers {
		var flags []string
		for i, flag := range []string{"--publish=", "--subscribe="} {
			for _, pattern := range strings.Fields(patterns[i]) {
				flags = append(flags, flag+pattern)
			}
		}
		if tokens[name] = s.addToken(name, flags...).token; name == "private" {
			patterns[1] += " _INBOX.>"
		}
		config += fmt.Sprintf("{user: %q, password: %q, permissions: {publish: [%s], subscribe: [%s], allow_responses: true}}\n", name, tokens[name],
			strings.ReplaceAll(strconv.Quote(patterns[0]), " ", `","`), strings.ReplaceAll(strconv.Quote(patterns[1]), " ", `","`))
	}
	peers.NATSServer(t, reference, "--config", harness.TempFile(t, "authorization {users: [\n"+config+"]}\n"))
	for server, ip := range map[string]string{"floe": s.IP, "nats-server": reference} {
		for user, inbox := range map[string]string{"all": "_INBOX.x", "listed": "_INBOX.x", "private": "_INBOX.x", "prefix": "_INBOX_app.x", "replies": "replies.x"} {
			t.Run(server+"/"+user, func(t *testing.T) {
				exchange(t, user, inbox+user, func(user string) natsClient {
					var conn *nats.Conn
					floetest.Eventually(t, floetest.Patience, func() (err error) {
						conn, err = nats.Connect(ip, nats.UserInfo(user, tokens[user]), nats.PermissionErrOnSubscribe(true), nats.SyncQueueLen(1<<17),
							nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {}))
						return err
					})
					t.Cleanup(conn.Close)
					return natsClient{conn, t}
				})
			})
		}
	}
}

func exchange(t *testing.T, user, inbox string, connect func(user string) natsClient) {
	listsInboxes, responder, outstanding := user == "all" || user == "listed", "service", 100
	if listsInboxes {
		responder = user
	}
	if needs.Soaking("long") || user == "listed" {
		outstanding = 100_000
	}
	asker, router, service := connect(user), connect(responder), connect(responder)
	replies, routed, requests := asker.subscribe(inbox+".*", ""), router.subscribe("a.router", ""), service.subscribe("a.service", "")

	// One request waits at a router while many others are outstanding.
	check(t, asker.PublishRequest("a.router", inbox+".slow", nil))
	for i := range outstanding {
		check(t, asker.PublishRequest("a.service", fmt.Sprint(inbox, ".", i), nil))
	}
	asker.flush()
	service.flush()
	for range outstanding {
		check(t, service.next(requests).Respond(nil))
	}
	for i := range outstanding {
		wantText(t, "reply", asker.next(replies).Subject, fmt.Sprint(inbox, ".", i))
	}

	// The router passes it on after the requester has reconnected, while the old connection lingers.
	again := connect(user)
	replies = again.subscribe(inbox+".*", "")
	check(t, router.PublishRequest("a.service", router.next(routed).Reply, nil))
	check(t, service.next(requests).Respond(nil))
	wantText(t, "routed reply", again.next(replies).Subject, inbox+".slow")

	check(t, again.PublishRequest("a.nobody", inbox+".none", nil))
	_, err := replies.NextMsg(floetest.Patience)
	wantText(t, "without a responder", fmt.Sprint(err), nats.ErrNoResponders.Error())
	if listsInboxes {
		service.publish(inbox + ".unasked")
		wantText(t, "without a request", again.next(replies).Subject, inbox+".unasked")
	}
	if user != "all" {
		_, err = again.subscribe("b.x", "w").NextMsg(floetest.Patience)
		wantPart(t, "a denied queue subscription", fmt.Sprint(err), `Subscription to "b.x" using queue "w"`)
	}
}
