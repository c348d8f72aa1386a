package delivery

import (
	"fmt"
	"maps"
	"sync/atomic"
	"time"

	"floe/fsm"
)

// Hold is like [Hub.Pause] for the receivers with these serials, whether they are open or not. It replaces the previous
// set. The caller must not change the map afterwards. A queue group keeps no order, so it is not held.
func (h *Hub) Hold(serials map[uint64]bool) { h.replaceHolds(&h.held, serials) }

// Withhold is [Hub.Hold] with a separate set, for receivers that have lost their permission. It holds queue groups too.
func (h *Hub) Withhold(serials map[uint64]bool) {
	if old := h.withheld.Load(); old != nil && !maps.Equal(*old, serials) {
		h.sweep() // a removed subscription leaves the set too, and must not get its events meanwhile
	}
	h.replaceHolds(&h.withheld, serials)
}

func (h *Hub) replaceHolds(set *atomic.Pointer[map[uint64]bool], serials map[uint64]bool) {
	old := set.Swap(&serials)
	if old == nil || maps.Equal(*old, serials) {
		return
	}
	for _, r := range h.receivers() {
		if (*old)[r.serial] {
			r.wakeIfQueued()
		}
	}
}

// holds reports whether a receiver is paused or held, or belongs to the original of a restored copy.
func (h *Hub) holds(r *Receiver) bool {
	awaitsOlder := r.keepsOrder() && inSet(h.held.Load(), r.serial)
	return h.paused.Load() > 0 || awaitsOlder || h.withholds(r.serial) || h.inCopy.Load()
}

func (r *Receiver) keepsOrder() bool { return r.group == "" }

func (h *Hub) withholds(serial uint64) bool { return inSet(h.withheld.Load(), serial) }

func inSet(set *map[uint64]bool, serial uint64) bool {
	return set != nil && len(*set) > 0 && (*set)[serial]
}

// followCopy holds all receivers while the state is a copy of a running cluster. h.mu must be held.
func (h *Hub) followCopy(v *fsm.View) {
	wasCopy := h.inCopy.Swap(v.Distribution.Copy)
	if !wasCopy || v.Distribution.Copy {
		return
	}
	for _, r := range h.listReceivers() {
		time.AfterFunc(0, r.wakeIfQueued) // the sender must not be called under the hub's lock
	}
}

// Progress returns the counts of all backlogs by serial, including saved ones that are not resumed. It leaves out
// open queue groups, because no other node has to wait for their events.
func (h *Hub) Progress() map[uint64]Counts {
	all := map[uint64]Counts{}
	h.mu.Lock() // a backlog that is being resumed is in neither place
	for _, s := range h.budget.savedBacklogs() {
		all[s.Serial] = Counts{Offered: uint64(s.events()), Queued: uint64(s.events())}
	}
	h.mu.Unlock()

	for _, r := range h.receivers() {
		if !r.keepsOrder() {
			continue
		}
		r.mu.Lock()
		counts := r.queue.Counts()
		r.mu.Unlock()
		counts = r.acks.current(counts)
		counts.add(all[r.serial])
		all[r.serial] = counts
	}
	return all
}

// copyProblems reports the events that a copy holds. They show that it has clients, and may be in standby by mistake.
func (h *Hub) copyProblems() []string {
	if !h.inCopy.Load() {
		return nil
	}
	waiting, _ := h.Backlog()
	waiting -= h.OrphanedEvents()
	if waiting <= 0 {
		return nil
	}
	events := fmt.Sprintf("%d events are", waiting)
	if waiting == 1 {
		events = "1 event is"
	}
	return []string{events + " not delivered, because this cluster is a restored copy in standby; " +
		"if its original is gone, run floe routes standby off"}
}
