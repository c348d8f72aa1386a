package manager

import (
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"

	"floe/scripts/floetest/memnet"
	"floe/transport/rmr/proto"
)

func TestEachRogueIsTold(t *testing.T) { memnet.Test(t, testEachRogueIsTold) }

func testEachRogueIsTold(t *testing.T) {
	g := newFakeNode(t)
	var log syncBuffer
	m := serve(t, g, func(c *Config) { c.Log = hclog.New(&hclog.LoggerOptions{Output: &log}) })
	for i := range 3 {
		nc := dialFrom(t, byte(2+i), m.address)
		for range 2 {
			send(t, nc, proto.Message{Type: proto.TypeTable, Payload: []byte("newrt|start\n")})
		}
	}
	eventually(t, "all are refused", func() bool { return m.Stats().BadInput == 6 })
	for i := range 3 {
		if n := linesWith(log.String(), "message refused", fmt.Sprintf("peer=127.0.0.%d:", 2+i)); n != 1 {
			t.Errorf("%d lines about 127.0.0.%d:\n%s", n, 2+i, log.String())
		}
	}
}

// Names are not authenticated, so each takeover of a name is logged with the new and the old address.
func TestTakenNamesAreTold(t *testing.T) { memnet.Test(t, testTakenNamesAreTold) }

func testTakenNamesAreTold(t *testing.T) {
	g := newFakeNode(t)
	g.load(t, "mse|100|-1|a:1")
	var log syncBuffer
	m := serve(t, g, func(c *Config) { c.Log = hclog.New(&hclog.LoggerOptions{Output: &log}) })
	asks := func(host byte, name string) {
		t.Helper()
		send(t, dialFrom(t, host, m.address), request(name, name))
		eventually(t, name+" is taken", func() bool {
			app, _ := g.View().App(name)
			return strings.HasPrefix(first(app.Control), fmt.Sprintf("127.0.0.%d:", host))
		})
	}
	names := []string{"127.0.0.11:1", "127.0.0.12:1"}
	for i, name := range names {
		asks(byte(2+i), name)
	}
	for _, name := range names {
		asks(9, name)
	}
	for i, name := range names {
		line := []string{"[WARN]", "requests from another address", "app=" + name, "peer=127.0.0.9:", fmt.Sprintf("before=[\"127.0.0.%d:", 2+i)}
		if n := linesWith(log.String(), line...); n != 1 {
			t.Errorf("%d lines about %s:\n%s", n, name, log.String())
		}
	}
}

// dialFrom connects from 127.0.0.HOST.
func dialFrom(t *testing.T, host byte, address string) net.Conn {
	t.Helper()
	return memnet.DialFrom(t, fmt.Sprintf("127.0.0.%d", host), address)
}

// linesWith counts the log lines that contain all parts.
func linesWith(log string, parts ...string) (n int) {
	for line := range strings.Lines(log) {
		if !slices.ContainsFunc(parts, func(p string) bool { return !strings.Contains(line, p) }) {
			n++
		}
	}
	return n
}
