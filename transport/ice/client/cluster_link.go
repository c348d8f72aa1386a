package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"syscall"
	"time"

	"floe/topics"
	"floe/transport/ice/proto"
)

// noClusters is the [Clusters] of a client that serves no links, such as that of a command.
type noClusters struct{}

func (noClusters) LinkProxy(context.Context, string, topics.ID) (proto.Proxy, error) {
	return proto.Proxy{}, errors.New("no other clusters are known")
}

func (noClusters) MessageSizeMax(string) int                            { return 0 }
func (noClusters) Receives(context.Context, string, string) (_, _ bool) { return false, false }
func (noClusters) Target(topics.ID, uint64) *topics.Remote              { return nil }
func (noClusters) GatewayAddresses(string) []string                     { return nil }
func (noClusters) HomeFile() string                                     { return "" }

func (c *Client) loadHomes() {
	if err := c.homes.load(c.config.Clusters.HomeFile()); err != nil {
		c.log.Warn("links choose their receiving nodes again", "file", c.homes.path, "error", err)
	}
}

// refusedFor is how long a home must refuse a link before that moves, if its cluster cannot tell whether it runs.
const refusedFor = 2 * time.Second

var errNoLinkObject = errors.New("it does not have the topic")

// currentTarget returns the link's target, whose ids change when its cluster is replaced.
func (s *link) currentTarget() *topics.Remote {
	if to := s.client.config.Clusters.Target(s.from, s.serial); to != nil && to.Cluster != "" {
		return to
	}
	return &s.remote
}

func (s *link) retargeted() bool {
	to := s.currentTarget()
	return to.Cluster != s.remote.Cluster || to.Topic != s.remote.Topic
}

// misdirected reports whether a link to another cluster must leave its connection to a. The caller holds mu.
func (s *link) misdirected(a address) bool {
	upgraded := a.kind != endpointPeer && s.usesPeerPort()
	moved := a != s.home() && a.hostPort() != s.preferred
	return upgraded || moved || s.retargeted()
}

// resolveCluster returns the route to a topic of another floe cluster, with the one address that the link must use.
func (s *link) resolveCluster(ctx context.Context) (route, error) {
	s.mu.Lock()
	s.remote = *s.currentTarget()
	s.mu.Unlock()
	r, err := s.lookUpCluster(ctx)
	if s.retargeted() { // above all, ErrGone must not remove the link now
		return s.resolveCluster(ctx)
	}
	if err != nil {
		s.outage = homeOutage{} // the silence of a whole cluster says nothing about one node
		return r, err
	}
	a, err := s.chooseNode(ctx, r.addresses)
	r.addresses = []address{a}
	if err == nil {
		_, err = s.client.reach(ctx, r.addresses, failFast)
	}
	if err != nil && !s.usesPeerPort() {
		err = fmt.Errorf("%w (without TLS, events go to the Ice port: check --ice-published and --allow-from there)", err)
	}
	return r, err
}

// lookUpCluster returns the route through all gateways of the other cluster.
func (s *link) lookUpCluster(ctx context.Context) (route, error) {
	p, err := s.clusterProxy(ctx)
	if err != nil {
		return route{}, err
	}
	s.mu.Lock()
	s.remoteLimit = s.client.config.Clusters.MessageSizeMax(s.remote.Cluster)
	s.mu.Unlock()
	if s.usesPeerPort() {
		return s.peerRoute()
	}
	r, err := s.client.route(ctx, &p, 0, failFast)
	if !s.client.config.Selection.Ordered {
		s.rank(r.addresses)
	}
	return r, err
}

func (s *link) clusterProxy(ctx context.Context) (proto.Proxy, error) {
	if locate := s.client.config.Locate; locate != nil {
		return locate(ctx, s.from, s.remote)
	}
	return s.client.config.Clusters.LinkProxy(ctx, s.remote.Cluster, s.remote.Topic)
}

// chooseNode returns the home, and first chooses a new one among the gateways if it is gone. Only the home can detect
// a duplicate, and only its queues keep the order, so the link rather fails than leaves a home that still runs.
func (s *link) chooseNode(ctx context.Context, gateways []address) (address, error) {
	c, cluster := s.client, s.remote.Cluster
	s.mu.Lock()
	preferred, disowned, home, inherited := s.preferred, s.disownedBy, s.home(), s.path.inherited
	s.mu.Unlock()
	preferNode(gateways, cmp.Or(preferred, home.hostPort()))
	if home == (address{}) && !inherited && len(gateways) > 1 && c.config.LastReceiver != nil {
		last := c.config.LastReceiver(ctx, cluster) // this node may have had a home before it lost its disk
		if i := slices.IndexFunc(gateways, func(a address) bool { return slices.Contains(last, a.hostPort()) }); i > 0 {
			preferNode(gateways, gateways[i].hostPort())
		}
	}

	// The kind differs if there is no home yet, or if the link switches to TLS.
	if slices.ContainsFunc(gateways, func(a address) bool { return a.kind == home.kind }) {
		if a := gateways[0]; a != home && a.hostPort() == preferred {
			if _, err := c.reach(ctx, gateways[:1], failFast); err == nil {
				return a, nil
			}
		}
		if gone, err := s.checkHome(ctx, home, gateways, disowned == home); !gone {
			return home, err
		}
		gateways = moveToEnd(gateways, home)
	}
	conn, err := c.reach(ctx, moveToEnd(gateways, disowned), failFast)
	if err != nil {
		return address{}, err
	}
	s.outage = homeOutage{}
	if inherited {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.pathHome = conn.address
		return conn.address, nil
	}
	if c.homes.move(cluster, home, conn.address) {
		c.log.Info("links have a new receiving node", "cluster", s.remote.Identity.Category, "address", conn.address.hostPort())
		c.wg.Go(func() { // a slow disk must not delay the link
			if err := c.homes.save(); err != nil {
				c.log.Warn("links may reorder events at the next restart", "error", err)
			}
		})
	}
	return c.homes.get(cluster), nil
}

// checkHome reports whether the home is gone. If it is not, an error means that the link has to wait for it.
func (s *link) checkHome(ctx context.Context, home address, gateways []address, disowned bool) (gone bool, err error) {
	c, cluster := s.client, s.remote.Cluster
	if !slices.Contains(gateways, home) { // a member need not stay a gateway
		if receives, _ := c.config.Clusters.Receives(ctx, cluster, home.hostPort()); !receives {
			return true, nil
		}
	} else if len(gateways) == 1 {
		return false, nil
	}
	reach := func() error {
		limit, cancel := context.WithTimeout(ctx, c.config.SendTimeout/3) // leave time for the other nodes
		defer cancel()
		_, err := c.reach(limit, []address{home}, failFast)
		return err
	}
	err = errNoLinkObject
	if !disowned {
		err = reach()
	}
	if err == nil {
		s.outage = homeOutage{}
		return false, nil
	}
	receives, known := c.config.Clusters.Receives(ctx, cluster, home.hostPort())
	switch {
	case !receives && isRefusal(err) && reach() == nil: // it has started while its cluster was being queried
		s.outage = homeOutage{}
		return false, nil
	case known && !receives:
		return true, nil
	case known:
		s.outage = homeOutage{}
		if disowned {
			return false, nil // its replica lags
		}
		return false, fmt.Errorf("waiting for the receiving node, which still runs (to use another, drain it): %w", err)
	}
	gone = s.outage.fail(disowned || isRefusal(err), c.config.SendTimeout)
	return gone, fmt.Errorf("waiting up to %v for the receiving node: %w", c.config.SendTimeout, err)
}

// homeOutage is a period in which a home is unreachable, and its cluster responds but cannot tell why.
type homeOutage struct {
	since        time.Time
	refusedSince time.Time // the first of the current series of refusals, or zero
}

// fail records a failed attempt, and reports whether to give up the home.
func (o *homeOutage) fail(refused bool, timeout time.Duration) bool {
	if o.since.IsZero() {
		o.since = time.Now()
	}
	if !refused {
		o.refusedSince = time.Time{}
	} else if o.refusedSince.IsZero() {
		o.refusedSince = time.Now()
	}
	keepsRefusing := refused && time.Since(o.refusedSince) >= refusedFor
	return keepsRefusing || time.Since(o.since) >= timeout
}

// isRefusal reports whether the peer's host responded to a connection attempt that failed.
func isRefusal(err error) bool {
	return errors.Is(err, syscall.ECONNREFUSED) || errors.Is(err, syscall.ECONNRESET) || errors.Is(err, io.EOF) ||
		errors.Is(err, proto.ErrProtocol)
}

func moveToEnd(list []address, a address) []address {
	if i := slices.Index(list, a); i >= 0 {
		return append(slices.Delete(list, i, i+1), a)
	}
	return list
}
