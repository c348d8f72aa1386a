package workload

import (
	"context"
	"slices"
	"strings"

	"floe/scripts/suite/check"
	"floe/scripts/suite/history"
	"floe/transport/http/api"
)

func (w *worker) invoke(node, function, key string, v *history.Value) *history.Pending {
	return w.graph.Log.Invoke(w.process, node, function, key, v)
}

func (w *worker) removeLink(c *topicClient, node, key string) {
	from, to := check.SplitLink(key)
	recordOutcome(w.invoke(node, "unlink", key, nil), "unlink", nil, c.Unlink(uncancelled, from, to))
}

// exists reads a topic from the pool, which another client may be destroying.
func (w *worker) exists(c *topicClient, node string) {
	if name, ok := w.graph.pool.topic(w.random); ok {
		w.lookUp(c, node, name)
	}
}

func (w *worker) lookUp(c *topicClient, node, name string) {
	p := w.invoke(node, "exists", name, nil)
	t, err := c.Topic(uncancelled, name)
	switch {
	case err == nil:
		p.OK(&history.Value{ID: t.ID})
	case kindOf(err) == api.NoSuchTopic:
		p.OK(&history.Value{Absent: true})
	default:
		p.Fail(err.Error())
	}
}

func (w *worker) cost(c *topicClient, node, from, to string) {
	p := w.invoke(node, "cost", from+">"+to, nil)
	links, err := c.TopicLinks(uncancelled, c.prefix+from)
	if err != nil {
		p.Fail(err.Error())
		return
	}
	for _, l := range links {
		if l.To == c.prefix+to {
			p.OK(&history.Value{Cost: l.Cost})
			return
		}
	}
	p.OK(&history.Value{Absent: true})
}

func (w *worker) topics(c *topicClient, node string) {
	if !w.graph.lists.available() {
		return
	}
	p := w.invoke(node, "topics", "", nil)
	all, err := c.Topics(uncancelled)
	if err != nil {
		p.Fail(err.Error())
		return
	}
	w.graph.lists.spend(len(all), listCost)
	p.OK(&history.Value{Topics: topicIDs(all, c.prefix)})
}

// topicIDs returns the ids of the topics that have the prefix, by their names without it.
func topicIDs(all []api.Topic, prefix string) map[string]uint64 {
	out := map[string]uint64{}
	for _, t := range all {
		if name, own := strings.CutPrefix(t.Name, prefix); own {
			out[name] = t.ID
		}
	}
	return out
}

// Final reads the graph, the routes and the members linearizably from each node, with up to three attempts. It returns
// the check.HashRoutes of the routes that it read last, or "" if every read failed.
func Final(ctx context.Context, log *history.Log, nodes []Node) (routes string) {
	for _, n := range nodes {
		c := newClient(n)
		for range 3 {
			if v, done := readAll(ctx, c, log, n.Name); done {
				routes = v.Text
				break
			}
		}
		c.Close()
	}
	return routes
}

func readAll(ctx context.Context, c *topicClient, log *history.Log, node string) (*history.Value, bool) {
	p := log.Invoke("final", node, "final", "", nil)
	g, err := c.Graph(ctx)
	if err != nil {
		p.Fail(err.Error())
		return nil, false
	}
	links := map[string]int32{}
	for _, l := range g.Links {
		if from, own := strings.CutPrefix(l.From, c.prefix); own && l.Remote == "" {
			links[from+">"+strings.TrimPrefix(l.To, c.prefix)] = l.Cost
		}
	}
	v := &history.Value{Topics: topicIDs(g.Topics, c.prefix), Links: links}
	if err := readRest(ctx, c, v); err != nil {
		p.Fail(err.Error())
		return nil, false
	}
	p.OK(v)
	return v, true
}

// readRest adds routes and members to a final read.
func readRest(ctx context.Context, c *topicClient, v *history.Value) error {
	text, err := c.Routes(ctx)
	if err != nil {
		return err
	}
	routes, owners := check.TableLines(string(text))
	v.Text, v.Owners = check.HashRoutes(routes, owners), owners
	members, err := c.Members(ctx)
	for _, m := range members {
		if m.Voter {
			v.Voters = append(v.Voters, m.ID)
		}
	}
	slices.Sort(v.Voters)
	return err
}
