package http_test

import (
	"context"
	"errors"
	"strings"
	"testing"

	"floe/fsm"
	"floe/scripts/floetest/apitest"
	"floe/topics"
	floehttp "floe/transport/http"
	"floe/transport/http/api"
)

// serialBacklogs has 100 events more than the serial that it is asked for, and a backlog on every node but "empty".
type serialBacklogs struct{ stranded error }

func (b serialBacklogs) CheckLeave(context.Context) error { return b.stranded }

func (serialBacklogs) Outlasting(context.Context) map[topics.ID]bool { return nil }

func (serialBacklogs) Queued(_ context.Context, t *topics.Topic, serial uint64) *api.Discarded {
	return &api.Discarded{Topic: t.Name, Events: 100 + int(serial)}
}

func (serialBacklogs) Handover(_ context.Context, node string) api.Handover {
	if node == "lost" {
		return api.Handover{Node: node, State: api.HandoverSilent, Unknown: true}
	}
	if node == "empty" {
		return api.Handover{}
	}
	return api.Handover{Node: node, State: api.HandoverIdle, Remaining: 1}
}

func TestLeaveThatWouldStrandDurableEventsNeedsForce(t *testing.T) {
	newFixture(t, func(c *floehttp.Config) { c.Backlogs = serialBacklogs{errors.New("no room")} }).run(t, []step{
		{"POST", "/v1/leave", nil, 409, string(api.InUse)},
		{"POST", "/v1/remove", api.Remove{ID: "n1"}, 409, string(api.InUse)},
		{"POST", "/v1/remove", api.Remove{ID: "empty"}, 200, `{"message":"removed empty"}`},
		{"POST", "/v1/leave?force=true", nil, 200, `{"message":"left","handover":{"node":"n1","state":"idle","remaining":1,"moved":0}}`},
	})
}

func TestRemovalsReportTheirBacklogs(t *testing.T) {
	w := newFixture(t, func(c *floehttp.Config) { c.Backlogs = serialBacklogs{} })
	messages, _ := topics.ParseMessages("7")
	for _, op := range []fsm.Op{
		fsm.CreateTopic{Name: "A"}, fsm.Link{From: "A", Remote: new(topics.ToMessages(messages))},
		fsm.Subscribe{Topic: "A", Subscription: topics.Subscription{Identity: topics.Identity{Name: "s"}, Proxy: []byte{1}}},
		apitest.SubscribeOp("A", "last", ""),
	} {
		if _, err := w.group.Propose(t.Context(), op, ""); err != nil {
			t.Fatal(err)
		}
	}
	const handover = `{"node":"n1","state":"idle","remaining":1,"moved":0}`
	w.run(t, []step{
		{"DELETE", "/v1/links?from=A&to=rmr:7", nil, 200, `{"removed":1,"discarded":{"topic":"A","events":102}}`},
		{"DELETE", "/v1/subscribers?topic=A&identity=s", nil, 200, `{"removed":1,"discarded":{"topic":"A","events":103}}`},
		{"DELETE", "/v1/topics?name=A", nil, 200, `{"removed":1,"discarded":{"topic":"A","events":100}}`},
		{"DELETE", "/v1/topics?name=A", nil, 404, string(api.NoSuchTopic)},
		{"POST", "/v1/remove", api.Remove{ID: "empty"}, 200, `{"message":"removed empty"}`},
		{"POST", "/v1/remove", api.Remove{ID: "n1"}, 200, `{"message":"removed n1","handover":` + handover + "}"},
		{"POST", "/v1/leave", nil, 200, `{"message":"left","handover":` + handover + "}"},
		{"POST", "/v1/remove", api.Remove{ID: "lost"}, 200,
			`{"message":"removed lost","handover":{"node":"lost","state":"silent","remaining":0,"moved":0,"unknown":true}}`},
		{"GET", "/v1/handover?node=n1", nil, 200, handover},
	})
}

func TestGrantReportsTheBacklogsOfTheSubscriptionsThatItRemoves(t *testing.T) {
	w := newFixture(t, func(c *floehttp.Config) { c.Backlogs = serialBacklogs{} })
	w.group.Must(fsm.CreateTopic{Name: "A"})
	for _, owner := range []string{"10.0.5.1", "10.0.6.1", "10.0.5.2"} {
		w.group.Must(fsm.Subscribe{Topic: "A", Subscription: topics.Subscription{
			Identity: topics.Identity{Name: owner}, Proxy: []byte{1}, Owner: owner,
		}})
	}
	for _, path := range []string{"/v1/access?check=true", "/v1/access"} {
		_, body, _ := w.Do(t, "POST", path, api.Grant{Who: "10.0.5.0/24"})
		if !strings.Contains(body, `"discarded":[{"topic":"A","events":206}]`) {
			t.Errorf("%s: %s", path, body)
		}
	}
}
