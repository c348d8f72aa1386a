package proto

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"testing"
	"testing/iotest"
)

// head returns the first nine bytes of a frame.
func head(native, network uint32, ninth byte) []byte {
	b := binary.LittleEndian.AppendUint32(nil, native)
	return append(binary.BigEndian.AppendUint32(b, network), ninth)
}

func TestParseFrameLength(t *testing.T) {
	const limit = 1 << 20
	tests := []struct {
		name string
		head []byte
		want int // 0: refused
	}{
		{"both", head(345, 345, '$'), 345},
		{"old release without a mark", head(345, 0, 0), 345},
		{"old release with rubbish behind", head(345, 0xdeadbeef, 7), 345},
		{"they differ", head(345, 400, '$'), 345},
		{"big endian in both places", []byte{0, 0, 1, 0x59, 0, 0, 1, 0x59, '$'}, 345},
		{"big endian without a mark", []byte{0, 0, 1, 0x59, 0, 0, 1, 0x59, 0}, 0},
		{"shortest", head(MinFrame, MinFrame, '$'), MinFrame},
		{"header under 280", head(MinFrame-1, MinFrame-1, '$'), 0},
		{"longest", head(limit, limit, '$'), limit},
		{"too long", head(limit+1, limit+1, '$'), 0},
		{"zero", head(0, 0, '$'), 0},
		{"zero without a mark", head(0, 345, 0), 0},
		{"2 GiB", head(0x7fffffff, 0x7fffffff, '$'), 0},
		{"negative", head(0xffffffff, 0xffffffff, '$'), 0},
		{"text", []byte("GET / HTT"), 0},
		{"too few bytes", []byte{1, 2, 3, 4, 5, 6, 7, 8}, 0},
	}
	for _, tt := range tests {
		got, err := ParseFrameLength(tt.head, limit)
		if got != tt.want || (err != nil) != (tt.want == 0) || err != nil && !errors.Is(err, ErrFrame) {
			t.Errorf("%s: %d, %v, want %d", tt.name, got, err, tt.want)
		}
	}
}

// stream returns frames with the given payload sizes, and their concatenation.
func stream(t testing.TB, payloads ...int) (frames [][]byte, all []byte) {
	t.Helper()
	for i, n := range payloads {
		m := Message{Type: int32(i), SubID: NoSubID, Payload: bytes.Repeat([]byte{byte('a' + i%26)}, n)}
		frame, err := Append(nil, &m)
		if err != nil {
			t.Fatal(err)
		}
		frames, all = append(frames, frame), append(all, frame...)
	}
	return frames, all
}

func TestReaderHandlesAnySplitOfTheStream(t *testing.T) {
	frames, all := stream(t, 0, 11, 100, 40<<10, 1, 300<<10, 0, 5)
	readers := map[string]io.Reader{
		"all at once":    bytes.NewReader(all),
		"byte by byte":   iotest.OneByteReader(bytes.NewReader(all)),
		"halves":         iotest.HalfReader(bytes.NewReader(all)),
		"with the error": iotest.DataErrReader(bytes.NewReader(all)),
	}
	for name, in := range readers {
		r := NewReader(in, 0)
		for i, want := range frames {
			got, err := r.Next()
			if err != nil || !bytes.Equal(got, want) {
				t.Fatalf("%s: frame %d: %d bytes, %v, want %d", name, i, len(got), err, len(want))
			}
		}
		if _, err := r.Next(); err != io.EOF {
			t.Errorf("%s: %v at the end, want EOF", name, err)
		}
	}
}

func TestReaderRejectsInvalidStreams(t *testing.T) {
	_, whole := stream(t, 11)
	_, large := stream(t, 2000)
	tests := []struct {
		name string
		in   []byte
		want error
	}{
		{"nothing", nil, io.EOF},
		{"five bytes", whole[:5], io.ErrUnexpectedEOF},
		{"truncated", whole[:len(whole)-1], io.ErrUnexpectedEOF},
		{"over the limit", large, ErrFrame},
		{"text", []byte("GET / HTTP/1.1\r\n"), ErrFrame},
	}
	for _, tt := range tests {
		r := NewReader(bytes.NewReader(tt.in), 1000)
		for range 2 { // the error is permanent
			if _, err := r.Next(); !errors.Is(err, tt.want) {
				t.Errorf("%s: %v, want %v", tt.name, err, tt.want)
			}
		}
	}
}

// A length field alone allocates nothing, and the buffer shrinks after a large frame.
func TestReaderKeepsItsBufferSmall(t *testing.T) {
	_, large := stream(t, 8<<20)
	r := NewReader(bytes.NewReader(large[:1000]), 0)
	if _, err := r.Next(); err != io.ErrUnexpectedEOF || len(r.buf) > smallBuffer {
		t.Errorf("after a truncated frame: error %v and a %d-byte buffer, want ErrUnexpectedEOF and a small one", err, len(r.buf))
	}
	r = NewReader(bytes.NewReader(large), 0)
	if frame, err := r.Next(); err != nil || len(frame) != len(large) {
		t.Fatal(len(frame), err)
	}
	if _, err := r.Next(); err != io.EOF || len(r.buf) > smallBuffer {
		t.Errorf("after a large frame: error %v and a %d-byte buffer, want EOF and a small one", err, len(r.buf))
	}
}

func TestReaderFailsIfReadsMakeNoProgress(t *testing.T) {
	if _, err := NewReader(emptyReader{}, 0).Next(); err != io.ErrNoProgress {
		t.Error(err)
	}
}

type emptyReader struct{}

func (emptyReader) Read([]byte) (int, error) { return 0, nil }

func BenchmarkRead(b *testing.B) {
	for _, n := range []int{16, 256, 4096} {
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			frames, all := stream(b, n)
			in := bytes.NewReader(all)
			r, m := NewReader(in, 0), Message{}
			b.ReportAllocs()
			b.SetBytes(int64(len(frames[0])))
			for b.Loop() {
				in.Reset(all)
				frame, err := r.Next()
				if err == nil {
					err = Parse(frame, &m)
				}
				if err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

func BenchmarkAppend(b *testing.B) {
	m := Message{Type: 1000, SubID: NoSubID, Src: []byte("app0:4560"), MEID: []byte("gnb_001"), Payload: make([]byte, 256)}
	buf := make([]byte, 0, 1024)
	b.ReportAllocs()
	for b.Loop() {
		if _, err := Append(buf, &m); err != nil {
			b.Fatal(err)
		}
	}
}

func TestReadingAndWritingDoNotAllocate(t *testing.T) {
	frame, buf := plain(t), make([]byte, 0, 1024)
	in := bytes.NewReader(frame)
	r := NewReader(in, 0)
	var m Message
	got := testing.AllocsPerRun(100, func() {
		in.Reset(frame)
		f, err := r.Next()
		if err == nil {
			err = Parse(f, &m)
		}
		if err == nil {
			_, err = Append(buf, &m)
		}
		if err != nil {
			t.Error(err)
		}
	})
	if got != 0 {
		t.Errorf("allocations = %v, want 0", got)
	}
}
