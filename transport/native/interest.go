package native

import (
	"slices"
	"sync"
	"sync/atomic"

	"floe/topics"
)

// interest maps each topic to the subscribers and nodes that want its events. A change costs only as much as the topics
// that it concerns. Anyone may call of and outletOf; the rest needs Native.mu.
type interest struct {
	byTopic sync.Map     // of *audience, by topics.ID
	topics  atomic.Int64 // the size of byTopic
	// byOrigin has the newest outlet for each node. The map is replaced, never changed.
	byOrigin atomic.Pointer[map[string]*outlet]

	local []topics.ID // the sorted topics of this node's subscribers
}

// audience is who wants one topic. It is immutable.
type audience struct {
	local  []*Subscriber
	remote []*outlet
}

var noAudience = new(audience)

func (w *interest) of(id topics.ID) *audience {
	if w.topics.Load() == 0 {
		return noAudience
	}
	if a, found := w.byTopic.Load(id); found {
		return a.(*audience)
	}
	return noAudience
}

func (a *audience) isEmpty() bool { return len(a.local)+len(a.remote) == 0 }

// outletOf returns the stream to a node, or nil.
func (w *interest) outletOf(origin []byte) *outlet {
	if all := w.byOrigin.Load(); all != nil {
		return (*all)[string(origin)]
	}
	return nil
}

// change replaces the audience of a topic by what edit makes of a copy. edit must not change the elements of its lists.
func (w *interest) change(id topics.ID, edit func(*audience)) {
	old := w.of(id)
	next := *old
	edit(&next)

	if i, listed := slices.BinarySearch(w.local, id); listed && len(next.local) == 0 {
		w.local = slices.Delete(w.local, i, i+1)
	} else if !listed && len(next.local) > 0 {
		w.local = slices.Insert(w.local, i, id)
	}

	switch {
	case !next.isEmpty():
		w.byTopic.Store(id, &next)
		if old.isEmpty() {
			w.topics.Add(1)
		}
	case !old.isEmpty():
		w.byTopic.Delete(id)
		w.topics.Add(-1)
	}
}

// without returns a copy of a list without one element.
func without[E comparable](list []E, gone E) []E {
	return slices.DeleteFunc(slices.Clone(list), func(e E) bool { return e == gone })
}

func (w *interest) addSubscriber(s *Subscriber) {
	for _, id := range s.ids() {
		w.change(id, func(a *audience) { a.local = append(a.local, s) }) // an earlier list does not reach that far
	}
}

func (w *interest) removeSubscriber(s *Subscriber) {
	for _, id := range slices.Backward(s.ids()) {
		w.change(id, func(a *audience) { a.local = without(a.local, s) })
	}
}

// setTopics replaces the topics that an outlet's node wants. ids must be sorted and distinct.
func (w *interest) setTopics(o *outlet, ids []topics.ID) {
	was, is := o.ids, ids
	for len(was) > 0 || len(is) > 0 {
		switch {
		case len(was) > 0 && len(is) > 0 && was[0] == is[0]:
			was, is = was[1:], is[1:]
		case len(is) == 0 || len(was) > 0 && was[0] < is[0]:
			w.change(was[0], func(a *audience) { a.remote = without(a.remote, o) })
			was = was[1:]
		default:
			w.change(is[0], func(a *audience) { a.remote = append(a.remote, o) })
			is = is[1:]
		}
	}
	o.ids = ids
}

// setOutlets records the newest outlet of each node that has sent its interest.
func (w *interest) setOutlets(outlets map[*outlet]struct{}) {
	byOrigin := map[string]*outlet{}
	for o := range outlets {
		origin := originOf(o.node)
		if other := byOrigin[origin]; o.serial > 0 && (other == nil || other.serial < o.serial) {
			byOrigin[origin] = o
		}
	}
	w.byOrigin.Store(&byOrigin)
}
