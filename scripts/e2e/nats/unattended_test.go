package nats

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/peers"
)

// Each dead subscriber leaves 3 MB, so together they exceed the spool.
func TestSiteWithoutAnOperatorOutlivesItsReplacedSubscribers(t *testing.T) {
	for kind, identity := range map[string]string{"uuid": "6f1c1f0e-8a57-4c52-9d1e-2b7c0a5e4f3%d", "pod": "billing-%d"} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			n := floetest.NewNode(t, "n1")
			n.Start(withNATS, "--spool-bytes", "16MiB")
			n.WaitReady()
			n.Must("create", "readings", "orders")
			n.Must("policy", "set", "orders", "--durable")
			n.Must("group", "add", "orders", "billing")
			c := n.Client(floetest.Patience)
			exited := peers.FreePort(t, "127.0.0.1")

			for i := range 7 {
				n.Must("policy", "set", "readings", "--durable", "--keep", "1h") // until the backlog is complete
				harness.SubscribeProxy(t, n, "readings", fmt.Sprintf(identity+":tcp -h 127.0.0.1 -p %d", i, exited), nil)
				for range 30 {
					n.Must("pub", "readings", strings.Repeat("x", 100_000))
				}
				n.Must("policy", "set", "readings", "--durable", "--keep", "1s")
				floetest.Eventually(t, floetest.Patience, func() error {
					if strings.Contains(n.Must("subscribers", "readings"), fmt.Sprintf(identity, i)) {
						return errors.New("the dead subscriber is not removed")
					}
					return nil
				})
			}

			n.Must("pub", "orders", "bad")
			w := joinGroup(connectNATS(t, n), "orders")
			w.client.must(w.expect("bad").Term())
			w.expectDone(n, "orders")

			list, err := c.Failed(t.Context(), nil, nil)
			events := map[string]int{}
			for _, f := range list.Files {
				events[*f.Topic] += f.Events
			}
			kept := events["readings"]
			if wrong := kind == "uuid" && kept > 0 || kind == "pod" && kept < 30; wrong || events["orders"] != 1 || err != nil {
				t.Errorf("failed events: %v, %v", events, err)
			}
			if problems := fmt.Sprint(n.MustStatus().Problems); !strings.Contains(problems, "discarded") {
				t.Errorf("the dropped events are not reported: %s", problems)
			}
		})
	}
}
