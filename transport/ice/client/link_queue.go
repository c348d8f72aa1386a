package client

import "slices"

// linkQueue holds each link at most once, oldest first. The zero value is empty.
type linkQueue struct {
	links []*link
	has   map[*link]bool
}

func (q *linkQueue) empty() bool { return len(q.links) == 0 }

func (q *linkQueue) add(s *link) {
	if q.has == nil {
		q.has = map[*link]bool{}
	}
	if !q.has[s] {
		q.has[s] = true
		q.links = append(q.links, s)
	}
}

// pop removes and returns the oldest link, or nil.
func (q *linkQueue) pop() *link {
	if q.empty() {
		return nil
	}
	s := q.links[0]
	q.remove(s)
	return s
}

func (q *linkQueue) remove(s *link) {
	if q.has[s] {
		delete(q.has, s)
		i := slices.Index(q.links, s)
		q.links = slices.Delete(q.links, i, i+1)
	}
}
