package native

import "sync"

// waitingSenders holds the senders that a new member wakes: those that have run since the last one came.
// It is safe for concurrent use, and its lock comes after all others.
type waitingSenders struct {
	mu      sync.Mutex
	byGroup map[string]map[*groupSender]struct{}
}

func (w *waitingSenders) add(s *groupSender) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.byGroup[s.group] == nil {
		w.byGroup[s.group] = map[*groupSender]struct{}{}
	}
	w.byGroup[s.group][s] = struct{}{}
}

func (w *waitingSenders) remove(s *groupSender) {
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.byGroup[s.group], s)
	if len(w.byGroup[s.group]) == 0 {
		delete(w.byGroup, s.group)
	}
}

// retry makes the senders for the groups of that name look for a worker again.
func (w *waitingSenders) retry(group string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.retryLocked(group)
}

func (w *waitingSenders) retryAll() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for group := range w.byGroup {
		w.retryLocked(group)
	}
}

func (w *waitingSenders) retryLocked(group string) {
	for s := range w.byGroup[group] {
		go s.noticeWorker() // the caller may hold Native.mu
	}
	delete(w.byGroup, group)
}
