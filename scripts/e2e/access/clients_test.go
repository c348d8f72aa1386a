package access

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"floe/scripts/floetest"
	"floe/transport/http/api"
	"floe/transport/http/client"
)

func TestGrantsLimitTheListOfClients(t *testing.T) {
	s := startSite(t)
	s.admin("create", "plant.a", "secret")
	team := s.addToken("team", "--manage", "plant.>", "--subscribe", "shared")
	reader := s.addToken("reader", "--role", "read")
	var connections []natsClient // the ids are n1/nats-1 and so on
	for _, patterns := range []string{"plant.* _INBOX.x.*", "> secret", "secret", "shared", "plant.a", ""} {
		c := s.nats(s.root)
		for pattern := range strings.FieldsSeq(patterns) {
			c.subscribe(pattern, "")
		}
		connections = append(connections, c)
	}
	s.nats(team).subscribe(">", "") // its grant keeps it from being a subscriber of any topic
	connections[4].publish("plant.a", "secret")
	connections[0].flush()

	text := s.must(team, "clients", "--json")
	var all []api.Client
	check(t, json.Unmarshal([]byte(text), &all))
	got := ""
	for _, c := range all {
		got += fmt.Sprintln(c.ID, c.Principal, c.Subscriptions, c.SubscriptionCount, c.CountersHidden, c.Published)
	}
	wantText(t, "clients", got, "n1/nats-1 token:root [plant.*] 1 false 0\n"+
		"n1/nats-2 token:root [plant.> shared] 2 true 0\n"+"n1/nats-4 token:root [shared] 1 false 0\n"+
		"n1/nats-5 token:root [plant.a] 1 false 0\n"+"n1/nats-7 token:team [shared] 1 false 0\n")
	if strings.Contains(text, "secret") || all[1].Delivered != 0 {
		t.Errorf("the list reveals another topic: %s", text)
	}
	page, err := s.http(team).Clients(t.Context(), client.ClientsQuery{Match: "secret"})
	if err != nil || page.Total != 0 {
		t.Errorf("the subscribers of a hidden topic, by pattern: %+v, %v", page, err)
	}
	s.refused(team, "permission denied", "clients", "--topic", "secret")
	for p, want := range map[principal]string{
		team: "[{plant.a 3 map[nats:3]}]", s.root: "[{plant.a 3 map[nats:3]} {secret 2 map[nats:2]}]",
	} {
		counts, err := s.http(p).SubscriberCounts(t.Context())
		check(t, err)
		wantText(t, "counts", fmt.Sprint(counts.Topics), want)
	}

	s.refused(reader, "needs the role operate", "disconnect", "n1/nats-1")
	for number, want := range map[int]string{
		2: "permission denied", 3: "no client", 4: "permission denied", 5: "permission denied", 6: "no client",
	} {
		s.refused(team, want, "disconnect", fmt.Sprint("n1/nats-", number))
		connections[number-1].flush()
	}
	s.must(team, "disconnect", "n1/nats-1")
	if connections[0].Flush() == nil {
		t.Error("the client is still connected")
	}
	s.WaitLog(`token:team" call="DELETE /v1/clients" what="disconnect n1/nats-1 at `)
}

func TestGrantsLimitPatternsAndSubjects(t *testing.T) {
	s := startSite(t)
	team := s.addToken("team", "--subscribe", "plant.>", "--subscribe", "_INBOX.>", "--publish", "plant.a")
	s.refused(team, "lacks subscribe", "sub", "--match", "secret.*")
	s.refused(team, "lacks publish", "pub", "--subject", "plant.b")
	stream, err := s.http(team).SubscribeTo(t.Context(), client.Subscription{Patterns: []string{">"}})
	check(t, err)
	defer stream.Close()
	next := func(want string) {
		t.Helper()
		line, err := stream.Next()
		check(t, err)
		wantText(t, "subject", line.Received.Subject, want)
	}
	root := s.nats(s.root)
	root.publish("secret.a", "_INBOX.x.1", "plant.b")
	next("plant.b")
	s.must(team, "pub", "--subject", "plant.a")
	next("plant.a")

	s.admin("access", "grant", "token:team", "--subscribe", "lab.*")
	floetest.Eventually(t, floetest.Patience, func() error {
		if list := s.admin("clients", "--protocol", "http"); !strings.Contains(list, "lab.*") {
			return fmt.Errorf("the stream has its old grant: %s", list)
		}
		return nil
	})
	root.publish("plant.b", "lab.a")
	next("lab.a")
	s.admin("access", "grant", "token:team", "--publish", "lab.*")
	_, err = stream.Next()
	wantPart(t, "the end of the stream", fmt.Sprint(err), "lacks subscribe")
}
