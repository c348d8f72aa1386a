package handover

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"floe/cmd/node/internal/server/peercall"
	"floe/transport/delivery"
	"floe/transport/standing"
)

// The calls of a giver. The request of roomMethod is a size in bytes, and that of uploadMethod a piece in MessagePack.
var (
	roomMethod   = peercall.Method[int, roomReply]{Name: "backlog.room", Timeout: 2 * time.Second}
	uploadMethod = peercall.Method[[]byte, peercall.None]{Name: "backlog.upload", Timeout: 10 * time.Second}
	commitMethod = peercall.Method[commitRequest, commitReply]{Name: "backlog.commit", Timeout: 5 * time.Second}
)

type roomReply struct {
	Room    int64  `json:"room"`
	Refusal string `json:"refusal,omitempty"`
	NoSpool bool   `json:"no_spool,omitempty"`
	// Follows names the nodes whose events the member waits for.
	Follows []string `json:"follows,omitempty"`
}

// piece is a part of an encoded batch of Size bytes.
type piece struct {
	ID     string `codec:"id"`
	Size   int    `codec:"size"`
	Offset int    `codec:"offset"`
	Data   []byte `codec:"data"`
}

type commitRequest struct {
	ID string `json:"id"`
	// After names the nodes that have older events than the batch.
	After ahead `json:"after,omitempty"`
	// Givers names the nodes that may have accepted its events.
	Givers ahead `json:"givers,omitempty"`
}

type commitReply struct {
	Outcome string `json:"outcome"`
	// Gone counts the events whose receivers no longer exist.
	Gone   int    `json:"gone,omitempty"`
	Reason string `json:"reason,omitempty"`
}

// The outcomes of a commit.
const (
	taken   = "taken"
	refused = "refused" // the batch will never be delivered here
	unknown = "unknown" // this process does not have the batch
)

// batchLease is how long a taker keeps a batch, or the outcome of its commit, after the last piece.
const batchLease = time.Minute

var errPiece = errors.New("the piece does not continue the current batch")

// taker receives the backlogs of other nodes.
type taker struct {
	config Config
	order  *order

	mu      sync.Mutex        // held during a commit, so that a repeated one waits for the outcome
	batches map[string]*batch // the latest of each giver
}

type batch struct {
	id      string
	size    int
	began   time.Time         // when the first piece arrived
	data    []byte            // during the upload
	parcels []delivery.Parcel // from then until the commit
	reply   *commitReply      // from then on
	lease   *time.Timer
}

func newTaker(c Config, o *order) *taker {
	t := &taker{config: c, order: o, batches: map[string]*batch{}}
	roomMethod.Handle(c.Cluster, func(ctx context.Context, _ string, size int) (roomReply, error) {
		reply := t.room(ctx, size)
		reply.Follows = slices.Sorted(maps.Keys(o.waits()))
		return reply, nil
	})
	uploadMethod.Handle(c.Cluster, func(ctx context.Context, from string, body []byte) (peercall.None, error) {
		var p piece
		if err := unpack(body, &p); err != nil {
			return peercall.None{}, err
		}
		return peercall.None{}, t.upload(ctx, from, p)
	})
	commitMethod.Handle(c.Cluster, t.commit)
	return t
}

func (t *taker) room(ctx context.Context, size int) roomReply {
	if err := t.config.Standing.Now().Check(standing.Backlog); err != nil {
		return roomReply{Refusal: err.Error()}
	}
	ctx, cancel := context.WithTimeout(ctx, roomMethod.Timeout*3/4)
	defer cancel()
	room, err := t.config.Room(ctx)
	switch {
	case err != nil:
		return roomReply{Refusal: err.Error()}
	case room < int64(size):
		return roomReply{Refusal: "it has no room for more events"}
	}
	return roomReply{Room: room, NoSpool: t.config.NoSpool}
}

func (t *taker) upload(ctx context.Context, from string, p piece) (err error) {
	if p.Offset == 0 {
		if reply := t.room(ctx, p.Size); reply.Refusal != "" {
			return errors.New(reply.Refusal)
		}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	b := t.batches[from]
	if p.Offset == 0 && (b == nil || b.id != p.ID) {
		b = t.begin(from, p)
	}
	if b == nil || b.id != p.ID || p.Offset != len(b.data) || p.Offset+len(p.Data) > b.size {
		return errPiece
	}
	b.lease.Reset(batchLease)
	if b.data = append(b.data, p.Data...); len(b.data) == b.size {
		b.parcels, err = decode(b.data, b.began)
		b.data = nil
	}
	return err
}

// begin replaces a giver's batch. The caller holds mu.
func (t *taker) begin(from string, p piece) *batch {
	if old := t.batches[from]; old != nil {
		old.lease.Stop()
	}
	b := &batch{id: p.ID, size: p.Size, began: time.Now()}
	b.lease = time.AfterFunc(batchLease, func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		if t.batches[from] == b {
			delete(t.batches, from)
		}
	})
	t.batches[from] = b
	return b
}

func (t *taker) commit(ctx context.Context, from string, r commitRequest) (commitReply, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	b := t.batches[from]
	if b == nil || b.id != r.ID {
		return commitReply{Outcome: unknown, Reason: "it no longer has the batch"}, nil
	}
	if b.reply == nil {
		b.reply = new(t.adopt(context.WithoutCancel(ctx), from, b.parcels, r)) // a broken connection must not interrupt it
		b.parcels = nil
	}
	return *b.reply, nil
}

func (t *taker) adopt(ctx context.Context, from string, parcels []delivery.Parcel, r commitRequest) commitReply {
	if parcels == nil {
		return commitReply{Outcome: refused, Reason: "the batch is incomplete"}
	}
	if err := t.config.Standing.Now().Check(standing.Backlog); err != nil {
		return commitReply{Outcome: refused, Reason: err.Error()}
	}
	ctx, cancel := context.WithTimeout(ctx, commitTime)
	defer cancel()
	older := map[uint64]bool{}
	for _, serial := range t.order.after(serials(parcels))[from] {
		older[serial] = !contains(r.After[t.config.Cluster.ID()], serial)
	}
	for i := range parcels {
		parcels[i].Giver, parcels[i].Older = from, older
	}
	t.order.follow(r.After)
	gone, err := t.config.Store.Adopt(ctx, parcels)
	if err != nil {
		return commitReply{Outcome: refused, Reason: err.Error()}
	}
	t.order.adopted(from, older, r.Givers)
	return commitReply{Outcome: taken, Gone: gone}
}

// awaitCommit waits for a commit that began while this node was still serving, so that a node that leaves passes that
// batch on too.
func (t *taker) awaitCommit() {
	t.mu.Lock()
	defer t.mu.Unlock()
}
