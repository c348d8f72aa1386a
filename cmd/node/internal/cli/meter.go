package cli

import (
	"fmt"
	"io"
	"strings"
	"sync"
	"time"
)

const (
	// meterPause is how often a meter is drawn, and after how long first.
	meterPause = 500 * time.Millisecond
	// meterWidth is how wide its bar is, in characters.
	meterWidth = 30
)

// meter shows on a terminal how far a long command is. A nil one shows
// nothing. It is safe for concurrent use.
type meter struct {
	terminal io.Writer
	begun    time.Time
	ended    chan struct{}
	stopped  sync.WaitGroup

	mu sync.Mutex
	progress
	drawn bool
}

// progress is how many bytes of how many went to a node, or came from it. A
// total below 1 is not known.
type progress struct {
	moved, total int64
	coming       bool
}

// startMeter starts one where stderr is a terminal.
func (s *session) startMeter() {
	if !showsTerminal(s.err) {
		return
	}
	m := &meter{terminal: s.err, begun: time.Now(), ended: make(chan struct{})}
	m.stopped.Go(func() { m.run(meterPause) })
	s.meter = m
}

// run draws it anew again and again, until it is stopped.
func (m *meter) run(pause time.Duration) {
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

// stop wipes it. What is printed next stands on a line of its own.
func (m *meter) stop() {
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

func (m *meter) draw() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.drawn = true
	fprintf(m.terminal, "\r\x1b[K%s\r", m.progress.text(time.Since(m.begun)))
}

// text is what a meter shows: a bar while bytes go out or come, how many came
// where it is not known how many will, and for how long there is nothing but
// to wait.
func (p progress) text(since time.Duration) string {
	waited := since.Round(time.Second).String()
	switch {
	case p.moved < p.total:
		full := int(p.moved * meterWidth / p.total)
		return fmt.Sprintf("[%s%s] %d %%, %s of %s", strings.Repeat("#", full), strings.Repeat(".", meterWidth-full), p.moved*100/p.total, sizeText(p.moved), sizeText(p.total))
	case p.moved == 0:
		return "waiting for the node, " + waited
	case p.coming:
		return fmt.Sprintf("%s came, %s", sizeText(p.moved), waited)
	}
	return fmt.Sprintf("%s sent; the cluster is applying it, %s", sizeText(p.moved), waited)
}

// sending counts what goes out of a body of so many bytes. It is called anew
// for each node that is tried.
func (m *meter) sending(body io.Reader, size int64) io.Reader {
	return m.watch(body, progress{total: size})
}

// receiving counts what comes of a body of so many bytes, or of nobody knows
// how many.
func (m *meter) receiving(body io.Reader, size int64) io.Reader {
	return m.watch(body, progress{total: size, coming: true})
}

func (m *meter) watch(body io.Reader, from progress) io.Reader {
	m.mu.Lock()
	m.progress = from
	m.mu.Unlock()
	return io.TeeReader(body, counted(func(n int) {
		m.mu.Lock()
		m.moved += int64(n)
		m.mu.Unlock()
	}))
}

// counted is a writer that only counts.
type counted func(n int)

// Write counts.
func (c counted) Write(b []byte) (int, error) {
	c(len(b))
	return len(b), nil
}
