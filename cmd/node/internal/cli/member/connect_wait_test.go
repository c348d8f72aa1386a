package member

import (
	"context"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"floe/cmd/node/internal/cli/clitest"
	"floe/scripts/floetest"
	"floe/transport/http/api"
)

// closedAddress returns an address that refuses connections. Its host keeps other tests from taking the port.
func closedAddress(t *testing.T) string {
	l, err := net.Listen("tcp", net.JoinHostPort(floetest.NewIP(t), "0"))
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	return l.Addr().String()
}

// forwardLater returns an address that refuses connections at first, and then leads to target.
func forwardLater(t *testing.T, target string) string {
	address := closedAddress(t)
	opening := time.AfterFunc(500*time.Millisecond, func() {
		l, err := new(net.ListenConfig).Listen(t.Context(), "tcp", address)
		if err != nil {
			return // the command then fails
		}
		context.AfterFunc(t.Context(), func() { l.Close() })

		for {
			client, err := l.Accept()
			if err != nil {
				return
			}
			go forward(client, target)
		}
	})
	t.Cleanup(func() { opening.Stop() })
	return address
}

func forward(client net.Conn, target string) {
	defer client.Close()
	node, err := net.Dial("tcp", target)
	if err != nil {
		return
	}
	defer node.Close()

	go io.Copy(client, node)
	_, _ = io.Copy(node, client)
}

func TestConnectWaitOutlastsRefusedConnections(t *testing.T) {
	_, node := clitest.StartNode(t, "--id", "a-0")

	for _, line := range []string{"ready", "remove a-1 --require-handover", "scale-down a 1 --current-replicas 2"} {
		env := map[string]string{"FLOE_ADDR": forwardLater(t, node), "FLOE_CONNECT_WAIT": fmt.Sprint(floetest.Patience)}
		if code, _, stderr := clitest.RunPatiently(t, env, strings.Fields(line)...); code != api.ExitDone {
			t.Errorf("%s: exit %d: %s", line, code, stderr)
		}
	}
}

func TestConnectWaitEndsWithTheUsualError(t *testing.T) {
	code, _, stderr := clitest.RunAt(closedAddress(t), "ready", "--connect-wait", "50ms")
	if code != api.ExitUnreachable || !strings.Contains(stderr, "connection refused") {
		t.Errorf("exit %d: %s", code, stderr)
	}
}

func TestAwaitOpenNeedsOnlyOneAddress(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	ctx, cancel := context.WithTimeout(t.Context(), floetest.Patience)
	defer cancel()

	awaitOpen(ctx, []string{closedAddress(t), l.Addr().String()}, time.Hour)
	if ctx.Err() != nil {
		t.Error("awaitOpen waited for the closed address")
	}
}
