package logstore

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
)

// A page of bbolt, internal/common/page.go, in host order: a head of its number (8
// bytes), kind and number of elements (2 each) and how many more pages belong to it
// (4); then elements of 16 bytes; then, without a gap, what the elements are of. A
// leaf's element is flags, place, size of the key and of the value (4 each), a
// branch's is place, size of the key (4 each) and the page that it leads to (8). Places
// count from the element. The free list has page numbers of 8 bytes instead, and where
// they are too many for the head their number before them.
const (
	pageHead    = 16
	elementSize = 16
	pageIDSize  = 8

	branchPage   = 0x01
	leafPage     = 0x02
	freeListPage = 0x10

	bucketElement  = 0x01          // flag of a leaf's element: its value is a bucket
	bucketHead     = 16            // of that value: its first page or 0, and a sequence
	manyFree       = 0xFFFF        // in the head: the number stands before the list
	noFreeList     = ^uint64(0)    // in a meta page
	firstPage      = 2             // behind the meta pages
	maxTreeDepth   = 64            // of 2^64 pages with two children each
	wholePageBytes = 16 << 10      // larger ones are read in parts, without their values
	maxKey         = 32768         // bbolt.MaxKeySize
	maxValue       = (1 << 31) - 2 // bbolt.MaxValueSize
)

// tree checks the pages of a database, without bbolt: by sizes and places that are
// damaged it reads where there is nothing, on goroutines whose faults end the process,
// or goes round and takes memory until there is none. Whatever is damaged but for the
// bytes of keys' values, which have checksums, is found here.
type tree struct {
	file     io.ReaderAt
	pageSize uint64
	end      uint64   // of the pages
	seen     []uint64 // a bit for each page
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
	if err := t.free(m.freeList); err != nil {
		return fmt.Errorf("free list: %w", err)
	}
	for id := uint64(firstPage); id < t.end; id++ {
		if t.seen[id/64]&(1<<(id%64)) == 0 {
			return fmt.Errorf("page %d is neither free nor in use", id)
		}
	}
	return nil
}

// mark notes that pages are of use, or free, which none is twice.
func (t *tree) mark(id, pages uint64) error {
	if id < firstPage || id >= t.end || pages > t.end-id {
		return fmt.Errorf("page %d with %d overflow pages lies beyond the last, %d", id, pages-1, t.end-1)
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

// page is a page that was read, or enough of it.
type page struct {
	id    uint64
	kind  uint16
	count int
	more  uint64 // pages that belong to it
}

// head reads the head of a page and marks it.
func (t *tree) head(id uint64) (page, error) {
	if id < firstPage || id >= t.end {
		return page{}, fmt.Errorf("page %d lies beyond the last, %d", id, t.end-1)
	}
	var b [pageHead]byte
	if err := t.read(b[:], id*t.pageSize); err != nil {
		return page{}, err
	}
	p := pageOf(b[:])
	if p.id != id {
		return page{}, fmt.Errorf("page %d has the id %d", id, p.id)
	}
	return p, t.mark(id, 1+p.more)
}

func pageOf(b []byte) page {
	order := binary.NativeEndian
	return page{order.Uint64(b), order.Uint16(b[8:]), int(order.Uint16(b[10:])), uint64(order.Uint32(b[12:]))}
}

func (t *tree) read(b []byte, at uint64) error {
	_, err := t.file.ReadAt(b, int64(at))
	return err
}

// element is one of a branch or leaf. value is of a bucket's, else nil.
type element struct {
	key, value []byte
	bucket     bool
	child      uint64
}

// leafRule checks an element of a leaf, of a bucket's or of the root.
type leafRule func(t *tree, e element, depth int) error

// walk checks the pages from one on. Their keys begin at low, if that is not nil, and end
// before high.
func (t *tree) walk(id uint64, depth int, low, high []byte, rule leafRule) error {
	if depth > maxTreeDepth {
		return fmt.Errorf("page %d is %d pages from the root", id, depth)
	}
	p, err := t.head(id)
	if err != nil {
		return err
	}
	if p.count == 0 && (p.kind != leafPage || depth > 0 || p.more > 0) {
		return fmt.Errorf("page %d is empty", id) // but for an empty bucket
	}
	size := (1 + p.more) * t.pageSize
	elements, used, err := elementsOf(p, size, func(b []byte, at uint64) error { return t.read(b, id*t.pageSize+at) })
	if err != nil {
		return fmt.Errorf("page %d: %w", id, err)
	}
	if least := (used + t.pageSize - 1) / t.pageSize; 1+p.more != max(least, 1) && 1+p.more != used/t.pageSize+1 {
		return fmt.Errorf("page %d has %d overflow pages for %d bytes", id, p.more, used)
	}
	if err := inOrder(elements, low, high); err != nil {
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

// inOrder checks that keys rise, up to high, and that the first is low itself: bbolt writes a
// page's first key into its branch (node.spill), and finds it there by that key alone.
func inOrder(elements []element, low, high []byte) error {
	for i, e := range elements {
		switch {
		case i == 0 && low != nil && !bytes.Equal(e.key, low):
			return errors.New("its first key is not the one that leads to it")
		case i > 0 && bytes.Compare(e.key, elements[i-1].key) <= 0,
			high != nil && bytes.Compare(e.key, high) >= 0:
			return fmt.Errorf("key %d is out of order", i)
		}
	}
	return nil
}

// elementsOf reads the elements of a page and their keys, and returns how many bytes of
// it are used.
func elementsOf(p page, size uint64, read func([]byte, uint64) error) (elements []element, used uint64, err error) {
	if p.kind != branchPage && p.kind != leafPage {
		return nil, 0, fmt.Errorf("it is of kind %#x", p.kind)
	}
	heads := uint64(p.count) * elementSize
	if pageHead+heads > size {
		return nil, 0, fmt.Errorf("%d elements are more than it holds", p.count)
	}
	if size <= wholePageBytes {
		whole := make([]byte, size)
		if err := read(whole, 0); err != nil {
			return nil, 0, err
		}
		read = func(b []byte, at uint64) error { copy(b, whole[at:]); return nil }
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
		begins := uint64(pageHead+i*elementSize) + uint64(at)
		switch {
		case begins != used:
			return nil, 0, fmt.Errorf("element %d lies at %d, and the one before it ends at %d", i, begins, used)
		case key == 0 || key > maxKey || value > maxValue || used+uint64(key)+uint64(value) > size:
			return nil, 0, fmt.Errorf("element %d has a key of %d bytes and a value of %d, which do not fit", i, key, value)
		}
		e.key = make([]byte, key)
		if err := read(e.key, used); err != nil {
			return nil, 0, err
		}
		if e.bucket {
			e.value = make([]byte, min(uint64(value), 64<<10)) // one within its value is less than a page
			if err := read(e.value, used+uint64(key)); err != nil {
				return nil, 0, err
			}
		}
		used += uint64(key) + uint64(value)
	}
	return elements, used, nil
}

// The buckets of raft-boltdb, and what is in the one for values.
var (
	bucketNames = []string{"conf", "logs"}
	valueNames  = []string{string(keyCurrentTerm), string(keyVoteCand), string(keyVoteTerm), string(keyOwner)}
)

// rootLeaf checks a bucket.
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
	if err := inline(t, e.value[bucketHead:], rule); err != nil {
		return fmt.Errorf("bucket %s: %w", name, err)
	}
	return nil
}

// inline checks the page of a bucket that is so small that it lies in the bucket's value.
func inline(t *tree, b []byte, rule leafRule) error {
	if len(b) < pageHead {
		return errors.New("cut short")
	}
	p := pageOf(b)
	if p.kind != leafPage || p.more != 0 || p.id != 0 {
		return fmt.Errorf("page %d of kind %#x with %d overflow pages", p.id, p.kind, p.more)
	}
	elements, used, err := elementsOf(p, uint64(len(b)), func(to []byte, at uint64) error { copy(to, b[at:]); return nil })
	if err != nil {
		return err
	}
	if used != uint64(len(b)) {
		return fmt.Errorf("%d bytes, of which %d are used", len(b), used)
	}
	if err := inOrder(elements, nil, nil); err != nil {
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
	if e.bucket || len(e.key) != 8 { // an index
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

// free checks the free list and marks the pages in it.
func (t *tree) free(id uint64) error {
	p, err := t.head(id)
	if err != nil {
		return err
	}
	if p.kind != freeListPage {
		return fmt.Errorf("page %d is of kind %#x", id, p.kind)
	}
	at, count := id*t.pageSize+pageHead, uint64(p.count)
	if count == manyFree {
		var b [pageIDSize]byte
		if err := t.read(b[:], at); err != nil {
			return err
		}
		at, count = at+pageIDSize, binary.NativeEndian.Uint64(b[:])
	}
	if room := (id+1+p.more)*t.pageSize - at; count > room/pageIDSize {
		return fmt.Errorf("%d pages are more than it holds", count)
	}
	list := make([]byte, count*pageIDSize)
	if err := t.read(list, at); err != nil {
		return err
	}
	before := uint64(0)
	for i := range count {
		free := binary.NativeEndian.Uint64(list[i*pageIDSize:])
		if free <= before {
			return fmt.Errorf("page %d comes after page %d", free, before)
		}
		if err := t.mark(free, 1); err != nil {
			return err
		}
		before = free
	}
	return nil
}
