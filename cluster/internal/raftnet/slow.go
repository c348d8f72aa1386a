package raftnet

import "time"

// A follower is slow if it has confirmed slowChanges consecutive changes late, over a period of at least slowFor. Late
// means more than a fifth of the [Patience] after the commit.
const (
	slowChanges = 5
	slowFor     = 3 * time.Second
)

// delays describes how long a follower's latest confirmations came after the commit.
type delays struct {
	// last is the delay of the latest confirmation, and at is its time.
	last time.Duration
	at   time.Time
	// count is the number of late confirmations in a row, and since is the time of the first.
	count int
	since time.Time
}

// record adds a confirmation. A delay of several times the patience means that the follower was down, not slow.
func (d *delays) record(delay, patience time.Duration, now time.Time) {
	d.last, d.at = delay, now
	if delay <= patience/5 || delay > 5*patience {
		d.count = 0
		return
	}
	d.count++
	if d.count == 1 {
		d.since = now
	}
}

// Slow returns the followers that delay every change, and by how much. It names none unless at least half of the
// followers are prompt, because the cause is then more likely the leader or the load.
func (v *Visibility) Slow(now time.Time) (slow map[string]time.Duration) {
	v.mu.Lock()
	defer v.mu.Unlock()
	prompt := 0
	for id, f := range v.followers {
		switch d := f.delays; {
		case now.Sub(d.at) > 2*v.patience:
		case d.count == 0:
			prompt++
		case d.count >= slowChanges && d.at.Sub(d.since) >= slowFor:
			if slow == nil {
				slow = map[string]time.Duration{}
			}
			slow[id] = d.last
		}
	}
	if 2*prompt < len(v.followers) {
		return nil
	}
	return slow
}
