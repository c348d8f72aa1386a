package console

import (
	"fmt"
	"io"
	"strings"
	"sync"
	"time"
)

const (
	// RedrawInterval is the time between redraws, and before the first one.
	RedrawInterval = 500 * time.Millisecond
	// meterWidth is the width of the bar, in characters.
	meterWidth = 30
)

// Meter shows the progress of a slow command on a terminal. A nil meter shows nothing. It is safe for concurrent use.
type Meter struct {
	terminal io.Writer
	begun    time.Time
	ended    chan struct{}
	stopped  sync.WaitGroup

	mu sync.Mutex
	progress
	drawn bool
}

// progress counts the bytes sent to or received from a node. If the total is unknown, it is 0 or less.
type progress struct {
	moved, total int64
	downloading  bool
}

// StartMeter starts a meter on out. It returns nil unless out is a terminal.
func StartMeter(out io.Writer) *Meter {
	if !WritesToTerminal(out) {
		return nil
	}
	m := &Meter{terminal: out, begun: time.Now(), ended: make(chan struct{})}
	m.stopped.Go(func() { m.run(RedrawInterval) })
	return m
}

// run redraws the meter until it is stopped.
func (m *Meter) run(pause time.Duration) {
	tick := time.NewTicker(pause)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			m.draw()
		case <-m.ended:
			return
		}
	}
}

// Stop stops the meter and erases its line, so that later output starts on a clean line.
func (m *Meter) Stop() {
	if m == nil {
		return
	}
	m.mu.Lock()
	select {
	case <-m.ended:
	default:
		close(m.ended)
	}
	m.mu.Unlock()
	m.stopped.Wait()
	if m.drawn {
		m.drawn = false
		fmt.Fprint(m.terminal, "\r\x1b[K")
	}
}

func (m *Meter) draw() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.drawn = true
	Fprintf(m.terminal, "\r\x1b[K%s\r", m.progress.text(time.Since(m.begun)))
}

// text returns the meter's line: a bar during a transfer of known size, a byte count if the size is unknown, and the
// elapsed time while the command waits for the node.
func (p progress) text(since time.Duration) string {
	waited := since.Round(time.Second).String()
	switch {
	case p.moved < p.total:
		full := int(p.moved * meterWidth / p.total)
		return fmt.Sprintf("[%s%s] %d %%, %s of %s", strings.Repeat("#", full), strings.Repeat(".", meterWidth-full),
			p.moved*100/p.total, SizeText(p.moved), SizeText(p.total))
	case p.moved == 0:
		return "waiting for the node, " + waited
	case p.downloading:
		return fmt.Sprintf("%s received, %s", SizeText(p.moved), waited)
	}
	return fmt.Sprintf("%s sent; the cluster is working on it, %s", SizeText(p.moved), waited)
}

// Sending tracks the upload of a request body. Each attempt at another node calls it again, which resets the count.
func (m *Meter) Sending(body io.Reader, size int64) io.Reader {
	return m.watch(body, progress{total: size})
}

// Receiving tracks the download of a response body. size is negative if it is unknown.
func (m *Meter) Receiving(body io.Reader, size int64) io.Reader {
	return m.watch(body, progress{total: size, downloading: true})
}

func (m *Meter) watch(body io.Reader, from progress) io.Reader {
	m.mu.Lock()
	m.progress = from
	m.mu.Unlock()
	return io.TeeReader(body, CountingWriter(func(n int) {
		m.mu.Lock()
		m.moved += int64(n)
		m.mu.Unlock()
	}))
}

// CountingWriter reports the length of each write and discards the data.
type CountingWriter func(n int)

// Write implements io.Writer.
func (c CountingWriter) Write(b []byte) (int, error) {
	c(len(b))
	return len(b), nil
}
