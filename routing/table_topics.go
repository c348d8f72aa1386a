package routing

import (
	"iter"
	"slices"
)

// RouteToTopic returns the lowest key with an entry that leads to a topic, and whether there is one. It reads only the
// shards that have changed since the last call.
func (t *Table) RouteToTopic(name string) (lowest Key, found bool) {
	if t.Len() == 0 {
		return Key{}, false
	}
	for _, s := range &t.shards {
		if s == nil {
			continue
		}
		if key, ok := s.topicRoutes()[name]; ok && (!found || key.Compare(lowest) < 0) {
			lowest, found = key, true
		}
	}
	return lowest, found
}

// TopicEntries yields the entries that lead to a topic, in no particular order. It skips the shards that have none.
func (t *Table) TopicEntries() iter.Seq[*Entry] {
	return func(yield func(*Entry) bool) {
		if t.Len() == 0 {
			return
		}

		for _, s := range &t.shards {
			if s == nil || len(s.topicRoutes()) == 0 {
				continue
			}
			for _, r := range s.all() {
				for _, e := range r.entries {
					if e.LeadsToTopic() && !yield(e) {
						return
					}
				}
			}
		}
	}
}

// HasTopics reports whether any entry leads to a topic.
func (t *Table) HasTopics() bool {
	for range t.TopicEntries() {
		return true
	}
	return false
}

// LeadsToTopic reports whether one of the entry's groups has a topic. It is false for a nil entry.
func (e *Entry) LeadsToTopic() bool { return e != nil && slices.ContainsFunc(e.Groups, containsTopic) }

func containsTopic(group []string) bool {
	return slices.ContainsFunc(group, func(member string) bool {
		_, isTopic := Topic(member)
		return isTopic
	})
}

// topicRoutes returns the lowest key that leads to each topic. The shard must belong to a committed table.
func (s *tableShard) topicRoutes() map[string]Key {
	if cached := s.topics.Load(); cached != nil {
		return *cached
	}
	lowest := map[string]Key{}
	for _, r := range s.all() {
		for _, e := range r.entries {
			e.noteTopics(lowest)
		}
	}
	s.topics.Store(&lowest)
	return lowest
}

func (e *Entry) noteTopics(lowest map[string]Key) {
	for _, group := range e.Groups {
		for _, member := range group {
			name, isTopic := Topic(member)
			if !isTopic {
				continue
			}
			if key, known := lowest[name]; !known || e.Key.Compare(key) < 0 {
				lowest[name] = e.Key
			}
		}
	}
}
