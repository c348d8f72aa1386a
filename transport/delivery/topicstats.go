package delivery

import "floe/topics"

// TopicStats returns one topic's part of [Hub.Stats] without visiting the other topics. It is empty if this node has
// not used the topic.
func (h *Hub) TopicStats(id topics.ID) TopicStats {
	h.mu.Lock()
	defer h.mu.Unlock()
	if t, found := h.topics.Load(id); found {
		return t.(*Topic).stats(h.nanos())
	}
	return TopicStats{}
}
