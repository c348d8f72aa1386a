package http

import (
	"maps"
	"net/http"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"floe/transport/http/api"
	"floe/transport/seldom"
)

// errorCounter counts error responses by kind, and logs those caused by a limit. The log is rate-limited.
type errorCounter struct {
	limiter seldom.Lines[string]

	mu     sync.Mutex
	byKind map[api.Kind]uint64
}

// newErrorCounter starts the counters of the limit errors at 0, so that a Prometheus rate includes the first error.
func newErrorCounter() *errorCounter {
	return &errorCounter{byKind: map[api.Kind]uint64{api.Limit: 0, api.TooLarge: 0}}
}

func (f *errorCounter) record(log hclog.Logger, r *http.Request, e *api.Error) {
	f.count(e.Kind)
	if e.Kind != api.Limit && e.Kind != api.TooLarge {
		return
	}
	const message = "call refused, it is over a limit"
	if withheld, ok := f.limiter.May(message, "", time.Now()); ok {
		log.Warn(message, "method", r.Method, "path", r.URL.Path, "peer", r.RemoteAddr, "kind", e.Kind, "reason", e.Message, "unreported_before", withheld)
	}
}

func (f *errorCounter) count(kind api.Kind) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.byKind[kind]++
}

func (f *errorCounter) counts() map[api.Kind]uint64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	return maps.Clone(f.byKind)
}
