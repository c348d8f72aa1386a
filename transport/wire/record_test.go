package wire

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"testing"
	"time"

	"floe/scripts/floetest/virtual"
)

// Data survives a round trip through records, whatever the sizes of the writes and reads.
func TestRecordsRoundTrip(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	want := make([]byte, 5*recordMax+77)
	for i := range want {
		want[i] = byte(r.Uint32())
	}
	b := &bufferConn{}
	s := newRecordConn(b, time.Minute)
	for rest := want; len(rest) > 0; {
		n := min(len(rest), r.IntN(2*recordMax)+1)
		if m, err := s.Write(rest[:n]); m != n || err != nil {
			t.Fatalf("wrote %d of %d: %v", m, n, err)
		}
		rest = rest[n:]
	}
	var got []byte
	for {
		piece := make([]byte, r.IntN(recordMax)+1)
		n, err := s.Read(piece)
		got = append(got, piece[:n]...)
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	if !bytes.Equal(got, want) {
		t.Errorf("read %d bytes, not the %d written", len(got), len(want))
	}
}

// The reader detects flipped bits, and missing, duplicated, swapped or truncated records.
func TestCorruptRecordsAreDetected(t *testing.T) {
	b := &bufferConn{}
	s := newRecordConn(b, time.Minute)
	for _, text := range []string{"one", "two", "six"} {
		if _, err := s.Write([]byte(text)); err != nil {
			t.Fatal(err)
		}
	}
	intact := bytes.Clone(b.Bytes())
	size := len(intact) / 3
	read := func(stream []byte) ([]byte, error) {
		return io.ReadAll(newRecordConn(&bufferConn{Buffer: *bytes.NewBuffer(stream)}, time.Minute))
	}
	if got, err := read(bytes.Clone(intact)); string(got) != "onetwosix" || err != nil {
		t.Fatalf("intact stream: %q, %v", got, err)
	}
	bad := map[string][]byte{
		"swapped": join(intact[size:2*size], intact[:size], intact[2*size:]),
		"twice":   join(intact[:size], intact),
		"missing": join(intact[:size], intact[2*size:]),
		"cut":     intact[:len(intact)-1],
	}
	for i := range intact {
		for _, bit := range []byte{1, 0x80} {
			stream := bytes.Clone(intact)
			stream[i] ^= bit
			bad[string(rune('a'+i))+string(rune('0'+bit%2))] = stream
		}
	}
	for name, stream := range bad {
		got, err := read(stream)
		if err == nil || !bytes.HasPrefix([]byte("onetwosix"), got) {
			t.Errorf("%s: read %q, %v", name, got, err)
		}
	}
}

// A stalled record times out, but no data is lost: a later Read returns the complete record.
func TestRecordReadResumesAfterTimeout(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		a, b := net.Pipe()
		defer a.Close()
		defer b.Close()
		var record bufferConn
		if _, err := newRecordConn(&record, time.Minute).Write([]byte("hello")); err != nil {
			t.Fatal(err)
		}
		s := newRecordConn(b, 50*time.Millisecond)
		go func() { _, _ = a.Write(record.Bytes()[:4]) }() // closing the pipe stops this goroutine
		got := make([]byte, 10)
		if n, err := s.Read(got); n != 0 || !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("stalled record: read %d bytes, %v", n, err)
		}
		go func() { _, _ = a.Write(record.Bytes()[4:]) }()
		s.stall = time.Minute
		if n, err := s.Read(got); string(got[:n]) != "hello" || err != nil {
			t.Errorf("read %q, %v", got[:n], err)
		}
	})
}

// A corrupt length fails immediately. The reader does not wait for bytes that were never sent.
func TestCorruptRecordLengthFailsImmediately(t *testing.T) {
	var record bufferConn
	if _, err := newRecordConn(&record, time.Minute).Write([]byte("hello")); err != nil {
		t.Fatal(err)
	}
	for bit := range 16 {
		b := bytes.Clone(record.Bytes())
		b[bit/8] ^= 1 << (bit % 8)
		a, z := net.Pipe()
		go func() { _, _ = a.Write(b) }() // closing the pipe stops this goroutine
		n, err := newRecordConn(z, time.Minute).Read(make([]byte, 10))
		if n != 0 || !errors.Is(err, errCorrupt) {
			t.Errorf("bit %d of the length: read %d bytes, %v, want %v", bit, n, err, errCorrupt)
		}
		_, _ = a.Close(), z.Close()
	}
}
