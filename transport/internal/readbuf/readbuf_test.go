package readbuf

import (
	"bytes"
	"io"
	"math/rand/v2"
	"testing"
)

// pausingReader returns its data in pieces of random size, and is idle before some of them.
type pausingReader struct {
	data   []byte
	random *rand.Rand
	waits  func() // called while the reader is idle
}

func (r *pausingReader) Read(b []byte) (int, error) {
	if len(r.data) == 0 {
		return 0, io.EOF
	}
	n := copy(b[:min(len(b), 1+r.random.IntN(1<<r.random.IntN(19)))], r.data)
	r.data = r.data[n:]
	return n, nil
}

func (r *pausingReader) ReadLazily(space func() []byte, idle func()) (int, error) {
	if r.random.IntN(2) == 0 {
		space()
		idle()
		r.waits()
	}
	return r.Read(space())
}

func TestBufferKeepsUnconsumedBytesAndLittleElse(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	data := make([]byte, 8<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(data) // never fails
	for _, lazy := range []bool{true, false} {
		b := Buffer{Busy: 64 << 10}
		var r io.Reader = &pausingReader{data, random, func() {
			if cap(b.data) > 32*len(b.data) && (cap(b.data) > minSize || len(b.data) == 0) {
				t.Fatalf("an idle buffer has %d bytes for %d", cap(b.data), len(b.data))
			}
		}}
		if !lazy {
			r = struct{ io.Reader }{r}
		}
		var got, rest []byte
		for message, err := 1, error(nil); err == nil; {
			before := len(rest)
			rest, err = b.Read(r, rest)
			if !lazy && cap(rest) > max(blockingSize, 4*before) {
				t.Fatalf("a blocking read has %d bytes for %d", cap(rest), before)
			}
			for ; len(rest) >= message; message = 1 + random.IntN(1<<random.IntN(21)) {
				got, rest = append(got, rest[:message]...), rest[message:]
			}
		}
		if !bytes.Equal(append(got, rest...), data) {
			t.Errorf("lazy = %t: the bytes differ from those sent", lazy)
		}
	}
}

// burstReader returns at most one piece with each read.
type burstReader struct{ piece int }

func (r burstReader) Read(b []byte) (int, error) { return min(len(b), r.piece), nil }

type lazyBurstReader struct{ burstReader }

func (r lazyBurstReader) ReadLazily(space func() []byte, _ func()) (int, error) {
	return r.Read(space())
}

func TestFilledReportsOnlyReadsThatCouldReturnNoMore(t *testing.T) {
	for _, tt := range []struct {
		name   string
		reader io.Reader
		want   bool
	}{
		{"small messages", lazyBurstReader{burstReader{256}}, false},
		{"single messages that outgrew the first buffer", lazyBurstReader{burstReader{fullRecord}}, false},
		{"a flood", lazyBurstReader{burstReader{1 << 20}}, true},
		{"short TLS records", burstReader{fullRecord - 1}, false},
		{"full TLS records", burstReader{fullRecord}, true},
	} {
		b := Buffer{Busy: 64 << 10}
		for range 10 { // the buffer settles at a size
			if _, err := b.Read(tt.reader, nil); err != nil {
				t.Fatal(err)
			}
		}
		if got := b.Filled(); got != tt.want {
			t.Errorf("%s: Filled() = %t, want %t", tt.name, got, tt.want)
		}
	}
}
