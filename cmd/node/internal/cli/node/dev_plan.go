package node

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/spf13/pflag"

	"floe/cmd/node/internal/cli/command"
	"floe/cmd/node/internal/cli/flagvalue"
	"floe/cmd/node/internal/server"
)

// devOwnFlags lists the flags of floe start that floe dev sets for each node, or that do not fit its cluster.
var devOwnFlags = []string{
	"id", "join", "bootstrap-expect", "port-offset", "non-voter", "rejoin", "icebox", "tls-cert", "tls-key",
	"leave-on-stop",
}

// devPlanner chooses the ports and the command line of each node of floe dev.
type devPlanner struct {
	std command.Process
	// shared holds the user's flags for all nodes, and flags holds their values.
	shared []string
	flags  *pflag.FlagSet
	// claims holds the sockets that reserve the chosen ports; see claim.
	claims []io.Closer
	// avoided is the first listener that was in use, so that a node has other ports than usual.
	avoided string
}

// newDevPlanner validates the user's flags of floe start.
func newDevPlanner(std command.Process, shared []string) (*devPlanner, error) {
	p := &devPlanner{std: std, shared: shared}
	var err error
	if p.flags, err = p.parse(nil); err != nil {
		return nil, err
	}
	for _, name := range devOwnFlags {
		if p.flags.Changed(name) {
			return nil, command.Usagef("`dev' does not take --%s, %s or that key in --config; start such a node with floe start",
				name, envName(name))
		}
	}
	if slices.ContainsFunc(shared, func(arg string) bool { return arg == "--data" || strings.HasPrefix(arg, "--data=") }) {
		return nil, command.Usagef("put --data before --: each node gets a directory in it")
	}
	config, err := startConfig(p.flags, std)
	if err != nil {
		return nil, err
	}
	for _, name := range []string{"peer", "http"} {
		if at := listenerAddress(config, name); at == "" || strings.HasSuffix(at, ":0") {
			return nil, command.Usagef("`dev' needs --%s with a port other than 0; it finds free ports by itself", name)
		}
	}
	return p, nil
}

// parse returns the settings that floe start would have with the user's flags and then own.
func (p *devPlanner) parse(own []string) (*pflag.FlagSet, error) {
	flags := NewStartFlags()
	flags.SortFlags = false
	flags.SetOutput(io.Discard)
	AddConfigFlag(flags)
	if err := flags.Parse(flagvalue.JoinOptionalValues(slices.Concat(p.shared, own))); errors.Is(err, pflag.ErrHelp) {
		return nil, command.Usagef("floe start --help lists the flags that may follow --")
	} else if err != nil {
		return nil, command.FlagError(flags, err)
	}
	if rest := flags.Args(); len(rest) > 0 {
		return nil, command.Usagef("only flags of floe start may follow --, got %q", rest[0])
	}
	_, err := applySettings(flags, p.std)
	return flags, err
}

// plan returns a node for each id. The last one is not part of the cluster at first: the user may add it.
func (p *devPlanner) plan(dir string, ids []string) ([]*devNode, error) {
	var nodes []*devNode
	var busy []string
	for _, offset := range devOffsets() {
		if len(nodes) == len(ids) {
			break
		}
		own := p.portFlags(offset)
		flags, err := p.parse(own)
		if err != nil {
			break // a port would exceed 65535
		}
		config := ConfigOf(flags)
		if busy, err = p.claim(config); err != nil {
			return nil, err
		} else if len(busy) > 0 {
			p.avoided = cmp.Or(p.avoided, busy[0])
			continue
		}
		n := &devNode{id: ids[len(nodes)], listeners: map[string]string{}}
		n.dir = filepath.Join(dir, n.id)
		n.args = slices.Concat([]string{"start", "--id", n.id, "--data", n.dir}, p.shared, own)
		for _, name := range server.ListenerNames {
			n.listeners[name] = listenerAddress(config, name)
		}
		nodes = append(nodes, n)
	}
	if len(nodes) < len(ids) {
		return nil, errors.New(strings.Join(append([]string{"found no free ports for all nodes"}, busy...), "; in use: "))
	}
	for _, n := range nodes {
		var peers []string
		for _, other := range nodes[:len(nodes)-1] {
			if other != n {
				peers = append(peers, other.listeners["peer"])
			}
		}
		if len(peers) > 0 {
			n.args = append(n.args, "--join", strings.Join(peers, ","))
		}
	}
	return nodes, nil
}

// devOffsets returns the values of --port-offset to try. No two of them give the same port: the first run ends before
// the peer port reaches the Ice port, and the later runs use the gaps.
func devOffsets() []int {
	var offsets []int
	for gap := 0; gap < 20; gap += 5 {
		for hundreds := 0; hundreds < 2600; hundreds += 100 {
			offsets = append(offsets, hundreds+gap)
		}
	}
	return offsets
}

// portFlags returns the flags that shift all ports by offset, even those that the user chose. They also turn both NATS
// listeners on, unless the user has given --nats or --listeners.
func (p *devPlanner) portFlags(offset int) []string {
	var own []string
	if offset > 0 {
		own = append(own, "--port-offset", strconv.Itoa(offset))
	}
	choseNATS := p.flags.Changed("nats") || p.flags.Changed("listeners")
	for _, name := range server.ListenerNames {
		switch f := p.flags.Lookup(name); {
		case f.Changed && shiftPorts(f.Value.String(), offset) != f.Value.String():
			own = append(own, "--"+name, shiftPorts(f.Value.String(), offset))
		case (name == "nats" || name == "nats-ws") && !f.Changed && !choseNATS:
			own = append(own, "--"+name, shiftPorts(usualPorts[name], offset))
		}
	}
	return own
}

// claim reserves a node's ports against other floe dev processes, which may start at the same moment or while that node
// is down, or returns those that are in use. For each listener without UDP it binds the UDP port of the same number.
// Only then does it probe the node's own ports: a probe holds them for a moment, which would fail the start of another
// floe dev's node.
func (p *devPlanner) claim(config server.Config) (busy []string, err error) {
	held := len(p.claims)
	for _, name := range server.ListenerNames {
		at := listenerAddress(config, name)
		if at == "" || name == "peer" || name == "ice" {
			continue
		}
		socket, err := net.ListenPacket("udp", at)
		if errors.Is(err, syscall.EADDRINUSE) {
			p.releaseFrom(held)
			return []string{"--" + name + " " + at}, nil
		} else if err != nil {
			return nil, fmt.Errorf("listen on %s: %w", at, err)
		}
		p.claims = append(p.claims, socket)
	}
	if busy = config.BusyAddresses(); len(busy) > 0 {
		p.releaseFrom(held)
	}
	return busy, nil
}

func (p *devPlanner) release() { p.releaseFrom(0) }

func (p *devPlanner) releaseFrom(first int) {
	for _, socket := range p.claims[first:] {
		_ = socket.Close()
	}
	p.claims = p.claims[:first]
}

// listenerAddress returns the address at which this machine reaches a listener, or "" if the listener is off.
func listenerAddress(c server.Config, name string) string {
	first, _, _ := strings.Cut(c.Listen[name], ",")
	host, port, err := net.SplitHostPort(first)
	if err != nil || len(c.Listeners) > 0 && !slices.Contains(c.Listeners, name) {
		return ""
	}
	if host == "" {
		host = c.Bind
	}
	if ip, err := netip.ParseAddr(host); err != nil || ip.IsUnspecified() {
		host = "127.0.0.1"
	}
	return net.JoinHostPort(host, port)
}
