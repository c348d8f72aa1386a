package nats

import (
	"bufio"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gobwas/ws"
	"github.com/hashicorp/go-hclog"

	"floe/fsm"
	"floe/scripts/floetest/memnet"
	"floe/scripts/floetest/syncbuf"
	"floe/scripts/floetest/virtual"
	"floe/transport/certs"
)

const openingRequest = "GET /any HTTP/1.1\r\nHost: x\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n" +
	"Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n"

// listenWebSocket opens the node's listener for WebSocket, and returns its address.
func (n *node) listenWebSocket() string {
	l := memnet.Listen(n.t)
	go n.server.ServeWebSocket(withSendQueues{l})
	return l.Addr().String()
}

// socketOfPage is the client's end of a WebSocket. It writes binary frames, and reads their payload as a stream.
type socketOfPage struct {
	net.Conn
	frames  *bufio.Reader
	payload []byte
	control []string // the control frames that have arrived
}

func maskedFrame(op ws.OpCode, payload string) []byte {
	return ws.MustCompileFrame(ws.MaskFrame(ws.NewFrame(op, true, []byte(payload))))
}

func (s *socketOfPage) Write(b []byte) (int, error) {
	_, err := s.Conn.Write(maskedFrame(ws.OpBinary, string(b)))
	return len(b), err
}

func (s *socketOfPage) nextFrame() (frame ws.Frame, err error) {
	if frame.Header, err = ws.ReadHeader(s.frames); err != nil {
		return frame, err
	}
	frame.Payload = make([]byte, frame.Header.Length)
	_, err = io.ReadFull(s.frames, frame.Payload)
	return frame, err
}

func (s *socketOfPage) Read(b []byte) (int, error) {
	for len(s.payload) == 0 {
		frame, err := s.nextFrame()
		if err != nil {
			return 0, err
		}
		if slices.ContainsFunc(s.control, func(c string) bool { return strings.HasPrefix(c, "close") }) {
			return 0, fmt.Errorf("the frame %+v follows the closing one", frame.Header)
		}
		switch frame.Header.OpCode {
		case ws.OpBinary:
			s.payload = frame.Payload
		case ws.OpClose:
			status, _ := ws.ParseCloseFrameData(frame.Payload)
			s.control = append(s.control, fmt.Sprint("close ", status))
		case ws.OpPong:
			s.control = append(s.control, "pong "+string(frame.Payload))
		default:
			return 0, fmt.Errorf("unexpected frame %+v", frame.Header)
		}
	}
	n := copy(b, s.payload)
	s.payload = s.payload[n:]
	return n, nil
}

// page is a NATS client over WebSocket.
type page struct {
	*client
	socket *socketOfPage
}

// upgrade sends the opening request, which ends with rest. It returns the status of the response.
func upgrade(t *testing.T, nc net.Conn, rest string) (page, int) {
	t.Helper()
	nc.SetDeadline(time.Now().Add(time.Hour))
	io.WriteString(nc, openingRequest+rest)
	socket := &socketOfPage{Conn: nc, frames: bufio.NewReader(nc)}
	response, err := http.ReadResponse(socket.frames, nil)
	if err != nil {
		t.Fatal(err)
	}
	return page{&client{socket, t, bufio.NewReader(socket)}, socket}, response.StatusCode
}

func connectPage(t *testing.T, address, options string) page {
	t.Helper()
	p, _ := upgrade(t, memnet.Dial(t, address), "\r\n")
	p.info(`"max_payload":1048576`)
	p.talk(`CONNECT {"verbose":false`+options+"}|PING|", "PONG|")
	return p
}

func (p page) wantControl(want string) {
	p.t.Helper()
	if got := strings.Join(p.socket.control, ", "); got != want {
		p.t.Errorf("the control frames are %q, want %q", got, want)
	}
}

func TestWebSocketClientsExchangeMessagesWithPlainOnes(t *testing.T) {
	memnet.Run(t, "", func(t *testing.T) {
		n := start(t, 0)
		p, plain := connectPage(t, n.listenWebSocket(), ""), n.connect("")
		p.talk("SUB down 1|PING|", "PONG|")
		plain.talk("SUB up 1|PING|", "PONG|")

		for _, size := range []int{0, 5, 4096, 1 << 20} {
			payload := strings.Repeat("0123456789abcdef", size/16+1)[:size]
			plain.talk(fmt.Sprintf("PUB down %d|%s|", size, payload), "")
			p.talk(fmt.Sprintf("PUB up %d|%s|", size, payload), fmt.Sprintf("MSG down 1 %d|%s|", size, payload))
			plain.talk("", fmt.Sprintf("MSG up 1 %d|%s|", size, payload))
		}

		p.socket.Conn.Write(maskedFrame(ws.OpText, "PUB up 2\r\nh"))
		p.talk("i|", "")
		plain.talk("", "MSG up 1 2|hi|")
		if own, others := n.server.WebSocketStats(), n.server.Stats(); own.Open != 1 || others.Open != 1 || len(n.server.Clients()) != 2 {
			t.Errorf("counted %+v and %+v, and listed %d clients", own, others, len(n.server.Clients()))
		}
	})
}

func TestWebSocketFramesMayFollowTheOpeningRequestAtOnce(t *testing.T) {
	memnet.Run(t, "", func(t *testing.T) {
		p, _ := upgrade(t, memnet.Dial(t, start(t, 0).listenWebSocket()), "\r\n"+string(maskedFrame(ws.OpBinary, "PING\r\n")))
		p.info("")
		p.talk("", "PONG|")
	})
}

func TestWebSocketPingIsAnsweredOnAnIdleConnection(t *testing.T) {
	memnet.Run(t, "", func(t *testing.T) {
		p := connectPage(t, start(t, 0).listenWebSocket(), "")
		p.socket.Conn.Write(maskedFrame(ws.OpPing, "there?"))
		p.socket.SetDeadline(time.Now().Add(time.Second))
		if frame, err := p.socket.nextFrame(); err != nil || frame.Header.OpCode != ws.OpPong || string(frame.Payload) != "there?" {
			t.Errorf("got %+v, %v", frame, err)
		}
	})
}

func TestSilentPageIsPingedWithinAProxysMinuteAndKeptAsLongAsAPlainClient(t *testing.T) {
	memnet.Run(t, "", func(t *testing.T) {
		p := connectPage(t, start(t, 0).listenWebSocket(), "")
		began := time.Now()

		p.talk("", "PING|")
		if waited := time.Since(began); waited != 30*time.Second {
			t.Errorf("the first ping came after %v", waited)
		}

		began = time.Now() // talk sends an empty frame, which is the page's last sign of life
		p.talk("", strings.Repeat("PING|", 11)+errStale.line())
		if waited := time.Since(began); waited != 6*time.Minute {
			t.Errorf("the page was disconnected after %v", waited)
		}
	})
}

func TestWebSocketEndsWithOneClosingFrame(t *testing.T) {
	closing := maskedFrame(ws.OpClose, "\x03\xe8")
	for name, tt := range map[string]struct {
		end      func(*node, page)
		last     string
		status   int
		badInput uint64
	}{
		"the client closes": {end: func(_ *node, p page) { p.socket.Conn.Write(closing) }, status: 1000},
		"drain":             {end: func(n *node, _ page) { n.server.Drain(true) }, status: 1000},
		"both close, and a ping follows": {status: 1000, end: func(n *node, p page) {
			n.server.Drain(true)
			time.Sleep(lameDuck + linger/2)
			p.socket.Conn.Write(append(maskedFrame(ws.OpPing, "late"), closing...))
		}},
		"unknown operation": {
			end: func(_ *node, p page) { p.talk("GET /|", "") }, last: errOperation.line(), status: 1000, badInput: 1,
		},
		"unmasked frames": {last: errFrame.line(), status: 1002, badInput: 1, end: func(_ *node, p page) {
			for range 2 {
				io.WriteString(p.socket.Conn, "\x82\x06PING\r\n")
				virtual.Wait()
			}
		}},
		"oversized frame": {last: errFrame.line(), status: 1002, badInput: 1, end: func(_ *node, p page) {
			io.WriteString(p.socket.Conn, "\x82\xff\x00\x00\x01\x00\x00\x00\x00\x00mask")
		}},
	} {
		memnet.Run(t, name, func(t *testing.T) {
			var log syncbuf.Buffer
			n := startWith(t, Config{Log: hclog.New(&hclog.LoggerOptions{Output: &log})})
			p := connectPage(t, n.listenWebSocket(), "")
			p.talk("SUB a 1|PUB a 4|last|", "")
			virtual.Wait()
			tt.end(n, p)

			p.talk("", "MSG a 1 4|last|"+tt.last+"$")
			p.wantControl(fmt.Sprint("close ", tt.status))
			if strings.Contains(log.String(), noWebSocket) {
				t.Errorf("the log advises WebSocket: %s", log.String())
			}
			time.Sleep(2 * linger)
			if got := n.server.WebSocketStats(); got.BadInput != tt.badInput || got.Open != 0 || n.server.Stats().BadInput != 0 {
				t.Errorf("counted %+v", got)
			}
		})
	}
}

func TestWebSocketPingDuringTheWriteOfTheClosingFrameIsNotAnswered(t *testing.T) {
	memnet.Run(t, "", func(t *testing.T) {
		o := &output{framing: new(framing), encoder: new(encoder), closing: true}
		o.client = start(t, 0).server.config.Native.Connect("page", o)
		defer o.client.Close()
		if frames, _ := o.encodeFrames(); len(frames) != 1 || string(frames[0]) != "\x88\x02\x03\xe8" {
			t.Fatalf("got %q, want the closing frame", frames)
		}

		o.framing.pong.Store(new([]byte("late")))
		if frames, last := o.encodeFrames(); len(frames) > 0 || !last {
			t.Errorf("got %q after the closing frame", frames)
		}
	})
}

func TestBadWebSocketFrameSparesEarlierMessagesAndOtherClients(t *testing.T) {
	memnet.Run(t, "", func(t *testing.T) {
		address := start(t, 0).listenWebSocket()
		bad, bystander := connectPage(t, address, ""), connectPage(t, address, "")
		bystander.talk("SUB a 1|PING|", "PONG|")

		before, after := maskedFrame(ws.OpBinary, "PUB a 6\r\nbefore\r\n"), maskedFrame(ws.OpBinary, "PUB a 5\r\nafter\r\n")
		io.WriteString(bad.socket.Conn, string(before)+"\x83\x80mask"+string(after))
		bad.talk("", errFrame.line()+"$")
		bystander.talk("PING|", "MSG a 1 6|before|PONG|")
	})
}

func TestWebSocketAdmitsOnlyLocalAndListedPages(t *testing.T) {
	listed := []string{"https://app.example.com"}
	for _, tt := range []struct {
		origin  string
		origins []string
		admits  bool
	}{
		{origin: "http://localhost:5173", admits: true},
		{origin: "https://127.0.0.1", admits: true},
		{origin: "http://[::1]:8080", admits: true},
		{origin: "http://x"}, // the request's own Host, as after DNS rebinding
		{origin: "http://localhost.example.com"},
		{origin: "http://127.0.0.1.example.com"},
		{origin: "http://10.0.0.1"},
		{origin: "null"},
		{origin: ""},
		{origin: "https://app.example.com", origins: listed, admits: true},
		{origin: "https://APP.example.com:443", origins: listed, admits: true},
		{origin: "http://localhost", origins: listed, admits: true},
		{origin: "http://app.example.com", origins: listed},
		{origin: "https://app.example.com:8443", origins: listed},
		{origin: "null", origins: []string{AnyOrigin}, admits: true},
	} {
		memnet.Run(t, tt.origin, func(t *testing.T) {
			var log syncbuf.Buffer
			n := startWith(t, Config{WebSocket: WebSocketConfig{Origins: tt.origins}, Log: hclog.New(&hclog.LoggerOptions{Output: &log})})
			p, status := upgrade(t, memnet.Dial(t, n.listenWebSocket()), "origin: "+tt.origin+"\r\n\r\n")
			if tt.admits {
				p.info("")
				return
			}

			virtual.Wait()
			if status != http.StatusForbidden || !strings.Contains(log.String(), "--nats-ws-origins") || len(n.server.Clients()) > 0 {
				t.Errorf("status %d, log %q", status, log.String())
			}
		})
	}
}

func TestParseOriginReturnsWhatBrowsersSend(t *testing.T) {
	for text, want := range map[string]string{
		"*": "*", "HTTPS://App.example.com:443/": "https://app.example.com", "http://[fd00::1]:8080": "http://[fd00::1]:8080",
		"": "", "null": "", "app.example.com": "", "https://*.example.com": "", "https://example.com/app": "", "http://a:port": "",
		"https://bücher.example": "", "https://xn--bcher-kva.example": "https://xn--bcher-kva.example",
	} {
		if got, err := ParseOrigin(text); got != want || (err != nil) != (want == "") {
			t.Errorf("%q: got %q, %v; want %q", text, got, err, want)
		}
	}
}

func TestWebSocketSharesTheConnectionLimitsAndTellsARefusedClient(t *testing.T) {
	for name, config := range map[string]Config{"in all": {MaxConnections: 2, MaxPerAddress: 100}, "per address": {MaxPerAddress: 2}} {
		memnet.Run(t, name, func(t *testing.T) {
			n := startWith(t, config)
			address := n.listenWebSocket()
			open := func() page {
				p, _ := upgrade(t, memnet.DialFrom(t, "10.9.0.2", address), "\r\n")
				p.info("")
				return p
			}
			plain := memnet.DialFrom(t, "10.9.0.2", n.address)
			virtual.Wait()
			open().talk("PING|", "PONG|")

			refused := open()
			refused.talk("", errConnections.line()+"$")
			refused.wantControl("close 1000")

			plain.Close()
			time.Sleep(2 * linger)
			open().talk("PING|", "PONG|")
			if own, others := n.server.WebSocketStats(), n.server.Stats(); own.Refused != 1 || own.Open != 2 || others.Refused != 0 {
				t.Errorf("counted %+v and %+v", own, others)
			}
		})
	}
}

func TestWebSocketNeedsATokenOnceOneExists(t *testing.T) {
	memnet.Run(t, "", func(t *testing.T) {
		n := start(t, 0)
		address := n.listenWebSocket()
		earlier := connectPage(t, address, "")
		n.do(fsm.SetToken{Token: fsm.Token{Name: "t", Role: fsm.RoleCluster, Hash: fsm.HashToken("t")}})
		earlier.talk("", errRevoked.line()+"$")

		anonymous, _ := upgrade(t, memnet.Dial(t, address), "\r\n")
		anonymous.info(`"auth_required":true`)
		anonymous.talk("PING|", errAuthorization.line()+"$")
		connectPage(t, address, `,"auth_token":"t"`)
	})
}

func TestWebSocketClientMayPauseInsideAFrameButNotForTheSendTimeout(t *testing.T) {
	memnet.Run(t, "", func(t *testing.T) {
		const timeout, messages = 3 * time.Second, 16 // all before the first ping
		n := start(t, timeout)
		address := n.listenWebSocket()
		slow, stalled, publisher := connectPage(t, address, ""), connectPage(t, address, ""), n.connect("")
		slow.talk("SUB a 1|PING|", "PONG|")
		stalled.talk("SUB a 1|PING|", "PONG|")

		payload := strings.Repeat("0123456", 100_000)
		go io.WriteString(publisher, strings.Repeat("PUB a 700000\r\n"+payload+"\r\n", messages))
		for range messages {
			time.Sleep(timeout / 2)
			slow.talk("", "MSG a 1 700000|"+payload+"|")
		}
		slow.talk("PING|", "PONG|")
		if open := n.server.WebSocketStats().Open; open != 1 {
			t.Errorf("%d connections are open, want only the slow one", open)
		}
	})
}

func TestUnfinishedWebSocketHandshakeEnds(t *testing.T) {
	secure := Config{TLS: &tls.Config{}, WebSocket: WebSocketConfig{TLS: &tls.Config{}}}
	for name, tt := range map[string]struct {
		config       Config
		sends        string
		staysOpen    bool
		reasonLogged string // empty if nothing may be counted
	}{
		"health check":      {},
		"stalled request":   {sends: openingRequest, staysOpen: true, reasonLogged: "timeout"},
		"waiting for INFO":  {staysOpen: true, reasonLogged: "needs the port of --nats"},
		"plain NATS":        {sends: "CONNECT {}\r\n", reasonLogged: "opening request"},
		"endless request":   {sends: openingRequest + strings.Repeat("X: y\r\n", 4000), reasonLogged: "larger than"},
		"plaintext for TLS": {config: secure, sends: openingRequest, reasonLogged: plainWebSocket},
	} {
		memnet.Run(t, name, func(t *testing.T) {
			var log syncbuf.Buffer
			tt.config.Log = hclog.New(&hclog.LoggerOptions{Output: &log})
			n := startWith(t, tt.config)
			nc := memnet.Dial(t, n.listenWebSocket())
			io.WriteString(nc, tt.sends)
			if !tt.staysOpen {
				nc.Close()
			}

			time.Sleep(connectTimeout + time.Second)
			got := n.server.WebSocketStats()
			if got.Open != 0 || (got.BadInput > 0) != (tt.reasonLogged != "") || !strings.Contains(log.String(), tt.reasonLogged) {
				t.Errorf("counted %+v and logged %q", got, log.String())
			}
		})
	}
}

func TestShutdownDoesNotWaitForAWebSocketHandshake(t *testing.T) {
	memnet.Run(t, "", func(t *testing.T) {
		n := start(t, 0)
		io.WriteString(memnet.Dial(t, n.listenWebSocket()), openingRequest)
		virtual.Wait()

		began := time.Now()
		n.server.Shutdown(t.Context())
		if waited := time.Since(began); waited > 0 {
			t.Errorf("waited %v", waited)
		}
	})
}

func TestWebSocketClientsLearnOnlyWebSocketAddresses(t *testing.T) {
	const none = `"cluster":"c"}`
	for name, tt := range map[string]struct {
		config Config
		want   string
	}{
		"default":              {want: `"connect_urls":["n1:2","n3:2"]}`},
		"hidden from all":      {config: Config{HideAddresses: true}, want: none},
		"hidden for WebSocket": {config: Config{WebSocket: WebSocketConfig{HideAddresses: true}, Published: "me:1"}, want: none},
	} {
		memnet.Run(t, name, func(t *testing.T) {
			n := startWith(t, tt.config)
			address := n.listenWebSocket()
			n.do(fsm.SetMember{Member: fsm.Member{ID: "n1", Addresses: map[string][]string{Listener: {"n1:1"}, WebSocketListener: {"n1:2"}}}})
			n.do(fsm.SetMember{Member: fsm.Member{ID: "n2", Addresses: map[string][]string{Listener: {"n2:1"}}}})
			earlier, _ := upgrade(t, memnet.Dial(t, address), "\r\n")
			earlier.info(none)
			earlier.talk(`CONNECT {"verbose":false,"protocol":1}|PING|`, "PONG|")

			n.do(fsm.SetMember{Member: fsm.Member{ID: "n3", Addresses: map[string][]string{WebSocketListener: {"n3:2"}}}})
			if tt.want != none {
				earlier.info(tt.want)
			}
			for _, want := range []string{tt.want, `"port":` + address[strings.LastIndex(address, ":")+1:] + ","} {
				later, _ := upgrade(t, memnet.Dial(t, address), "\r\n")
				later.info(want)
			}
		})
	}
}

func TestPlainClientsLearnOfNewMembersAlthoughWebSocketAddressesAreHidden(t *testing.T) {
	memnet.Run(t, "", func(t *testing.T) {
		n := startWith(t, Config{WebSocket: WebSocketConfig{HideAddresses: true}})
		plain := n.dial()
		plain.talk(`CONNECT {"verbose":false,"protocol":1}|PING|`, "PONG|")

		n.do(fsm.SetMember{Member: fsm.Member{ID: "n2", Addresses: map[string][]string{Listener: {"n2:1"}, WebSocketListener: {"n2:2"}}}})
		plain.info(`"connect_urls":["n2:1"]}`)
	})
}

func TestRefusedClientsAreToldAgainAfterAFloodOfSilentOnes(t *testing.T) {
	memnet.Run(t, "", func(t *testing.T) {
		address := startWith(t, Config{MaxConnections: 1}).listenWebSocket()
		connectPage(t, address, "")
		for range maxRefusals {
			memnet.Dial(t, address)
		}
		time.Sleep(2 * linger)

		refused, _ := upgrade(t, memnet.Dial(t, address), "\r\n")
		refused.info("")
		refused.talk("", errConnections.line()+"$")
	})
}

func TestWebSocketClientInAFloodOfRefusalsGetsNoPlainNATS(t *testing.T) {
	memnet.Run(t, "", func(t *testing.T) {
		address := startWith(t, Config{MaxConnections: 1}).listenWebSocket()
		for range 1 + maxRefusals {
			memnet.Dial(t, address)
			virtual.Wait()
		}
		if got, _ := io.ReadAll(memnet.Dial(t, address)); len(got) > 0 {
			t.Errorf("got %q without an upgrade", got)
		}
	})
}

// With TLS, a large message takes several writes, and all of them must precede the closing frame.
func TestWebSocketOverTLSSendsOneINFOAndItsWholeBacklog(t *testing.T) {
	memnet.Run(t, "", func(t *testing.T) {
		ca, err := certs.NewAuthority("test", time.Now(), time.Hour)
		if err != nil {
			t.Fatal(err)
		}
		secure := &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{ca.Cert.Raw}, PrivateKey: ca.Key}}}
		n := startWith(t, Config{TLS: secure, WebSocket: WebSocketConfig{TLS: secure}})
		n.do(fsm.SetToken{Token: fsm.Token{Name: "t", Role: fsm.RoleCluster, Hash: fsm.HashToken("t")}})
		p, _ := upgrade(t, tls.Client(memnet.Dial(t, n.listenWebSocket()), &tls.Config{InsecureSkipVerify: true}), "\r\n")
		p.info(`"tls_required":true`)
		p.talk(`CONNECT {"verbose":false,"protocol":1,"auth_token":"t"}|SUB a 1|PING|`, "PONG|")

		payload := strings.Repeat("0123456", 140_000)
		p.talk(strings.Repeat("PUB a 980000|"+payload+"|", 8), "")
		p.socket.Conn.Write(maskedFrame(ws.OpClose, ""))
		p.talk("", strings.Repeat("MSG a 1 980000|"+payload+"|", 8)+"$")
		p.wantControl("close 1000")
	})
}
