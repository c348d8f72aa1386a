package lab

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
)

// HostName is the name by which the nodes know [Lab.NamedAddress].
const HostName = "xapp.floe.test"

// NamedAddress is a second address of the clients' host, which faults can take away from the nodes alone.
func (l *Lab) NamedAddress() string { return l.host(245) }

// makeNamedHost adds the address, and writes the files with which each node resolves names.
func (l *Lab) makeNamedHost() error {
	if !l.NamedHost {
		return nil
	}
	if !l.Namespaces {
		return ErrNoNetwork
	}
	errs := []error{ip("-n", l.namespace(hub), "addr", "add", l.NamedAddress()+"/24", "dev", "br0")}
	for _, n := range l.Nodes {
		// Nothing listens there, so a name that the hosts file lacks fails as in an outage of DNS.
		errs = append(errs, os.WriteFile(n.file("resolv"), []byte("nameserver 127.0.0.1\n"), 0o644), n.ResolveNames(true))
	}
	return errors.Join(errs...)
}

// command returns a command for the node's machine. With a named host, it sees the node's own resolver files.
func (n *Node) command(program string, args ...string) *exec.Cmd {
	if !n.lab.NamedHost {
		return exec.Command(program, args...)
	}
	const script = `mount --bind "$1" /etc/hosts && mount --bind "$2" /etc/resolv.conf && shift 2 && exec "$@"`
	wrapper := []string{"--mount", "--propagation", "private", "sh", "-c", script, "sh", n.file("hosts"), n.file("resolv"), program}
	return exec.Command("unshare", append(wrapper, args...)...)
}

// ResolveNames sets whether the node can resolve HostName. Go's resolver notices a change within 5 s.
func (n *Node) ResolveNames(resolve bool) error {
	text := "127.0.0.1 localhost\n"
	if resolve {
		text += n.lab.NamedAddress() + " " + HostName + "\n"
	}
	return os.WriteFile(n.file("hosts"), []byte(text), 0o644) // in place, because the file is mounted
}

// KnowsName reports whether the hosts file that the node's process sees contains HostName.
func (n *Node) KnowsName() (bool, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	text, err := os.ReadFile("/proc/" + strconv.Itoa(n.Process.PID) + "/root/etc/hosts")
	return strings.Contains(string(text), HostName), err
}

// ReachNamedHost sets whether packets from the node arrive at the named host. They are dropped there, so that the node
// gets no error.
func (n *Node) ReachNamedHost(reach bool) error {
	chain := "inet hidden " + n.Name
	rules := fmt.Sprintf("add table inet hidden\nadd chain %s { type filter hook input priority 0; }\nflush chain %[1]s\n", chain)
	if !reach {
		rules += fmt.Sprintf("add rule %s ip saddr %s ip daddr %s drop\n", chain, n.Host, n.lab.NamedAddress())
	}
	return n.lab.within(hub, func() error { return run(rules, "nft", "-f", "-") })
}
