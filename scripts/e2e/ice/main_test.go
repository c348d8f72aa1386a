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

// moveAll gives every node, none of which may run, another address.
func moveAll(c *floetest.Cluster) {
	for _, n := range c.Nodes {
		n.Move()
	}
}

// admin has the stock icestormadmin run commands that have to succeed, and returns what they print.
func admin(t testing.TB, s peers.Service, commands ...string) string {
	t.Helper()
	stdout, stderr, exit := peers.Admin(t, s.Manager, append(slices.Clone(s.Properties), commands...)...)
	if exit != 0 || stderr != "" {
		t.Fatalf("icestormadmin %q: exit %d: %s%s", commands, exit, stdout, stderr)
	}
	return stdout
}

// call has icepeer make a call that has to succeed, and returns the lines it prints.
func call(t testing.TB, s peers.Service, words ...string) []string {
	t.Helper()
	lines, exit := peers.Call(t, s, words...)
	if exit != 0 {
		t.Fatalf("%q: %q", words, lines)
	}
	return lines
}

// answer is what a call that prints one line `WORD REST` says behind the word.
func answer(t testing.TB, lines []string, word string) string {
	t.Helper()
	for _, line := range lines {
		if rest, ok := strings.CutPrefix(line, word+" "); ok {
			return rest
		}
	}
	t.Fatalf("no line %s in %q", word, lines)
	return ""
}

// subscribersOf returns the identities of a topic's subscribers, links left out, in the node's own copy.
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

// waitSubscribers waits until the topic has exactly those subscribers in the copy of every node.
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

// costs are the costs of events as they stand, "-" where an event has none.
func costs(events []peers.Event) []string {
	out := []string{}
	for _, e := range events {
		out = append(out, e.Cost)
	}
	return out
}

// seqs are the numbers of events.
func seqs(events []peers.Event) []int {
	out := []int{}
	for _, e := range events {
		out = append(out, e.Seq)
	}
	return out
}

// freePort is a port of 127.0.0.1 for a peer that comes back at the same place.
func freePort(t testing.TB) string { return strconv.Itoa(peers.FreePort(t, "127.0.0.1")) }

// silentHost returns an address where connections are neither made nor refused, as behind a firewall that drops
// packets: a listener whose queue of connections is full and stays so.
func silentHost(t testing.TB) (host string, port string) {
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
	t.Fatal("a listener with a full queue still takes connections")
	return "", ""
}
