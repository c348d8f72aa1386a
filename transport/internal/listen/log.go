package listen

import (
	"slices"
	"time"

	"github.com/hashicorp/go-hclog"

	"floe/transport/seldom"
)

// Log rate-limits warnings that clients can cause. W identifies a client.
// Messages must be constants. It is safe for concurrent use.
type Log[W comparable] struct {
	seldom.Lines[W]
	Logger hclog.Logger
	Fields []any // added to every line
}

// Warn logs a message unless it was logged recently.
func (l *Log[W]) Warn(message string, pairs ...any) { l.WarnOf(*new(W), message, pairs...) }

// WarnOf logs a message unless it was logged recently about the same client.
func (l *Log[W]) WarnOf(who W, message string, pairs ...any) {
	if withheld, ok := l.May(message, who, time.Now()); ok {
		l.Write(withheld, message, pairs...)
	}
}

// Write logs a line that May allowed, for callers that must not allocate otherwise.
func (l *Log[W]) Write(withheld int, message string, pairs ...any) {
	l.Logger.Warn(message, slices.Concat(pairs, l.Fields, []any{"suppressed", withheld})...)
}
