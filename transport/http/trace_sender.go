package http

import (
	"fmt"
	"net"
	"net/netip"
	"slices"

	"floe/fsm"
	"floe/routing"
)

// resolveSender returns the names by which routes can refer to a sender, given its name or its IP address and port. The
// RMR library matches both. An address that several applications report stands for none of them.
func resolveSender(v *fsm.View, given string) routing.Sender {
	if given == "" {
		return routing.Sender{}
	}
	if a, known := v.App(given); known && !a.Dialed {
		return senderOf(a)
	}
	var matches []routing.Sender
	for _, a := range v.Apps {
		if sender := senderOf(a); !a.Dialed && sender.Address == given {
			matches = append(matches, sender)
		}
	}
	if len(matches) == 1 {
		return matches[0]
	}
	return routing.Sender{Source: given, Address: given, Name: given}
}

func senderOf(a fsm.App) routing.Sender {
	own, _ := dataAddresses(a)
	return routing.Sender{Source: a.Endpoint(), Address: own, Name: a.Name}
}

// dataAddresses returns the IP address that an application reports and, if it differs, the one that its request came
// from. Both have its data port. The control addresses list the request's address first, and have no duplicates.
func dataAddresses(a fsm.App) (own, request string) {
	_, port, err := net.SplitHostPort(a.Endpoint())
	if err != nil {
		return "", ""
	}
	var all []string
	for _, control := range a.Control {
		if address, err := netip.ParseAddrPort(control); err == nil {
			all = append(all, net.JoinHostPort(address.Addr().String(), port))
		}
	}
	switch len(all) {
	case 0:
		return "", ""
	case 1:
		return all[0], ""
	}
	return all[1], all[0]
}

// explainRequestAddress reports if the result depends on the address that the sender's request came from. floe cannot
// tell a NAT gateway, which the library does not match, from a second interface, which it does.
func explainRequestAddress(v *fsm.View, req routing.Query) []string {
	a, _ := v.App(req.Sender.Name)
	_, request := dataAddresses(a)
	if request == "" || request == req.Sender.Source {
		return nil
	}
	table := v.Routes.State().Table
	e := table.Lookup(req.MType, req.SubID, req.Sender)
	withRequest := req.Sender
	withRequest.Name = request
	isReceiver := e != nil && slices.Contains(slices.Concat(e.Groups...), request)
	if !isReceiver && e == table.Lookup(req.MType, req.SubID, withRequest) {
		return nil
	}
	return []string{fmt.Sprintf("the sender reports the address %s, but its request came from the host of %s: "+
		"the result differs if RMR counts that address as the sender's too", req.Sender.Address, request)}
}
