package fsm

import (
	"fmt"
	"slices"

	"floe/routing"
	"floe/topics"
)

// Change is one entry of the [History]: a command that had an effect, or a change of the Raft configuration.
type Change struct {
	// Index is the Raft index of the change.
	Index uint64 `codec:"x"`
	// Time is when the proposing node received the request, in Unix nanoseconds, or 0 for a change of the Raft
	// configuration. From identifies the client by protocol adapter and address.
	Time int64  `codec:"t,omitempty"`
	From string `codec:"f,omitempty"`
	// Kind is the kind of the op, or 0 for a change of the Raft configuration.
	Kind Kind `codec:"k,omitempty"`
	// ByNode is true if a node made the change without a client request.
	ByNode bool `codec:"n,omitempty"`
	// Name is the subject of an op that changes neither the graph nor the routes, such as a node id or token name.
	// For a batch, it describes the changes of policies, clusters, grants, the relay and RMR listeners.
	Name string `codec:"a,omitempty"`
	// Was is the target index of a revert, or 0 for any other change.
	Was uint64 `codec:"w,omitempty"`

	Topics        []TopicChange        `codec:"ct,omitempty"`
	Links         []LinkChange         `codec:"cl,omitempty"`
	Subscriptions []SubscriptionChange `codec:"cs,omitempty"`
	Prefetches    []PrefetchChange     `codec:"cp,omitempty"`
	Routes        []RouteChange        `codec:"cr,omitempty"`
	MEIDs         []MEIDChange         `codec:"cm,omitempty"`
	Servers       []ServerChange       `codec:"cv,omitempty"`
	Slice         *SliceChange         `codec:"sl,omitempty"`
	// Cut is true if the change was too large to record completely, so the lists above are truncated. NRoutes and
	// NMEIDs are the total numbers of route keys and MEIDs that it touched, and may count some twice.
	Cut     bool `codec:"c,omitempty"`
	NRoutes int  `codec:"nr,omitempty"`
	NMEIDs  int  `codec:"nm,omitempty"`
}

// TopicChange records that a topic was created (Made is true) or destroyed.
type TopicChange struct {
	Name string    `codec:"n"`
	ID   topics.ID `codec:"i"`
	Made bool      `codec:"m,omitempty"`
}

// LinkChange records that a link was created (Was is nil), removed (Is is nil), or given a new cost or address.
type LinkChange struct {
	From string `codec:"f"`
	// To is the name of the target topic, or empty for a remote target.
	To  string       `codec:"t,omitempty"`
	Was *topics.Link `codec:"w,omitempty"`
	Is  *topics.Link `codec:"i,omitempty"`
}

// Target returns the link after the change or, if it was removed, before the change.
func (c *LinkChange) Target() topics.Link {
	if c.Is != nil {
		return *c.Is
	}
	return *c.Was
}

// SubscriptionChange records that a subscription was added (Made is true) or removed.
type SubscriptionChange struct {
	Topic    string          `codec:"t"`
	Identity topics.Identity `codec:"i"`
	Made     bool            `codec:"m,omitempty"`
	// Group is set for a durable queue group, whose name is that of Identity.
	Group bool `codec:"g,omitempty"`
	// Prefetch is the prefetch with which a group was added or removed.
	Prefetch int `codec:"f,omitempty"`
	// Was is the complete subscription. It is set only if the subscription was removed along with its topic.
	Was *topics.Subscription `codec:"w,omitempty"`
}

// PrefetchChange holds the prefetch of a durable queue group before and after a change that kept the group.
type PrefetchChange struct {
	Topic string `codec:"t"`
	Group string `codec:"g"`
	Was   int    `codec:"w,omitempty"`
	Is    int    `codec:"i,omitempty"`
}

// RouteChange holds the entries of one route key before and after a change. Derived is true for routes that were
// derived from the RIC inventory rather than loaded.
type RouteChange struct {
	MType   int32         `codec:"m"`
	SubID   int32         `codec:"s"`
	Derived bool          `codec:"d,omitempty"`
	Was     []RouteRecord `codec:"w,omitempty"`
	Is      []RouteRecord `codec:"i,omitempty"`
}

// Key returns the route key that changed.
func (c *RouteChange) Key() routing.Key { return routing.Key{MType: c.MType, SubID: c.SubID} }

// MEIDChange holds the owner of an MEID before and after a change, or "" if it had none. Derived has the same meaning
// as in [RouteChange].
type MEIDChange struct {
	MEID    string `codec:"m"`
	Derived bool   `codec:"d,omitempty"`
	Was     string `codec:"w,omitempty"`
	Is      string `codec:"i,omitempty"`
}

// ServerChange holds a node's status in the Raft configuration before and after a change: "voter", "non-voter", or ""
// if it was not a member.
type ServerChange struct {
	ID  string `codec:"n"`
	Was string `codec:"w,omitempty"`
	Is  string `codec:"i,omitempty"`
}

// RemovesByName reports whether an op of this kind names the topic, link, subscriber or queue group that it removes. Only
// such an op discards a durable backlog.
func (k Kind) RemovesByName() bool {
	return k == KindDestroyTopic || k == KindUnlink || k == KindUnsubscribe || k == KindDropGroup
}

// OfContent reports whether the change affected the graph, the routes or the Slice definitions.
func (c *Change) OfContent() bool {
	return c.Cut || c.Kind == KindCommitRestore || c.Slice != nil ||
		len(c.Topics)+len(c.Links)+len(c.Subscriptions)+len(c.Prefetches)+len(c.Routes)+len(c.MEIDs) > 0
}

// OutlastsRevert reports whether a client has changed something for which the history has only a description, and no
// earlier value, such as a policy or the relay. It does not consider subscriptions.
func (c *Change) OutlastsRevert() bool {
	if c.ByNode || c.Kind == KindTakeOver {
		return false
	}
	return c.Name != "" || c.Kind.spec().text != ""
}

// Touches reports whether the change involves the topic. If Cut is set, it may miss some topics.
func (c *Change) Touches(topic string) bool {
	return c.setsPolicyOf(topic) || slices.ContainsFunc(c.Topics, func(t TopicChange) bool { return t.Name == topic }) ||
		slices.ContainsFunc(c.Links, func(l LinkChange) bool {
			return l.From == topic || l.To == topic && l.Target().Remote == nil
		}) ||
		slices.ContainsFunc(c.Subscriptions, func(s SubscriptionChange) bool { return s.Topic == topic }) ||
		slices.ContainsFunc(c.Prefetches, func(p PrefetchChange) bool { return p.Topic == topic })
}

// TopicNames returns the sorted names of the topics that the change involves.
func (c *Change) TopicNames() []string {
	var names []string
	for _, t := range c.Topics {
		names = append(names, t.Name)
	}
	for i := range c.Links {
		l := &c.Links[i]
		names = append(names, l.From)
		if l.Target().Remote == nil {
			names = append(names, l.To)
		}
	}
	for _, s := range c.Subscriptions {
		names = append(names, s.Topic)
	}
	for _, p := range c.Prefetches {
		names = append(names, p.Topic)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// Describe returns the name of the change's op, and a description of whatever
// the lists of topics, links and routes do not show. The description may be empty.
func (c *Change) Describe() (op, text string) {
	spec := c.Kind.spec()
	switch {
	case c.Was != 0:
		return KindRevert.spec().name, fmt.Sprintf("back to index %d", c.Was)
	case c.Kind == KindBatch:
		return spec.name, c.Name
	case c.Kind == KindSetSlice:
		return spec.name, "load Slice definitions"
	case c.Kind == KindDropSlice:
		return spec.name, "remove the Slice definitions"
	case spec.subject != nil:
		return spec.name, fmt.Sprintf(spec.text, c.Name)
	case (c.Kind == KindChangeRoutes || c.Kind == KindCommitRoutes) && c.Index != 0 && c.NRoutes+c.NMEIDs == 0:
		return spec.name, "an empty table"
	}
	return spec.name, spec.text
}

// size estimates the size of the change in bytes.
func (c *Change) size() int {
	n := 100 + len(c.From) + len(c.Name)
	for i := range c.Topics {
		n += c.Topics[i].size()
	}
	for i := range c.Links {
		n += c.Links[i].size()
	}
	for i := range c.Subscriptions {
		n += c.Subscriptions[i].size()
	}
	for i := range c.Prefetches {
		n += c.Prefetches[i].size()
	}
	for i := range c.Routes {
		n += c.Routes[i].size()
	}
	for i := range c.MEIDs {
		n += c.MEIDs[i].size()
	}
	return n + 50*len(c.Servers) + c.Slice.size()
}

func (c *TopicChange) size() int { return 40 + len(c.Name) }

func (c *LinkChange) size() int {
	n := 50 + len(c.From) + len(c.To)
	for _, l := range []*topics.Link{c.Was, c.Is} {
		if l != nil {
			n += 40
		}
		if l != nil && l.Remote != nil {
			n += 80 + len(l.Remote.Proxy) + len(l.Remote.Cluster) + len(l.Remote.Identity.Name) + len(l.Remote.Identity.Category)
		}
	}
	return n
}

func (c *SubscriptionChange) size() int {
	n := 60 + len(c.Topic) + len(c.Identity.Name) + len(c.Identity.Category)
	if s := c.Was; s != nil {
		n += 60 + len(s.Proxy) + len(s.Owner) + 160*len(s.Credentials)
		for _, q := range s.QoS {
			n += 32 + len(q.Key) + len(q.Value)
		}
	}
	return n
}

func (c *PrefetchChange) size() int { return 50 + len(c.Topic) + len(c.Group) }

func (c *RouteChange) size() int {
	n := 60
	for i := range c.Was {
		n += 100 + c.Was[i].size()
	}
	for i := range c.Is {
		n += 100 + c.Is[i].size()
	}
	return n
}

func (c *MEIDChange) size() int { return 50 + len(c.MEID) + len(c.Was) + len(c.Is) }
