package metrics

import (
	"floe/fsm"
	"floe/transport/delivery"
	"floe/transport/http"
	"floe/transport/native"
)

// MaxTopics and MaxLinks limit the topics and links that get their own series. The rest are summed under empty labels.
const (
	MaxTopics = 1000
	MaxLinks  = 1000
)

var (
	eventsOffered   = counter("floe_events_offered_total", "Events offered to receivers, counted per event and receiver.", "face")
	eventsDelivered = counter("floe_events_delivered_total", "Events delivered to receivers.", "face")
	eventsDropped   = counter("floe_events_dropped_total", "Events dropped, by reason.", "face", "reason")
	eventsQueued    = gauge("floe_events_queued", "Events queued or in flight.", "face")

	topicPublished = counter("floe_topic_published_total", "Events published on a topic through this node.", "topic")
	topicArrived   = counter("floe_topic_arrived_total", "Events that reached a topic over links from outside the cluster, or as RMR messages.", "topic")
	topicFailing   = gauge("floe_topic_receivers_failing", "Subscribers and links of a topic that can't be reached now, and queue groups that lack a worker or repeat an event.", "topic")

	subjectsPublished = counter("floe_subjects_published_total", "Events published through this node on subjects that name no topic.")

	linkForwarded = counter("floe_link_forwarded_total", "Events forwarded by a link, including links within the cluster.", "topic", "target")

	nativeTopics      = gauge("floe_native_topics", "Topics that this node's event streams subscribe to.")
	nativeSubscribers = gauge("floe_native_subscribers", "Event streams (floe sub and HTTP) on this node.")
	natsSubscriptions = gauge("floe_nats_subscriptions", "Subscriptions of the NATS clients of this node.")
	nativeBetween     = counter("floe_native_dropped_between_nodes_total", "Events dropped on the way to event streams and NATS clients on other nodes, counted per event and node.")
)

// events exports the totals over all receivers, including closed ones. In every scrape, offered = delivered + dropped +
// queued.
func (s samples) events(stats delivery.Stats, heldDropped, withoutTopic uint64) {
	total := stats.Total
	s.put(eventsOffered, float64(total.Offered+heldDropped+withoutTopic), "ice")
	s.put(eventsDelivered, float64(total.Delivered), "ice")
	s.put(eventsQueued, float64(total.Queued), "ice")
	for _, reason := range delivery.Reasons() {
		s.put(eventsDropped, float64(total.Dropped[reason]), "ice", reason.String())
	}
	s.put(eventsDropped, float64(total.Expired), "ice", delivery.ExpiredLabel)
	s.put(eventsDropped, float64(heldDropped), "ice", "not_started")
	s.put(eventsDropped, float64(withoutTopic), "ice", "no_topic")
}

// native exports the totals of native (connection-scoped) subscribers. Their counters are not read atomically, so the
// queued count is derived from the others.
func (s samples) native(stats native.Stats) {
	past := stats.Delivered + stats.Dropped
	offered := max(stats.Offered, past)
	s.put(eventsOffered, float64(offered), "native")
	s.put(eventsDelivered, float64(stats.Delivered), "native")
	s.put(eventsDropped, float64(stats.Dropped-stats.Removed), "native", delivery.QueueFull.String())
	s.put(eventsDropped, float64(stats.Removed), "native", delivery.Removed.String())
	s.put(eventsQueued, float64(offered-past), "native")
	s.put(subjectsPublished, float64(stats.PublishedWithoutTopic))
	s.put(nativeTopics, float64(stats.Topics))
	s.put(nativeSubscribers, float64(stats.Subscribers))
	s.put(natsSubscriptions, float64(stats.Subscriptions))
	s.put(nativeBetween, float64(stats.DroppedBetween))
}

// exists reports whether a topic is still in the view. The hub keeps destroyed topics for a while, and a new topic may
// already have the same name.
func exists(v *fsm.View, t *delivery.TopicStats) bool {
	now := v.Graph.ByID(t.ID)
	return now != nil && now.Name == t.Name
}

func (s samples) topics(stats delivery.Stats, v *fsm.View) {
	shown := 0
	var rest delivery.TopicStats
	for i := range stats.Topics {
		t := &stats.Topics[i]
		if !exists(v, t) {
			continue
		}
		shown++
		if shown <= MaxTopics {
			s.topic(t)
			continue
		}
		rest.Published += t.Published
		rest.Arrived += t.Arrived
		rest.Receivers = append(rest.Receivers, t.Receivers...)
	}
	if shown > MaxTopics {
		s.topic(&rest)
	}
}

func (s samples) topic(t *delivery.TopicStats) {
	s.put(topicPublished, float64(t.Published), t.Name)
	s.put(topicArrived, float64(t.Arrived), t.Name)
	failing := 0
	for i := range t.Receivers {
		if failed(&t.Receivers[i]) {
			failing++
		}
	}
	s.put(topicFailing, float64(failing), t.Name)
}

// failed reports whether a receiver is in an outage, or is a queue group that repeats an event.
func failed(r *delivery.ReceiverStats) bool { return r.State == "retrying" || r.State == "removing" }

// links exports the number of events that crossed each link.
func (s samples) links(stats delivery.Stats, v *fsm.View) {
	sums := map[receiverName]uint64{}
	for i := range stats.Topics {
		t := &stats.Topics[i]
		if !exists(v, t) || len(t.Passed) == 0 {
			continue
		}
		for _, l := range v.Graph.ByID(t.ID).Links {
			passed, counted := t.Passed[l.Serial]
			if !counted {
				continue
			}
			name := receiverName{}
			if len(sums) < MaxLinks {
				target, _ := http.LinkName(v, l)
				name = receiverName{t.Name, target}
			}
			sums[name] += passed
		}
	}
	for name, passed := range sums {
		s.put(linkForwarded, float64(passed), name.topic, name.receiver)
	}
}

var (
	queueMemoryUsed  = gauge("floe_queue_memory_bytes", "Memory that queued events take; each event counts once.")
	queueMemoryLimit = gauge("floe_queue_memory_limit_bytes", "The memory budget of all event queues.")
	spoolUsed        = gauge("floe_spool_bytes", "Disk space that spooled events take.")
	spoolLimit       = gauge("floe_spool_limit_bytes", "The most that the spool may take, given the free disk space.")
	refusedPublishes = counter("floe_publishes_refused_total", "Publishes that a durable topic did not accept, as for lack of space. A message of a link counts once.")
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
	s.put(refusedPublishes, float64(stats.Refused))
	s.put(spoolErrors, float64(stats.SpoolErrors))
	seen := map[[2]string]bool{} // a reconnecting node briefly has two queues
	for _, b := range stats.Backlogs {
		name := [2]string{b.Kind, b.Name}
		if (b.Kind == "stream" || b.Kind == "node") && !seen[name] && len(seen) < maxReceivers {
			seen[name] = true
			s.put(streamBytes, float64(b.Bytes), b.Kind, b.Name)
			s.put(streamOldest, b.Age.Seconds(), b.Kind, b.Name)
		}
	}
}
