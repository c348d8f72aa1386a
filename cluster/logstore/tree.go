package logstore

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
)

// The layout of a bbolt page (internal/common/page.go), in host byte order. The header has the page id (8 bytes), the
// type (2), the element count (2) and the overflow page count (4). Elements of 16 bytes follow, and then their keys and
// values, without gaps.
//
// A leaf element has flags, offset, key size and value size (4 bytes each). A branch element has offset, key size (4
// each) and child page id (8). Offsets are relative to the element. A free list page holds page ids (8 each) instead,
// preceded by their count if that does not fit in the header.
const (
	pageHead    = 16
	elementSize = 16
	pageIDSize  = 8

	branchPage   = 0x01
	leafPage     = 0x02
	freeListPage = 0x10

	bucketElement = 0x01          // leaf element flag: the value is a bucket
	bucketHead    = 16            // size of a bucket header: root page id (0 if inline) and sequence
	manyFree      = 0xFFFF        // element count that means the real count precedes the free list
	noFreeList    = ^uint64(0)    // free list page id that means there is none
	firstPage     = 2             // first page after the meta pages
	maxTreeDepth  = 64            // enough for 2^64 pages with two children each
	fullReadMax   = 16 << 10      // larger pages are read piecewise, skipping their values
	maxKey        = 32768         // bbolt.MaxKeySize
	maxValue      = (1 << 31) - 2 // bbolt.MaxValueSize
)

// tree validates a database's pages without using bbolt. Given corrupt sizes or offsets, bbolt reads out of bounds in
// goroutines whose faults crash the process, or loops until memory runs out. tree finds any corruption except in
// values, which have their own checksums.
type tree struct {
	file     io.ReaderAt
	pageSize uint64
	end      uint64   // number of pages
	seen     []uint64 // bitmap of the pages visited
}

// checkTree checks all pages of the newest transaction.
func checkTree(file io.ReaderAt, m meta) error {
	t := &tree{file: file, pageSize: uint64(m.pageSize), end: m.end, seen: make([]uint64, m.end/64+1)}
	if err := t.walk(m.root, 0, nil, nil, rootLeaf); err != nil {
		return err
	}
	if m.freeList == noFreeList {
		return nil
	}
	if err := t.checkFreeList(m.freeList); err != nil {
		return fmt.Errorf("free list: %w", err)
	}
	for id := uint64(firstPage); id < t.end; id++ {
		if t.seen[id/64]&(1<<(id%64)) == 0 {
			return fmt.Errorf("page %d is neither free nor in use", id)
		}
	}
	return nil
}

// mark records a run of pages as used or free. Marking a page twice is an error.
func (t *tree) mark(id, pages uint64) error {
	if id < firstPage || id >= t.end || pages > t.end-id {
		return fmt.Errorf("page %d with %d overflow pages is beyond the last page, %d", id, pages-1, t.end-1)
	}
	for ; pages > 0; id, pages = id+1, pages-1 {
		if bit := uint64(1) << (id % 64); t.seen[id/64]&bit != 0 {
			return fmt.Errorf("page %d is referenced twice, or both free and in use", id)
		} else {
			t.seen[id/64] |= bit
		}
	}
	return nil
}

// page is a decoded page header.
type page struct {
	id       uint64
	kind     uint16
	count    int
	overflow uint64 // number of overflow pages
}

// head reads a page's header and marks the page.
func (t *tree) head(id uint64) (page, error) {
	if id < firstPage || id >= t.end {
		return page{}, fmt.Errorf("page %d is beyond the last page, %d", id, t.end-1)
	}
	var b [pageHead]byte
	if err := t.read(b[:], id*t.pageSize); err != nil {
		return page{}, err
	}
	p := pageOf(b[:])
	if p.id != id {
		return page{}, fmt.Errorf("page %d has the id %d", id, p.id)
	}
	return p, t.mark(id, 1+p.overflow)
}

func pageOf(b []byte) page {
	order := binary.NativeEndian
	return page{order.Uint64(b), order.Uint16(b[8:]), int(order.Uint16(b[10:])), uint64(order.Uint32(b[12:]))}
}

func (t *tree) read(b []byte, at uint64) error {
	_, err := t.file.ReadAt(b, int64(at))
	return err
}

// element is an entry of a branch or leaf page. value is set only for buckets.
type element struct {
	key, value []byte
	bucket     bool
	child      uint64
}

// leafRule validates one leaf element. The root and each bucket have their own rule.
type leafRule func(t *tree, e element, depth int) error

// walk validates the subtree at page id. Its first key must equal low, and all keys must be below high. A nil limit is
// not checked.
func (t *tree) walk(id uint64, depth int, low, high []byte, rule leafRule) error {
	if depth > maxTreeDepth {
		return fmt.Errorf("page %d is %d pages from the root", id, depth)
	}
	p, err := t.head(id)
	if err != nil {
		return err
	}
	if p.count == 0 && (p.kind != leafPage || depth > 0 || p.overflow > 0) {
		return fmt.Errorf("page %d is empty", id) // only the root page of an empty bucket may be empty
	}
	size := (1 + p.overflow) * t.pageSize
	elements, used, err := elementsOf(p, size, func(b []byte, at uint64) error { return t.read(b, id*t.pageSize+at) })
	if err != nil {
		return fmt.Errorf("page %d: %w", id, err)
	}
	least := (used + t.pageSize - 1) / t.pageSize
	if 1+p.overflow != max(least, 1) && 1+p.overflow != used/t.pageSize+1 {
		return fmt.Errorf("page %d has %d overflow pages for %d bytes", id, p.overflow, used)
	}
	if err := checkOrder(elements, low, high); err != nil {
		return fmt.Errorf("page %d: %w", id, err)
	}
	for i, e := range elements {
		if p.kind == leafPage {
			if err := rule(t, e, depth); err != nil {
				return fmt.Errorf("page %d: %w", id, err)
			}
			continue
		}
		next := high
		if i+1 < len(elements) {
			next = elements[i+1].key
		}
		if err := t.walk(e.child, depth+1, e.key, next, rule); err != nil {
			return err
		}
	}
	return nil
}

// checkOrder checks that the keys increase, stay below high, and begin exactly at low. bbolt copies a page's first key
// into its parent (node.spill), and later finds the page there by that key alone.
func checkOrder(elements []element, low, high []byte) error {
	for i, e := range elements {
		switch {
		case i == 0 && low != nil && !bytes.Equal(e.key, low):
			return errors.New("first key differs from the key in the parent page")
		case i > 0 && bytes.Compare(e.key, elements[i-1].key) <= 0,
			high != nil && bytes.Compare(e.key, high) >= 0:
			return fmt.Errorf("key %d is out of order", i)
		}
	}
	return nil
}

// elementsOf reads a page's elements and keys, and returns the number of bytes in use.
func elementsOf(p page, size uint64, read func([]byte, uint64) error) (elements []element, used uint64, err error) {
	if p.kind != branchPage && p.kind != leafPage {
		return nil, 0, fmt.Errorf("unexpected page type %#x", p.kind)
	}
	heads := uint64(p.count) * elementSize
	if pageHead+heads > size {
		return nil, 0, fmt.Errorf("%d elements do not fit in the page", p.count)
	}
	if size <= fullReadMax {
		content := make([]byte, size)
		if err := read(content, 0); err != nil {
			return nil, 0, err
		}
		read = func(b []byte, at uint64) error { copy(b, content[at:]); return nil }
	}
	raw := make([]byte, heads)
	if err := read(raw, pageHead); err != nil {
		return nil, 0, err
	}
	elements, used = make([]element, p.count), pageHead+heads
	order := binary.NativeEndian
	for i := range elements {
		b, e := raw[i*elementSize:], &elements[i]
		var at, key, value uint32
		if p.kind == leafPage {
			at, key, value = order.Uint32(b[4:]), order.Uint32(b[8:]), order.Uint32(b[12:])
			if flags := order.Uint32(b); flags > bucketElement {
				return nil, 0, fmt.Errorf("element %d has flags %#x", i, flags)
			} else {
				e.bucket = flags == bucketElement
			}
		} else {
			at, key, e.child = order.Uint32(b), order.Uint32(b[4:]), order.Uint64(b[8:])
		}
		start := uint64(pageHead+i*elementSize) + uint64(at)
		switch {
		case start != used:
			return nil, 0, fmt.Errorf("element %d starts at offset %d, but the previous one ends at %d", i, start, used)
		case key == 0 || key > maxKey || value > maxValue || used+uint64(key)+uint64(value) > size:
			return nil, 0, fmt.Errorf("element %d has a key of %d bytes and a value of %d, which do not fit",
				i, key, value)
		}
		e.key = make([]byte, key)
		if err := read(e.key, used); err != nil {
			return nil, 0, err
		}
		if e.bucket {
			e.value = make([]byte, min(uint64(value), 64<<10)) // an inline bucket is smaller than a page
			if err := read(e.value, used+uint64(key)); err != nil {
				return nil, 0, err
			}
		}
		used += uint64(key) + uint64(value)
	}
	return elements, used, nil
}

// The buckets that raft-boltdb creates, and the keys allowed in the stable store's bucket.
var (
	bucketNames = []string{"conf", "logs"}
	valueNames  = []string{string(keyCurrentTerm), string(keyVoteCand), string(keyVoteTerm), string(keyOwner)}
)

// rootLeaf validates an element of the root, which must be a known bucket.
func rootLeaf(t *tree, e element, _ int) error {
	name := string(e.key)
	if !e.bucket || !slices.Contains(bucketNames, name) {
		return fmt.Errorf("%.40q is not a known bucket", name)
	}
	rule := leafRule(logLeaf)
	if name == "conf" {
		rule = valueLeaf
	}
	if len(e.value) < bucketHead {
		return fmt.Errorf("bucket %s has %d bytes", name, len(e.value))
	}
	if first := binary.NativeEndian.Uint64(e.value); first != 0 {
		return t.walk(first, 0, nil, nil, rule)
	}
	if err := checkInline(t, e.value[bucketHead:], rule); err != nil {
		return fmt.Errorf("bucket %s: %w", name, err)
	}
	return nil
}

// checkInline validates an inline bucket, whose page is stored inside the bucket's value.
func checkInline(t *tree, b []byte, rule leafRule) error {
	if len(b) < pageHead {
		return errors.New("truncated inline page")
	}
	p := pageOf(b)
	if p.kind != leafPage || p.overflow != 0 || p.id != 0 {
		return fmt.Errorf("page %d of kind %#x with %d overflow pages", p.id, p.kind, p.overflow)
	}
	read := func(to []byte, at uint64) error { copy(to, b[at:]); return nil }
	elements, used, err := elementsOf(p, uint64(len(b)), read)
	if err != nil {
		return err
	}
	if used != uint64(len(b)) {
		return fmt.Errorf("%d bytes, of which %d are used", len(b), used)
	}
	if err := checkOrder(elements, nil, nil); err != nil {
		return err
	}
	for _, e := range elements {
		if err := rule(t, e, 0); err != nil {
			return err
		}
	}
	return nil
}

func logLeaf(_ *tree, e element, _ int) error {
	if e.bucket || len(e.key) != 8 { // a log index has 8 bytes
		return fmt.Errorf("%.40q is not a log index", e.key)
	}
	return nil
}

func valueLeaf(_ *tree, e element, _ int) error {
	if e.bucket || !slices.Contains(valueNames, string(e.key)) {
		return fmt.Errorf("%.40q is not a known key", e.key)
	}
	return nil
}

// checkFreeList validates the free list and marks its pages.
func (t *tree) checkFreeList(id uint64) error {
	p, err := t.head(id)
	if err != nil {
		return err
	}
	if p.kind != freeListPage {
		return fmt.Errorf("page %d has unexpected type %#x", id, p.kind)
	}
	at, count := id*t.pageSize+pageHead, uint64(p.count)
	if count == manyFree {
		var b [pageIDSize]byte
		if err := t.read(b[:], at); err != nil {
			return err
		}
		at, count = at+pageIDSize, binary.NativeEndian.Uint64(b[:])
	}
	if capacity := (id+1+p.overflow)*t.pageSize - at; count > capacity/pageIDSize {
		return fmt.Errorf("%d page ids do not fit in the page", count)
	}
	list := make([]byte, count*pageIDSize)
	if err := t.read(list, at); err != nil {
		return err
	}
	previous := uint64(0)
	for i := range count {
		free := binary.NativeEndian.Uint64(list[i*pageIDSize:])
		if free <= previous {
			return fmt.Errorf("page %d comes after page %d", free, previous)
		}
		if err := t.mark(free, 1); err != nil {
			return err
		}
		previous = free
	}
	return nil
}
