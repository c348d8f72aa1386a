package delivery

import "floe/topics"

// TopicStats returns what [Hub.Stats] has for one topic, without visiting the
// others. It is empty if no event came to the topic.
func (h *Hub) TopicStats(id topics.ID) TopicStats {
	h.mu.Lock()
	defer h.mu.Unlock()
	if t, found := h.topics.Load(id); found {
		return t.(*Topic).stats(h.nanos())
	}
	return TopicStats{}
}
