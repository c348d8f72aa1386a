package metrics

import "floe/transport/delivery"

var (
	queueMemoryUsed  = gauge("floe_queue_memory_bytes", "Memory that queued events take; each event counts once.")
	queueMemoryLimit = gauge("floe_queue_memory_limit_bytes", "The memory budget of all event queues.")
	spoolUsed        = gauge("floe_spool_bytes", "Disk space that spooled events take.")
	spoolLimit       = gauge("floe_spool_limit_bytes", "The most that the spool may take, given the free disk space.")
	spoolErrors      = counter("floe_spool_errors_total", "Failed or hung disk operations of the spool, and corrupt records.")

	streamBytes  = gauge("floe_stream_queued_bytes", "Bytes of the events that wait for an event stream or for another node.", "kind", "receiver")
	streamOldest = gauge("floe_stream_oldest_seconds", "Age of the oldest event that waits for an event stream or for another node.", "kind", "receiver")
)

// budget exports memory and spool usage, and the backlogs of event streams and of other nodes.
func (s samples) budget(stats delivery.BudgetStats) {
	s.put(queueMemoryUsed, float64(stats.Memory))
	s.put(queueMemoryLimit, float64(stats.MemoryLimit))
	s.put(spoolUsed, float64(stats.Spool))
	s.put(spoolLimit, float64(stats.SpoolLimit))
	s.put(spoolErrors, float64(stats.SpoolErrors))
	seen := map[[2]string]bool{} // a reconnecting node briefly has two queues
	for _, b := range stats.Backlogs {
		if name := [2]string{b.Kind, b.Name}; (b.Kind == "stream" || b.Kind == "node") && !seen[name] && len(seen) < mostReceivers {
			seen[name] = true
			s.put(streamBytes, float64(b.Bytes), b.Kind, b.Name)
			s.put(streamOldest, b.Age.Seconds(), b.Kind, b.Name)
		}
	}
}
