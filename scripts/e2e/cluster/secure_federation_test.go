package cluster

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"floe/scripts/floetest"
	"floe/transport/http/api"
	"floe/transport/http/client"
)

// wiretap is a recording proxy in front of a node's peer and Ice ports.
type wiretap struct {
	ip string

	mu   sync.Mutex
	seen []byte // everything that was sent to the node
	// cutAfter, unless 0, is the number of bytes after which a connection is cut in place of the node's next reply.
	cutAfter, cuts atomic.Int64
}

// newWiretap makes n advertise the proxy's address. Call it before n starts.
func newWiretap(t *testing.T, n *floetest.Node) *wiretap {
	t.Helper()
	w := &wiretap{ip: floetest.NewIP(t)}
	n.Flags = append(n.Flags, "--advertise", w.ip)
	for _, port := range []string{floetest.PeerPort, floetest.IcePort} {
		l, err := net.Listen("tcp", net.JoinHostPort(w.ip, port))
		if err != nil {
			t.Fatal(err)
		}
		var running sync.WaitGroup
		running.Go(func() {
			for from, err := l.Accept(); err == nil; from, err = l.Accept() {
				running.Go(func() { w.relay(from, net.JoinHostPort(n.IP, port)) })
			}
		})
		t.Cleanup(func() {
			l.Close()
			n.Kill() // ends the relays
			running.Wait()
		})
	}
	return w
}

func (w *wiretap) relay(from net.Conn, address string) {
	defer from.Close()
	to, err := net.Dial("tcp", address)
	if err != nil {
		return
	}
	c := &tapped{tap: w, from: from}
	var copying sync.WaitGroup
	copying.Go(func() {
		defer to.Close()
		_, _ = io.Copy(to, c) // connections are cut on purpose
	})
	_, _ = io.Copy(c, to)
	from.Close()
	copying.Wait()
}

// tapped is the sender's side of a relayed connection.
type tapped struct {
	tap  *wiretap
	from net.Conn
	sent atomic.Int64
}

func (c *tapped) Read(b []byte) (int, error) {
	n, err := c.from.Read(b)
	c.sent.Add(int64(n))
	c.tap.mu.Lock()
	defer c.tap.mu.Unlock()
	c.tap.seen = append(c.tap.seen, b[:n]...)
	return n, err
}

func (c *tapped) Write(b []byte) (int, error) {
	if limit := c.tap.cutAfter.Load(); limit > 0 && c.sent.Load() > limit {
		c.tap.cuts.Add(1)
		return 0, net.ErrClosed
	}
	return c.from.Write(b)
}

// take returns what was recorded since the last call.
func (w *wiretap) take() []byte {
	w.mu.Lock()
	defer w.mu.Unlock()
	seen := w.seen
	w.seen = nil
	return seen
}

// federated is two single-node clusters, with a link from east's topic A to west's topic N through a wiretap.
type federated struct {
	t          *testing.T
	east, west *floetest.Node
	tap        *wiretap
	sent       int
}

func newFederated(t *testing.T) *federated {
	f := &federated{t: t, east: floetest.NewNode(t, "e1"), west: floetest.NewNode(t, "w1")}
	f.tap = newWiretap(t, f.west)
	return f
}

// trustEachOther returns the flags that give each cluster TLS and the other's CA. The API stays in plaintext.
func trustEachOther(t *testing.T) (east, west []string) {
	e := floetest.Certs(t, "east", []string{"node", "--id", "e1"})
	w := floetest.Certs(t, "west", []string{"node", "--id", "w1"})
	return append(floetest.WithCerts(e, "e1"), "--insecure=http", "--clusters-ca", filepath.Join(w, "ca.crt")),
		append(floetest.WithCerts(w, "w1"), "--insecure=http", "--clusters-ca", filepath.Join(e, "ca.crt"))
}

func restartWith(n *floetest.Node, flags ...string) {
	if n.Running() {
		n.Stop()
	}
	n.Start(flags...)
	n.WaitReady()
}

// link creates the topics and the link, and returns the output of floe link.
func (f *federated) link() floetest.Output {
	f.west.Must("create", "N")
	f.east.Must("create", "A")
	f.east.Must("clusters", "add", "west", net.JoinHostPort(f.tap.ip, floetest.PeerPort))
	return f.east.Floe("link", "A", "west/N", "--timeout", "60s")
}

func (f *federated) subscribe() *client.Stream {
	f.t.Helper()
	s, err := f.west.Client(floetest.Patience).Subscribe(f.t.Context(), []string{"N"})
	if err != nil {
		f.t.Fatal(err)
	}
	late := time.AfterFunc(floetest.Patience, func() { s.Close() })
	f.t.Cleanup(func() { late.Stop() })
	return s
}

func (f *federated) expect(s *client.Stream, payload string) {
	f.t.Helper()
	if ev, err := s.Next(); err != nil || ev.Received == nil || string(ev.Received.Data) != payload {
		f.t.Fatalf("received %+v (%+v), %v; want %.40q", ev.Received, ev, err, payload)
	}
}

// readable sends an event over the link, and reports whether its payload was readable on the way.
func (f *federated) readable() bool {
	f.t.Helper()
	s := f.subscribe()
	defer s.Close()
	f.sent++
	marker := fmt.Sprint("marker-payload-", f.sent)
	payload := marker + strings.Repeat(".", 20_000)
	f.tap.take()
	f.east.Must("pub", "A", payload)
	f.expect(s, payload)
	seen := f.tap.take()
	if len(seen) < len(payload) {
		f.t.Fatalf("the wiretap saw %d bytes, so the event took another way", len(seen))
	}
	return bytes.Contains(seen, []byte(marker))
}

// wantShown checks that links and status agree on whether the link is encrypted.
func (f *federated) wantShown(encrypted bool) {
	f.t.Helper()
	links := f.east.Floe("links")
	if links.Stdout != "A to west/N with cost 0\n" || strings.Contains(links.Stderr, "unencrypted") == encrypted {
		f.t.Errorf("encrypted = %t, but: %v", encrypted, links)
	}
	if text := f.east.Must("links", "--json"); !strings.Contains(text, fmt.Sprintf(`"encrypted": %t`, encrypted)) {
		f.t.Errorf("encrypted = %t, but: %s", encrypted, text)
	}
	if text := f.east.Must("status"); strings.Contains(text, `unencrypted link "A" to "west/N"`) == encrypted {
		f.t.Errorf("encrypted = %t, but: %s", encrypted, text)
	}
}

func TestLinkBetweenTLSClustersIsEncryptedUntilBothDropTLS(t *testing.T) {
	t.Parallel()
	f := newFederated(t)
	east, west := trustEachOther(t)
	restartWith(f.east, east...)
	restartWith(f.west, west...)
	if o := f.link(); o.Exit != 0 || o.Stderr != "" {
		t.Fatal(o)
	}
	f.wantShown(true)
	if f.readable() {
		t.Error("the payload is readable")
	}

	restartWith(f.west, append(west, "--listeners", "peer,http")...)
	if got := f.west.MustStatus().Listeners; len(got) != 2 || got["peer"] == "" || got["http"] == "" {
		t.Errorf("listeners = %v, want peer and http", got)
	}
	if f.readable() {
		t.Error("the payload is readable without an Ice listener")
	}

	// The receiver alone cannot turn encryption off: the event waits.
	restartWith(f.west)
	f.east.Must("pub", "A", "held-payload")
	f.east.WaitStatus("a link that is down", func(st api.Status) bool { return len(st.Problems) > 0 })
	if bytes.Contains(f.tap.take(), []byte("held-payload")) {
		t.Error("the link fell back to plaintext")
	}

	s := f.subscribe()
	restartWith(f.east)
	f.expect(s, "held-payload")
	f.wantShown(false)
	if !f.readable() {
		t.Error("the wiretap cannot read a plaintext link")
	}
}

func TestPlaintextLinkWarnsAndNeedsAnIceListener(t *testing.T) {
	t.Parallel()
	f := newFederated(t)
	restartWith(f.east)
	restartWith(f.west, "--ice", "off")
	wantExit(t, f.link(), 0, `the link from "A" to "west/N" is unencrypted`)
	if st := f.east.MustStatus(); len(st.Problems) != 0 || len(st.Warnings) != 1 {
		t.Errorf("problems = %q, warnings = %q; want only one warning", st.Problems, st.Warnings)
	}
	f.east.Must("pub", "A", "x")
	f.east.WaitStatus("the reason why the link is down", func(st api.Status) bool {
		return strings.Contains(fmt.Sprint(st.Problems), "cluster west has no Ice listener")
	})
}

func TestEncryptedLinkDeliversOnceWhenRepliesAreLost(t *testing.T) {
	t.Parallel()
	f := newFederated(t)
	east, west := trustEachOther(t)
	restartWith(f.east, east...)
	restartWith(f.west, west...)
	wantExit(t, f.link(), 0)
	s := f.subscribe()
	f.tap.cutAfter.Store(300_000) // more than two forward requests, so that each connection makes progress
	var lines []string
	for i := range 5000 {
		lines = append(lines, fmt.Sprintf("%0200d", i))
	}
	wantExit(t, floetest.FloeInput(t, strings.Join(lines, "\n")+"\n", "pub", "A", "--lines", "--addr", f.east.HTTP()), 0)
	for _, line := range lines {
		f.expect(s, line)
	}
	f.east.Must("pub", "A", "last")
	f.expect(s, "last")
	if cuts := f.tap.cuts.Load(); cuts < 2 {
		t.Errorf("lost replies = %d, want at least 2", cuts)
	}
}
