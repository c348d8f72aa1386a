package filesync

import (
	"context"
	"fmt"
	"slices"

	"floe/fsm"
)

// The flags that can name the source of a cluster's first routes.
const (
	RoutesFlag   = routesFile
	PlatformFlag = platformFile
	SeedFlag     = "seed-routes"
)

// firstRoutesFile names a history in which each node's copy has that node's [FirstRoutes.Flag] in place of a checksum. Any
// node may serve an application, so those without a file must know of it too.
const firstRoutesFile = "first-routes"

// servedSum is the only version of that history that is ever applied. It ends the wait for good, because a restart of the
// applications erases their acknowledgements.
const servedSum = "served"

// FirstRoutes tracks whether the cluster still waits for a file with its first routes. Until then it has only derived
// routes, such as those of subscriptions. As a table, they would erase the routes of the applications' seed files.
type FirstRoutes struct {
	Flag    string // the flag that names this node's file; empty if it has none
	Cluster Cluster
}

// Run tells the other nodes that this node has such a file, or no longer has one. It returns once the wait has ended for good,
// or ctx is done.
func (f *FirstRoutes) Run(ctx context.Context) { poll(ctx, f.step) }

// step brings this node's entry up to date, and reports whether it is final.
func (f *FirstRoutes) step(ctx context.Context) (done bool) {
	v, err := f.Cluster.Read(ctx)
	if err != nil {
		return false
	}

	history, now := v.File(firstRoutesFile), fsm.FileCopy{Node: f.Cluster.ID()}
	switch {
	case !mayBeAwaited(v, f.Flag):
		return record(ctx, f.Cluster, history, now, false) == nil
	case isTooLate(v):
		now.Sum = servedSum
		return record(ctx, f.Cluster, history, now, true) == nil
	case !hasOtherRoutes(v):
		now.Sum = f.Flag
		_ = record(ctx, f.Cluster, history, now, false) // the next step repeats it
	}
	return false
}

// isTooLate reports whether an application has taken routes from the cluster, and so has no seed table left to protect.
// During a wait without such routes, an acknowledgement can only be that of an earlier MEID map.
func isTooLate(v *fsm.View) bool {
	if v.Routes.MapOnly || len(announced(v)) > 0 && !hasOtherRoutes(v) {
		return false
	}
	return slices.ContainsFunc(v.Apps, func(a fsm.App) bool { return a.Acked > 0 })
}

// Awaited describes the file that the cluster waits for, or returns "" if there is none.
func (f *FirstRoutes) Awaited(v *fsm.View) string {
	if hasOtherRoutes(v) {
		return ""
	}
	if mayBeAwaited(v, f.Flag) && !isTooLate(v) {
		return "--" + f.Flag
	}

	for _, c := range announced(v) {
		if c.Node != f.Cluster.ID() {
			return fmt.Sprintf("--%s of node %s", c.Sum, c.Node)
		}
	}
	return ""
}

// announced returns the entries of the members whose file may be awaited.
func announced(v *fsm.View) []fsm.FileCopy {
	return slices.DeleteFunc(slices.Clone(v.File(firstRoutesFile).Copies), func(c fsm.FileCopy) bool {
		_, isMember := v.Member(c.Node)
		return !isMember || !mayBeAwaited(v, c.Sum)
	})
}

// mayBeAwaited reports whether no file of that flag was ever applied, and the wait has not ended without one.
func mayBeAwaited(v *fsm.View, flag string) bool {
	switch {
	case flag == "", len(v.File(firstRoutesFile).Applied) > 0:
		return false
	case flag == SeedFlag:
		return v.Routes.LoadedAt == 0
	}
	return len(v.File(flag).Applied) == 0
}

// hasOtherRoutes reports whether the cluster has loaded routes or an rtmgr configuration.
func hasOtherRoutes(v *fsm.View) bool {
	return v.Routes.Loaded.Table.Len() > 0 || !v.Routes.Facts.Config().Empty()
}
