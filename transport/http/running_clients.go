package http

import (
	"context"
	"fmt"
	"slices"

	"floe/fsm"
	"floe/topics/access"
	"floe/topics/subject"
	"floe/transport/http/api"
	"floe/transport/http/internal/apply"
	"floe/transport/http/internal/plan"
)

// This file finds the running clients that a change would affect, and that the replicated state does not know.

// namedSubscribers holds the NATS and HTTP clients that subscribe to topics by name. A subscriber by pattern depends on no
// single topic, and one recorder on > would otherwise count for all.
type namedSubscribers struct {
	// byTopic describes the clients of each topic.
	byTopic map[string][]string
	// gaps says why there may be more.
	gaps []string
}

// findNamedSubscribers asks without the caller's grant, which could narrow a pattern to a name. Its user must show only the
// clients of topics that the caller may see.
func findNamedSubscribers(ctx context.Context, clients Clients) namedSubscribers {
	found := namedSubscribers{byTopic: map[string][]string{}}
	q := ClientQuery{Protocols: []string{"nats", "http"}, Limit: maxClients}
	for {
		page := found.list(ctx, clients, q)
		for _, c := range page.Clients {
			found.add(found.complete(ctx, clients, c))
		}

		if page.Next == "" {
			return found
		}
		q.After = page.Next
	}
}

// list returns a page of clients, and notes what it lacks. After an error, the page is empty.
func (s *namedSubscribers) list(ctx context.Context, clients Clients, q ClientQuery) api.Clients {
	if ctx.Err() != nil {
		s.noteGap("there was no time to list all NATS and HTTP subscribers; try a longer --timeout")
		return api.Clients{}
	}

	page, err := clients.List(ctx, q)
	if err != nil {
		s.noteGap(fmt.Sprintf("not all NATS and HTTP subscribers are listed: %v", err))
		return api.Clients{}
	}
	for _, m := range page.Missing {
		s.noteGap(fmt.Sprintf("the NATS and HTTP subscribers of node %s are not listed: %s", m.Node, m.Reason))
	}
	return page
}

// complete returns c with all its subscriptions. The clients of a page share the room for those.
func (s *namedSubscribers) complete(ctx context.Context, clients Clients, c api.Client) api.Client {
	if len(c.Subscriptions) >= c.SubscriptionCount {
		return c
	}

	alone := s.list(ctx, clients, ClientQuery{ID: c.ID, Limit: 1}).Clients
	if len(alone) == 0 { // it has disconnected, or the gap is noted
		return c
	}
	if len(alone[0].Subscriptions) < alone[0].SubscriptionCount {
		s.noteGap("a client has too many subscriptions to list")
	}
	return alone[0]
}

func (s *namedSubscribers) noteGap(text string) {
	if !slices.Contains(s.gaps, text) {
		s.gaps = append(s.gaps, text)
	}
}

func (s *namedSubscribers) add(c api.Client) {
	description := describeClient(c)
	for _, listed := range c.Subscriptions {
		for _, name := range topicsNamedBy(c, listed) {
			s.byTopic[name] = append(s.byTopic[name], description)
		}
	}
}

// topicsNamedBy returns the topics that a listed subscription may name. A NATS client lists subjects. An HTTP stream lists
// either subjects or names, which differ if a name needs escapes.
func topicsNamedBy(c api.Client, listed string) (names []string) {
	if subject.ValidPattern(listed) && !subject.Literal(listed) {
		return nil
	}

	if name, isSubject := subject.TopicName([]byte(listed)); isSubject {
		names = append(names, name)
	}
	if c.Protocol == "http" && !slices.Contains(names, listed) {
		names = append(names, listed)
	}
	return names
}

func describeClient(c api.Client) string { return c.ID + " at " + c.Address }

// Subscribed implements [apply.Observer].
func (n applyNode) Subscribed(ctx context.Context) apply.Subscribed {
	ctx, cancel := timeShare(ctx, 4)
	defer cancel()

	linked := map[string]bool{}
	for _, l := range n.planner.incoming.remoteLinks(ctx, n.planner.replica.View(), nil) {
		linked[l.To] = true
	}

	found := findNamedSubscribers(ctx, n.planner.clients)
	return apply.Subscribed{Clients: found.byTopic, Linked: linked, Gaps: found.gaps}
}

// CutOff implements [apply.Observer].
func (n applyNode) CutOff(ctx context.Context, before, after *fsm.View) (clients, gaps []string) {
	ctx, cancel := timeShare(ctx, 2)
	defer cancel()

	if before.Grants != after.Grants {
		clients, gaps = n.connectionsLosingAccess(ctx, before, after)
		clients = append(clients, n.linksLosingAccess(ctx, before, after)...)
	}
	return slices.Concat(clients, n.droppedListeners(ctx, before, after), n.publishersLosingReceipts(ctx, before, after)), gaps
}

// publishersLosingReceipts describes the NATS clients that have published, if a pattern loses its receipts. A node does not
// record which clients wait for those.
func (n applyNode) publishersLosingReceipts(ctx context.Context, before, after *fsm.View) (clients []string) {
	if !(plan.Transition{Before: before, After: after}).EndsReceipts() {
		return nil
	}

	page, _ := n.planner.clients.List(ctx, ClientQuery{Protocols: []string{"nats"}, Limit: maxClients})
	for _, c := range page.Clients {
		if c.Published > 0 {
			clients = append(clients, "client "+describeClient(c)+" if it waits for receipts")
		}
	}
	return clients
}

// connectionsLosingAccess describes the connections that would lose a subscription, or a permission to publish. A node does
// not record on which topics a client publishes, so any such permission counts once it has published.
func (n applyNode) connectionsLosingAccess(ctx context.Context, before, after *fsm.View) (clients, gaps []string) {
	losing, gaps := n.grants.findClients(ctx, before, func(c api.Client, who access.Client) bool {
		was, is := before.Grants.For(who), after.Grants.For(who)
		losesEvents := func(pattern string) bool {
			return !isInbox(pattern) && plan.Narrows(was, is, access.Subscribe, pattern)
		}
		stopsPublishing := c.Published > 0 && plan.Narrows(was, is, access.Publish, ">")
		return c.Protocol != "rmr" && (stopsPublishing || slices.ContainsFunc(c.Subscriptions, losesEvents))
	})
	for _, c := range losing {
		clients = append(clients, "client "+describeClient(c))
	}
	return clients, gaps
}

// linksLosingAccess describes the links from other clusters that could no longer publish.
func (n applyNode) linksLosingAccess(ctx context.Context, before, after *fsm.View) (links []string) {
	type ends struct{ from, to string }
	permitted := map[ends]bool{}
	for _, l := range n.planner.incoming.remoteLinks(ctx, before, nil) {
		permitted[ends{l.From, l.To}] = !l.Denied
	}

	sameClusters := *after // so that the links keep their names
	sameClusters.Clusters = before.Clusters
	for _, l := range n.planner.incoming.remoteLinks(ctx, &sameClusters, nil) {
		if l.Denied && permitted[ends{l.From, l.To}] {
			links = append(links, fmt.Sprintf("the link from %q to %q", l.From, l.To))
		}
	}
	return links
}

// droppedListeners describes the connected RMR applications that would get no more routes.
func (n applyNode) droppedListeners(ctx context.Context, before, after *fsm.View) (apps []string) {
	if slices.Equal(before.Listeners, after.Listeners) || before.TableVersion() == 0 { // without a table, none is dialed
		return nil
	}

	for _, a := range n.routes.apps.Apps(ctx) {
		if _, stays := after.App(a.Name); !stays && getsTables(a) {
			apps = append(apps, "RMR application "+a.Name)
		}
	}
	return apps
}

// MayUseJSON implements [apply.Observer].
func (n applyNode) MayUseJSON(ctx context.Context) (clients []string) {
	ctx, cancel := timeShare(ctx, 4)
	defer cancel()

	page, _ := n.planner.clients.List(ctx, ClientQuery{Protocols: []string{"nats", "http"}, Limit: maxClients})
	for _, c := range page.Clients {
		clients = append(clients, describeClient(c))
	}
	return clients
}
