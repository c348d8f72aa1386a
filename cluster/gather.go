package cluster

import (
	"context"
	"slices"
	"sync"
	"time"

	"floe/cluster/internal/rpc"
	"floe/fsm"
)

const (
	// gatherFrom is the number of commands in flight from which new ones are gathered. With fewer clients, overlapping
	// commits are faster than shared ones.
	gatherFrom = 8
	// maxHold limits how long a command waits for those in flight, which may be slow or stuck.
	maxHold = 10 * time.Millisecond
	// maxSkew is how far a command's deadline may be from that of its convoy. A command whose remaining time is not much
	// longer than that opens no convoy.
	maxSkew = 50 * time.Millisecond
)

// gatherer combines the concurrent commands of a node's clients into convoys. While enough commands are in flight, new
// ones wait for one of those calls to return, and are then sent together. See "Convoys" in DESIGN.md.
type gatherer struct {
	submit func(ctx context.Context, leader string, g convoy) ([]fsm.Result, error)

	mu       sync.Mutex
	inFlight int        // commands that were sent and have no outcome yet
	open     *gathering // the commands that wait; may be nil
}

// gathering is a convoy that is being collected or has been sent. gatherer.mu guards members and callers.
type gathering struct {
	leader   string
	deadline time.Time
	hold     *time.Timer // sends the convoy after maxHold
	members  []*entry
	callers  int                // the members of a sent convoy that still wait for it
	cancel   context.CancelFunc // set when the convoy is sent

	done    chan struct{} // closed once results and err are set
	results []fsm.Result
	err     error
}

// send is like Node.submit for one command, but may send it together with others.
func (g *gatherer) send(ctx context.Context, leader string, e *entry) ([]fsm.Result, error) {
	s := g.join(ctx, leader, e)
	if s == nil {
		defer g.returned(1)
		return g.submit(ctx, leader, convoy{*e})
	}
	select {
	case <-s.done:
	case <-ctx.Done():
		return nil, g.leave(s, e, ctx.Err())
	}
	if rpc.CodeOf(s.err) == rpc.CodeInvalid { // the leader has appended nothing, perhaps because of another command
		return g.submit(ctx, leader, convoy{*e})
	}
	if s.err != nil {
		return nil, s.err
	}
	return s.results[slices.Index(s.members, e):][:1], nil
}

// join adds e to the open convoy and returns that. If it returns nil, e counts as in flight, and the caller sends it.
func (g *gatherer) join(ctx context.Context, leader string, e *entry) *gathering {
	deadline, _ := ctx.Deadline()
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.open == nil && g.inFlight >= gatherFrom && time.Until(deadline) > 10*maxSkew {
		s := &gathering{leader: leader, deadline: deadline, done: make(chan struct{})}
		s.hold = time.AfterFunc(maxHold, func() {
			g.mu.Lock()
			defer g.mu.Unlock()
			if g.open == s {
				g.sendOpen()
			}
		})
		g.open = s
	}
	s := g.open
	if s == nil || s.leader != leader || deadline.Sub(s.deadline).Abs() > maxSkew {
		g.inFlight++
		return nil
	}
	s.members = append(s.members, e)
	if len(s.members) == maxConvoy {
		g.sendOpen()
	}
	return s
}

// leave ends a caller's wait, and returns its error. A command that has not been sent yet is withdrawn.
func (g *gatherer) leave(s *gathering, e *entry, cause error) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.open == s {
		s.members = slices.DeleteFunc(s.members, func(member *entry) bool { return member == e })
		if len(s.members) == 0 {
			s.hold.Stop()
			g.open = nil
		}
		return rpc.Unsent(cause)
	}
	if s.callers--; s.callers == 0 {
		s.cancel()
	}
	return rpc.Refuse(rpc.CodeUnknown, "%v", cause)
}

// returned records the end of a call with that many commands. It sends the open convoy, unless most of the commands
// in flight belong to other calls.
func (g *gatherer) returned(commands int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.inFlight -= commands
	if g.open != nil && (g.inFlight < gatherFrom || commands >= g.inFlight) {
		g.sendOpen()
	}
}

// sendOpen sends the open convoy in a new goroutine, so that each caller can stop waiting. The caller holds mu.
func (g *gatherer) sendOpen() {
	s := g.open
	g.open = nil
	s.hold.Stop()
	commands := make(convoy, len(s.members))
	for i, e := range s.members {
		commands[i] = *e
	}
	ctx, cancel := context.WithDeadline(context.Background(), s.deadline)
	s.callers, s.cancel = len(commands), cancel
	g.inFlight += len(commands)
	go func() {
		defer cancel()
		s.results, s.err = g.submit(ctx, s.leader, commands)
		close(s.done)
		g.returned(len(commands))
	}()
}
