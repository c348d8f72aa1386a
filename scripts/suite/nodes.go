package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"floe/scripts/suite/lab"
	"floe/scripts/suite/workload"
	"floe/transport/certs"
	"floe/transport/http/api"
	"floe/transport/http/client"
)

// labNodes returns nodes of a lab for the clients. With TLS, they have the administrator's certificate.
func labNodes(l *lab.Lab, members []*lab.Node) ([]workload.Node, error) {
	var nodes []workload.Node
	for _, n := range members {
		node := workload.Node{Name: n.Name, NonVoter: n.NonVoter, HTTP: n.HTTP(), IceHost: n.Host, IcePort: lab.IcePort,
			RMR: n.RMR(), RTG: n.RTG(), NATS: n.NATS(), Local: n.Host, Within: n.Within, IceNow: n.Ice}
		if l.TLS {
			var err error
			if node.TLS, err = certs.Client(n.Admin()); err != nil {
				return nil, err
			}
		}
		nodes = append(nodes, node)
	}
	return nodes, nil
}

// useToken creates an access token, and makes the clients present it instead of a certificate.
func (r *run) useToken(ctx context.Context) error {
	c := r.nodes[0].Client(client.Config{})
	defer c.Close()
	token, err := c.AddToken(ctx, api.NewToken{Name: "suite", Role: "cluster"})
	if err != nil {
		return fmt.Errorf("create a token: %w", err)
	}
	for i := range r.nodes {
		r.nodes[i].Token = token.Secret
	}
	if !r.lab.TLS {
		return r.lab.UseToken(token.Secret)
	}
	config, err := certs.Client(certs.Files{CA: r.lab.Nodes[0].Admin().CA})
	for i := range r.nodes {
		r.nodes[i].TLS = config
	}
	return err
}

// deniesByDefault reports whether the run limits access as the production guide does. The grant needs clients with
// addresses in the lab's network, and a release that has grants. Links between clusters would need more grants.
func (r *run) deniesByDefault() bool {
	return r.lab.TLS && r.lab.Namespaces && r.lab.OtherBinary == "" && r.far == nil && r.operator == nil && r.paths == nil
}

// denyByDefault admits the Ice and RMR clients by a grant for their network, and then sets the access default to deny.
func (r *run) denyByDefault(ctx context.Context) error {
	c := r.nodes[0].Client(client.Config{})
	defer c.Close()

	every := []string{">"}
	grant := api.Grant{Who: r.lab.Network(), Permissions: api.Permissions{Manage: every, Publish: every, Subscribe: every}}
	if _, err := c.SetGrant(ctx, grant, false); err != nil {
		return fmt.Errorf("grant access to %s: %w", grant.Who, err)
	}
	if _, err := c.SetAccessDefault(ctx, "deny", false); err != nil {
		return fmt.Errorf("set the access default: %w", err)
	}
	return nil
}

// founders is the --bootstrap-expect of the production guide. Further nodes join later, and have the flag too.
const founders = 3

// startNodes starts the first nodes of one of a lab's clusters and waits until they are all ready members.
func startNodes(ctx context.Context, l *lab.Lab, nodes []workload.Node) error {
	site := l.Site(nodes[0].Name != l.Nodes[0].Name)[:len(nodes)]
	for i, n := range site {
		if i >= n.Founders() && !n.Running() {
			err := pollWhileRunning(ctx, site[:i], "a join token", func() error { return l.Invite(ctx, n) })
			if err != nil {
				return err
			}
		}
		if err := n.Start(); err != nil {
			return err
		}
	}
	return pollWhileRunning(ctx, site, "the cluster to form", func() error {
		if err := allReady(ctx, nodes); err != nil {
			return err
		}
		return allVote(ctx, nodes)
	})
}

// pollWhileRunning is like poll, but fails at once if one of the nodes has exited, as it does for a bad flag.
func pollWhileRunning(ctx context.Context, nodes []*lab.Node, what string, f func() error) error {
	var exited error
	err := poll(ctx, what, func() error {
		i := slices.IndexFunc(nodes, func(n *lab.Node) bool { return !n.Running() })
		if i < 0 {
			return f()
		}
		output, err := nodes[i].LogTail(5)
		exited = errors.Join(err, &lab.StartError{Node: nodes[i].Name, Output: strings.TrimSpace(output)})
		return nil
	})
	return errors.Join(err, exited)
}

// awaitReady waits until every node passes its readiness probe.
func awaitReady(ctx context.Context, nodes []workload.Node) error {
	return poll(ctx, "all nodes to be ready", func() error { return allReady(ctx, nodes) })
}

func allReady(ctx context.Context, nodes []workload.Node) error {
	for _, n := range nodes {
		if err := ready(ctx, n); err != nil {
			return fmt.Errorf("%s: %w", n.Name, err)
		}
	}
	return nil
}

// poll calls f until it returns nil. If ctx is done first, poll returns f's last error.
func poll(ctx context.Context, what string, f func() error) error {
	tick := time.NewTicker(50 * time.Millisecond)
	defer tick.Stop()
	for {
		err := f()
		if err == nil {
			return nil
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("timed out waiting for %s: %w", what, err)
		case <-tick.C:
		}
	}
}

func ready(ctx context.Context, n workload.Node) error { return readyWithin(ctx, n, time.Second) }

func readyWithin(ctx context.Context, n workload.Node, limit time.Duration) error {
	c := n.Client(client.Config{Timeout: limit})
	defer c.Close()
	return c.Ready(ctx)
}

// allVote returns an error unless every node lists every node as a member in its intended role. All nodes are queried,
// because one that is catching up has an outdated configuration. Any additional voter must be reachable; otherwise a
// fault on a minority of the nodes could cost the quorum.
func allVote(ctx context.Context, nodes []workload.Node) error {
	for _, queried := range nodes {
		members, err := membersReportedBy(ctx, queried)
		if err != nil {
			return err
		}
		for _, n := range nodes {
			if !slices.ContainsFunc(members, func(m api.Member) bool { return m.ID == n.Name && m.Voter != n.NonVoter }) {
				return fmt.Errorf("%s does not list %s in its intended role", queried.Name, n.Name)
			}
		}
		for _, m := range members {
			if m.Voter && m.Role == "unreachable" {
				return fmt.Errorf("%s cannot reach voter %s", queried.Name, m.ID)
			}
		}
	}
	return nil
}

func membersReportedBy(ctx context.Context, n workload.Node) ([]api.Member, error) {
	c := n.Client(client.Config{})
	defer c.Close()
	return c.Members(ctx)
}

// checkAdvertised returns an error if a member publishes its wildcard address. No workload would notice that for HTTP or
// NATS, because their clients are given the addresses.
func checkAdvertised(ctx context.Context, n workload.Node) error {
	members, err := membersReportedBy(ctx, n)
	if err != nil {
		return err
	}

	for _, m := range members {
		for listener, addresses := range m.Addresses {
			if listener != "rmr-bound" && strings.Contains(strings.Join(addresses, " "), "0.0.0.0") {
				return fmt.Errorf("node %s advertises its listener %s at %s", m.ID, listener, strings.Join(addresses, ", "))
			}
		}
	}
	return nil
}
