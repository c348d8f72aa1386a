// Package rpc carries calls between nodes: the request header, the labels that tie a connection to one node, error
// codes, and JSON helpers. Start reading at [Endpoint].
package rpc

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"floe/cluster/internal/lifecycle"
	"floe/fsm"
)

// Handler serves a call from another node. The from parameter is the caller's node id.
type Handler = func(ctx context.Context, from string, body []byte) ([]byte, error)

// Endpoint serves the methods of one node and calls those of others. Set the exported fields before the first use.
type Endpoint struct {
	ID    string
	Log   hclog.Logger
	Life  *lifecycle.Machine
	State *fsm.State
	// Member returns this node's address in Raft's configuration, which includes its incarnation.
	Member func() raft.ServerAddress
	// Admit returns an error unless a node of this cluster may call a method. nil admits all.
	Admit     func(node, method string) error
	Transport interface {
		Call(ctx context.Context, address, method string, body []byte) ([]byte, error)
	}
	Book interface {
		Pick(id string) (address string, ok bool)
		Failed(address string)
	}

	methods sync.Map // from name to method
	// impostors counts the calls whose claimed id contradicts the caller's certificate.
	impostors      atomic.Uint64
	impostorLogged atomic.Int64 // Unix nanoseconds
}

type method struct {
	handler Handler
	open    bool // also serves nodes that are in another cluster, or in none
}

// Handle registers a method for the nodes of this cluster.
func (e *Endpoint) Handle(name string, h Handler) { e.methods.Store(name, method{h, false}) }

// HandleOpen registers a method for any node.
func (e *Endpoint) HandleOpen(name string, h Handler) { e.methods.Store(name, method{h, true}) }

func (e *Endpoint) lookup(name string) (method, error) {
	if m, ok := e.methods.Load(name); ok {
		return m.(method), nil
	}
	return method{}, Refuse(CodeUnknownMethod, "no method %s", name)
}

// Call calls a method of the node with that id, which may be this node. If ctx has an authority (see
// fsm.WithAuthority), that node refuses the call if it knows of a later change of that client's access. Open methods ignore it.
func (e *Endpoint) Call(ctx context.Context, id, name string, body []byte) ([]byte, error) {
	view := e.State.View()
	authority := authority{view.AuthorityIn(ctx), view.AuthorIn(ctx)}
	if id == e.ID {
		m, err := e.lookup(name)
		if err != nil {
			return nil, err
		}
		if err := e.checkAuthority(m, authority); err != nil {
			return nil, err
		}
		return m.handler(fsm.WithAuthority(ctx, 0), e.ID, body)
	}
	address, ok := e.Book.Pick(id)
	if !ok {
		return nil, &notSentError{fmt.Errorf("node %s: no address known", id)}
	}
	reply, err := e.send(ctx, e.label(id), authority, address, name, body)
	if CodeOf(err) == codeOtherNode { // the intended node has not seen the call
		err = &notSentError{errors.New(err.Error())}
		e.Redial(address) // the open connection may come from a stale DNS record
	}
	if NotSent(err) {
		e.Book.Failed(address)
	}
	return reply, err
}

// Redial makes the next call to address open a new connection, if the transport keeps connections.
func (e *Endpoint) Redial(address string) {
	if pool, ok := e.Transport.(interface{ Redial(address string) }); ok {
		pool.Redial(address)
	}
}

// CallAddress calls a method of whichever node listens at a host:port.
func (e *Endpoint) CallAddress(ctx context.Context, address, name string, body []byte) ([]byte, error) {
	return e.send(ctx, nil, authority{}, address, name, body)
}

func (e *Endpoint) send(ctx context.Context, label []byte, by authority, address, name string, body []byte) ([]byte, error) {
	request := slices.Concat(label, by.encode(), encodeHeader(e.ID, e.Life.Cluster()), body)
	reply, err := e.Transport.Call(ctx, address, name, request)
	if err != nil {
		return nil, decodeRefusal(err)
	}
	return reply, nil
}

// Serve checks and dispatches a call from the network.
func (e *Endpoint) Serve(ctx context.Context, from net.Addr, name string, request []byte) ([]byte, error) {
	request, err := e.stripLabel(request)
	if err != nil {
		return nil, err
	}
	authority, request := cutAuthority(request)
	node, cluster, body, err := decodeHeader(request)
	if err != nil {
		return nil, Refuse(CodeInvalid, "%s: %v", name, err)
	}
	if err := e.checkCertificate(from, node, name); err != nil {
		return nil, err
	}
	m, err := e.lookup(name)
	if err != nil {
		return nil, err
	}
	if ours := e.Life.Cluster(); !m.open && (cluster != ours || ours == "") {
		return nil, Refuse(CodeOtherCluster, "node %s belongs to cluster %q, this is node %s of cluster %q",
			node, cluster, e.ID, ours)
	}
	if !m.open && e.Admit != nil {
		if err := e.Admit(node, name); err != nil {
			return nil, err
		}
	}
	if err := e.checkAuthority(m, authority); err != nil {
		return nil, err
	}
	return m.handler(ctx, node, body)
}

// checkCertificate refuses a caller whose claimed node id differs from the one in its TLS certificate, if it has one.
func (e *Endpoint) checkCertificate(from net.Addr, claimed, name string) error {
	const logInterval = 10 * time.Second
	caller, certified := from.(interface{ NodeID() string })
	if !certified || caller.NodeID() == claimed {
		return nil
	}
	count, now, logged := e.impostors.Add(1), time.Now().UnixNano(), e.impostorLogged.Load()
	if now-logged > int64(logInterval) && e.impostorLogged.CompareAndSwap(logged, now) {
		e.Log.Warn("call refused: the node id does not match the certificate",
			"peer", from, "certificate", caller.NodeID(), "claims", claimed, "method", name, "so_far", count)
	}
	return Refuse(CodeInvalid, "%s: the certificate belongs to node %s, not %s", name, caller.NodeID(), claimed)
}

// headerFormat is the first byte of a request header. The caller's id and cluster follow, each after a length byte.
const headerFormat = 1

var errHeader = errors.New("not a request between floe nodes")

func encodeHeader(node, cluster string) []byte {
	return appendString(appendString([]byte{headerFormat}, node), cluster)
}

func decodeHeader(b []byte) (node, cluster string, body []byte, err error) {
	if len(b) < 2 || b[0] != headerFormat {
		return "", "", nil, errHeader
	}
	node, b, nodeOK := cutString(b[1:])
	cluster, b, clusterOK := cutString(b)
	if !nodeOK || !clusterOK || !lifecycle.ValidID(node) {
		return "", "", nil, errHeader
	}
	return node, cluster, b, nil
}

func appendString(b []byte, s string) []byte { return append(append(b, byte(len(s))), s...) }

func cutString(b []byte) (s string, rest []byte, ok bool) {
	if len(b) == 0 || len(b) < 1+int(b[0]) {
		return "", nil, false
	}
	end := 1 + int(b[0])
	return string(b[1:end]), b[end:], true
}

const (
	// Timeout limits an operation whose context has no deadline.
	Timeout = 5 * time.Second
	// RetryInterval is the delay before a request that found no leader is retried, unless the leader changes first.
	RetryInterval = 20 * time.Millisecond

	maxJSONBytes = 1 << 20
)

// WithTimeout applies Timeout to a context that has no deadline.
func WithTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	if _, ok := ctx.Deadline(); ok {
		return ctx, func() {}
	}
	return context.WithTimeout(ctx, Timeout)
}

// JSON returns a Handler that decodes the request, calls f and encodes the reply.
func JSON[Request, Reply any](f func(ctx context.Context, from string, request Request) (Reply, error)) Handler {
	return func(ctx context.Context, from string, body []byte) ([]byte, error) {
		var request Request
		if len(body) > maxJSONBytes {
			return nil, Refuse(CodeInvalid, "request is too large: %d bytes", len(body))
		}
		if err := json.Unmarshal(body, &request); err != nil {
			return nil, Refuse(CodeInvalid, "decode request: %v", err)
		}
		reply, err := f(ctx, from, request)
		if err != nil {
			return nil, err
		}
		return json.Marshal(reply)
	}
}

// CallFunc is the type of [Endpoint.Call], whose target is an id, and of [Endpoint.CallAddress].
type CallFunc func(ctx context.Context, target, name string, body []byte) ([]byte, error)

// Invoke calls a method that [JSON] serves.
func Invoke[Reply any](ctx context.Context, call CallFunc, target, name string, request any) (reply Reply, err error) {
	body, err := json.Marshal(request)
	if err != nil {
		return reply, err
	}
	if body, err = call(ctx, target, name, body); err != nil {
		return reply, err
	}
	if len(body) > maxJSONBytes {
		return reply, fmt.Errorf("reply is too large: %d bytes", len(body))
	}
	err = json.Unmarshal(body, &reply)
	return reply, err
}

// Parallel calls f for all targets concurrently and returns the results in order.
func Parallel[T any](targets []string, f func(string) T) []T {
	results := make([]T, len(targets))
	var wg sync.WaitGroup
	for i, target := range targets {
		wg.Go(func() { results[i] = f(target) })
	}
	wg.Wait()
	return results
}

// Gather calls f for all ids concurrently, within a time limit, and returns the replies and errors by id.
func Gather[T any](ctx context.Context, limit time.Duration, ids []string,
	f func(context.Context, string) (T, error)) (map[string]T, map[string]error) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	type result struct {
		reply T
		err   error
	}
	results := Parallel(ids, func(id string) result {
		reply, err := f(ctx, id)
		return result{reply, err}
	})
	replies, failed := map[string]T{}, map[string]error{}
	for i, r := range results {
		if r.err != nil {
			failed[ids[i]] = r.err
		} else {
			replies[ids[i]] = r.reply
		}
	}
	return replies, failed
}

// DialUntil calls dial, but returns net.ErrClosed as soon as done is closed, and closes a connection that is
// established later. Raft and memberlist dial with a timeout only, so an unresponsive address would delay a node that
// is stopping.
func DialUntil(done <-chan struct{}, dial func() (net.Conn, error)) (net.Conn, error) {
	type result struct {
		conn net.Conn
		err  error
	}
	results := make(chan result)
	go func() {
		conn, err := dial()
		select {
		case results <- result{conn, err}:
		case <-done:
			if err == nil {
				conn.Close()
			}
		}
	}()
	select {
	case r := <-results:
		return r.conn, r.err
	case <-done:
		return nil, net.ErrClosed
	}
}

// CloseWith returns a connection that is closed when ctx is done.
func CloseWith(ctx context.Context, conn net.Conn) net.Conn {
	return &contextConn{conn, context.AfterFunc(ctx, func() { conn.Close() })}
}

type contextConn struct {
	net.Conn
	release func() bool
}

func (c *contextConn) Close() error {
	c.release()
	return c.Conn.Close()
}
