package server

import (
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
)

// ReloadRemedy ends a problem about a change that a reload cannot apply.
const ReloadRemedy = "restart floe to apply that, or undo the change and reload"

// CheckReload returns the status problem of a node that runs with c, and whose reload has found next. It returns "" if
// next admits every client that c does. Only a start applies the settings that admit clients.
func (c Config) CheckReload(next Config) string {
	inForce, _ := readOptions(c) // the node has started with it
	wanted, err := readOptions(next)
	if err != nil {
		return CannotStart(err)
	}

	changes := inForce.narrowedBy(wanted)
	if len(changes) == 0 {
		return ""
	}
	return fmt.Sprintf("this node may still admit clients that its reloaded configuration refuses (%s); %s",
		strings.Join(changes, "; "), ReloadRemedy)
}

// CannotStart returns the status problem of a node whose reload has found an invalid configuration. That may be meant to
// admit fewer clients, but a restart is no remedy.
func CannotStart(err error) string {
	reason := strings.ReplaceAll(err.Error(), "\n", "; ")
	return "the reloaded configuration cannot start this node; correct it and reload: " + reason
}

// narrowedBy describes the settings of next that refuse clients which o admits.
func (o *options) narrowedBy(next *options) (changes []string) {
	var narrower []string
	for _, name := range ListenerNames {
		if change := o.closedBy(next, name); change != "" {
			changes = append(changes, change)
		} else if o.losesRanges(next, name) {
			narrower = append(narrower, name)
		}
	}
	if len(narrower) > 0 {
		changes = append(changes, "allow-from is narrower for "+strings.Join(narrower, ", "))
	}

	if mayRefuseMore(o.IceAllow, next.IceAllow) {
		changes = append(changes, "ice-allow has changed")
	}
	if mayRefuseMore(o.RMRAllow, next.RMRAllow) {
		changes = append(changes, "rmr-allow has changed")
	}
	if o.losesOrigins(next) {
		changes = append(changes, "nats-ws-origins is narrower")
	}
	return changes
}

// closedBy describes how next closes a listener, one of its addresses beyond loopback, or its use without TLS or a
// certificate. It returns "" if next does none of that.
func (o *options) closedBy(next *options, name string) string {
	before, after := o.addressesWithAdmin(name), next.addressesWithAdmin(name)
	if len(before) == 0 {
		return ""
	}
	if len(after) == 0 {
		return "the listener " + name + " is off"
	}

	closed := slices.DeleteFunc(slices.Clone(before), func(at string) bool { return listensAt(after, at) })
	if at := firstExternal(closed); at != "" {
		return "the listener " + name + " leaves " + at
	}

	if slices.Contains([]string{"peer", "http", "nats", "nats-ws"}, name) && !o.encrypted(name) && next.encrypted(name) {
		return "the listener " + name + " has TLS"
	}
	if firstExternal(before) != "" && !o.refusesAnonymous(name) && next.refusesAnonymous(name) {
		return "allow-from or IceSSL.VerifyPeer no longer admits clients without a certificate to " + name
	}
	return ""
}

// losesRanges reports whether the allow-from of next takes a range from a listener that other machines can reach.
func (o *options) losesRanges(next *options, name string) bool {
	isExposed := firstExternal(o.addressesWithAdmin(name)) != ""
	return isExposed && !coversRanges(next.admittedRanges(name), o.admittedRanges(name))
}

// refusesAnonymous reports whether a listener carries Ice over TLS, and requires certificates of other machines.
func (o *options) refusesAnonymous(name string) bool {
	return usesIceTLS(name) && o.requiresCertificate(o.IceService.Communicator, name)
}

// addressesWithAdmin is like addresses, but includes the endpoints of the Ice admin object and the service manager.
func (o *options) addressesWithAdmin(name string) []string {
	all := o.addresses(name)
	if o.IceAdmin == nil {
		return all
	}

	for _, e := range slices.Concat(o.IceAdmin.Object.Endpoints, o.IceAdmin.Manager.Endpoints) {
		if IceListener(e.Type) == name {
			all = append(all, o.addressOf(e))
		}
	}
	return all
}

// listensAt reports whether addresses has at, or a wildcard address with its port.
func listensAt(addresses []string, at string) bool {
	_, port, _ := net.SplitHostPort(at) // net.JoinHostPort has built it
	return slices.Contains(addresses, at) || slices.ContainsFunc([]string{"", "0.0.0.0", "::"}, func(wildcard string) bool {
		return slices.Contains(addresses, net.JoinHostPort(wildcard, port))
	})
}

// coversRanges reports whether each range of inner lies within outer, or on loopback, which no list refuses.
func coversRanges(outer, inner []netip.Prefix) bool {
	for _, p := range inner {
		if !p.Addr().IsLoopback() && !coversRange(outer, p.Masked()) {
			return false
		}
	}
	return true
}

// coversRange reports whether the ranges of outer together contain each address of p.
func coversRange(outer []netip.Prefix, p netip.Prefix) bool {
	contains := func(q netip.Prefix) bool { return q.Bits() <= p.Bits() && q.Contains(p.Addr()) }
	if slices.ContainsFunc(outer, contains) {
		return true
	}
	if !slices.ContainsFunc(outer, p.Overlaps) {
		return false
	}

	// A smaller range lies within p, so check each half of p.
	bytes := p.Addr().AsSlice()
	bytes[p.Bits()/8] |= 0x80 >> (p.Bits() % 8)
	upper, _ := netip.AddrFromSlice(bytes)
	return coversRange(outer, netip.PrefixFrom(p.Addr(), p.Bits()+1)) && coversRange(outer, netip.PrefixFrom(upper, p.Bits()+1))
}

// mayRefuseMore reports whether the rules of --ice-allow or --rmr-allow have changed. Without rules, nothing is refused.
func mayRefuseMore(before, after string) bool {
	rules := strings.Fields(after)
	return len(rules) > 0 && strings.Join(rules, "") != strings.Join(strings.Fields(before), "")
}

func (o *options) reloadProblems() []string {
	if o.ReloadProblem == nil {
		return nil
	}
	return unlessEmpty(o.ReloadProblem())
}
