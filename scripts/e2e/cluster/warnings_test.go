package cluster

import (
	"strings"
	"testing"

	"floe/scripts/floetest"
	"floe/transport/http/api"
	"floe/transport/http/client"
)

// The Ice listener binds the wildcard address, but admits only loopback and a range that is reserved for documentation.
func TestOpenListenerIsReportedOnceTokensExist(t *testing.T) {
	t.Parallel()
	const warning = "--ice accepts anonymous changes, subscriptions and events from 198.51.100.0/24; " +
		"close it with --ice off, or restrict it with --ice-allow 'change,subscribe,publish=none', " +
		"or run floe access grant anonymous"
	open := []string{"--ice", "0.0.0.0:0", "--allow-from", "198.51.100.0/24"}
	c := floetest.StartCluster(t, 1)
	first, second := c.Nodes[0], c.Add("n2", open...)
	c.WaitVoters(2)
	if text := first.Must("status", "--json"); !strings.Contains(text, `"warnings": []`) {
		t.Errorf("status without authentication: %s", text)
	}

	token := strings.TrimSpace(first.Must("token", "add", "root", "--role", "cluster"))
	second.WaitLog(warning)
	status := func() (st api.Status) {
		admin := client.New(client.Config{Addresses: []string{first.HTTP()}, Token: token, Timeout: floetest.Patience})
		defer admin.Close()
		st, _ = admin.Status(t.Context()) // the caller polls
		return st
	}
	waitUntil(t, "warning of the other node", func() bool {
		st := status()
		return len(st.Problems) == 0 && len(st.Warnings) == 1 && st.Warnings[0] == "node n2: "+warning
	})

	second.Stop()
	second.Start()
	second.WaitLog("\nwarning: " + warning)

	second.Stop()
	second.Start("--ice-allow", "change,subscribe,publish=none")
	waitUntil(t, "status without warnings", func() bool {
		st := status()
		return len(st.Nodes) == 2 && st.Nodes[1].Answers && len(st.Warnings) == 0
	})
}
