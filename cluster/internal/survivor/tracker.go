package survivor

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"al.essio.dev/pkg/shellescape"
	"github.com/hashicorp/go-hclog"

	"floe/cluster/internal/raftnet"
)

// Tracker keeps a running node's Record up to date with the reports of the other nodes. It is safe for concurrent use.
type Tracker struct {
	dir, id string
	log     hclog.Logger
	writing sync.Mutex // readers take no lock, because a write may hang on the disk
	record  atomic.Pointer[Record]
}

// NewTracker returns the tracker of the node id. The record is nil if the node is no survivor.
func NewTracker(dir, id string, record *Record, log hclog.Logger) *Tracker {
	t := &Tracker{dir: dir, id: id, log: log}
	t.record.Store(record)
	return t
}

// Record returns the record, or nil unless this node is a survivor in the named cluster. The caller must not change it.
func (t *Tracker) Record(cluster string) *Record {
	if r := t.record.Load(); r != nil && r.Cluster == cluster {
		return r
	}
	return nil
}

// Report returns what this node's hellos carry while it is in the named cluster, or nil.
func (t *Tracker) Report(cluster string) *Report {
	if r := t.Record(cluster); r != nil {
		return &r.Report
	}
	return nil
}

// Learn takes the report in a hello from a node of the named cluster. The report is nil if that node is no survivor, or
// runs an older release.
func (t *Tracker) Learn(cluster, from string, report *Report) {
	if r := t.Record(cluster); r == nil || r.Settled && !slices.Contains(r.Waiting, from) {
		return
	}
	t.writing.Lock()
	defer t.writing.Unlock()

	next := *t.record.Load()
	var store bool
	if next.Settled {
		store = next.noteOther(from, report)
	} else {
		next.compare(from, report)
		store = next.Settled // a node that is ahead compares again at each start, which also tells the first survivor
		if next.Settled && next.Kept == (raftnet.Position{}) {
			t.log.Warn("cannot check the order of the survivors, because the first has no record of the recovery; "+
				"any changes that only this node had remain in its saved files", "first", from, "dir", next.Saved)
		}
	}

	if store {
		if err := next.Write(t.dir); err != nil {
			t.log.Warn("cannot store the comparison of the survivors", "error", err)
		}
	}
	t.record.Store(&next)
}

// compare settles a survivor other than the first, unless it is ahead or the report does not tell.
func (r *Record) compare(from string, report *Report) {
	switch {
	case report != nil && report.Kept != raftnet.Position{}:
		r.Kept = report.Kept
		r.Settled = !r.Last.After(r.Kept)
	case report == nil && from == r.Members[0].ID && r.Kept == raftnet.Position{}:
		r.Settled = true
	}
}

// noteOther updates the first survivor's lists, and reports whether they have changed.
func (r *Record) noteOther(id string, report *Report) (changed bool) {
	if report == nil || report.Settled {
		r.Waiting = without(r.Waiting, id)
		r.Ahead = without(r.Ahead, id)
		return true
	}
	if !report.Last.After(r.Kept) || slices.Contains(r.Ahead, id) {
		return false
	}
	r.Ahead = append(slices.Clip(r.Ahead), id)
	return true
}

func without(ids []string, id string) []string {
	return slices.DeleteFunc(slices.Clone(ids), func(other string) bool { return other == id })
}

// Refusal returns the error that stops this node if it was ahead of the first survivor, and nil otherwise.
func (t *Tracker) Refusal(cluster string) error {
	r := t.Record(cluster)
	if r == nil || r.Settled || r.Kept == (raftnet.Position{}) {
		return nil
	}
	return fmt.Errorf("node %q, data directory %s: may have changes that the recovered cluster lacks: its log ended at "+
		"entry %d in term %d, but floe recover kept that of node %s, which ended at entry %d in term %d. Its files are in %s. %s",
		t.id, t.dir, r.Last.Index, r.Last.Term, r.Members[0].ID, r.Kept.Index, r.Kept.Term, filepath.Join(t.dir, r.Saved),
		r.waysOn(t.id, shellescape.Quote(t.dir)))
}

// Wait describes what a survivor that has not settled is waiting for.
func (t *Tracker) Wait(r *Record) string {
	first := r.Members[0]
	return fmt.Sprintf("node %s waits for node %s at %s, whose state the recovery has kept: run the same floe recover "+
		"there, and start it. If that node is lost, run floe recover again without it, and add --start-over "+
		"(startOver=true in the Helm chart)", t.id, first.ID, first.Address)
}

// Problem describes a survivor that is still a member, and that has stopped because it was ahead of this node. It returns
// "" if there is none.
func (t *Tracker) Problem(cluster string, isMember func(id string) bool) string {
	r := t.Record(cluster)
	if r == nil {
		return ""
	}
	for _, id := range r.Ahead {
		if isMember(id) {
			return fmt.Sprintf("this cluster may lack acknowledged changes, including withdrawals of access: floe recover "+
				"kept the state of node %s, but node %s had a later one, and has stopped. %s", t.id, id, r.waysOn(id, "DIR"))
		}
	}
	return ""
}

// waysOn names the two remedies for a survivor that is ahead, given its data directory as a shell word.
func (r *Record) waysOn(ahead, dir string) string {
	var list []string
	for _, m := range r.Members {
		if m.ID == ahead {
			list = slices.Insert(list, 0, m.ID+"="+m.Address)
		} else {
			list = append(list, m.ID+"="+m.Address)
		}
	}
	return fmt.Sprintf("To keep its changes, stop all nodes, and run `floe recover --data DIR --members %s --start-over` "+
		"on each survivor. To do without them, run `floe recover --data %s --discard-newer` on node %s, and start it. "+
		"In the Helm chart, repeat the recovery with startOver=true and %[3]s first in survivors, or with discardNewer=true",
		shellescape.Quote(strings.Join(list, ",")), dir, ahead)
}
