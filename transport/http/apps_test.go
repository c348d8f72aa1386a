package http_test

import (
	"context"
	"net/url"
	"strings"
	"testing"

	"floe/fsm"
	"floe/routing/derive"
	floehttp "floe/transport/http"
	"floe/transport/http/api"
)

// avoidedEndpoints maps each endpoint that the node avoids to the reason.
type avoidedEndpoints map[string]string

func (e avoidedEndpoints) PassedOver(endpoint string) string { return e[endpoint] }

// fixedApps is an Apps with a constant list.
type fixedApps []api.App

func (a fixedApps) Apps(context.Context) []api.App { return a }

func TestAppRelayAndMessageTraceEndpoints(t *testing.T) {
	w := newFixture(t, func(c *floehttp.Config) {
		c.Natives, c.Endpoints = natives{}, avoidedEndpoints{"a:1": "it can't be reached", "e:1": "its queue was full a moment ago"}
		c.Apps = fixedApps{{Name: "s:1", Address: "s:2", Node: "n1", VersionAcked: 3}}
	})
	w.group.Must(fsm.CreateTopic{Name: "alarms"})
	status, _, _ := w.Do(t, "POST", "/v1/routes", "newrt|start\nmse|1000|-1|a:1,b:1;topic:alarms;topic:none\nmse|1001|-1|%meid\nmse|1002|-1|topic:none;topic:nosuch\nmse|1003|-1|topic:alarms\nnewrt|end|4\nmeid_map|start\nmme_ar|e:1|g\nmeid_map|end|1")
	if status != 200 {
		t.Fatal(status)
	}
	table := w.group.View().TableVersion()
	app := w.group.View().Index + 1
	w.group.Must(
		fsm.RegisterApp{Name: "s:1", Control: []string{"s:2", "10.0.0.1:2"}, Node: "n1"},
		fsm.AckApps{Acks: []fsm.AppAck{{Name: "s:1", Serial: app, Version: table}}},
	)
	const direct = `"applications send it directly to the endpoint, using their own route table"`
	const nosuch = `"type 1002 without sub id: entry for every sender","a copy to topic:none","a copy to topic:nosuch","there is no topic \"none\": what is meant for it is dropped","there is no topic \"nosuch\": what is meant for it is dropped"`
	const alarms = `"topic \"alarms\" has 0 Ice subscribers; messages are not forwarded over its links",` +
		`"alarms -\u003e 2 subscriptions at node n1: subscribed over HTTP",` +
		`"alarms -\u003e clients at node n2: subscribed over HTTP"`
	w.run(t, []step{
		{"GET", "/v1/apps", nil, 200, `[{"name":"s:1","address":"s:2","node":"n1","version_sent":0,"version_acked":3,"age_seconds":0,"error":""}]`},
		{"GET", "/v1/routes/relay", nil, 200, `{"all":false,"except":[],"version":3}`},
		{"GET", "/v1/trace/message?mtype=1001&meid=g&sender=s:1", nil, 200,
			`{"mtype":1001,"subid":-1,"owner":"e:1","record":"mse|1001|-1|%meid","why":["type 1001 without sub id: entry for every sender","the MEID decides","MEID \"g\" belongs to e:1","s:1 has this table, version 3",` + direct + `,"e:1 would be tried by node n1 although its queue was full a moment ago: it is the only endpoint"]}`},
		{"GET", "/v1/trace/message?mtype=1002", nil, 200, `{"mtype":1002,"subid":-1,"groups":[["topic:none"],["topic:nosuch"]],"record":"mse|1002|-1|topic:none;topic:nosuch","reason":"no_topic","why":[` + nosuch + `]}`},
		{"GET", "/v1/routes/lookup?mtype=1002", nil, 200, `{"mtype":1002,"subid":-1,"groups":[["topic:none"],["topic:nosuch"]],"record":"mse|1002|-1|topic:none;topic:nosuch","reason":"no_topic","why":[` + nosuch + `]}`},
		{"GET", "/v1/trace/message?mtype=1003", nil, 200,
			`{"mtype":1003,"subid":-1,"groups":[["topic:alarms"]],"record":"mse|1003|-1|topic:alarms","why":["type 1003 without sub id: entry for every sender","a copy to topic:alarms",` +
				`"applications send copies for topics to a node's --rmr-topics listener, which replaces the topic in their route table",` + alarms + `]}`},
		{"POST", "/v1/routes/relay", api.SetRelay{On: true}, 200, `{"all":true,"except":[],"version":6}`},
		{"POST", "/v1/routes/relay", map[string]any{"on": false, "mtype": 1001}, 200, `{"all":true,"except":[1001],"version":7}`},
		{"POST", "/v1/routes/relay", "on", 400, "bad_request"},
		{"GET", "/v1/trace/message?mtype=1000&sender=x:1", nil, 200,
			`{"mtype":1000,"subid":-1,"groups":[["a:1","b:1"],["topic:alarms"],["topic:none"]],"record":"mse|1000|-1|a:1,b:1;topic:alarms;topic:none","why":[` +
				`"type 1000 without sub id: entry for every sender","a copy to a:1 or b:1","a copy to topic:alarms","a copy to topic:none","there is no topic \"none\": what is meant for it is dropped",` +
				`"no application named x:1 has requested a table; floe routes apps lists those that have; did you mean \"s:1\"?","the relay is on for type 1000: applications send it to floe, which forwards it",` +
				`"a:1 is skipped by node n1 while a better endpoint is available: it can't be reached",` + alarms + `]}`},
		{"GET", "/v1/trace/message?mtype=1001&meid=gg&sender=s:1", nil, 200,
			`{"mtype":1001,"subid":-1,"record":"mse|1001|-1|%meid","reason":"unknown_meid","near":["g"],"why":["type 1001 without sub id: entry for every sender","the MEID decides","MEID \"gg\" is unknown","spelled almost like it: g","s:1 acknowledged version 3, the table is at 7: it may be using an outdated table"]}`},
		{"GET", "/v1/trace/message", nil, 400, "bad_request"},
		{"POST", "/v1/routes/check", "newrt|start\nmse|1000|-1|s:1,10.0.0.1:1;topic:none\nnewrt|end|1", 200,
			`{"ok":true,"routes":1,"meids":0,"findings":[` +
				`{"line":2,"column":13,"severity":"warning","code":"same-program","text":"s:1 and 10.0.0.1:1 are the same application, s:1, which gets a double share"},` +
				`{"line":2,"column":28,"severity":"warning","code":"unknown-topic","text":"there is no topic \"none\": what is meant for it is dropped"}]}`},
	})
	w.group.Must(fsm.SetProbed{Dead: []string{"a:1"}})
	_, body, _ := w.Do(t, "GET", "/v1/trace/message?mtype=1000", nil)
	if want := "a:1: skipped, health probes failed"; !strings.Contains(body, want) {
		t.Errorf("%s\nwant it to contain %q", body, want)
	}
}

func TestTraceSaysIfNoNodeTakesCopiesForTopics(t *testing.T) {
	w := newFixture(t)
	w.group.Must(fsm.CreateTopic{Name: "alarms"})
	w.Do(t, "POST", "/v1/routes", "newrt|start\nmse|1003|-1|topic:alarms\nnewrt|end|1\n")

	for _, listener := range []string{"rtg", "rmr-topics"} {
		w.group.Must(fsm.SetMember{Member: fsm.Member{ID: "n1", Addresses: map[string][]string{listener: {"10.0.0.1:4563"}}}})
		_, body, _ := w.Do(t, "GET", "/v1/trace/message?mtype=1003", nil)
		if said := strings.Contains(body, "no node has the listener rmr-topics"); said != (listener == "rtg") {
			t.Errorf("with the listener %s: %s", listener, body)
		}
	}
}

// If a sender is given without its port, both the route lookup and the application check suggest the full name.
func TestSenderWithoutPortGetsSuggestion(t *testing.T) {
	w := newFixture(t)
	w.Do(t, "POST", "/v1/routes", "newrt|start\nmse|7,10.0.3.1:4560|-1|a:1\nnewrt|end|1\n")
	w.group.Must(fsm.RegisterApp{Name: "10.0.3.1:4560", Control: []string{"10.0.3.1:4561"}, Node: "n1"})
	const entry, app = `not this sender: a sender is named HOST:PORT; did you mean 10.0.3.1:4560?"`, `no application named 10.0.3.1 has requested a table; floe routes apps lists those that have; did you mean \"10.0.3.1:4560\"?"`
	for path, want := range map[string][]string{
		"/v1/routes/lookup?mtype=7&sender=10.0.3.1":  {entry},
		"/v1/trace/message?mtype=7&sender=10.0.3.1":  {entry, app},
		"/v1/routes/lookup?mtype=7&sender=10.0.3.10": {`only, not this sender"`},
	} {
		status, body, _ := w.Do(t, "GET", path, nil)
		for _, part := range want {
			if status != 200 || !strings.Contains(body, part) {
				t.Errorf("%s: %d %s, want %s", path, status, body, part)
			}
		}
	}
}

// If every endpoint of a group is unhealthy, none is skipped. A sender is reported as unknown even if no application is
// registered at all.
func TestTraceTriesAllEndpointsWhenNoneIsHealthy(t *testing.T) {
	w := newFixture(t, func(c *floehttp.Config) { c.Endpoints = avoidedEndpoints{"a:1": "it is gone", "b:1": "it is gone"} })
	w.Do(t, "POST", "/v1/routes", "newrt|start\nmse|7|-1|a:1,b:1\nnewrt|end|1\n")
	_, body, _ := w.Do(t, "GET", "/v1/trace/message?mtype=7&sender=x:1", nil)
	if strings.Count(body, "there is no better endpoint") != 2 || !strings.Contains(body, "no application named x:1 has requested a table") {
		t.Error(body)
	}
}

// connectedApp is the name of the only RMR application.
type connectedApp string

func (a connectedApp) Apps(context.Context) []api.App {
	return []api.App{{Name: string(a), State: "current"}}
}

func TestForgetRemovesOnlyTheNamedItemOfTheInventory(t *testing.T) {
	w := newFixture(t, func(c *floehttp.Config) { c.Apps = connectedApp("e:1") })
	w.group.Must(fsm.ChangeFacts{Changes: []derive.Change{
		{Kind: derive.PutE2T, E2T: "e:1", RANs: []string{"g", "h"}},
		{Kind: derive.Subscribe, SubID: 1, Endpoint: "a:1"}, {Kind: derive.Subscribe, SubID: 2, Endpoint: "a:1"},
	}})
	for _, c := range []struct {
		name, options               string
		status, rans, subscriptions int
	}{
		{"RAN g at f:1", "", 404, 2, 2},
		{"RAN g at e:1", "", 200, 1, 2},
		{"subscription 2 of a:1", "", 200, 1, 1},
		{"E2T e:1", "", 409, 1, 1},
		{"E2T e:1", "&force=true", 200, 0, 1},
	} {
		status, body, _ := w.Do(t, "DELETE", "/v1/apps?name="+url.QueryEscape(c.name)+c.options, nil)
		f := w.group.View().Routes.Facts
		if status != c.status || f.State().MEIDs.Len() != c.rans || len(f.Subscriptions()) != c.subscriptions {
			t.Errorf("%+v: %d %s, leaving %+v", c, status, body, f.Export())
		}
	}
}

func TestTraceNamesAWithdrawnXAppOnlyForItsOwnRoutes(t *testing.T) {
	w := newFixture(t)
	w.group.Must(fsm.ChangeFacts{Changes: []derive.Change{
		{Kind: derive.Subscribe, SubID: 1, Endpoint: "a:1"},
		{Kind: derive.Subscribe, SubID: 2, Endpoint: "b:1"},
		{Kind: derive.SetUnreachable, Endpoints: []string{"a:1"}},
	}})
	for subID, want := range map[string]bool{"1": true, "2": false, "3": false} {
		status, body, _ := w.Do(t, "GET", "/v1/trace/message?mtype=12050&subid="+subID, nil)
		if status != 200 || strings.Contains(body, "a:1: withdrawn") != want {
			t.Errorf("subscription %s: %d %s", subID, status, body)
		}
	}
}
