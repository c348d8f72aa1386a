package apply

import (
	"context"
	"sync"
	"time"

	"floe/topics"
	"floe/transport/http/api"
	"floe/transport/http/internal/linktarget"
	"floe/transport/ice/proto"
)

// maxSilence limits how long another cluster that does not answer can delay an apply that needs nothing from it.
const maxSilence = 2 * time.Second

// recreatedTargets looks up the targets of the existing links to other clusters that the files name. It returns those
// that were created again, by the link's serial, and warns of the links whose targets it cannot find.
func (p *applyPlan) recreatedTargets(ctx context.Context, clusters Clusters, d *desired) map[uint64]*topics.Remote {
	if deadline, ok := ctx.Deadline(); ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Until(deadline)/2)
		defer cancel()
	}

	g := &graphPlan{applyPlan: p}
	var links []api.NewLink
	names := map[string][]string{}
	for _, l := range d.links {
		if leadsToCluster(l.req) && g.existing(l.req) != nil {
			links = append(links, l.req)
			names[l.req.Cluster] = append(names[l.req.Cluster], l.req.To)
		}
	}

	results := map[string]map[string]lookup{}
	var mu sync.Mutex
	var checks sync.WaitGroup
	for cluster := range names {
		checks.Go(func() {
			found := p.checkTargets(ctx, clusters, cluster, names[cluster])
			mu.Lock()
			defer mu.Unlock()
			results[cluster] = found
		})
	}
	checks.Wait()

	recreated := map[uint64]*topics.Remote{}
	warned := map[string]bool{}
	for _, req := range links {
		l, tried := results[req.Cluster][req.To]
		if !tried || l.err != nil {
			if !warned[req.Cluster] {
				warned[req.Cluster] = true
				p.warn("not all targets of the links to cluster %q were confirmed, beginning with %q; see floe status", req.Cluster, req.To)
			}
			continue
		}
		if old := g.existing(req); linktarget.CreatedAgain(old.Remote, &l.to) {
			l.to.Identity = old.Remote.Identity // the link may use another name of the cluster
			recreated[old.Serial] = new(l.to)
		}
	}
	return recreated
}

func leadsToCluster(req api.NewLink) bool { return req.Cluster != "" && req.At == "" }

// checkTargets looks up topics for as long as their cluster keeps answering.
func (p *applyPlan) checkTargets(ctx context.Context, clusters Clusters, cluster string, names []string) map[string]lookup {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	silence := time.AfterFunc(maxSilence, cancel)
	defer silence.Stop()

	find := func(topic string) (topics.Remote, error) {
		return linktarget.Remote(ctx, clusters, p.permissions, cluster, topic)
	}
	return lookUpAll(names, find, func(l lookup) bool {
		if l.answered() {
			silence.Reset(maxSilence)
		}
		return ctx.Err() == nil
	})
}

// findTarget looks up a topic of another cluster.
type findTarget func(cluster, topic string) (topics.Remote, error)

// targetFinder returns the value for applyPlan.remote. Its first call for a cluster also looks up the targets of the new
// links in ahead that lead there, up to the first failure.
func (p *applyPlan) targetFinder(ahead *desired, findIn findTarget) findTarget {
	found := map[string]map[string]lookup{}
	return func(cluster, topic string) (topics.Remote, error) {
		find := func(topic string) (topics.Remote, error) { return findIn(cluster, topic) }
		if found[cluster] == nil {
			names := append([]string{topic}, p.newTargets(ahead, cluster)...)
			found[cluster] = lookUpAll(names, find, func(l lookup) bool { return l.err == nil })
		}

		l, known := found[cluster][topic]
		if !known {
			l.to, l.err = find(topic)
			found[cluster][topic] = l
		}
		return l.to, l.err
	}
}

// newTargets returns the topics of a cluster to which the files add links, in their order.
func (p *applyPlan) newTargets(d *desired, cluster string) (names []string) {
	g := &graphPlan{applyPlan: p}
	for _, l := range d.links {
		if l.req.Cluster == cluster && leadsToCluster(l.req) && g.existing(l.req) == nil {
			names = append(names, l.req.To)
		}
	}
	return names
}

// skipSilent returns a probe that waits only once for each server that does not respond. It takes one call at a time.
func skipSilent(probe linktarget.Probe) linktarget.Probe {
	silent := map[string]bool{}
	return func(ctx context.Context, topic *proto.Proxy, to topics.Remote) (bool, error) {
		server := *topic
		server.Identity.Name = "server"
		if silent[server.String()] {
			return false, context.DeadlineExceeded
		}

		same, err := probe(ctx, topic, to)
		silent[server.String()] = err != nil && ctx.Err() != nil
		return same, err
	}
}
