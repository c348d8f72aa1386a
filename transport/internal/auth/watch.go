package auth

import (
	"maps"
	"sync"
	"time"
)

// watchers are the watched sessions of an authorizer. While there are any, one goroutine follows the state for all.
type watchers struct {
	mu   sync.Mutex
	all  map[*watcher]struct{}
	stop func() // ends the goroutine and waits for it
}

type watcher struct {
	session *Session

	mu     sync.Mutex
	apply  func(*Decision) // nil once the watch has ended
	expiry *time.Timer
}

// Watch calls apply with the current decision, and again whenever that may have changed, even if the client is idle. The
// calls do not overlap, and end with stop. apply must not block or call stop.
func (s *Session) Watch(apply func(*Decision)) (stop func()) {
	w := &watcher{session: s, apply: apply}
	s.authorizer.add(w)
	w.notify()
	release := s.authorizer.Certificates.Use(s.Current().Certificate)
	return sync.OnceFunc(func() {
		release()
		w.mu.Lock()
		w.apply = nil
		w.mu.Unlock()
		w.notify()
		s.authorizer.watchers.remove(w)
	})
}

// maxSleep limits the wait for an expiry, because timers do not follow a wall clock that is set forward.
const maxSleep = time.Minute

func (w *watcher) notify() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.expiry != nil {
		w.expiry.Stop()
	}
	if w.apply == nil {
		return
	}
	d := w.session.Current()
	if !d.expires.IsZero() {
		w.expiry = time.AfterFunc(min(time.Until(d.expires), maxSleep), w.notify)
	}
	w.apply(d)
}

func (a *Authorizer) add(w *watcher) {
	ws := &a.watchers
	ws.mu.Lock()
	defer ws.mu.Unlock()
	if len(ws.all) == 0 {
		quit := make(chan struct{})
		var following sync.WaitGroup
		following.Go(func() { a.follow(quit) })
		ws.all, ws.stop = map[*watcher]struct{}{}, func() {
			close(quit)
			following.Wait()
		}
	}
	ws.all[w] = struct{}{}
}

func (ws *watchers) remove(w *watcher) {
	ws.mu.Lock()
	delete(ws.all, w)
	last, stop := len(ws.all) == 0, ws.stop
	ws.mu.Unlock()
	if last {
		stop()
	}
}

// follow notifies the watchers of each change of the tokens, the grants or the CAs.
func (a *Authorizer) follow(quit <-chan struct{}) {
	for last := (*basis)(nil); ; {
		changed := a.Cluster.Changed()
		if now := a.basis(a.Cluster.View()); last == nil || now != *last {
			last = &now
			a.watchers.mu.Lock()
			all := maps.Clone(a.watchers.all)
			a.watchers.mu.Unlock()
			for w := range all {
				w.notify()
			}
		}
		select {
		case <-changed:
		case <-last.files:
		case <-quit:
			return
		}
	}
}
