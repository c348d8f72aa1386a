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

// firstRoutesFile names a history in which each node's copy has that node's [FirstRoutes.Flag] in place of a checksum. Any
// node may serve an application, so those without a file must know of it too.
const firstRoutesFile = "first-routes"

// FirstRoutes tracks whether the cluster still waits for a file with its first routes. Until then it has only provisional
// routes, such as those of subscriptions. As a table, they would erase the routes of the applications' seed files.
type FirstRoutes struct {
	Flag    string // the flag that names this node's file; empty if it has none
	Cluster Cluster
}

// Run tells the other nodes that this node has such a file, or no longer has one. It returns once it has told them the
// latter, or ctx is done.
func (f *FirstRoutes) Run(ctx context.Context) { poll(ctx, f.step) }

// step brings this node's entry up to date, and reports whether it is final.
func (f *FirstRoutes) step(ctx context.Context) (done bool) {
	v := f.Cluster.View()
	if own, _ := v.File(firstRoutesFile).Copy(f.Cluster.ID()); own.Sum == f.Flag && mayBeAwaited(v, f.Flag) {
		return false // a restore can still replace the entry
	}

	v, err := f.Cluster.Read(ctx)
	if err != nil {
		return false
	}
	now := fsm.FileCopy{Node: f.Cluster.ID()}
	if mayBeAwaited(v, f.Flag) {
		now.Sum = f.Flag
	}
	err = record(ctx, f.Cluster, v.File(firstRoutesFile), now, false)
	return err == nil && now.Sum == ""
}

// Awaited describes the file for which the cluster holds back its routes, or returns "" if there is none.
func (f *FirstRoutes) Awaited(v *fsm.View) string {
	if v.Routes.ProvisionalAt == 0 {
		return ""
	}
	if mayBeAwaited(v, f.Flag) {
		return "--" + f.Flag
	}

	for _, c := range v.File(firstRoutesFile).Copies {
		if _, isMember := v.Member(c.Node); isMember && c.Node != f.Cluster.ID() && mayBeAwaited(v, c.Sum) {
			return fmt.Sprintf("--%s of node %s", c.Sum, c.Node)
		}
	}
	return ""
}

// mayBeAwaited reports whether a file of that flag can still give the cluster its first routes.
func mayBeAwaited(v *fsm.View, flag string) bool {
	switch {
	case flag == "", v.Routes.Established():
		return false
	case flag == SeedFlag:
		return v.Routes.LoadedAt == 0
	}
	return len(v.File(flag).Applied) == 0
}
