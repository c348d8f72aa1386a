// Package ice tests the built binary as a replacement for IceStorm, with stock Ice clients and tools. Start reading at
// graph_test.go. differential_test.go runs the same scenarios against floe and a real IceStorm.
package ice

import (
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/peers"
	"floe/transport/http/api"
)

func TestMain(m *testing.M) { harness.Main(m) }

// moveAll gives every node a new address. The nodes must be stopped.
func moveAll(c *floetest.Cluster) {
	for _, n := range c.Nodes {
		n.Move()
	}
}

// admin runs commands with the stock icestormadmin and returns their output. Any error fails the test.
func admin(t testing.TB, s peers.Service, commands ...string) string {
	t.Helper()
	stdout, stderr, exit := peers.Admin(t, s.Manager, append(slices.Clone(s.Properties), commands...)...)
	if exit != 0 || stderr != "" {
		t.Fatalf("icestormadmin %q: exit %d: %s%s", commands, exit, stdout, stderr)
	}
	return stdout
}

// call makes a call with icepeer and returns its output lines. Any error fails the test.
func call(t testing.TB, s peers.Service, words ...string) []string {
	t.Helper()
	lines, exit := peers.Call(t, s, words...)
	if exit != 0 {
		t.Fatalf("icepeer %q failed: %q", words, lines)
	}
	return lines
}

// lineValue finds the line of the form `WORD REST` and returns REST.
func lineValue(t testing.TB, lines []string, word string) string {
	t.Helper()
	for _, line := range lines {
		if rest, ok := strings.CutPrefix(line, word+" "); ok {
			return rest
		}
	}
	t.Fatalf("no line %s in %q", word, lines)
	return ""
}

// subscribersOf returns the identities of a topic's subscribers in the node's local replica, excluding links.
func subscribersOf(n *floetest.Node, topic string) ([]string, error) {
	all, err := harness.LocalList[api.Subscriber](n, "/v1/subscribers")
	out := []string{}
	for _, s := range all {
		if s.Topic == topic && !s.Link {
			out = append(out, s.Identity)
		}
	}
	return out, err
}

// waitSubscribers waits until the topic has exactly the given subscribers in every node's local replica.
func waitSubscribers(t testing.TB, nodes []*floetest.Node, topic string, want ...string) {
	t.Helper()
	for _, n := range nodes {
		floetest.Eventually(t, floetest.Patience, func() error {
			got, err := subscribersOf(n, topic)
			if err == nil && !slices.Equal(got, want) {
				err = fmt.Errorf("%s: subscribers of %s: got %q, want %q", n.ID, topic, got, want)
			}
			return err
		})
	}
}

// costs returns the unparsed cost of each event, or "-" for an event without one.
func costs(events []peers.Event) []string {
	out := []string{}
	for _, e := range events {
		out = append(out, e.Cost)
	}
	return out
}

// seqs returns the sequence number of each event.
func seqs(events []peers.Event) []int {
	out := []int{}
	for _, e := range events {
		out = append(out, e.Seq)
	}
	return out
}

// freePort returns an unused port on 127.0.0.1, for a process that must restart at the same address.
func freePort(t testing.TB) string { return strconv.Itoa(peers.FreePort(t, "127.0.0.1")) }

// blackholeAddress returns an address at which connection attempts hang, as they do behind a firewall that drops
// packets. It is a listener whose accept queue stays full.
func blackholeAddress(t testing.TB) (host string, port string) {
	t.Helper()
	address := harness.ListenWithBacklog(t, 0).Addr().String()
	for range 16 {
		c, err := net.DialTimeout("tcp", address, 200*time.Millisecond)
		if err != nil {
			host, port, err = net.SplitHostPort(address)
			if err != nil {
				t.Fatal(err)
			}
			return host, port
		}
		t.Cleanup(func() { c.Close() })
	}
	t.Fatal("a listener with a full queue still accepts connections")
	return "", ""
}
