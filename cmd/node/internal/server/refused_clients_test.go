package server

import (
	"slices"
	"strconv"
	"testing"
	"time"

	"floe/scripts/floetest/virtual"
)

func TestRefusedClientsKeepsTheLatestOfEachReason(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		var r refusedClients
		r.add("rare", "certificate")
		for i := range 3 * maxRefusedClients {
			time.Sleep(time.Millisecond)
			r.add("steady", "address")
			r.add(strconv.Itoa(i), "address")
		}

		got := map[string][]string{}
		r.lines(func(clients []string, reason string) string {
			got[reason] = clients
			return ""
		})
		if !slices.Equal(got["certificate"], []string{"rare"}) {
			t.Errorf("for the other reason: %q", got["certificate"])
		}
		if kept := got["address"]; len(kept) != maxRefusedClients || !slices.Contains(kept, "steady") || slices.Contains(kept, "0") {
			t.Errorf("after a scan: %q", kept)
		}
	})
}
