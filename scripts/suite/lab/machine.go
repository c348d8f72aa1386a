package lab

import (
	"context"
	"errors"
	"os"
	"syscall"
)

// InService reports whether the machine belongs to its cluster. Other nodes and commands are not given the address of
// one that does not.
func (n *Node) InService() bool { return !n.idle.Load() }

// SetInService changes the result of InService, for this process only.
func (n *Node) SetInService(inService bool) { n.idle.Store(!inService) }

// Erase kills the node and deletes its data and its join token, without a word to its cluster.
func (n *Node) Erase() error {
	if err := n.Kill(); err != nil {
		return err
	}
	n.update(func() { n.Replaced = true })
	return errors.Join(os.RemoveAll(n.Data()), os.RemoveAll(n.secret(n.Name+".token")))
}

// StartAlone starts the node without --join, so that an empty one bootstraps a new cluster.
func (n *Node) StartAlone() error {
	n.prepare(startup{join: []string{}})
	return n.Start()
}

// Hangup sends SIGHUP.
func (n *Node) Hangup() error { return n.send(syscall.SIGHUP) }

// Command runs a floe command against the node as an administrator, and returns its output even if it fails.
func (n *Node) Command(ctx context.Context, args ...string) (string, error) {
	return n.floe(ctx, append(args, "--addr", n.HTTP())...)
}

// Recover runs floe recover on the data of a stopped node, as the only survivor.
func (n *Node) Recover(ctx context.Context) error {
	_, err := n.lab.Output(ctx, n.siteBinary(), "recover", "--data", n.Data(), "--members", n.Name+"="+n.Peer(), "--yes")
	return err
}

// ReachClients sets whether the node has a route to the clients' host. Without one, its sends there fail at once.
func (n *Node) ReachClients(reach bool) error {
	if !n.lab.Namespaces {
		return ErrNoNetwork
	}
	verb := "replace"
	if reach {
		verb = "flush type"
	}
	return ipAll([]string{"route " + verb + " unreachable " + n.lab.ClientHost()}, "-n", n.lab.namespace(n.Name))
}
