package member

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"floe/cmd/node/internal/cli/command"
	"floe/cmd/node/internal/cli/console"
	"floe/cmd/node/internal/cli/flagvalue"
	"floe/cmd/node/internal/cli/security"
	"floe/transport/http/api"
	"floe/transport/http/client"
	"floe/transport/resolve"
)

// Commands returns the commands that list, check and change the cluster's members.
func Commands() []*command.Spec {
	return []*command.Spec{
		{Name: "ready", Args: "[ID]", Node: command.FirstArg, Max: 1, HasJSON: true, SingleNode: true,
			Short: "check that a node is ready, for container health checks",
			Long: `Exit 0 if the node has caught up with a leader and can store a change, or 4 with
the reason. Without ID, check every node that --addr lists; this needs no token.`,
			Flags: func(f *pflag.FlagSet) {
				f.Bool("traffic", false, "only check that it accepts events and messages, which needs no quorum")
				connectWaitFlag(f)
			},
			Example: "floe ready\nfloe ready n1 --traffic",
			Run:     runReady},
		{Name: "members", HasJSON: true, HasStale: true, Shell: true,
			Short: "list the cluster's nodes; works without a leader",
			Flags: func(f *pflag.FlagSet) {
				f.Bool("wide", false, "add a column with the HTTP addresses, which a terminal always gets")
			},
			Example: "floe members --addr 127.0.0.2:7480,127.0.0.3:7480",
			Run:     runMembers},
		{Name: "join", Args: "[ID] HOST[:PORT]", Min: 1, Max: 2, HasJSON: true, SingleNode: true,
			Short: "join a running node to a cluster",
			Long: `Join the node at --addr to the cluster with the peer address HOST[:PORT]; the default
port is 7400. If --addr lists several nodes, ID selects one. The node must have left
or been removed from its cluster, or be a single-node cluster without changes. The
command also repeats a join that did not complete, and reconnects a member to its
cluster after all nodes have moved.`,
			Flags:   joinTokenFlag,
			Example: "floe join 10.0.0.1:7400",
			Run:     runJoin},
		{Name: "leave", Args: "[ID]", Node: command.FirstArg, Max: 1, HasJSON: true, SingleNode: true,
			Short: "remove a running node from its cluster and stop it",
			Long: `The node ID, or else the node at --addr, transfers leadership, leaves its cluster,
hands its queued events to another member and exits; the command waits for that.
Events that no member can take stay with its data, which is kept; for durable events,
that needs --force. If restarted, it idles until floe join. The last node of a cluster
cannot leave.`,
			Flags: func(f *pflag.FlagSet) {
				f.Bool("force", false, "leave even if no member can take its durable events")
			},
			Example: "floe leave n3",
			Run:     runLeave},
		{Name: "remove", Args: "ID", Node: command.FirstArg, Min: 1, Max: 1, HasJSON: true,
			Short: "remove a node from the cluster",
			Long: `Remove a node from the cluster, whether it is running or not. A running node hands
its queued events to another member, which the command waits for, and then idles
until floe join, or exits if --addr names it.
If no member can take its durable events, that needs --force.
For a node that is down, it first prints how many events that last had, and asks
on a terminal. For a former member, --force ends the problem about those events.
The removal is refused if the remaining voters would have no quorum.`,
			Flags: func(f *pflag.FlagSet) {
				f.Bool("force", false, "accept that events stay behind, and wait longer (3s) for the remaining voters")
				f.Bool("require-handover", false, "fail if the node is down or keeps events, but not if it is no member")
				connectWaitFlag(f)
			},
			Example: "floe remove n3",
			Run:     runRemove},
		scaleDownCommand(),
		{Name: "transfer", Args: "[ID]", Node: command.FirstArg, Max: 1, HasJSON: true,
			Short:   "transfer leadership, optionally to a given node",
			Example: "floe transfer n2",
			Run:     runTransfer},
		{Name: "drain", Args: "[ID]", Node: command.FirstArg, Max: 1, HasJSON: true, SingleNode: true,
			Short: "drain a node for maintenance",
			Long: `The node ID, or else the node at --addr, hands over leadership and its RMR
applications, closes Ice and NATS connections gracefully and waits until its queues
are empty. It stays a member and serves HTTP. Until --undo or a restart, it refuses
Ice and NATS connections, /readyz returns 503, and members and status show it as
draining.`,
			Flags:   func(f *pflag.FlagSet) { f.Bool("undo", false, "return the node to service") },
			Example: "floe drain n2\nfloe drain n2 --undo",
			Run:     runDrain},
	}
}

func joinTokenFlag(f *pflag.FlagSet) {
	f.Var(flagvalue.Text(""), "join-token", "`TOKEN` from floe token join, if the cluster requires one")
	f.Var(flagvalue.Text(""), "join-token-file", "`FILE` with the join token, which keeps it out of the process list")
}

func runReady(ctx context.Context, s *command.Session, c *command.Call) error {
	waitForConnection(ctx, s, c)

	if len(c.Args) > 0 {
		if err := s.SelectNode(ctx, "ready", c.Args); err != nil {
			return err
		}
	}
	_, err := command.AskEach(s, func(node *client.Client) (struct{}, error) {
		if c.Bool("traffic") {
			return struct{}{}, node.ReadyForTraffic(ctx)
		}
		return struct{}{}, node.Ready(ctx)
	})
	if err == nil {
		err = s.CheckOneCluster(ctx)
	}
	return printDone(s, api.Done{Message: "ready"}, err)
}

func runJoin(ctx context.Context, s *command.Session, c *command.Call) error {
	addresses := flagvalue.PeerAddresses("")
	if err := addresses.Set(c.Args[len(c.Args)-1]); err != nil {
		return command.Usagef("`join': %v", err)
	}
	token, err := security.JoinToken(c.Flags)
	if err != nil {
		return err
	}
	if err := s.SelectNode(ctx, "join", c.Args[:len(c.Args)-1]); err != nil {
		return err
	}
	done, err := s.Client.Join(ctx, strings.Split(addresses.Text, ","), token)
	return printDone(s, done, err)
}

func runLeave(ctx context.Context, s *command.Session, c *command.Call) error {
	if err := s.SelectNode(ctx, "leave", c.Args); errors.As(err, new(*command.NodeDownError)) {
		return fmt.Errorf("%w; floe remove also works on a node that is down", err)
	} else if err != nil {
		return err
	}
	st, err := s.Client.Status(ctx)
	if err != nil {
		return err
	}
	leave := s.Client.Leave
	if c.Bool("force") {
		leave = s.Client.ForceLeave
	}
	done, err := leave(ctx)
	followHandover(ctx, s, done.Handover, s.Client.Handover)
	if err == nil && !awaitClosed(ctx, portsOf(s.Config.Addresses[0], st.Listeners), exitTimeout) && ctx.Err() == nil {
		console.Fprintf(s.Err, "the node left, but its process did not exit within %s\n", exitTimeout)
	}
	if h := done.Handover; h != nil && h.Durable > 0 && !c.Bool("force") {
		return fmt.Errorf("node %s left, but has not handed over %s; keep its directory, and start it again",
			h.Node, api.Plural(h.Durable, "durable event"))
	}
	return printDone(s, done, err)
}

// exitTimeout limits the wait for a node to exit after it has left. The node first delivers its queued events.
const exitTimeout = 10 * time.Second

// portsOf returns the addresses to poll to see a node exit, given the address of its HTTP API: that address, and the
// peer port, which closes last, if it is reachable on the same host.
func portsOf(address string, listeners map[string]string) []string {
	_, address = client.SplitAddress(address)
	at := []string{address}
	host, _, err := net.SplitHostPort(address)
	first, _, _ := strings.Cut(listeners["http"], " ")
	bound, _, _ := net.SplitHostPort(first)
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

func runRemove(ctx context.Context, s *command.Session, c *command.Call) error {
	if c.Args[0] == "" {
		return command.Usagef("`remove' needs the id of a node")
	}
	waitForConnection(ctx, s, c)

	id, force := c.Args[0], c.Bool("force")
	if c.Bool("require-handover") {
		done, err := removeWithHandover(ctx, s, s.Client, id, force)
		return printDone(s, done, err)
	}
	if !force {
		if err := confirmStranding(ctx, s, id); err != nil {
			return err
		}
	}
	done, err := s.Client.Remove(ctx, id, force)
	h := done.Handover
	wasRunning := h != nil && h.State != api.HandoverSilent
	followHandover(ctx, s, h, s.Client.Handover)
	if wasRunning && !force && strandsDurable(h) {
		return fmt.Errorf("node %s was removed, but has not handed over %s; keep it running, and keep its directory",
			id, api.Plural(h.Durable, "durable event"))
	}
	return printDone(s, done, err)
}

func runTransfer(ctx context.Context, s *command.Session, c *command.Call) error {
	id := ""
	if len(c.Args) == 1 {
		id = c.Args[0]
		if id == "" {
			return command.Usagef("`transfer' takes a node id or no argument")
		}
	}
	done, err := s.Client.Transfer(ctx, id)
	return printDone(s, done, err)
}

func runDrain(ctx context.Context, s *command.Session, c *command.Call) error {
	if err := s.SelectNode(ctx, "drain", c.Args); err != nil {
		return err
	}
	done, err := s.Client.Drain(ctx, c.Bool("undo"))
	return printDone(s, done, err)
}

func printDone(s *command.Session, d api.Done, err error) error {
	if err != nil {
		return err
	}
	if d.Note != "" {
		console.Fprintf(s.Err, "note: %s\n", d.Note)
	}
	return s.Print(d, func() { s.Linef("%s", d.Message) })
}
