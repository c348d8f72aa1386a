package icebox

import (
	"context"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"floe/cluster/wake"
	"floe/cmd/node/internal/server"
	"floe/transport/resolve"
	"floe/transport/seldom"
)

const (
	// lookUpTimeout limits a DNS query that delays the start.
	lookUpTimeout = 2 * time.Second
	// replicaNamesExpire is how often the replicas' host names are resolved again.
	replicaNamesExpire = time.Minute
)

// replicaHosts holds the IP addresses of a replicated service's hosts. It is safe for concurrent use.
type replicaHosts struct {
	// quietUntil is the end of the start under IceGrid, when replicas often call before the registry has their address.
	// Earlier refusals are not logged.
	quietUntil time.Time

	log     hclog.Logger
	logged  seldom.Lines[netip.Addr]
	refused wake.Broadcast // a client was refused, and may be a replica that has moved

	mu      sync.Mutex
	byEntry map[string][]netip.Addr // by entry of the join list
}

// Admits reports whether a client is on this machine or on the host of a replica.
func (h *replicaHosts) Admits(ip netip.Addr) bool {
	if ip = ip.Unmap().WithZone(""); ip.IsLoopback() || slices.Contains(h.addresses(), ip) {
		return true
	}
	h.refused.Fire()
	if time.Now().Before(h.quietUntil) {
		return false
	}
	if withheld, ok := h.logged.May("peer", ip, time.Now()); ok {
		h.log.Warn("the peer port refused a host that is not a replica's", "host", ip, "suppressed", withheld)
	}
	return false
}

func (h *replicaHosts) addresses() []netip.Addr {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Concat(slices.Collect(maps.Values(h.byEntry))...)
}

// Ranges returns the other hosts that are admitted now.
func (h *replicaHosts) Ranges() (all []netip.Prefix) {
	for _, ip := range slices.Compact(slices.SortedFunc(slices.Values(h.addresses()), netip.Addr.Compare)) {
		if !ip.IsLoopback() {
			all = append(all, netip.PrefixFrom(ip, ip.BitLen()))
		}
	}
	return all
}

// learn records that an entry of the join list leads to address. If the lookup fails, the earlier result stays valid.
func (h *replicaHosts) learn(ctx context.Context, entry, address string) {
	host, _, _ := net.SplitHostPort(address)
	ips, err := resolve.IP(ctx, host)
	if err != nil {
		h.log.Debug("cannot resolve the host of a replica", "host", host, "error", err)
		return
	}
	for i := range ips {
		ips[i] = ips[i].Unmap().WithZone("")
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.byEntry[entry] = ips
}

// newReplicaHosts resolves the entries of a join list that are addresses. The others need the Ice locator.
func newReplicaHosts(join []string, log hclog.Logger) *replicaHosts {
	h := &replicaHosts{log: log, byEntry: map[string][]netip.Addr{}}
	ctx, cancel := context.WithTimeout(context.Background(), lookUpTimeout)
	defer cancel()
	var all sync.WaitGroup
	for _, entry := range join {
		if strings.HasSuffix(entry, adapterSuffix) {
			h.quietUntil = time.Now().Add(5 * time.Second)
		} else {
			all.Go(func() { h.learn(ctx, entry, entry) })
		}
	}
	all.Wait()
	return h
}

// track looks each replica up again after a refusal, at most once a second. A replica that was refused
// because its address is new gets through when it retries.
func (h *replicaHosts) track(ctx context.Context, join []string, locate func(context.Context, string) ([]string, error)) {
	var all sync.WaitGroup
	for _, entry := range join {
		all.Go(func() {
			for refused := h.refused.Next(); wake.After(ctx, time.Second); {
				if strings.HasSuffix(entry, adapterSuffix) {
					// Only on demand, because the lookup makes IceGrid start that server. locate records the result.
					wake.On(ctx, refused)
					refused = h.refused.Next()
					_, _ = locate(ctx, entry)
					continue
				}
				wake.After(ctx, replicaNamesExpire, refused)
				refused = h.refused.Next()
				h.learn(ctx, entry, entry)
			}
		})
	}
	all.Wait()
}

// placePeerPort chooses the address of a replica's peer port if the configuration says "every interface". Unlike an Ice
// adapter, the port has one address, which the other replicas must be able to reach.
func placePeerPort(ctx context.Context, c *server.Config) error {
	address, onlyReplicas, err := c.PeerPort()
	if err != nil {
		return err
	}
	at, err := netip.ParseAddrPort(address)
	if err != nil || !at.Addr().IsUnspecified() || !c.IceBox || c.Advertise != "" ||
		c.IceOlderData && !onlyReplicas {
		return nil
	}
	r := c.IceService.Replica
	ip, advertise := r.ListedIP, ""
	switch {
	case ip.IsValid() && !ip.IsLoopback():
		if !slices.Contains(server.InterfaceAddresses(), ip) { // behind NAT
			advertise = r.ListedHost
		}
	case !ip.IsValid() && r.ListedHost != "": // the name does not resolve yet
		advertise = r.ListedHost
	case len(r.PeerAdapters) == 0 && len(r.Peers) > 0:
		// Many hosts resolve their own name to a loopback address, while the others resolve it to a real one.
		var hosts []string
		for _, peer := range r.Peers {
			host, _, _ := net.SplitHostPort(peer)
			hosts = append(hosts, host)
		}
		if source, remote := sourceToward(ctx, hosts); remote {
			ip, advertise = source, source.String()
		}
	default:
		var hosts []string
		for _, e := range r.Node.Registration.Locator.Endpoints {
			hosts = append(hosts, e.Host)
		}
		ip, _ = sourceToward(ctx, hosts)
	}
	switch {
	case advertise != "" && ip.Is6():
		ip = netip.IPv6Unspecified()
	case advertise != "":
		ip = at.Addr()
	case !ip.IsValid():
		ip = loopback
	}
	c.Listen = maps.Clone(c.Listen)
	c.Listen["peer"], c.PeerAdvertise = netip.AddrPortFrom(ip, at.Port()).String(), advertise
	return nil
}

var loopback = netip.MustParseAddr("127.0.0.1")

// sourceToward returns the address from which this machine reaches the first of hosts that is not a loopback address.
// Without such a route it returns the first address of an interface. remote is false if all hosts are on loopback.
func sourceToward(ctx context.Context, hosts []string) (source netip.Addr, remote bool) {
	for _, host := range hosts {
		dialer := resolve.Dialer{Timeout: lookUpTimeout}
		conn, err := dialer.DialContext(ctx, "udp", net.JoinHostPort(host, "9")) // selects a route, and sends nothing
		if err != nil {
			remote = true
			continue
		}
		source = conn.LocalAddr().(*net.UDPAddr).AddrPort().Addr().Unmap().WithZone("")
		_ = conn.Close()
		if !source.IsLoopback() {
			return source, true
		}
	}
	return append(server.InterfaceAddresses(), loopback)[0], remote
}
