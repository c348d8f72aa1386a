package wire

import (
	"bytes"
	"io"
	"testing"
)

func TestFrameThatEndsEarlyIsAnUnexpectedEOF(t *testing.T) {
	frame := rawFrame(-1, []byte("abc"))
	for n := 1; n < len(frame); n++ {
		r := newFrameReader(&deadlineConn{Conn: &bufferConn{Buffer: *bytes.NewBuffer(frame[:n])}}, 1<<20, 0, 0)
		if _, err := r.readShared(); err != io.ErrUnexpectedEOF {
			t.Errorf("after %d bytes: err = %v, want io.ErrUnexpectedEOF", n, err)
		}
	}
}
