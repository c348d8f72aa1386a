package relay

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"slices"

	"floe/cluster/wake"
	"floe/transport/rmr/internal/reach"
	"floe/transport/rmr/proto"
)

// A node that cannot connect to an endpoint sends its messages through a voter that can. See "Detours" in DESIGN.md.

const (
	// reachMethod fails unless the node can connect to the endpoint in the body.
	reachMethod = "rmr.reach"
	// forwardMethod queues frames. Its body is an endpoint, a newline and the frames. A response that is not empty is the
	// reason why no frame was queued.
	forwardMethod = "rmr.forward"
	// maxForwarded is the size of the largest frame that fits into a call between nodes.
	maxForwarded = 16<<20 - 4096
)

var errNoDirectPath = errors.New("the other node cannot reach the endpoint either")

// detour stands in for the connection to an endpoint. Each Write must consist of whole frames.
type detour struct {
	net.Conn // a pipe without data, so that Read blocks until Close
	endpoint *endpoint
	node     string
}

// findDetour returns a detour through the first voter that reaches the endpoint, or nil. dialErr is this node's failure.
func (e *endpoint) findDetour(dialErr error) *detour {
	r, v := e.relay, e.relay.cfg.Cluster.View()
	if !allowsDetour(dialErr) {
		return nil
	}
	ctx, cancel := context.WithTimeout(r.ctx, r.cfg.ConnectTimeout/3)
	defer cancel()
	var voters []string
	for _, s := range v.Servers {
		if s.Voter && s.ID != r.cfg.Cluster.ID() {
			voters = append(voters, s.ID)
		}
	}
	node, found := reach.First(ctx, voters, func(ctx context.Context, node string) bool {
		_, err := r.cfg.Cluster.Call(ctx, node, reachMethod, []byte(e.name))
		return err == nil
	})
	if !found {
		return nil
	}
	r.log.Warn("RMR endpoint is reached through another node", "endpoint", e.name, "node", node, "error", dialErr)
	pipe, _ := net.Pipe()
	return &detour{pipe, e, node}
}

// allowsDetour rules out floe's own listeners, and addresses that lead to a different application on another host.
func allowsDetour(dialErr error) bool {
	if op := (*net.OpError)(nil); errors.As(dialErr, &op) {
		ip := addressOf(op.Addr).Addr()
		return !ip.IsLoopback() && !ip.IsUnspecified()
	}
	return !errors.As(dialErr, new(*loopError))
}

// Write passes frames to the other node. If the outcome is unknown, they count as written, like the data in the socket of
// a broken connection. Repeating them could duplicate them.
func (d *detour) Write(frames []byte) (int, error) {
	r := d.endpoint.relay
	if len(frames) > maxForwarded { // a single frame, which would block the queue
		r.dropped[TooLarge].Add(1)
		r.log.Warn("RMR message dropped: too large to pass through another node", "endpoint", d.endpoint.name)
		return len(frames), nil
	}
	ctx, cancel := context.WithTimeout(r.ctx, r.cfg.ConnectTimeout)
	defer cancel()
	refusal, err := r.cfg.Cluster.Call(ctx, d.node, forwardMethod, slices.Concat([]byte(d.endpoint.name+"\n"), frames))
	var unsent interface{ NotSent() bool }
	switch {
	case len(refusal) > 0:
		return 0, errors.New(string(refusal))
	case errors.As(err, &unsent) && unsent.NotSent():
		return 0, err
	}
	return len(frames), err
}

// closeWhenObsolete ends the detour once the endpoint is idle or accepts a direct connection.
func (d *detour) closeWhenObsolete() {
	defer d.Close()
	e := d.endpoint
	for {
		wake.After(e.relay.ctx, e.relay.cfg.MaxBackoff, e.stop)
		e.mu.Lock()
		inUse := e.detour() == d && !e.idle()
		e.mu.Unlock()
		if !inUse || e.reachable(e.relay.ctx) {
			return
		}
	}
}

// detour returns the detour in use, or nil. e.mu must be held.
func (e *endpoint) detour() *detour {
	if e.link == nil {
		return nil
	}
	d, _ := e.link.nc.(*detour)
	return d
}

func (e *endpoint) reachable(ctx context.Context) bool {
	return e.relay.cfg.Observer.Reaches(ctx, e.relay.cfg.ConnectTimeout, e.name)
}

// directEndpoint returns an endpoint for the messages of another node. It refuses one that this node fails to reach
// itself, so that detours form no loop.
func (r *Relay) directEndpoint(name string) (*endpoint, error) {
	e := r.endpoint(name)
	if e == nil || r.stopping.Load() {
		return nil, ErrStopped
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.detour() != nil || e.dead.Load() {
		return nil, errNoDirectPath
	}
	return e, nil
}

// handleReach handles reachMethod.
func (r *Relay) handleReach(ctx context.Context, _ string, name []byte) ([]byte, error) {
	e, err := r.directEndpoint(string(name))
	if err != nil {
		return nil, err
	}
	if e.connected() || e.reachable(ctx) {
		return nil, nil
	}
	return nil, errNoDirectPath
}

// handleForward handles forwardMethod.
func (r *Relay) handleForward(_ context.Context, _ string, body []byte) ([]byte, error) {
	name, frames, _ := bytes.Cut(body, []byte("\n"))
	e, err := r.directEndpoint(string(name))
	if err != nil {
		return []byte(err.Error()), nil
	}
	defer e.flush()
	reader := proto.NewReader(bytes.NewReader(frames), r.cfg.Limit)
	for {
		frame, err := reader.Next()
		if errors.Is(err, io.EOF) {
			return nil, nil
		}
		if err != nil {
			return nil, err
		}
		setLength(frame)
		if result := e.put(frame, nil); result == putClosed {
			r.dropped[Stopped].Add(1)
		}
	}
}
