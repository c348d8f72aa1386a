package workload

import (
	"context"
	"time"

	"floe/scripts/suite/check"
	"floe/scripts/suite/history"
	"floe/transport/http/api"
)

const (
	// The watcher is connected for watchTime in each watchPace, so that it gets both pending and new changes.
	watchTime = time.Second
	watchPace = 2 * time.Second
	// watchMargin is how many more changes it lists than it has received.
	watchMargin = 50
)

// Watch follows the cluster's changes until ctx is done. It keeps resuming on the next node.
func Watch(ctx context.Context, log *history.Log, nodes []Node) {
	var from uint64
	turn := 0
	pace(ctx, watchPace, func() {
		turn++
		from = watchNode(ctx, log, nodes[turn%len(nodes)], from)
	})
}

// watchNode records what a node sends after the index from, and what its history has. It returns the index to resume from.
func watchNode(ctx context.Context, log *history.Log, n Node, from uint64) uint64 {
	c := newClient(n)
	defer c.Close()
	p := log.Invoke("watch", n.Name, check.WatchOp, "", &history.Value{Index: from})
	seen, gap := receiveChanges(ctx, c, from)

	listed, err := c.History(ctx, nil, len(seen.Watched)+watchMargin, true)
	if err != nil {
		p.Fail(err.Error())
		return from
	}
	for _, change := range listed.Changes {
		seen.Listed = append(seen.Listed, change.Index)
	}

	next := seen.Index
	if gap != nil && gap.From < listed.Floor { // any other gap excuses nothing
		seen.Index = gap.From
	}
	p.OK(seen)
	return next
}

// receiveChanges watches for watchTime, or until a gap or an error.
func receiveChanges(ctx context.Context, c *topicClient, from uint64) (*history.Value, *api.Gap) {
	ctx, cancel := context.WithTimeout(ctx, watchTime)
	defer cancel()
	watch := c.Watch(ctx, &from)
	defer watch.Close()

	seen := &history.Value{Index: from}
	for {
		event, err := watch.Next()
		if err != nil {
			return seen, nil
		}

		seen.Index = event.Index
		if event.Gap != nil {
			return seen, event.Gap
		}
		if event.Change != nil {
			seen.Watched = append(seen.Watched, event.Change.Index)
		}
	}
}
