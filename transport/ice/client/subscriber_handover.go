package client

// Recall returns the unanswered events of a durable subscriber to the queue. A reply that still arrives then applies to
// no event.
func (s *subscriber) Recall() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.outstanding) == 0 || !s.receiver.Durable() {
		return
	}
	s.requeueUnexecuted(true)
	if !s.receiver.Rest() {
		s.schedule(nil)
	}
}

// Recall recalls the event of each lane.
func (l lanes) Recall() {
	for _, s := range l {
		s.Recall()
	}
}
