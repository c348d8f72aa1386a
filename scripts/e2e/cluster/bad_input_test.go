package cluster

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/suite/ice"
	"floe/transport/ice/proto"
	rmr "floe/transport/rmr/proto"
)

// healthyClient is a well-behaved Ice client, connected to a node that has topic T. Tests use it to check that bad
// input from other clients does not affect it.
type healthyClient struct {
	n    *floetest.Node
	conn *ice.Conn
	rss  int64
}

func startNodeWithClient(t *testing.T, flags ...string) *healthyClient {
	t.Helper()
	n := floetest.StartNode(t, "n1", append([]string{"--nbi", ":3800", "--ice-read-timeout", "5s"}, flags...)...)
	n.Must("create", "T")
	conn := harness.DialIce(t, n)
	b := &healthyClient{n: n, conn: conn}
	b.publish(t)
	b.rss = n.RSS()
	return b
}

// listeners returns the addresses of a node's plaintext listeners, by flag name.
func listeners(n *floetest.Node) map[string]string {
	at := map[string]string{"peer": n.Peer(), "ice": n.Ice(), "http": n.HTTP()}
	for name, port := range map[string]string{"rmr": "4560", "rmr-topics": "4563", "rtg": "4561", "nbi": "3800"} {
		at[name] = net.JoinHostPort(n.IP, port)
	}
	return at
}

// publish looks up the publisher of T over the healthyClient's existing connection.
func (b *healthyClient) publish(t *testing.T) {
	t.Helper()
	proxy, err := b.conn.TopicProxy("T", floetest.Patience)
	if err == nil {
		_, err = b.conn.Publisher(proxy.Identity, floetest.Patience)
	}
	if err != nil {
		t.Fatalf("the healthyClient's connection: %v", err)
	}
}

// checkHealthy checks that the node still serves clients, and that its memory grew by no more than the given number of
// bytes.
func (b *healthyClient) checkHealthy(t *testing.T, grown int64) {
	t.Helper()
	b.publish(t)
	if got := topicNames(t, b.n); len(got) != 1 || got[0] != "T" {
		t.Errorf("topics = %v, want T", got)
	}
	b.n.Must("pub", "T", "x")
	t.Logf("memory %.1f MB before, %.1f MB after", float64(b.rss)/mb, float64(b.n.RSS())/mb)
	if now := b.n.RSS(); now > b.rss+grown {
		t.Errorf("memory grew from %d to %d", b.rss, now)
	}
}

// iceHeader returns an Ice protocol 1.0 message header (see "Message Header" in the Ice protocol specification).
func iceHeader(kind byte, size int32) string {
	return string(binary.LittleEndian.AppendUint32([]byte{'I', 'c', 'e', 'P', 1, 0, 1, 0, kind, 0}, uint32(size)))
}

// icePingRequest returns a complete ice_ping request for the topic manager.
func icePingRequest() string {
	return string(proto.AppendRequest(nil, &proto.Request{ID: 1, Identity: ice.Manager, Operation: []byte("ice_ping"), Mode: proto.ModeNonmutating}))
}

var garbage = func() string {
	r := rand.NewChaCha8([32]byte{1})
	b := make([]byte, 4096)
	_, _ = r.Read(b) // never fails
	b[0] = 0x03      // no protocol starts with this byte
	return string(b)
}()

// badInput holds invalid or incomplete input, by listener. The node must close each connection at once or after the 5 s
// read timeout.
var badInput = map[string]map[string]string{
	"peer": {
		"garbage": garbage, "zeros": strings.Repeat("\x00", 64), "http": "GET / HTTP/1.1\r\nHost: localhost\r\n\r\n",
		"an Ice client": icePingRequest(), "tls": "\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03", "one byte": "\xf1", "half a preamble": "\xf1FLO",
		"another version": "\xf1FLOE\xff\x01\x00", "no such kind": "\xf1FLOE\x02\xff\x00",
		"raft garbage": "\xf1FLOE\x02\x01\x00" + garbage, "raft oversized": "\xf1FLOE\x02\x01\x00" + "\x00\xdf\xff\xff\xff\xff",
		"rpc oversized": "\xf1FLOE\x02\x03\x00" + strings.Repeat("\xff", 64), "rpc truncated": "\xf1FLOE\x02\x03\x00" + "\x00\x00",
		"gossip garbage": "\xf1FLOE\x02\x02\x00" + garbage, "events oversized": "\xf1FLOE\x02\x04\x00" + strings.Repeat("\xff", 64),
	},
	"ice": {
		"garbage": garbage, "zeros": strings.Repeat("\x00", 64), "http": "GET / HTTP/1.1\r\nHost: localhost\r\n\r\n",
		"a floe node": "\xf1FLOE\x02\x01\x00", "tls": "\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03",
		"another protocol": "IceP\x02\x00\x01\x00\x00\x00\x0e\x00\x00\x00", "no such type": iceHeader(9, 14),
		"size 2^31-1": iceHeader(0, 1<<31-1), "negative size": iceHeader(0, -1), "size 13": iceHeader(0, 13), "over the limit": iceHeader(0, 1<<20+1),
		"truncated request": icePingRequest()[:30], "one byte": "I", "a header, no more": iceHeader(0, 1000),
		"batch of 2^30": iceHeader(1, 18) + "\x00\x00\x00\x40", "bad compression": "IceP\x01\x00\x01\x00\x00\x02\x20\x00\x00\x00" + "\xff\xff\xff\x7f" + strings.Repeat("B", 14),
		"malformed request": iceHeader(0, 114) + strings.Repeat("\xff", 100),
	},
	"http": {
		"garbage": garbage, "zeros": strings.Repeat("\x00", 64), "an Ice client": icePingRequest(), "a floe node": "\xf1FLOE\x02\x01\x00\r\n\r\n",
		"tls": "\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03", "incomplete header": "GET /v1/topics HTTP/1.1\r\nHost: localhost\r\n", "one byte": "G",
		"a long header": "GET / HTTP/1.1\r\nX: " + strings.Repeat("x", 1<<20) + "\r\n\r\n", "bad chunks": "POST /v1/topics HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\nTransfer-Encoding: chunked\r\n\r\nzz\r\n",
		"invalid JSON": "POST /v1/topics HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\nContent-Length: 3\r\n\r\n{{{",
		"long body":    "POST /v1/topics HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\nContent-Length: 8000000\r\n\r\n" + strings.Repeat("x", 8_000_000),
	},
	"nbi": {
		"garbage": garbage, "zeros": strings.Repeat("\x00", 64), "an Ice client": icePingRequest(),
		"tls": "\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03", "incomplete header": "POST /ric/v1/handles/e2t HTTP/1.1\r\nHost: localhost\r\n", "one byte": "P",
		"a long header": "GET / HTTP/1.1\r\nX: " + strings.Repeat("x", 1<<20) + "\r\n\r\n",
		"invalid JSON":  "POST /ric/v1/handles/e2t HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\nContent-Length: 3\r\n\r\n{{{",
	},
	"rmr": badRMRFrames, "rmr-topics": badRMRFrames, "rtg": badRMRFrames,
}

// badRMRFrames holds invalid starts of RMR messages. Incomplete messages have a longer timeout, and are tested in
// transport/rmr/relay.
var badRMRFrames = map[string]string{
	"garbage": garbage, "zeros": strings.Repeat("\x00", 64), "http": "GET / HTTP/1.1\r\nHost: localhost\r\n\r\n", "an Ice client": icePingRequest(),
	"a floe node": "\xf1FLOE\x02\x01\x00\x00", "tls": "\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03",
	"size 2^31-1": rmrFrame(func(b []byte) { putSize(b, 1<<31-1) }), "negative size": rmrFrame(func(b []byte) { putSize(b, 1<<32-256) }),
	"size 40": rmrFrame(func(b []byte) { putSize(b, 40) }), "over the limit": rmrFrame(func(b []byte) { putSize(b, 16<<20+1) }),
	"a payload beyond the end": rmrFrame(func(b []byte) { binary.BigEndian.PutUint32(b[54:], 1000) }),
}

// rmrFrame encodes a valid RMR message and lets corrupt modify it.
func rmrFrame(corrupt func([]byte)) string {
	b, err := rmr.Append(nil, &rmr.Message{Type: 7, SubID: -1, Src: []byte("x:1"), Payload: []byte("hello")})
	if err != nil {
		panic(err) // the message is valid
	}
	corrupt(b)
	return string(b)
}

// putSize sets both length fields of an RMR frame.
func putSize(b []byte, n uint32) {
	binary.LittleEndian.PutUint32(b, n)
	binary.BigEndian.PutUint32(b[4:], n)
}

func TestBadBytesOnEveryPort(t *testing.T) {
	t.Parallel()
	b := startNodeWithClient(t)
	at := listeners(b.n)
	var all sync.WaitGroup
	problems := make(chan string, 200)
	for listener := range at {
		if len(badInput[listener]) == 0 {
			t.Errorf("badInput has no cases for %s", listener)
		}
	}
	for listener, cases := range badInput {
		for name, bytes := range cases {
			all.Go(func() {
				if err := dialAndExpectClose(at[listener], bytes); err != nil {
					problems <- fmt.Sprintf("%s port, %s: %v", listener, name, err)
				}
			})
		}
	}
	all.Wait()
	close(problems)
	for p := range problems {
		t.Error(p)
	}
	for _, listener := range []string{"peer", "ice"} {
		for name, bytes := range badInput[listener] {
			datagrams(t, at[listener], name, bytes)
		}
	}
	b.checkHealthy(t, 20*mb)
	checkBadInputReported(t, b.n)
}

// dialAndExpectClose connects to address and calls expectClose.
func dialAndExpectClose(address, bytes string) error {
	conn, err := net.DialTimeout("tcp", address, floetest.Patience)
	if err != nil {
		return err
	}
	return expectClose(conn, bytes)
}

// datagrams sends bytes over UDP, both complete and truncated.
func datagrams(t *testing.T, address, name, bytes string) {
	t.Helper()
	conn, err := net.Dial("udp", address)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	bytes = bytes[:min(len(bytes), 8<<10)]
	for _, part := range []string{bytes, bytes[:len(bytes)/2], bytes[:1]} {
		for range 10 {
			if _, err := io.WriteString(conn, part); err != nil {
				t.Fatalf("datagram %s: %v", name, err)
			}
		}
	}
}

// badInputLine matches a log line about bad input and captures the logger. If a logger serves several listeners,
// listenerField identifies the listener.
var (
	badInputLine  = regexp.MustCompile(`floe\.(\w+): (?:bad input|connection closed).* peer=127\.`)
	listenerField = regexp.MustCompile(` listener=(\S+)`)
)

// checkBadInputReported checks that the node counted bad input on each listener, logged the peer, and rate-limited its
// log.
func checkBadInputReported(t *testing.T, n *floetest.Node) {
	t.Helper()
	code, metrics := floetest.Get(n.HTTP(), "/metrics")
	if code != 200 {
		t.Fatalf("GET /metrics = %d %s, want 200", code, metrics)
	}
	// lines counts the log lines of each logger and listener. reported counts, for each logger, the listeners that
	// logged at least one line.
	lines, reported := map[string]int{}, map[string]int{}
	for line := range strings.Lines(n.Log()) {
		m := badInputLine.FindStringSubmatch(line)
		if m == nil {
			continue
		}
		which := listenerField.FindString(line)
		lines[m[1]+which]++
		if lines[m[1]+which] == 1 {
			reported[m[1]]++
		}
	}
	for listener, count := range lines {
		if count > 4+int(n.Since()/(10*time.Second)) { // one line per 10 s
			t.Errorf("%d lines about %s", count, listener)
		}
	}
	for logger, listeners := range map[string]int{"peer": 1, "ice": 2, "http": 1, "rmr": 2, "rtg": 1, "nbi": 1} {
		if reported[logger] < listeners {
			t.Errorf("lines about bad input on %d listeners of %s, want %d: %v\n%s", reported[logger], logger, listeners, lines, n.Tail())
		}
	}
	for _, listener := range []string{"peer", "tcp", "http", "rmr", "rmr-topics", "rtg", "nbi"} {
		if strings.Contains(metrics, fmt.Sprintf("floe_bad_input_total{listener=%q} 0\n", listener)) || !strings.Contains(metrics, fmt.Sprintf("floe_bad_input_total{listener=%q}", listener)) {
			t.Errorf("no bad input counted on %s", listener)
		}
	}
	if strings.Contains(n.Log(), "panic") || strings.Contains(n.Log(), "goroutine ") {
		t.Errorf("a panic: %s", n.Tail())
	}
}

// Thousands of idle connections on every listener block no other client, and their memory is released afterwards.
func TestIdleConnectionsBlockNoClients(t *testing.T) {
	t.Parallel()
	b := startNodeWithClient(t)
	const each = 2000
	var conns []net.Conn
	for _, address := range listeners(b.n) {
		for i := range each {
			c, err := net.DialTimeout("tcp", address, floetest.Patience)
			if err != nil {
				t.Fatalf("connection %d to %s: %v", i, address, err)
			}
			conns = append(conns, c)
		}
	}
	b.checkHealthy(t, 120*mb)
	fresh, err := ice.Dial(b.n.Ice(), floetest.Patience)
	if err != nil {
		t.Fatalf("a new client beside idle ones: %v", err)
	}
	defer fresh.Close()
	if err := fresh.Ping(floetest.Patience); err != nil {
		t.Fatalf("a new client beside idle ones: %v", err)
	}
	for _, c := range conns {
		_ = c.Close()
	}
	waitDescriptorsReleased(t, b.n)
	b.waitMemoryReleased(t, 40*mb)
	b.checkHealthy(t, 40*mb)
}

// waitMemoryReleased waits until the node's memory exceeds its initial size by no more than the given number of bytes.
// It keeps sending requests meanwhile.
func (b *healthyClient) waitMemoryReleased(t *testing.T, grown int64) {
	t.Helper()
	calls := &http.Client{Timeout: floetest.Patience, Transport: &http.Transport{DisableKeepAlives: true}}
	body := strings.Repeat("x", 900_000) // invalid JSON
	floetest.Eventually(t, 2*floetest.Patience, func() error {
		r, err := calls.Post("http://"+b.n.HTTP()+"/v1/topics", "application/json", strings.NewReader(body))
		if err != nil {
			return err
		}
		r.Body.Close()
		if now := b.n.RSS(); now > b.rss+grown {
			return fmt.Errorf("memory was %.1f MB and is %.1f MB", float64(b.rss)/mb, float64(now)/mb)
		}
		return nil
	})
}

// waitDescriptorsReleased waits until the node has closed the descriptors of finished connections.
func waitDescriptorsReleased(t *testing.T, n *floetest.Node) {
	t.Helper()
	floetest.Eventually(t, floetest.Patience, func() error {
		if now := descriptors(t, n); now > 100 {
			return fmt.Errorf("%d descriptors are open", now)
		}
		return nil
	})
}

// descriptors counts the open files of a node.
func descriptors(t *testing.T, n *floetest.Node) int {
	t.Helper()
	all, err := os.ReadDir(fmt.Sprintf("/proc/%d/fd", n.PID()))
	if err != nil {
		t.Fatal(err)
	}
	return len(all)
}

// call sends a request with raw parameters and returns its error.
func (b *healthyClient) call(id proto.Identity, operation string, parameters []byte) error {
	encaps, start := proto.BeginEncapsulation(nil, proto.Encoding11)
	encaps = proto.EndEncapsulation(append(encaps, parameters...), start)
	_, err := b.conn.Call(ice.Request{Identity: id, Operation: operation, Mode: proto.ModeNormal, Encaps: encaps}, floetest.Patience)
	return err
}

// A forward request claims 2^30 or more events. A stock IceStorm allocates 3.5 GB for it.
func TestForwardWithInflatedEventCountIsRefused(t *testing.T) {
	t.Parallel()
	b := startNodeWithClient(t)
	link := proto.Identity{Category: "IceStorm", Name: "T.link"}
	for _, count := range []uint32{1 << 30, 1<<31 - 1, 1 << 31, 1<<32 - 1, 1 << 20, 1 << 24} {
		for _, rest := range []string{"", garbage, strings.Repeat("\x00", 500_000)} {
			parameters := append(binary.LittleEndian.AppendUint32([]byte{255}, count), rest...)
			if err := b.call(link, "forward", parameters); err == nil || errors.Is(err, io.EOF) {
				t.Errorf("forward of %d events in %d bytes: %v, want an exception", count, len(rest), err)
			}
		}
	}
	t.Logf("peak %.1f MB", float64(b.n.PeakRSS())/mb)
	b.checkHealthy(t, 25*mb)
	if peak := b.n.PeakRSS(); peak > b.rss+60*mb {
		t.Errorf("memory went up to %d", peak)
	}
}

func TestMalformedProxiesDoNotHarmNode(t *testing.T) {
	t.Parallel()
	b := startNodeWithClient(t)
	topic, err := b.conn.TopicProxy("T", floetest.Patience)
	if err != nil {
		t.Fatal(err)
	}
	r := rand.New(rand.NewPCG(1, 2))
	taken := 0
	for i := range 10_000 {
		parameters := append([]byte{0}, malformedProxy(r, i)...) // preceded by an empty QoS
		err := b.call(topic.Identity, "subscribeAndGetPublisher", parameters)
		if err == nil {
			taken++
		} else if errors.Is(err, io.EOF) || errors.Is(err, os.ErrDeadlineExceeded) {
			t.Fatalf("proxy %d: %v, want an exception", i, err)
		}
	}
	t.Logf("%d of 10 000 proxies were accepted", taken)
	b.checkHealthy(t, 60*mb)
}

// malformedProxy returns random bytes, nothing, a proxy that ends in random bytes, or a truncated proxy.
func malformedProxy(r *rand.Rand, i int) []byte {
	noise := make([]byte, r.IntN(60))
	for j := range noise {
		noise[j] = byte(r.Uint32())
	}
	switch i % 4 {
	case 0:
		return noise
	case 1: // no proxy at all
		return nil
	case 2: // identity, then noise
		return append([]byte("\x01s\x00\x00\x00\x00\x01\x00\x01\x01"), noise...)
	}
	p := proto.NewProxy(proto.Identity{Name: strings.Repeat("x", r.IntN(300))})
	whole := proto.AppendProxy(nil, &p, proto.Encoding11)
	return whole[:r.IntN(len(whole))]
}
