package nbi

import (
	"cmp"
	"slices"

	"floe/routing/derive"
	"floe/transport/nbi/internal/inventory"
)

// unlisted is the status of an instance that appmgr no longer lists. appmgr forgets most xApps when it restarts.
const unlisted = "unlisted"

// sameInstance reports whether two records of one xApp describe one instance.
func sameInstance(a, b derive.Instance) bool {
	return a.Endpoint() == b.Endpoint() || a.Name != "" && a.Name == b.Name
}

// absent returns the known xApps, each with only those instances that are missing from list.
func absent(known, list []derive.XApp) []derive.XApp {
	endpoints, byName := map[string]bool{}, map[string][]derive.Instance{}
	for _, x := range list {
		byName[x.Name] = x.Instances
		for _, in := range x.Instances {
			endpoints[in.Endpoint()] = true
		}
	}
	var out []derive.XApp
	for _, x := range known {
		x.Instances = slices.DeleteFunc(slices.Clone(x.Instances), func(in derive.Instance) bool {
			return endpoints[in.Endpoint()] || hasInstance(byName[x.Name], in)
		})
		if len(x.Instances) > 0 {
			out = append(out, x)
		}
	}
	return out
}

func hasInstance(list []derive.Instance, in derive.Instance) bool {
	return slices.ContainsFunc(list, func(other derive.Instance) bool { return sameInstance(in, other) })
}

// withInstance adds an instance of x to list.
func withInstance(list []derive.XApp, x derive.XApp, in derive.Instance) []derive.XApp {
	if i := slices.IndexFunc(list, func(other derive.XApp) bool { return other.Name == x.Name }); i >= 0 {
		list[i].Instances = append(list[i].Instances, in)
		return list
	}
	x.Instances = []derive.Instance{in}
	return append(list, x)
}

// mergeXApps returns the xApps for the instances that items holds. Their details come from the response, or else from
// the known xApps.
func mergeXApps(known []derive.XApp, r response, items inventory.Items) (out []derive.XApp) {
	gone := func(in derive.Instance) bool { return !items[xappItem(in.Endpoint())].State.Held() }
	listed := r.xapps
	if r.list == nil {
		listed = known
	}
	for _, x := range listed {
		had := len(x.Instances)
		if x.Instances = slices.DeleteFunc(slices.Clone(x.Instances), gone); len(x.Instances) > 0 || had == 0 {
			out = append(out, x)
		}
	}
	for _, x := range absent(known, out) {
		for _, in := range x.Instances {
			if !gone(in) && checkXApp(in.Endpoint()) == nil {
				in.Status = unlisted
				out = withInstance(out, x, in)
			}
		}
	}
	return out
}

// withNames fills in the xApp names that a notification omits. An instance goes to the known xApp that contains it, or
// else to an xApp named after the instance, as in appmgr.
func withNames(known, announced []derive.XApp) []derive.XApp {
	var out []derive.XApp
	for _, x := range announced {
		if x.Name != "" {
			out = append(out, x)
			continue
		}
		for _, in := range x.Instances {
			x.Name = cmp.Or(in.Name, in.Endpoint())
			if i := slices.IndexFunc(known, func(k derive.XApp) bool { return hasInstance(k.Instances, in) }); i >= 0 {
				x.Name = known[i].Name
			}
			out = withInstance(out, x, in)
		}
	}
	return out
}

// deployment returns the change for a deployment notification. A named xApp is replaced completely. An instance without
// an xApp name leaves that xApp's other instances in place.
func deployment(known, announced []derive.XApp) derive.Change {
	list := withNames(known, announced)
	for _, x := range absent(known, list) {
		isX := func(other derive.XApp) bool { return other.Name == x.Name }
		if i := slices.IndexFunc(list, isX); i >= 0 && !slices.ContainsFunc(announced, isX) {
			list[i].Instances = append(list[i].Instances, x.Instances...)
		}
	}
	return derive.Change{Kind: derive.PutXApps, XApps: list}
}

// undeployment returns the changes for an undeployment notification. They remove the announced instances, or all
// instances of an xApp that is announced by name. The instances for which registeredAgain returns true stay.
func undeployment(known, announced []derive.XApp, registeredAgain func(derive.Instance) bool) []derive.Change {
	leaving := withNames(known, announced)
	var staying []derive.XApp
	for _, x := range known {
		isX := func(other derive.XApp) bool { return other.Name == x.Name }
		i := slices.IndexFunc(leaving, isX)
		if i < 0 {
			continue
		}
		for _, in := range x.Instances {
			meant := slices.ContainsFunc(announced, isX) || hasInstance(leaving[i].Instances, in)
			if !meant || registeredAgain(in) {
				staying = withInstance(staying, x, in)
			}
		}
	}
	emptied := slices.DeleteFunc(leaving, func(x derive.XApp) bool {
		return slices.ContainsFunc(staying, func(other derive.XApp) bool { return other.Name == x.Name })
	})
	return []derive.Change{{Kind: derive.DropXApps, XApps: emptied}, {Kind: derive.PutXApps, XApps: staying}}
}
