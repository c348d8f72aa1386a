package ice

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"floe/cluster/finding"
	"floe/transport/ice/server"
	"floe/transport/seldom"
)

const (
	// missingShown is how long the status names a missing topic after its last event.
	missingShown = 10 * time.Minute
	// Clients choose these names, so their number and length are limited.
	maxMissingTopics = 10
	maxMissingName   = 200
)

// missingTopics records the oneway events for topics that do not exist. Their publishers get no error.
type missingTopics struct {
	events atomic.Uint64
	logged seldom.Lines[struct{}]

	mu     sync.Mutex
	recent map[string]missingTopic
}

type missingTopic struct {
	events int
	peer   string // of the latest event
	at     time.Time
}

// noteMissing implements the server's Config.Missing.
func (svc *Service) noteMissing(r *server.Request) {
	topic, isEvent := strings.CutSuffix(r.Identity.Name, publishSuffix)
	if !isEvent || r.Identity.Category != svc.cluster.View().Graph.Instance() {
		return
	}

	topic = topic[:min(len(topic), maxMissingName)]
	svc.missing.add(topic, r.Peer())
	const message = "dropping oneway events for a topic that does not exist"
	if withheld, ok := svc.missing.logged.May(message, struct{}{}, time.Now()); ok {
		svc.log.Warn(message, "topic", topic, "peer", r.Peer(), "suppressed", withheld)
	}
}

func (m *missingTopics) add(topic, peer string) {
	m.events.Add(1)
	m.mu.Lock()
	defer m.mu.Unlock()

	earlier, known := m.recent[topic]
	if time.Since(earlier.at) >= missingShown {
		earlier.events = 0
	}
	if !known && len(m.recent) == maxMissingTopics {
		byTime := func(a, b string) int { return m.recent[a].at.Compare(m.recent[b].at) }
		delete(m.recent, slices.MinFunc(slices.Collect(maps.Keys(m.recent)), byTime))
	}

	if m.recent == nil {
		m.recent = map[string]missingTopic{}
	}
	m.recent[strings.Clone(topic)] = missingTopic{events: earlier.events + 1, peer: peer, at: time.Now()}
}

// WithoutTopic returns the number of oneway events that were dropped because their topic did not exist.
func (svc *Service) WithoutTopic() uint64 { return svc.missing.events.Load() }

// Findings names the topics for which that has happened recently.
func (svc *Service) Findings() (found finding.List) {
	m := &svc.missing
	m.mu.Lock()
	defer m.mu.Unlock()
	maps.DeleteFunc(m.recent, func(_ string, t missingTopic) bool { return time.Since(t.at) >= missingShown })

	for _, name := range slices.Sorted(maps.Keys(m.recent)) {
		t := m.recent[name]
		text := fmt.Sprintf("oneway Ice events were dropped because topic %q did not exist (%d, most recently at %s from %s)",
			name, t.events, t.at.UTC().Format(time.RFC3339), t.peer)
		if svc.cluster.View().Graph.ID(name) == 0 {
			text += "; create the topic, or stop that publisher"
		}
		found = append(found, finding.Finding{Code: finding.Discarded, Topic: name, Text: text})
	}
	return found
}
