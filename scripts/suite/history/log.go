// Package history records the operations of a cluster's clients as JSON lines. Lines are written as they happen, so a
// killed run can still be checked. Times are monotonic nanoseconds since the start of the run. Start with [Log.Invoke]
// for writing and [Read] for reading.
package history

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"sync"
	"time"
)

// Log writes values as JSON lines. It is safe for concurrent use. Write errors do not interrupt the run: they are saved
// and returned by Close, which then fails the run.
type Log struct {
	start time.Time

	mu     sync.Mutex
	file   *os.File
	buffer *bufio.Writer
	err    error
	lastOp uint64
}

// Create creates or truncates a log file. Times are relative to start, so that the logs of a run can share one clock.
func Create(path string, start time.Time) (*Log, error) {
	f, err := os.Create(path)
	if err != nil {
		return nil, err
	}
	return &Log{start: start, file: f, buffer: bufio.NewWriterSize(f, 64<<10)}, nil
}

// Now returns the log's time, in nanoseconds.
func (l *Log) Now() int64 { return int64(time.Since(l.start)) }

// Write appends v as one line and flushes it to the file.
func (l *Log) Write(v any) {
	b, err := json.Marshal(v)
	l.mu.Lock()
	defer l.mu.Unlock()
	if err == nil {
		_, err = l.buffer.Write(append(b, '\n'))
	}
	l.err = errors.Join(l.err, err, l.buffer.Flush())
}

// Close closes the file and returns any errors from writing or closing it.
func (l *Log) Close() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return errors.Join(l.err, l.file.Close())
}

// Note records an event that is not an operation, such as a fault.
func (l *Log) Note(kind, node, text string, v *Value) {
	l.Write(Event{Time: l.Now(), Process: "suite", Type: Note, Func: kind, Node: node, Error: text, Value: v})
}

// Pending is an operation in flight. The caller must call exactly one of its methods.
type Pending struct {
	log   *Log
	event Event
}

// Invoke records the start of an operation.
func (l *Log) Invoke(process, node, function, key string, v *Value) *Pending {
	l.mu.Lock()
	l.lastOp++
	op := l.lastOp
	l.mu.Unlock()
	e := Event{Time: l.Now(), Process: process, Op: op, Type: Invoke, Func: function, Key: key, Node: node, Value: v}
	l.Write(e)
	e.Value = nil
	return &Pending{log: l, event: e}
}

// ID returns the number of the operation.
func (p *Pending) ID() uint64 { return p.event.Op }

// OK records that the operation succeeded with result v.
func (p *Pending) OK(v *Value) { p.end(OK, v, "") }

// Fail records that the operation has no effect.
func (p *Pending) Fail(why string) { p.end(Fail, nil, why) }

// Info records that the operation's outcome is unknown.
func (p *Pending) Info(why string) { p.end(Info, nil, why) }

func (p *Pending) end(t Type, v *Value, why string) {
	e := p.event
	e.Time, e.Type, e.Value, e.Error = p.log.Now(), t, v, why
	p.log.Write(e)
}

// Lines reads a file of JSON lines into memory; see [Scan].
func Lines[T any](path string) ([]T, error) {
	var all []T
	err := Scan(path, func(v T) { all = append(all, v) })
	return all, err
}

// Scan calls f for each line of a file of JSON lines. It ignores an incomplete last line, which a killed run can leave.
func Scan[T any](path string, f func(T)) error {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()
	r := bufio.NewReaderSize(file, 1<<20)
	for n := 1; ; n++ {
		line, err := r.ReadBytes('\n')
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		var v T
		if err := json.Unmarshal(line, &v); err != nil {
			return fmt.Errorf("%s line %d: %w", path, n, err)
		}
		f(v)
	}
}
