package client

import "time"

const (
	minRequest  = 4 << 10
	minWindow   = 8 << 10
	firstWindow = 16 << 10
	maxWindow   = 32 << 20

	// queueSlack is added to the round trip that a window aims at. It covers the scheduling delays at both ends.
	queueSlack = 20 * time.Millisecond
	// A window of up to smallWindow may take smallTrip, however near the receiver is. A receiver whose disk is slow
	// needs that much to share its syncs.
	smallWindow = 256 << 10
	smallTrip   = 250 * time.Millisecond
	// Of a window that the line has once carried in time, up to forwardBytes may take sharedTrip longer. Shrinking does
	// not help against a delay that varies by itself, or that other traffic causes.
	sharedTrip = 800 * time.Millisecond

	// The idle round trip is measured again if no reply has confirmed it for idleTripLife and for idleTripRounds.
	idleTripLife   = 10 * time.Second
	idleTripRounds = 60
)

// lineWindow decides how many bytes may await a reply on one connection: as many as the line carries in one and a half
// idle round trips. The line then stays full, and its queue delays other traffic by about half a round trip, or on a
// slow line by smallTrip or minWindow.
//
// It has no lock and reads no clock.
type lineWindow struct {
	size     int
	proven   int // the most that the line has shown to carry in time
	inFlight int
	answered int64 // bytes since the connection was opened

	// idleTrip is the round trip without a queue, and confirmed when a reply last took about that long.
	idleTrip  time.Duration
	confirmed time.Time
	// draining is set while the line has to run empty, so that the next request measures idleTrip. Nothing else can
	// distinguish a queue from a route that has become longer.
	draining bool
}

// departure is the state of a window when a request was sent.
type departure struct {
	at       time.Time
	bytes    int
	answered int64
	measures bool // its round trip replaces idleTrip
}

func newLineWindow() lineWindow { return lineWindow{size: firstWindow, draining: true} }

// open reports whether a request may be sent. It may then exceed the window, so that an event of any size gets its turn.
func (w *lineWindow) open() bool {
	if w.draining {
		return w.inFlight == 0
	}
	return w.inFlight < w.size
}

// requestSize returns the size of a full request. Each of the given links gets a turn within about one window.
func (w *lineWindow) requestSize(links int) int {
	if w.draining {
		return minRequest
	}
	size := max(min(w.size/8, forwardBytes), w.size/(maxRequests/2))
	return max(minRequest, min(size, w.size/links))
}

func (w *lineWindow) send(bytes int, now time.Time) departure {
	d := departure{at: now, bytes: bytes, answered: w.answered, measures: w.draining}
	if d.measures {
		w.draining = false
		w.size = max(min(firstWindow, w.size), w.size/2) // a full window at once would wait in the line's queue
		w.confirmed = now
	}
	w.inFlight += bytes
	return d
}

// answer adjusts the window to a reply, up to limit.
func (w *lineWindow) answer(d departure, now time.Time, limit int) {
	w.inFlight -= d.bytes
	w.answered += int64(d.bytes)
	trip := max(now.Sub(d.at), time.Microsecond)
	if d.measures || trip < w.idleTrip {
		w.idleTrip = trip
	}

	carried := int(w.answered - d.answered)
	fits := max(scale(carried, w.targetTrip(), trip), min(scale(carried, smallTrip, trip), smallWindow))
	w.proven = max(w.proven, fits)
	fits = max(fits, min(scale(carried, w.idleTrip+sharedTrip, trip), w.proven, forwardBytes))
	if metNoQueue := trip <= w.idleTrip*9/8+queueSlack/4; metNoQueue {
		fits = max(fits, 2*carried)
		w.confirmed = now
	}
	if fits >= carried { // a sender that has little to send keeps its window
		w.size = max(w.size, fits)
	} else { // one pause of the receiver at most halves it
		w.size = max(w.size-d.bytes/2, min(w.size, fits))
	}
	w.size = max(minWindow, min(w.size, limit))

	if now.Sub(w.confirmed) > max(idleTripLife, idleTripRounds*w.idleTrip) {
		w.draining = true
	}
}

func (w *lineWindow) targetTrip() time.Duration { return w.idleTrip*3/2 + queueSlack }

// expectedTrip returns how long the bytes in flight should take at most.
func (w *lineWindow) expectedTrip() time.Duration {
	return max(w.targetTrip(), smallTrip) * time.Duration(1+w.inFlight/w.size)
}

// scale returns the bytes that a line carries in a period, if it has taken trip for the given ones.
func scale(bytes int, period, trip time.Duration) int {
	return int(min(float64(bytes)*float64(period)/float64(trip), 1<<30))
}
