package apply

import (
	"errors"
	"time"

	"floe/topics"
	"floe/transport/federation"
)

const (
	// firstLookups and maxLookups bound the concurrent lookups in one cluster, at the start and at most.
	firstLookups, maxLookups = 4, 128
	// lookupJitter is how much a lookup's time may vary, as on a radio link or a busy host, before that counts as a queue.
	lookupJitter = 250 * time.Millisecond
)

// lookup is the result of looking up a topic of another cluster.
type lookup struct {
	topic string
	to    topics.Remote
	err   error
	took  time.Duration
}

// answered reports whether the other cluster has responded.
func (l lookup) answered() bool { return l.err == nil || errors.Is(l.err, federation.ErrNoTopic) }

// lookUpAll looks up topics of one cluster, each once and starting in order. It passes each result to proceed, and starts
// no more once that returns false.
//
// It runs more lookups at once for as long as the answers stay fast. So distance costs few round trips, and on a narrow
// line no lookup times out in a queue.
func lookUpAll(names []string, find func(topic string) (topics.Remote, error), proceed func(lookup) bool) map[string]lookup {
	results := map[string]lookup{}
	finished := make(chan lookup)
	window := lookupWindow{width: firstLookups}

	for running := 0; len(names) > 0 || running > 0; {
		if len(names) == 0 || running >= window.width {
			l := <-finished
			running--
			results[l.topic] = l
			window.adjust(l)
			if !proceed(l) {
				names = nil
			}
			continue
		}

		name := names[0]
		names = names[1:]
		if _, started := results[name]; started {
			continue
		}
		results[name] = lookup{}
		running++
		go func() {
			began := time.Now()
			to, err := find(name)
			finished <- lookup{name, to, err, time.Since(began)}
		}()
	}
	return results
}

// lookupWindow is the number of lookups that may run at once.
type lookupWindow struct {
	width   int
	fastest time.Duration
}

func (w *lookupWindow) adjust(l lookup) {
	if !l.answered() {
		return
	}
	if w.fastest == 0 || l.took < w.fastest {
		w.fastest = l.took
	}

	if l.took <= 2*w.fastest+lookupJitter {
		w.width = min(w.width+1, maxLookups)
	} else {
		w.width = max(w.width-1, 1)
	}
}
