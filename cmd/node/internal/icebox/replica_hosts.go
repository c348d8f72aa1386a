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

	"floe/cluster"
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
//
// The peer port is open to the cluster's members, and the list of replicas decides which other hosts may join. The host
// of a former member gets only the calls with which it learns its fate and hands its events over.
type replicaHosts struct {
	// quietUntil is the end of the start under IceGrid, when replicas often call before the registry has their address.
	// Earlier refusals are not logged.
	quietUntil time.Time

	log     hclog.Logger
	logged  seldom.Lines[netip.Addr]
	refused wake.Broadcast // a client was refused, and may be a replica that has moved

	mu      sync.Mutex
	byEntry map[string][]netip.Addr // by entry of the join list
	named   map[string]namedVoters  // by entry of the join list
	members []netip.Addr
	applied uint64       // the index of the state that members is from
	known   []netip.Addr // the hosts of past and present members, oldest first
}

// Admits reports whether a client is on this machine or on the host of a listed replica, a member or a former member.
func (h *replicaHosts) Admits(ip netip.Addr) bool {
	ip = ip.Unmap().WithZone("")
	if h.isCurrent(ip) || h.isKnown(ip) {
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

// Former reports whether an admitted client is on a host that is neither listed nor a member's.
func (h *replicaHosts) Former(ip netip.Addr) bool {
	if h.isCurrent(ip.Unmap().WithZone("")) {
		return false
	}
	h.refused.Fire() // a replica may have moved back
	return true
}

func (h *replicaHosts) isCurrent(ip netip.Addr) bool {
	return ip.IsLoopback() || slices.Contains(h.addresses(), ip)
}

func (h *replicaHosts) isKnown(ip netip.Addr) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Contains(h.known, ip)
}

// addresses returns the hosts to which the whole peer port is open.
func (h *replicaHosts) addresses() []netip.Addr {
	h.mu.Lock()
	defer h.mu.Unlock()
	all := slices.Clone(h.members)
	for _, listed := range h.byEntry {
		all = append(all, listed...)
	}
	for _, voters := range h.named {
		if voters.applied > h.applied {
			all = append(all, voters.hosts...)
		}
	}
	return all
}

// Ranges returns the other hosts that are admitted now, without the former ones.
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
	ips := h.lookUp(ctx, address)
	if len(ips) == 0 {
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.byEntry[entry] = ips
}

// lookUp returns the IP addresses of a host:port, or nil.
func (h *replicaHosts) lookUp(ctx context.Context, address string) []netip.Addr {
	host, _, _ := net.SplitHostPort(address)
	ips, err := resolve.IP(ctx, host)
	if err != nil {
		h.log.Debug("cannot resolve the host of a replica", "host", host, "error", err)
		return nil
	}
	for i := range ips {
		ips[i] = ips[i].Unmap().WithZone("")
	}
	return ips
}

// newReplicaHosts resolves the entries of a join list that are addresses. The others need the Ice locator.
func newReplicaHosts(join []string, log hclog.Logger) *replicaHosts {
	h := &replicaHosts{log: log, byEntry: map[string][]netip.Addr{}, named: map[string]namedVoters{}}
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

// track looks each replica up again after a refusal, at most once a second, and asks it for the voters. A replica that was
// refused because its address is new gets through when it retries.
func (h *replicaHosts) track(ctx context.Context, node *cluster.Node, join []string,
	locate func(context.Context, string) ([]string, error),
) {
	var all sync.WaitGroup
	for _, entry := range join {
		all.Go(func() {
			for refused := h.refused.Next(); wake.After(ctx, time.Second); {
				if strings.HasSuffix(entry, adapterSuffix) {
					// Only on demand, because the lookup makes IceGrid start that server. locate records the result.
					wake.On(ctx, refused)
					refused = h.refused.Next()
					found, _ := locate(ctx, entry) // the next refusal repeats a failed lookup
					for _, address := range found {
						h.askForVoters(ctx, node, entry, address)
					}
					continue
				}
				wake.After(ctx, replicaNamesExpire, refused)
				refused = h.refused.Next()
				h.learn(ctx, entry, entry)
				h.askForVoters(ctx, node, entry, entry)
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
