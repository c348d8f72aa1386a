package doctest_test

import (
	"maps"
	"math"
	"slices"
	"sync"
	"testing"

	"floe/scripts/floetest/needs"
)

// harm is a way in which a client can notice a procedure.
type harm string

const (
	stalled      harm = "stalled"      // new messages do not arrive
	refused      harm = "refused"      // the sender got an error
	lost         harm = "lost"         // an acknowledged message did not arrive
	missed       harm = "missed"       // the same, in a step in which the subscriber's own connection moved
	repeated     harm = "repeated"     // a message arrived again
	reordered    harm = "reordered"    // a message arrived after a later one
	misdelivered harm = "misdelivered" // a message arrived at the wrong receiver
	badTable     harm = "bad table"    // an application got input that would crash or mislead the RMR library
)

// protocol is the kind of a flow. Each kind has its own guarantees.
type protocol string

const (
	overIce        protocol = "Ice"
	overDurableIce protocol = "durable Ice"
	overNATS       protocol = "NATS"
	overRMR        protocol = "RMR"
)

// allowance is how many messages of each flow a step may harm, according to docs/use/delivery.md. No allowance covers a
// stall or a misdelivery.
type allowance map[protocol]map[harm]int

func (a allowance) of(p protocol) map[harm]int {
	if p == overRMR && a[p] == nil {
		// Applications send to each other directly, so no step may harm them. Two receivers have no common order.
		return map[harm]int{reordered: unlimited}
	}
	return a[p]
}

const (
	unlimited = math.MaxInt
	// inFlight covers the calls that are in flight while the nodes of one step stop.
	inFlight = 3
	// crashLoss covers the last seconds before a crash.
	crashLoss = 3 * messagesPerSecond
)

var (
	// natsReconnects applies whenever a node goes away. Its NATS publishers are refused until they are back, and its own
	// subscribers miss what is published meanwhile. The other subscribers lose nothing.
	natsReconnects = map[harm]int{refused: unlimited, missed: unlimited, reordered: unlimited}
	// natsCrash also covers the messages that a killed node had not passed on.
	natsCrash = map[harm]int{refused: unlimited, missed: unlimited, reordered: unlimited, lost: crashLoss}

	// unnoticed is for a step that no client may notice.
	unnoticed = allowance{}
	// newClients is for the start of a flow, while its subscription may not have reached every node.
	newClients = allowance{overIce: {lost: crashLoss}, overDurableIce: {lost: crashLoss}, overNATS: {lost: crashLoss}}
	// failover is for nodes that stop cleanly while others keep serving.
	failover = allowance{
		overIce:        {refused: inFlight, reordered: unlimited},
		overDurableIce: {refused: inFlight, reordered: unlimited, repeated: inFlight},
		overNATS:       natsReconnects,
	}
	// outage is for a clean stop of all nodes.
	outage = allowance{
		overIce:        {refused: unlimited, reordered: unlimited},
		overDurableIce: {refused: unlimited, reordered: unlimited, repeated: inFlight},
		overNATS:       natsReconnects,
	}
	// crash is for nodes that are killed and return with their data.
	crash = allowance{
		overIce:        {refused: unlimited, reordered: unlimited, lost: crashLoss},
		overDurableIce: {refused: unlimited, reordered: unlimited, repeated: crashLoss},
		overNATS:       natsCrash,
	}
	// crashOfARelay is a crash while RMR messages pass through the nodes. Senders use the dead one until their next table.
	crashOfARelay = allowance{
		overIce:  crash[overIce],
		overNATS: natsCrash,
		overRMR:  {refused: crashLoss, lost: crashLoss, reordered: unlimited},
	}
	// lostDisk is for nodes that are killed and do not return, while others keep serving.
	lostDisk = allowance{
		overIce:        {refused: inFlight, reordered: unlimited, lost: crashLoss},
		overDurableIce: {refused: inFlight, reordered: unlimited, lost: crashLoss},
		overNATS:       natsCrash,
	}
)

// steadyRun is how many consecutive messages show that a flow works, or that it is refused.
const steadyRun = 4

// ledger compares what the sender of a flow was told with what its receivers got. Messages are numbered from 0. It is
// safe for concurrent use.
type ledger struct {
	mu      sync.Mutex
	acked   []bool // by number, for each send that has returned
	arrived map[int]bool
	newest  int          // the highest number that has arrived
	judged  int          // the messages below this number belong to earlier steps
	noticed map[harm]int // what the receivers have noticed in this step
	// sentAtMove is the number of messages that had been begun when the subscriber's connection last ended or began.
	sentAtMove int
}

func newLedger() *ledger { return &ledger{arrived: map[int]bool{}, noticed: map[harm]int{}} }

// next returns the number of the next message, or of the one in flight.
func (l *ledger) next() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.acked)
}

func (l *ledger) recordSend(acked bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.acked = append(l.acked, acked)
}

func (l *ledger) recordArrival(number int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case l.arrived[number]:
		l.noticed[repeated]++
	case number < l.newest:
		l.noticed[reordered]++
	}
	l.arrived[number] = true
	l.newest = max(l.newest, number)
}

// recordMove notes that the subscriber has lost its connection, or has a new one.
func (l *ledger) recordMove() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.sentAtMove = len(l.acked) + 1
}

func (l *ledger) recordHarm(h harm) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.noticed[h]++
}

// judge returns the harm beyond what is allowed, for a step that ended while message last was in flight. The step's
// messages reach up to the first steady run after that one. If there is no such harm, the next step begins there.
func (l *ledger) judge(last int, allowed map[harm]int) map[harm]int {
	l.mu.Lock()
	defer l.mu.Unlock()
	end, steady := l.findRun(last, true)
	if !steady {
		return map[harm]int{stalled: len(l.acked) - last}
	}
	found := maps.Clone(l.noticed)
	for number := l.judged; number < end; number++ {
		switch {
		case !l.acked[number]:
			found[refused]++
		case l.arrived[number]:
		case l.sentAtMove > l.judged:
			found[missed]++
		default:
			found[lost]++
		}
	}
	maps.DeleteFunc(found, func(h harm, count int) bool { return count <= allowed[h] })
	if len(found) == 0 {
		l.judged = end
		clear(l.noticed)
	}
	return found
}

// isRefused reports whether a steady run of messages after last was refused, and did not arrive.
func (l *ledger) isRefused(last int) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	_, found := l.findRun(last, false)
	return found
}

// findRun returns the end of the first steady run after message last in which all messages were acknowledged and have
// arrived or, if delivered is false, neither.
func (l *ledger) findRun(last int, delivered bool) (end int, found bool) {
	length := 0
	for number := last + 1; number < len(l.acked); number++ {
		length++
		if l.acked[number] != delivered || l.arrived[number] != delivered {
			length = 0
		}
		if length == steadyRun {
			return number + 1, true
		}
	}
	return 0, false
}

func TestJudgeCountsHarmBeyondTheAllowance(t *testing.T) {
	for name, c := range map[string]struct {
		refused, arrivals []int // of the messages 0 to 7; the step ends at 2
		allowed, want     map[harm]int
	}{
		"last in flight": {arrivals: []int{0, 1, 2, 3, 4, 5, 6}},
		"stalled":        {arrivals: []int{0, 1, 2}, want: map[harm]int{stalled: 6}},
		"unsteady":       {arrivals: []int{0, 1, 2, 3, 4, 6, 7}, allowed: natsReconnects, want: map[harm]int{stalled: 6}},
		"refused":        {refused: []int{1}, arrivals: []int{0, 2, 3, 4, 5, 6}, want: map[harm]int{refused: 1}},
		"allowed loss":   {arrivals: []int{0, 2, 3, 4, 5, 6}, allowed: map[harm]int{lost: 1}},
		"greater loss":   {arrivals: []int{2, 3, 4, 5, 6}, allowed: map[harm]int{lost: 1}, want: map[harm]int{lost: 2}},
		"repeated":       {arrivals: []int{0, 1, 0, 2, 3, 4, 5, 6}, want: map[harm]int{repeated: 1}},
		"reordered":      {arrivals: []int{1, 0, 2, 3, 4, 5, 6}, want: map[harm]int{reordered: 1}},
	} {
		l := newLedger()
		for number := range 8 {
			l.recordSend(!slices.Contains(c.refused, number))
		}
		for _, number := range c.arrivals {
			l.recordArrival(number)
		}
		if got := l.judge(2, c.allowed); !maps.Equal(got, c.want) {
			t.Errorf("%s: harm = %v, want %v", name, got, c.want)
		}
	}
}

func TestJudgeExcusesALossOnlyInTheStepInWhichTheSubscriberMoved(t *testing.T) {
	l := newLedger()
	// step loses its first message, and delivers a steady run.
	step := func() map[harm]int {
		first := l.next()
		l.recordSend(true)
		for range steadyRun {
			l.recordArrival(l.next())
			l.recordSend(true)
		}
		return l.judge(first, natsReconnects)
	}

	l.recordMove()
	if got := step(); len(got) > 0 {
		t.Errorf("with a move: harm = %v, want none", got)
	}
	if got, want := step(), (map[harm]int{lost: 1}); !maps.Equal(got, want) {
		t.Errorf("in the next step: harm = %v, want %v", got, want)
	}
}

// Each of these commands succeeds, so only the clients show the harm.
func TestJudgeNoticesHarmfulCommands(t *testing.T) {
	needs.Heavy(t)
	t.Parallel()
	d := newDrill(t)
	d.runLines("floe start")
	d.startTraffic("127.0.0.1")
	d.runLines("floe unlink ice.in ice.out\nfloe unlink nats.in nats.out\nfloe link nats.in durable\nfloe link ice.in nats.out")
	d.loadRoute(d.rmr.otherReceiver())
	d.eventually("the sender has the wrong route", func() bool { return d.rmr.route() == d.rmr.otherReceiver() })
	d.letTrafficRun(steadyRun)
	d.runLines("floe link ice.in ice.out\nfloe link nats.in nats.out")

	d.known = []string{
		"sabotage: Ice lost", "sabotage: NATS lost", "sabotage: NATS misdelivered",
		"sabotage: RMR misdelivered", "sabotage: durable Ice misdelivered",
	}
	if got := d.findHarm("sabotage", unnoticed); !d.isKnown(got) {
		t.Errorf("harm = %v, want %q", got, d.known)
	}
}
