// Package typed converts events between Ice's encoding and JSON for the clients of one node, by the cluster's Slice
// definitions. Queues, spools and links hold only Ice's encoding. Start at [Converter.Session].
//
// Package slice does each conversion. This package follows the replicated definitions, lets subscribers share results,
// bounds the memory and the CPU time that large events take, and reports failures.
package typed

import (
	"bytes"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/go-hclog"

	"floe/fsm"
	"floe/transport/slice"
)

const (
	// MaxJSON limits the JSON of one event, in bytes.
	MaxJSON = 8 << 20
	// An event is small if its encoding and its JSON are within these limits. Many can be converted at once.
	smallEvent = 32 << 10
	smallJSON  = 64 << 10
)

var (
	// ErrNoDefinitions is the error of every conversion while the cluster has no definitions.
	ErrNoDefinitions = errors.New("the cluster has no Slice definitions; load them with floe slice load")
	// ErrTooLarge is wrapped by the error for a result over its limit.
	ErrTooLarge = slice.ErrTooLarge
	// ErrNoOperation is the error for JSON that comes without the name of an operation.
	ErrNoOperation = errors.New("the operation is missing")
)

// Converter holds what the conversions of a node share. It is safe for concurrent use.
type Converter struct {
	view func() *fsm.View
	log  hclog.Logger

	compiling sync.Mutex
	current   atomic.Pointer[loaded]

	small smallCache
	large largeCache
	// encodingLarge admits one publisher of large JSON at a time, because the index of a text takes up to six times its size.
	// Subscribers have their own lock, so that they do not wait behind publishers.
	encodingLarge sync.Mutex

	atSubscribers, atWorkers, refused atomic.Uint64
}

// loaded is one version of the definitions, and the failures under it.
type loaded struct {
	stored    *fsm.Slice
	selection *slice.Selection
	err       error // instead of selection

	failures failures
}

// New returns a converter that follows the definitions of a replica.
func New(view func() *fsm.View, log hclog.Logger) *Converter {
	return &Converter{
		view:  view,
		log:   log,
		small: smallCache{ring: ring{size: smallBytes, slotCount: smallSlots}},
		large: largeCache{ring: ring{size: largeBytes, slotCount: largeSlots}},
	}
}

// definitions returns the current version. It is compiled at its first use.
func (c *Converter) definitions() *loaded {
	if l := c.current.Load(); l != nil && l.stored == c.view().Slice {
		return l
	}

	c.compiling.Lock()
	defer c.compiling.Unlock()
	stored := c.view().Slice
	if l := c.current.Load(); l != nil && l.stored == stored {
		return l
	}

	l := &loaded{stored: stored, err: ErrNoDefinitions}
	if stored != nil {
		l.selection, l.err = slice.Compile(stored)
	}
	c.current.Store(l)
	c.small.ring.empty()
	c.large.ring.empty()
	return l
}

// KeyOf returns the text of an event's parameter or member, as [slice.Definitions.Key] does.
func (c *Converter) KeyOf(topic, name string, operation, encaps []byte) ([]byte, error) {
	l := c.definitions()
	if l.err != nil {
		return nil, l.err
	}

	key, err := l.selection.For(topic, "").Key(name, string(operation), encaps)
	return key, forAnyClient(err)
}

// Stats are the counters of a [Converter].
type Stats struct {
	// AtSubscribers counts the events that could not be converted to JSON, once for each plain subscriber. AtWorkers does so
	// for each attempt of a durable queue group.
	AtSubscribers, AtWorkers uint64
	// Refused counts the published events whose JSON could not be converted.
	Refused uint64
}

// Stats returns the counters.
func (c *Converter) Stats() Stats {
	return Stats{AtSubscribers: c.atSubscribers.Load(), AtWorkers: c.atWorkers.Load(), Refused: c.refused.Load()}
}

// Session converts the events of one client in one direction. It is not safe for concurrent use.
type Session struct {
	converter *Converter

	// The subject of the last event, and the definitions that apply to it.
	subject []byte
	loaded  *loaded
	chosen  *slice.Definitions
}

// Session returns a new session, which needs no closing.
func (c *Converter) Session() Session { return Session{converter: c} }

// choose sets s.loaded and s.chosen for an event.
func (s *Session) choose(subject []byte) error {
	l := s.converter.definitions()
	if l == s.loaded && bytes.Equal(subject, s.subject) {
		return l.err
	}

	s.loaded = l
	s.subject = append(s.subject[:0], subject...)
	if l.err != nil {
		return l.err
	}
	s.chosen = l.selection.For("", string(subject))
	return nil
}

// AppendJSON appends the parameters of an event as a JSON object. If that is large, it appends nothing, and returns a
// [Large] instead. An error names the operation.
func (s *Session) AppendJSON(dst, subject, operation, encaps []byte) ([]byte, *Large, error) {
	out, large, err := s.appendJSON(dst, subject, operation, encaps)
	if err != nil {
		return dst, nil, fmt.Errorf("operation %.60q: %w", operation, err)
	}
	return out, large, nil
}

func (s *Session) appendJSON(dst, subject, operation, encaps []byte) ([]byte, *Large, error) {
	if err := s.choose(subject); err != nil {
		return dst, nil, err
	}

	ev := event{definitions: s.chosen, operation: operation, encaps: encaps}
	if len(operation)+len(encaps) <= smallEvent {
		out, err := s.converter.small.appendJSON(dst, &ev)
		if !errors.Is(err, ErrTooLarge) {
			return out, nil, err
		}
	}
	large, err := newLarge(&s.converter.large, ev)
	return dst, large, err
}

// event is what determines a result. The definitions stand for the subject.
type event struct {
	definitions       *slice.Definitions
	operation, encaps []byte
}

func (e *event) appendJSON(dst []byte, limit int) ([]byte, error) {
	out, err := e.definitions.AppendJSON(dst, string(e.operation), e.encaps, limit)
	return out, forAnyClient(err)
}

// forAnyClient removes the names of interfaces and files from an error. A client with a grant may not read the
// definitions, and the clients of a node share results.
func forAnyClient(err error) error {
	if ambiguous, ok := errors.AsType[*slice.AmbiguousError](err); ok {
		return fmt.Errorf("the operation %s is ambiguous: several interfaces define it differently; "+
			"floe slice show lists them, and floe slice load --interface chooses one", ambiguous.Operation)
	}
	if mismatch, ok := errors.AsType[*slice.MismatchError](err); ok {
		return fmt.Errorf("the event does not match the definition of %s: %w", mismatch.Operation, mismatch.Cause)
	}
	return err
}

// Text returns an event as a call on one line, shortened to about limit bytes.
func (s *Session) Text(subject []byte, operation string, encaps []byte, limit int) (string, error) {
	if err := s.choose(subject); err != nil {
		return "", err
	}
	if len(encaps) > smallEvent {
		s.converter.large.converting.Lock()
		defer s.converter.large.converting.Unlock()
	}
	text, err := s.chosen.ShortText(operation, encaps, limit)
	return text, forAnyClient(err)
}

// AppendEncapsulation appends the encoding of an operation's parameters, which args holds as a JSON object. It also
// returns the operation's mode. limit bounds the encoding, in bytes.
func (s *Session) AppendEncapsulation(dst, subject, operation, args []byte, limit int) (_ []byte, mode byte, err error) {
	if len(args) > smallJSON {
		s.converter.encodingLarge.Lock()
		defer s.converter.encodingLarge.Unlock()
	}

	out := dst
	if err = s.choose(subject); err == nil && len(operation) == 0 {
		err = ErrNoOperation
	}
	if err == nil {
		out, mode, err = s.chosen.AppendEncapsulation(dst, string(operation), args, limit)
	}
	if err != nil {
		s.converter.refused.Add(1)
		return dst, 0, forAnyClient(err)
	}
	return out, mode, nil
}
