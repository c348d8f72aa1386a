package differential

import (
	"fmt"
	"math/rand/v2"
	"time"
)

// scenario describes one subscriber process and its events. Each topic gets a burst, on which the process works at its
// own pace for two phases. It then works at full speed, so that a backlog of hours fits into a short case.
type scenario struct {
	seed       uint64
	transport  string
	threads    int
	retryCount int
	work       time.Duration // for each event
	topics     []topic
	phases     [2]phase
	nodes      int // of floe, and replicas of IceStorm
	// An asynchronous process takes each event at once. One further thread does the work, and replies.
	asynchronous bool
	long         longEvent
}

// longEvent is an event of the first topic that takes much longer than the others. If work is 0, there is none.
type longEvent struct {
	number int
	work   time.Duration
}

// phase is a time of work, followed by a pause of the whole process.
type phase struct{ length, pause time.Duration }

// topic is a topic with its subscription.
type topic struct {
	name, mode string
	durable    bool // only in floe
	node       int  // the index of the node at which its events are published
	size       int
	burst      int
	late       int // the number of events that are published after the first phase
	// The events of a linked topic are published on another topic, and cross a link with linkCost.
	linked   bool
	linkCost int
}

// costLevels is the number of different costs. An event's cost is its number modulo costLevels.
const costLevels = 4

func pick[T any](r *rand.Rand, choices ...T) T { return choices[r.IntN(len(choices))] }

// draw returns the scenario of a seed. All its times are proportional to the send timeout.
func draw(seed uint64, timeout time.Duration) scenario {
	r := rand.New(rand.NewPCG(seed, 0))
	percent := func(from, to int) time.Duration { return timeout * time.Duration(from+r.IntN(to-from+1)) / 100 }
	s := scenario{
		seed:       seed,
		transport:  pick(r, "tcp", "tcp", "ssl", "ws", "wss"),
		threads:    pick(r, 1, 1, 1, 2, 4),
		retryCount: pick(r, 0, 0, 0, 2, -1),
		work:       pick(r, 0, timeout/3000, timeout/600, timeout/150, timeout/60, timeout/60, timeout/15),
	}
	for i := range pick(r, 1, 1, 2, 3) {
		s.topics = append(s.topics, drawTopic(r, fmt.Sprintf("s%d-%d", seed, i)))
	}
	// The work on an ordinary event and a pause together stay below half of the timeout.
	s.phases = [2]phase{
		{length: percent(50, 130), pause: pick(r, 0, 0, percent(5, 40))},
		{length: percent(70, 100), pause: pick(r, 0, 0, percent(5, 40))},
	}
	s.asynchronous = r.IntN(4) == 0
	s.nodes = pick(r, 1, 1, 3)
	for i := range s.topics {
		s.topics[i].node = i % s.nodes
	}
	if r.IntN(2) == 0 {
		// The first event finds a new connection, and the last before the second phase an idle or a full connection.
		first := s.topics[0]
		events := first.expected(first.burst + first.late)
		s.long.number = pick(r, events[0], events[len(events)-1])
		s.long.work = pick(r, percent(65, 90), percent(110, 170), percent(170, 250))
	}
	return s
}

func drawTopic(r *rand.Rand, name string) topic {
	const headerBytes = 50 // roughly
	t := topic{
		name:    name,
		mode:    pick(r, "oneway", "oneway", "oneway", "batch", "twoway", "ordered"),
		durable: r.IntN(6) == 0,
		size:    pick(r, 16, 100, 300, 300, 1000, 10_000, 200_000),
		late:    pick(r, 0, 1, 20),
		linked:  r.IntN(4) == 0,
	}
	// A burst fits into the subscriber's socket, into both sockets, or into neither.
	bytes := pick(r, 2_000, 60_000, 300_000, 800_000, 1_500_000, 1_500_000, 6_000_000)
	limit := 10_000
	if t.durable || t.mode == "twoway" || t.mode == "ordered" {
		limit = 500 // such events wait in the server for replies, so more would only cost processor time
	}
	t.burst = 1 + min(bytes/(t.size+headerBytes), limit)
	if t.linked {
		t.linkCost = r.IntN(costLevels)
	}
	return t
}

func (s scenario) promises(t topic) promises {
	return promises{inOrder: s.threads == 1 || t.mode == "ordered", atMostOnce: !t.durable}
}

func (s scenario) String() string {
	text := fmt.Sprintf("%s, %d threads, retryCount %d, %v per event", s.transport, s.threads, s.retryCount, s.work)
	text += fmt.Sprintf(", %d nodes, asynchronous %t", s.nodes, s.asynchronous)
	if s.long.work > 0 {
		text += fmt.Sprintf(", %v for event %d", s.long.work, s.long.number)
	}
	for _, p := range s.phases {
		text += fmt.Sprintf("; works %v, pauses %v", p.length, p.pause)
	}
	for _, t := range s.topics {
		text += fmt.Sprintf("\n%+v", t)
	}
	return text
}

// source returns the name of the topic on which the events are published.
func (t topic) source() string {
	if t.linked {
		return t.name + "-source"
	}
	return t.name
}

// total returns the number of all events. The case ends with one event of each cost.
func (t topic) total() int { return t.burst + t.late + costLevels }

// expected returns the numbers of the events that are for the subscriber, once that many have been published.
func (t topic) expected(published int) (events []int) {
	for number := range published {
		if t.linkCost == 0 || number%costLevels <= t.linkCost {
			events = append(events, number)
		}
	}
	return events
}
