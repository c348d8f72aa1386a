// Package appaddr reads the addresses in the records of RMR applications. A record outlives its application, so several
// records can have one address.
package appaddr

import (
	"cmp"
	"net"
	"net/netip"
	"slices"

	"floe/fsm"
)

// OldestFirst returns a copy of apps in the order of their registration.
func OldestFirst(apps []fsm.App) []fsm.App {
	return slices.SortedStableFunc(slices.Values(apps), func(a, b fsm.App) int { return cmp.Compare(a.Serial, b.Serial) })
}

// Endpoints returns the data endpoints that may lead to an application, without duplicates: first the name that it reports,
// and then the host of each control address with the port in that name.
func Endpoints(a fsm.App) []string {
	all := []string{a.Endpoint()}
	_, port, err := net.SplitHostPort(all[0])
	if err != nil {
		return all
	}

	for _, control := range a.Control {
		host, _, err := net.SplitHostPort(control)
		endpoint := net.JoinHostPort(host, port)
		if err == nil && !slices.Contains(all, endpoint) {
			all = append(all, endpoint)
		}
	}
	return all
}

// IsListener reports whether an application was added by its control address, so that its data port is unknown.
func IsListener(a fsm.App) bool { return a.Dialed && slices.Contains(a.Control, a.Name) }

// Succeeds reports whether next registered later than former, with the same IP addresses and control port.
// Applications that report 0.0.0.0 look alike behind one proxy, so they succeed nobody.
func Succeeds(next, former fsm.App) bool {
	addresses := controlIPs(next)
	isUnspecified := func(a netip.AddrPort) bool { return a.Addr().IsUnspecified() }
	if len(addresses) == 0 || slices.ContainsFunc(addresses, isUnspecified) {
		return false
	}
	return next.Serial > former.Serial && slices.Equal(addresses, controlIPs(former))
}

// IPs returns the IP address that an application reports and, if it differs, the one that its request came from.
// The control addresses list the request's address first, and have no duplicates.
func IPs(a fsm.App) (own, request string) {
	all := controlIPs(a)
	switch len(all) {
	case 0:
		return "", ""
	case 1:
		return all[0].Addr().String(), ""
	}
	return all[1].Addr().String(), all[0].Addr().String()
}

func controlIPs(a fsm.App) (all []netip.AddrPort) {
	for _, control := range a.Control {
		if address, err := netip.ParseAddrPort(control); err == nil {
			all = append(all, address)
		}
	}
	return all
}

// Host returns the host of HOST:PORT, or "" for any other text.
func Host(address string) string {
	host, _, _ := net.SplitHostPort(address)
	return host
}
