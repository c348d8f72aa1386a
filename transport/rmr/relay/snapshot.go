package relay

import (
	"slices"
	"sync"

	"floe/cluster/wake"
	"floe/fsm"
	"floe/routing"
	"floe/topics/access"
)

// snapshot holds one version of all the state that routing needs. A message uses a single snapshot, from the lookup to
// its last copy.
type snapshot struct {
	version uint64
	table   *routing.Table
	meids   *routing.MEIDMap
	owners  func() []string // of the MEIDs; the list is built on first use
	apps    *apps
	listed  []fsm.App // the view's list; apps may be built from an earlier, equivalent one
	dead    []string  // endpoints found dead by the probe, sorted
	nodes   *nodes
	grants  *access.Table
}

// compile builds the snapshot for a view, reusing the unchanged parts of old.
func compile(v *fsm.View, old *snapshot) *snapshot {
	state := v.Routes.State()
	meids := state.MEIDs
	known := old.apps
	if known == nil || !sameSlice(v.Apps, old.listed) {
		known = compileApps(v.Apps, known)
	}
	return &snapshot{
		version: v.TableVersion(), table: state.Table, meids: meids,
		dead: v.Distribution.Dead, apps: known, listed: v.Apps, nodes: compileNodes(v.Members, old.nodes),
		grants: v.Grants,
		owners: sync.OnceValue(func() []string {
			names, _ := meids.Owners()
			return names
		}),
	}
}

// sameSlice reports whether two views share a list, which then has not changed.
func sameSlice[E any](a, b []E) bool { return len(a) == len(b) && (len(a) == 0 || &a[0] == &b[0]) }

// isDead reports whether the cluster's probes found an endpoint dead.
func (s *snapshot) isDead(endpoint string) bool {
	_, found := slices.BinarySearch(s.dead, endpoint)
	return found
}

// newest returns the snapshot for the current view. A message that arrives after the node has applied a change is never
// routed by the older table, MEID map or grants.
func (r *Relay) newest() *snapshot {
	s := r.current.Load()
	if v := r.cfg.Cluster.View(); s.version == v.TableVersion() && s.grants == v.Grants {
		return s
	}
	r.update()
	return r.current.Load()
}

// watch keeps the snapshot current even while no messages arrive.
func (r *Relay) watch() {
	for {
		changed := r.cfg.Cluster.Changed()
		r.update()
		if !wake.On(r.ctx, changed) {
			return
		}
	}
}

// update rebuilds the snapshot. Calls are serialized, so that the version never decreases.
func (r *Relay) update() {
	r.updating.Lock()
	defer r.updating.Unlock()
	old := r.current.Load()
	s := compile(r.cfg.Cluster.View(), old)
	if s.apps != old.apps && r.inUse() {
		s.apps.indexed() // build the index here instead of on the data path
	}
	r.current.Store(s)
	if s.table != old.table {
		r.turns.Prune(s.table)
		r.topicTurns.Prune(s.table)
		r.routes.prune(s.table)
	}
}
