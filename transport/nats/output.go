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
	"floe/transport/typed"
)

const (
	// directWrites limits the consecutive writes that a publisher's goroutine makes for one subscriber.
	directWrites = 16
	// Once maxLineBytes of PONG, +OK and -ERR lines are queued, the server stops reading from the client. Each line
	// counts as its length plus lineOverhead.
	maxLineBytes = 1 << 20
	lineOverhead = 32
)

// output writes a client's queued messages and the server's protocol lines. A goroutine that has data to send becomes
// the writer, unless another one already is. A separate goroutine is started only if the socket would block.
type output struct {
	nc       net.Conn
	direct   pusher   // nil if non-blocking writes are impossible
	uncopied int      // the size from which payloads are written in place
	framing  *framing // nil unless the client uses WebSocket
	client   *native.Client
	timeout  time.Duration
	headers  atomic.Bool
	// converts is set once the client has subscribed to JSON. No publisher's goroutine becomes the writer then.
	converts atomic.Bool
	// ended is called once, after the last line or an error.
	ended func(error)

	requests atomic.Int64 // pending write requests; the goroutine that raises it from 0 becomes the writer
	// Used only by the writer.
	encoder *encoder
	toJSON  typed.Session

	mu    sync.Mutex
	lines []line
	// held holds the lines that are not due yet: the first one waits for releaseLine, and the others follow it.
	held     []heldLine
	releases int // calls of releaseLine that preceded their addHeld
	bytes    int
	closing  bool      // no more lines are accepted
	space    sync.Cond // signaled when bytes decreases or closing is set
}

// pusher is a connection that can write without blocking. Push returns how many bytes of v it wrote, and may modify v.
type pusher interface {
	Push(v net.Buffers) (int, error)
}

// line is a protocol line. It is sent after all messages that precede the queue position mark.
type line struct {
	text string
	mark uint64
}

type heldLine struct {
	text  string
	waits bool // the line needs its own call of releaseLine
}

// add queues a line behind the queued messages and lines, and reports whether more fit.
func (o *output) add(text string, last bool) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.append(heldLine{text: text})
	if last {
		o.closing = true
		o.space.Broadcast()
	}
	return o.bytes < maxLineBytes
}

// addHeld is like add, but the line and those after it are queued only by a call of releaseLine, which may come first.
// Messages are not held back.
func (o *output) addHeld(text string) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.append(heldLine{text: text, waits: true})
	o.queueReleased()
	return o.bytes < maxLineBytes
}

// append adds a line, unless the last one was already added. o.mu must be held.
func (o *output) append(l heldLine) {
	if o.closing {
		return
	}
	if l.waits || len(o.held) > 0 {
		o.held = append(o.held, l)
	} else {
		o.lines = append(o.lines, line{l.text, o.client.Mark()})
	}
	o.bytes += len(l.text) + lineOverhead
}

// releaseLine releases the oldest line of addHeld.
func (o *output) releaseLine() {
	o.mu.Lock()
	o.releases++
	o.queueReleased()
	o.mu.Unlock()
	o.Wake()
}

// queueReleased queues the held lines that are due. o.mu must be held.
func (o *output) queueReleased() {
	for ; len(o.held) > 0 && (o.releases > 0 || !o.held[0].waits); o.held = o.held[1:] {
		if o.held[0].waits {
			o.releases--
		}
		o.lines = append(o.lines, line{o.held[0].text, o.client.Mark()})
	}
}

func (o *output) awaitSpace() {
	o.mu.Lock()
	defer o.mu.Unlock()
	for o.bytes >= maxLineBytes && !o.closing {
		o.space.Wait()
	}
}

// addUrgent sends a line ahead of the queued messages.
func (o *output) addUrgent(text string) {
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
	for i := 0; o.direct != nil && len(rest) == 0 && i < directWrites && !o.converts.Load() && !o.client.HasMoreValues(); i++ {
		if rest = o.next(); rest == nil {
			return
		}
		rest = o.push(rest)
	}
	go o.drain(rest)
}

// push writes v without blocking and returns the unwritten rest. It ignores errors, which write will hit again.
func (o *output) push(v net.Buffers) net.Buffers {
	e := o.encoder
	e.scratch = append(e.scratch[:0], v...)
	n, _ := o.direct.Push(e.scratch)
	clear(e.scratch)
	return socket.Rest(v, n)
}

// drain writes v and everything queued after it, blocking on the socket as needed.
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

// write writes v. It fails if the client accepts no bytes within the timeout.
func (o *output) write(v net.Buffers) error {
	defer o.nc.SetWriteDeadline(time.Time{})
	for {
		_ = o.nc.SetWriteDeadline(time.Now().Add(o.timeout)) // on a closed connection the write fails too
		if n, err := socket.WriteBuffers(o.nc, &v); n == 0 || !errors.Is(err, os.ErrDeadlineExceeded) {
			return err
		}
	}
}

// next returns the buffers of the next write. If it returns nil, the caller is no longer the writer.
func (o *output) next() net.Buffers {
	for {
		requests := o.requests.Load()
		if o.encoder == nil {
			o.encoder = encoders.Get().(*encoder)
		}
		var v net.Buffers
		var last bool
		if o.framing == nil {
			v, last = o.encode(o.encoder)
		} else {
			v, last = o.encodeFrames()
		}
		if len(v) > 0 {
			return v
		}
		encoders.Put(o.encoder)
		o.encoder = nil
		if last {
			go o.ended(nil) // requests stays above 0, so no goroutine becomes the writer again
			return nil
		}
		if o.requests.CompareAndSwap(requests, 0) {
			return nil
		}
	}
}

// encode returns the buffers of one write, and whether the last line has been encoded.
func (o *output) encode(e *encoder) (v net.Buffers, last bool) {
	e.reset()
	e.messages(o)
	for len(e.buf) == 0 { // a worker's events that cannot be converted add nothing
		last = o.take(e)
		if len(e.taken) == 0 {
			break
		}
		e.messages(o)
	}
	return e.finish(), last
}

// take encodes the lines that are due, and dequeues the messages that precede the next line.
func (o *output) take(e *encoder) (last bool) {
	defer o.client.YieldToPublishers()()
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
		o.space.Broadcast()
	}
	clear(e.taken)
	e.taken, e.next = o.client.Take(e.taken[:0], mark), 0
	return o.closing && len(o.lines)+len(o.held) == 0
}
