package client

import (
	"flag"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"floe/fsm"
	"floe/scripts/floetest/memnet"
	"floe/scripts/floetest/virtual"
	"floe/transport/delivery"
	"floe/transport/ice/proto"
)

var (
	simulationCount = flag.Int("simulations", 8, "how many lines TestSimulatedLines draws")
	simulationSeed  = flag.Uint64("seed", 1, "the seed of the first line; the others count up")
)

// TestSimulatedLines checks on any line that:
//   - a link that needs clearly less than its share catches up, and a quiet link waits only for what is in flight;
//   - saturated links to floe fill the line, and little crosses it twice;
//   - events keep their order, none is lost, and a link to floe repeats none.
//
// To repeat a line, use -seed N -simulations 1.
func TestSimulatedLines(t *testing.T) {
	quiet := linkCase{Load: quietLoad, Size: 64, Pause: time.Second}
	steady := linkCase{Load: steadyLoad, Size: 64, Pause: 15 * time.Millisecond}
	saturated := linkCase{Load: saturatedLoad, Size: 1000}
	refused := linkCase{Load: refusedLoad, Size: 16e3, Pause: 250 * time.Millisecond, Durable: true}
	for name, c := range map[string]lineCase{
		"rare turns":       {Rate: 32e3, Trip: oceanTrip, Links: []linkCase{steady, saturated}},
		"behind after cut": {Rate: 64e3, Trip: oceanTrip, Cut: 10 * time.Second, Links: []linkCase{steady, saturated, saturated}},
		"distant IceStorm": {Rate: 1e6, Trip: 700 * time.Millisecond, IceStorm: true, Links: []linkCase{steady}},
		"tunnel":           {Rate: 125e3, Trip: oceanTrip, Proxy: true, Links: []linkCase{quiet, saturated}},
		"fast tunnel": {Rate: 4e6, Trip: 16 * time.Millisecond, Proxy: true, Links: []linkCase{
			{Load: saturatedLoad, Size: 10e3, Durable: true}, {Load: steadyLoad, Size: 3500, Pause: 10 * time.Millisecond},
		}},
		"crowded":          {Rate: 16e3, Trip: oceanTrip, Links: append(slices.Repeat([]linkCase{saturated}, 16), quiet)},
		"crowded and fast": {Rate: 2e6, Trip: oceanTrip, Links: append(slices.Repeat([]linkCase{saturated}, 16), quiet)},
		"late start":       {Rate: 125e3, Trip: oceanTrip, Proxy: true, Lookup: true, Links: []linkCase{quiet, saturated}},
		"slower line":      {FirstRate: 400e3, Rate: 125e3, Trip: oceanTrip, Proxy: true, Links: []linkCase{quiet, saturated}},
		"bursts":           {Rate: 1e6, Trip: oceanTrip, Links: []linkCase{{Load: steadyLoad, Size: 2000, Pause: 10 * time.Millisecond, Burst: 200}}},
		"full target":      {Rate: 2e6, Trip: oceanTrip, Links: []linkCase{refused}},
	} {
		memnet.Run(t, name, func(t *testing.T) { simulateLine(t, c) })
	}
	for i := range uint64(*simulationCount) {
		seed := *simulationSeed + i
		memnet.Run(t, fmt.Sprint("seed ", seed), func(t *testing.T) { simulateLine(t, drawLine(seed)) })
	}
}

func simulateLine(t *testing.T, c lineCase) {
	virtual.SampleForRace(t)
	t.Logf("%+v", c)
	r := startLine(t, c)
	delay := c.longestDelay(steadyLoad)
	if c.FirstRate > 0 {
		r.far.setRate(c.FirstRate)
		r.publishFor(5*time.Second + 4*c.Trip)
		r.far.setRate(c.Rate)
		r.publishFor(10*time.Second + 6*delay) // for what was sent, and what was published, at the old rate
	}
	if c.Cut > 0 {
		r.publishFor(2*time.Second + 4*c.Trip)
		r.far.with(func() { r.far.downUntil = time.Now().Add(c.Cut) })
		r.far.cut()
		r.publishFor(3 * c.Cut) // for the outage, the backoff, and the backlog of both
	}
	r.publishFor(2*time.Second + 10*c.Trip + delay)
	if c.Lookup {
		r.links[0].waits = false
		r.links[0].due = time.Now()
		r.publishFor(2*time.Second + 10*c.Trip + 3*delay)
	}

	settled := time.Now()
	r.publishFor(5*time.Second + 2*delay)
	r.checkDelays(settled)
	if !c.IceStorm {
		r.checkUse(settled)
		r.checkWaste()
	}
	r.drain()
	r.checkLosses()
}

// lineRun is a lineCase in progress. Each link has a topic, which is named by its index.
type lineRun struct {
	lineCase
	t     *testing.T
	far   *farNode
	near  *fixture
	links []*linkRun

	// The full target, guarded by far.mu.
	fullUntil     time.Time
	acceptedBytes int
}

type linkRun struct {
	linkCase
	topic  string
	due    time.Time // of the next event
	waits  bool      // it publishes nothing yet
	events []eventTimes
	next   int // the number after the newest event that has arrived
}

type eventTimes struct{ published, arrived time.Time }

// startLine starts a sender with a node's default timing.
func startLine(t *testing.T, c lineCase) *lineRun {
	r := &lineRun{lineCase: c, t: t, far: newFarNode(t, c.Rate, c.Trip)}
	r.far.with(func() {
		r.far.buffered = c.Proxy
		r.far.serial = c.IceStorm
		r.far.isFull = r.isFull
		r.far.slowLookup = c.Lookup
	})
	hub := delivery.Config{Interval: time.Minute, FirstDelay: 50 * time.Millisecond, ReapEvery: time.Second}
	r.near = r.far.unlinkedSender(Config{}, hub, delivery.BudgetConfig{SpoolDir: t.TempDir(), SpoolBytes: 1 << 30, Sync: time.Second})
	target := otherCluster
	if c.IceStorm {
		target = r.far.asIceStorm()
	}
	for i, l := range c.Links {
		topic := strconv.Itoa(i)
		r.near.group.must(fsm.CreateTopic{Name: topic})
		if l.Durable {
			r.near.group.must(fsm.SetPolicy{Policy: fsm.Policy{Pattern: topic, Durable: true}})
		}
		r.near.group.must(fsm.Link{From: topic, Remote: &target})
		r.links = append(r.links, &linkRun{linkCase: l, topic: topic, due: time.Now(), waits: c.Lookup && i == 0})
	}
	r.near.Resume()
	return r
}

// parse returns the link and the number in an event's name.
func (r *lineRun) parse(name string) (*linkRun, int) {
	topic, number, _ := strings.Cut(name, "/")
	i, _ := strconv.Atoi(topic)
	n, _ := strconv.Atoi(number)
	return r.links[i], n
}

// isFull lets a full target accept its first second of the line, and then a request whenever its subscriber has taken
// the previous one.
func (r *lineRun) isFull(request *proto.Request) bool {
	var work time.Duration
	proto.ForEachEvent(request.Encaps, func(e proto.Event) {
		if l, _ := r.parse(string(e.Operation)); l.Load == refusedLoad {
			work += l.Pause
		}
	})
	if work == 0 {
		return false
	}
	if time.Now().Before(r.fullUntil) {
		return true
	}
	r.acceptedBytes += len(request.Encaps)
	if r.acceptedBytes > r.Rate {
		r.fullUntil = time.Now().Add(work)
	}
	return false
}

// backlog returns the bytes that the links with a backlog have waiting in all. It is far more than may be in flight.
func (r *lineRun) backlog() int { return min(3*r.window()+2*r.Rate+2*r.bytesIn(r.round()), 40e6) }

func (r *lineRun) publishFor(d time.Duration) {
	backlog := r.backlog() / max(1, r.count(saturatedLoad))
	isDue := func(l *linkRun) bool {
		if l.waits {
			return false
		}
		if l.hasBacklog() {
			return (len(l.events)-l.next)*l.wireSize() < backlog
		}
		return !l.due.After(time.Now())
	}
	for end := time.Now().Add(d); time.Now().Before(end); {
		for _, l := range r.links {
			for isDue(l) {
				r.near.Topic(l.topic).Publish(sized(l.topic+"/"+strconv.Itoa(len(l.events)), l.Size), nil)
				l.events = append(l.events, eventTimes{published: time.Now()})
				if burst := max(1, l.Burst); len(l.events)%burst == 0 {
					l.due = l.due.Add(time.Duration(burst) * l.Pause)
				}
			}
		}
		time.Sleep(50 * time.Millisecond)
		r.collect()
	}
}

// mayBeInDoubt reports whether a request can have an unknown outcome, because IceStorm detects no duplicates.
func (r *lineRun) mayBeInDoubt() bool { return r.IceStorm && r.Cut > 0 }

// collect records the events that have arrived, and checks their order.
func (r *lineRun) collect() {
	r.far.with(func() {
		for _, name := range r.far.got {
			l, n := r.parse(name)
			mayRepeat := l.Durable && r.mayBeInDoubt()
			if n >= l.next {
				l.events[n].arrived = r.far.arrived[name]
				l.next = n + 1
			} else if !mayRepeat {
				r.t.Fatalf("order: event %s arrived after number %d", name, l.next-1)
			}
		}
		r.far.got = nil
		clear(r.far.arrived)
	})
}

func (r *lineRun) checkDelays(since time.Time) {
	for _, l := range r.links {
		// This is a documented limit: the spool keeps a link's reservation for only 30 s.
		mayMissTurns := !l.Durable && r.round() > 30*time.Second
		if l.hasBacklog() || mayMissTurns {
			continue
		}
		var longest time.Duration
		for _, e := range l.events {
			switch {
			case e.published.Before(since):
			case e.arrived.IsZero():
				longest = max(longest, time.Since(e.published))
			default:
				longest = max(longest, e.arrived.Sub(e.published))
			}
		}
		if limit := r.longestDelay(l.Load) + r.timeOfBursts(); longest > limit {
			r.t.Errorf("delay: an event of %s link %s took %v, want at most %v", l.Load, l.topic, longest, limit)
		}
	}
}

// checkUse checks that new events have filled the line, if any link is saturated.
func (r *lineRun) checkUse(since time.Time) {
	if r.count(saturatedLoad) == 0 {
		return
	}
	delivered := 0
	for _, l := range r.links {
		for _, e := range l.events {
			if e.arrived.After(since) {
				delivered += l.wireSize()
			}
		}
	}
	want := r.bytesIn(time.Since(since))*9/10 - r.request()
	want -= want * r.count(refusedLoad) / (1 + r.count(saturatedLoad)) // attempts may use that link's share
	if delivered < want {
		r.t.Errorf("use: %d bytes were delivered in %v, want at least %d", delivered, time.Since(since), want)
	}
}

// checkWaste checks the requests that followed a refused one. Only the first refusal may cost a whole window.
func (r *lineRun) checkWaste() {
	r.far.with(func() {
		limit := r.count(refusedLoad) * (r.window() + 2*r.request() + r.acceptedBytes/2)
		if r.far.outOfOrder > limit {
			r.t.Errorf("waste: %d bytes followed a refused request, want at most %d", r.far.outOfOrder, limit)
		}
	})
}

// drain makes room at the full target, and waits until all backlogs should have arrived.
func (r *lineRun) drain() {
	r.far.with(func() { r.far.isFull = nil })
	wait := 10*time.Second + 30*r.Trip + r.timeOf(3*r.backlog())
	if r.IceStorm {
		wait += time.Duration(2*r.backlog()/r.request()) * r.Trip
	}
	time.Sleep(wait)
	r.collect()
}

func (r *lineRun) checkLosses() {
	doubtful := map[string]int{}
	for _, topic := range r.near.Stats().Topics {
		for _, receiver := range topic.Receivers {
			doubtful[topic.Name] = int(receiver.Dropped[delivery.Doubtful])
		}
	}
	for _, l := range r.links {
		missing, allowed := 0, 0
		for _, e := range l.events {
			if e.arrived.IsZero() {
				missing++
			}
		}
		if r.mayBeInDoubt() && !l.Durable {
			allowed = min(doubtful[l.topic], r.request()/l.Size)
		}
		if missing > allowed {
			r.t.Errorf("loss: %d events of %s link %s have not arrived, want at most %d", missing, l.Load, l.topic, allowed)
		}
	}
}
