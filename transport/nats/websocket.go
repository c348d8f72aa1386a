package nats

import (
	"bytes"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"unicode"

	"floe/transport/internal/httpguard"
	"floe/transport/internal/websocket"
	"floe/transport/socket"
)

// WebSocketListener is the name of the listener for NATS over WebSocket, in flags, metrics and member addresses.
const WebSocketListener = "nats-ws"

// AnyOrigin, in [WebSocketConfig.Origins], admits every web page.
const AnyOrigin = "*"

// errFrame precedes the closing frame after a malformed or oversized frame.
const errFrame protocolError = "Invalid WebSocket Frame"

// WebSocketConfig holds the settings that only [Server.ServeWebSocket] uses.
type WebSocketConfig struct {
	// TLS must be set if [Config.TLS] is. It must not ask for a client certificate: Chromium cancels a WebSocket then,
	// even if the certificate is optional.
	TLS *tls.Config
	// Origins lists the web pages that may connect besides those of localhost, as [ParseOrigin] returns them.
	Origins []string
	// HideAddresses is like [Config.HideAddresses], for these clients only.
	HideAddresses bool
}

// ParseOrigin returns an origin in the form in which browsers send it, or [AnyOrigin].
func ParseOrigin(text string) (string, error) {
	if text == AnyOrigin {
		return text, nil
	}
	origin := websocket.CanonicalOrigin(text)
	if _, err := url.Parse(origin); err != nil || origin == "" || strings.Contains(origin, "*") {
		return "", fmt.Errorf("%q is neither * nor an origin such as https://app.example.com, without a path or wildcard", text)
	}
	if strings.ContainsFunc(origin, func(r rune) bool { return r > unicode.MaxASCII }) {
		return "", fmt.Errorf("%q is not ASCII; write it as a browser's location.origin shows it, with xn--", text)
	}
	return origin, nil
}

// checkOrigin refuses unknown web pages. A browser lets any page open a WebSocket, which then has the browser's address.
func (c WebSocketConfig) checkOrigin(origin string) error {
	listed := slices.Contains(c.Origins, AnyOrigin) || slices.Contains(c.Origins, websocket.CanonicalOrigin(origin))
	if listed || httpguard.CheckPage(origin, nil) == nil { // without allowed hosts, only localhost passes
		return nil
	}
	if websocket.CanonicalOrigin(origin) == "" {
		return fmt.Errorf("a page of the origin %.100q, such as a file, may connect only with --nats-ws-origins '*'", origin)
	}
	return fmt.Errorf("a page of the origin %.300q may connect only if --nats-ws-origins lists it", origin)
}

// ServeWebSocket is like Serve, for clients that use WebSocket. The clients of both count towards the same limits.
func (s *Server) ServeWebSocket(l net.Listener) error { return s.accept(s.webSocket, l) }

// WebSocketStats returns the counters of the listener for WebSocket.
func (s *Server) WebSocketStats() socket.GateStats { return s.webSocket.gate.Stats() }

// framing is the WebSocket state of a connection. Frames are removed from the bytes that were read, and added to those
// that are about to be written. All reading and writing is therefore that of plain NATS, including its timeouts.
type framing struct {
	decoder   websocket.Decoder      // used only by the reader
	pong      atomic.Pointer[[]byte] // the payload of the latest ping, until it is answered; older pings need no answer
	malformed atomic.Bool

	// Used only by the writer.
	encoder  *websocket.Encoder // nil between writes, so that an idle connection holds no buffer
	unframed net.Buffers        // the rest of what output.encode has returned last
	closed   bool               // the closing frame is encoded
}

var frameEncoders = sync.Pool{New: func() any { return new(websocket.Encoder) }}

// useWebSocket makes c read and write frames. early holds the bytes that were read with the opening request.
func (c *conn) useWebSocket(early []byte) {
	f := new(framing)
	f.decoder.Ping = func(payload []byte) {
		f.pong.Store(new(bytes.Clone(payload)))
		c.replied = true
	}
	c.out.framing = f

	if len(early) > 0 {
		c.in = io.MultiReader(bytes.NewReader(early), c.in)
	}
}

// unframe replaces the bytes of b from start on by their payload. It returns io.EOF after the client's closing frame.
func (c *conn) unframe(b []byte, start int) ([]byte, error) {
	n, err := c.out.framing.decoder.Decode(b[start:])
	return b[:start+n], err
}

// failFraming closes a connection whose frames cannot be decoded. Further input is discarded.
func (c *conn) failFraming(err error) {
	if reported := c.out.framing.malformed.Swap(true); !reported {
		c.listener.gate.BadInput(c.tcp.RemoteAddr(), err)
		c.fail(errFrame)
	}
}

// encodeFrames is like encode, for a WebSocket. The closing frame follows the last line.
func (o *output) encodeFrames() (frames net.Buffers, last bool) {
	f := o.framing
	if len(f.unframed) == 0 {
		f.unframed, last = o.encode(o.encoder)
	}
	closes := last && len(f.unframed) == 0 && !f.closed

	if f.encoder == nil {
		f.encoder = frameEncoders.Get().(*websocket.Encoder)
	}
	e := f.encoder
	e.Reset()

	if payload := f.pong.Swap(nil); payload != nil && !f.closed {
		e.Pong(*payload)
	}
	f.unframed = e.Data(f.unframed, o.uncopied)
	if closes {
		f.closed = true
		e.Close(f.malformed.Load())
	}

	frames = e.Finish()
	if len(frames) == 0 {
		frameEncoders.Put(e)
		f.encoder = nil
	}
	return frames, last
}
