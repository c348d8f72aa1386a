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

// FirstRoutes tracks whether the cluster still waits for a file with its first routes. Until then it has only derived
// routes, such as those of subscriptions. As a table, they would erase the routes of the applications' seed files.
type FirstRoutes struct {
	Flag    string // the flag that names this node's file; empty if it has none
	Cluster Cluster
}

// Announce tells the other nodes that this node has such a file, or no longer has one. It returns once that is
// committed or needless, or ctx is done.
func (f *FirstRoutes) Announce(ctx context.Context) {
	poll(ctx, func(ctx context.Context) bool {
		v, err := f.Cluster.Read(ctx)
		if err != nil {
			return false
		}

		now := fsm.FileCopy{Node: f.Cluster.ID()}
		if isAwaited(v, f.Flag) {
			now.Sum = f.Flag
		}
		return record(ctx, f.Cluster, v.File(firstRoutesFile), now, false) == nil
	})
}

// Awaited describes the file that the cluster waits for, or returns "" if there is none.
func (f *FirstRoutes) Awaited(v *fsm.View) string {
	if isAwaited(v, f.Flag) {
		return "--" + f.Flag
	}

	for _, c := range v.File(firstRoutesFile).Copies {
		_, isMember := v.Member(c.Node)
		if isMember && c.Node != f.Cluster.ID() && isAwaited(v, c.Sum) {
			return fmt.Sprintf("--%s of node %s", c.Sum, c.Node)
		}
	}
	return ""
}

// isAwaited reports whether no file of that flag was ever applied, and the cluster has neither loaded routes nor an
// rtmgr configuration from another source.
func isAwaited(v *fsm.View, flag string) bool {
	switch {
	case flag == "", v.Routes.Loaded.Table.Len() > 0, !v.Routes.Facts.Config().Empty():
		return false
	case flag == SeedFlag:
		return v.Routes.LoadedAt == 0
	}
	return len(v.File(flag).Applied) == 0
}
