package client_test

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"go.uber.org/goleak"

	"floe/scripts/floetest/memnet"
	"floe/scripts/floetest/virtual"
	"floe/transport/http/api"
	"floe/transport/http/client"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(virtual.TempInMemory{M: m}) }

// refused returns an address that refuses connections.
func refused(t *testing.T) string {
	t.Helper()
	l := memnet.Listen(t)
	defer l.Close()
	return l.Addr().String()
}

// silent returns an address that accepts connections but never responds, like a stopped process.
func silent(t *testing.T) string {
	t.Helper()
	l := memnet.Listen(t)
	return l.Addr().String()
}

// serve starts a server that handles /healthz and the check for plaintext itself, and passes other requests to f, and returns its address.
func serve(t *testing.T, f http.HandlerFunc) string {
	t.Helper()
	s := memnet.ServeHTTP(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/healthz" || r.URL.Path == "/v1/" {
			w.Write([]byte("ok\n"))
			return
		}
		f(w, r)
	}))
	return s.Listener.Addr().String()
}

func respond(status int, v any) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(status)
		json.NewEncoder(w).Encode(v)
	}
}

func failure(kind api.Kind, text string) http.HandlerFunc {
	return respond(kind.Status(), api.ErrorBody{Error: &api.Error{Kind: kind, Message: text}})
}

// clientFor returns a client on the test's network.
func clientFor(t *testing.T, config client.Config) *client.Client {
	c := client.New(config)
	c.SetDial(memnet.For(t).DialContext)
	return c
}

func newClient(t *testing.T, timeout time.Duration, addresses ...string) *client.Client {
	t.Helper()
	c := clientFor(t, client.Config{Addresses: addresses, Timeout: timeout})
	t.Cleanup(c.Close)
	return c
}

func wantKind(t *testing.T, err error, kind api.Kind, text string) {
	t.Helper()
	var e *api.Error
	if !errors.As(err, &e) || e.Kind != kind || !strings.Contains(e.Message, text) {
		t.Errorf("got %#v, want kind %s with %q", err, kind, text)
	}
}

func TestAddressesAreTriedInTurn(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		topics := []api.Topic{{Name: "A", ID: 1}}
		good := serve(t, respond(200, topics))
		for name, addresses := range map[string][]string{
			"refused":   {refused(t), good},
			"silent":    {silent(t), good},
			"no quorum": {serve(t, failure(api.NoQuorum, "no quorum")), good},
			"full":      {serve(t, diskFull), good},
			"lagging":   {serve(t, failure(api.Timeout, "context deadline exceeded")), good},
			"slash":     {"http://" + good + "/"},
		} {
			got, err := newClient(t, 4*time.Second, addresses...).Topics(t.Context()) // an unresponsive node uses half of the timeout
			if err != nil || len(got) != 1 || got[0] != topics[0] {
				t.Errorf("%s: got %v, %v", name, got, err)
			}
		}
	})
}

// diskFull responds like a node whose own disk is full.
func diskFull(w http.ResponseWriter, r *http.Request) {
	respond(507, api.ErrorBody{Error: &api.Error{Kind: api.NoSpace, Message: "node n3: no space", Elsewhere: true}})(w, r)
}

// A node whose own disk is full has changed nothing, so the client tries the next node. If the cluster as a whole is
// out of space, the error is final.
func TestChangeFailsOverFromNodeWithFullDisk(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		made := serve(t, respond(200, api.Topic{Name: "A", ID: 1}))
		if got, err := newClient(t, 10*time.Second, serve(t, diskFull), made).Create(t.Context(), "A"); err != nil || got.Name != "A" {
			t.Errorf("got %v, %v", got, err)
		}
		_, err := newClient(t, 10*time.Second, serve(t, failure(api.NoSpace, "2 of 3 voters")), made).Create(t.Context(), "A")
		wantKind(t, err, api.NoSpace, "2 of 3 voters")
		_, err = newClient(t, 10*time.Second, serve(t, diskFull), refused(t)).Create(t.Context(), "A")
		wantKind(t, err, api.NoSpace, "node n3")
	})
}

func TestUnreachableErrorNamesEveryNode(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		down, unresponsive := refused(t), silent(t)
		start := time.Now()
		_, err := newClient(t, 10*time.Second, down).Topics(t.Context())
		wantKind(t, err, api.Unreachable, down)
		if !errors.Is(err, syscall.ECONNREFUSED) {
			t.Errorf("error = %v, want it to wrap ECONNREFUSED", err)
		}
		if d := time.Since(start); d > 0 {
			t.Errorf("a refused connection took %s", d)
		}
		for _, change := range []bool{false, true} {
			start = time.Now()
			c := newClient(t, 2*time.Second, unresponsive, down)
			if change {
				_, err = c.Create(t.Context(), "A")
			} else {
				_, err = c.Topics(t.Context())
			}
			wantKind(t, err, api.Unreachable, unresponsive)
			wantKind(t, err, api.Unreachable, down)
			if d := time.Since(start); d > 2*time.Second {
				t.Errorf("an unresponsive node took %s, want at most 2s", d)
			}
		}
		_, err = newClient(t, 10*time.Second).Topics(t.Context())
		wantKind(t, err, api.Unreachable, "no address")
	})
}

// If a connection closes without a response, as on a peer port, the error suggests checking the port. This also applies
// to the health check before a change.
func TestClosedConnectionErrorSuggestsWrongPort(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		ends := func(end func(*memnet.Conn)) string {
			l := memnet.Listen(t)
			go func() {
				for {
					conn, err := l.Accept()
					if err != nil {
						return
					}
					_, _ = conn.Read(make([]byte, 4096)) // closing with unread data would reset the connection
					end(conn.(*memnet.Conn))
					conn.Close()
				}
			}()
			return l.Addr().String()
		}
		ended := ends(func(*memnet.Conn) {})
		reset := ends((*memnet.Conn).Reset)
		for _, address := range []string{ended, reset} {
			for scheme, why := range map[string]string{"http://": "it closed the connection without an answer", "https://": "it does not seem to speak TLS"} {
				c := newClient(t, 10*time.Second, scheme+address)
				_, read := c.Status(t.Context())
				_, changed := c.Create(t.Context(), "A")
				for _, err := range []error{read, changed} {
					wantKind(t, err, api.Unreachable, why)
					wantKind(t, err, api.Unreachable, "is it the HTTP port of a node (7480 unless --http says otherwise)?")
				}
			}
		}
		for _, greeting := range []string{"INFO {\"server_id\":\"n1\"}\r\n", "SSH-2.0-x\r\n", "hello 200 x\r\n"} {
			other := ends(func(conn *memnet.Conn) { _, _ = conn.Write([]byte(greeting)) })
			_, err := newClient(t, 10*time.Second, other).Status(t.Context())
			wantKind(t, err, api.Unreachable, "the server does not speak HTTP; is it the HTTP port of a node")
		}
		secured := &httptest.Server{Listener: memnet.Listen(t), Config: new(http.Server)}
		secured.TLS = &tls.Config{ClientAuth: tls.RequireAnyClientCert} // like a peer port
		secured.Config.ErrorLog = log.New(io.Discard, "", 0)
		secured.StartTLS()
		defer secured.Close()
		c := clientFor(t, client.Config{Addresses: []string{secured.Listener.Addr().String()}, TLS: &tls.Config{InsecureSkipVerify: true}})
		defer c.Close()
		_, err := c.Status(t.Context())
		wantKind(t, err, api.Unreachable, "certificate required; is it the HTTP port of a node")
	})
}

func TestErrorResponseOutranksUnreachableNode(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		_, err := newClient(t, 10*time.Second, serve(t, failure(api.NoQuorum, "1 of 3 voters reachable")), refused(t)).Create(t.Context(), "A")
		wantKind(t, err, api.NoQuorum, "1 of 3 voters reachable")
		for _, kind := range []api.Kind{api.UnknownOutcome, api.TopicExists} { // a final error from the second node wins
			_, err = newClient(t, 10*time.Second, serve(t, diskFull), serve(t, failure(kind, "the last word"))).Create(t.Context(), "A")
			wantKind(t, err, kind, "the last word")
		}
	})
}

func TestRejectedRequestDoesNotFailOver(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		var requests atomic.Int32
		other := serve(t, func(http.ResponseWriter, *http.Request) { requests.Add(1) })
		_, err := newClient(t, 10*time.Second, serve(t, failure(api.TopicExists, "exists")), other).Create(t.Context(), "A")
		wantKind(t, err, api.TopicExists, "exists")
		_, err = newClient(t, 10*time.Second, serve(t, failure(api.Timeout, "too late")), other).Create(t.Context(), "A")
		wantKind(t, err, api.Timeout, "too late")
		if requests.Load() != 0 {
			t.Error("the request was sent to a second node, want one only")
		}
	})
}

func TestChangeWithoutResponseHasUnknownOutcomeAndIsNotResent(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		var requests atomic.Int32
		release := make(chan struct{})
		hang := func(w http.ResponseWriter, r *http.Request) { requests.Add(1); <-release }
		a, b := serve(t, hang), serve(t, hang)
		t.Cleanup(func() { close(release) }) // before the servers are closed
		c := newClient(t, 2*time.Second, a, b)
		_, err := c.Create(t.Context(), "A")
		wantKind(t, err, api.UnknownOutcome, a)
		if requests.Load() != 1 {
			t.Errorf("sent %d times, want once", requests.Load())
		}

		cut := serve(t, func(w http.ResponseWriter, _ *http.Request) {
			conn, _, err := http.NewResponseController(w).Hijack()
			if err == nil {
				conn.Close()
			}
		})
		_, err = newClient(t, 10*time.Second, cut).Create(t.Context(), "A")
		wantKind(t, err, api.UnknownOutcome, cut)
	})
}

func TestGraphRequestEncoding(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		type sent struct{ method, target, body string }
		var got sent
		address := serve(t, func(w http.ResponseWriter, r *http.Request) {
			b := make([]byte, 4096)
			n, _ := r.Body.Read(b)
			got = sent{r.Method, r.URL.RequestURI(), string(b[:n])}
			if got := r.Header.Get("Floe-Timeout"); got != "600000" { // the maximum that a server accepts
				t.Errorf("Floe-Timeout is %q", got)
			}
			w.Write([]byte(`{}`))
		})
		c := newClient(t, time.Hour, address)
		tests := []struct {
			do   func() error
			want sent
		}{
			{func() error { return c.Destroy(t.Context(), "a/b\n&", false) }, sent{"DELETE", "/v1/topics?name=a%2Fb%0A%26", ""}},
			{func() error { return c.Destroy(t.Context(), "A", true) }, sent{"DELETE", "/v1/topics?force=true&name=A", ""}},
			{func() error { _, err := c.Link(t.Context(), api.NewLink{From: "A", To: "", Cost: -3}); return err }, sent{"POST", "/v1/links", `{"from":"A","to":"","cost":-3}`}},
			{func() error { return c.Unlink(t.Context(), "A", "") }, sent{"DELETE", "/v1/links?from=A&to=", ""}},
			{func() error { return c.UnlinkMessages(t.Context(), "A", "7/1") }, sent{"DELETE", "/v1/links?from=A&messages=true&to=7%2F1", ""}},
			{func() error { _, err := c.Leave(t.Context()); return err }, sent{"POST", "/v1/leave", ""}},
			{func() error { return c.Publish(t.Context(), api.Publish{Topic: "A", Data: []byte{0}}) }, sent{"POST", "/v1/events", `{"topic":"A","data":"AA=="}`}},
			{func() error { _, err := c.Topic(t.Context(), ""); return err }, sent{"GET", "/v1/topics?name=", ""}},
		}
		for _, tt := range tests {
			if err := tt.do(); err != nil || got != tt.want {
				t.Errorf("got %v, %v, want %v", got, err, tt.want)
			}
		}
	})
}

func TestStaleReadReportsReplica(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		var copies []client.Copy
		address := serve(t, func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Query().Get("stale") != "1" {
				t.Errorf("got %s, want stale=1", r.URL)
			}
			w.Header().Set("Floe-Node", "n2")
			w.Header().Set("Floe-Index", "17")
			w.Header().Set("Floe-Age", "1.5")
			w.Write([]byte(`[]`))
		})
		c := clientFor(t, client.Config{Addresses: []string{address}, Stale: true, OnStale: func(c client.Copy) { copies = append(copies, c) }})
		defer c.Close()
		if _, err := c.Topics(t.Context()); err != nil {
			t.Fatal(err)
		}
		want := client.Copy{Node: "n2", Index: 17, Age: 1500 * time.Millisecond}
		if len(copies) != 1 || copies[0] != want || want.String() != "answered by node n2 at applied index 17, which heard the leader 1.5s ago" {
			t.Errorf("got %v, want %v", copies, want)
		}
	})
}

func TestMalformedResponseIsInternalError(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		_, err := newClient(t, 10*time.Second, serve(t, func(w http.ResponseWriter, _ *http.Request) { w.Write([]byte("<html>")) })).Topics(t.Context())
		wantKind(t, err, api.Internal, "cannot decode the response")
		_, err = newClient(t, 10*time.Second, serve(t, func(w http.ResponseWriter, _ *http.Request) { http.Error(w, "go away", http.StatusTeapot) })).Topics(t.Context())
		wantKind(t, err, api.Internal, "go away")
	})
}

// An oversized response is an error and is never returned truncated, even if it is plain text. An oversized stream line
// is an error too, and causes no failover.
func TestOversizedResponseIsRejected(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		const limit = 1 << 20
		var requests atomic.Int32
		address := serve(t, func(w http.ResponseWriter, r *http.Request) {
			requests.Add(1)
			size, _ := strconv.Atoi(r.URL.Query().Get("topic")) // 0 if it is not a number
			switch r.URL.Path {
			case "/v1/routes":
				w.Write(bytes.Repeat([]byte("# a comment    \n"), limit/16))
				if requests.Load() > 1 {
					w.Write([]byte("#"))
				}
			case "/v1/topics":
				w.Write([]byte("[]" + strings.Repeat(" ", limit-1)))
			case "/v1/events":
				w.Write([]byte(`{"subscribed":true}` + "\n" + `{"missed":3,"gap":"` + strings.Repeat("x", size) + `"}` + "\n"))
			case "/v1/watch":
				w.Write([]byte("id: 7\nevent: progress\ndata: {\"node\":\"" + strings.Repeat("x", limit) + "\"}\n\n"))
			}
		})
		c := newClient(t, time.Minute, address, address)
		if size, line := c.SetLimits(limit, limit); size != 256<<20 || line != 64<<20 {
			t.Errorf("default limits = %d and %d, want 256 MiB and 64 MiB", size, line)
		}
		if text, err := c.Routes(t.Context()); err != nil || len(text) != limit {
			t.Errorf("a text within the limit: %d bytes, %v", len(text), err)
		}
		_, err := c.Routes(t.Context())
		wantKind(t, err, api.TooLarge, "the response is over the limit of 1048576 bytes")
		_, err = c.Topics(t.Context())
		wantKind(t, err, api.TooLarge, "over the limit")

		for size, want := range map[int]bool{limit / 2: true, limit: false} {
			s, err := c.Subscribe(t.Context(), []string{strconv.Itoa(size)})
			if err != nil {
				t.Fatal(err)
			}
			ev, err := s.Next()
			if want && (err != nil || ev.Missed != 3) {
				t.Errorf("a line of %d bytes: %v, %v", size, ev.Missed, err)
			} else if !want {
				wantKind(t, err, api.TooLarge, "has a line that is too long")
			}
			s.Close()
		}
		requests.Store(0)
		watch := c.Watch(t.Context(), nil)
		defer watch.Close()
		_, err = watch.Next()
		wantKind(t, err, api.TooLarge, "has a line that is too long")
		if got := requests.Load(); got != 1 {
			t.Errorf("requests = %d, want 1", got)
		}
	})
}

func TestStreamDeliversEventsAndReportsGaps(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		address := serve(t, func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Query()["topic"][0] == "zz" {
				failure(api.NoSuchTopic, "no such topic")(w, r)
				return
			}
			w.Write([]byte(`{"subscribed":true}` + "\n{}\n" + `{"missed":3}` + "\n" + `{"event":{"topic":"A","operation":"message","cost":0,"context":{},"data":"aGk="}}` + "\n" + `{"error":{"kind":"not_ready","message":"this node stops"}}` + "\n"))
		})
		c := newClient(t, 10*time.Second, refused(t), address)
		_, err := c.Subscribe(t.Context(), []string{"zz"})
		wantKind(t, err, api.NoSuchTopic, "no such topic")
		s, err := c.Subscribe(t.Context(), []string{"A"})
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()
		if ev, err := s.Next(); err != nil || ev.Missed != 3 {
			t.Errorf("got %v, %v", ev, err)
		}
		if ev, err := s.Next(); err != nil || ev.Received == nil || string(ev.Received.Data) != "hi" {
			t.Errorf("got %v, %v", ev, err)
		}
		if ev, err := s.Next(); err != nil || ev.Gap != address+": this node stops; resumed on "+address {
			t.Errorf("got %v, %v, want a gap", ev, err)
		}
		if ev, err := s.Next(); err != nil || ev.Missed != 3 {
			t.Errorf("got %v, %v", ev, err)
		}

		_, err = newClient(t, 200*time.Millisecond, silent(t)).Subscribe(t.Context(), []string{"A"})
		wantKind(t, err, api.Unreachable, "no answer in time")
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		if _, err := c.Subscribe(ctx, []string{"A"}); err == nil {
			t.Error("Subscribe with a canceled context succeeded, want an error")
		}
	})
}

func TestStreamThatBreaksOffWithinALineResumesAndNamesTheLoss(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		address := serve(t, func(w http.ResponseWriter, _ *http.Request) {
			w.Write([]byte(`{"subscribed":true}` + "\n" + `{"event":{"top`))
			w.(http.Flusher).Flush()
			panic(http.ErrAbortHandler)
		})
		s, err := newClient(t, 10*time.Second, address).Subscribe(t.Context(), []string{"A"})
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()
		const want = "backlog is lost: the node disconnects a reader that is too slow"
		if ev, err := s.Next(); err != nil || !strings.Contains(ev.Gap, want) {
			t.Errorf("got %+v, %v, want a gap with %q", ev, err, want)
		}
	})
}

// A stream fails over if its node closes the connection, shuts down or is unresponsive. It stops if a node rejects the
// subscription.
func TestStreamFailsOverToNextNode(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		const event = `{"event":{"topic":"A","operation":"message","cost":0,"context":{},"data":"aGk="}}` + "\n"
		begins := func(rest string, hang bool) http.HandlerFunc {
			return func(w http.ResponseWriter, r *http.Request) {
				w.Write([]byte(`{"subscribed":true}` + "\n" + rest))
				if hang {
					w.(http.Flusher).Flush()
					<-r.Context().Done()
				}
			}
		}
		ends := serve(t, begins("", false))
		stops := serve(t, begins(`{"error":{"kind":"not_ready","message":"this node stops"}}`+"\n", false))
		healthy := serve(t, begins(event, true))
		unresponsive := serve(t, begins("", true))
		for name, c := range map[string]struct{ first, gap string }{
			"ends":   {ends, "the event stream from " + ends + " ended: unexpected EOF; resumed on " + healthy},
			"stops":  {stops, stops + ": this node stops; resumed on " + healthy},
			"silent": {unresponsive, "the event stream from " + unresponsive + " sent nothing for 8s; resumed on " + healthy},
		} {
			t.Log(name)
			s, err := newClient(t, 2*time.Second, c.first, refused(t), healthy).Subscribe(t.Context(), []string{"A"})
			if err != nil {
				t.Fatal(err)
			}
			defer s.Close()
			if ev, err := s.Next(); err != nil || ev.Gap != c.gap {
				t.Errorf("got %+v, %v, want the gap %q", ev, err, c.gap)
			}
			if ev, err := s.Next(); err != nil || ev.Received == nil || string(ev.Received.Data) != "hi" {
				t.Errorf("got %+v, %v, want the event of the other node", ev, err)
			}
		}
		{ // The next node rejects the subscription.
			s, err := newClient(t, 2*time.Second, ends, serve(t, failure(api.NoSuchTopic, `"A": no such topic`))).Subscribe(t.Context(), []string{"A"})
			if err != nil {
				t.Fatal(err)
			}
			_, err = s.Next()
			wantKind(t, err, api.NoSuchTopic, "no such topic")
		}
		{ // Close interrupts a blocked Next.
			s, err := newClient(t, 30*time.Second, unresponsive, healthy).Subscribe(t.Context(), []string{"A"})
			if err != nil {
				t.Fatal(err)
			}
			ended := make(chan error, 1)
			go func() {
				ev, err := s.Next()
				if err == nil {
					t.Errorf("after Close: %+v", ev)
				}
				ended <- err
			}()
			s.Close()
			select {
			case <-ended:
			case <-time.After(5 * time.Second):
				t.Error("Next is still blocked after Close")
			}
		}
		{ // No node accepts the subscription in time.
			var requests atomic.Int32
			only := serve(t, func(w http.ResponseWriter, r *http.Request) {
				if requests.Add(1) > 1 {
					failure(api.NotReady, "not ready")(w, r)
					return
				}
				begins("", false)(w, r)
			})
			s, err := newClient(t, 2*time.Second, only).Subscribe(t.Context(), []string{"A"})
			if err != nil {
				t.Fatal(err)
			}
			began := time.Now()
			_, err = s.Next()
			wantKind(t, err, api.NotReady, "not ready")
			if d := time.Since(began); d < 2*time.Second || d > 2100*time.Millisecond || requests.Load() < 2 {
				t.Errorf("gave up after %v and %d calls", d, requests.Load())
			}
		}
	})
}

// Invalid UTF-8 is rejected in all text fields, but event data may be any bytes.
func TestInvalidUTF8IsRejectedExceptInEventData(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c := newClient(t, 10*time.Second, serve(t, func(w http.ResponseWriter, _ *http.Request) { w.Write([]byte("{}")) }))
		const bad = "a\xff"
		_, created := c.Create(t.Context(), bad)
		_, linked := c.Link(t.Context(), api.NewLink{From: "A", To: bad})
		_, added := c.AddCluster(t.Context(), api.Cluster{Name: bad})
		for _, err := range []error{created, linked, added, c.Publish(t.Context(), api.Publish{Topic: "A", Context: map[string]string{"k": bad}})} {
			wantKind(t, err, api.InvalidName, `"a\xff": not UTF-8 text`)
		}
		_, err := c.Apply(t.Context(), api.Apply{Script: "create A\n\ncreate " + bad + "\n"})
		wantKind(t, err, api.InvalidName, "line 3: ")
		if err := c.Publish(t.Context(), api.Publish{Topic: "A", Data: []byte(bad)}); err != nil {
			t.Error(err)
		}
	})
}

func TestTextThatIsNotUTF8IsNotSent(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		at := serve(t, func(http.ResponseWriter, *http.Request) { t.Error("a request was sent") })
		c := newClient(t, time.Second, at)
		_, err := c.Create(t.Context(), "a\xff")
		wantKind(t, err, api.InvalidName, "not UTF-8")
		_, err = c.Apply(t.Context(), api.Apply{Script: "create A\ncreate \xc3\n"})
		wantKind(t, err, api.InvalidName, "line 2: ")
		err = c.Publish(t.Context(), api.Publish{Topic: "T", Context: map[string]string{"k": "\xff"}})
		wantKind(t, err, api.InvalidName, "not UTF-8")
	})
}

func TestRemovalPermitsWideningOnlyOnRequest(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		queries := make(chan string, 1)
		c, _ := tappedClient(t, client.Config{Addresses: []string{serve(t, func(w http.ResponseWriter, r *http.Request) {
			queries <- r.URL.RawQuery
			answerAnything(w, r)
		})}})

		for _, allow := range []bool{false, true} {
			_, err := c.RevokeGrantWith(t.Context(), "cert:a", false, client.RemovalOptions{AllowWidening: allow})
			mustSucceed(t, err)
			if query := <-queries; strings.Contains(query, "allow_widening=true") != allow {
				t.Errorf("with AllowWidening %t, the query is %q", allow, query)
			}
		}
	})
}
