package admin

import (
	"regexp"
	"strings"

	"floe/topics"
	"floe/transport/delivery"
	"floe/transport/ice/internal/adminconfig"
	"floe/transport/ice/proto"
)

// Source returns a service's topics and the delivery statistics of its node.
type Source func() (*topics.Graph, delivery.Stats)

// counters holds published and forwarded for a topic, or queued and delivered for a subscriber.
type counters struct{ published, forwarded, queued, delivered uint64 }

// sample is one topic or subscriber.
type sample struct {
	attributes map[string]string
	counters
}

// group is the sum of the samples that have the same id in a metrics map.
type group struct {
	id      string
	members int
	counters
}

// collect returns the samples by the name of their metrics map.
func collect(service string, source Source) map[string][]sample {
	graph, stats := source()
	byID, forwarded := map[topics.ID]delivery.TopicStats{}, map[topics.ID]uint64{}
	for _, t := range stats.Topics {
		byID[t.ID] = t
	}
	for t := range graph.All() {
		for _, l := range t.Links {
			if l.Remote == nil {
				forwarded[l.To] += byID[t.ID].Passed[l.Serial]
			}
		}
	}
	samples := map[string][]sample{}
	for t := range graph.All() {
		counts := byID[t.ID]
		samples[adminconfig.TopicMap] = append(samples[adminconfig.TopicMap], sample{
			map[string]string{"id": t.Name, "topic": t.Name, "parent": service, "service": service},
			counters{published: counts.Published, forwarded: counts.Arrived + forwarded[t.ID]},
		})
		for _, s := range subscribers(graph, t, counts) {
			s.attributes["topic"], s.attributes["parent"], s.attributes["service"] = t.Name, t.Name, service
			samples[adminconfig.SubscriberMap] = append(samples[adminconfig.SubscriberMap], s)
		}
	}
	return samples
}

// subscribers returns a topic's subscribers and, as IceStorm does, its links.
func subscribers(graph *topics.Graph, t *topics.Topic, stats delivery.TopicStats) []sample {
	receivers := map[uint64]delivery.ReceiverStats{}
	for _, r := range stats.Receivers {
		receivers[r.Serial] = r
	}
	var all []sample
	for _, sub := range t.Subscriptions {
		if sub.Group != "" { // it has an identity, but no proxy
			all = append(all, subscriber(proto.NewProxy(proto.Identity(sub.Identity)), receivers[sub.Serial]))
			continue
		}
		d := proto.NewDecoder(sub.Proxy, proto.Encoding11)
		s := subscriber(d.Proxy(), receivers[sub.Serial])
		for _, qos := range sub.QoS {
			s.attributes["qos."+qos.Key] = qos.Value
		}
		all = append(all, s)
	}
	for _, l := range t.Links {
		s := subscriber(proto.NewProxy(proto.Identity(graph.TargetIdentity(l))), receivers[l.Serial])
		s.attributes["link"] = s.attributes["id"]
		if l.Remote == nil {
			s.delivered = stats.Passed[l.Serial]
		}
		all = append(all, s)
	}
	return all
}

func subscriber(p proto.Proxy, r delivery.ReceiverStats) sample {
	state := "online"
	switch r.State {
	case "retrying":
		state = "offline"
	case "removing", "removed":
		state = "error"
	}
	return sample{map[string]string{
		"id": p.String(), "proxy": p.String(), "identity": p.Identity.String(),
		"facet": p.Facet, "encoding": p.Encoding.String(),
		"mode": []string{"twoway", "oneway", "batch-oneway", "datagram", "batch-datagram"}[p.Mode],
		"link": "", "state": state,
	}, counters{queued: r.Queued, delivered: r.Delivered}}
}

func (s *sample) attribute(name string) (value string, known bool) {
	value, known = s.attributes[name]
	if !known && strings.HasPrefix(name, "qos.") && s.attributes["proxy"] != "" {
		return "default", true
	}
	return value, known || name == "none"
}

var attributeName = regexp.MustCompile(`[A-Za-z0-9.]+`)

// groupID returns the id of the sample's group. As in Ice, a filter on an attribute that the sample lacks is ignored,
// and grouping by such an attribute excludes the sample.
func groupID(m *adminconfig.Map, s *sample) (id string, included bool) {
	for wanted, filters := range map[bool]map[string]*regexp.Regexp{true: m.Accept, false: m.Reject} {
		for name, re := range filters {
			if value, known := s.attribute(name); known && re.MatchString(value) != wanted {
				return "", false
			}
		}
	}
	included = true
	id = attributeName.ReplaceAllStringFunc(m.GroupBy, func(name string) string {
		value, known := s.attribute(name)
		included = included && known
		return value
	})
	return id, included
}

func groupSamples(m *adminconfig.Map, samples []sample) []*group {
	var all []*group
	byID := map[string]*group{}
	for _, s := range samples {
		id, included := groupID(m, &s)
		if !included {
			continue
		}
		if byID[id] == nil {
			byID[id] = &group{id: id}
			all = append(all, byID[id])
		}
		g := byID[id]
		g.members++
		g.counters = counters{g.published + s.published, g.forwarded + s.forwarded,
			g.queued + s.queued, g.delivered + s.delivered}
	}
	return all
}
