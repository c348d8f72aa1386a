package event

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/segmentio/asm/ascii"

	"floe/cmd/node/internal/cli/command"
	"floe/cmd/node/internal/cli/console"
	"floe/topics/subject"
	"floe/transport/http/api"
	"floe/transport/http/client"
	"floe/transport/http/eventargs"
	"floe/transport/http/eventjson"
	"floe/transport/native"
	"floe/transport/slice"
	"floe/transport/typed"
)

func runSub(ctx context.Context, s *command.Session, c *command.Call) error {
	limit := int(c.Number("count"))
	live := !c.Flags.Changed("recording")
	if live && len(c.Args) == 0 {
		return command.Usagef("`sub' takes `TOPIC...', not 0 arguments")
	}
	current := c.Bool("current")
	if err := checkCurrentFlags(c); err != nil {
		return err
	}
	if live && s.Shell && limit == 0 && !current {
		return command.Usagef("in the shell `sub' needs --count, as it would never end")
	}
	if !live && c.Bool("args") {
		return command.Usagef("--recording uses no node, so it takes --slice in place of --args")
	}
	definitions, err := loadSlice(c)
	if err != nil {
		return err
	}
	to := client.Subscription{Topics: c.Args, Name: c.Text("name")}
	if c.Bool("args") {
		to.Args = s.JSON
		to.Values = !s.JSON
	}
	if c.Bool("match") {
		to.Topics, to.Patterns = nil, c.Args
		for _, pattern := range to.Patterns {
			if warning := subject.FalseWildcardWarning(pattern); warning != "" {
				s.PrintWarnings([]string{warning})
			}
		}
	}
	p := eventPrinter{Session: s, definitions: definitions, wantsValues: to.Values, terminal: console.WritesToTerminal(s.Out),
		limit: limit, lines: &lineBuffer{to: s.Out, failed: func() {}}}
	switch {
	case current:
		err = p.printCurrent(ctx, c, to)
	case live:
		err = p.printStream(ctx, to)
	default:
		err = p.printRecording(ctx, c.Text("recording"), to)
	}
	return cmp.Or(p.finish(), err)
}

// recordedFields follow the fields of an event in a line of floe sub --json. api.Publish has them all.
type recordedFields struct {
	Args      json.RawMessage `json:"-"` // compact, and written as it is
	Undecoded string          `json:"undecoded,omitempty"`
	losses
}

// losses are written on the line of the next event, because programs expect each line to be an event.
type losses struct {
	Missed uint64 `json:"missed,omitempty"`
	Gap    string `json:"gap,omitempty"`
}

type eventPrinter struct {
	*command.Session
	definitions *slice.Selection // may be nil
	wantsValues bool             // the node adds them if it has definitions
	lines       *lineBuffer
	terminal    bool
	limit       int // of events; 0 for none
	printed     int
	unwritten   losses
	missed      uint64
	encoder     eventjson.Encoder
	line        []byte // reused for each line
}

func (p *eventPrinter) reachedLimit() bool { return p.limit > 0 && p.printed >= p.limit }

func (p *eventPrinter) showsPayloads() bool { return p.definitions == nil && !p.wantsValues }

// printLine prints the losses and the event of one line of a stream.
func (p *eventPrinter) printLine(ev api.Event) error {
	if ev.Missed > 0 {
		p.missed += ev.Missed
		p.unwritten.Missed += ev.Missed
		p.notice("missed " + api.Plural(int(ev.Missed), "event"))
	}
	if ev.Gap != "" {
		p.unwritten.Gap = cmp.Or(p.unwritten.Gap, ev.Gap)
		p.notice("events may be missing: " + ev.Gap)
	}
	if ev.Received == nil {
		return nil
	}
	p.printed++
	return p.event(ev)
}

// notice writes to stderr, after the events that precede it.
func (p *eventPrinter) notice(text string) {
	_ = p.lines.flush() // finish returns the error
	console.Fprintf(p.Err, "%s\n", text)
}

// finish writes the losses that no event followed.
func (p *eventPrinter) finish() (err error) {
	if p.JSON && p.unwritten != (losses{}) {
		err = p.record(nil, recordedFields{})
	}
	if p.missed > 0 {
		p.notice("missed " + api.Plural(int(p.missed), "event") + " in all")
	}
	return cmp.Or(err, p.lines.flush())
}

// event prints a line that has an event.
func (p *eventPrinter) event(from api.Event) (err error) {
	ev := from.Received
	if !p.JSON {
		b := append(append(p.line[:0], api.Printable(ev.Topic)...), '\t')
		b = append(append(b, api.Printable(ev.Operation)...), '\t')
		b = append(strconv.AppendInt(b, int64(ev.Cost), 10), '\t')
		b = append(append(b, api.Printable(contextText(ev.Context))...), '\t')
		if p.showsPayloads() && !ev.Encapsulation && len(ev.Data) > 0 && ascii.ValidPrint(ev.Data) {
			return p.write(append(b, ev.Data...)) // as text would, without a copy
		}
		return p.write(append(b, p.text(from)...))
	}

	more := recordedFields{Args: ev.Args, Undecoded: from.Undecoded}
	if p.definitions != nil {
		if more.Args, err = p.definitions.For(ev.Topic, ev.Subject).JSON(ev.Operation, eventargs.Encapsulation(ev)); err != nil {
			more.Undecoded = err.Error()
		}
	}
	return p.record(ev, more)
}

// record writes a line of a recording, with the losses since the last. ev may be nil.
func (p *eventPrinter) record(ev *api.Received, more recordedFields) (err error) {
	more.losses = p.unwritten
	p.unwritten = losses{}
	b, rest := p.line[:0], []byte("}")
	if more.Undecoded != "" || more.losses != (losses{}) {
		if rest, err = json.Marshal(more); err != nil {
			return err
		}
	}

	if ev != nil {
		if b, err = p.encoder.AppendOpen(b, ev); err != nil {
			return err
		}
		if len(more.Args) > 0 {
			b = append(append(b, `,"args":`...), more.Args...)
		}
		if rest[0] == '{' { // its fields continue those of the event
			rest[0] = ','
		}
	}
	b = append(b, rest...)

	if p.terminal {
		b = []byte(api.Printable(string(b)))
	}
	return p.write(b)
}

// write ends a line, and writes it.
func (p *eventPrinter) write(line []byte) error {
	p.line = append(line, '\n')
	_, err := p.lines.Write(p.line)
	return err
}

// text returns an event's values, or its payload and the reason why it has no values.
func (p *eventPrinter) text(line api.Event) console.Verbatim {
	ev := line.Received
	if p.definitions != nil {
		var err error
		line.Call, err = p.definitions.For(ev.Topic, ev.Subject).Text(ev.Operation, eventargs.Encapsulation(ev))
		if err != nil {
			line.Undecoded = err.Error()
		}
	}

	switch {
	case line.Undecoded != "":
		return console.Verbatim(console.Sprintf("%s\tnot decoded: %s", p.Data(payloadText(ev)), line.Undecoded))
	case line.Call != "":
		return p.Data(line.Call)
	case ev.Args != nil: // from a recording
		return p.Data(console.LineText(ev.Args))
	case p.wantsValues:
		return console.Verbatim(console.Sprintf("%s\tnot decoded: %v", p.Data(payloadText(ev)), typed.ErrNoDefinitions))
	}
	return p.Data(payloadText(ev))
}

// payloadText formats an event's payload as one line. The parameters of an operation can look like one sequence<byte>
// by chance: the int 3 is a length and three bytes. They are therefore shown complete, unless they are text.
func payloadText(ev *api.Received) string {
	mayBeTyped := ev.Operation != native.DefaultOperation && (len(ev.Data) == 0 || !console.IsText(ev.Data, "\t\r\n"))
	if ev.Encapsulation || mayBeTyped {
		return fmt.Sprintf("encapsulation:%x", eventargs.Encapsulation(ev))
	}
	return console.LineText(ev.Data)
}

// A lineBuffer is flushed at this size, or after this delay.
const (
	lineBufferSize  = 64 << 10
	lineBufferDelay = time.Millisecond
)

// lineBuffer saves system calls. Unlike bufio.Writer it never splits a line, so a process that is killed leaves a
// recording that can be replayed.
type lineBuffer struct {
	to     io.Writer
	failed func() // called when a write fails

	mu    sync.Mutex
	buf   []byte
	timer *time.Timer
	err   error
}

// Write takes one line.
func (b *lineBuffer) Write(line []byte) (int, error) {
	b.mu.Lock()
	if len(b.buf) == 0 {
		b.timer = time.AfterFunc(lineBufferDelay, func() { _ = b.flush() }) // the error is kept
	}
	b.buf = append(b.buf, line...)
	full := len(b.buf) >= lineBufferSize
	b.mu.Unlock()
	if full {
		return len(line), b.flush()
	}
	return len(line), nil
}

func (b *lineBuffer) flush() error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.buf) > 0 && b.err == nil {
		b.timer.Stop()
		if _, b.err = b.to.Write(b.buf); b.err != nil {
			b.failed()
		}
	}
	b.buf = b.buf[:0]
	return b.err
}

// contextText formats an event's context as key=value pairs, sorted by key.
func contextText(c map[string]string) string {
	if len(c) == 0 {
		return ""
	}

	parts := make([]string, 0, len(c))
	for _, k := range slices.Sorted(maps.Keys(c)) {
		parts = append(parts, k+"="+c[k])
	}
	return strings.Join(parts, ",")
}
