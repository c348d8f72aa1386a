package api

import (
	"fmt"
	"strconv"
)

// Topic identifies a topic. Its ID is never reused.
type Topic struct {
	Name string `json:"name"`
	ID   uint64 `json:"id"`
	// Policy combines the policies that match the topic. It is absent if none does.
	Policy Policy `json:"policy,omitzero"`
}

// NewTopic is a request to create a topic.
type NewTopic struct {
	Name string `json:"name"`
}

// NewTopics is a request to create topics in order, until one fails.
type NewTopics struct {
	Names []string `json:"names"`
}

// TopicOutcome is the outcome for one name of a [NewTopics] request.
type TopicOutcome struct {
	Name string `json:"name"`
	// ID is the id of the new topic, unless Error is set.
	ID    uint64 `json:"id,omitempty"`
	Error *Error `json:"error,omitempty"`
}

// Link forwards the events of a topic to a target, subject to its cost.
type Link struct {
	From string `json:"from"`
	// To is the target's display name: NAME for a local topic, CLUSTER/NAME for a topic of another floe cluster,
	// INSTANCE/NAME for a topic of an external IceStorm, and rmr:MTYPE or rmr:MTYPE/SUBID for RMR messages.
	To   string `json:"to"`
	Cost int32  `json:"cost"`
	// Remote is the type of the target: empty for a local topic, "floe CLUSTER", "icestorm", or [ToMessages].
	Remote string `json:"remote,omitempty"`
	// At is the address of a target of the type "icestorm", in the form of NewLink.At.
	At string `json:"at,omitempty"`
	// Instance is the instance name with which To begins, for a target of the type "icestorm". It is absent if a script
	// cannot express the target.
	Instance string `json:"instance,omitempty"`
	// Encrypted reports whether the events to another floe cluster are encrypted. It is absent for other links, and
	// while that is unknown because the other cluster does not respond.
	Encrypted *bool `json:"encrypted,omitempty"`
	// EndsDurability is set in the response to a new link that leads from a durable topic to an ordinary one.
	EndsDurability bool `json:"ends_durability,omitempty"`
	// LowerSizeMax is set in the response to a new link if the other cluster has a lower message size limit than the
	// responding node. It is that cluster's limit, in bytes.
	LowerSizeMax int `json:"lower_size_max,omitempty"`
	// Warning is set in the response to a link with an address if the endpoints that its target publishes for events are
	// unusable, or carry plaintext.
	Warning string `json:"warning,omitempty"`
	// Figures holds the responding node's stats for a link that leaves the cluster or leads to RMR messages. Its state
	// shows whether the target is reachable. It is set only when links are listed.
	*Figures
}

// ToMessages is the value of Link.Remote for a link that converts events to RMR messages.
const ToMessages = "rmr"

// NewLink is a request to create a link.
type NewLink struct {
	From string `json:"from"`
	// To names the target topic. If no local topic has that name and it has the form CLUSTER/NAME, it names a topic of
	// another floe cluster. INSTANCE/NAME names a topic of another Ice server, if At is set or that link exists.
	To string `json:"to"`
	// Cluster names the other cluster or instance explicitly; To is then the bare name.
	Cluster string `json:"cluster,omitempty"`
	// Messages makes the link convert events to RMR messages. To is then MTYPE or MTYPE/SUBID.
	Messages bool `json:"messages,omitempty"`
	// Cost is 0 if it is missing, but an existing link to another cluster or server then keeps its own. The Go client's
	// Link always sends it.
	Cost int32 `json:"cost"`
	// Replace changes the cost, and with At the address, if the link already exists. The link keeps its backlog.
	Replace bool `json:"replace,omitempty"`
	// At is the address of the Ice server that has the target: a proxy without its identity, such as
	// "tcp -h HOST -p 10000", "-s:ssl -h HOST -p 10001" or "@ADAPTER".
	At string `json:"at,omitempty"`
}

// Subscriber is a subscription or a link of a topic. IceStorm's tools also list links among the subscribers.
type Subscriber struct {
	Topic string `json:"topic"`
	// Identity is the subscriber's Ice identity as a string.
	Identity string `json:"identity"`
	// Link is true if the entry is a link's target rather than a subscriber.
	Link bool `json:"link"`
	// Group is the name of the durable queue group that the entry stands for. Its identity is group/NAME.
	Group string `json:"group,omitempty"`
	// Prefetch is the group's prefetch, if it has one.
	Prefetch int `json:"prefetch,omitempty"`
	// Proxy is the subscriber's Ice proxy, in string form.
	Proxy string            `json:"proxy,omitempty"`
	QoS   map[string]string `json:"qos,omitempty"`
	// Serial distinguishes this subscription from earlier ones with the same identity.
	Serial uint64 `json:"serial"`
	// Forwarded counts the events that a link forwarded on the responding node.
	Forwarded uint64 `json:"forwarded,omitempty"`
	// Figures is nil for a link to a local topic, which passes events straight to subscribers and has no queue.
	*Figures
}

// Removed reports the number of items that a request removed.
type Removed struct {
	Removed int `json:"removed"`
	// Discarded is set if events were queued for a removed topic, link or subscriber.
	Discarded *Discarded `json:"discarded,omitempty"`
	// Warning names the links from other clusters that led to a removed topic, and counts those that the caller's grant hides.
	Warning string `json:"warning,omitempty"`
}

// Graph holds all topics and links.
type Graph struct {
	Topics []Topic `json:"topics"`
	Links  []Link  `json:"links"`
}

// Apply is a request to apply a graph script.
type Apply struct {
	// Script holds create and link commands in icestormadmin's syntax.
	Script string `json:"script"`
	// Prune removes topics and links that the script does not name.
	Prune bool `json:"prune,omitempty"`
	// AllowEmpty permits Prune although the script has no command.
	AllowEmpty bool `json:"allow_empty,omitempty"`
	// AllowWidening permits ending the access default deny. It also lets Prune, an export or an undo file widen access.
	AllowWidening bool `json:"allow_widening,omitempty"`
	// AllowLoss permits a policy that may discard queued durable events, and a change that clears latest values. It also
	// lets Prune or an export cut off running clients.
	AllowLoss bool `json:"allow_loss,omitempty"`
	// Takeover permits adding RMR listeners of which the cluster serves none yet, although another cluster may.
	Takeover bool `json:"takeover,omitempty"`
	// Check requests a dry run, which only reports the changes.
	Check bool `json:"check,omitempty"`
}

// Applied is the response to [Apply] and [ApplyFiles].
type Applied struct {
	// Changes lists the changes of the graph that were, or would be, made.
	Changes []Change `json:"changes"`
	// Applied is true if the changes were made, or if none were needed.
	Applied bool `json:"applied"`
	// Index is the Raft index that the response reflects.
	Index uint64 `json:"index"`
	// Removed and Added are lines of an export: clusters, policies, grants, the relay, RMR listeners, routes and MEIDs.
	// Those that begin with "slice" describe the Slice definitions.
	Removed []string `json:"removed,omitempty"`
	Added   []string `json:"added,omitempty"`
	// Routes is set if routes or MEIDs were changed.
	Routes *Loaded `json:"routes,omitempty"`
	// Losses lists the subscribers and backlogs that go.
	Losses []Loss `json:"losses,omitempty"`
	// AtRisk counts the queued durable events that a weaker policy may discard.
	AtRisk []Discarded `json:"at_risk,omitempty"`
	// Cleared lists the topics with --latest that lose their values.
	Cleared []string `json:"cleared,omitempty"`
	// Gains lists the principals that gain access.
	Gains []Gain `json:"gains,omitempty"`
	// BreaksSlice is the Breaks of [SliceChanged].
	BreaksSlice bool `json:"breaks_slice,omitempty"`
	// RaisesVersion is false; see [Plan].
	RaisesVersion bool `json:"raises_version,omitempty"`
	// Kept lists the topics that a prune leaves although the files do not name them, because they have subscribers or may have.
	Kept []string `json:"kept,omitempty"`
	// CutOff describes the running clients, and the moved links, because of which the change needs allow_loss.
	CutOff []string `json:"cut_off,omitempty"`
	// Refusal is set in a dry run if the real apply would be refused, for example without allow_widening or allow_loss.
	Refusal string `json:"refusal,omitempty"`
	// Undo is an undo file that takes back this apply alone. It is set after a removal or replacement, if the request had
	// the header Floe-Undo and no file was due before the change.
	Undo string `json:"undo,omitempty"`
	// Plan identifies the changes of a dry run.
	Plan string `json:"plan,omitempty"`
	// NeedsUndoFile is true in a dry run if the change removes or replaces something that a revert cannot restore.
	NeedsUndoFile bool `json:"needs_undo_file,omitempty"`
	// RevertTo is set if something was removed or replaced, and a revert to this index undoes it and all later changes.
	RevertTo uint64   `json:"revert_to,omitempty"`
	Warnings []string `json:"warnings,omitempty"`
}

// Change is a single change to the graph.
type Change struct {
	// Op is create, destroy, link, cost or unlink. For a queue group, and in the history for an Ice subscriber, it
	// is subscribe or unsubscribe, and To is the identity. It is prefetch if only that setting of a group changes.
	Op   string `json:"op"`
	From string `json:"from"`
	To   string `json:"to,omitempty"`
	Cost int32  `json:"cost,omitempty"`
	// Was is the previous cost if Op is cost, and the previous prefetch if Op is prefetch.
	Was int32 `json:"was,omitempty"`
	// Group is the name of the durable queue group that is added, changed or removed.
	Group string `json:"group,omitempty"`
	// Prefetch is the prefetch of the group that is added or changed, or 0 for none.
	Prefetch int `json:"prefetch,omitempty"`
	// At is the address of a link to another Ice server. Op is cost also if only the address changes.
	At string `json:"at,omitempty"`
	// WasAt is the previous address if Op is cost.
	WasAt string `json:"was_at,omitempty"`
}

// Cluster is another floe cluster.
type Cluster struct {
	Name      string   `json:"name"`
	ID        string   `json:"id"`
	Addresses []string `json:"addresses"`
	// Replace, in a request, lets the addresses lead to a successor of the cluster that has this name, such as one that
	// was restored from its backup. Links keep their costs and backlogs, and lead to its topics of the same names.
	Replace bool `json:"replace,omitempty"`
	// Warning is set in the response to adding a cluster that is registered under another name too.
	Warning string `json:"warning,omitempty"`
}

// ParseCost parses a link cost, which is a signed 32-bit decimal integer.
func ParseCost(text string) (int32, error) {
	n, err := strconv.ParseInt(text, 10, 32)
	if err != nil {
		return 0, fmt.Errorf("cost %q is not a whole number from -2147483648 to 2147483647", text)
	}
	return int32(n), nil
}
