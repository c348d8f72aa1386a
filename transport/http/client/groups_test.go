package client_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"floe/scripts/floetest"
	"floe/transport/http/client"
)

func TestOnlySetGroupSendsAPrefetchAndLaggingNodesAreReportedOnce(t *testing.T) {
	bodies := make(chan string, 2)
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/v1/groups" {
			body, _ := io.ReadAll(r.Body)
			bodies <- strings.TrimSpace(string(body))
			w.Header().Set("Floe-Behind", "n2,n3")
		}
		io.WriteString(w, "{}")
	}))
	defer node.Close()
	var behind [][]string
	c := client.New(client.Config{Addresses: []string{node.Listener.Addr().String()}, Timeout: floetest.Patience,
		OnBehind: func(nodes []string) { behind = append(behind, nodes) }})
	defer c.Close()
	if err := c.AddGroup(t.Context(), "a", "g"); err != nil {
		t.Fatal(err)
	}
	if err := c.SetGroup(t.Context(), "a", "g", 0); err != nil {
		t.Fatal(err)
	}
	want := []string{`{"topic":"a","name":"g"}`, `{"topic":"a","name":"g","prefetch":0}`}
	if diff := cmp.Diff(want, []string{<-bodies, <-bodies}); diff != "" {
		t.Error(diff)
	}
	if diff := cmp.Diff([][]string{{"n2", "n3"}, {"n2", "n3"}}, behind); diff != "" {
		t.Error(diff)
	}
}
