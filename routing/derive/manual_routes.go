package derive

import (
	"errors"
	"slices"

	"floe/routing"
)

// changeManual adds or deletes a manual route. An added route becomes the last route of its key, and so takes
// precedence. If the route already exists, it moves to that position.
func (f *Facts) changeManual(c *Change) (*Facts, error) {
	if c.Route == nil {
		return nil, errors.New("no route given")
	}
	record := c.Route.record()
	if err := record.Check(); err != nil {
		return nil, err
	}
	next := *f
	next.manual = slices.DeleteFunc(slices.Clone(f.manual), c.Route.equal)
	if c.Kind == AddRoute {
		i, _ := slices.BinarySearchFunc(next.manual, c.Route.key(), afterKey)
		next.manual = slices.Insert(next.manual, i, c.Route.own())
	}
	if slices.EqualFunc(next.manual, f.manual, Route.equal) {
		return nil, nil
	}
	return next.derive([]routing.Key{c.Route.key()})
}

// afterKey is a comparison function that makes a binary search return the position after all routes of key.
func afterKey(r Route, key routing.Key) int {
	if r.key().Compare(key) <= 0 {
		return -1
	}
	return 1
}

// manualRoutes returns the manual routes of a key in order of addition.
func (f *Facts) manualRoutes(key routing.Key) []Route {
	from, _ := slices.BinarySearchFunc(f.manual, key, func(r Route, key routing.Key) int { return r.key().Compare(key) })
	to, _ := slices.BinarySearchFunc(f.manual, key, afterKey)
	return f.manual[from:to]
}

func (r Route) key() routing.Key { return routing.Key{MType: r.MType, SubID: r.SubID} }

func (r Route) record() routing.Record {
	return routing.Record{Verb: routing.Route, Key: r.key(), Senders: r.Senders, ByMEID: r.ByMEID, Groups: r.Groups}
}

func (r Route) equal(o Route) bool {
	return r.key() == o.key() && r.ByMEID == o.ByMEID && slices.Equal(r.Senders, o.Senders) &&
		slices.EqualFunc(r.Groups, o.Groups, slices.Equal[[]string])
}

func (r Route) own() Route {
	r.Senders, r.Groups = clone(r.Senders), clone(r.Groups)
	for i := range r.Groups {
		r.Groups[i] = clone(r.Groups[i])
	}
	return r
}
