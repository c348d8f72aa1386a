package cli

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/pflag"

	"floe/cmd/node/internal/server"
	"floe/transport/http/api"
	"floe/transport/http/client"
)

func nodeCommands() []*command {
	return []*command{
		{name: "status", args: "", min: 0, max: 0, prints: true, reads: true, shell: true,
			short: "show the cluster's state and problems; works without a leader",
			flags: func(f *pflag.FlagSet) {
				f.Bool("all", false, fmt.Sprintf("list every node and problem, also with more than %d nodes", largeCluster))
			},
			example: "floe status\nfloe status --json",
			run:     runStatus},
		{name: "ready", args: "", min: 0, max: 0, prints: true, one: true,
			short: "check that the node at --addr is ready, for container health checks",
			long:  "Exit 0 if the node at --addr has caught up with a leader, or 4 with the reason.\nIt needs no token.",
			flags: func(f *pflag.FlagSet) {
				f.Bool("traffic", false, "only check that it accepts events and messages, which needs no quorum")
			},
			example: "floe ready\nfloe ready --traffic",
			run:     runReady},
		{name: "members", args: "", min: 0, max: 0, prints: true, reads: true, shell: true,
			short:   "list the cluster's nodes; works without a leader",
			example: "floe members --addr 127.0.0.2:7480,127.0.0.3:7480",
			run:     runMembers},
		{name: "join", args: "HOST:PORT", min: 1, max: 1, prints: true, one: true,
			short: "join the node at --addr to a cluster",
			long: `Join the node at --addr to the cluster with the peer address HOST:PORT. The node
must have left or been removed from its cluster, or be a single-node cluster
without changes.`,
			flags:   joinTokenFlag,
			example: "floe join 10.0.0.1:7400",
			run:     runJoin},
		{name: "leave", args: "", min: 0, max: 0, prints: true, one: true,
			short: "remove the node at --addr from its cluster and stop it",
			long: `The node at --addr transfers leadership, leaves its cluster, delivers queued
events and exits; the command waits for that. Its data is kept. If restarted, it
idles until floe join. The last node of a cluster cannot leave.`,
			example: "floe leave --addr 10.0.0.3:7480",
			run:     runLeave},
		{name: "remove", args: "ID", node: firstArg, min: 1, max: 1, prints: true,
			short: "remove a node from the cluster",
			long: `Remove a node from the cluster, whether it is running or not. A running node then
idles until floe join. The removal is refused if the remaining voters would have
no quorum.`,
			flags: func(f *pflag.FlagSet) {
				f.Bool("force", false, "wait longer (3s) for the remaining voters")
			},
			example: "floe remove n3",
			run:     runRemove},
		{name: "transfer", args: "[ID]", node: firstArg, min: 0, max: 1, prints: true,
			short:   "transfer leadership, optionally to a given node",
			example: "floe transfer n2",
			run:     runTransfer},
		{name: "drain", args: "", min: 0, max: 0, prints: true, one: true,
			short: "drain the node at --addr for maintenance",
			long: `The node at --addr hands over leadership and its RMR applications, closes Ice
and NATS connections gracefully and waits until its queues are empty. It stays a
member and serves HTTP. Until --undo or a restart, it refuses Ice and NATS
connections, /readyz answers 503, and members and status show it as draining.`,
			flags:   func(f *pflag.FlagSet) { f.Bool("undo", false, "return the node to service") },
			example: "floe drain\nfloe drain --undo",
			run:     runDrain},
	}
}

func joinTokenFlag(f *pflag.FlagSet) {
	f.Var(newText(""), "join-token", "`TOKEN` from floe token join, if the cluster requires one")
	f.Var(newText(""), "join-token-file", "`FILE` with the join token, which keeps it out of the process list")
}

func runStatus(ctx context.Context, s *session, c *call) error {
	st, err := s.client.Status(ctx)
	if err != nil {
		return err
	}
	return s.print(st, func() { s.sayStatus(st, c.bool("all")) })
}

func (s *session) sayStatus(st api.Status, all bool) {
	leader := st.Leader
	if leader == "" {
		leader = "none"
	}
	s.say("cluster    %s", st.ClusterID)
	s.say("node       %s (%s)", st.Node, roleText(st.Role, draining(st)))
	s.say("leader     %s in term %d", leader, st.Term)
	s.say("applied    %d, digest %s", st.AppliedIndex, st.Digest)
	s.say("topics     %d", st.Topics)
	s.say("data       %s", st.Data)
	if c := st.Certificate; c != nil {
		s.say("tls        node %s of %s until %s, authority until %s", c.Node, c.Cluster, c.Ends.Format(time.DateOnly), c.AuthorityEnds.Format(time.DateOnly))
	}
	for _, name := range server.ListenerNames {
		if at := st.Listeners[name]; at != "" {
			s.say("%-10s %s%s", name, at, plainText(st.Plain, name))
		}
	}
	if st.IceAllow != "" {
		s.say("%-10s %s", "ice-allow", st.IceAllow)
	}
	if st.RMRAllow != "" {
		s.say("%-10s %s", "rmr-allow", st.RMRAllow)
	}
	s.say("")
	shown, rest := st, ""
	if !all {
		shown, rest = briefStatus(st)
	}
	s.sayNodes(shown)
	if rest != "" {
		s.say("other non-voters: %s; see floe status --all", rest)
	}
	s.sayBacklogs(st)
	if len(st.Problems) == 0 {
		return
	}
	s.say("\nproblems:")
	for _, p := range shown.Problems {
		s.say("  %s", p)
	}
}

// plainText says of a listener in the clear who may use it.
func plainText(plain map[string][]string, name string) string {
	ranges, is := plain[name]
	switch {
	case !is:
		return ""
	case len(ranges) == 0:
		return "  plain, this machine only"
	case slices.Contains(ranges, "0.0.0.0/0"):
		return "  plain, anybody"
	}
	return "  plain, loopback and " + strings.Join(ranges, ", ")
}

func runReady(ctx context.Context, s *session, c *call) error {
	probe := s.client.Ready
	if c.bool("traffic") {
		probe = s.client.ReadyForTraffic
	}
	return s.done(api.Done{Message: "ready"}, probe(ctx))
}

func runMembers(ctx context.Context, s *session, _ *call) error {
	all, err := s.client.Members(ctx)
	if err != nil {
		return err
	}
	return s.print(all, func() { s.sayMembers(all) })
}

func (s *session) sayMembers(all []api.Member) {
	w := tabwriter.NewWriter(s.out, 0, 8, 2, ' ', 0)
	fmt.Fprintln(w, "ID\tADDRESS\tROLE\tVOTER\tVERSION")
	for _, m := range all {
		fprintf(w, "%s\t%s\t%s\t%t\t%s\n", m.ID, m.Address, roleText(m.Role, m.Draining), m.Voter, m.Version)
	}
	_ = w.Flush() // stdout is gone if this fails
}

func roleText(role string, draining bool) string {
	if draining {
		return role + ", draining"
	}
	return role
}

// draining tells whether the node that answers is.
func draining(st api.Status) bool {
	return slices.ContainsFunc(st.Members, func(m api.Member) bool { return m.ID == st.Node && m.Draining })
}

func runJoin(ctx context.Context, s *session, c *call) error {
	addresses := newAddresses("")
	if err := addresses.Set(c.args[0]); err != nil {
		return usagef("`join': %v", err)
	}
	token, err := joinToken(c.flags)
	if err != nil {
		return err
	}
	done, err := s.client.Join(ctx, strings.Split(addresses.text, ","), token)
	return s.done(done, err)
}

func runLeave(ctx context.Context, s *session, _ *call) error {
	st, err := s.client.Status(ctx)
	if err != nil {
		return err
	}
	done, err := s.client.Leave(ctx)
	if err == nil && !awaitClosed(ctx, portsOf(s.config.Addresses[0], st.Listeners), endTime) {
		fprintf(s.err, "the node left, but its process has not ended within %s\n", endTime)
	}
	return s.done(done, err)
}

// endTime bounds the wait for the process of a node that left. It delivers
// what is queued first.
const endTime = 10 * time.Second

// portsOf returns where the listeners for HTTP and for other nodes, which is
// the last to close, are reached by who reaches HTTP at the address.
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

// awaitClosed waits until nobody listens at the addresses any more, and tells
// whether it saw that within the time.
func awaitClosed(ctx context.Context, addresses []string, limit time.Duration) bool {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	var dialer net.Dialer
	for len(addresses) > 0 {
		c, err := dialer.DialContext(ctx, "tcp", addresses[0])
		if ctx.Err() != nil || errors.Is(err, context.DeadlineExceeded) { // the dialler may notice the limit first
			return false
		}
		if err != nil {
			addresses = addresses[1:]
			continue
		}
		_ = c.Close() // only knocked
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
	done, err := s.client.Remove(ctx, c.args[0], c.bool("force"))
	return s.done(done, err)
}

func runTransfer(ctx context.Context, s *session, c *call) error {
	id := ""
	if len(c.args) == 1 {
		id = c.args[0]
		if id == "" {
			return usagef("`transfer' needs the id of a node, or nothing")
		}
	}
	done, err := s.client.Transfer(ctx, id)
	return s.done(done, err)
}

func runDrain(ctx context.Context, s *session, c *call) error {
	done, err := s.client.Drain(ctx, c.bool("undo"))
	return s.done(done, err)
}

func (s *session) done(d api.Done, err error) error {
	if err != nil {
		return err
	}
	return s.print(d, func() { s.say("%s", d.Message) })
}
