package rmrapp

import (
	"context"
	"errors"
	"net"
	"slices"
	"strings"

	"floe/routing"
	"floe/transport/rmr/proto"
)

// tableMessage applies a table message record by record, and acknowledges each table that ends in it.
func (r *incarnation) tableMessage(ctx context.Context, c *conn, m *proto.Message) {
	text, behind, _ := strings.Cut(string(m.Payload), "\x00")
	if strings.TrimSpace(behind) != "" {
		c.fault(CutText, "%d bytes behind a NUL", len(behind))
	}
	defer r.app.wake()
	r.app.recording.Lock()
	defer r.app.recording.Unlock()
	r.checkOpener(c, text)
	answered := 0
	for record := range strings.SplitSeq(text, "\n") {
		done := r.applyRecord(c, record)
		for _, e := range done.events {
			answered++
			r.finishTable(ctx, c, m, e, answered, done)
		}
		if done.crashed {
			return
		}
	}
	if r.isOpen() && text != "" && !strings.HasSuffix(text, "\n") {
		c.fault(CutRecord, "a message ends in %q, without an end of line", text[strings.LastIndexByte(text, '\n')+1:])
	}
}

// checkOpener records a fault if text interferes with an incomplete table from another connection.
func (r *incarnation) checkOpener(c *conn, text string) {
	if !r.isOpen() || r.opener == c {
		return
	}
	id, _ := r.reader.ID()
	switch first := firstRecord(text); {
	case !r.opener.closed():
		c.fault(Interleaved, "%q while table %q from %s is open", first, id, r.opener.peer())
	case !isStart(first):
		c.fault(Spliced, "%q added to table %q, whose connection is closed", first, id)
	}
}

// outcome is the result of one record.
type outcome struct {
	events    []Event
	kind      routing.Kind // of the record
	endsQuery bool
	crashed   bool // the library would have crashed, so the rest of the message is skipped
}

// applyRecord applies one record, and records any fault that it would cause in the library.
func (r *incarnation) applyRecord(c *conn, text string) outcome {
	before, idBefore, kindBefore := r.isOpen(), r.id(), r.opened
	if before && r.app.mode() == Refusing {
		text = withWrongCount(text)
	}
	answers, err := r.push(text)
	if crash := (*routing.CrashError)(nil); errors.As(err, &crash) {
		c.fault(Crash, "%q: %s", text, crash.Text)
	}
	after := r.isOpen()
	endsQuery := c.inQuery && isEnd(text)
	if !blank(text) {
		c.inQuery = text == "updatert|start"
	}
	if ignored := before && len(answers) == 0; isStart(text) && after && !ignored {
		r.opener, r.opened = c, kindOf(text)
	}
	switch {
	case c.inQuery || endsQuery: // it is meant to be ignored before the first table
	case after && emptyMember(text):
		c.fault(EmptyMember, "%q", text)
	case !before && !after && err == nil && !blank(text) && text != "newrt|end": // floe ends very large tables twice
		c.fault(Ignored, "%q with no table open", text)
	}
	out := outcome{kind: kindOf(text), endsQuery: endsQuery, crashed: err != nil}
	for _, a := range answers {
		out.events = append(out.events, Event{
			Incarnation: r.number, Conn: c.number, Peer: c.peer(), Asked: c.to != nil,
			Kind: kindBefore, ID: idBefore, Answer: a, Applied: strings.HasPrefix(a, "OK "),
		})
	}
	return out
}

// finishTable records a table that has ended, and acknowledges it.
func (r *incarnation) finishTable(ctx context.Context, c *conn, m *proto.Message, e Event, nth int, end outcome) {
	if e.Applied {
		r.pruneCounters()
	}
	if nth == 2 {
		c.fault(SecondAnswer, "%q", e.Answer)
	}
	if r.app.mode() == Silent || r.mute.Load() || r.app.cfg.NoDeltaAck && end.kind == routing.TableDelta {
		e.Unsent = "silent"
	}
	stored := &e
	if end.endsQuery && e.Applied {
		r.app.count(func(s *Stats) { s.Queries++ })
	} else {
		stored = r.app.addEvent(e)
	}
	if e.Unsent != "" {
		return
	}

	r.app.recording.Unlock() // the acknowledgement may block
	defer r.app.recording.Lock()
	if err := r.acknowledge(ctx, c, m, e.Answer, nth); err != nil {
		r.app.markUnsent(stored, err.Error())
		r.mute.Store(!r.app.cfg.Forgiving && !errors.Is(err, net.ErrClosed)) // unless the test closed it
	}
}

// Mute reports whether an acknowledgement has failed, so that the App sends no more until it restarts.
func (a *App) Mute() bool { return a.current().mute.Load() }

func (a *App) mode() Answer { return Answer(a.answer.Load()) }

func (r *incarnation) push(text string) ([]string, error) {
	r.table.Lock()
	defer r.table.Unlock()
	return r.reader.Push(text)
}

// The caller of isOpen and id must hold r.ctl, which excludes all writers of r.reader.
func (r *incarnation) isOpen() bool { return r.reader.Open() }

func (r *incarnation) id() string {
	id, _ := r.reader.ID()
	return id
}

// These functions classify records only to label events and faults. routing.Reader decides what a record does.

// blank reports whether the library skips a record.
func blank(record string) bool {
	record = strings.TrimSpace(record)
	return record == "" || record[0] == '#'
}

// isStart reports whether a record looks like the start of a table.
func isStart(record string) bool { return kindOf(record) != 0 && !isEnd(record) }

// isEnd reports whether a record ends a table.
func isEnd(record string) bool {
	fields := strings.Split(record, "|")
	return kindOf(record) != 0 && len(fields) > 1 && strings.TrimSpace(fields[1]) == "end"
}

// kindOf returns the kind of table that a record starts or ends, or 0. The library checks only the first letter.
func kindOf(record string) routing.Kind {
	word := strings.TrimSpace(record)
	switch {
	case strings.HasPrefix(word, "n"):
		return routing.FullTable
	case strings.HasPrefix(word, "u"):
		return routing.TableDelta
	case strings.HasPrefix(word, routing.MapUpdate.String()):
		return routing.MapUpdate
	}
	return 0
}

// firstRecord returns the first record that is not blank.
func firstRecord(text string) string {
	for record := range strings.SplitSeq(text, "\n") {
		if !blank(record) {
			return record
		}
	}
	return ""
}

// withWrongCount gives an end record an impossible count, and returns other records unchanged.
func withWrongCount(record string) string {
	if !isEnd(record) {
		return record
	}
	return kindOf(record).String() + "|end|-1"
}

// emptyMember reports whether a route record has a group with an empty endpoint.
func emptyMember(record string) bool {
	fields := strings.Split(record, "|")
	word, at := strings.TrimSpace(fields[0]), 2
	switch {
	case word == "mse":
		at = 3
	case !strings.HasPrefix(word, "r"):
		return false
	}
	if len(fields) <= at {
		return false
	}
	groups, _, _ := strings.Cut(fields[at], " #")
	return slices.ContainsFunc(strings.Split(strings.TrimSpace(groups), ";"), func(g string) bool {
		return g != "" && slices.Contains(strings.Split(g, ","), "")
	})
}
