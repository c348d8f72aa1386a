package lab

import (
	"errors"
	"fmt"
)

// peerAddresses is how many peer addresses a moved node cycles through. Those of all nodes fit below the hub's address.
const peerAddresses = 11

// peerHost returns the IP address of the peer listener, which is Host until the node moves.
func (n *Node) peerHost() string {
	n.lab.saving.Lock()
	defer n.lab.saving.Unlock()
	if n.Moves == 0 {
		return n.Host
	}
	return n.movedHost(n.Moves)
}

// movedHost is the IP address of the peer listener after one or more moves.
func (n *Node) movedHost(moves int) string {
	return n.lab.host(MaxNodes*(1+(moves-1)%peerAddresses) + n.Number)
}

// MaxNodes is the largest number of nodes in a lab.
const MaxNodes = 20

// Move kills the nodes and gives each a new peer address. Nothing listens at the old one afterwards. The client
// addresses do not change, except as [Node.Ice] says. Call Start to restart the nodes.
func (l *Lab) Move(names ...string) error {
	var errs []error
	for _, name := range names {
		n, err := l.Node(name)
		if err == nil {
			err = n.move()
		}
		errs = append(errs, err)
	}
	errs = append(errs, l.applyCuts()) // the nft rules contain addresses
	if l.needsWire() {
		errs = append(errs, l.applyLines())
	}
	return errors.Join(errs...)
}

func (n *Node) move() error {
	if err := n.Kill(); err != nil {
		return err
	}
	before := n.peerHost()
	n.update(func() { n.Moves++ })
	if err := n.lab.save(); err != nil || !n.lab.Namespaces { // loopback addresses need no set-up
		return err
	}
	ns := n.lab.namespace(n.Name)
	if before != n.Host {
		if err := ip("-n", ns, "addr", "del", before+"/24", "dev", "eth0"); err != nil {
			return fmt.Errorf("move %s: %w", n.Name, err)
		}
	}
	return n.lab.addAddress(n, n.peerHost())
}

// addAddress gives the node an IP address, unless it has it already.
func (l *Lab) addAddress(n *Node, host string) error {
	if !l.Namespaces {
		return nil
	}
	return ip("-n", l.namespace(n.Name), "addr", "replace", host+"/24", "dev", "eth0")
}

// hosts returns the IP addresses from which the node may send.
func (n *Node) hosts() []string {
	if peer := n.peerHost(); peer != n.Host {
		return []string{n.Host, peer}
	}
	return []string{n.Host}
}
