package client_test

import (
	"net/http"
	"testing"

	"floe/scripts/floetest/memnet"
	"floe/transport/http/api"
	"floe/transport/http/client"
)

func TestRemovedNodeDescribesTheClusterOnlyIfNoMemberDoes(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		node := func(id string) string {
			return serve(t, func(w http.ResponseWriter, r *http.Request) {
				if id == "removed" {
					w.Header().Set("Floe-Member", "false")
				}
				respond(http.StatusOK, map[string]any{
					"/v1/status":  api.Status{Node: id},
					"/v1/members": []api.Member{{ID: id}},
					"/v1/topics":  []api.Topic{{Name: id}},
				}[r.URL.Path])(w, r)
			})
		}
		for second, want := range map[string]string{node("member"): "member", refused(t): "removed", silent(t): "removed"} {
			addresses := []string{node("removed"), second}
			c := clientFor(t, client.Config{Addresses: addresses})
			if status, err := c.Status(t.Context()); err != nil || status.Node != want {
				t.Errorf("status from %q, %v; want %s", status.Node, err, want)
			}
			if members, err := c.Members(t.Context()); err != nil || members[0].ID != want {
				t.Errorf("members = %v, %v; want %s", members, err, want)
			}
			c.Close()
			stale := clientFor(t, client.Config{Addresses: addresses, Stale: true})
			if topics, err := stale.Topics(t.Context()); err != nil || topics[0].Name != want {
				t.Errorf("topics = %v, %v; want %s", topics, err, want)
			}
			stale.Close()
		}
	})
}
