package main

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"time"

	"floe/scripts/suite/lab"
	"floe/scripts/suite/schedule"
	"floe/scripts/suite/workload"
	"floe/transport/http/api"
	"floe/transport/http/client"
)

func (r *run) listen(node string) (net.Listener, error) {
	n, err := r.lab.Node(node)
	if err != nil {
		return nil, err
	}
	return n.Listen()
}

// steps returns the schedule without the faults that this machine cannot inject.
func (r *run) steps() []schedule.Step {
	return slices.DeleteFunc(r.options.schedule(), func(s schedule.Step) bool { return !r.possible(s) })
}

func (r *run) possible(s schedule.Step) bool {
	return (r.lab.Namespaces || !s.Kind.NeedsRoot()) && (r.lab.Clocks || !s.Kind.NeedsClock())
}

// lasting returns the lasting fault, if the run has one and this machine can inject it.
func (r *run) lasting() (schedule.Step, bool) {
	s, ok := r.options.lasting()
	return s, ok && r.possible(s)
}

// startNodes starts the nodes and waits until they are all ready members of one cluster.
func startNodes(ctx context.Context, all []*lab.Node) error {
	var nodes []workload.Node
	for _, n := range all {
		if err := n.Start(); err != nil {
			return err
		}
		nodes = append(nodes, workload.Node{Name: n.Name, HTTP: n.HTTP(), NonVoter: n.NonVoter})
	}
	if err := awaitReady(ctx, nodes); err != nil {
		return err
	}
	return poll(ctx, "all nodes to be voters", func() error { return allVote(ctx, nodes) })
}

// awaitReady waits until every node passes its readiness probe.
func awaitReady(ctx context.Context, nodes []workload.Node) error {
	return poll(ctx, "all nodes to be ready", func() error {
		for _, n := range nodes {
			if err := ready(ctx, n); err != nil {
				return fmt.Errorf("%s: %w", n.Name, err)
			}
		}
		return nil
	})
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

func ready(ctx context.Context, n workload.Node) error {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+n.HTTP+"/readyz", nil)
	if err != nil {
		return err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	text, _ := io.ReadAll(io.LimitReader(response.Body, 4096)) // the body only adds detail to the status
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %s", response.Status, strings.TrimSpace(string(text)))
	}
	return nil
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
	c := client.New(client.Config{Addresses: []string{n.HTTP}})
	defer c.Close()
	return c.Members(ctx)
}
