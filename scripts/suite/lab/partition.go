package lab

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// ErrNoNetwork means that the lab has no network namespaces, which network faults need.
var ErrNoNetwork = errors.New("network faults need root")

// Partition drops all packets between the victims and the other nodes. If apart is set, it also isolates the victims
// from each other. Pass name to Heal to undo it.
func (l *Lab) Partition(name string, victims []string, apart bool) error {
	var cuts []Cut
	for _, from := range l.Names() {
		for _, to := range l.Names() {
			in, out := slices.Contains(victims, from), slices.Contains(victims, to)
			if from != to && (in != out || apart && in && out) {
				cuts = append(cuts, Cut{from, to})
			}
		}
	}
	return l.cut(name, cuts)
}

// Oneway drops all packets from the nodes in from to the nodes in to.
func (l *Lab) Oneway(name string, from, to []string) error {
	var cuts []Cut
	for _, f := range from {
		for _, t := range to {
			if f != t {
				cuts = append(cuts, Cut{f, t})
			}
		}
	}
	return l.cut(name, cuts)
}

// Bridge splits the nodes other than over into two halves that can reach over but not each other.
func (l *Lab) Bridge(name, over string) error {
	first, second := l.Halves(over)
	var cuts []Cut
	for _, a := range first {
		for _, b := range second {
			cuts = append(cuts, Cut{a, b}, Cut{b, a})
		}
	}
	return l.cut(name, cuts)
}

// Halves returns the two groups that Bridge separates. They take the nodes in turn, so that each gets a voter although
// non-voters and the spare node come last.
func (l *Lab) Halves(over string) (first, second []string) {
	n, err := l.Node(over)
	if err != nil {
		return nil, nil
	}
	for i, name := range l.others(n, func(n *Node) string { return n.Name }) {
		if i%2 == 0 {
			first = append(first, name)
		} else {
			second = append(second, name)
		}
	}
	return first, second
}

// Others returns the nodes that are not named.
func (l *Lab) Others(names []string) []string {
	return slices.DeleteFunc(l.Names(), func(n string) bool { return slices.Contains(names, n) })
}

// Heal removes the cuts and degraded lines with the given name, or all of them if name is empty.
func (l *Lab) Heal(name string) error {
	bad, cut := len(l.Lines), len(l.Cuts)
	if name == "" {
		clear(l.Cuts)
		clear(l.Lines)
	} else {
		delete(l.Cuts, name)
		delete(l.Lines, name)
	}
	var err error
	if len(l.Cuts) != cut {
		err = l.applyCuts()
	}
	if len(l.Lines) != bad {
		err = errors.Join(err, l.applyLines())
	}
	return err
}

func (l *Lab) cut(name string, cuts []Cut) error {
	if !l.Namespaces {
		return ErrNoNetwork
	}
	if l.Cuts == nil {
		l.Cuts = map[string][]Cut{}
	}
	l.Cuts[name] = cuts
	return l.applyCuts()
}

// applyCuts rewrites the nft rules of every node. Packets are dropped at the receiver, so that the sender gets no
// error, as on a real network.
func (l *Lab) applyCuts() error {
	errs := []error{l.save()}
	if !l.Namespaces {
		return errors.Join(errs...)
	}
	for _, n := range l.Nodes {
		rules := l.rules(n)
		errs = append(errs, l.within(n.Name, func() error { return run(rules, "nft", "-f", "-") }))
	}
	return errors.Join(errs...)
}

// rules returns the node's nft script, which nft applies atomically.
func (l *Lab) rules(n *Node) string {
	var b strings.Builder
	b.WriteString("add table inet floe\n")
	b.WriteString("add chain inet floe in { type filter hook input priority 0; }\n")
	b.WriteString("flush chain inet floe in\n")
	for _, host := range l.blockedSources(n.Name) {
		fmt.Fprintf(&b, "add rule inet floe in ip saddr %s counter drop\n", host)
	}
	return b.String()
}

// blockedSources returns the addresses whose packets the node must drop.
func (l *Lab) blockedSources(name string) []string {
	var hosts []string
	for _, cuts := range l.Cuts {
		for _, c := range cuts {
			if from, err := l.Node(c.From); err == nil && c.To == name {
				hosts = append(hosts, from.hosts()...)
			}
		}
	}
	slices.Sort(hosts)
	return slices.Compact(hosts)
}

// Interface takes the network interface of a node down, or up again.
func (n *Node) Interface(up bool) error {
	if !n.lab.Namespaces {
		return ErrNoNetwork
	}
	state := map[bool]string{true: "up", false: "down"}[up]
	return ip("-n", n.lab.namespace(n.Name), "link", "set", "eth0", state)
}
