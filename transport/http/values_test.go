package http_test

import (
	"fmt"
	"net/http"
	"testing"

	"floe/fsm"
	"floe/scripts/floetest/apitest"
	floehttp "floe/transport/http"
	"floe/transport/http/api"
	"floe/transport/ice/proto"
	"floe/transport/latest"
	"floe/transport/native"
)

func TestValuesComeInPagesByKey(t *testing.T) {
	var store *latest.Store
	w := newFixture(t, func(c *floehttp.Config) {
		store = latest.NewStore(latest.Config{View: c.Cluster.View})
		c.Values = store
	})
	w.group.Must(fsm.CreateTopic{Name: "state"}, fsm.CreateTopic{Name: "plain"},
		fsm.SetPolicy{Policy: fsm.Policy{Pattern: "state", Latest: true}})
	for _, key := range []string{`r"2`, "door", "r1", ""} {
		tail := proto.AppendTail(nil, "message", 0, proto.NewContext(map[string]string{"floe.key": key}), native.Payload([]byte("of "+key)))
		if _, err := store.Put(latest.Target{ID: w.group.View().Graph.ID("state")}, latest.Value{Tail: tail}, nil); err != nil {
			t.Fatal(err)
		}
	}

	for query, want := range map[string]string{
		"":                   `4 keys, next "": "of " "of door" "of r\"2" "of r1"`,
		"&limit=2":           `4 keys, next "r\"2": "of " "of door"`,
		"&limit=2&from=r%22": `4 keys, next "": "of r\"2" "of r1"`,
		"&search=R&limit=1":  `3 keys, next "r\"2": "of door"`,
		"&key=":              `1 keys, next "": "of "`,
		"&key=r1&args=true":  `1 keys, next "": "of r1"`,
		"&key=none":          `0 keys, next "":`,
	} {
		page := apitest.MustCall[api.Values](t, w.Client, "GET", "/v1/values?topic=state"+query, nil)
		got := fmt.Sprintf("%d keys, next %q:", page.Keys, page.Next)
		for _, line := range page.Values {
			got += fmt.Sprintf(" %q", line.Received.Data)
			if line.Received.Topic != "state" || line.Received.Context["floe.time"] == "" {
				t.Errorf("%s: a line has %+v", query, line.Received)
			}
		}
		if got != want {
			t.Errorf("%s: got %s, want %s", query, got, want)
		}
	}

	for query, want := range map[string]int{
		"topic=plain": http.StatusBadRequest, "topic=none": http.StatusNotFound, "topic=state&limit=10001": http.StatusBadRequest,
		"topic=state&args=true&values=true": http.StatusBadRequest,
	} {
		if got := w.Send(t, "GET", "/v1/values?"+query, nil); got.Code != want {
			t.Errorf("%s: got %d %s, want %d", query, got.Code, got.Body, want)
		}
	}
}
