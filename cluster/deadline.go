package cluster

import (
	"context"
	"time"

	"floe/cluster/wake"
	"floe/fsm"
)

// slowestLine is the rate, in bytes per second, that a change is given time for.
const slowestLine = 32 << 10

// withDeadline limits a proposal whose caller set no deadline. It has
// DefaultTimeout to reach a leader. A client's change that has reached one then
// goes on while a majority answers, long enough for its bytes to cross a slow
// line and for a leader whose disk hangs to be replaced.
func (p *proposal) withDeadline(ctx context.Context) (context.Context, context.CancelFunc) {
	_, given := ctx.Deadline()
	kind := p.command.Op.Kind()
	ofClient := clientChange(p.command.Op) || kind == fsm.KindStageRoutes || kind == fsm.KindStageRestore
	if given || !ofClient || len(p.n.View().Servers) < 2 {
		return withTimeout(ctx)
	}
	transfer := time.Duration(len(p.data)) * time.Second / slowestLine
	ctx, cancel := context.WithTimeout(ctx, DefaultTimeout+DefaultDiskStall+transfer)
	ctx, expire := context.WithCancelCause(ctx)
	review := time.AfterFunc(DefaultTimeout-answerMargin-p.n.cfg.Timing.askTime(), func() {
		for p.underWay.Load() && p.n.reachesMajority(ctx) && wake.After(ctx, time.Second) {
		}
		expire(context.DeadlineExceeded)
	})
	return ctx, func() { review.Stop(); cancel() }
}

// reachesMajority tells whether most voters can be heard. On a busy line a hello
// may time out, so recent contact between leader and follower is enough.
func (n *Node) reachesMajority(ctx context.Context) bool {
	if age, ever := n.LastContact(); ever && n.LeaderID() != "" && age < n.cfg.Timing.Election {
		return true
	}
	voters := n.voters()
	return 2*len(n.askAround(ctx, voters)) > len(voters)
}
