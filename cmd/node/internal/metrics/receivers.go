package metrics

import (
	"cmp"
	"slices"
	"time"

	"floe/fsm"
	"floe/topics"
	"floe/transport/delivery"
	"floe/transport/http"
	"floe/transport/ice/proto"
)

// maxReceivers limits the subscribers, groups and links that get their own series. Those with the most queued or dropped
// events are chosen, and the rest are summed under empty labels.
const maxReceivers = 1000

// receiverFamilies holds the metrics of one kind of receiver.
type receiverFamilies struct {
	offered, delivered, dropped, queued, bytes, oldest, state family
}

var (
	subscriberFamilies = newReceiverFamilies("subscriber", "a subscriber", "subscriber")
	linkFamilies       = newReceiverFamilies("link", "a link that leaves the cluster", "target")
	groupFamilies      = newReceiverFamilies("group", "a durable queue group", "group")

	groupWorkers = gauge("floe_group_workers", "Members of a durable queue group, on all nodes that this one hears from.", "topic", "group")
)

func newReceiverFamilies(kind, what, label string) receiverFamilies {
	name := "floe_" + kind
	return receiverFamilies{
		offered:   counter(name+"_offered_total", "Events offered to "+what+".", "topic", label),
		delivered: counter(name+"_delivered_total", "Events delivered to "+what+".", "topic", label),
		dropped:   counter(name+"_dropped_total", "Events of "+what+" that were dropped, for any reason.", "topic", label),
		queued:    gauge(name+"_queued", "Events that wait for "+what+" or are in flight.", "topic", label),
		bytes:     gauge(name+"_queued_bytes", "Bytes of the events that wait for "+what+".", "topic", label),
		oldest:    gauge(name+"_oldest_seconds", "Age of the oldest event that waits for "+what+".", "topic", label),
		state:     gauge(name+"_state", "1 for the state of "+what+": idle, active, retrying or removing.", "topic", label, "state"),
	}
}

// receiverName holds the label values of a receiver.
type receiverName struct{ topic, receiver string }

// receiver is one receiver with the topic it belongs to.
type receiver struct {
	topic *delivery.TopicStats
	stats *delivery.ReceiverStats
}

// trouble returns the number of the receiver's queued or dropped events.
func (r receiver) trouble() uint64 { return r.stats.Queued + r.stats.Lost() }

// byTrouble sorts by descending trouble, and then oldest first.
func byTrouble(a, b receiver) int {
	return cmp.Or(cmp.Compare(b.trouble(), a.trouble()), cmp.Compare(a.stats.Serial, b.stats.Serial))
}

// sums holds the summed counters of the receivers that have the same labels.
type sums struct {
	offered, delivered, dropped, queued uint64
	bytes                               int
	oldest                              time.Duration
	states                              map[string]int
}

func (a *sums) add(r *delivery.ReceiverStats) {
	a.offered += r.Offered
	a.delivered += r.Delivered
	a.dropped += r.Lost()
	a.queued += r.Queued
	a.bytes += r.QueuedBytes
	a.oldest = max(a.oldest, r.Oldest)
	a.states[r.State]++
}

// receivers exports the counters of subscribers, queue groups and links that leave the cluster. For each, offered =
// delivered + dropped + queued.
func (s samples) receivers(stats delivery.Stats, v *fsm.View, workers func(topic, group string) int) {
	all := receiversOf(stats, v)
	slices.SortFunc(all, byTrouble)
	subscribers, groups, links := map[receiverName]*sums{}, map[receiverName]*sums{}, map[receiverName]*sums{}
	for i, r := range all {
		by, name := subscribers, receiverName{}
		if r.stats.Link {
			by = links
		} else if r.stats.Group != "" {
			by = groups
		}
		if i < maxReceivers {
			name = receiverName{r.topic.Name, r.name(v)}
		}
		if by[name] == nil { // labels may repeat: an empty name sums the rest, and a subscriber may have resubscribed
			by[name] = &sums{states: map[string]int{}}
		}
		by[name].add(r.stats)
	}
	addUnusedGroups(groups, v, maxReceivers-len(all))
	s.sums(subscriberFamilies, subscribers)
	s.sums(linkFamilies, links)
	s.sums(groupFamilies, groups)
	for name := range groups {
		if name != (receiverName{}) {
			s.put(groupWorkers, float64(workers(name.topic, name.receiver)), name.topic, name.receiver)
		}
	}
}

// addUnusedGroups adds up to limit of the declared groups for which this node has had no event, and so has no receiver.
func addUnusedGroups(groups map[receiverName]*sums, v *fsm.View, limit int) {
	for t := range v.Graph.WithReceivers() {
		for _, group := range t.Groups() {
			if name := (receiverName{t.Name, group}); limit > 0 && groups[name] == nil {
				groups[name] = &sums{states: map[string]int{"idle": 1}}
				limit--
			}
		}
	}
}

func receiversOf(stats delivery.Stats, v *fsm.View) []receiver {
	var all []receiver
	for i := range stats.Topics {
		t := &stats.Topics[i]
		if !exists(v, t) {
			continue
		}
		for j := range t.Receivers {
			all = append(all, receiver{t, &t.Receivers[j]})
		}
	}
	return all
}

// name returns the subscriber's identity, the group's name, or the link's target as `floe links` shows it.
func (r receiver) name(v *fsm.View) string {
	if r.stats.Link {
		links := v.Graph.ByID(r.topic.ID).Links
		i := slices.IndexFunc(links, func(l topics.Link) bool { return l.Serial == r.stats.Serial })
		if i >= 0 {
			target, _ := http.LinkName(v, links[i])
			return target
		}
	}
	return cmp.Or(r.stats.Group, proto.Identity(r.stats.Identity).String())
}

func (s samples) sums(f receiverFamilies, by map[receiverName]*sums) {
	for name, sum := range by {
		s.put(f.offered, float64(sum.offered), name.topic, name.receiver)
		s.put(f.delivered, float64(sum.delivered), name.topic, name.receiver)
		s.put(f.dropped, float64(sum.dropped), name.topic, name.receiver)
		s.put(f.queued, float64(sum.queued), name.topic, name.receiver)
		s.put(f.bytes, float64(sum.bytes), name.topic, name.receiver)
		s.put(f.oldest, sum.oldest.Seconds(), name.topic, name.receiver)
		for state, n := range sum.states {
			s.put(f.state, float64(n), name.topic, name.receiver, state)
		}
	}
}
