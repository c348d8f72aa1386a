package command

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"al.essio.dev/pkg/shellescape"

	"floe/transport/http/api"
	"floe/transport/http/client"
)

// clientOf returns a client with the session's settings for a single node. The caller must close it.
func (s *Session) clientOf(address string) *client.Client {
	config := s.Config
	config.Addresses = []string{address}
	return client.New(config)
}

// SelectNode directs the session to one node: the one whose id is in ids, or, if ids is empty, the only one in --addr.
func (s *Session) SelectNode(ctx context.Context, command string, ids []string) error {
	switch listed := s.Config.Addresses; {
	case len(ids) == 0 && len(listed) > 1: // with failover, the command could act on the wrong node
		return Usagef("`%s' acts on one node, but --addr (or FLOE_ADDR) names %d: "+
			"give a node id from floe members, or choose one, such as --addr %s", command, len(listed), shellescape.Quote(listed[0]))
	case len(ids) == 0:
		return nil
	case ids[0] == "":
		return Usagef("`%s': the node id is empty", command)
	}
	address, err := s.FindNode(ctx, ids[0])
	if err != nil {
		return err
	}
	s.selected = s.clientOf(address)
	s.Client, s.Config.Addresses = s.selected, []string{address}
	return nil
}

// CloseSelected closes the client that SelectNode created, if any.
func (s *Session) CloseSelected() {
	if s.selected != nil {
		s.selected.Close()
	}
}

// NodeDownError means that a member does not respond at any known HTTP address.
type NodeDownError struct {
	id    string
	cause error
}

func (e *NodeDownError) Error() string { return fmt.Sprintf("node %s: %v", e.id, e.cause) }

func (e *NodeDownError) Unwrap() error { return e.cause }

// identity is a node's response to the question who it is.
type identity struct {
	address string
	status  api.Status
	err     error
	// cluster is the id of the cluster that published address. It is empty if the user gave the address.
	cluster string
}

// FindNode returns the HTTP address of a node. It asks the nodes in --addr, and the addresses that they know for id, in
// parallel. Only a node that confirms its id counts: behind NAT, a published address may lead to another node.
func (s *Session) FindNode(ctx context.Context, id string) (string, error) {
	ctx, cancel := context.WithCancel(ctx)
	var asking sync.WaitGroup
	defer asking.Wait()
	defer cancel()
	responses, asked := make(chan identity), map[string]bool{}
	ask := func(address, cluster string) {
		if asked[address] {
			return
		}
		asked[address] = true
		asking.Go(func() {
			select {
			case responses <- s.identify(ctx, address, cluster):
			case <-ctx.Done():
			}
		})
	}
	for _, address := range s.Config.Addresses {
		ask(address, "")
	}
	var all []identity
	for len(all) < len(asked) {
		var r identity
		select {
		case r = <-responses:
		case <-ctx.Done():
			return "", &api.Error{Kind: api.Cancelled, Message: "canceled"}
		}
		if r.err == nil && r.status.Node == id && (r.cluster == "" || r.cluster == r.status.ClusterID) {
			return r.address, nil
		}
		all = append(all, r)
		for _, address := range r.addressesOf(id) {
			ask(address, r.status.ClusterID)
		}
	}
	return "", notFound(id, all)
}

func (s *Session) identify(ctx context.Context, address, cluster string) identity {
	config := s.Config
	config.Addresses, config.Stale, config.OnStale = []string{address}, true, nil
	node := client.New(config)
	defer node.Close()
	status, err := node.Status(ctx)
	return identity{address, status, err, cluster}
}

// identifyTimeout limits how long an unresponsive address delays a command that does not need it.
const identifyTimeout = 2 * time.Second

// CheckOneCluster returns an error if the nodes in --addr belong to different clusters. Commands would then change
// whichever responds first.
func (s *Session) CheckOneCluster(ctx context.Context) error {
	addresses := s.Config.Addresses
	if len(addresses) < 2 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, identifyTimeout)
	defer cancel()
	clusters := make([]string, len(addresses))
	var asking sync.WaitGroup
	for i, address := range addresses {
		asking.Go(func() { clusters[i] = s.identify(ctx, address, "").status.ClusterID })
	}
	asking.Wait()
	first := slices.IndexFunc(clusters, func(id string) bool { return id != "" })
	for i, id := range clusters {
		if id != "" && id != clusters[first] {
			return fmt.Errorf("--addr (or FLOE_ADDR) names nodes of different clusters: %s is in %s, and %s in %s",
				addresses[first], clusters[first], addresses[i], id)
		}
	}
	return nil
}

// addressesOf returns the HTTP addresses that a node in --addr knows for the member id, with the scheme of that node.
// It omits the loopback addresses of another machine, so that the token is not sent to an unrelated local port.
func (r identity) addressesOf(id string) (addresses []string) {
	if r.cluster != "" {
		return nil
	}
	_, host := client.SplitAddress(r.address)
	for _, m := range r.status.Members {
		for _, address := range m.Addresses["http"] {
			if m.ID == id && (!isLoopback(address) || isLoopback(host)) {
				addresses = append(addresses, strings.TrimSuffix(r.address, host)+address)
			}
		}
	}
	return addresses
}

func isLoopback(address string) bool {
	host, _, _ := net.SplitHostPort(address) // empty on error
	ip, _ := netip.ParseAddr(host)
	return ip.IsLoopback() || host == "localhost"
}

// notFound explains why none of the responses came from the node id.
func notFound(id string, responses []identity) error {
	slices.SortFunc(responses, func(a, b identity) int { return cmp.Compare(a.address, b.address) })
	var members, published []string
	var failed []error
	for _, r := range responses {
		if r.cluster == "" {
			failed = append(failed, r.err)
			published = append(published, r.addressesOf(id)...)
			for _, m := range r.status.Members {
				members = append(members, m.ID)
			}
		}
	}
	slices.Sort(members)
	switch {
	case len(members) == 0 && errors.Join(failed...) != nil:
		return combine(failed)
	case !slices.Contains(members, id):
		return &api.Error{Kind: api.NoSuchNode, Message: fmt.Sprintf(
			"node %s is not in the cluster; floe members lists those that are%s",
			id, DidYouMean(id, slices.Values(slices.Compact(members))))}
	}
	why := "it publishes no HTTP address that this machine can use"
	for _, r := range responses {
		switch {
		case !slices.Contains(published, r.address):
		case r.err != nil:
			return &NodeDownError{id, r.err}
		default:
			why = fmt.Sprintf("its address %s leads to node %s of cluster %s",
				r.address, r.status.Node, r.status.ClusterID)
		}
	}
	return &NodeDownError{id, &api.Error{Kind: api.Unreachable, Message: why + "; give its address with --addr"}}
}

// AskEach calls ask for each node in --addr in parallel, and returns the results in that order. If there are several
// nodes, the error names those that failed.
func AskEach[T any](s *Session, ask func(*client.Client) (T, error)) ([]T, error) {
	addresses := s.Config.Addresses
	results, errs := make([]T, len(addresses)), make([]error, len(addresses))
	var asking sync.WaitGroup
	for i, address := range addresses {
		asking.Go(func() {
			node := s.clientOf(address)
			defer node.Close()
			results[i], errs[i] = ask(node)
			refused, ok := errors.AsType[*api.Error](errs[i])
			if ok && refused.Kind != api.Unreachable && len(addresses) > 1 { // Unreachable has the address already
				errs[i] = fmt.Errorf("%s: %w", address, errs[i])
			}
		})
	}
	asking.Wait()
	return results, combine(errs)
}

// combine is like errors.Join, but keeps the messages on one line, as is usual for the errors of nodes.
func combine(errs []error) (all error) {
	for _, err := range errs {
		if all == nil {
			all = err
		} else if err != nil {
			all = fmt.Errorf("%w; %w", all, err)
		}
	}
	return all
}
