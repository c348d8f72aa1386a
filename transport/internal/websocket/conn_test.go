package websocket

import (
	"bytes"
	"errors"
	"io"
	"math"
	"net"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/gobwas/ws"

	"floe/transport/ice/proto"
)

// wire is a fake connection that reads from in, and accepts up to room bytes per write.
type wire struct {
	net.Conn
	in   io.Reader
	out  bytes.Buffer
	room int
}

func reading(in string) *wire { return &wire{in: strings.NewReader(in), room: math.MaxInt} }

func (w *wire) Read(p []byte) (int, error) { return w.in.Read(p) }

func (w *wire) Write(p []byte) (int, error) {
	if len(p) > w.room {
		return w.room, io.ErrShortWrite
	}
	return w.out.Write(p)
}

// nextFrame returns the next frame that was written, with its payload unmasked.
func (w *wire) nextFrame(t *testing.T) ws.Frame {
	h, err := ws.ReadHeader(&w.out)
	if err != nil {
		t.Fatal(err)
	}
	payload := w.out.Next(int(h.Length))
	ws.Cipher(payload, h.Mask, 0)
	return ws.Frame{Header: h, Payload: payload}
}

// timeoutReader returns a deadline error before every byte.
type timeoutReader struct {
	io.Reader
	expired bool
}

func (h *timeoutReader) Read(p []byte) (int, error) {
	if h.expired = !h.expired; h.expired {
		return 0, os.ErrDeadlineExceeded
	}
	return h.Reader.Read(p[:1])
}

func TestEachMessageHasItsOwnFrame(t *testing.T) {
	var messages [][]byte
	for _, size := range []int{1, 200, 70_000, 2} {
		messages = append(messages, proto.AppendUnknown(nil, 1, proto.StatusUnknownException, strings.Repeat("x", size)))
	}
	for _, side := range []ws.State{ws.StateClientSide, ws.StateServerSide} {
		w, all := reading(""), slices.Concat(messages...)
		if n, err := newConn(w, side).Write(all); n != len(all) || err != nil {
			t.Fatalf("wrote %d of %d: %v", n, len(all), err)
		}
		for i, want := range messages {
			f := w.nextFrame(t)
			if f.Header.Masked != side.ClientSide() || !bytes.Equal(f.Payload, want) {
				t.Fatalf("frame %d: %+v", i, f.Header)
			}
		}
	}
}

func TestFailedWriteCountsOnlyCompleteMessages(t *testing.T) {
	two := proto.AppendValidate(proto.AppendValidate(nil))
	for room, want := range map[int]int{0: 0, 19: 0, 20: 14, 39: 14, 40: 28} {
		if got, _ := newConn(&wire{room: room}, ws.StateClientSide).Write(two); got != want {
			t.Errorf("room for %d bytes: got %d, want %d", room, got, want)
		}
	}
}

const fragmentsAndPing = "\x02\x03Hel\x89\x02hi\x80\x02lo\x88\x00"

func TestPingBetweenFragments(t *testing.T) {
	w := reading(fragmentsAndPing)
	if got, err := io.ReadAll(newConn(w, ws.StateClientSide)); err != nil || string(got) != "Hello" {
		t.Errorf("got %q, %v", got, err)
	}
	if f := w.nextFrame(t); f.Header.OpCode != ws.OpPong || string(f.Payload) != "hi" {
		t.Errorf("got %+v, want a pong", f)
	}
}

func TestOpenRejectsInvalidUpgradeResponse(t *testing.T) {
	for _, answer := range []string{
		"HTTP/1.1 404 Not Found\r\n\r\n",
		"HTTP/1.1 101 Switching Protocols\r\nSec-WebSocket-Accept: wrong\r\n\r\n",
		string(proto.AppendValidate(nil)),
		"",
	} {
		w := reading(answer)
		if _, err := Open(w, "h:1", "chat?a=%20"); err == nil {
			t.Errorf("answer %q was accepted", answer)
		}
		if got := w.out.String(); !strings.HasPrefix(got, "GET /chat?a=%20 HTTP/1.1\r\n") || !strings.Contains(got, subprotocol) {
			t.Errorf("request %q", got)
		}
	}
}

// FuzzFrames checks that expired deadlines do not change what is read.
func FuzzFrames(f *testing.F) {
	f.Add(fragmentsAndPing)
	f.Add("\x82\x7f\xff\xff\xff\xff\xff\xff\xff\xff\x01")
	f.Add(strings.Repeat("\x82\xfe\x00\x05\x01\x02\x03\x04abcde\x89\x81\x01\x02\x03\x04x", 20))
	f.Fuzz(func(t *testing.T, frames string) {
		for _, side := range []ws.State{ws.StateClientSide, ws.StateServerSide} {
			want, _ := io.ReadAll(newConn(reading(frames), side))
			c := newConn(&wire{in: &timeoutReader{Reader: strings.NewReader(frames)}, room: math.MaxInt}, side)
			var got bytes.Buffer
			for err := os.ErrDeadlineExceeded; errors.Is(err, os.ErrDeadlineExceeded); {
				_, err = got.ReadFrom(c)
			}
			if !bytes.Equal(got.Bytes(), want) {
				t.Errorf("got %q, want %q", got.Bytes(), want)
			}
		}
	})
}

func FuzzHandshake(f *testing.F) {
	f.Add("GET / HTTP/1.1\r\nHost: x\r\nUpgrade: websocket\r\nConnection: Upgrade\r\nSec-WebSocket-Version: 13\r\n" +
		"Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\nSec-WebSocket-Protocol: a, ice.zeroc.com\r\n\r\n")
	f.Add("HTTP/1.1 101 OK\r\nUpgrade: websocket\r\nConnection: Upgrade\r\nSec-WebSocket-Extensions: a; b=\"c\"\r\n\r\n")
	f.Fuzz(func(t *testing.T, header string) {
		w := reading(header)
		if _, err := Accept(w, func(string) error { return nil }); (err == nil) != strings.HasPrefix(w.out.String(), "HTTP/1.1 101") {
			t.Errorf("error %v with the response %q", err, w.out.String())
		}
		if _, err := Open(reading(header), "h:1", "/"); err == nil {
			t.Error("accepted a response that cannot know the key")
		}
	})
}
