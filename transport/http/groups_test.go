package http_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"floe/fsm"
	"floe/scripts/floetest/apitest"
	"floe/scripts/floetest/fakenode"
	floehttp "floe/transport/http"
	"floe/transport/http/api"
)

// groupAPI serves a cluster that has the durable topic "a".
func groupAPI() (*apitest.Group, apitest.Client) {
	g := apitest.EmptyGroup()
	g.Must(fsm.Init{ClusterID: "c", Instance: "IceStorm", Version: fsm.ProgramVersion},
		fsm.CreateTopic{Name: "a"}, fsm.SetPolicy{Policy: fsm.Policy{Pattern: "a", Durable: true}})
	return g, apitest.Client{Handler: fakenode.NewServer(floehttp.Config{Cluster: g, Nodes: &nodes{}}).Handler()}
}

func TestGroupKeepsItsPrefetchUnlessARequestHasOne(t *testing.T) {
	_, c := groupAPI()
	for _, step := range []struct {
		prefetch *int
		message  string
		want     int
	}{
		{prefetch: new(4), message: `added group "g" to topic "a"`, want: 4},
		{prefetch: nil, message: `topic "a" already has group "g"`, want: 4},
		{prefetch: new(4), message: `topic "a" already has group "g"`, want: 4},
		{prefetch: new(0), message: `set the prefetch of group "g" of topic "a" to 0`, want: 0},
	} {
		done := apitest.MustCall[api.Done](t, c, "POST", "/v1/groups", api.NewGroup{Topic: "a", Name: "g", Prefetch: step.prefetch})
		listed := apitest.MustCall[api.Groups](t, c, "GET", "/v1/groups", nil).Groups[0]
		subscriber := apitest.MustCall[[]api.Subscriber](t, c, "GET", "/v1/subscribers?topic=a", nil)[0]
		if done.Message != step.message || listed.Prefetch != step.want || subscriber.Prefetch != step.want {
			t.Errorf("got %q with the prefetches %d and %d, want %q with %d", done.Message, listed.Prefetch, subscriber.Prefetch, step.message, step.want)
		}
	}
	var texts []string
	for _, record := range apitest.MustCall[api.History](t, c, "GET", "/v1/history?limit=2", nil).Changes {
		texts = append(texts, record.Text)
	}
	if diff := cmp.Diff([]string{"add group g to a with prefetch 4", "prefetch of group g of a from 4 to 0"}, texts); diff != "" {
		t.Errorf("the history differs (-want +got):\n%s", diff)
	}
}

func TestBadSettingsOfGroupsAreRefusedAlsoInAPlan(t *testing.T) {
	g, c := groupAPI()
	g.Must(fsm.CreateTopic{Name: "t.a"}, fsm.CreateTopic{Name: "literal.*"}, fsm.SetPolicy{Policy: fsm.Policy{Pattern: ">", Durable: true}})
	for _, request := range []struct {
		path, body string
		status     int
		ending     string
	}{
		{path: "/v1/groups", body: `{"topic":"a","name":"g","prefetch":257}`, status: http.StatusBadRequest, ending: "or 0 for none, not 257"},
		{path: "/v1/policies", body: `{"pattern":"a","receipts":true}`, status: http.StatusBadRequest, ending: "--receipts needs --durable"},
		{path: "/v1/groups", body: `{"topic":"t.>","name":"g"}`, status: http.StatusNotFound, ending: "no pattern; add it to each topic by name"},
		{path: "/v1/groups", body: `{"topic":"t.b","name":"g"}`, status: http.StatusNotFound, ending: "?"},
		{path: "/v1/groups", body: `{"topic":"literal.*","name":"g"}`, status: http.StatusOK},
		{path: "/v1/groups", body: `{"topic":"a","name":"g","prefetch":0}`, status: http.StatusOK},
	} {
		for _, path := range []string{request.path + "/plan", request.path} {
			w := c.Send(t, "POST", path, request.body)
			if w.Code != request.status || !strings.Contains(w.Body.String(), request.ending+`"`) {
				t.Errorf("%s %s: %d %s", path, request.body, w.Code, w.Body)
			}
		}
	}
}
