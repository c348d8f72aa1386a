package nats

import (
	"errors"
	"math"
	"net"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"floe/transport/native"
	"floe/transport/socket"
)

const (
	// directWrites is how many writes a publisher makes for one subscriber in a row.
	directWrites = 16
	// maxLineBytes is how much of PONG, +OK and -ERR may wait before the client is
	// no longer read. Each line counts lineOverhead more than its text.
	maxLineBytes = 1 << 20
	lineOverhead = 32
)

// output writes a client's queue and the server's own lines. Whoever has something
// to send becomes the writer, unless there is one. A goroutine is started only if
// the socket would block.
type output struct {
	nc      net.Conn
	direct  *socket.Conn // nil if writes always may block, as with TLS
	client  *native.Client
	timeout time.Duration
	headers atomic.Bool
	// ended is called once, after the last line or an error.
	ended func(error)

	requests atomic.Int64 // to write; whoever raises it from 0 is the writer
	encoder  *encoder     // the writer's

	mu      sync.Mutex
	lines   []line
	bytes   int
	closing bool      // no more lines are accepted
	room    sync.Cond // bytes fell, or closing was set
}

// line is sent after the messages before its mark.
type line struct {
	text string
	mark uint64
}

// add queues a line behind the queued messages, and reports whether more fit.
func (o *output) add(text string, last bool) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	if !o.closing {
		o.lines = append(o.lines, line{text, o.client.Mark()})
		o.bytes += len(text) + lineOverhead
	}
	if last {
		o.closing = true
		o.room.Broadcast()
	}
	return o.bytes < maxLineBytes
}

func (o *output) awaitRoom() {
	o.mu.Lock()
	defer o.mu.Unlock()
	for o.bytes >= maxLineBytes && !o.closing {
		o.room.Wait()
	}
}

// urge sends a line ahead of the queued messages.
func (o *output) urge(text string) {
	o.mu.Lock()
	if !o.closing {
		i := 0
		for i < len(o.lines) && o.client.Passed(o.lines[i].mark) {
			i++
		}
		o.lines = slices.Insert(o.lines, i, line{text: text})
		o.bytes += len(text) + lineOverhead
	}
	o.mu.Unlock()
	o.Wake()
}

// Wake implements native.Writer.
func (o *output) Wake() {
	if o.requests.Add(1) == 1 {
		go o.drain(nil)
	}
}

// Flush implements native.Writer.
func (o *output) Flush() {
	if o.requests.Add(1) != 1 {
		return
	}
	var rest net.Buffers
	for i := 0; o.direct != nil && len(rest) == 0 && i < directWrites; i++ {
		if rest = o.next(); rest == nil {
			return
		}
		rest = o.push(rest)
	}
	go o.drain(rest)
}

// push returns what the socket did not take at once. An error recurs in write.
func (o *output) push(v net.Buffers) net.Buffers {
	e := o.encoder
	e.scratch = append(e.scratch[:0], v...)
	n, _ := o.direct.Push(e.scratch)
	clear(e.scratch)
	return socket.Rest(v, n)
}

// drain writes v and all that follows, waiting for the socket.
func (o *output) drain(v net.Buffers) {
	for {
		if len(v) > 0 {
			if err := o.write(v); err != nil {
				o.add("", true)
				o.ended(err)
				return
			}
		}
		if v = o.next(); v == nil {
			return
		}
		if o.direct != nil {
			v = o.push(v)
		}
	}
}

// write fails if the client takes nothing within the timeout.
func (o *output) write(v net.Buffers) error {
	defer o.nc.SetWriteDeadline(time.Time{})
	for {
		_ = o.nc.SetWriteDeadline(time.Now().Add(o.timeout)) // on a closed connection the write fails too
		if n, err := socket.WriteBuffers(o.nc, &v); n == 0 || !errors.Is(err, os.ErrDeadlineExceeded) {
			return err
		}
	}
}

// next returns the next write. With nil the caller is no longer the writer.
func (o *output) next() net.Buffers {
	for {
		requests := o.requests.Load()
		if o.encoder == nil {
			o.encoder = encoders.Get().(*encoder)
		}
		v, last := o.encode(o.encoder)
		if len(v) > 0 {
			return v
		}
		encoders.Put(o.encoder)
		if o.encoder = nil; last {
			go o.ended(nil) // requests stays above 0, so nobody writes again
			return nil
		}
		if o.requests.CompareAndSwap(requests, 0) {
			return nil
		}
	}
}

// encode returns a write, and whether the last line has been encoded.
func (o *output) encode(e *encoder) (v net.Buffers, last bool) {
	size := uncopied
	if o.direct == nil {
		size = uncopiedTLS
	}
	e.reset()
	if e.messages(o.headers.Load(), size); len(e.buf) == 0 {
		last = o.take(e)
		e.messages(o.headers.Load(), size)
	}
	return e.finish(), last
}

// take encodes the lines that are due, and takes the messages before the next line.
func (o *output) take(e *encoder) (last bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	mark := uint64(math.MaxUint64)
	for len(o.lines) > 0 {
		l := o.lines[0]
		if len(e.buf) >= writeBytes || !o.client.Passed(l.mark) {
			mark = l.mark
			break
		}
		e.buf, o.lines = append(e.buf, l.text...), o.lines[1:]
		o.bytes -= len(l.text) + lineOverhead
		o.room.Broadcast()
	}
	clear(e.taken)
	e.taken, e.next = o.client.Take(e.taken[:0], mark), 0
	return o.closing && len(o.lines) == 0
}
