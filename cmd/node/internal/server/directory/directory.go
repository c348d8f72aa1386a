// Package directory lists the clients of all nodes and protocols, counts the subscribers of topics, and disconnects
// clients. It implements http.Clients on top of each node's [clients.Client] values, and keeps no list of its own.
//
// A page takes two rounds of peer calls. In the first, each node returns its number of matching clients and the sort
// keys of at most one page. The requesting node merges these, and in the second round fetches only the rows that are on
// the page. The cursor is the last key, so no node remembers anything between pages.
//
// An Ice subscriber or a durable queue group belongs to no node. The requesting node takes its key from the local
// replica, and adds up the counters of all nodes.
//
// Start reading at [Directory.List]. local.go has the other end of the calls, and view.go applies grants.
package directory

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"floe/cluster"
	"floe/cmd/node/internal/server/peercall"
	"floe/fsm"
	"floe/topics"
	"floe/topics/access"
	"floe/transport/clients"
	"floe/transport/delivery"
	"floe/transport/http"
	"floe/transport/http/api"
)

const (
	// callTime is how long a node has to respond, and downTime the same for a node that gossip reports as down.
	callTime = 2 * time.Second
	downTime = 200 * time.Millisecond
)

// Cluster is the part of *cluster.Node that a Directory uses.
type Cluster = peercall.Peers

// Config holds the dependencies of a [Directory]. All are required.
type Config struct {
	Cluster Cluster
	// Others returns the ids of the other nodes.
	Others func() []string
	// Connections returns this node's clients, without the Ice subscribers.
	Connections func() []clients.Client
	// Deliveries returns this node's counters of a topic's Ice subscribers.
	Deliveries func(topics.ID) delivery.TopicStats
}

// Directory is one node's access to the cluster's clients. It is safe for concurrent use.
type Directory struct {
	config Config
	meter  meter

	keys       peercall.Method[keysRequest, keysReply]
	rows       peercall.Method[rowsRequest, []api.Client]
	counts     peercall.Method[countsRequest, topicCounts]
	disconnect peercall.Method[disconnectRequest, disconnectReply]
}

// New returns a directory.
func New(config Config) *Directory {
	d := &Directory{config: config}
	d.keys = newMethod("clients.keys", d.localKeys)
	d.rows = newMethod("clients.rows", d.localRows)
	d.counts = newMethod("clients.counts", d.localCounts)
	d.disconnect = newMethod("clients.disconnect", d.localDisconnect)
	return d
}

// Serve starts to serve the calls of other nodes.
func (d *Directory) Serve() {
	d.keys.Serve(d.config.Cluster, d.keys.Local)
	d.rows.Serve(d.config.Cluster, d.rows.Local)
	d.counts.Serve(d.config.Cluster, d.counts.Local)
	d.disconnect.Serve(d.config.Cluster, d.disconnect.Local)
}

// List implements http.Clients.
func (d *Directory) List(ctx context.Context, q http.ClientQuery) (api.Clients, error) {
	request, nodes, err := d.plan(q)
	if err != nil {
		return api.Clients{}, err
	}
	page, backlogs := newPage(request), map[uint64]uint64{}
	same := func(string) keysRequest { return request }
	missing := d.keys.Each(ctx, d.config.Cluster, nodes, same, func(_ string, reply keysReply) {
		page.merge(reply)
		for serial, backlog := range reply.SubscriberBacklogs {
			backlogs[serial] += backlog
		}
	})
	d.addSubscribers(page, backlogs)
	keys, more := page.finish()

	out := api.Clients{Protocols: page.Protocols}
	for _, n := range page.Protocols {
		out.Total += n
	}
	if more {
		out.Next = keys[len(keys)-1].cursor()
	}
	nodes = slices.DeleteFunc(nodes, func(node string) bool { return missing[node] != nil })
	out.Clients = d.fetch(ctx, rowsRequest{View: request.View, Rates: q.Rates}, keys, nodes, missing)
	out.Missing = missingNodes(missing)
	return out, nil
}

// plan returns the first request for a query, and the nodes to send it to.
func (d *Directory) plan(q http.ClientQuery) (r keysRequest, nodes []string, err error) {
	r = keysRequest{View: newView(q.Permissions, q.Match), Protocols: q.Protocols, ByBacklog: q.ByBacklog, Limit: q.Limit}
	r.View.Suspended = q.Suspended
	if q.After != "" {
		if r.After, err = parseCursor(q.After); err != nil {
			return r, nil, err
		}
	}
	if q.ID != "" {
		if r.Only, err = parseID(q.ID); err != nil {
			return r, nil, err
		}
		q.Node = cmp.Or(q.Node, r.Only.Node)
	}
	if q.Node == "" {
		return r, d.nodes(), nil
	}
	return r, []string{q.Node}, d.checkNode(q.Node)
}

// fetch returns the rows for keys, in their order. It omits the clients that have disconnected in the meantime.
func (d *Directory) fetch(ctx context.Context, r rowsRequest, keys []key, nodes []string, missing map[string]error,
) []api.Client {
	ids := map[string][]clients.ID{}
	for _, k := range keys {
		ids[k.Node] = append(ids[k.Node], k.ID)
	}
	subscribers, parts := ids[""], map[string][]api.Client{}
	nodes = slices.DeleteFunc(nodes, func(node string) bool { return len(ids[node])+len(subscribers) == 0 })
	failed := d.rows.Each(ctx, d.config.Cluster, nodes, func(node string) rowsRequest {
		return rowsRequest{View: r.View, Rates: r.Rates, IDs: slices.Concat(ids[node], subscribers)}
	}, func(_ string, rows []api.Client) {
		for _, row := range rows {
			parts[row.ID] = append(parts[row.ID], row)
		}
	})
	maps.Copy(missing, failed)
	rows := make([]api.Client, 0, len(keys))
	for _, k := range keys {
		if of := parts[k.String()]; len(of) > 0 {
			rows = append(rows, sum(of))
		}
	}
	return rows
}

// sum combines the rows that several nodes have for one client. The busiest node supplies the other fields.
func sum(parts []api.Client) api.Client {
	slices.SortFunc(parts, func(a, b api.Client) int {
		return cmp.Or(cmp.Compare(b.Backlog, a.Backlog), cmp.Compare(b.Delivered, a.Delivered), cmp.Compare(a.Node, b.Node))
	})
	row := parts[0]
	for _, p := range parts[1:] {
		row.Delivered += p.Delivered
		row.Dropped += p.Dropped
		row.DeliverRate += p.DeliverRate
		row.Backlog += p.Backlog
		row.BacklogBytes += p.BacklogBytes
		row.OldestSeconds = max(row.OldestSeconds, p.OldestSeconds)
	}
	return row
}

// CountSubscribers implements http.Clients.
func (d *Directory) CountSubscribers(ctx context.Context, topics []string) api.SubscriberCounts {
	total := topicCounts{}
	missing := d.counts.Each(ctx, d.config.Cluster, d.nodes(), func(string) countsRequest { return countsRequest{topics} },
		func(_ string, counts topicCounts) {
			for topic, protocols := range counts {
				for protocol, n := range protocols {
					total.add(topic, protocol, n)
				}
			}
		})
	for t := range d.topics(topics) {
		for i := range t.Subscriptions {
			total.add(t.Name, protocolOf(kindOf(&t.Subscriptions[i])), 1)
		}
		if len(topics) > 0 && total[t.Name] == nil {
			total[t.Name] = map[string]int{}
		}
	}
	out := api.SubscriberCounts{Topics: []api.SubscriberCount{}, Missing: missingNodes(missing)}
	for _, name := range slices.Sorted(maps.Keys(total)) {
		count := api.SubscriberCount{Name: name, Protocols: total[name]}
		for _, n := range count.Protocols {
			count.Subscribers += n
		}
		out.Topics = append(out.Topics, count)
	}
	return out
}

// Disconnect implements http.Clients.
func (d *Directory) Disconnect(ctx context.Context, id string, p *access.Permissions) (api.Client, error) {
	k, err := parseID(id)
	if err != nil {
		return api.Client{}, err
	}
	node := cmp.Or(k.Node, d.config.Cluster.ID())
	if err := d.checkNode(node); err != nil {
		return api.Client{}, err
	}
	reply, err := d.disconnect.Call(ctx, d.config.Cluster, node, disconnectRequest{newView(p, ""), k.ID})
	switch {
	case errors.Is(err, fsm.ErrOutdated), errors.Is(err, &cluster.Refused{Code: cluster.CodeNotMember}):
		return api.Client{}, err
	case err != nil:
		return api.Client{}, errorf(api.UnknownOutcome, "outcome unknown: node %s: %s", node, peercall.Reason(err))
	case reply.Client == nil:
		return api.Client{}, errorf(api.NoSuchClient, "no client %q is connected", id)
	case k.ID.Kind == clients.IceSubscriber:
		return api.Client{}, errorf(api.BadRequest, "%s is an Ice subscriber, which floe would call again; "+
			"to remove it, unsubscribe %q from topic %q", id, reply.Client.Name, reply.Client.Subscriptions[0])
	case k.ID.Kind == clients.Group:
		return api.Client{}, errorf(api.BadRequest, "%s is queue group %q of topic %q, which has no connection; "+
			"disconnect its workers, or remove it with floe group remove", id, reply.Client.Name, reply.Client.Subscriptions[0])
	case !reply.Done:
		return api.Client{}, p.Deny(access.Administer, "disconnecting a client that publishes, or that subscribes "+
			"to more than the grant manages,")
	}
	return *reply.Client, nil
}

func (d *Directory) nodes() []string { return append(d.config.Others(), d.config.Cluster.ID()) }

func (d *Directory) checkNode(node string) error {
	if !slices.Contains(d.nodes(), node) {
		return errorf(api.NoSuchNode, "no node %.100q in this cluster", node)
	}
	return nil
}

func errorf(kind api.Kind, format string, args ...any) error {
	return &api.Error{Kind: kind, Message: fmt.Sprintf(format, args...)}
}

func newMethod[Request, Reply any](name string, serve func(context.Context, Request) Reply) peercall.Method[Request, Reply] {
	return peercall.Method[Request, Reply]{Name: name, Timeout: callTime, DownTimeout: downTime, Local: serve}
}

func missingNodes(failed map[string]error) []api.MissingNode {
	out := []api.MissingNode{}
	for _, node := range slices.Sorted(maps.Keys(failed)) {
		out = append(out, api.MissingNode{Node: node, Reason: peercall.Reason(failed[node])})
	}
	return out
}
