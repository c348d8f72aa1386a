package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"floe/transport/rmr/proto"
)

const (
	// writeSize is how many bytes the sender writes at once, and readSize how many a sink reads.
	writeSize, readSize = 64 << 10, 256 << 10
	// distinctMEIDs is the number of different MEIDs in the messages of a run that routes by MEID.
	distinctMEIDs = 20_000
	// quietArrival is how long to wait after the latest message before a run counts as finished.
	quietArrival = 500 * time.Millisecond
)

// forward sends messages of one size through floe on one connection. floe distributes them to the receivers round-robin
// or by MEID.
type forward struct {
	size, receivers int
	byMEID          bool // route by a map of mapSize MEIDs
	flood           bool // send at full speed, even if floe's queues overflow
	seconds         float64
}

func (w forward) run(ctx context.Context, b *bench, _ system) (s sample, err error) {
	f, err := b.launchRMR(ctx, 1)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, f.discard()) }()
	to, err := newSinks(w.receivers)
	if err != nil {
		return nil, err
	}
	defer to.close()
	if err := f.servers[0].load(ctx, w.table(to.names)); err != nil {
		return nil, err
	}
	frames, err := w.frames()
	if err != nil {
		return nil, err
	}
	return w.send(ctx, f, to, frames)
}

func (w forward) table(receivers []string) string {
	if w.byMEID {
		text, _ := mapText(mapSize, receivers)
		return text
	}
	return tableTo(receivers...)
}

// frames encodes the messages that the sender writes in a loop.
func (w forward) frames() (frames, error) {
	m := proto.Message{Type: mtype, SubID: proto.NoSubID, Payload: make([]byte, w.size)}
	m.Src, m.SrcIP = []byte("sender:4560"), []byte("127.0.0.1:4560")
	one, err := proto.Append(nil, &m)
	if !w.byMEID || err != nil {
		return frames{bytes.Repeat(one, max(1, writeSize/len(one))), len(one)}, err
	}
	var all []byte
	for i := range distinctMEIDs {
		m.MEID = []byte(meidOf(i * 37 % mapSize))
		if all, err = proto.Append(all, &m); err != nil {
			return frames{}, err
		}
	}
	return frames{all, len(all) / distinctMEIDs}, nil
}

// frames holds concatenated RMR messages that all have the same length.
type frames struct {
	all    []byte
	length int
}

// window returns how many messages may be in flight without overflowing floe's queues.
func (f frames) window() int64 { return int64(min(8000, 12<<20/f.length)) }

// send sends for w.seconds, waits for the messages still in flight, and returns the run's sample.
func (w forward) send(ctx context.Context, f *fleet, to *sinks, out frames) (sample, error) {
	nc, err := (&net.Dialer{}).DialContext(ctx, "tcp", f.servers[0].rmr)
	if err != nil {
		return nil, err
	}
	defer nc.Close()
	defer context.AfterFunc(ctx, func() { nc.Close() })()
	before, err := f.cpu()
	if err != nil {
		return nil, err
	}
	start := time.Now()
	sent, err := w.pump(ctx, nc, to, out)
	if err != nil {
		return nil, err
	}
	last, err := to.settle(ctx, sent*int64(out.length))
	if err != nil {
		return nil, err
	}
	after, err := f.cpu()
	if err != nil {
		return nil, err
	}
	return messageSample(sent, to.bytes.Load()/int64(out.length), last.Sub(start), after-before), nil
}

// pump writes messages for w.seconds and returns how many it wrote.
func (w forward) pump(ctx context.Context, nc net.Conn, to *sinks, out frames) (int64, error) {
	total, per := len(out.all)/out.length, max(1, writeSize/out.length)
	end := time.Now().Add(secondsToDuration(w.seconds))
	var sent int64
	for at := 0; time.Now().Before(end); {
		n := min(per, total-at)
		if _, err := nc.Write(out.all[at*out.length : (at+n)*out.length]); err != nil {
			return sent, err
		}
		sent, at = sent+int64(n), (at+n)%total
		for !w.flood && to.bytes.Load() < (sent-out.window())*int64(out.length) {
			if time.Since(end) > drainLimit || ctx.Err() != nil {
				return sent, fmt.Errorf("only %d of %d bytes arrived", to.bytes.Load(), sent*int64(out.length))
			}
			time.Sleep(50 * time.Microsecond)
		}
	}
	return sent, nil
}

func messageSample(sent, arrived int64, span, cpu time.Duration) sample {
	s := arrivals(sent, arrived, span)
	if arrived > 0 {
		s[cpuMessage] = cpu.Seconds() * 1e6 / float64(arrived)
		s[cores] = cpu.Seconds() / span.Seconds()
	}
	return s
}

func arrivals(sent, arrived int64, span time.Duration) sample {
	return sample{loss: 100 * float64(sent-arrived) / float64(max(sent, 1)), messages: float64(arrived) / span.Seconds()}
}

// sinks are TCP servers that stand in for RMR applications. They count and discard the bytes that they receive.
type sinks struct {
	names     []string
	listeners []net.Listener
	bytes     atomic.Int64
	wg        sync.WaitGroup
}

func newSinks(n int) (*sinks, error) {
	s := &sinks{}
	for range n {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			s.close()
			return nil, err
		}
		s.listeners, s.names = append(s.listeners, l), append(s.names, l.Addr().String())
		s.wg.Go(func() { s.accept(l) })
	}
	return s, nil
}

// accept accepts connections until the listener is closed, and reads each until its peer closes it.
func (s *sinks) accept(l net.Listener) {
	for {
		nc, err := l.Accept()
		if err != nil {
			return
		}
		s.wg.Go(func() {
			defer nc.Close()
			buf := make([]byte, readSize)
			for {
				n, err := nc.Read(buf)
				s.bytes.Add(int64(n))
				if err != nil {
					return
				}
			}
		})
	}
}

// settle waits until all bytes have arrived, or none has for quietArrival. It returns the time of the last arrival.
func (s *sinks) settle(ctx context.Context, all int64) (time.Time, error) {
	got, since := s.bytes.Load(), time.Now()
	for got < all && time.Since(since) < quietArrival {
		if err := sleep(ctx, time.Millisecond); err != nil {
			return since, err
		}
		if now := s.bytes.Load(); now != got {
			got, since = now, time.Now()
		}
	}
	return since, nil
}

// close closes the listeners. Accepted connections stay open until their peer closes them.
func (s *sinks) close() {
	for _, l := range s.listeners {
		l.Close()
	}
}
