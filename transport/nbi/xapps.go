package nbi

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"floe/routing/derive"
)

// unlisted is the status of an instance that runs although appmgr no longer
// lists it. appmgr forgets most xApps when it restarts.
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

// withRunning adds the known instances that are still running to appmgr's list.
func (s *Sources) withRunning(ctx context.Context, list []derive.XApp) []derive.XApp {
	if s.config.Reachable == nil {
		return list
	}
	missing := func() []derive.XApp { return absent(s.config.Group.View().Routes.Facts.XApps(), list) }
	down := s.unreachable(ctx, missing())
	var removed []string
	defer func() { s.noteRemoved("appmgr", removed) }()
	for _, x := range missing() { // a web hook may have removed some meanwhile
		for _, in := range x.Instances {
			if down[in.Endpoint()] {
				removed = append(removed, "the unreachable xApp "+x.Name+" ("+in.Endpoint()+")")
				continue
			}
			in.Status = unlisted
			list = withInstance(list, x, in)
		}
	}
	return list
}

// unreachable probes the instances, and returns the endpoints that are certainly down. It uses at most half of the time
// until ctx's deadline. A probe that times out does not count as down.
func (s *Sources) unreachable(ctx context.Context, list []derive.XApp) map[string]bool {
	limit := s.config.Timeout
	if deadline, ok := ctx.Deadline(); ok {
		limit = time.Until(deadline)
	}
	end := time.Now().Add(limit / 2)
	ctx, cancel := context.WithDeadline(ctx, end)
	defer cancel()
	down := map[string]bool{}
	var mu sync.Mutex
	var wg sync.WaitGroup
	for _, x := range list {
		for _, in := range x.Instances {
			wg.Go(func() {
				failed := !s.config.Reachable(ctx, in.Endpoint()) && time.Now().Before(end)
				mu.Lock()
				defer mu.Unlock()
				down[in.Endpoint()] = failed
			})
		}
	}
	wg.Wait()
	return down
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
// instances of an xApp that is announced by name. If appmgr's list was just read (listRead), the instances on that list
// stay, because they have registered again since the notification.
func undeployment(known, announced []derive.XApp, listRead bool) []derive.Change {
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
			if !meant || listRead && in.Status != unlisted {
				staying = withInstance(staying, x, in)
			}
		}
	}
	emptied := slices.DeleteFunc(leaving, func(x derive.XApp) bool {
		return slices.ContainsFunc(staying, func(other derive.XApp) bool { return other.Name == x.Name })
	})
	return []derive.Change{{Kind: derive.DropXApps, XApps: emptied}, {Kind: derive.PutXApps, XApps: staying}}
}
