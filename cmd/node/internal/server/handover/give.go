package handover

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"floe/cluster/wake"
	"floe/cmd/node/internal/server/peercall"
	"floe/transport/delivery"
	"floe/transport/http/api"
)

const (
	// The first batch has up to firstBatch events of each topic, and each further one a quarter more, up to maxBatch.
	// batchBytes limits the size of a batch, unless it is a single event.
	firstBatch, maxBatch = 64, 16384
	batchBytes           = 4 << 20
	// pieceBytes is the first and smallest size of an upload call, which takes pieceTime at 2 Mbit/s.
	pieceBytes = 256 << 10
	pieceTime  = time.Second
	// A failed step is tried up to attempts times, retryDelay apart, which outlasts an election.
	attempts   = 5
	retryDelay = 750 * time.Millisecond
	// settleTime limits the wait for the events in flight, which the moved ones would otherwise overtake.
	settleTime = 2 * time.Second
	// commitTime is how long a commit with an unknown outcome is repeated, and stopGrace the same once the node stops.
	commitTime = 15 * time.Second
	stopGrace  = 2 * time.Second
)

var (
	errStopped     = errors.New("it was stopped")
	errJoined      = errors.New("it has joined a cluster again")
	errUnconfirmed = errors.New("the commit was not confirmed")
)

// recalledError is the failure of a hand-over that may have taken back unanswered events, which are now sent again.
type recalledError struct{ error }

// giver is the state of one hand-over.
type giver struct {
	*Service
	// target takes all batches for as long as it can, because a second taker has to wait for the first.
	target string
	// failures counts each member's failed batches since the last one that was taken.
	failures map[string]int
	// pieceSize is the size of the next upload call.
	pieceSize int
}

// give moves the events that are queued now, for as long as departed holds. The error explains why some remain.
func (s *Service) give(ctx context.Context, departed func() bool) error {
	s.giving.Lock()
	defer s.giving.Unlock()
	s.taker.awaitCommit()
	store, g, own := s.config.Store, &giver{Service: s, failures: map[string]int{}, pieceSize: pieceBytes}, s.own()
	if waiting, _ := store.Backlog(); waiting == 0 && own.Durable == 0 {
		return nil
	}
	if len(own.To) > 0 {
		g.target = own.To[len(own.To)-1]
	}
	if err := retry(ctx, func() error { return g.choose(ctx, 1) }); err != nil {
		return err // before the pause, so that the node keeps delivering
	}
	s.Begin()
	defer store.Pause()()
	defer s.order.suspend()()
	defer s.order.endCustody()
	waiting, inFlight := g.settle(ctx)
	left := waiting + inFlight
	s.config.Log.Info("handing over backlogs", "events", left, "to", g.target)
	for size := firstBatch; left > 0; size = min(size+size/4, maxBatch) {
		if !departed() {
			return errJoined
		}
		moved, err := g.move(ctx, size)
		if err != nil && inFlight > 0 && own.Durable > 0 {
			return recalledError{err}
		}
		if err != nil {
			return err
		}
		if moved == 0 {
			break
		}
		left -= moved
	}
	return g.moveFailed(ctx)
}

// CheckLeave returns an error if this node has durable events that no member could take now.
func (s *Service) CheckLeave(ctx context.Context) error {
	queued, bytes := s.config.Store.DurableBacklog()
	events := queued + s.config.Store.FailedEvents()
	if events == 0 || len(s.config.Cluster.View().Servers) < 2 { // the last node cannot leave anyway
		return nil
	}
	err := (&giver{Service: s}).choose(ctx, bytes)
	if err == nil {
		return nil
	}

	refusal := fmt.Errorf("node %s has %s that no member can take (%w)", s.config.Cluster.ID(), api.Plural(events, "durable event"), err)
	if queued == 0 {
		return fmt.Errorf("%w; all are set aside, so see floe failed list, and replay or discard them", refusal)
	}
	return refusal
}

// leaveMethod returns the text of a member's [Service.CheckLeave], or "".
var leaveMethod = peercall.Method[peercall.None, string]{Name: "backlog.leave", Timeout: 3 * time.Second}

func (s *Service) serveLeave(ctx context.Context, _ peercall.None) string {
	ctx, cancel := context.WithTimeout(ctx, leaveMethod.Timeout*2/3)
	defer cancel()
	if err := s.CheckLeave(ctx); err != nil {
		return err.Error()
	}
	return ""
}

// CheckRemove is [Service.CheckLeave] for another member, after a [Service.Lookup] of it. It returns nil if that member
// does not respond.
func (s *Service) CheckRemove(ctx context.Context, node string) error {
	if r := s.known(node); r == nil || r.Durable == 0 || r.Age > reportInterval || s.isFormer(node) {
		return nil
	}
	refusal, err := leaveMethod.Call(ctx, s.config.Cluster, node, peercall.None{})
	if err != nil || refusal == "" {
		return nil
	}
	return errors.New(refusal)
}

// retry calls step until it succeeds or has used up its attempts.
func retry(ctx context.Context, step func() error) error {
	for n := 1; ctx.Err() == nil; n++ {
		if err := step(); err == nil || n == attempts {
			return err
		}
		wake.After(ctx, retryDelay)
	}
	return errStopped
}

// settle waits for the events in flight, and returns the backlog that is left.
func (g *giver) settle(ctx context.Context) (waiting, inFlight int) {
	ctx, cancel := context.WithTimeout(ctx, settleTime)
	defer cancel()
	for {
		waiting, inFlight := g.config.Store.Backlog()
		if inFlight == 0 || !wake.After(ctx, 20*time.Millisecond) {
			return waiting, inFlight
		}
	}
}

// choose sets the target to a member that has room for size bytes: the current one if possible, or else the best.
func (g *giver) choose(ctx context.Context, size int) error {
	var members []string
	refusals := map[string]string{}
	for _, s := range g.config.Cluster.View().Servers {
		switch {
		case s.ID == g.config.Cluster.ID():
		case g.failures[s.ID] > 1:
			refusals[s.ID] = "it failed during the hand-over"
		default:
			members = append(members, s.ID)
		}
	}
	replies, failed := roomMethod.Gather(ctx, g.config.Cluster, members, size)
	var candidates []candidate
	durable := g.own().Durable
	for _, id := range members {
		switch reply := replies[id]; {
		case failed[id] != nil:
			refusals[id] = peercall.Reason(failed[id])
		case reply.Refusal != "":
			refusals[id] = reply.Refusal
		case reply.NoSpool && durable > 0:
			refusals[id] = "its spool is off"
		case id == g.target:
			return nil
		default:
			candidates = append(candidates, candidate{id: id, room: reply.Room, distance: g.order.distance(id, reply.Follows)})
		}
	}
	if len(candidates) == 0 {
		return noTaker(refusals)
	}
	g.target = bestTaker(candidates, g.config.Cluster.View())
	return nil
}

// noTaker returns an error with the reasons of the first few members.
func noTaker(refusals map[string]string) error {
	var parts []string
	for _, id := range slices.Sorted(maps.Keys(refusals))[:min(len(refusals), 5)] {
		parts = append(parts, "node "+id+": "+refusals[id])
	}
	return errors.New(cmp.Or(strings.Join(parts, "; "), "it knows no member"))
}

// move moves one batch, and returns the number of its events, or 0 if none are left.
func (g *giver) move(ctx context.Context, size int) (int, error) {
	// Once its release has begun, the batch may exist only in memory, so the last steps outlast ctx.
	finishing, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	defer context.AfterFunc(ctx, func() { time.AfterFunc(stopGrace, cancel) })()

	var parcels []delivery.Parcel
	var id string
	err := retry(ctx, func() (err error) {
		if parcels, err = g.config.Store.Peek(ctx, size, batchBytes); err != nil || len(parcels) == 0 {
			return err
		}
		if id, err = g.upload(ctx, parcels); err != nil {
			return err
		}
		if parcels[0].Durable {
			return g.copy(finishing, id, parcels)
		}
		return g.config.Store.Release(finishing)
	})
	if err != nil || len(parcels) == 0 || parcels[0].Durable {
		return count(parcels), err
	}
	return count(parcels), g.place(finishing, id, parcels)
}

// copy commits an uploaded batch of durable events, and releases it once the target has confirmed that.
func (g *giver) copy(ctx context.Context, id string, parcels []delivery.Parcel) error {
	gone, err := g.commit(ctx, id, parcels)
	if err != nil {
		return g.failed(err)
	}
	if err := g.config.Store.Release(ctx); err != nil {
		return err
	}
	g.taken(count(parcels)-gone, gone)
	return nil
}

// place commits a batch that is uploaded and released. If no member takes it, it returns to this node's backlogs.
func (g *giver) place(ctx context.Context, id string, parcels []delivery.Parcel) error {
	events := count(parcels)
	err := retry(ctx, func() (err error) {
		if id == "" {
			if id, err = g.upload(ctx, parcels); err != nil {
				return err
			}
		}
		switch gone, err := g.commit(ctx, id, parcels); {
		case err == nil:
			g.taken(events-gone, gone)
		case errors.Is(err, errUnconfirmed):
			g.failures[g.target]++
			g.unconfirmed(events, err)
		default:
			id = ""
			return g.failed(err)
		}
		return nil
	})
	if err != nil {
		g.config.Store.PutBack()
	}
	return err
}

func (g *giver) taken(moved, gone int) {
	clear(g.failures)
	g.update(func(h *api.Handover) {
		h.Moved, h.Discarded = h.Moved+moved, h.Discarded+gone
		h.To = append(slices.DeleteFunc(slices.Clone(h.To), func(id string) bool { return id == g.target }), g.target)
	})
}

func (g *giver) unconfirmed(events int, cause error) {
	g.config.Log.Warn("events may be lost in the hand-over", "events", events, "to", g.target, "error", cause)
	g.update(func(h *api.Handover) { h.Unconfirmed += events })
}

// failed counts a failure of the target, and adds its name to the error.
func (g *giver) failed(err error) error {
	g.failures[g.target]++
	return fmt.Errorf("node %s: %w", g.target, err)
}

// upload sends a batch to the target, which it first chooses again after a failure. It returns the id for the commit.
func (g *giver) upload(ctx context.Context, parcels []delivery.Parcel) (string, error) {
	data := encode(parcels, time.Now())
	if g.failures[g.target] > 0 {
		g.pieceSize = pieceBytes
		if err := g.choose(ctx, len(data)); err != nil {
			return "", err
		}
	}
	p := piece{ID: rand.Text(), Size: len(data)}
	for p.Offset < len(data) {
		p.Data = data[p.Offset:min(p.Offset+g.pieceSize, len(data))]
		begin := time.Now()
		if _, err := uploadMethod.Call(ctx, g.config.Cluster, g.target, pack(p)); err != nil {
			return "", g.failed(err)
		}
		g.pieceSize = nextPieceSize(g.pieceSize, len(p.Data), time.Since(begin))
		p.Offset += len(p.Data)
	}
	return p.ID, nil
}

// nextPieceSize adapts the size of upload calls to the line, after a call that carried sent bytes. Each call waits for a
// round trip, so it should be large, but it must stay far below its timeout.
func nextPieceSize(size, sent int, took time.Duration) int {
	switch {
	case took > pieceTime:
		return max(size/2, pieceBytes)
	case took < pieceTime/2 && sent == size:
		return min(size*2, batchBytes)
	}
	return size
}

// commit makes the target take an uploaded batch. After any error but errUnconfirmed, it has not and never will.
func (g *giver) commit(ctx context.Context, id string, parcels []delivery.Parcel) (gone int, err error) {
	receivers := serials(parcels)
	r := commitRequest{id, g.order.after(receivers), g.order.givers(receivers)}
	undo := g.order.follow(ahead{g.target: receivers})
	defer func() {
		if err != nil && !errors.Is(err, errUnconfirmed) {
			undo()
		}
	}()
	ctx, cancel := context.WithTimeout(ctx, commitTime)
	defer cancel()
	for first := true; ; first = false {
		reply, err := commitMethod.Call(ctx, g.config.Cluster, g.target, r)
		switch {
		case first && peercall.NotSent(err):
			return 0, err
		case err != nil:
			if !wake.After(ctx, retryDelay) {
				return 0, fmt.Errorf("%w: %w", errUnconfirmed, err)
			}
		case reply.Outcome == taken:
			return reply.Gone, nil
		case reply.Outcome == refused, first && reply.Outcome == unknown:
			return 0, errors.New(reply.Reason)
		default: // it has restarted since an earlier attempt
			return 0, fmt.Errorf("%w: %s", errUnconfirmed, reply.Reason)
		}
	}
}
