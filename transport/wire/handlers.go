package wire

import "sync"

// handlers counts the connections that are being served.
type handlers struct {
	mu      sync.Mutex
	served  int           // connections whose handlers Shutdown waits for
	waiting chan struct{} // closed when served gets to 0
}

// serve runs f as one of those that idle waits for.
func (l *handlers) serve(f func()) {
	l.count(1)
	defer l.count(-1)
	f()
}

func (l *handlers) count(n int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.served += n
	if l.served == 0 && l.waiting != nil {
		close(l.waiting)
		l.waiting = nil
	}
}

// idle returns a channel that closes once nothing is served.
func (l *handlers) idle() <-chan struct{} {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.waiting == nil {
		l.waiting = make(chan struct{})
		if l.served == 0 {
			close(l.waiting)
			done := l.waiting
			l.waiting = nil
			return done
		}
	}
	return l.waiting
}
