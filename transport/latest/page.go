package latest

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"floe/cluster/wake"
	"floe/topics"
)

// The errors of [Store.Page].
var (
	// ErrNoPolicy means that the topic holds no values.
	ErrNoPolicy = errors.New("the topic does not have the policy --latest")
	// ErrWithheld means that the node has not heard a majority of the voters since its start.
	ErrWithheld = errors.New("this node's latest values may be outdated, because it has not heard a majority of the voters since its start")
)

const (
	// pageBytes is the size from which a page gets no further key.
	pageBytes = 4 << 20
	// majorityPatience is how long a page waits for a majority. The streams begin only with the first policy.
	majorityPatience = time.Second
)

// Query selects the keys of a page.
type Query struct {
	// Key, unless nil, is the only key.
	Key *string
	// Search is a part of each key, in any case.
	Search string
	// From is the least key, and Limit the greatest number of keys.
	From  string
	Limit int
}

// Page is the values of consecutive keys.
type Page struct {
	// Values are sorted by key, and the operations of a key in the order in which they were published.
	Values []Value
	// Keys is the number of keys that Key and Search select, on all pages.
	Keys int
	// Next is the From of the next page, or "" for the last.
	Next string
}

// Page returns a part of a topic's values. It searches and sorts without holding up publishers.
func (s *Store) Page(ctx context.Context, id topics.ID, q Query) (Page, error) {
	if err := s.awaitMajority(ctx, id); err != nil {
		return Page{}, err
	}

	keys := s.sortedKeys(id, q.Key)
	if search := strings.ToLower(q.Search); search != "" {
		keys = slices.DeleteFunc(slices.Clone(keys), func(k *key) bool { return !strings.Contains(strings.ToLower(k.text), search) })
	}
	page := Page{Keys: len(keys)}
	first, _ := slices.BinarySearchFunc(keys, q.From, func(k *key, from string) int { return strings.Compare(k.text, from) })

	s.lock()
	defer s.unlock()
	bytes := 0
	for i, k := range keys[first:] {
		isFull := i >= q.Limit || bytes >= pageBytes
		if isFull && k.text != keys[first+i-1].text { // a key that is not UTF-8 can have the text of another
			page.Next = k.text
			break
		}
		for _, slot := range k.slots() {
			page.Values = append(page.Values, slot.value)
			bytes += len(slot.value.Tail)
		}
	}
	return page, nil
}

func (s *Store) awaitMajority(ctx context.Context, id topics.ID) error {
	ctx, cancel := context.WithTimeout(ctx, majorityPatience)
	defer cancel()
	for {
		progress := s.progress.Next()
		s.lock()
		hasPolicy, lacksMajority := s.open(id) != nil, s.lacksMajority
		s.unlock()

		switch {
		case !hasPolicy:
			return ErrNoPolicy
		case !lacksMajority:
			return nil
		case !wake.On(ctx, progress):
			return ErrWithheld
		}
	}
}

// sortedKeys returns the keys of a topic by their text, or at most one if only is not nil. The caller must not change the list.
func (s *Store) sortedKeys(id topics.ID, only *string) []*key {
	s.lock()
	t := s.find(id)
	var sorted, added []*key
	switch {
	case t == nil:
	case only == nil:
		sorted = t.sorted
		added = t.keyList[len(sorted):]
	case t.keys[*only] != nil:
		sorted = []*key{t.keys[*only]}
	}
	s.unlock()
	if len(added) == 0 {
		return sorted
	}

	sorted = withKeys(sorted, added)
	s.lock()
	defer s.unlock()
	if len(t.sorted) < len(sorted) && len(sorted) <= len(t.keyList) { // otherwise another call was faster, or the topic has ended
		t.sorted = sorted
	}
	return sorted
}

// withKeys returns a new sorted list, with the keys of a sorted one and further keys.
func withKeys(sorted, added []*key) []*key {
	byText := func(a, b *key) int { return strings.Compare(a.text, b.text) }
	all := make([]*key, 0, len(sorted)+len(added))
	for _, k := range slices.SortedFunc(slices.Values(added), byText) {
		before, _ := slices.BinarySearchFunc(sorted, k, byText)
		all = append(append(all, sorted[:before]...), k)
		sorted = sorted[before:]
	}
	return append(all, sorted...)
}
