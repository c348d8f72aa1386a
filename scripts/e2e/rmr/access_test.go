package rmr

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/rmrapp"
	"floe/transport/http/api"
	"floe/transport/rmr/proto"
)

// P02: a program at an address that the rules don't have for a type can't send it to either listener, whatever name it goes by; it is
// counted, and named in the log. Who may send goes on, and gets its answers.
func TestRMRAccessByTypeAndAddress(t *testing.T) {
	t.Parallel()
	n := floetest.NewNode(t, "n1")
	good, rogue := floetest.NewIP(t), floetest.NewIP(t)
	rules := "100=any; 12010-12099=" + good + "/32; *=none"
	n.Flags = []string{"--rmr-allow", rules}
	n.Start()
	n.WaitReady()
	server := harness.StartApp(t, n, rmrapp.Config{Handle: echo})
	harness.LoadRoutes(t, n, "newrt|start\nmse|12010|-1|"+server.ID()+"\nmse|1002|-1|"+server.ID()+"\nmse|20000|-1|"+server.ID()+"\nnewrt|end|3\n")

	asks := func(mtype int32) proto.Message {
		m := proto.NewCall(1)
		m.Type, m.Payload = mtype, []byte("ask")
		return m
	}
	intruder := harness.DialRMR(t, rogue, harness.RMRAddr(n))
	for _, mtype := range []int32{12010, 20000, answerType, proto.TypeTable} {
		m := asks(mtype)
		m.Src = []byte("submgr:4560") // anybody can say so
		intruder.Send(m)
	}
	harness.DialRMR(t, rogue, harness.RMRTopicsAddr(n)).Send(asks(12010))
	intruder.Send(asks(100)) // what came before it is dealt with
	if got := intruder.Next(); got.Type != 101 {
		t.Errorf("the health check is answered with %+v", got)
	}
	client := harness.DialRMR(t, good, harness.RMRAddr(n))
	client.Send(asks(20000))
	client.Send(asks(12010))
	if got := client.Next(); got.Type != answerType || string(got.Payload) != "re: ask" {
		t.Errorf("answered with %d %q", got.Type, got.Payload)
	}
	harness.WaitMetricEqual(t, n, 6, "floe_messages_dropped_total", `reason="not_allowed"`)
	if got := server.Stats().Received; got != 1 {
		t.Errorf("%d messages came through", got)
	}
	n.WaitLog("type=12010 peer=" + rogue + ":")
	n.WaitLog("type=20000 peer=" + good + ":")
	floetest.Eventually(t, floetest.Patience, func() error {
		if lines := strings.Count(n.Log(), "message refused by --rmr-allow"); lines != 3 { // of two addresses, one at two listeners
			return fmt.Errorf("%d lines in the log", lines)
		}
		return nil
	})

	if status := n.Must("status"); !strings.Contains(status, "rmr-allow  "+rules+"\n") {
		t.Errorf("status: %s", status)
	}
	var st api.Status
	if err := json.Unmarshal([]byte(n.Must("status", "--json")), &st); err != nil || st.RMRAllow != rules {
		t.Errorf("status in JSON: %q, %v", st.RMRAllow, err)
	}
}
