package access

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
)

// admissions lists what each client can do through each listener of a node with TLS and without grants: list the
// topics (L), subscribe (S), publish (P), create a topic (C), get an answer at all (A), or nothing (-). A dot means that
// the listener cannot be shown such credentials. A client is inside or outside the common list of --allow-from, and a
// row with "both" is tried from each.
const admissions = `
client         from     http  nats  nats-ws  ice   ice/udp  ice-ws  ice-ssl  ice-wss  rmr  rmr-topics  rtg  nbi  metrics  peer
none           outside  -     -     -        -     -        -       -        -        -    -           -    -    -        -
none           inside   -     -     -        LSPC  P        LSPC    -        -        P    P           A    A    A        -
cert:read      both     LS    S     -        .     .        .       LS       LS       .    .           .    .    .        -
cert:publish   both     LSP   SP    -        .     .        .       LSP      LSP      .    .           .    .    .        -
cert:operate   both     LSPC  SP    -        .     .        .       LSPC     LSPC     .    .           .    .    .        -
cert:cluster   both     LSPC  SP    -        .     .        .       LSPC     LSPC     .    .           .    .    .        -
cert:node      both     LSPC  SP    -        .     .        .       LSPC     LSPC     .    .           .    .    .        A
cert:revoked   both     -     -     -        .     .        .       -        -        .    .           .    .    .        -
cert:foreign   both     -     -     -        .     .        .       -        -        .    .           .    .    .        -
token:read     both     LS    S     S        .     .        .       .        .        .    .           .    .    .        .
token:publish  both     LSP   SP    SP       .     .        .       .        .        .    .           .    .    .        .
token:operate  both     LSPC  SP    SP       .     .        .       .        .        .    .           .    .    .        .
token:removed  both     -     -     -        .     .        .       .        .        .    .           .    .    .        .
`

// cell is one client at one place, in front of one listener.
type cell struct {
	client, from, listener string
	want                   string // the letters of the table, or "" for nothing
}

// setup is one way to run the node.
type setup struct {
	name string
	// chart holds the values with which the Helm chart gives the flags. If it is empty, all listeners are open.
	chart string
	// closed lists the columns that the chart must not open.
	closed string
	// ownList is a listener with a list of its own, which has only the clients outside the common list.
	ownList string
	deny    bool
	// restart makes Ice clients use the proxies that their listener gave out before a restart.
	restart bool
}

// tlsRecipe has the values of the recipe for TLS in the manual for Kubernetes.
const tlsRecipe = "secrets.tls=floe-tls,secrets.gossip=floe-gossip"

var setups = []setup{
	{name: "allow"},
	{name: "deny", deny: true},
	{name: "allow after a restart", restart: true},
	{name: "deny after a restart", deny: true, restart: true},
	{name: "own list for ice-ssl", ownList: "ice-ssl"},
	{name: "own list for ice-wss", ownList: "ice-wss"},
	{name: "own list for nats-ws", ownList: "nats-ws"},
	{name: "chart", chart: tlsRecipe, closed: "nats nats-ws ice ice/udp ice-ws ice-ssl ice-wss rmr rmr-topics rtg nbi metrics"},
	{name: "chart for RMR alone", closed: "nats nats-ws ice ice/udp ice-ws ice-ssl ice-wss nbi metrics",
		chart: tlsRecipe + ",allowFrom={" + insideRange + "},extraArgs={--ice=off},metricsFrom={127.0.0.1/32}"},
	{name: "chart with clients", chart: tlsRecipe + ",nats=true,natsWebSocket.enabled=true,allowFrom={" + insideRange + "}",
		closed: "ice-ws ice-ssl ice-wss nbi"},
}

// want adapts a cell of the table to the setup.
func (u setup) want(c cell) string {
	administrator := c.client == "cert:cluster" || c.client == "cert:node"
	anonymous := c.client == "none" || c.client == "cert:foreign" // a certificate that no CA verifies counts as none
	switch {
	case slices.Contains(strings.Fields(u.closed), c.listener):
		return ""
	case u.deny && !administrator && c.want != "A":
		return ""
	case c.listener == u.ownList && c.from == "inside":
		return ""
	case c.listener == u.ownList && anonymous && strings.HasPrefix(c.listener, "ice"):
		return "LSPC"
	}
	return c.want
}

// TestListenersAdmitOnlyWhomTheySay tries every client at every listener from beyond loopback, and web pages on the
// node's machine. It judges each operation by its effect.
func TestListenersAdmitOnlyWhomTheySay(t *testing.T) {
	t.Parallel()
	cells := readAdmissions(t, admissions)
	for _, name := range listenerNames(t) {
		if !slices.ContainsFunc(cells, func(c cell) bool { return c.listener == name && c.want != "" }) {
			t.Fatalf("the listener %s needs a column in the table, with a client that it admits", name)
		}
	}

	for _, u := range setups {
		t.Run(u.name, func(t *testing.T) {
			t.Parallel()
			if u.chart != "" {
				needHelm(t)
			}
			harness.InOwnNetwork(t, func() { checkCells(t, u, cells) })
		})
	}

	for _, from := range []string{"loopback", "forwarded", "network"} {
		t.Run("pages from "+from, func(t *testing.T) {
			t.Parallel()
			harness.InOwnNetwork(t, func() { checkPages(t, from) })
		})
	}
}

func checkCells(t *testing.T, u setup, cells []cell) {
	h := startHost(t, u)

	var wrong []string
	for _, c := range cells {
		if got, want := h.try(c), u.want(c); got != want {
			wrong = append(wrong, fmt.Sprintf("%-13s from %-7s at %-10s can do %-4s want %s",
				c.client, c.from, c.listener, cmp.Or(got, "-"), cmp.Or(want, "-")))
		}
	}
	if len(wrong) > 0 {
		t.Errorf("%d of %d cells are wrong:\n%s", len(wrong), len(cells), strings.Join(wrong, "\n"))
	}
}

func readAdmissions(t *testing.T, table string) (cells []cell) {
	lines := strings.Split(strings.TrimSpace(table), "\n")
	listeners := strings.Fields(lines[0])[2:]
	for _, line := range lines[1:] {
		words := strings.Fields(line)
		client, places, wants := words[0], words[1:2], words[2:]
		if len(wants) != len(listeners) {
			t.Fatalf("%d cells for %d listeners: %s", len(wants), len(listeners), line)
		}
		if places[0] == "both" {
			places = []string{"inside", "outside"}
		}

		for _, from := range places {
			for i, want := range wants {
				if want != "." {
					cells = append(cells, cell{client, from, listeners[i], strings.Trim(want, "-")})
				}
			}
		}
	}
	return cells
}

// listenerNames returns the listeners of the binary, which names them all when it refuses an unknown one.
func listenerNames(t *testing.T) []string {
	o := floetest.Floe(t, "start", "--allow-from", "unknown="+insideRange, "--help")
	_, rest, found := strings.Cut(o.Stderr, "is not one of the listeners ")
	if !found {
		t.Fatalf("want a list of the listeners: %v", o)
	}
	list, _, _ := strings.Cut(rest, "\n")
	return strings.Split(list, ", ")
}
