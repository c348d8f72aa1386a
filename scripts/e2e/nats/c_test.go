package nats

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/peers"
)

// Events enter at n1, and the clients are at n2. Each has TLS, and a token with a grant.
func TestCClientSubscribesPublishesJSONAndWorks(t *testing.T) {
	t.Parallel()
	client := peers.BuildNATSC(t)
	s := startGroupSite(t, "orders.ice", "orders.c", "orders.json")
	n1 := s.Nodes[0]
	definitions := filepath.Join(t.TempDir(), "Shop.ice")
	if err := os.WriteFile(definitions, []byte("module Shop { interface Orders { void say(string text); } }"), 0o600); err != nil {
		t.Fatal(err)
	}
	n1.Must("slice", "load", definitions)
	n1.Must("policy", "set", "orders.json", "--durable", "--receipts")
	s.WaitSame()

	start := func(t *testing.T, token string, args ...string) *peers.Process {
		return client.Start(t, append([]string{"tls://" + natsOf(s.Nodes[1]), s.ca, token}, args...)...)
	}
	receive := func(t *testing.T, args ...string) *peers.Process {
		p := start(t, s.workerToken, args...)
		p.WaitLine("ready")
		return p
	}

	t.Run("the bytes of an Ice context arrive exactly", func(t *testing.T) {
		raw, worker := receive(t, "subscribe", "orders.ice"), receive(t, "work", "orders.ice", "billing")
		asJSON := receive(t, "subscribe", "$FLOE.JSON.orders.ice")
		for _, site := range []string{"München", "M\xfcnchen"} {
			peers.Publish(t, harness.Service(n1), peers.CPP, "orders.ice", "--op", "say", "--text", "hi", "--count", "1", "--context", "site="+site)
		}

		expectReceived(t, raw, "hi München", "hi M\xfcnchen")
		expectReceived(t, worker, "hi München", "hi M\xfcnchen")
		expectReceived(t, asJSON, `{"text":"hi"} München`, `{"text":"hi"} M`+"\xfcnchen")
		waitGroupBacklog(t, n1, "orders.ice", 0)
	})

	t.Run("a worker's answers count", func(t *testing.T) {
		events := append(numbered(300), "nak", "term") // more than a group gets without an answer
		s.publish(t, n1, "orders.c", events...)
		worker := receive(t, "work", "orders.c", "billing")

		var want []string
		for _, payload := range append(events, "nak") {
			want = append(want, payload+" -")
		}
		expectReceived(t, worker, want...)
		waitGroupBacklog(t, n1, "orders.c", 0)
		floetest.Eventually(t, floetest.Patience, func() error {
			if shown := n1.Floe("failed", "show", "orders.c"); strings.Count(shown.Stdout, "\n") != 1 {
				return fmt.Errorf("want one failed event: %v", shown)
			}
			return nil
		})
	})

	t.Run("a JSON request gets a receipt or its refusal", func(t *testing.T) {
		for _, c := range []struct{ subject, payload, want string }{
			{subject: "orders.json", payload: `{"größe":1}`, want: `refused unknown name "größe"; expected {text}`},
			{subject: "orders.json", payload: `{"text":"Grüße"}`, want: `reply {"stream":"orders.json","seq":0}`},
			{subject: "orders.küche", payload: `{"text":""}`, want: "no responders"},
		} {
			start(t, s.shopToken, "request", "$FLOE.JSON."+c.subject, "say", c.payload).WaitLine(c.want)
		}

		w := s.goWorker(t, n1, "orders.json")
		w.finish("Grüße")
		w.expectDone(s.Nodes[1], "orders.json")
	})
}

// expectReceived waits until the C client has printed the given messages, in any order.
func expectReceived(t *testing.T, p *peers.Process, want ...string) {
	t.Helper()
	p.WaitFor("all messages", func(lines []string) bool { return len(lines) > len(want) })

	var got []string
	for _, line := range p.Lines()[1:] {
		got = append(got, strings.TrimPrefix(line, "got "))
	}
	if !harness.SameElements(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
