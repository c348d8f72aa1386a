package httpguard

import (
	"crypto/sha256"
	"net/http"
	"slices"
	"sync"
)

// RequestIDHeader holds a random id that a client gives a change. A browser sends a request again by itself if a reused
// connection closes without a response, and only this id shows that.
const RequestIDHeader = "Floe-Request-Id"

// Repeats remembers the ids of the requests in flight, and of the latest ones that may have had an effect. The zero value is
// ready for use, and safe for concurrent use.
type Repeats struct {
	mu       sync.Mutex
	inFlight map[requestID]bool
	done     [1024]requestID // a ring; a repeat follows its original within moments
	next     int
}

type requestID [sha256.Size]byte

// Once calls serve, unless r repeats a request that is in flight or may have had an effect. It reports whether r is such a
// repeat. A request without an id never is.
func (p *Repeats) Once(r *http.Request, serve func() (mayHaveActed bool)) (isRepeat bool) {
	text := r.Header.Get(RequestIDHeader)
	if text == "" {
		serve()
		return false
	}

	id := sha256.Sum256([]byte(text))
	if !p.begin(id) {
		return true
	}

	mayHaveActed := true // also if serve panics
	defer func() { p.end(id, mayHaveActed) }()
	mayHaveActed = serve()
	return false
}

// begin reserves an id, and reports whether it was free.
func (p *Repeats) begin(id requestID) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.inFlight[id] || slices.Contains(p.done[:], id) {
		return false
	}

	if p.inFlight == nil {
		p.inFlight = map[requestID]bool{}
	}
	p.inFlight[id] = true
	return true
}

func (p *Repeats) end(id requestID, mayHaveActed bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.inFlight, id)
	if mayHaveActed {
		p.done[p.next] = id
		p.next = (p.next + 1) % len(p.done)
	}
}
