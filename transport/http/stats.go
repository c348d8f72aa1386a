package http

import (
	"cmp"
	"slices"

	"floe/topics"
	"floe/transport/delivery"
	"floe/transport/http/api"
)

// statsLookup returns this node's delivery stats for a topic. It is nil if a response omits them.
type statsLookup func(topics.ID) delivery.TopicStats

// newStatsLookup returns a lookup for one request. It reads each topic's stats at most once, on demand.
func newStatsLookup(figures Figures) statsLookup {
	by := map[topics.ID]delivery.TopicStats{}
	return func(id topics.ID) delivery.TopicStats {
		if _, known := by[id]; !known {
			by[id] = figures.TopicStats(id)
		}
		return by[id]
	}
}

// receiver returns the stats of a subscription, or of a link that leaves the graph. A receiver that has not been
// offered an event yet is reported as idle.
func (f statsLookup) receiver(t *topics.Topic, serial uint64) *api.Figures {
	if f == nil {
		return nil
	}
	all := f(t.ID).Receivers
	bySerial := func(r delivery.ReceiverStats, serial uint64) int { return cmp.Compare(r.Serial, serial) }
	if i, found := slices.BinarySearchFunc(all, serial, bySerial); found {
		return toFigures(all[i])
	}
	return &api.Figures{State: "idle", Dropped: map[string]uint64{}}
}

// passed returns the number of events that a link has forwarded.
func (f statsLookup) passed(t *topics.Topic, serial uint64) uint64 {
	if f == nil {
		return 0
	}
	return f(t.ID).Passed[serial]
}

func toFigures(r delivery.ReceiverStats) *api.Figures {
	return &api.Figures{
		State: r.State, Offered: r.Offered, Delivered: r.Delivered, Dropped: dropsByReason(r.Dropped[:], r.Expired),
		Queued: r.Queued, QueuedBytes: r.QueuedBytes, SpooledBytes: r.SpooledBytes, OldestSeconds: r.Oldest.Seconds(),
		Address: r.Address, LastError: r.LastError, LastFailure: r.LastFailure.UTC(),
	}
}

// dropsByReason converts counters indexed by delivery.Reason to a map. It omits those that are 0.
func dropsByReason(dropped []uint64, expired uint64) map[string]uint64 {
	out := map[string]uint64{}
	if expired > 0 {
		out[delivery.ExpiredLabel] = expired
	}
	for _, reason := range delivery.Reasons() {
		if n := dropped[reason]; n > 0 {
			out[reason.String()] = n
		}
	}
	return out
}
