package client

import (
	"math"
	"math/rand/v2"
	"time"
)

// lineCase describes a line and the links that share it. Its methods derive the bounds of TestSimulatedLines. They use
// none of the product's constants, so that a change to one cannot move a bound.
type lineCase struct {
	Rate     int // bytes per second
	Trip     time.Duration
	Proxy    bool          // at the sending site, with unlimited buffers
	Cut      time.Duration // the length of one outage, or 0
	IceStorm bool
	// FirstRate, if not 0, is the rate before the line changes to Rate.
	FirstRate int
	// Lookup sends each lookup of a link's target over the line. The first link then starts only once the others fill it.
	Lookup bool
	Links  []linkCase
}

type linkCase struct {
	Load    linkLoad
	Size    int           // of an event's payload
	Pause   time.Duration // between two events that are published, or that a full target accepts
	Durable bool
	Burst   int // if not 0, a steady link publishes this many events at once, at the same average rate
}

type linkLoad string

const (
	quietLoad     linkLoad = "quiet"     // small and rare events
	steadyLoad    linkLoad = "steady"    // clearly less than the link's share
	saturatedLoad linkLoad = "saturated" // always a backlog
	refusedLoad   linkLoad = "refused"   // always a backlog, for a target that is full
)

func drawLine(seed uint64) lineCase {
	random := rand.New(rand.NewPCG(seed, 0))
	between := func(low, high int) int { // each order of magnitude is equally likely
		return int(math.Round(float64(low) * math.Pow(float64(high)/float64(low), random.Float64())))
	}
	oneIn := func(n int) bool { return random.IntN(n) == 0 }
	c := lineCase{
		Rate:     between(8e3, 8e6),
		Trip:     time.Duration(between(10, 1500)) * time.Millisecond,
		Proxy:    oneIn(2),
		IceStorm: oneIn(4),
		Links:    make([]linkCase, between(1, 16)),
	}
	if oneIn(3) {
		c.Cut = time.Duration(between(100, 10_000)) * time.Millisecond
	}
	for i := range c.Links {
		l := &c.Links[i]
		l.Load = []linkLoad{quietLoad, steadyLoad, saturatedLoad}[random.IntN(3)]
		l.Durable = oneIn(3)
		if i == 0 && !c.IceStorm && oneIn(4) {
			l.Load = refusedLoad
			l.Durable = true
		}
		switch l.Load {
		case quietLoad:
			l.Size = 64
			l.Pause = time.Duration(between(1000, 5000)) * time.Millisecond
		case steadyLoad:
			l.Size = between(64, 4096)
		default:
			l.Size = between(max(64, c.Rate/1000), 16e3) // more events would only slow the test
		}
	}
	for i := range c.Links {
		l := &c.Links[i]
		if l.Load == steadyLoad || l.Load == refusedLoad {
			l.Pause = max(10*time.Millisecond, time.Duration(between(3, 10))*c.pauseAtShare(*l))
		}
		if l.Load == steadyLoad && oneIn(3) {
			l.Burst = between(1, max(1, int(2*time.Second/l.Pause)))
		}
	}
	if oneIn(3) {
		c.FirstRate = between(c.Rate/3, c.Rate*3)
	}
	c.Lookup = !c.IceStorm && oneIn(2)
	return c
}

// wireSize returns about how many bytes an event needs in a request.
func (l linkCase) wireSize() int {
	if l.Durable {
		return l.Size + 70 // with its id
	}
	return l.Size + 20
}

func (l linkCase) hasBacklog() bool { return l.Load == saturatedLoad || l.Load == refusedLoad }

func (c lineCase) timeOf(bytes int) time.Duration {
	return time.Duration(bytes) * time.Second / time.Duration(c.Rate)
}

func (c lineCase) bytesIn(d time.Duration) int { return int(d.Seconds() * float64(c.Rate)) }

func (c lineCase) count(load linkLoad) (n int) {
	for _, l := range c.Links {
		if l.Load == load {
			n++
		}
	}
	return n
}

// pauseAtShare returns the pause between events at which a link needs exactly its share of the line.
func (c lineCase) pauseAtShare(l linkCase) time.Duration {
	if c.IceStorm {
		return (c.round() + c.Trip) / time.Duration(min(1000, c.request()/l.wireSize()))
	}
	return c.timeOf(len(c.Links) * l.wireSize())
}

// window returns the bytes that may be in flight, apart from the newest request.
func (c lineCase) window() int {
	switch {
	case c.IceStorm:
		return (len(c.Links) - c.count(quietLoad)) * c.request()
	case c.Proxy:
		return 64<<10 + c.bytesIn(4*time.Second+2*c.Trip)
	}
	return 64<<10 + c.bytesIn(c.Trip)
}

// request returns the size of the largest request.
func (c lineCase) request() int {
	if c.IceStorm {
		return 128 << 10
	}
	size := max(8<<10, c.window()/16)
	for _, l := range c.Links {
		size = max(size, l.wireSize())
	}
	return size
}

// round returns the time in which each link can send a request.
func (c lineCase) round() time.Duration { return c.timeOf(len(c.Links) * c.request()) }

// longestDelay returns how long an event of a quiet or steady link may take, once that link has caught up.
func (c lineCase) longestDelay(load linkLoad) time.Duration {
	crossing := c.timeOf(c.window()) + c.Trip + 100*time.Millisecond
	switch {
	case c.IceStorm: // the event waits for a reply, and misses the next request if it needs a sync or a reservation
		return 3 * crossing
	case load == steadyLoad:
		return crossing + 2*c.round()
	}
	turns := 1 + c.count(quietLoad) + 2*c.count(steadyLoad) // however many links are saturated
	return crossing + c.timeOf(turns*c.request())
}

// timeOfBursts returns how long the largest burst takes at its link's share of the line.
func (c lineCase) timeOfBursts() (longest time.Duration) {
	for _, l := range c.Links {
		if l.Burst > 0 {
			longest = max(longest, time.Duration(l.Burst)*c.pauseAtShare(l))
		}
	}
	return longest
}
