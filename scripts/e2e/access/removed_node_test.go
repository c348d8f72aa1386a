package access

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
)

// The members read a removed node's stream for some seconds more, and that node serves its open RMR connections indefinitely.
func TestRevocationEndsTheEventsOfARemovedNode(t *testing.T) {
	t.Parallel()
	dir := floetest.Certs(t, "demo", []string{"client", "--name", "root", "--role", "cluster"})
	n1 := startNamedNode(t, dir, "n1", "ID")
	n1.admin("create", "T")
	n1.admin("routes", "load", harness.TempFile(t, "newrt|start\nmse|500|-1|topic:T\nnewrt|end\n"))
	stolen := startNamedNode(t, dir, "n2", "ID", "--join", n1.Peer(), "--join-token", strings.TrimSpace(n1.admin("token", "join")))

	sub := n1.nats(n1.root).subscribe("T", "")
	sender := harness.DialRMR(t, "127.0.0.1", harness.RMRTopicsAddr(stolen.Node))
	floetest.Eventually(t, floetest.Patience, func() error {
		sender.Send(harness.Message(500, "member"))
		_, err := sub.NextMsg(100 * time.Millisecond)
		return err
	})
	next := func(wait time.Duration) error {
		for {
			m, err := sub.NextMsg(wait)
			if err != nil || string(m.Data) != "member" {
				return err
			}
		}
	}

	n1.admin("remove", "n2")
	sender.Send(harness.Message(500, "removed"))
	check(t, next(floetest.Patience))

	n1.admin("cert", "revoke", n1.files(principal{cert: "n2"}).Cert, "--yes")
	n1.WaitLog("closed a peer's connection")
	n1.admin("topics")
	sender.Send(harness.Message(500, "revoked"))
	if err := next(500 * time.Millisecond); !errors.Is(err, nats.ErrTimeout) {
		t.Errorf("the wait for a message of the revoked node ended with %v, want a timeout", err)
	}
}
