package typed

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"floe/cluster/finding"
	"floe/topics/subject"
	"floe/transport/slice"
)

const (
	// reportFor is how long the status reports a failure, unless a load ends that earlier.
	reportFor = 10 * time.Minute
	// maxReported limits the subjects that the status names.
	maxReported = 10
)

// failures has the latest failure of each subject, among those that reached plain subscribers. A durable queue group
// reports its own. It is safe for concurrent use.
type failures struct {
	mu        sync.Mutex
	bySubject map[string]*failure
	unnamed   time.Time // of the last failure that did not fit
}

type failure struct {
	cause error
	at    time.Time
}

// Report records that a plain subscriber has not got the last event of AppendJSON, which has failed with cause. It
// ignores the replies of other clients, which a pattern such as ">" matches too.
func (s *Session) Report(cause error) {
	if bytes.HasPrefix(s.subject, []byte("_INBOX")) {
		return
	}

	s.converter.atSubscribers.Add(1)
	if isNew := s.loaded.failures.add(s.subject, cause, time.Now()); isNew {
		s.converter.log.Warn("an event cannot be converted to JSON for a subscriber", "subject", string(s.subject), "error", cause)
	}
}

// CountAttempt is like Report for a worker of a durable queue group.
func (s *Session) CountAttempt() { s.converter.atWorkers.Add(1) }

// add reports whether the status now names one more subject.
func (f *failures) add(name []byte, cause error, now time.Time) (isNew bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if known := f.bySubject[string(name)]; known != nil && now.Sub(known.at) < reportFor {
		known.cause = cause
		known.at = now
		return false
	}

	f.forgetOld(now)
	if len(f.bySubject) >= maxReported {
		f.unnamed = now
		return false
	}
	if f.bySubject == nil {
		f.bySubject = map[string]*failure{}
	}
	f.bySubject[string(name)] = &failure{cause: cause, at: now}
	return true
}

// forgetOld needs f.mu.
func (f *failures) forgetOld(now time.Time) {
	maps.DeleteFunc(f.bySubject, func(_ string, old *failure) bool { return now.Sub(old.at) >= reportFor })
}

// Findings reports the events that plain subscribers have missed as JSON. They are warnings, because each subscriber is
// told, and a pattern may well match subjects that have no typed events.
func (c *Converter) Findings() (found finding.List) {
	l := c.current.Load()
	if l == nil || l.stored != c.view().Slice {
		return nil
	}

	f, now := &l.failures, time.Now()
	f.mu.Lock()
	defer f.mu.Unlock()
	f.forgetOld(now)
	for name, last := range f.bySubject {
		found = append(found, last.finding(name))
	}
	slices.SortFunc(found, func(a, b finding.Finding) int { return cmp.Compare(a.Text, b.Text) })

	if now.Sub(f.unnamed) < reportFor {
		found.Add(finding.Discarded, "events on further subjects cannot be converted to JSON for their subscribers")
	}
	return found
}

// finding has no count or time, so that the warnings of several nodes can be merged.
func (f *failure) finding(name string) finding.Finding {
	topic, ok := subject.TopicName([]byte(name))
	if !ok {
		topic = name
	}

	text := fmt.Sprintf("events on %.200q cannot be converted to JSON for their subscribers: %.500v", topic, f.cause)
	switch {
	case errors.Is(f.cause, ErrTooLarge), errors.Is(f.cause, slice.ErrClassEncoding):
		text += "; subscribe to such events without JSON"
	case errors.Is(f.cause, slice.ErrNotUTF8):
		text += "; publish strings in UTF-8, or subscribe to such events without JSON"
	case !errors.Is(f.cause, ErrNoDefinitions): // that error names the command
		text += "; load their definitions with floe slice load, or subscribe to them without JSON"
	}
	return finding.Finding{Code: finding.Discarded, Topic: topic, Text: text}
}
