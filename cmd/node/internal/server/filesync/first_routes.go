package filesync

import (
	"context"
	"fmt"

	"floe/fsm"
)

// The flags that can name the source of a cluster's first routes.
const (
	RoutesFlag   = routesFile
	PlatformFlag = platformFile
	SeedFlag     = "seed-routes"
)

// FirstRoutes tracks whether the cluster still waits for a file with its first routes. Until then it has only provisional
// routes, such as those of subscriptions. As a table, they would erase the routes of the applications' seed files.
type FirstRoutes struct {
	Flag    string // the flag that names this node's file; empty if it has none
	Cluster Cluster
}

// Run tells the other nodes that this node has such a file, or no longer has one. It returns once that is committed, or ctx
// is done.
func (f *FirstRoutes) Run(ctx context.Context) {
	retry(ctx, f.Cluster, f.step) // the others serve as soon as the cluster has formed
}

// step brings this node's entry in [fsm.FirstRoutesFile] up to date, and reports whether it has.
func (f *FirstRoutes) step(ctx context.Context) (done bool) {
	v, err := f.Cluster.Read(ctx)
	if err != nil {
		return false
	}

	now := fsm.FileCopy{Node: f.Cluster.ID()}
	if mayBeAwaited(v, f.Flag) {
		now.Sum = f.Flag
	}
	return record(ctx, f.Cluster, v.File(fsm.FirstRoutesFile), now, false) == nil
}

// Awaited describes the file for which the cluster holds back its routes, or returns "" if there is none.
func (f *FirstRoutes) Awaited(v *fsm.View) string {
	if !v.Routes.Provisional() {
		return ""
	}
	if mayBeAwaited(v, f.Flag) {
		return "--" + f.Flag
	}

	for _, c := range v.File(fsm.FirstRoutesFile).Copies {
		if _, isMember := v.Member(c.Node); isMember && c.Node != f.Cluster.ID() && mayBeAwaited(v, c.Sum) {
			return fmt.Sprintf("--%s of node %s", c.Sum, c.Node)
		}
	}
	return ""
}

// mayBeAwaited reports whether a file of that flag can still give the cluster its first routes.
func mayBeAwaited(v *fsm.View, flag string) bool {
	return flag != "" && !v.Routes.Established() && len(v.File(flag).Applied) == 0
}
