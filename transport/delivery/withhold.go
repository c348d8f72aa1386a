package delivery

import "maps"

// Withhold gives the subscriptions with these serials no further events, until a later call leaves them out. Their
// events stay queued. Calls must not overlap, and the caller must not modify the set afterwards.
func (h *Hub) Withhold(serials map[uint64]bool) {
	before := h.withheld.Swap(&serials)
	if before == nil || maps.Equal(*before, serials) {
		return
	}
	for _, r := range h.receivers() {
		if (*before)[r.serial] {
			r.wakeIfQueued()
		}
	}
}

func (r *Receiver) isWithheld() bool {
	serials := r.hub.withheld.Load()
	return serials != nil && len(*serials) > 0 && (*serials)[r.serial]
}
