package rmrapp

import (
	"context"
	"fmt"
	"sync"
	"time"

	"floe/transport/rmr/proto"
)

// CallTimeout is how long a call waits for its response if its context has no deadline.
const CallTimeout = time.Second

// calls holds the calls that wait for a response.
type calls struct {
	mu      sync.Mutex
	made    uint64
	waiting map[[32]byte]call
}

type call struct {
	id     byte
	answer chan *Received
}

// firstCallID is the lowest call id in use. The library's plain call uses 1.
const firstCallID = 2

// begin gives a message a call id, and a transaction id if it has none.
func (k *calls) begin(m *proto.Message, name string) call {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.made++
	if m.XID == ([32]byte{}) {
		copy(m.XID[:], fmt.Sprintf("%d/%s", k.made, name))
	}
	c := call{byte(firstCallID + k.made%(256-firstCallID)), make(chan *Received, 1)}
	request := proto.NewCall(c.id)
	m.Flags, m.Data1 = m.Flags|request.Flags, request.Data1
	if k.waiting == nil {
		k.waiting = map[[32]byte]call{}
	}
	k.waiting[m.XID] = c
	return c
}

func (k *calls) end(xid [32]byte) {
	k.mu.Lock()
	defer k.mu.Unlock()
	delete(k.waiting, xid)
}

// match removes and returns the call whose transaction id and call id both equal those of m.
func (k *calls) match(m *proto.Message) (call, bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	c, ok := k.waiting[m.XID]
	if !ok || c.id != m.CallID() {
		return call{}, false
	}
	delete(k.waiting, m.XID)
	return c, true
}

// CallError is the error for a call without a response.
type CallError struct {
	Sent Sent  // the outcome of sending the request
	Err  error // the context's error or the send error
}

// Error implements error.
func (e *CallError) Error() string {
	if e.Sent.State != OK {
		return fmt.Sprintf("call not sent: %v: %v", e.Sent.State, e.Err)
	}
	return fmt.Sprintf("no answer to a call of %v: %v", e.Sent.To, e.Err)
}

// Unwrap returns the cause.
func (e *CallError) Unwrap() error { return e.Err }

// Call sends m like [App.Send] and waits for the response, until ctx is done or, if ctx has no deadline, for
// [CallTimeout]. It keeps a non-zero transaction id. The error is a *[CallError].
func (a *App) Call(ctx context.Context, m proto.Message) (*Received, error) {
	if _, hasDeadline := ctx.Deadline(); !hasDeadline {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, CallTimeout)
		defer cancel()
	}
	r := a.current()
	ctx, cancel := r.bind(ctx)
	defer cancel()
	c := a.calls.begin(&m, string(r.data.src))
	defer a.calls.end(m.XID)
	sent := r.send(ctx, &m)
	if sent.State != OK {
		return nil, &CallError{sent, sent.Err}
	}
	select {
	case answer := <-c.answer:
		return answer, nil
	case <-ctx.Done():
		return nil, &CallError{sent, ctx.Err()}
	}
}

// Reply responds to r at the endpoint in its source, or else on the connection on which r arrived.
func (a *App) Reply(ctx context.Context, r *Received, mtype int32, payload []byte) error {
	run := a.current()
	ctx, cancel := run.bind(ctx)
	defer cancel()
	return run.data.reply(ctx, r.conn, string(r.Src), r.Message.Reply(mtype, payload, nil, nil))
}
