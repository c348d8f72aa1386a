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

// --rmr-allow drops a message whose type is not allowed for the sender's IP address, on both listeners and whatever
// source name it claims. Drops are counted and logged. Allowed senders still get their replies.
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

	request := func(mtype int32) proto.Message {
		m := proto.NewCall(1)
		m.Type, m.Payload = mtype, []byte("ask")
		return m
	}
	intruder := harness.DialRMR(t, rogue, harness.RMRAddr(n))
	for _, mtype := range []int32{12010, 20000, answerType, proto.TypeTable} {
		m := request(mtype)
		m.Src = []byte("submgr:4560") // any sender can claim this name
		intruder.Send(m)
	}
	harness.DialRMR(t, rogue, harness.RMRTopicsAddr(n)).Send(request(12010))
	intruder.Send(request(100)) // its reply proves that the earlier messages were handled
	if got := intruder.Next(); got.Type != 101 {
		t.Errorf("health check reply = %+v, want type 101", got)
	}
	client := harness.DialRMR(t, good, harness.RMRAddr(n))
	client.Send(request(20000))
	client.Send(request(12010))
	if got := client.Next(); got.Type != answerType || string(got.Payload) != "re: ask" {
		t.Errorf("unexpected reply: type %d, payload %q", got.Type, got.Payload)
	}
	harness.WaitMetricEqual(t, n, 6, "floe_messages_dropped_total", `reason="not_allowed"`)
	if got := server.Stats().Received; got != 1 {
		t.Errorf("messages delivered = %d, want 1", got)
	}
	n.WaitLog("type=12010 peer=" + rogue + ":")
	n.WaitLog("type=20000 peer=" + good + ":")
	floetest.Eventually(t, floetest.Patience, func() error {
		// There is one line per address and listener: rogue used two listeners, and good used one.
		if lines := strings.Count(n.Log(), "message refused by --rmr-allow"); lines != 3 {
			return fmt.Errorf("refusals in the log = %d, want 3", lines)
		}
		return nil
	})

	if status := n.Must("status"); !strings.Contains(status, "rmr-allow  "+rules+"\n") {
		t.Errorf("status: %s, want the rmr-allow rules", status)
	}
	var st api.Status
	if err := json.Unmarshal([]byte(n.Must("status", "--json")), &st); err != nil || st.RMRAllow != rules {
		t.Errorf("status in JSON: %q, %v", st.RMRAllow, err)
	}
}
