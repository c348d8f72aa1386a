package server

import (
	"context"
	"path/filepath"
	"time"

	"floe/cmd/node/internal/server/discard"
	"floe/cmd/node/internal/server/handover"
	"floe/cmd/node/internal/server/roomsurvey"
	"floe/topics"
	"floe/transport/http/api"
)

// makeHandover creates the parts that move and count backlogs, and find room for events, across nodes.
func (n *Node) makeHandover() error {
	n.handover = handover.New(handover.Config{
		Cluster: n.cluster, Store: n.hub, Standing: &n.standing, MayRejoin: n.cluster.MayRejoin, Room: n.backlogRoom,
		NoSpool: n.options.SpoolBytes == 0, NoState: n.cluster.Identity().ClusterID == "", Log: n.log.Named("delivery"),
		OrderFile: filepath.Join(n.options.DataDir, "handover.json"), IsReplica: IsReplica,
		StrandedFile: filepath.Join(n.options.DataDir, "stranded.json"),
	})
	n.counter = &discard.Counter{Peers: n.cluster, Others: n.others, Local: n.hub.Queued, LocalOutlasting: n.hub.Outlasting,
		HadBacklog: n.handover.HadBacklog}
	n.counter.Serve()
	n.room = roomsurvey.New(n.cluster, reportMethod)
	return nil
}

// backlogRoom returns how many bytes of events this node can take without dropping any. It first updates the replica,
// so that the node knows all their receivers.
func (n *Node) backlogRoom(ctx context.Context) (int64, error) {
	if _, err := n.cluster.Read(ctx); err != nil {
		return 0, err
	}
	s := n.budget.Stats()
	if n.options.SpoolBytes == 0 {
		return (s.MemoryLimit*3/4 - s.Memory) / 4, nil // a small event takes several times its size in memory
	}
	return (s.SpoolLimit*7/8 - s.Spool) / 2, nil // the margins are for its own publishers and for record headers
}

// backlogsAPI implements http.Backlogs.
type backlogsAPI struct{ *Node }

func (f backlogsAPI) Queued(ctx context.Context, t *topics.Topic, serial uint64) *api.Discarded {
	ctx, cancel := countingTime(ctx)
	defer cancel()
	return f.counter.Queued(ctx, t, serial)
}

func (f backlogsAPI) Outlasting(ctx context.Context) map[topics.ID]bool {
	ctx, cancel := countingTime(ctx)
	defer cancel()
	return f.counter.Outlasting(ctx)
}

func (f backlogsAPI) Handover(ctx context.Context, node string) api.Handover {
	ctx, cancel := countingTime(ctx)
	defer cancel()
	return f.handover.Lookup(ctx, node)
}

func (f backlogsAPI) CheckLeave(ctx context.Context) error { return f.handover.CheckLeave(ctx) }

// countingTime leaves most of a request's time for the change that follows the count.
func countingTime(ctx context.Context) (context.Context, context.CancelFunc) {
	if deadline, ok := ctx.Deadline(); ok {
		return context.WithTimeout(ctx, time.Until(deadline)/5)
	}
	return context.WithCancel(ctx)
}
