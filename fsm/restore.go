package fsm

import (
	"bytes"
	"cmp"
	"io"
	"slices"

	"floe/topics"
)

// MaxBackup is the maximum size of a backup in bytes. Every node keeps the backup in memory until it is complete.
const MaxBackup = 512 << 20

// Reasons for refusing a restore.
const (
	// ErrNotEmpty means that the restore would overwrite user data.
	ErrNotEmpty topics.Kind = "the cluster is not empty"
	// ErrBackup means that the data is not a backup, or that this cluster cannot restore it.
	ErrBackup topics.Kind = "not a backup this cluster can take"
)

// StageRestore stages one part of a backup. The data is invisible until [CommitRestore]. Part 0 discards any other
// restore in progress. An uncommitted restore expires after a fixed number of log entries.
type StageRestore struct {
	// Restore is a random id that all parts of one restore share.
	Restore uint64 `codec:"l"`
	// Part is the zero-based number of the part. Part 0 starts the restore.
	Part int    `codec:"n,omitempty"`
	Data []byte `codec:"d"`
	// Replace is [CommitRestore.Replace].
	Replace bool `codec:"r,omitempty"`
}

// CommitRestore atomically replaces the state with a staged backup of Parts parts. The cluster keeps its id, version,
// members, tokens, grants and remembered requests. Subscriptions that the grants do not permit are left out. The op is
// refused if a user has changed anything. The result's Count is the number of topics.
type CommitRestore struct {
	Restore uint64 `codec:"l"`
	Parts   int    `codec:"n"`
	// Access adds the backup's tokens and grants; see [View.AddAccess]. From [Version12], they replace those of a cluster
	// that is [Behind] the backup.
	Access bool       `codec:"a,omitempty"`
	By     *Requester `codec:"by,omitempty"`
	// Replace restores even if a user has changed something. It needs [Version7].
	Replace bool `codec:"r,omitempty"`
	// Copy sets [Distribution.Copy]. It needs [Version7].
	Copy bool `codec:"c,omitempty"`
	// Groups and Version11 are set only in stored commands. They need [Version10] and [Version11].
	Groups    bool `codec:"g,omitempty"`
	Version11 bool `codec:"v,omitempty"`
}

// Kind implements [Op].
func (StageRestore) Kind() Kind { return KindStageRestore }

// Kind implements [Op].
func (CommitRestore) Kind() Kind { return KindCommitRestore }

// stagedRestore is an uncommitted restore.
type stagedRestore struct {
	ID    uint64   `codec:"id"`
	Last  uint64   `codec:"x"` // index of its last part
	Parts [][]byte `codec:"p"`
}

func (s *stagedRestore) size() int {
	n := 0
	for _, p := range s.Parts {
		n += len(p)
	}
	return n
}

// unexpired returns s, or nil if s has expired at index at.
func (s *stagedRestore) unexpired(at uint64) *stagedRestore {
	if s != nil && s.Last+loadTTL < at {
		return nil
	}
	return s
}

// checkParts returns a refusal unless s has this id and exactly this many parts.
func (s *stagedRestore) checkParts(id uint64, parts int) error {
	switch {
	case s == nil || s.ID != id:
		return &Refusal{Kind: ErrNoLoad, Detail: "the restore was dropped, as another began or it took too long"}
	case len(s.Parts) != parts:
		return refusef(ErrNoLoad, "the restore has %d parts, not %d", len(s.Parts), parts)
	}
	return nil
}

// Restorable returns a refusal if backup cannot be restored into v's cluster, because that would overwrite user data or
// because the backup is incompatible with the cluster.
func (v *View) Restorable(backup *View) error {
	if err := v.restorable(); err != nil {
		return err
	}
	return backup.checkCompatible(v)
}

// Replaceable reports whether no client has changed the state, so that a restore or a join may replace it. What the nodes
// load by themselves is no change. fromBackup is the [View.FromBackup] of the other state: a cluster that was bootstrapped
// from a backup gives way only to the same backup.
func (v *View) Replaceable(fromBackup string) bool {
	changes := v.UserChanges - v.automaticChanges
	if v.FromBackup != "" && v.FromBackup == fromBackup {
		return changes == 1 // the restore itself
	}
	return changes == 0
}

func (v *View) restorable() error {
	if v.Replaceable("") {
		return nil
	}
	if v.Version >= Version7 {
		return &Refusal{Kind: ErrNotEmpty, Detail: "a restore would undo the changes made in it; " +
			"floe restore --replace lists and saves them first, and --data restores into a stopped node"}
	}
	return &Refusal{Kind: ErrNotEmpty,
		Detail: "a restore would undo the changes made in it; bootstrap a new cluster and restore into that"}
}

func (o StageRestore) apply(d *draft) (Result, error) {
	if err := d.restorable(); err != nil && !o.Replace {
		return Result{}, err
	}
	if o.Part == 0 {
		d.restore = &stagedRestore{ID: o.Restore}
	}
	s := d.restore
	if err := s.checkParts(o.Restore, o.Part); err != nil {
		return Result{}, err
	}
	if s.size()+len(o.Data) > MaxBackup {
		return Result{}, refusef(ErrBackup, "it has over %d bytes", MaxBackup)
	}
	d.restore = &stagedRestore{ID: s.ID, Last: d.at, Parts: append(slices.Clip(s.Parts), o.Data)}
	return Result{}, nil
}

func (o CommitRestore) apply(d *draft) (Result, error) {
	if err := d.restorable(); err != nil && !o.Replace {
		return Result{}, err
	}
	// A dry run need not decode the backup, because the proposer did so before staging it.
	if err := d.restore.checkParts(o.Restore, o.Parts); err != nil || d.dryRun {
		return Result{}, err
	}
	parts := make([]io.Reader, len(d.restore.Parts))
	for i, p := range d.restore.Parts {
		parts[i] = bytes.NewReader(p)
	}
	backup, err := ReadBackup(io.MultiReader(parts...))
	if err != nil {
		return Result{}, err
	}
	return o.install(d, backup)
}

// Preview returns the state that the op would make of current, with the given backup. The error is a *[Refusal].
func (o CommitRestore) Preview(current, backup *View) (*View, error) {
	d := &draft{View: *current, at: current.Index + 1 + current.Shift}
	if _, err := o.install(d, backup); err != nil {
		return nil, refusal(err)
	}
	return &d.View, nil
}

// install replaces the draft's content with that of the backup.
func (o CommitRestore) install(d *draft, backup *View) (Result, error) {
	if err := backup.checkCompatible(&d.View); err != nil {
		return Result{}, err
	}
	if o.Access {
		if err := d.takeAccess(backup); err != nil {
			return Result{}, err
		}
	}
	if d.Version >= Version8 && d.isBeforeCopy(backup) {
		d.setStandby(backup.Distribution.Standby)
		d.Distribution.Copy = false
		d.Apps = nil // the original's applications must not get these routes
	}
	index := d.at - d.Shift
	replaced := d.View
	d.View = backup.restoreInto(&replaced, d.at)
	d.at = index + d.Shift
	if err := d.upgradeFacts(); err != nil {
		return Result{}, err
	}
	if d.Version >= Version7 {
		if err := d.continueIDs(&replaced, backup); err != nil {
			return Result{}, err
		}
		d.continueRoutes(&replaced)
	}
	// The backup of a copy names the copy's addresses, so its original was not asked.
	ofAnotherCopy := backup.Distribution.Copy && backup.ClusterID != replaced.ClusterID
	if o.Copy || ofAnotherCopy {
		d.setStandby(true)
		d.Distribution.Copy = true
	}
	if d.Grants.Policy().Deny {
		d.markAdministrators(o.By)
	}
	d.removeUnpermitted()
	return Result{Count: d.Graph.Len(), Version: d.TableVersion()}, d.checkAdministrator(o.By)
}

// isBeforeCopy reports whether backup is what this cluster had before a restore made it a copy.
func (v *View) isBeforeCopy(backup *View) bool {
	return v.Distribution.Copy && !backup.Distribution.Copy && backup.ClusterID == v.ClusterID
}

// idGap is how many ids a restore skips, because the backup's cluster went on assigning ids after the backup.
const idGap = 1_000_000_000

// continueIDs ensures that no id of the replaced state or of the backup's cluster gets another meaning.
func (d *draft) continueIDs(replaced, backup *View) (err error) {
	if backup.ClusterID != replaced.ClusterID {
		d.Graph = d.Graph.WithSerial(d.Graph.Serial() + idGap)
	}
	if d.Version >= Version8 {
		d.Graph, err = withCurrentSubscribers(d.Graph, replaced.Graph)
	}
	if err == nil {
		d.Graph, err = d.Graph.Succeeding(replaced.Graph)
	}
	if err != nil {
		return &Refusal{Kind: ErrBackup, Detail: err.Error()}
	}
	return nil
}

// withCurrentSubscribers gives each subscriber that both graphs have its current proxy, QoS and owner. A restore here does
// not take the subscriber's process back. A group's prefetch is configuration, and stays as it was saved.
func withCurrentSubscribers(restored, current *topics.Graph) (*topics.Graph, error) {
	if _, subscribers := current.Totals(); subscribers == 0 {
		return restored, nil
	}
	var all []topics.Topic
	for t := range restored.All() {
		running := map[topics.Identity]topics.Subscription{}
		for _, s := range cmp.Or(current.Topic(t.Name), &topics.Topic{}).Subscriptions {
			running[s.Identity] = s
		}
		topic := *t
		topic.Subscriptions = slices.Clone(t.Subscriptions)
		for i, saved := range t.Subscriptions {
			if s, found := running[saved.Identity]; found && s.Group == saved.Group {
				s.Prefetch = saved.Prefetch
				s.Serial = saved.Serial // in a running cluster, Graph.Succeeding gives the subscription a new serial
				topic.Subscriptions[i] = s
			}
		}
		all = append(all, topic)
	}
	return topics.Restore(restored.Instance(), restored.Serial(), all)
}

// continueRoutes makes the restored routes a newer version than the replaced ones, which applications may hold. The
// MEIDs that only those had get tombstones.
func (d *draft) continueRoutes(replaced *View) {
	d.Distribution.Version = max(d.Distribution.Version, replaced.Distribution.Version)
	old, r := replaced.Routes, &d.Routes
	if old.Version == 0 {
		return
	}
	meids := old.Gone.Since(0)
	for meid := range old.union.MEIDs.All() {
		meids = append(meids, meid)
	}
	r.Gone = updateTombstones(r.Gone, d.at, meids, r.union.MEIDs)
	established := old.Established() || r.Established()
	r.MapOnly = old.MapOnly && (r.MapOnly || r.Version == 0)
	r.Version = d.at
	r.ProvisionalAt = 0
	if d.Version >= Version13 && r.hasTable() && !established {
		r.ProvisionalAt = d.at
	}
	if old.LoadedAt != 0 {
		r.LoadedAt = d.at
	}
}

// checkCompatible returns a refusal if the backup v cannot be restored into cluster.
func (v *View) checkCompatible(cluster *View) error {
	if v.Version > cluster.Version {
		return refusef(ErrVersion, "the backup is of cluster version %d, this cluster is at %d; "+
			"run a newer program on all its nodes", v.Version, cluster.Version)
	}
	for _, p := range v.Clusters {
		if p.ID == cluster.ClusterID {
			return &Refusal{Kind: ErrCluster, Name: p.Name, Detail: "links in the backup lead to this very cluster"}
		}
	}
	return nil
}

// restoreInto returns the state of cluster after restoring the backup v at logical index at. It raises Shift so that
// logical indexes continue above those in the backup.
func (v *View) restoreInto(cluster *View, at uint64) View {
	next := *v
	next.Index, next.ClusterID, next.Version = cluster.Index, cluster.ClusterID, cluster.Version
	next.Members, next.Servers, next.UserChanges = cluster.Members, cluster.Servers, cluster.UserChanges
	next.Tokens, next.History, next.ExpectedVoters = cluster.Tokens, cluster.History, cluster.ExpectedVoters
	next.Grants = cluster.Grants
	next.accessChangedAt = cluster.accessChangedAt
	next.AccessSource = cluster.AccessSource
	next.LatestPeriods = continuedPeriods(cluster.LatestPeriods, v.latestPolicies(), max(at, v.Index+v.Shift))
	next.automaticChanges = cluster.automaticChanges
	next.FromBackup = cluster.FromBackup
	next.Restoration = cluster.Restoration
	next.Departed = cluster.Departed
	if cluster.Version >= Version13 {
		next.Files = v.filesWith(cluster.File(FirstRoutesFile)) // it describes the members
	}
	next.Distribution.Copy = cluster.Distribution.Copy
	// Whether another route manager is running now does not depend on when the backup was taken.
	next.Distribution.Standby, next.Distribution.Switched = cluster.Distribution.Standby, cluster.Distribution.Switched
	next.Distribution.Version = max(next.Distribution.Version, next.Distribution.Switched) // a snapshot omits version 0
	for _, a := range cluster.Apps {                                                       // these apps are running and will not register again
		next.Apps = put(next.Apps, a, func(a App) string { return a.Name })
	}
	next.Shift = cluster.Shift
	if was := v.Index + v.Shift; was > at {
		next.Shift += was - at
	}
	return next
}

// WriteBackup writes the view as a snapshot without members, join tokens, history, remembered requests, or uncommitted
// loads and restores.
func (v *View) WriteBackup(to io.Writer) error {
	content := *v
	content.Members, content.Servers, content.restore = nil, nil, nil
	content.Tokens = v.accessTokens()
	content.History = History{} // its indexes refer to this cluster's log
	content.Routes.loads = nil
	content.Departed = nil
	if v.ClusterID != "" { // only the result of Restored needs it, and its key is a secret
		content.Restoration = Restoration{}
	}
	return (&snapshot{view: &content}).write(to)
}

// ReadBackup reads a backup written by [View.WriteBackup], or any snapshot, until EOF. The error is a *[Refusal] of
// kind [ErrBackup].
func ReadBackup(from io.Reader) (*View, error) {
	v, _, err := readSnapshot(from)
	if err != nil {
		return nil, &Refusal{Kind: ErrBackup, Detail: err.Error()}
	}
	v.restore, v.Routes.loads = nil, nil
	return v, nil
}

// Reformed returns a snapshot of the state for recovery from a lost quorum. members, which must be sorted by id,
// replace all member records and the Raft configuration, and only voter has a vote.
func (s *State) Reformed(members []Member, voter string) (*Reformed, error) {
	if h := s.Halted(); h != nil {
		return nil, h
	}
	view := *s.View()
	view.Members, view.Servers = members, nil
	view.Departed = nil
	for _, m := range members {
		view.Servers = append(view.Servers, Server{ID: m.ID, Voter: m.ID == voter})
	}
	return &Reformed{snapshot{view: &view, requests: s.requests.list(), floor: s.requests.floor}}, nil
}

// Reformed is the snapshot that [State.Reformed] returns.
type Reformed struct{ snapshot }
