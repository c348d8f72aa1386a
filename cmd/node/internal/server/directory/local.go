package directory

import (
	"cmp"
	"context"
	"iter"
	"slices"

	"floe/topics"
	"floe/topics/subject"
	"floe/transport/clients"
	"floe/transport/http/api"
)

// pageText is shared among the subscriptions that one node lists for a page, in bytes. Even if each is listed three
// times and JSON escapes every byte, the reply fits in a frame between nodes.
const pageText = 512 << 10

// localKeys returns this node's part of a page.
func (d *Directory) localKeys(_ context.Context, r keysRequest) keysReply {
	p, node := newPage(r), d.config.Cluster.ID()
	for _, c := range d.config.Connections() {
		if listed, counters := p.match(node, c); listed {
			k := key{Node: node, ID: c.ID()}
			if r.ByBacklog && counters {
				k.Backlog = c.Usage().Backlog
			}
			p.add(k)
		}
	}
	p.trim()
	if r.ByBacklog {
		p.SubscriberBacklogs = map[uint64]uint64{}
		for _, c := range d.subscribers(p.request.View.Match) {
			if listed, _ := p.match("", c); listed && c.Usage().Backlog > 0 {
				p.SubscriberBacklogs[c.ID().Number] = c.Usage().Backlog
			}
		}
	}
	return p.keysReply
}

// addSubscribers adds the Ice subscribers to a page, given their backlogs on all nodes.
func (d *Directory) addSubscribers(p *page, backlogs map[uint64]uint64) {
	for _, c := range d.subscribers(p.request.View.Match) {
		if listed, _ := p.match("", c); listed {
			p.add(key{Backlog: backlogs[c.ID().Number], ID: c.ID()})
		}
	}
}

func (d *Directory) all() []clients.Client {
	return append(d.config.Connections(), d.subscribers("")...)
}

// rowsRequest asks a node to describe some of its clients.
type rowsRequest struct {
	View  view
	IDs   []clients.ID
	Rates bool
}

func (d *Directory) localRows(ctx context.Context, r rowsRequest) (rows []api.Client) {
	var measured rates
	if r.Rates {
		measured = d.meter.measure(ctx, d.all)
	}
	wanted := make(map[clients.ID]bool, len(r.IDs))
	for _, id := range r.IDs {
		wanted[id] = true
	}
	for _, c := range append(d.config.Connections(), d.subscribers(r.View.Match)...) {
		if !wanted[c.ID()] {
			continue
		}
		if seen := r.View.see(c); seen.listed {
			row := d.row(c, r.View, seen, measured)
			listSubscriptions(&row, r.View, seen.subscriptions, pageText/len(r.IDs))
			rows = append(rows, row)
		}
	}
	return rows
}

// row describes a client, except for its subscriptions.
func (d *Directory) row(c clients.Client, v view, seen sight, measured rates) api.Client {
	id, info, node := c.ID(), c.Info(), d.config.Cluster.ID()
	k := key{Node: node, ID: id}
	if isReplicated(id.Kind) {
		k.Node = ""
	}
	row := api.Client{
		ID: k.String(), Protocol: protocolOf(id.Kind), Kind: kinds[id.Kind], Node: node, Address: info.Address,
		Name: info.Name, Library: info.Library, Principal: info.Principal, Since: info.Since.UTC(),
		CountersHidden: !seen.counters, Suspended: v.suspended(info),
	}
	u, rate := c.Usage(), measured[id]
	if seen.counters {
		row.Delivered, row.Dropped, row.DeliverRate = u.Delivered, u.Dropped, rate.delivered
		row.Backlog, row.BacklogBytes, row.OldestSeconds = u.Backlog, u.BacklogBytes, u.Oldest.Seconds()
	}
	if v.Grant == nil { // it is not known on which topics the client publishes
		row.Published, row.PublishRate = u.Published, rate.published
	}
	return row
}

// listSubscriptions adds subscriptions to a row, those that match the view first, until about space bytes are used.
func listSubscriptions(row *api.Client, v view, all []clients.Subscription, space int) {
	var matching, others []clients.Subscription
	for _, s := range all {
		if v.matches(s) {
			matching = append(matching, s)
		} else {
			others = append(others, s)
		}
	}
	byName := func(a, b clients.Subscription) int {
		return cmp.Or(cmp.Compare(a.Pattern, b.Pattern), cmp.Compare(a.Group, b.Group))
	}
	slices.SortFunc(matching, byName)
	slices.SortFunc(others, byName)
	all, row.Subscriptions = slices.Compact(append(matching, others...)), []string{}
	for i, s := range all {
		name, first := s.Pattern, i == 0 || all[i-1].Pattern != s.Pattern
		if s.ByName {
			name, _ = subject.TopicName([]byte(name))
		}
		if first {
			row.SubscriptionCount++
		}
		if space -= len(name) + len(s.Group) + len(`"",`); space < 0 {
			continue
		}
		if first {
			row.Subscriptions = append(row.Subscriptions, name)
		}
		if first && v.matches(s) {
			row.Matching = append(row.Matching, name)
		}
		if s.Group != "" {
			if row.QueueGroups == nil {
				row.QueueGroups = map[string][]string{}
			}
			row.QueueGroups[name] = append(row.QueueGroups[name], s.Group)
		}
	}
}

// countsRequest names the topics whose subscribers are counted. If it names none, all are.
type countsRequest struct{ Topics []string }

// topicCounts holds numbers of subscribers, by topic and protocol.
type topicCounts map[string]map[string]int

func (t topicCounts) add(topic, protocol string, n int) {
	if t[topic] == nil {
		t[topic] = map[string]int{}
	}
	t[topic][protocol] += n
}

// localCounts counts this node's connections that subscribe to each topic.
func (d *Directory) localCounts(_ context.Context, r countsRequest) topicCounts {
	type subscriber struct {
		protocol string
		counted  *topics.Topic // keeps overlapping patterns from counting twice
	}
	var index subject.Index[*subscriber]
	for _, c := range d.config.Connections() {
		one := &subscriber{protocol: protocolOf(c.ID().Kind)}
		for _, s := range c.Subscriptions() {
			index.Add(&subject.Entry[*subscriber]{Pattern: s.Pattern, Value: one})
		}
	}
	counts := topicCounts{}
	if index.Len() == 0 {
		return counts
	}
	var matches []*subscriber
	for t := range d.topics(r.Topics) {
		matches = index.Match(matches[:0], subject.Append(nil, t.Name))
		for _, one := range matches {
			if one.counted != t {
				one.counted = t
				counts.add(t.Name, one.protocol, 1)
			}
		}
	}
	return counts
}

// topics yields each of the named topics that exists, once. Without names it yields all topics.
func (d *Directory) topics(names []string) iter.Seq[*topics.Topic] {
	g := d.config.Cluster.View().Graph
	if len(names) == 0 {
		return g.All()
	}
	var named []*topics.Topic
	for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
		if t := g.Topic(name); t != nil {
			named = append(named, t)
		}
	}
	return slices.Values(named)
}

type disconnectRequest struct {
	View view
	ID   clients.ID
}

type disconnectReply struct {
	// Client is nil if there is no such client, or the caller may not see it.
	Client *api.Client
	Done   bool
}

// localDisconnect disconnects a client. A caller with a grant may do so only if that affects no topic but those that it
// manages.
func (d *Directory) localDisconnect(_ context.Context, r disconnectRequest) (reply disconnectReply) {
	all := d.all()
	i := slices.IndexFunc(all, func(c clients.Client) bool { return c.ID() == r.ID })
	if i < 0 {
		return reply
	}
	c := all[i]
	seen := r.View.see(c)
	if !seen.listed {
		return reply
	}
	reply.Client = new(d.row(c, r.View, seen, nil))
	listSubscriptions(reply.Client, r.View, seen.subscriptions, pageText)
	if reply.Done = r.View.Grant == nil || seen.managed && c.Usage().Published == 0; reply.Done {
		c.Disconnect()
	}
	return reply
}
