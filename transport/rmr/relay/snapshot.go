package relay

import (
	"slices"
	"sync"
	"time"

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
	former  formerTables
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

	now := time.Now()
	former := old.former.withoutExpired(now)
	if state.Table != old.table {
		former = former.with(old.table, now)
	}

	return &snapshot{
		version: v.TableVersion(), table: state.Table, former: former, meids: meids,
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

// watch keeps the snapshot current even while no messages arrive, and drops the former tables as they expire.
func (r *Relay) watch() {
	for r.ctx.Err() == nil {
		changed := r.cfg.Cluster.Changed()
		r.update()

		if former := r.current.Load().former; len(former) > 0 {
			wake.After(r.ctx, formerTableAge-time.Since(former[0].replacedAt), changed)
		} else {
			wake.On(r.ctx, changed)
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
	if s.table != old.table || len(s.former) < len(old.former) {
		r.turns.Prune(s.table)
		r.topicTurns.Prune(s.table)
		r.routes.prune(s.table)
	}
}
