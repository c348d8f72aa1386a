package websocket

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"testing"

	"github.com/gobwas/ws"
)

// clientFrame returns a masked frame.
func clientFrame(op ws.OpCode, fin bool, payload string) string {
	frame := ws.MaskFrameWith(ws.NewFrame(op, fin, []byte(payload)), [4]byte{1, 2, 3, 4})
	return string(ws.MustCompileFrame(frame))
}

// decoded is all that a Decoder made of some input.
type decoded struct {
	payload string
	pings   []string
	err     error
}

// decodeInPieces decodes input in reads of the given size.
func decodeInPieces(input string, size int) (got decoded) {
	var payload []byte
	d := Decoder{Ping: func(b []byte) { got.pings = append(got.pings, string(b)) }}
	for piece := range slices.Chunk([]byte(input), size) {
		var n int
		n, got.err = d.Decode(piece)
		payload = append(payload, piece[:n]...)
	}
	got.payload = string(payload)
	return got
}

func TestDecoderJoinsFramesWhereverAReadEnds(t *testing.T) {
	medium, large := strings.Repeat("medium ", 20), strings.Repeat("large ", 12_000)
	input := clientFrame(ws.OpText, true, "text ") + clientFrame(ws.OpBinary, true, "") +
		clientFrame(ws.OpBinary, false, medium) + clientFrame(ws.OpPing, true, "inside a message") +
		clientFrame(ws.OpPong, true, "unasked") + clientFrame(ws.OpContinuation, true, large) +
		clientFrame(ws.OpPing, true, "") + clientFrame(ws.OpClose, true, "\x03\xe8bye") + clientFrame(ws.OpBinary, true, "late")

	for _, size := range []int{1, 2, 3, 5, 7, 13, 14, 15, 33, 4096, len(input)} {
		got := decodeInPieces(input, size)
		if got.payload != "text "+medium+large || !slices.Equal(got.pings, []string{"inside a message", ""}) || got.err != io.EOF {
			t.Errorf("reads of %d bytes: got %d bytes, pings %q, error %v", size, len(got.payload), got.pings, got.err)
		}
	}
}

func TestDecoderKeepsWhatPrecedesABadFrameAndNothingElse(t *testing.T) {
	const mask = "\x00\x00\x00\x00"
	for name, bad := range map[string]string{
		"no mask":               "\x82\x01x",
		"compressed":            "\xc2\x81" + mask + "x",
		"reserved operation":    "\x83\x80" + mask,
		"long ping":             clientFrame(ws.OpPing, true, strings.Repeat("x", 126)),
		"fragmented ping":       clientFrame(ws.OpPing, false, "x"),
		"stray continuation":    clientFrame(ws.OpContinuation, true, "x"),
		"missing continuation":  clientFrame(ws.OpBinary, false, "") + clientFrame(ws.OpBinary, true, "x"),
		"negative length":       "\x82\xff\xff\xff\xff\xff\xff\xff\xff\xff" + mask,
		"one byte over the max": "\x82\xff\x00\x00\x00\x00\x40\x00\x00\x01" + mask,
	} {
		input := clientFrame(ws.OpBinary, true, "before") + bad + clientFrame(ws.OpBinary, true, "after")
		for _, size := range []int{1, len(input)} {
			if got := decodeInPieces(input, size); got.payload != "before" || got.err == nil || errors.Is(got.err, io.EOF) {
				t.Errorf("%s, reads of %d bytes: got %+v", name, size, got)
			}
		}
	}

	largest := "\x82\xff\x00\x00\x00\x00\x40\x00\x00\x00" + mask + "start"
	if got := decodeInPieces(largest, 4); got.payload != "start" || got.err != nil {
		t.Errorf("the largest frame: got %+v", got)
	}
}

// The reference is Conn, which reads Ice's frames with other code. It accepts no text, and ignores message boundaries.
func FuzzDecoder(f *testing.F) {
	f.Add(clientFrame(ws.OpBinary, false, "PING")+clientFrame(ws.OpPing, true, "p")+clientFrame(ws.OpContinuation, true, "\r\n"), uint8(3))
	f.Add(clientFrame(ws.OpText, true, strings.Repeat("x", 200))+clientFrame(ws.OpClose, true, ""), uint8(0))
	f.Add("\x82\xff\x00\x00\x00\x00\x00\x01\x00\x00abcdefgh", uint8(9))
	f.Fuzz(func(t *testing.T, input string, size uint8) {
		whole, pieces := decodeInPieces(input, len(input)+1), decodeInPieces(input, int(size)+1)
		sameEnd := (whole.err == nil) == (pieces.err == nil) && (whole.err == io.EOF) == (pieces.err == io.EOF)
		if whole.payload != pieces.payload || !slices.Equal(whole.pings, pieces.pings) || !sameEnd {
			t.Fatalf("one read gives %+v, and several give %+v", whole, pieces)
		}

		reference, err := io.ReadAll(newConn(reading(input), ws.StateServerSide))
		if err == nil && whole.err == nil && whole.payload != string(reference) {
			t.Fatalf("got %q, want %q", whole.payload, reference)
		}
	})
}

func TestEncoderMakesBoundedFramesAndBoundedCopies(t *testing.T) {
	random := rand.NewChaCha8([32]byte{})
	var e Encoder
	for _, sizes := range [][]int{{}, {1}, {125, 1}, {frameSize}, {frameSize + 1}, {30, 4096, 0, 32, 900_000, 2, 0}} {
		var v net.Buffers
		for _, size := range sizes {
			b := make([]byte, size)
			random.Read(b)
			v = append(v, b)
		}

		for inPlace, mayCopy := range map[int]int{2 << 10: 4 << 10, frameSize + 1: maxCopied + 2*frameSize} {
			var got []byte
			for rest := slices.Clone(v); len(rest) > 0; {
				e.Reset()
				rest = e.Data(rest, inPlace)
				got = append(got, payloadOf(t, e.Finish())...)
				if copied := e.buf.Len(); copied > mayCopy {
					t.Errorf("sizes %v, in place from %d: copied %d bytes", sizes, inPlace, copied)
				}
			}
			if !bytes.Equal(got, bytes.Join(v, nil)) {
				t.Errorf("sizes %v, in place from %d: the frames hold other bytes", sizes, inPlace)
			}
		}
	}
}

// payloadOf checks that a write consists of complete binary frames, and returns their payload.
func payloadOf(t *testing.T, write net.Buffers) (payload []byte) {
	t.Helper()
	for r := bytes.NewReader(bytes.Join(write, nil)); r.Len() > 0; {
		h, err := ws.ReadHeader(r)
		complete := err == nil && h.Length <= int64(r.Len())
		if !complete || h.OpCode != ws.OpBinary || !h.Fin || h.Masked || h.Length == 0 || h.Length > frameSize {
			t.Fatalf("header %+v, error %v", h, err)
		}
		b, _ := io.ReadAll(io.LimitReader(r, h.Length))
		payload = append(payload, b...)
	}
	return payload
}

func TestUpgradeSelectsNoSubprotocolOrExtensionAndKeepsEarlyBytes(t *testing.T) {
	w := reading("GET /any/path HTTP/1.1\r\nHost: x\r\nUpgrade: websocket\r\nConnection: Upgrade\r\nSec-WebSocket-Version: 13\r\n" +
		"Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\nSec-WebSocket-Protocol: nats\r\n" +
		"Sec-WebSocket-Extensions: permessage-deflate\r\n\r\nearly")
	early, err := Upgrade(w, func(string) error { return errors.New("the request has no origin") })

	response := w.out.String()
	selects := strings.Contains(response, "Sec-WebSocket-Protocol") || strings.Contains(response, "Sec-WebSocket-Extensions")
	if err != nil || string(early) != "early" || !strings.HasPrefix(response, "HTTP/1.1 101") || selects {
		t.Errorf("got %q and %v, with the response %q", early, err, response)
	}
}
