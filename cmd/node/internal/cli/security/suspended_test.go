package security

import (
	"errors"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"floe/cmd/node/internal/cli/clitest"
)

func TestASuspendedSubscriptionShowsInThePlanTheClientsAndTheTrace(t *testing.T) {
	_, address := clitest.StartNode(t, "--nats", "127.0.0.1:0")
	root := filepath.Join(t.TempDir(), "root.token")
	output := func(args ...string) string {
		_, stdout, stderr := clitest.RunAt(address, append(args, "--token-file", root)...)
		return stdout + stderr
	}
	clitest.MustRun(t, address, "create", "orders", "prices")
	listener := clitest.StatusOf(t, address).Listeners["nats"]
	clitest.MustRun(t, address, "token", "add", "root", "--role", "cluster", "--out", root)
	secret, _ := clitest.MustRun(t, address, "token", "add", "app", "--role", "publish", "--token-file", root)
	conn, err := nats.Connect(listener, nats.Token(strings.TrimSpace(secret)), nats.Timeout(time.Minute),
		nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {}))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	for _, subject := range []string{"orders", "prices", nats.NewInbox()} {
		_, subscribeErr := conn.SubscribeSync(subject)
		err = errors.Join(err, subscribeErr)
	}
	if err := errors.Join(err, conn.FlushTimeout(time.Minute)); err != nil {
		t.Fatal(err)
	}

	if got := output("access", "grant", "token:app", "--subscribe", ">", "--diff"); strings.Contains(got, "suspends") {
		t.Errorf("the plan of a harmless grant:\n%s", got)
	}
	narrow := []string{"access", "grant", "token:app", "--subscribe", "prices"}
	got := output(append(narrow, "--diff")...)
	if !strings.Contains(got, `permits them: "orders" of `) || strings.Count(got, `" of `) != 1 {
		t.Errorf("the plan:\n%s", got)
	}

	clitest.MustRun(t, address, append(narrow, "--token-file", root)...)
	clitest.WaitFor(t, func() bool {
		return strings.Contains(output("trace", "topic", "orders"), "its subscription to orders is suspended")
	})
	if got := output("trace", "topic", "prices"); strings.Contains(got, "suspended") {
		t.Errorf("the trace of a permitted topic:\n%s", got)
	}
	if got := output("clients"); !strings.Contains(got, "orders (suspended: no grant)") {
		t.Errorf("the clients:\n%s", got)
	}
}
