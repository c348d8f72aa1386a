package relay

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"floe/cluster/wake"
	"floe/routing"
	"floe/transport/internal/listen"
	"floe/transport/resolve"
	"floe/transport/rmr/internal/reach"
	"floe/transport/rmr/proto"
	"floe/transport/trace"
)

// ErrStopped is returned once the Relay is shut down.
var ErrStopped = errors.New("RMR relay stopped")

// Relay forwards RMR messages. It is safe for concurrent use.
type Relay struct {
	queued atomic.Int64 // bytes in all outboxes

	cfg    Config
	source []byte             // cfg.Source
	log    listen.Log[string] // rate-limited per endpoint
	ctx    context.Context    // canceled by Shutdown
	cancel context.CancelFunc
	wg     sync.WaitGroup
	// dial opens connections. Tests replace it with an in-memory network.
	dial func(d *net.Dialer, ctx context.Context, network, address string) (net.Conn, error)

	current  atomic.Pointer[snapshot]
	updating sync.Mutex // held while current is rebuilt
	// clock holds the nanoseconds since begun, and is up to one tick behind. It stops while the relay is unused.
	clock             atomic.Int64
	used              wake.Signal // notified when an inbound connection or an endpoint is added
	begun             time.Time
	turns, topicTurns routing.Chooser
	calls, others     *replyTable
	senders           sync.Pool // *sender values for Send
	answering         chan struct{}
	stopping          atomic.Bool

	// sending is held from Send's checks until its message is queued, so that neither another Send nor Shutdown comes between.
	sending sync.Mutex
	freed   wake.Broadcast // see NoRoom

	dropped      [reasons]atomic.Uint64 // drops that no outbox counted
	published    atomic.Uint64
	healthChecks atomic.Uint64
	tables       atomic.Uint64
	badAnswers   atomic.Uint64
	alarms       alarms
	routes       routeCounts
	watches      trace.Watches[Filter, *Traced]

	// life guards dead, which stops spawn from starting goroutines once Shutdown waits for them.
	life sync.Mutex
	dead bool

	mu        sync.RWMutex
	closed    bool
	ids       uint64
	endpoints map[string]*endpoint
	inbound   map[uint64]*inbound
	listeners []*listener
	past      Counts // total counts of closed outboxes
}

// New returns a Relay that follows the route table of cfg.Cluster. Call [Relay.Shutdown] when done.
func New(cfg Config) *Relay {
	cfg = cfg.withDefaults()
	r := &Relay{
		cfg: cfg, source: []byte(cfg.Source), log: listen.Log[string]{Logger: cfg.Log}, begun: time.Now(),
		calls: newReplyTable(cfg.Replies, int64(replyAge)), others: newReplyTable(cfg.Replies, int64(replyAge)),
		answering: make(chan struct{}, maxAnswering), used: wake.NewSignal(), dial: resolve.Dial,
		endpoints: map[string]*endpoint{}, inbound: map[uint64]*inbound{},
	}
	if cfg.Observer == nil {
		r.cfg.Observer = &reach.Observer{Dial: r.dialEndpoint}
	}
	r.senders.New = func() any {
		s := &sender{}
		s.router = newRouter(r, noTopics, &s.flushes)
		return s
	}
	r.ctx, r.cancel = context.WithCancel(context.Background())
	r.current.Store(&snapshot{})
	r.tick()
	r.update()
	cfg.Cluster.Handle(reachMethod, r.handleReach)
	cfg.Cluster.Handle(forwardMethod, r.handleForward)
	r.wg.Go(r.watch)
	r.wg.Go(r.maintain)
	return r
}

// Serve accepts connections on l and routes their messages. It returns nil after [Relay.Shutdown], or an error if the
// listener fails. It closes l.
func (r *Relay) Serve(l net.Listener) error { return r.serve(l, allDestinations) }

// ServeTopics is like [Relay.Serve], but delivers messages only to the topics in their routes. It is for applications
// that send to the other destinations directly.
func (r *Relay) ServeTopics(l net.Listener) error { return r.serve(l, topicsOnly) }

func (r *Relay) serve(l net.Listener, m mode) error {
	defer l.Close()
	gate := listen.NewGate(r.cfg.Conns, r.cfg.PerAddress, r.cfg.Log, "listener", l.Addr())
	ln := &listener{relay: r, mode: m, socket: l, gate: gate}
	r.mu.Lock()
	stopped := r.closed || r.stopping.Load()
	if !stopped {
		r.listeners = append(r.listeners, ln)
	}
	r.mu.Unlock()
	if stopped {
		return ErrStopped
	}
	return ln.serve()
}

// Undelivered is the error of [Relay.Send] for a message that has no destination.
type Undelivered struct {
	Reason      Reason
	Type, SubID int32
	MEID        string
}

// Error names the message and the reason.
func (e *Undelivered) Error() string {
	return fmt.Sprintf("message of type %d, subscription id %d, MEID %q has no destination: %s",
		e.Type, e.SubID, e.MEID, e.Reason)
}

// sender holds the reusable state of one call of Send.
type sender struct {
	router  *router
	flushes flushList
	msg     proto.Message
	frame   []byte
}

// Send routes a message that this node creates, such as one made from an event. It skips the topics in the route, and
// sets the source to Config.Source. It does not block and does not keep m.
//
// The error is a *[NoRoom], an *[Undelivered] (which is also counted as a drop), a *proto.SizeError, a *proto.TextError or
// [ErrStopped]. Drops in the endpoints' queues are counted but not returned.
func (r *Relay) Send(m *proto.Message) error {
	if size := m.Size(); size > int64(r.cfg.Limit) {
		return &proto.SizeError{Size: size, Limit: int64(r.cfg.Limit)}
	}
	s := r.senders.Get().(*sender)
	defer r.senders.Put(s)
	s.msg = *m
	s.msg.Src, s.msg.SrcIP = r.source, r.source
	frame, err := proto.Append(s.frame[:0], &s.msg)
	if err != nil {
		return err
	}
	s.frame = frame
	if cap(frame) > chunkSize {
		s.frame = nil
	}

	err = r.enqueue(s.router, frame, &s.msg)
	s.flushes.flush()
	s.msg = proto.Message{}
	return err
}

// enqueue routes a message of Send, unless it has to wait.
func (r *Relay) enqueue(t *router, frame []byte, m *proto.Message) error {
	r.sending.Lock()
	defer r.sending.Unlock()
	if r.stopping.Load() {
		return ErrStopped
	}

	freed := r.freed.Next()
	if t.mustWait(m, len(frame)) {
		return &NoRoom{Freed: freed}
	}

	if reason, ok := t.route(frame, m, nil); !ok {
		r.dropped[reason].Add(1)
		return &Undelivered{Reason: reason, Type: m.Type, SubID: m.SubID, MEID: string(m.MEID)}
	}
	return nil
}

// spawn runs f in a goroutine that Shutdown waits for. It returns false if Shutdown is already waiting.
func (r *Relay) spawn(f func()) bool {
	r.life.Lock()
	defer r.life.Unlock()
	if r.dead {
		return false
	}
	r.wg.Go(f)
	return true
}
