package cli

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"floe/transport/http/api"
	"floe/transport/http/client"
	"floe/transport/resolve"
)

func nodeCommands() []*command {
	return []*command{
		{name: "status", hasJSON: true, hasStale: true, shell: true,
			short: "show the cluster's state and problems; works without a leader",
			flags: func(f *pflag.FlagSet) {
				f.Bool("all", false, fmt.Sprintf("list every node and problem, also with more than %d nodes", largeCluster))
				f.Bool("check", false, "exit with code 1 if there is a problem; warnings do not count")
				markNotInherited(f, "check")
			},
			example: "floe status\nfloe status --json\nfloe status --check || echo floe needs attention",
			run:     runStatus},
		{name: "ready", args: "[ID]", node: firstArg, max: 1, hasJSON: true, singleNode: true,
			short: "check that a node is ready, for container health checks",
			long: `Exit 0 if the node has caught up with a leader and can store a change, or 4 with
the reason. Without ID, check every node that --addr lists; this needs no token.`,
			flags: func(f *pflag.FlagSet) {
				f.Bool("traffic", false, "only check that it accepts events and messages, which needs no quorum")
			},
			example: "floe ready\nfloe ready n1 --traffic",
			run:     runReady},
		{name: "members", hasJSON: true, hasStale: true, shell: true,
			short: "list the cluster's nodes; works without a leader",
			flags: func(f *pflag.FlagSet) {
				f.Bool("wide", false, "add a column with the HTTP addresses, which a terminal always gets")
			},
			example: "floe members --addr 127.0.0.2:7480,127.0.0.3:7480",
			run:     runMembers},
		{name: "join", args: "[ID] HOST[:PORT]", min: 1, max: 2, hasJSON: true, singleNode: true,
			short: "join a running node to a cluster",
			long: `Join the node at --addr to the cluster with the peer address HOST[:PORT]; the default
port is 7400. If --addr lists several nodes, ID selects one. The node must have left
or been removed from its cluster, or be a single-node cluster without changes.`,
			flags:   joinTokenFlag,
			example: "floe join 10.0.0.1:7400",
			run:     runJoin},
		{name: "leave", args: "[ID]", node: firstArg, max: 1, hasJSON: true, singleNode: true,
			short: "remove a running node from its cluster and stop it",
			long: `The node ID, or else the node at --addr, transfers leadership, leaves its cluster,
hands its queued events to another member and exits; the command waits for that.
Events that no member can take stay with its data, which is kept; for durable events,
that needs --force. If restarted, it idles until floe join. The last node of a cluster
cannot leave.`,
			flags: func(f *pflag.FlagSet) {
				f.Bool("force", false, "leave even if no member can take its durable events")
			},
			example: "floe leave n3",
			run:     runLeave},
		{name: "remove", args: "ID", node: firstArg, min: 1, max: 1, hasJSON: true,
			short: "remove a node from the cluster",
			long: `Remove a node from the cluster, whether it is running or not. A running node hands
its queued events to another member, which the command waits for, and then idles
until floe join, or exits if --addr names it.
If no member can take its durable events, that needs --force.
For a node that is down, it first prints how many events that last had, and asks
on a terminal. For a former member, --force ends the problem about those events.
The removal is refused if the remaining voters would have no quorum.`,
			flags: func(f *pflag.FlagSet) {
				f.Bool("force", false, "accept that events stay behind, and wait longer (3s) for the remaining voters")
				f.Bool("require-handover", false, "fail if the node is down or keeps events, but not if it is no member")
			},
			example: "floe remove n3",
			run:     runRemove},
		scaleDownCommand(),
		{name: "transfer", args: "[ID]", node: firstArg, max: 1, hasJSON: true,
			short:   "transfer leadership, optionally to a given node",
			example: "floe transfer n2",
			run:     runTransfer},
		{name: "drain", args: "[ID]", node: firstArg, max: 1, hasJSON: true, singleNode: true,
			short: "drain a node for maintenance",
			long: `The node ID, or else the node at --addr, hands over leadership and its RMR
applications, closes Ice and NATS connections gracefully and waits until its queues
are empty. It stays a member and serves HTTP. Until --undo or a restart, it refuses
Ice and NATS connections, /readyz returns 503, and members and status show it as
draining.`,
			flags:   func(f *pflag.FlagSet) { f.Bool("undo", false, "return the node to service") },
			example: "floe drain n2\nfloe drain n2 --undo",
			run:     runDrain},
	}
}

func joinTokenFlag(f *pflag.FlagSet) {
	f.Var(newText(""), "join-token", "`TOKEN` from floe token join, if the cluster requires one")
	f.Var(newText(""), "join-token-file", "`FILE` with the join token, which keeps it out of the process list")
}

func runReady(ctx context.Context, s *session, c *call) error {
	if len(c.args) > 0 {
		if err := s.selectNode(ctx, "ready", c.args); err != nil {
			return err
		}
	}
	_, err := askEach(s, func(node *client.Client) (struct{}, error) {
		if c.bool("traffic") {
			return struct{}{}, node.ReadyForTraffic(ctx)
		}
		return struct{}{}, node.Ready(ctx)
	})
	if err == nil {
		err = s.checkOneCluster(ctx)
	}
	return s.printDone(api.Done{Message: "ready"}, err)
}

func runMembers(ctx context.Context, s *session, c *call) error {
	all, err := s.client.Members(ctx)
	if err != nil {
		return err
	}
	return s.print(all, func() { s.printMembers(all, c.bool("wide") || writesToTerminal(s.out)) })
}

func runJoin(ctx context.Context, s *session, c *call) error {
	addresses := newAddresses("")
	if err := addresses.Set(c.args[len(c.args)-1]); err != nil {
		return usagef("`join': %v", err)
	}
	token, err := joinToken(c.flags)
	if err != nil {
		return err
	}
	if err := s.selectNode(ctx, "join", c.args[:len(c.args)-1]); err != nil {
		return err
	}
	return s.printDone(s.client.Join(ctx, strings.Split(addresses.text, ","), token))
}

func runLeave(ctx context.Context, s *session, c *call) error {
	if err := s.selectNode(ctx, "leave", c.args); errors.As(err, new(*nodeDownError)) {
		return fmt.Errorf("%w; floe remove also works on a node that is down", err)
	} else if err != nil {
		return err
	}
	st, err := s.client.Status(ctx)
	if err != nil {
		return err
	}
	leave := s.client.Leave
	if c.bool("force") {
		leave = s.client.ForceLeave
	}
	done, err := leave(ctx)
	s.followHandover(ctx, done.Handover, s.client.Handover)
	if err == nil && !awaitClosed(ctx, portsOf(s.config.Addresses[0], st.Listeners), exitTimeout) && ctx.Err() == nil {
		fprintf(s.err, "the node left, but its process did not exit within %s\n", exitTimeout)
	}
	if h := done.Handover; h != nil && h.Durable > 0 && !c.bool("force") {
		return fmt.Errorf("node %s left, but has not handed over %s; keep its directory, and start it again",
			h.Node, api.Plural(h.Durable, "durable event"))
	}
	return s.printDone(done, err)
}

// exitTimeout limits the wait for a node to exit after it has left. The node first delivers its queued events.
const exitTimeout = 10 * time.Second

// portsOf returns the addresses to poll to see a node exit, given the address of its HTTP API: that address, and the
// peer port, which closes last, if it is reachable on the same host.
func portsOf(address string, listeners map[string]string) []string {
	_, address = client.SplitAddress(address)
	at := []string{address}
	host, _, err := net.SplitHostPort(address)
	bound, _, _ := net.SplitHostPort(firstOf(listeners["http"]))
	peerHost, port, peerErr := net.SplitHostPort(listeners["peer"])
	if err != nil || peerErr != nil {
		return at
	}
	if ip := net.ParseIP(peerHost); peerHost == bound || ip != nil && ip.IsUnspecified() {
		at = append(at, net.JoinHostPort(host, port))
	}
	return at
}

// awaitClosed waits until all addresses refuse connections. It reports whether that happened within limit.
func awaitClosed(ctx context.Context, addresses []string, limit time.Duration) bool {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	var dialer resolve.Dialer
	for len(addresses) > 0 {
		c, err := dialer.DialContext(ctx, "tcp", addresses[0])
		if ctx.Err() != nil || errors.Is(err, context.DeadlineExceeded) { // the dialer may time out first
			return false
		}
		if err != nil {
			addresses = addresses[1:]
			continue
		}
		_ = c.Close()
		select {
		case <-time.After(50 * time.Millisecond):
		case <-ctx.Done():
		}
	}
	return true
}

func runRemove(ctx context.Context, s *session, c *call) error {
	if c.args[0] == "" {
		return usagef("`remove' needs the id of a node")
	}
	id, force := c.args[0], c.bool("force")
	if c.bool("require-handover") {
		return s.printDone(s.removeWithHandover(ctx, s.client, id, force))
	}
	if !force {
		if err := s.confirmStranding(ctx, id); err != nil {
			return err
		}
	}
	done, err := s.client.Remove(ctx, id, force)
	h := done.Handover
	wasRunning := h != nil && h.State != api.HandoverSilent
	s.followHandover(ctx, h, s.client.Handover)
	if wasRunning && !force && strandsDurable(h) {
		return fmt.Errorf("node %s was removed, but has not handed over %s; keep it running, and keep its directory",
			id, api.Plural(h.Durable, "durable event"))
	}
	return s.printDone(done, err)
}

func runTransfer(ctx context.Context, s *session, c *call) error {
	id := ""
	if len(c.args) == 1 {
		id = c.args[0]
		if id == "" {
			return usagef("`transfer' takes a node id or no argument")
		}
	}
	return s.printDone(s.client.Transfer(ctx, id))
}

func runDrain(ctx context.Context, s *session, c *call) error {
	if err := s.selectNode(ctx, "drain", c.args); err != nil {
		return err
	}
	return s.printDone(s.client.Drain(ctx, c.bool("undo")))
}

func (s *session) printDone(d api.Done, err error) error {
	if err != nil {
		return err
	}
	if d.Note != "" {
		fprintf(s.err, "note: %s\n", d.Note)
	}
	return s.print(d, func() { s.linef("%s", d.Message) })
}
