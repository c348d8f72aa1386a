package client

import (
	"sync"
	"time"

	"floe/transport/internal/monotime"
)

const (
	// maxWindow limits the bytes that await a reply on one connection; see windowLimit.
	maxWindow = 32 << 20
	// A proxy acknowledges at once, so TCP would not block the writer until megabytes wait there. The window is therefore
	// about 1.5 times what the line has lately answered in windowTime plus its round trip, and at least minWindow.
	windowTime = 2 * time.Second
	minWindow  = 64 << 10
	// maxTrip limits that round trip, which includes the time that a large event needs to cross the line.
	maxTrip = 2 * time.Second

	// A request holds 1/requestShare of the bytes in flight, and at least minRequest. Requests are thus large on a fast line,
	// and no link waits long for another's turn on a slow one.
	requestShare = 16
	minRequest   = 8 << 10
	// A fast line without delay has little in flight. Its requests hold 1/answeredShare of what it has lately answered.
	answeredShare = 512
	// fillingRequests is how many full requests fill any line. The rest of maxRequests lets the bytes in flight grow.
	fillingRequests = maxRequests * 3 / 4

	// The kernel holds lineUnsent bytes beyond TCP's window, and the writer gathers lineWrite. A quiet link waits for both.
	lineUnsent = 32 << 10
	lineWrite  = 16 << 10

	// A line that owes a reply takes no new requests after lateReply, and is replaced after lineSilence. Both grow with
	// its round trip.
	lateReply   = 500 * time.Millisecond
	lineSilence = 10 * time.Second
	// slowestLine is the rate, in bytes per second, that is assumed if a proxy hides TCP's progress.
	slowestLine = 64_000 / 8
)

// line shares one connection among the links that use it. They take turns, so a quiet link does not wait for the backlog
// of a busy one. Congestion is left to TCP, which blocks the writer. No other lock is taken while mu is held.
type line struct {
	mu       sync.Mutex
	limit    int   // of inFlight
	inFlight int   // the sum of sizes
	sizes    []int // of the unanswered requests, oldest first
	peer     peerKind
	trip     time.Duration // of the last request that was answered
	owedAt   time.Time     // when the oldest unanswered request became the oldest

	answered     throughput
	shortestTrip time.Duration
	// carried is the most bytes in flight that the line has answered within windowTime, since it last needed longer.
	// It keeps the window open between bursts, when little is answered only because little is sent.
	carried int

	waiting   linkQueue // the links that found the line closed
	quiet     linkQueue // the quiet links that have something to send
	quietWent bool      // whether one of those had the last turn
}

// peerKind is what the replies on a connection have shown about the receiver.
type peerKind int

const (
	peerUnknown peerKind = iota
	// peerSerial is an IceStorm. Each link has one request in flight, and the limit does not apply.
	peerSerial
	// peerPipelined executes the requests of a link in order.
	peerPipelined
)

// turn is a link's permission to send one request.
type turn struct {
	bytes    int // the size of a full request, or 0 if the receiver takes one at a time
	inFlight int // bytes of all links
	trip     time.Duration
}

// departure describes a request that was sent.
type departure struct {
	at       time.Time
	bytes    int
	inFlight int // on the line, including this request
}

// start prepares a new line, whose window is at most limit.
func (l *line) start(limit int) {
	l.shortestTrip = maxTrip
	l.limit = min(limit, minWindow)
}

// window returns the bytes in flight that the recent replies justify.
func (l *line) window() int {
	bytes := float64(l.answered.bytes) * (windowTime + l.shortestTrip).Seconds()
	return int(min(max(bytes, float64(l.carried), minWindow), maxWindow))
}

// open reports whether a request may be sent. It may then exceed the limit, so that an event of any size gets its turn.
// A silent line may be cut. New events then stay in their queues, where the spool keeps them through a crash.
func (l *line) open() bool {
	if l.peer == peerSerial || l.inFlight == 0 {
		return true
	}
	replyIsLate := time.Since(l.owedAt) > max(lateReply, 2*l.trip)
	return l.inFlight < l.limit && !replyIsLate
}

// admit gives a link its turn, or else queues it for next. Only the connection's writer calls it.
func (l *line) admit(s *link) (t turn, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	t = turn{inFlight: l.inFlight, trip: l.trip}
	if l.peer == peerSerial || s.origin == "" {
		return t, true
	}
	if !l.open() {
		l.waiting.add(s)
		return t, false
	}
	l.quiet.remove(s)
	t.bytes = l.fullRequest()
	return t, true
}

// fullRequest returns the size of a full request. It exceeds forwardBytes only as far as one link needs that to fill the line,
// because a link that sends from the spool may have no more than forwardBytes ready for its turn.
func (l *line) fullRequest() int {
	size := max(minRequest, l.inFlight/requestShare, l.answered.bytes/answeredShare)
	return min(size, max(forwardBytes, l.inFlight/fillingRequests))
}

// wake lets a quiet link go before the busy ones.
func (l *line) wake(s *link) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.quiet.add(s)
}

// next returns the link that goes before the connection's other ready sources, or nil. Woken links get only every second
// turn, so that they cannot starve the busy ones.
func (l *line) next() *link {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.open() {
		return nil
	}
	l.quietWent = !l.quietWent && !l.quiet.empty()
	if l.quietWent {
		return l.quiet.pop()
	}
	return l.waiting.pop()
}

func (l *line) send(bytes int, now time.Time) departure {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.inFlight == 0 {
		l.owedAt = now
	}
	l.inFlight += bytes
	l.sizes = append(l.sizes, bytes)
	return departure{now, bytes, l.inFlight}
}

// answer records a reply, and reports whether a waiting link may send now.
func (l *line) answer(d departure, peer peerKind, limit int) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.inFlight -= d.bytes
	l.sizes = l.sizes[1:]
	l.owedAt = time.Now()
	l.trip = l.owedAt.Sub(d.at)
	l.shortestTrip = min(l.shortestTrip, l.trip)
	l.answered.add(monotime.Of(l.owedAt), d.bytes)
	if l.trip > windowTime {
		l.carried = 0
	} else {
		l.carried = max(l.carried, d.inFlight)
	}
	l.limit = min(limit, l.window())
	if peer != peerUnknown {
		l.peer = peer
	}
	return !l.waiting.empty() && l.open()
}

// answersBy reports whether a request that is sent now should have its reply by then, even if the round trip doubles.
func (l *line) answersBy(deadline time.Time) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return 2*l.trip < time.Until(deadline)
}

// transit returns how long the oldest request may need to cross the slowest line.
func (l *line) transit() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.sizes) == 0 {
		return 0
	}
	return time.Duration(l.sizes[0]) * time.Second / slowestLine
}

// overdue reports whether the line has been silent for far longer than its oldest request should take. A load balancer can
// keep a dead connection open, and a new connection to the same node repeats no event.
func (l *line) overdue(silence time.Duration) bool {
	transit := l.transit()
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.peer == peerPipelined && silence > lineSilence+transit+2*l.trip
}

// windowLimit returns the most bytes in flight on one line. All lines together get about a quarter of the queues' memory,
// because events in flight cannot move to the spool.
func (c *Client) windowLimit() int {
	return min(maxWindow, c.config.QueueMemory/4/max(2, c.homes.count()))
}
