package workload

import (
	"net"
	"strconv"
	"strings"
	"sync"
	"time"

	"floe/scripts/suite/check"
	"floe/scripts/suite/history"
	"floe/scripts/suite/ice"
	"floe/transport/ice/proto"
)

const slowSubscriber = "slow"

// BacklogSubscribers names the subscribers of each topic of the backlogs workload.
var BacklogSubscribers = []string{slowSubscriber, string(check.Stalled), string(check.Unreachable)}

// receiptTime is the longest time that one record of consecutive arrivals covers.
const receiptTime = 100 * time.Millisecond

// backlogSubscriber is an Ice object that is slow, or stalled or unreachable while it is stopped.
type backlogSubscriber struct {
	net.Listener
	records    *history.Log
	node, name string
	server     *ice.Server

	mu         sync.Mutex
	delay      time.Duration
	restsUntil int64
	resumed    chan struct{} // nil unless the subscriber is stopped
	stoppedAt  int64
	receipt    check.BacklogRecord // the arrivals that are not written yet
	highest    int
}

// newBacklogSubscriber starts a subscriber. The slow one replies after the delay, and the others are stopped.
func newBacklogSubscriber(records *history.Log, node, name, host string,
	delay time.Duration) (*backlogSubscriber, error) {
	l, err := net.Listen("tcp", host+":0")
	if err != nil {
		return nil, err
	}
	s := &backlogSubscriber{Listener: l, records: records, node: node, name: name}
	if name == slowSubscriber {
		s.delay = delay
	}
	s.stop()
	s.stoppedAt = 0 // it has never been served
	s.server = ice.Serve(s, s.arrived)
	return s, nil
}

// Accept implements net.Listener. A stopped unreachable subscriber closes new connections. It keeps an established one,
// because breaking it could lose events without a crash.
func (s *backlogSubscriber) Accept() (net.Conn, error) {
	for {
		conn, err := s.Listener.Accept()
		s.mu.Lock()
		refuse := s.name == string(check.Unreachable) && s.resumed != nil
		s.mu.Unlock()
		if err != nil || !refuse {
			return conn, err
		}
		_ = conn.Close() // nothing was written
	}
}

// arrived records an event, and only then delays the reply. Otherwise an event from before a crash could be recorded
// after one from the next process.
func (s *backlogSubscriber) arrived(r *proto.Request) {
	if string(r.Operation) != "event" {
		return // a liveness ping from floe
	}
	text, _ := ice.ReadText(r.Encaps)
	digits, _, _ := strings.Cut(text, " ")
	number, _ := strconv.Atoi(digits)
	if number < 0 || text != backlogPayload(s.node, number) {
		number = 0
	}
	s.mu.Lock()
	now := s.records.Now()
	if s.receipt.Kind == "" || number != s.receipt.Last+1 || now-s.receipt.Start > int64(receiptTime) {
		s.flush()
		s.receipt = check.BacklogRecord{Kind: check.Received, Node: s.node, Subscriber: s.name, First: number}
		s.receipt.Start = now
	}
	s.receipt.Last, s.receipt.End, s.highest = number, now, max(s.highest, number)
	delay, resumed := s.delay, s.resumed
	if rest := time.Duration(s.restsUntil - now); s.restsUntil > 0 && rest > -hurryTime {
		delay = rest
	}
	s.mu.Unlock()

	time.Sleep(delay)
	if s.name == string(check.Stalled) && resumed != nil {
		<-resumed
	}
}

// flush writes the pending receipt. The caller holds s.mu.
func (s *backlogSubscriber) flush() {
	if s.receipt.Kind != "" {
		s.records.Write(s.receipt)
	}
	s.receipt = check.BacklogRecord{}
}

// position returns the highest number that has arrived.
func (s *backlogSubscriber) position() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.highest
}

func (s *backlogSubscriber) stop() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.name != slowSubscriber && s.resumed == nil {
		s.resumed, s.stoppedAt = make(chan struct{}), s.records.Now()
	}
}

func (s *backlogSubscriber) resume() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.resumed == nil {
		return
	}
	s.records.Write(check.BacklogRecord{Kind: check.BacklogKind(s.name), Node: s.node, Subscriber: s.name,
		Span: check.Span{Start: s.stoppedAt, End: s.records.Now()}})
	close(s.resumed)
	s.resumed = nil
}

func (s *backlogSubscriber) restAndHurry() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.restsUntil = s.records.Now() + int64(restTime)
}

// release resumes the subscriber and ends its delay.
func (s *backlogSubscriber) release() {
	s.resume()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.delay = 0
}

// close stops a subscriber that has been released.
func (s *backlogSubscriber) close() {
	s.server.Close()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.flush()
}
