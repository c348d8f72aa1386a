// Package seldom rate-limits repeated log messages, so that a misbehaving peer cannot flood the log. It allows one line
// per message and peer every ten seconds, and counts the suppressed ones. The caller supplies the time and does the
// logging. Start with [Lines.May].
package seldom

import (
	"sync"
	"time"
)

// Pause is the minimum interval between two lines with the same message and peer.
const Pause = 10 * time.Second

// Most is the number of message and peer pairs that are tracked separately. Further peers share one limit per message.
const Most = 100

// Lines is a rate limiter for log lines. W identifies a peer, for example by address or name; the zero W means any
// peer. The zero Lines is ready for use, and it is safe for concurrent use.
type Lines[W comparable] struct {
	mu      sync.Mutex
	entries map[key[W]]*entry
}

type key[W comparable] struct {
	message string
	peer    W
}

type entry struct {
	at       time.Time
	withheld int
}

// May reports whether message may be logged about peer now. If so, it also returns how many such lines were suppressed
// since the last one. Messages must come from a small fixed set.
func (l *Lines[W]) May(message string, peer W, now time.Time) (withheld int, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	k, e := l.find(message, peer, now)
	if e != nil && now.Sub(e.at) < Pause {
		e.withheld++
		return 0, false
	}
	if e == nil {
		e = &entry{}
		if l.entries == nil {
			l.entries = map[key[W]]*entry{}
		}
		l.entries[k] = e
	}
	withheld, e.at, e.withheld = e.withheld, now, 0
	return withheld, true
}

// find returns the key for message and peer, and its entry if there is one. If the table is full, it falls back to the
// key that all untracked peers share.
func (l *Lines[W]) find(message string, peer W, now time.Time) (key[W], *entry) {
	k := key[W]{message: message, peer: peer}
	if e := l.entries[k]; e != nil || l.makeSpace(now) {
		return k, e
	}
	k = key[W]{message: message}
	return k, l.entries[k]
}

// makeSpace evicts expired entries if the table is full, and reports whether another entry fits.
func (l *Lines[W]) makeSpace(now time.Time) bool {
	if len(l.entries) < Most {
		return true
	}
	var anyPeer W
	for k, e := range l.entries {
		if k.peer != anyPeer && now.Sub(e.at) >= Pause {
			delete(l.entries, k)
		}
	}
	return len(l.entries) < Most
}
