// Package rmrapp simulates RMR applications for tests and benchmarks. An [App] behaves like an application that uses
// release 4.9.4 of the library: it requests a table, parses and acknowledges what it gets, and sends and receives
// messages. Start at [Start] and [Config].
//
// If input would crash, hang or mislead a real application, an App records a [Fault] and continues, so that a test can
// assert that there was none. It also records each table as an [Event].
//
// An App is cheap: two listeners, one goroutine per connection, and one more while it requests. A [Fleet] is many Apps.
package rmrapp

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"

	"floe/routing"
)

// App is one simulated application. It is safe for concurrent use, except for Restart and Close, which also interrupt
// calls in progress.
type App struct {
	cfg      Config
	running  gate // closed by Pause
	reading  gate // closed by StopReading
	answer   atomic.Int32
	lastConn atomic.Int64 // number of the latest connection
	queue    *queue
	calls    calls

	mu      sync.Mutex
	changes chan struct{}
	events  []*Event
	faults  []Fault
	stats   Stats
	starts  int
	live    *incarnation

	recording sync.Mutex // held while a table is applied but not yet in the history
}

// incarnation is one run of an App, from a start to the next restart.
type incarnation struct {
	app           *App
	number        int
	data, control *port
	ctx           context.Context // canceled when this run ends
	stop          context.CancelFunc
	wg            sync.WaitGroup

	ready        chan struct{} // closed once the names and the seed table are set
	gotTable     chan struct{} // closed by the first table message
	gotTableOnce sync.Once

	ctl    sync.Mutex // held while a control message is handled
	opener *conn      // the connection on which the open table started
	opened routing.Kind
	mute   atomic.Bool // an acknowledgement has failed, so no more are sent

	table  sync.RWMutex // guards reader
	reader routing.Reader

	sending  sync.Mutex
	counters map[*routing.Entry][]uint16
}

// Start starts an App, which listens and, if it has a route manager, requests a table. Close it after use.
func Start(cfg Config) (*App, error) {
	a := &App{cfg: cfg.withDefaults()}
	a.queue = newQueue(a.cfg.Queue)
	if err := a.start(); err != nil {
		return nil, err
	}
	return a, nil
}

func (a *App) start() error {
	r := &incarnation{
		app: a, number: a.starts + 1,
		gotTable: make(chan struct{}), ready: make(chan struct{}), counters: map[*routing.Entry][]uint16{},
	}
	r.ctx, r.stop = context.WithCancel(context.Background())
	r.data, r.control = newPort(r, r.onData), newPort(r, r.onControl)
	for _, p := range []struct {
		port *port
		addr *string
	}{{r.data, &a.cfg.Listen}, {r.control, &a.cfg.Control}} {
		listen := p.port.listen
		if r.number > 1 {
			listen = p.port.listenAgain
		}
		if err := listen(*p.addr); err != nil {
			r.end()
			return err
		}
		*p.addr = p.port.address // keep the same ports after a restart
	}
	r.identify()
	if err := r.reader.Seed(a.cfg.Seed); err != nil {
		r.end()
		return fmt.Errorf("seed table: %w", err)
	}
	a.mu.Lock()
	a.starts++
	a.live = r
	a.changedLocked()
	a.mu.Unlock()
	close(r.ready)
	if a.cfg.RouteManager != "" {
		r.wg.Go(func() { r.requestUntilTable() })
	}
	return nil
}

// identify sets the App's names in its ports and its table reader.
func (r *incarnation) identify() {
	for _, p := range []*port{r.data, r.control} {
		_, number, _ := net.SplitHostPort(p.address) // valid, because the port listens on it
		p.src = []byte(net.JoinHostPort(r.app.cfg.Name, number))
		p.srcIP = []byte(net.JoinHostPort(r.app.cfg.Address, number))
	}
	r.reader.Name, r.reader.Addresses = string(r.data.src), []string{string(r.data.srcIP)}
}

// bind returns a context that is done when ctx is done or the incarnation ends.
func (r *incarnation) bind(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	stop := context.AfterFunc(r.ctx, cancel)
	return ctx, func() { stop(); cancel() }
}

// end stops the incarnation's goroutines and waits for them.
func (r *incarnation) end() {
	r.stop()
	r.data.close()
	r.control.close()
	r.wg.Wait()
}

// Close stops the App as if its process were killed. Its history and faults remain readable. Close is idempotent.
func (a *App) Close() {
	if r := a.current(); r != nil {
		r.end()
	}
}

// Restart stops the App if it runs, and starts it on the same ports, where it requests a table again. Simulated
// misbehaviour such as Pause stays in effect.
func (a *App) Restart() error {
	a.Close()
	a.queue.clear()
	return a.start()
}

func (a *App) current() *incarnation {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.live
}

// ID returns the App's name for route managers: NAME:PORT of its data port.
func (a *App) ID() string { return string(a.current().data.src) }

// DataAddress is the HOST:PORT of the data port.
func (a *App) DataAddress() string { return a.current().data.address }

// ControlAddress is the HOST:PORT of the control port.
func (a *App) ControlAddress() string { return a.current().control.address }

// Connections returns the number of open connections on both ports.
func (a *App) Connections() int {
	r, n := a.current(), 0
	for _, p := range []*port{r.data, r.control} {
		p.each(func(*conn) { n++ })
	}
	return n
}

// Fleet is many Apps.
type Fleet []*App

// StartFleet starts n Apps with the configurations cfg(0) to cfg(n-1). If one fails, it closes the others.
func StartFleet(n int, cfg func(i int) Config) (Fleet, error) {
	f := make(Fleet, 0, n)
	for i := range n {
		a, err := Start(cfg(i))
		if err != nil {
			f.Close()
			return nil, fmt.Errorf("app %d: %w", i, err)
		}
		f = append(f, a)
	}
	return f, nil
}

// Close closes all Apps.
func (f Fleet) Close() {
	for _, a := range f {
		a.Close()
	}
}

// Wait calls [App.Wait] for each App in turn, and returns the first error.
func (f Fleet) Wait(ctx context.Context, what string, ok func(*App) bool) error {
	for _, a := range f {
		if err := a.Wait(ctx, what, ok); err != nil {
			return err
		}
	}
	return nil
}

// Faults returns the faults of all Apps as one error, nil if there are none.
func (f Fleet) Faults() error {
	var all []error
	for _, a := range f {
		for _, fault := range a.Faults() {
			all = append(all, fmt.Errorf("app %s: %v", a.ID(), fault))
		}
	}
	return errors.Join(all...)
}
