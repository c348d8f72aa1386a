package apply

import (
	"net"
	"slices"
	"strings"
	"sync"

	"floe/fsm"
	"floe/routing"
	"floe/topics/brief"
	"floe/transport/internal/appaddr"
)

// OverriddenWarning names the derived routes and the RANs that take precedence over records of u, or returns "".
func OverriddenWarning(v *fsm.View, u routing.Update) string {
	derived := v.Routes.Facts.State()
	names := sync.OnceValue(func() map[string]string { return namesByAddress(v.Apps) })

	var routes, rans []string
	for _, b := range u.Blocks {
		for i := range b.Records {
			routes = append(routes, overridingRoutes(derived.Table, &b.Records[i], names)...)
			rans = append(rans, overridingRANs(derived.MEIDs, &b.Records[i])...)
		}
	}
	var parts []string
	if len(routes) > 0 {
		slices.Sort(routes)
		parts = append(parts, "derived routes take precedence over loaded ones: "+brief.List(slices.Compact(routes), brief.Usual))
	}
	if len(rans) > 0 {
		parts = append(parts, "messages still go to the E2 termination that e2mgr assigned, until e2mgr or floe routes forget removes it: "+
			brief.List(rans, brief.Usual))
	}
	return strings.Join(parts, "; ")
}

// namesByAddress maps an IP address and data port to the name of the newest application that has reported them.
func namesByAddress(apps []fsm.App) map[string]string {
	names := map[string]string{}
	for _, a := range appaddr.OldestFirst(apps) {
		ip, _ := appaddr.IPs(a)
		_, port, _ := net.SplitHostPort(a.Endpoint())
		names[net.JoinHostPort(ip, port)] = a.Endpoint()
	}
	return names
}

// overridingRoutes returns the derived entries that give at least one sender of r another destination.
func overridingRoutes(derived *routing.Table, r *routing.Record, names func() map[string]string) (routes []string) {
	if r.Verb != routing.Route && r.Verb != routing.Unroute {
		return nil
	}
	inRecord := func(sender string) bool {
		return slices.ContainsFunc(r.Senders, func(s string) bool { return s == sender || names()[s] == sender })
	}
	for _, e := range derived.Entries(r.Key) {
		sharesSender := e.General() || len(r.Senders) == 0 || slices.ContainsFunc(e.Senders, inRecord)
		sameDestination := e.ByMEID == r.ByMEID && slices.EqualFunc(e.Groups, r.Groups, slices.Equal[[]string])
		if sharesSender && !sameDestination {
			routes = append(routes, e.String())
		}
	}
	return routes
}

func overridingRANs(derived *routing.MEIDMap, r *routing.Record) (rans []string) {
	for _, meid := range r.MEIDs {
		if owner, found := derived.Owner(meid); found && owner != r.Owner {
			rans = append(rans, "RAN "+meid+" at "+owner)
		}
	}
	return rans
}
