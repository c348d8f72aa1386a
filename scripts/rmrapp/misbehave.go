package rmrapp

import (
	"context"
	"sync"
	"time"
)

// Pause suspends the App like SIGSTOP, or resumes it. The kernel still accepts connections and data for a paused App.
func (a *App) Pause(on bool) { a.setGate(&a.running, on) }

// StopReading stops or resumes reading on all connections. The App still requests and sends.
func (a *App) StopReading(on bool) { a.setGate(&a.reading, on) }

func (a *App) setGate(g *gate, on bool) {
	r := a.current()
	if !on {
		r.control.startTurns()
		g.setClosed(false)
		return
	}
	g.setClosed(true)
	for _, p := range []*port{r.data, r.control} {
		p.each(func(c *conn) { _ = c.nc.SetReadDeadline(time.Unix(1, 0)) }) // interrupt blocked reads
	}
}

// RefuseControl closes or reopens the listener of the control port.
func (a *App) RefuseControl(on bool) error { return refuse(a.current().control, on) }

// RefuseData is [App.RefuseControl] for the data port.
func (a *App) RefuseData(on bool) error { return refuse(a.current().data, on) }

func refuse(p *port, on bool) error {
	if on {
		p.refuse()
		return nil
	}
	if p.listening() {
		return nil
	}
	return p.listenAgain(p.address)
}

// DropConnections closes all connections, as a middlebox might. The App does not request a table again.
func (a *App) DropConnections() {
	r := a.current()
	for _, p := range []*port{r.data, r.control} {
		p.each(func(c *conn) {
			c.dropped.Store(true)
			_ = c.nc.Close()
		})
	}
}

// gate blocks goroutines while it is closed. The zero value is open.
type gate struct {
	mu     sync.Mutex
	opened chan struct{} // nil while the gate is open
}

func (g *gate) setClosed(closed bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	switch {
	case closed && g.opened == nil:
		g.opened = make(chan struct{})
	case !closed && g.opened != nil:
		close(g.opened)
		g.opened = nil
	}
}

// pass blocks until the gate is open or ctx is done, and returns ctx.Err().
func (g *gate) pass(ctx context.Context) error {
	for {
		g.mu.Lock()
		opened := g.opened
		g.mu.Unlock()
		if opened == nil {
			return ctx.Err()
		}
		select {
		case <-opened:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}
