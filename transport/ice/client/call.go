package client

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"floe/transport/delivery"
	"floe/transport/ice/proto"
)

// Call makes one twoway call and returns the reply, whatever its status; see [proto.Reply.Err]. params is the complete
// parameter encapsulation, or nil if there are no parameters. Endpoints are tried in the order of [Config.Selection]. A
// call that was certainly not executed is retried once. An error that wraps [ErrDoubtful] means that it may have been
// executed. The call is limited by both ctx and the send timeout.
func (c *Client) Call(ctx context.Context, p *proto.Proxy, operation string, mode byte,
	requestContext proto.Context, params []byte) (proto.Reply, error) {
	if params == nil {
		params = proto.AppendEmptyEncapsulation(nil, proto.Encoding11)
	}
	return c.invoke(ctx, p, proto.AppendTail(nil, operation, mode, requestContext, params), failFast)
}

func (c *Client) invoke(ctx context.Context, p *proto.Proxy, tail []byte, wait waitPolicy) (proto.Reply, error) {
	ctx, cancel := context.WithTimeout(ctx, c.config.SendTimeout)
	defer cancel()
	if c.discovers(p) {
		return c.config.Discovery.Invoke(ctx, tail, func(to *proto.Proxy) (proto.Reply, error) {
			return c.invoke(ctx, to, tail, failFast) // after a failure, another locator may be found
		})
	}
	for attempt := 0; ; attempt++ {
		r, err := c.try(ctx, p, tail, wait)
		if err == nil || attempt > 0 || !errors.Is(err, errNotExecuted) {
			return r, err
		}
	}
}

// errNotExecuted marks a request that had a connection but was certainly not executed.
var errNotExecuted = errors.New("not executed")

func (c *Client) try(ctx context.Context, p *proto.Proxy, tail []byte, wait waitPolicy) (proto.Reply, error) {
	twoway := *p
	twoway.Mode = proto.Twoway
	r, err := c.route(ctx, &twoway, -1, wait)
	if err != nil {
		return proto.Reply{}, err
	}
	conn, err := c.reach(ctx, r.addresses, wait)
	if err != nil {
		return proto.Reply{}, err
	}
	req := &call{target: r.target, tail: tail, wait: wait, result: make(chan callResult, 1)}
	queued := conn.attach(req) && conn.enqueue(req, nil)
	if !queued {
		conn.detach(req)
		return proto.Reply{}, fmt.Errorf("%s: %w: connection is being closed", conn.address.hostPort(), errNotExecuted)
	}
	defer conn.detach(req)
	select {
	case a := <-req.result:
		return a.reply, a.err
	case <-ctx.Done():
		req.abandon(conn)
		if wait == keepWaiting && !conn.servesSubscribers.Load() {
			// The connection owes no reply now, so it would never time out. A frozen registry must not get the next query too.
			c.forget(conn)
		}
		return proto.Reply{}, fmt.Errorf("%s: %w: %w", conn.address.hostPort(), ErrDoubtful, context.Cause(ctx))
	}
}

// call is the source for a single twoway call.
type call struct {
	queue        queueState
	target, tail []byte
	wait         waitPolicy
	result       chan callResult

	mu        sync.Mutex
	id        int32
	wrote     bool
	abandoned bool
}

type callResult struct {
	reply proto.Reply
	err   error
}

func (c *call) queueState() *queueState { return &c.queue }

func (c *call) fill(b *batch) (more bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.abandoned || c.id != 0 {
		return false
	}
	c.id = b.conn.addPending(c)
	n := len(b.buf)
	b.buf = proto.AppendRequestPrefix(b.buf, c.id, c.target, len(c.tail))
	b.buf = append(b.buf, c.tail...)
	b.addGrowth(n)
	b.entries = append(b.entries, entry{id: c.id, end: b.size})
	return false
}

func (c *call) written([]entry) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.wrote = true
}

func (c *call) unwritten([]entry) {}

func (c *call) reply(r proto.Reply, _ *delivery.Burst) {
	c.result <- callResult{reply: r}
}

func (c *call) lost(conn *conn, cause error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	kind := ErrDoubtful
	if !c.wrote || errors.Is(cause, errPeerClosed) {
		kind = errNotExecuted
	}
	select {
	case c.result <- callResult{err: fmt.Errorf("%s: %w: %w", conn.address.hostPort(), kind, cause)}:
	default: // the reply has already arrived
	}
}

// abandon stops waiting for the reply.
func (c *call) abandon(conn *conn) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.abandoned = true
	if c.id != 0 {
		conn.takePending(c.id)
	}
}

const probeGrace = 2 * time.Second

// Probe reports whether anything has come from an endpoint of proxy (in encoding 1.1) within the send timeout, or comes
// within the connect timeout plus two seconds. A datagram proxy always counts as reachable.
func (c *Client) Probe(ctx context.Context, proxy []byte) bool {
	addresses := c.knownAddresses(proxy)
	if c.aliveWithin(addresses, c.config.SendTimeout) {
		return true
	}
	for _, conn := range c.connectionsTo(addresses) {
		conn.startProbe() // the ping may wait behind events
	}
	_, err := c.objectExists(ctx, proxy)
	return err == nil || c.aliveWithin(addresses, c.config.SendTimeout)
}

var errNoObject = errors.New("the object does not exist")

// Ping implements delivery.Config.Ping. Unlike [Client.Probe], it fails if the peer lacks the object.
func (c *Client) Ping(ctx context.Context, proxy []byte) *delivery.Failure {
	exists, err := c.objectExists(ctx, proxy)
	if err == nil && !exists {
		return &delivery.Failure{Class: delivery.Hard, Err: errNoObject}
	}
	if err != nil {
		return &delivery.Failure{Class: classOf(err), Err: err}
	}
	return nil
}

func (c *Client) objectExists(ctx context.Context, proxy []byte) (exists bool, err error) {
	d := proto.NewDecoder(proxy, proto.Encoding11)
	p := d.Proxy()
	if d.Err() != nil {
		return false, d.Err()
	}
	if p.Mode == proto.Datagram || p.Mode == proto.BatchDatagram {
		return true, nil
	}
	ctx, cancel := context.WithTimeout(ctx, c.config.ConnectTimeout+probeGrace)
	defer cancel()
	reply, err := c.Call(ctx, &p, "ice_ping", proto.ModeNonmutating, nil, nil)
	if err != nil {
		return false, err
	}
	return reply.Status != proto.StatusObjectNotExist, nil
}
