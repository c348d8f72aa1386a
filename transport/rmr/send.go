package rmr

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"os"

	"floe/transport/rmr/proto"
)

// callID is the call id of all calls, which are told apart by their transaction ids. The library's plain call uses 1.
const callID = 2

// Send sends m to an endpoint, HOST:PORT. It sets the source and clears the call flag and call id. It returns once the
// kernel has accepted the message, which does not guarantee delivery. If an existing connection is broken, Send dials
// once more. The error is an *[Unreachable], a *proto.SizeError, a *proto.TextError or [ErrClosed].
func (a *App) Send(ctx context.Context, to string, m proto.Message) error {
	m.ClearCall()
	return a.send(ctx, to, m)
}

func (a *App) send(ctx context.Context, to string, m proto.Message) error {
	for firstTry := true; ; firstTry = false {
		c, reused, err := a.connTo(ctx, to)
		if err != nil {
			return err
		}
		err = a.write(ctx, c, m)
		var broken *Unreachable
		if !errors.As(err, &broken) || !reused || !firstTry || ctx.Err() != nil || errors.Is(err, os.ErrDeadlineExceeded) {
			return err // no retry after a timeout: the peer would not read a new connection either
		}
	}
}

// Call sends m and waits for the response on any connection, until ctx is done or, if ctx has no deadline, for
// [CallTimeout]. It replaces the transaction id and data 1 of m. It returns the errors of [App.Send], or a *[NoAnswer].
func (a *App) Call(ctx context.Context, to string, m proto.Message) (*Received, error) {
	if _, hasDeadline := ctx.Deadline(); !hasDeadline {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, CallTimeout)
		defer cancel()
	}
	call := proto.NewCall(callID)
	m.Flags |= call.Flags
	m.Data1 = call.Data1
	m.XID = newXID()
	answer := a.registerCall(m.XID)
	defer a.unregisterCall(m.XID)
	if err := a.send(ctx, to, m); err != nil {
		return nil, err
	}
	select {
	case r := <-answer:
		return r, nil
	case <-a.closed:
		return nil, ErrClosed
	case <-ctx.Done():
		return nil, &NoAnswer{to, ctx.Err()}
	}
}

// newXID returns a random transaction id. It is NUL-terminated text, because some applications print it.
func newXID() (xid [32]byte) {
	var random [15]byte
	_, _ = rand.Read(random[:]) // never fails
	hex.Encode(xid[:], random[:])
	return xid
}

func (a *App) registerCall(xid [32]byte) <-chan *Received {
	answer := make(chan *Received, 1)
	a.mu.Lock()
	defer a.mu.Unlock()
	a.calls[xid] = answer
	return answer
}

func (a *App) unregisterCall(xid [32]byte) {
	a.mu.Lock()
	defer a.mu.Unlock()
	delete(a.calls, xid)
}

// Reply responds to r. Like the library, it tries the endpoint in r.Src, then the connection on which r arrived, and
// then the endpoint in r.SrcIP.
func (a *App) Reply(ctx context.Context, r *Received, mtype int32, payload []byte) error {
	m := r.Message.Reply(mtype, payload, nil, nil)
	src, srcIP := string(r.Src), string(r.SrcIP)
	var failed []error
	for _, try := range []func() error{
		func() error { return a.sendIfNamed(ctx, src, m) },
		func() error { return a.write(ctx, r.conn, m) },
		func() error { return a.sendIfNamed(ctx, srcIP, m) },
	} {
		err := try()
		var unreachable *Unreachable
		if !errors.As(err, &unreachable) {
			return err // success, or an error that another path would not avoid
		}
		failed = append(failed, err)
		if ctx.Err() != nil {
			break
		}
	}
	return fmt.Errorf("reply not sent: %w", errors.Join(failed...))
}

var errNoSource = errors.New("the message has no source")

func (a *App) sendIfNamed(ctx context.Context, endpoint string, m proto.Message) error {
	if endpoint == "" {
		return &Unreachable{"of the sender", errNoSource}
	}
	return a.send(ctx, endpoint, m)
}

// ErrClosed is returned by a closed App.
var ErrClosed = errors.New("RMR application closed")

// Unreachable is the error for a message that could not be sent to an endpoint.
type Unreachable struct {
	Endpoint string
	Err      error
}

// Error implements error.
func (e *Unreachable) Error() string {
	return fmt.Sprintf("cannot reach RMR endpoint %s: %v", e.Endpoint, e.Err)
}

// Unwrap returns the cause.
func (e *Unreachable) Unwrap() error { return e.Err }

// NoAnswer is the error for a call that was sent but got no response in time.
type NoAnswer struct {
	// Endpoint is the called endpoint, and Err the context's error.
	Endpoint string
	Err      error
}

// Error implements error.
func (e *NoAnswer) Error() string {
	why := "it was cancelled"
	if errors.Is(e.Err, context.DeadlineExceeded) {
		why = "timed out; it may be down, drop such messages, or not reply to them"
	}
	return fmt.Sprintf("no answer from RMR endpoint %s: %s", e.Endpoint, why)
}

// Unwrap returns the context's error.
func (e *NoAnswer) Unwrap() error { return e.Err }
