package latest

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"floe/cluster/wake"
	"floe/fsm"
)

const (
	// helloTimeout limits the opening of a stream. The time in a later hello would be too old to take over.
	helloTimeout = 4 * time.Second
	// departureTime is how long a stream from a former member is read. That node accepts events until its clients have moved.
	departureTime = 10 * time.Second
)

var errLateHello = errors.New("the node has responded too late")

// Stream is a stream of frames between two nodes. *wire.Stream implements it and documents the methods.
type Stream interface {
	ReadFrame() ([]byte, error)
	WriteFrame(parts ...[]byte) error
	Flush() error
	Abort()
	OnStall(notify func(silentSince time.Time))
}

// peer is another member, from which this node keeps a stream.
type peer struct {
	depart context.CancelFunc
	inlet  atomic.Pointer[inlet] // nil while there is no stream
	// unreachable is set once a stream could not be opened, or has broken.
	unreachable atomic.Bool
}

// peersOf returns the members from which this node needs a stream.
func (e *Exchange) peersOf(v *fsm.View) (ids []string) {
	for _, s := range v.Servers {
		if len(v.LatestPeriods) > 0 && s.ID != e.config.Cluster.ID() {
			ids = append(ids, s.ID)
		}
	}
	return ids
}

func (e *Exchange) followMembers(ctx context.Context, v *fsm.View, streams *sync.WaitGroup) {
	e.mu.Lock()
	defer e.mu.Unlock()
	wanted := e.peersOf(v)
	for id, p := range e.peers {
		if !slices.Contains(wanted, id) {
			p.depart()
			delete(e.peers, id)
		}
	}

	for _, id := range wanted {
		if e.peers[id] == nil {
			member, depart := context.WithCancel(ctx)
			p := &peer{depart: depart}
			e.peers[id] = p
			streams.Go(func() { e.keepStream(ctx, member, id, p) })
		}
	}
}

func (e *Exchange) hasHeardAll() bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return !slices.ContainsFunc(e.peersOf(e.config.Cluster.View()), func(id string) bool {
		p := e.peers[id]
		if p == nil {
			return true
		}
		if i := p.inlet.Load(); i != nil {
			return !i.isComplete()
		}
		return !p.unreachable.Load()
	})
}

// keepStream reads from a node until member is done, and then its last stream for departureTime.
func (e *Exchange) keepStream(ctx, member context.Context, id string, p *peer) {
	ctx, cancel := context.WithCancel(ctx)
	var departure sync.WaitGroup
	defer departure.Wait()
	defer cancel()
	departure.Go(func() {
		wake.On(ctx, member.Done())
		wake.After(ctx, departureTime)
		cancel()
	})

	backoff := wake.Backoff{Min: 10 * time.Millisecond, Max: time.Second}
	for member.Err() == nil {
		began, greeted := time.Now(), e.greeted.Next()
		err := e.receive(ctx, id, p)
		e.config.Log.Debug("stream of latest values ended", "node", id, "error", err)

		p.unreachable.Store(!errors.Is(err, errOtherEra) && !errors.Is(err, errEnded))
		e.store.progress.Fire()
		if time.Since(began) > backoff.Max {
			backoff.Reset()
		}
		wake.After(member, backoff.Min)
		wake.After(member, backoff.Next(), greeted)
	}
}

// receive opens a stream to a node, and reads it until it fails.
func (e *Exchange) receive(ctx context.Context, id string, p *peer) error {
	began := time.Now()
	opening, cancel := context.WithTimeout(ctx, helloTimeout)
	stream, err := e.config.Open(opening, id)
	cancel()
	if err != nil {
		return err
	}
	defer watch(ctx, stream)()

	first, err := stream.ReadFrame()
	if err != nil {
		return err
	}
	if time.Since(began) > helloTimeout {
		return errLateHello
	}
	i, err := e.store.addInlet(id, first)
	if err != nil {
		return err
	}

	defer i.close()
	p.inlet.Store(i)
	defer p.inlet.Store(nil)
	return pump(ctx, stream, i, i.ready)
}

// Serve gives this node's values to the node that has opened a stream, until that fails or ctx is done.
func (e *Exchange) Serve(ctx context.Context, stream Stream) error {
	defer watch(ctx, stream)()
	o, first := e.store.addOutlet()
	defer o.close()
	e.greeted.Fire()

	if err := errors.Join(stream.WriteFrame(first), stream.Flush()); err != nil {
		return err
	}
	return pump(ctx, stream, o, o.ready)
}

// watch aborts a stream when it is silent or ctx is done, and at the call of end. Nothing is lost, because the next stream begins
// with a survey.
func watch(ctx context.Context, stream Stream) (end func()) {
	stream.OnStall(func(time.Time) { stream.Abort() })
	stop := context.AfterFunc(ctx, stream.Abort)
	return func() {
		stop()
		stream.Abort()
	}
}

// streamEnd is an inlet or an outlet.
type streamEnd interface {
	handle(frame []byte) error
	next(dst []byte) ([]byte, error)
}

// pump passes frames between a stream and its end, and returns the first error.
func pump(ctx context.Context, stream Stream, end streamEnd, ready wake.Signal) error {
	ctx, fail := context.WithCancelCause(ctx)
	var writer sync.WaitGroup
	writer.Go(func() {
		fail(writeFrames(ctx, stream, end, ready))
		stream.Abort()
	})

	for ctx.Err() == nil {
		frame, err := stream.ReadFrame()
		if err == nil {
			err = end.handle(frame)
		}
		if err != nil {
			fail(err)
		}
	}
	stream.Abort()
	writer.Wait()
	fail(nil)
	return context.Cause(ctx)
}

func writeFrames(ctx context.Context, stream Stream, end streamEnd, ready wake.Signal) (err error) {
	var frame []byte
	for {
		frame, err = end.next(frame[:0])
		if err != nil {
			return err
		}

		if len(frame) > 0 {
			err = errors.Join(stream.WriteFrame(frame), stream.Flush())
		} else if !wake.On(ctx, ready) {
			err = ctx.Err()
		}
		if err != nil {
			return err
		}
		if cap(frame) > 2*frameBytes {
			frame = nil
		}
	}
}
