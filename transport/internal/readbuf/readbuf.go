// Package readbuf provides the read buffer of a connection whose messages are parsed in place. Its memory is borrowed
// from a pool while data arrives, so an idle connection does not keep the space that its largest message needed.
package readbuf

import (
	"io"
	"math/bits"
	"sync"
)

const (
	// minSize is the size of the first read.
	minSize = 2 << 10
	// blockingSize is the most that is kept between messages if the reader cannot report that it is idle. It holds a
	// TLS record.
	blockingSize = 32 << 10
	// fullRecord is the payload of a full TLS record, which is the most that a read of a TLS connection returns.
	fullRecord = 16 << 10
	// shrinkAfter is the number of consecutive short reads after which reads get less space.
	shrinkAfter = 8
)

// spare holds unused memory by the binary logarithm of its size.
var spare [bits.UintSize]sync.Pool

// lazyReader is a reader that needs no memory while it waits; see socket.Conn.ReadLazily.
type lazyReader interface {
	ReadLazily(space func() []byte, idle func()) (int, error)
}

// Buffer is a read buffer. It grows only as data arrives. It must not be copied after the first Read, and is not safe
// for concurrent use.
type Buffer struct {
	// Busy is the size up to which the buffer grows while reads fill it. It grows beyond that only to hold one message.
	Busy int

	memory *[]byte // nil, or memory from spare
	data   []byte  // the bytes that the caller has yet to consume, at the start of memory
	size   int     // the size of memory during a read
	short  int     // the number of consecutive reads that used little of it
	filled bool    // see Filled

	// These are bound once, so that a read does not allocate.
	onSpace func() []byte
	onIdle  func()
}

// Read reads once. It returns rest, which must be a part of its previous result, followed by the new bytes. Earlier
// results become invalid, and the caller must drop its references to them.
func (b *Buffer) Read(r io.Reader, rest []byte) ([]byte, error) {
	if b.onSpace == nil {
		b.size, b.onSpace, b.onIdle = minSize, b.space, b.idle
	}
	b.adapt(len(rest))
	if len(rest) != len(b.data) {
		b.data = append(b.data[:0], rest...)
	}
	var n int
	var err error
	lazy, isLazy := r.(lazyReader)
	if isLazy {
		n, err = lazy.ReadLazily(b.onSpace, b.onIdle)
	} else {
		b.size = min(b.size, max(blockingSize, fit(2*len(b.data))))
		n, err = r.Read(b.space())
	}
	b.data = b.data[:len(b.data)+n]
	b.filled = len(b.data) == b.size || !isLazy && n == fullRecord
	return b.data, err
}

// Filled reports whether the last read returned as much as it could, so that more input is probably waiting.
func (b *Buffer) Filled() bool { return b.filled }

// adapt sets the size of the next read from the last one, of which rest bytes were not consumed.
func (b *Buffer) adapt(rest int) {
	switch {
	case rest == b.size, len(b.data) == b.size && b.size < b.Busy:
		b.size, b.short = 2*b.size, 0
	case len(b.data) > b.size/8:
		b.short = 0
	case b.short < shrinkAfter:
		b.short++
	default:
		b.size = max(minSize, b.size/2)
	}
}

// space returns the free space for a read.
func (b *Buffer) space() []byte {
	b.resize(b.size)
	return b.data[len(b.data):b.size]
}

// idle returns the memory that the unconsumed bytes do not need.
func (b *Buffer) idle() {
	if len(b.data) == 0 {
		b.resize(0)
	} else if size := fit(len(b.data)); size <= b.size/32 || len(b.data) < minSize {
		b.resize(size)
	}
}

// fit returns the smallest size that holds n bytes.
func fit(n int) int { return 1 << bits.Len(uint(max(n, minSize)-1)) }

// resize moves the data to memory of the given size, which is 0 or a power of two.
func (b *Buffer) resize(size int) {
	if size == cap(b.data) {
		return
	}
	old, data := b.memory, b.data
	b.memory, b.data = nil, nil
	if size > 0 {
		if b.memory, _ = spare[bits.Len(uint(size))].Get().(*[]byte); b.memory == nil {
			b.memory = new(make([]byte, 0, size))
		}
		b.data = append(*b.memory, data...)
	}
	if old != nil {
		spare[bits.Len(uint(cap(*old)))].Put(old)
	}
}
