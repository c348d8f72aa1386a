package apply

import (
	"context"
	"sync"
	"time"

	"floe/topics"
	"floe/transport/http/internal/linktarget"
)

const (
	// targetsWithin limits how long another cluster can delay an apply that needs nothing from it.
	targetsWithin = 2 * time.Second
	// targetLookups is the number of concurrent lookups in one cluster.
	targetLookups = 16
)

// recreatedTargets looks up the targets of the existing links to other clusters that the files name. It returns those
// that were created again, by the link's serial, and warns of the links whose targets it cannot find.
func (p *applyPlan) recreatedTargets(ctx context.Context, clusters Clusters, d *desired) map[uint64]*topics.Remote {
	limit := targetsWithin
	if deadline, ok := ctx.Deadline(); ok {
		limit = min(limit, time.Until(deadline)/2)
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	g := &graphPlan{applyPlan: p}
	targets, errs := make([]topics.Remote, len(d.links)), make([]error, len(d.links))
	slots := map[string]chan struct{}{}
	var lookups sync.WaitGroup
	for i, l := range d.links {
		if l.req.Cluster == "" || l.req.At != "" || g.existing(l.req) == nil {
			continue
		}
		if slots[l.req.Cluster] == nil {
			slots[l.req.Cluster] = make(chan struct{}, targetLookups)
		}
		slot := slots[l.req.Cluster]
		lookups.Go(func() {
			slot <- struct{}{}
			defer func() { <-slot }()
			errs[i] = ctx.Err()
			if errs[i] == nil {
				targets[i], errs[i] = linktarget.Remote(ctx, clusters, p.permissions, l.req.Cluster, l.req.To)
			}
		})
	}
	lookups.Wait()

	recreated, warned := map[uint64]*topics.Remote{}, map[string]bool{}
	for i, l := range d.links {
		if errs[i] != nil && !warned[l.req.Cluster] {
			warned[l.req.Cluster] = true
			p.warn("not all targets of the links to cluster %q were confirmed, beginning with %q; see floe status", l.req.Cluster, l.req.To)
		}
		to := &targets[i]
		if to.Cluster == "" {
			continue
		}
		if old := g.existing(l.req); linktarget.CreatedAgain(old.Remote, to) {
			to.Identity = old.Remote.Identity // the link may use another name of the cluster
			recreated[old.Serial] = to
		}
	}
	return recreated
}
