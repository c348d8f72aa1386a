package lab

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"os"
	"os/exec"
)

// Shape limits the node's outgoing bandwidth to a rate in tc(8) syntax, such as 1mbit. Excess packets wait in a queue
// of 400 ms and are dropped when it is full. An empty rate removes the limit.
func (n *Node) Shape(rate string) error {
	if !n.lab.Namespaces {
		return ErrNoNetwork
	}
	args := []string{"-n", n.lab.namespace(n.Name), "qdisc", "del", "dev", "eth0", "root"}
	if rate != "" {
		args = append(args[:2:2], "qdisc", "add", "dev", "eth0", "root", "tbf", "rate", rate, "burst", "32kbit",
			"latency", "400ms")
	}
	return run("", "tc", args...)
}

// Dropped returns how many packets the queue of a shaped interface has dropped.
func (n *Node) Dropped() (int, error) {
	out, err := exec.Command("tc", "-n", n.lab.namespace(n.Name), "-s", "-j", "qdisc", "show", "dev", "eth0").Output()
	if err != nil {
		return 0, err
	}
	var queues []struct{ Drops int }
	if err := json.Unmarshal(out, &queues); err != nil || len(queues) != 1 {
		return 0, fmt.Errorf("%s has no single qdisc: %s", n.Name, out)
	}
	return queues[0].Drops, nil
}

// Congestion sets the TCP congestion control algorithm, such as reno, for the node's new connections.
func (n *Node) Congestion(control string) error {
	if !n.lab.Namespaces {
		return ErrNoNetwork
	}
	return n.lab.within(n.Name, func() error { // the sysctl applies to the calling thread's namespace
		return os.WriteFile("/proc/sys/net/ipv4/tcp_congestion_control", []byte(control), 0)
	})
}

// Dial connects from the node's namespace, as a client on its host would. The host in address must be an IP address.
func (n *Node) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	var conn net.Conn
	err := n.lab.within(n.Name, func() (err error) {
		conn, err = (&net.Dialer{}).DialContext(ctx, network, address)
		return err
	})
	return conn, err
}
