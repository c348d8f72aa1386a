package fsm

import "floe/topics"

// Op is one change to the state, and the body of a [Command]. Only this package implements it.
type Op interface {
	// Kind returns the number that identifies the op's type in the encoding.
	Kind() Kind
	// apply changes the draft, or returns a refusal. The caller discards the draft after a refusal.
	apply(*draft) (Result, error)
}

// Init sets the cluster's identity. It is the first command in a new cluster's log, and any later Init is refused.
type Init struct {
	// ClusterID is a UUID.
	ClusterID string `codec:"id"`
	// Instance is the category of the cluster's Ice identities.
	Instance string `codec:"ice"`
	// Version is the initial cluster version.
	Version uint32 `codec:"v"`
	// ExpectedVoters is the number of voters that completes the bootstrap. It needs a Version of at least [Version4].
	ExpectedVoters int `codec:"ev,omitempty"`
	// Standby starts the cluster in standby mode; see [Distribution.Standby]. It needs [Version6].
	Standby bool `codec:"sb,omitempty"`
}

// Barrier changes nothing. A leader proposes it so that every node persists the fact that earlier entries are
// committed.
type Barrier struct{}

// CreateTopic creates a topic. The result's Topic is its id.
type CreateTopic struct {
	Name string `codec:"n"`
}

// DestroyTopic removes a topic with its links and subscriptions. If a route leads to the topic, the op is refused
// unless Force is set. The route is never removed.
type DestroyTopic struct {
	Name  string `codec:"n"`
	Force bool   `codec:"f,omitempty"`
}

// Link links a topic to another local topic (To) or to a remote target (Remote). If Replace is set, an existing link
// gets the new cost.
type Link struct {
	From    string         `codec:"f"`
	To      string         `codec:"t,omitempty"`
	Remote  *topics.Remote `codec:"r,omitempty"`
	Cost    int32          `codec:"c,omitempty"`
	Replace bool           `codec:"x,omitempty"`
}

// Unlink removes the link from a topic to the target with the given identity.
type Unlink struct {
	From   string          `codec:"f"`
	Target topics.Identity `codec:"t"`
}

// Subscribe adds a subscription; the result's Serial identifies it.
type Subscribe struct {
	Topic        string              `codec:"t"`
	Subscription topics.Subscription `codec:"s"`
}

// Unsubscribe removes a subscription. It is not an error if there is none; the result's Count is the number removed.
type Unsubscribe struct {
	Topic    string          `codec:"t"`
	Identity topics.Identity `codec:"i"`
}

// Reap removes subscriptions and links whose targets were detected as dead. A verdict is ignored if the subscription or
// link has been recreated since, and so has a different serial.
type Reap struct {
	Verdicts []Verdict `codec:"v"`
}

// Verdict declares one subscription or remote link dead. Reason is used for logging.
type Verdict struct {
	Topic    topics.ID       `codec:"t"`
	Identity topics.Identity `codec:"i"`
	Serial   uint64          `codec:"s"`
	Reason   string          `codec:"r,omitempty"`
	// TakenOver must equal that of the subscription, since a verdict says nothing about a later subscriber.
	TakenOver uint64 `codec:"o,omitempty"`
}

// Batch applies its ops in order and atomically, at one index. The result has one part for each op; from
// [Version6] on, only if there are at most 16.
type Batch struct {
	Ops []Op
}

// SetMember records a node's addresses and the version that it supports. It is refused if the member's incarnation is
// older than the recorded one.
type SetMember struct {
	Member Member `codec:"m"`
}

// DropMember forgets a node that left or was removed.
type DropMember struct {
	ID string `codec:"id"`
	// Unplanned is set if no operator requested the removal; see [View.Departed]. It needs [Version8].
	Unplanned bool `codec:"u,omitempty"`
}

// SetCluster records a remote floe cluster under a local name. It is refused if the name already refers to a different
// cluster id.
type SetCluster struct {
	Cluster Peer `codec:"c"`
}

// DropCluster removes a remote floe cluster. It is refused while a link leads to that cluster. From [Version6] on, if
// the cluster has another name, only the links that were made under this one count.
type DropCluster struct {
	Name string `codec:"n"`
}

// RaiseVersion raises the cluster version; lowering is refused.
type RaiseVersion struct {
	Version uint32 `codec:"v"`
}

// ChangeRoutes atomically changes the route table and the MEID map. A full-table block replaces the loaded table. The
// result's Version is the new version of the routes, and its Count is the number of keys and MEIDs that changed. If
// nothing changes, the version stays the same.
type ChangeRoutes struct {
	Blocks []RouteBlock `codec:"b"`
	If     Condition    `codec:"if"`
}

// StageRoutes stages one part of a load, which is a change too large for one log entry; see [RouteParts]. The load is
// invisible until [CommitRoutes]. An uncommitted load is dropped after a fixed number of log entries, or when the
// routes change.
type StageRoutes struct {
	// Load is a random id that all parts of one load share.
	Load uint64 `codec:"l"`
	// Part is the zero-based number of the part. Part 0 starts the load.
	Part   int          `codec:"n,omitempty"`
	Blocks []RouteBlock `codec:"b"`
	// MEIDs is the total number of MEIDs in the load, or 0 if unknown. It is a preallocation hint in part 0 and does
	// not affect the result. Older binaries ignore it.
	MEIDs int `codec:"m,omitempty"`
}

// CommitRoutes atomically applies a staged load of Parts parts. The result is the same as for [ChangeRoutes], except
// that an MEID that changed twice counts twice.
type CommitRoutes struct {
	Load  uint64    `codec:"l"`
	Parts int       `codec:"n"`
	If    Condition `codec:"if"`
}

// Kind implements [Op].
func (Init) Kind() Kind         { return KindInit }
func (Barrier) Kind() Kind      { return KindBarrier }
func (CreateTopic) Kind() Kind  { return KindCreateTopic }
func (DestroyTopic) Kind() Kind { return KindDestroyTopic }
func (Link) Kind() Kind         { return KindLink }
func (Unlink) Kind() Kind       { return KindUnlink }
func (Subscribe) Kind() Kind    { return KindSubscribe }
func (Unsubscribe) Kind() Kind  { return KindUnsubscribe }
func (Reap) Kind() Kind         { return KindReap }
func (Batch) Kind() Kind        { return KindBatch }
func (SetMember) Kind() Kind    { return KindSetMember }
func (DropMember) Kind() Kind   { return KindDropMember }
func (SetCluster) Kind() Kind   { return KindSetCluster }
func (DropCluster) Kind() Kind  { return KindDropCluster }
func (RaiseVersion) Kind() Kind { return KindRaiseVersion }
func (ChangeRoutes) Kind() Kind { return KindChangeRoutes }
func (StageRoutes) Kind() Kind  { return KindStageRoutes }
func (CommitRoutes) Kind() Kind { return KindCommitRoutes }
