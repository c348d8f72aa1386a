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

// Repeats remembers the ids of the latest requests. The zero value is ready for use, and safe for concurrent use.
type Repeats struct {
	mu   sync.Mutex
	ids  [1024][sha256.Size]byte // a ring; a repeat follows its original within moments
	next int
}

// Seen reports whether a request with the id of r has arrived before. It returns false if r has none.
func (p *Repeats) Seen(r *http.Request) bool {
	text := r.Header.Get(RequestIDHeader)
	if text == "" {
		return false
	}
	id := sha256.Sum256([]byte(text))

	p.mu.Lock()
	defer p.mu.Unlock()
	if slices.Contains(p.ids[:], id) {
		return true
	}
	p.ids[p.next] = id
	p.next = (p.next + 1) % len(p.ids)
	return false
}
