package fsm

import (
	"sync"

	"floe/topics/access"
)

// TopicCounter counts the topics that principals may see in one view after another. After a principal's first count it
// reads only the history since the last one. The zero value is ready for use, and it is safe for concurrent use.
type TopicCounter struct {
	mu     sync.Mutex
	counts map[*access.Permissions]*topicCount
}

type topicCount struct {
	mu      sync.Mutex
	cluster string
	index   uint64
	topics  int
}

// Count returns the same as v.VisibleTo(p).Graph.Len(), or the count of a later view if it has been given one.
func (t *TopicCounter) Count(v *View, p *access.Permissions) int {
	if p.None() {
		return 0
	}
	c := t.of(p)
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.cluster != v.ClusterID || !c.catchUp(v, p) {
		c.cluster, c.index, c.topics = v.ClusterID, v.Index, v.VisibleTo(p).Graph.Len()
	}
	return c.topics
}

func (t *TopicCounter) of(p *access.Permissions) *topicCount {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.counts == nil || len(t.counts) > access.MaxGrants { // some belong to replaced grants
		t.counts = map[*access.Permissions]*topicCount{}
	}
	if t.counts[p] == nil {
		t.counts[p] = new(topicCount)
	}
	return t.counts[p]
}

// catchUp applies the changes up to v. It returns false if the history does not list them all.
func (c *topicCount) catchUp(v *View, p *access.Permissions) bool {
	changes, complete := v.History.After(c.index)
	for _, change := range changes {
		complete = complete && !change.Cut
		for _, t := range change.Topics {
			if p.Allows(access.See, t.Name) {
				c.topics += count(t.Made) - count(!t.Made)
			}
		}
	}
	c.index = max(c.index, v.Index)
	return complete
}
