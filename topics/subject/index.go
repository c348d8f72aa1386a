package subject

import (
	"bytes"
	"strings"
	"sync"
	"sync/atomic"
)

// Index finds the values whose patterns match a subject. Literal patterns take one map lookup, and the others form a
// trie of tokens. The zero value is empty. It is safe for concurrent use.
type Index[T any] struct {
	size atomic.Int64

	mu       sync.RWMutex
	literals map[string]*Entry[T]
	root     node[T]
	edges    map[edge[T]]*node[T]
}

// Entry is a value in an index. Entries with the same pattern form a linked list. An entry's fields must not change
// between Add and Remove.
type Entry[T any] struct {
	Pattern    string
	Value      T
	prev, next *Entry[T]
}

type edge[T any] struct {
	from  *node[T]
	token string
}

type node[T any] struct {
	entries    *Entry[T]
	star, rest *node[T] // the children * and >, which are also in edges
	uses       int32    // number of entries in this node and its descendants
	literals   int32    // number of those entries whose next token is literal
}

// Len returns the number of entries.
func (x *Index[T]) Len() int { return int(x.size.Load()) }

// Add adds an entry with a valid pattern.
func (x *Index[T]) Add(e *Entry[T]) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.size.Add(1) == 1 {
		x.literals, x.edges = map[string]*Entry[T]{}, map[edge[T]]*node[T]{}
	}
	if Literal(e.Pattern) {
		x.literals[e.Pattern] = e.link(x.literals[e.Pattern])
		return
	}
	n := x.walk(e.Pattern, 1)
	n.entries = e.link(n.entries)
}

// Remove removes an entry that was added.
func (x *Index[T]) Remove(e *Entry[T]) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if !Literal(e.Pattern) {
		n := x.walk(e.Pattern, -1)
		n.entries = e.unlink(n.entries)
	} else if head := e.unlink(x.literals[e.Pattern]); head != nil {
		x.literals[e.Pattern] = head
	} else {
		delete(x.literals, e.Pattern)
	}
	if x.size.Add(-1) == 0 {
		x.literals, x.edges = nil, nil // maps do not shrink
	}
}

// link and unlink change the list that starts at head, and return its new head.
func (e *Entry[T]) link(head *Entry[T]) *Entry[T] {
	e.prev, e.next = nil, head
	if head != nil {
		head.prev = e
	}
	return e
}

func (e *Entry[T]) unlink(head *Entry[T]) *Entry[T] {
	if e.next != nil {
		e.next.prev = e.prev
	}
	if e.prev == nil {
		head = e.next
	} else {
		e.prev.next = e.next
	}
	e.prev, e.next = nil, nil
	return head
}

// walk returns the trie node of a pattern. It adds uses to the count of each node on the path, creating missing nodes
// and detaching those whose count drops to zero.
func (x *Index[T]) walk(pattern string, uses int32) *node[T] {
	n := &x.root
	for token := range strings.SplitSeq(pattern, ".") {
		at := edge[T]{n, token}
		if n = x.edges[at]; n == nil {
			n = new(node[T])
			x.edges[at] = n
		}
		if n.uses += uses; n.uses == 0 {
			delete(x.edges, at)
		}
		switch token {
		case "*":
			at.from.star = x.edges[at]
		case ">":
			at.from.rest = x.edges[at]
		default:
			at.from.literals += uses
		}
	}
	return n
}

// Match appends the values that match a subject. A subject with an empty token matches nothing, and wildcards in a
// subject are ordinary tokens.
func (x *Index[T]) Match(dst []T, subject []byte) []T {
	x.mu.RLock()
	defer x.mu.RUnlock()
	dst = x.literals[string(subject)].appendAll(dst)
	if len(x.edges) == 0 || hasEmptyToken(subject) {
		return dst
	}
	return x.match(dst, &x.root, subject)
}

func hasEmptyToken(subject []byte) bool {
	previous := byte('.')
	for _, c := range subject {
		if c == '.' && previous == '.' {
			return true
		}
		previous = c
	}
	return previous == '.'
}

func (x *Index[T]) match(dst []T, n *node[T], subject []byte) []T {
	if len(subject) == 0 {
		return n.entries.appendAll(dst)
	}
	token, after, _ := bytes.Cut(subject, []byte("."))
	if n.rest != nil {
		dst = n.rest.entries.appendAll(dst)
	}
	if n.star != nil {
		dst = x.match(dst, n.star, after)
	}
	if n.literals == 0 {
		return dst
	}
	if next := x.edges[edge[T]{n, string(token)}]; next != nil && next != n.star && next != n.rest {
		dst = x.match(dst, next, after)
	}
	return dst
}

func (e *Entry[T]) appendAll(dst []T) []T {
	for ; e != nil; e = e.next {
		dst = append(dst, e.Value)
	}
	return dst
}
