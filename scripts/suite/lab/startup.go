package lab

import (
	"fmt"
	"strconv"
	"time"
)

// startup is what differs in the next start of a node.
type startup struct{ join, flags []string }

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

// Bootstrap starts the node as one of the lab's first nodes, which form a cluster together.
func (n *Node) Bootstrap(voters int) error {
	s := startup{flags: []string{"--bootstrap-expect", strconv.Itoa(voters)}}
	for _, o := range n.lab.Nodes[:voters] {
		s.join = append(s.join, o.Peer())
	}
	n.prepare(s)
	return n.Start()
}

// JoinSilent gives the node's next start a stop timeout and, ahead of the other nodes,
// three join addresses in the lab's network where packets vanish.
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
	n.prepare(startup{append(join, n.others((*Node).Peer)...), []string{"--stop-timeout", stopTimeout.String()}})
	return ipAll(steps, "-n", n.lab.namespace(n.Name))
}
