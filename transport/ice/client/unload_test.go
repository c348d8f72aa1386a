package client

import (
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"floe/transport/delivery"
)

const (
	shortMemory = 1 << 20
	largeEvent  = 10_000
)

// eachWithShortMemory is like eachRepeating. Another receiver's event in flight fills half of the memory.
func eachWithShortMemory(t *testing.T, test func(r *repeating, events []string)) {
	var events []string
	for _, name := range names(5) {
		events = append(events, name+strings.Repeat("x", largeEvent))
	}
	eachRepeatingWithMemory(t, shortMemory, func(r *repeating) {
		var mu sync.Mutex
		q := r.budget.NewQueue(delivery.Limits{}, delivery.Owner{Lock: &mu, Changed: func() {}})
		mu.Lock()
		q.Offer(&delivery.Event{Tail: make([]byte, shortMemory/2)}, r.budget.Now())
		q.Take(nil, 1, 0)
		mu.Unlock()
		test(r, events)
	})
}

func TestDurableEventLeavesMemoryWhileItsReplyIsDue(t *testing.T) {
	eachWithShortMemory(t, func(r *repeating, events []string) {
		r.server.set(always(holdReply))
		r.publish(events[0])
		time.Sleep(time.Second)
		if used, _ := r.budget.Memory(); used > shortMemory/2+largeEvent/2 {
			r.t.Errorf("%d bytes are in memory", used)
		}

		r.server.release()
		time.Sleep(time.Second)
		wantEqual(r.t, r.server.executedEvents(), events[:1])
		wantEqual(r.t, r.receiver().Counts, delivery.Counts{Offered: 1, Delivered: 1})
	})
}

func TestEventThatHasLeftMemoryIsRepeatedAndSetAsideWhole(t *testing.T) {
	for _, fault := range []action{replyUserException, crash, holdReply} {
		eachWithShortMemory(t, func(r *repeating, events []string) {
			r.server.set(failOn(events[2], fault))
			r.publish(events...)
			time.Sleep(7 * time.Second)
			wantEqual(r.t, r.setAside(), "")
			time.Sleep(20 * time.Second)
			wantEqual(r.t, r.setAside(), events[2]+"\n")
			wantEqual(r.t, r.receiver().Delivered, uint64(4))
			wantEqual(r.t, slices.Compact(slices.Sorted(slices.Values(r.server.executedEvents()))), events)
		})
	}
}
