// Package handover moves the backlogs of a node that has left its cluster, or was removed, to a member.
//
// The giver pauses its senders and moves the oldest events first, one batch at a time:
//
//  1. It uploads the batch. The taker keeps it in memory and delivers nothing.
//  2. It releases the batch from its own spool, durably.
//  3. It commits. The taker adds the batch to its backlogs, syncs them, and replies.
//
// An event is thus never in two spools, and a crash on either side doubles nothing. No state of a batch is stored,
// so neither node needs the other after a restart. The price is that a crash between steps 2 and 3 loses that batch.
// Batches therefore start small and grow with the events already moved. A commit can be repeated, so a broken connection
// loses nothing, and a batch that has certainly not been taken goes to another member.
//
// Durable events have batches of their own, with steps 2 and 3 swapped. A crash may then double a batch, but loses none.
//
// A backlog can end up in parts: the giver accepts newer events, joins again, or needs a second taker. Each node with a
// later part therefore holds that receiver until the nodes with earlier parts have delivered them (order.go). A node has
// one queue for a receiver, so it cannot keep the order of two parts that have a third between them, and the giver
// avoids such a taker. Takers remember their givers, which may return without a record of their own (custody.go).
//
// A node with a backlog also reports its size to the voters every second. That is how the cluster knows the progress of
// a removed node, and what a dead node held.
//
// Start reading at [Service.Give]. take.go has the other end, and reports.go the reports.
package handover

import (
	"context"
	"crypto/rand"
	"errors"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"floe/cluster/wake"
	"floe/cmd/node/internal/server/peercall"
	"floe/fsm"
	"floe/transport/delivery"
	"floe/transport/http/api"
	"floe/transport/standing"
)

// Store holds a node's backlogs. *delivery.Hub implements it and documents the methods.
type Store interface {
	Backlog() (waiting, inFlight int)
	DurableBacklog() (events, bytes int)
	Drain(ctx context.Context) (left int)
	Pause() (resume func())
	Hold(serials map[uint64]bool)
	Progress() map[uint64]delivery.Counts
	Peek(ctx context.Context, maxEvents, maxBytes int) ([]delivery.Parcel, error)
	Release(ctx context.Context) error
	PutBack()
	Adopt(ctx context.Context, parcels []delivery.Parcel) (gone int, err error)
	FailedEvents() int
	GiveFailed(send func(name string, lines []byte) error) (events int, err error)
	AdoptFailed(name string, lines []byte) error
}

// Config holds the dependencies of a [Service]. All are required.
type Config struct {
	Cluster  peercall.Peers
	Store    Store
	Standing standing.Source
	// MayRejoin reports whether this node would join its cluster again by itself. A change fires the standing's signal.
	MayRejoin func() bool
	// Room brings the local replica up to date, and returns how many bytes of events this node can take.
	Room func(ctx context.Context) (int64, error)
	// OrderFile is where the node records which receivers wait for other nodes.
	OrderFile string
	// StrandedFile is where it keeps the reports of other nodes' stranded events.
	StrandedFile string
	NoSpool      bool
	// NoState is set if the node has started without being in a cluster.
	NoState bool
	// IsReplica reports whether a member is an IceStorm replica, which rejoins by itself from a directory that was replaced.
	IsReplica func(fsm.Member) bool
	Log       hclog.Logger
}

// Service is one node's part in hand-overs, as giver, taker and observer. It is safe for concurrent use.
type Service struct {
	config Config
	taker  *taker
	order  *order
	seen   wake.Broadcast // fires when a client has read the result of this node's hand-over

	emptyRun string // see report

	giving sync.Mutex

	saving sync.Mutex   // held while Config.StrandedFile is written
	saved  strandedFile // its content

	mu       sync.Mutex
	progress api.Handover // of this node; own fills in the rest
	followed bool         // a client was told that this node has a backlog
	records  map[string]*record
	emptied  map[emptiedNote]time.Time // see noteEmptied
	// unreported lists the former members of NoteRemoval.
	unreported []string
}

// New returns a service, which serves the calls of other nodes at once.
func New(c Config) *Service {
	o := newOrder(c)
	s := &Service{
		config: c, order: o, taker: newTaker(c, o), progress: api.Handover{State: api.HandoverIdle},
		records: map[string]*record{}, emptied: map[emptiedNote]time.Time{},
	}
	if c.NoState && s.own().Remaining == 0 {
		s.emptyRun = rand.Text()
	}
	s.loadStranded()
	reportMethod.Handle(c.Cluster, s.serveReport)
	lookupMethod.Serve(c.Cluster, func(_ context.Context, node string) *report { return s.known(node) })
	failedMethod.Handle(c.Cluster, s.serveFailed)
	leaveMethod.Serve(c.Cluster, s.serveLeave)
	dismissMethod.Serve(c.Cluster, func(_ context.Context, node string) bool { return s.forget(node) })
	return s
}

const (
	// departureDelay is how long a node must have been a former member. One that leaves stops within that time, and hands over
	// once its listeners are closed. One that joins another cluster is a former member only for a moment.
	departureDelay = 250 * time.Millisecond
	// retryInterval is the time between two hand-overs of a former member that keeps running.
	retryInterval = 5 * time.Second
	// recalledInterval replaces it after a [recalledError], or a slow subscriber would get nothing but repeats.
	recalledInterval = time.Minute
	// drainTime is how long such a node first delivers by itself, which suffices for subscribers that keep up.
	drainTime = time.Second
)

// Departed reports whether this node is a former member that stays outside. With --rejoin, a node that was removed while
// it was down joins again, and delivers its backlogs itself.
func (s *Service) Departed() bool {
	return !s.config.MayRejoin() && s.config.Standing.Now().Phase == standing.Former
}

// FormerMemberCalls returns the peer calls that a node needs to hand its backlogs over.
func FormerMemberCalls() []string {
	return []string{
		roomMethod.Name, uploadMethod.Name, commitMethod.Name, reportMethod.Name, lookupMethod.Name, custodyMethod.Name,
		progressMethod.Name, failedMethod.Name,
	}
}

// Watch hands the backlogs over whenever this node is a former member, until ctx is done.
func (s *Service) Watch(ctx context.Context) error {
	for ctx.Err() == nil {
		changed := s.config.Standing.Changed()
		if !s.Departed() {
			s.update(func(h *api.Handover) { *h = api.Handover{State: api.HandoverIdle} })
			wake.On(ctx, changed)
			continue
		}
		if !wake.After(ctx, departureDelay) || !s.Departed() {
			continue
		}
		draining, cancel := context.WithTimeout(ctx, drainTime)
		s.config.Store.Drain(draining)
		cancel()
		err := s.give(ctx, s.Departed)
		if ctx.Err() == nil {
			s.finish(err)
		}
		interval := retryInterval
		if errors.As(err, new(recalledError)) {
			interval = recalledInterval
		}
		wake.After(ctx, interval, changed)
	}
	return nil
}

// Begin reports the hand-over as running while the node prepares for [Service.Give]. Watch must have returned.
func (s *Service) Begin() { s.update(func(h *api.Handover) { h.State = api.HandoverRunning }) }

// resultTime is how long a node that is about to exit waits for a client to read the result.
const resultTime = 2 * time.Second

// Give hands over the backlogs of a node that has left and is about to exit. If ctx ends, it completes the current
// batch and keeps the rest.
func (s *Service) Give(ctx context.Context) {
	s.finish(s.give(ctx, func() bool { return true }))
	s.mu.Lock()
	followed, seen := s.followed, s.seen.Next()
	s.mu.Unlock()
	if followed {
		wake.After(ctx, resultTime, seen)
	}
}

func (s *Service) update(change func(*api.Handover)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	change(&s.progress)
}

// finish records the end of a hand-over, and logs it unless it repeats the last one.
func (s *Service) finish(err error) {
	before, reason := s.own(), "they were sent and not yet acknowledged, or arrived later"
	if err != nil {
		reason = err.Error()
	}
	s.update(func(h *api.Handover) {
		h.State = api.HandoverFinished
		h.Reason = reason
		h.Failed = err != nil
	})
	switch h := s.own(); {
	case before.State == api.HandoverFinished:
	case h.Remaining > 0:
		s.config.Log.Warn("queued events stay on this node", "events", h.Remaining, "moved", h.Moved, "cause", reason)
	case h.Moved > 0:
		s.config.Log.Info("backlogs handed over", "events", h.Moved, "to", h.To)
	}
}

// own returns this node's report.
func (s *Service) own() api.Handover {
	s.mu.Lock()
	h := s.progress
	s.mu.Unlock()
	waiting, inFlight := s.config.Store.Backlog() // read last, so that it is final if the state is
	h.Node, h.Remaining, h.NoSpool = s.config.Cluster.ID(), waiting+inFlight, s.config.NoSpool
	h.Durable, _ = s.config.Store.DurableBacklog()
	failed := s.config.Store.FailedEvents()
	h.Remaining += failed
	h.Durable += failed
	if h.Remaining == 0 || h.State != api.HandoverFinished {
		h.Reason = ""
	}
	h.Failed = h.Failed && h.Remaining > 0
	return h
}
