package memory

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"

	"github.com/nats-io/nats.go"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
)

// Each event has 500 kB of JSON, and 1 MB in Ice's encoding.
func TestJSONPublishersOfLargeEventsStayWithinThePlan(t *testing.T) {
	const publishers, eventsEach = 60, 3
	args := `{"all":[0` + strings.Repeat(",0", 249_999) + "]}"

	for name, publish := range map[string]func(n *floetest.Node, args string, events int) error{
		"NATS": publishJSONOverNATS, "HTTP": publishJSONOverHTTP,
	} {
		t.Run(name, func(t *testing.T) {
			n, _ := newLimitedNode(t, 256*mib, "--nats", ":4222")
			n.Start()
			n.WaitReady()
			n.Must("create", "large")
			n.Must("slice", "load", "--yes", harness.TempFile(t, "module M { sequence<int> All; interface I { void set(All all); } }"))

			var publishing sync.WaitGroup
			for range publishers {
				publishing.Go(func() {
					if err := publish(n, args, eventsEach); err != nil {
						t.Error(err)
					}
				})
			}
			publishing.Wait()

			planned := plannedMemory(t, load{topics: 1, publishers: publishers})
			t.Logf("peak %d MiB of %d planned", n.PeakRSS()/mib, planned/mib)
			if n.PeakRSS() > planned {
				t.Error("the node took more memory than the production guide plans")
			}
		})
	}
}

func publishJSONOverNATS(n *floetest.Node, args string, events int) error {
	conn, err := nats.Connect(net.JoinHostPort(n.IP, "4222"), nats.NoReconnect(), nats.Timeout(floetest.Patience))
	if err != nil {
		return err
	}
	defer conn.Close()

	m := nats.NewMsg("$FLOE.JSON.large")
	m.Header.Set("Floe-Operation", "set")
	m.Data = []byte(args)
	for range events {
		if err := conn.PublishMsg(m); err != nil {
			return err
		}
	}

	if err := conn.FlushTimeout(floetest.Patience); err != nil {
		return err
	}
	return conn.LastError() // of a refused event
}

func publishJSONOverHTTP(n *floetest.Node, args string, events int) error {
	body := `{"topic":"large","operation":"set","args":` + args + "}"
	for range events {
		response, err := http.Post("http://"+n.HTTP()+"/v1/events", "application/json", strings.NewReader(body))
		if err != nil {
			return err
		}

		text, _ := io.ReadAll(response.Body) // only for the error
		_ = response.Body.Close()
		if response.StatusCode != http.StatusOK {
			return fmt.Errorf("%s: %s", response.Status, text)
		}
	}
	return nil
}
