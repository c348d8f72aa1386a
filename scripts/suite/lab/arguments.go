package lab

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// arguments returns the arguments of floe start.
func (n *Node) arguments() []string {
	data := n.Data()
	if n.Empty {
		data = n.emptyData()
	}
	args := append([]string{"start", "--data", data}, n.addressFlags()...)
	if !n.lab.TLS || n.Founders() == 1 { // in the production guide, the certificate gives the id
		args = append(args, "--id", n.Name)
	}
	if n.lab.Namespaces { // floe needs these flags to listen on a non-loopback address
		args = append(args, "--allow-from", n.lab.Network())
		if !n.lab.TLS {
			args = append(args, "--insecure=peer,http")
		}
	}
	if n.lab.TLS {
		args = slices.Concat(args, n.tlsFlags(n.Name), n.lab.tokenFlags(n),
			[]string{"--gossip-key-file", n.secret("gossip.key")})
		if other := n.lab.Site(!n.Far); len(other) > 0 {
			args = append(args, "--clusters-ca", other[0].Admin().CA)
		}
	}
	if n.Far {
		args = append(args, "--ice", n.Ice())
	}
	if n.Rejoin {
		args = append(args, "--rejoin")
	}
	if n.lab.NATS {
		args = append(args, "--nats", fmt.Sprintf(":%d", NATSPort))
	}
	if n.NonVoter {
		args = append(args, "--non-voter")
	}
	if n.lab.Replicas { // their configuration lists the others
		args = append(args, n.replicaFlags()...)
	} else {
		args = append(args, n.joinFlags()...)
	}
	return append(append(args, n.lab.Flags...), n.next.flags...)
}

// Founders returns how many of its first nodes form the node's cluster. They need no join token.
func (n *Node) Founders() int {
	if expect := n.lab.BootstrapExpect; expect > 0 && expect <= len(n.lab.Site(n.Far)) {
		return expect
	}
	return 1
}

// joinFlags returns the flags with which the node finds its cluster, or forms it.
func (n *Node) joinFlags() []string {
	join := n.joinList()
	if len(join) == 0 {
		return nil
	}
	flags := []string{"--join", strings.Join(join, ",")}
	if expect := cmp.Or(n.next.expect, n.Founders()); expect > 1 && !n.NonVoter { // floe refuses it for a non-voter
		flags = append(flags, "--bootstrap-expect", strconv.Itoa(expect))
	}
	return flags
}

// joinList returns the current peer addresses of the cluster, unless this start needs others. A single founder has no
// list while it has its first data and address.
func (n *Node) joinList() []string {
	switch {
	case n.next.join != nil:
		return n.next.join
	case n.Empty:
		return []string{fmt.Sprintf("%s:%d", n.Host, PeerPort+1)}
	case n.Founders() > 1:
		return append(n.lab.others(n, (*Node).Peer), n.Peer())
	case n != n.lab.Site(n.Far)[0] || n.Replaced || n.Moves > 0:
		return n.lab.others(n, (*Node).Peer)
	}
	return nil
}

// addressFlags returns the flags that say where the node listens, and where the others reach it.
func (n *Node) addressFlags() []string {
	if n.lab.Advertise && n.Number%2 == 0 && n.Moves == 0 {
		return []string{"--bind", "0.0.0.0", "--advertise", n.Host}
	}
	return []string{"--bind", n.Host, "--peer", n.Peer()}
}

// startup holds the join addresses, --bootstrap-expect and other flags that apply only to a node's next start.
type startup struct {
	join, flags []string
	expect      int
}

func (n *Node) prepare(s startup) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.next = s
}

// StartWith starts a stopped node with additional flags, which apply to this start only.
func (n *Node) StartWith(flags ...string) error {
	n.prepare(startup{flags: flags})
	return n.Start()
}

// StartJoining is like StartWith, and names all other nodes in --join even for the node that formed the cluster.
func (n *Node) StartJoining(flags ...string) error {
	n.prepare(startup{join: n.lab.others(n, (*Node).Peer), flags: flags})
	return n.Start()
}

// StartListing starts a stopped node with only the named nodes in --join.
func (n *Node) StartListing(names []string) error {
	var s startup
	for _, o := range n.lab.Nodes {
		if slices.Contains(names, o.Name) {
			s.join = append(s.join, o.Peer())
		}
	}
	n.prepare(s)
	return n.Start()
}

// Bootstrap starts the node as one of the lab's first nodes, which form a cluster together.
func (n *Node) Bootstrap(voters int) error {
	s := startup{expect: voters}
	for _, o := range n.lab.Nodes[:voters] {
		s.join = append(s.join, o.Peer())
	}
	n.prepare(s)
	return n.Start()
}

// JoinSilent prepares the node's next start: it sets a stop timeout, and puts three addresses that drop all packets at
// the front of the join list.
func (n *Node) JoinSilent(stopTimeout time.Duration) error {
	if !n.lab.Namespaces {
		return ErrNoNetwork
	}
	var join, steps []string
	for i := 251; i <= 253; i++ {
		join = append(join, fmt.Sprintf("%s:%d", n.lab.host(i), PeerPort))
		// Without a neighbour entry ARP would fail, and the kernel would report that.
		steps = append(steps, "neigh replace "+n.lab.host(i)+" lladdr 02:00:00:00:00:01 dev eth0 nud permanent")
	}
	n.prepare(startup{join: append(join, n.lab.others(n, (*Node).Peer)...),
		flags: []string{"--stop-timeout", stopTimeout.String()}})
	return ipAll(steps, "-n", n.lab.namespace(n.Name))
}
