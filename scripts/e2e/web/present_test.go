package web

import (
	"fmt"
	"net"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/floetest/needs"
	"floe/transport/http/api"
)

func TestPageKeepsNothingOfAnEarlierToken(t *testing.T) {
	needs.Heavy(t)
	t.Parallel()
	n := floetest.StartNode(t, "n1")
	apply(t, n, "create mine secret hidden; link secret hidden")
	harness.LoadRoutes(t, n, "newrt|start\nmse|1000|-1|10.9.9.9:4560\nnewrt|end|1\n")
	root, team := addTokens(t, n, "--role read --subscribe mine")
	runBrowser(t, "otherToken", n, map[string]any{"root": root, "team": team})
}

func TestPageShowsOnlyTheNodesToATokenWithoutAGrant(t *testing.T) {
	needs.Heavy(t)
	t.Parallel()
	n := floetest.StartNode(t, "n1")
	n.Must("create", "secret")
	root, reader := addTokens(t, n, "--role read")
	n.Must("access", "default", "deny", "--yes", "--token-file", harness.TempFile(t, root))
	runBrowser(t, "noGrant", n, map[string]any{"reader": reader})
}

func TestPageKeepsNoAnswerOfAnEarlierState(t *testing.T) {
	needs.Heavy(t)
	t.Parallel()
	n := floetest.StartNode(t, "n1")
	apply(t, n, "create Zürich audit; link Zürich audit 1")
	harness.LoadRoutes(t, n, "newrt|start\nmse|12010|-1|%meid\nnewrt|end|1\n"+
		"meid_map|start\nmme_ar|10.0.0.1:38000|gnb\nmeid_map|end|1\n")
	runBrowser(t, "otherState", n, nil)
}

func TestPageRanksTopicsByTheirCurrentRates(t *testing.T) {
	needs.Heavy(t)
	t.Parallel()
	n := floetest.StartNode(t, "n1", withNATS)
	script := "create live.0 live.1 live.2 sink; link live.0 sink\ncreate"
	const idle = 1200
	for i := range idle {
		script += fmt.Sprint(" old.", i)
	}
	apply(t, n, script)

	conn := connect(t, n, "plant")
	for i := range 100 * idle {
		if err := conn.Publish(fmt.Sprint("old.", i%idle), nil); err != nil {
			t.Fatal(err)
		}
	}
	if err := conn.FlushTimeout(floetest.Patience); err != nil {
		t.Fatal(err)
	}
	for i := range 3 {
		keepPublishing(t, conn, fmt.Sprint("live.", i), 5)
	}
	runBrowser(t, "busiestNow", n, nil)
}

func TestPageShowsWhatWasSetAsideAndARefusedWorker(t *testing.T) {
	needs.Heavy(t)
	t.Parallel()
	n := floetest.StartNode(t, "n1", withNATS, "--stop-timeout=100ms")
	const kept = "create orders; policy set orders --durable; policy set gone --durable; group add orders billing\n"
	apply(t, n, kept+"create gone; group add gone old")
	_, err := connect(t, n, "strict").QueueSubscribe("orders", "billing", func(m *nats.Msg) {
		_ = m.Term() // awaitFailed notices if it does not arrive
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, topic := range []string{"gone", "orders"} {
		for _, text := range []string{strings.Repeat("x", 900_000), "small"} {
			if err := n.Client(floetest.Patience).Publish(t.Context(), api.Publish{Topic: topic, Data: []byte(text)}); err != nil {
				t.Fatal(err)
			}
		}
	}
	prune(t, n, kept+"group add orders idle")
	awaitFailed(t, n, 4)

	root, reader := addTokens(t, n, "--role read")
	conn, err := nats.Connect(net.JoinHostPort(n.IP, "4222"), nats.Name("reader"), nats.Token(reader),
		nats.Timeout(floetest.Patience), nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {}))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if _, err := conn.QueueSubscribeSync("orders", "idle"); err != nil {
		t.Fatal(err)
	}
	runBrowser(t, "setAside", n, map[string]any{"root": root})
}
