package rmrapp

import (
	"bytes"
	"encoding/hex"
	"os"
	"runtime"
	"strings"
	"testing"
	"time"

	"floe/scripts/floetest/memnet"
	"floe/scripts/floetest/virtual"
	"floe/transport/rmr/proto"
)

// frames reads the frames of a vector that the library sent (side A) or got (B).
func frames(t testing.TB, name, side string) (out []proto.Message) {
	t.Helper()
	text, err := os.ReadFile("../../transport/rmr/proto/testdata/" + name + ".hex")
	if err != nil {
		t.Fatal(err)
	}
	for part := range strings.SplitSeq(string(text), "\n\n") {
		var frame []byte
		for line := range strings.Lines(part) {
			if digits, ok := strings.CutPrefix(strings.TrimSpace(line), side+"> "); ok {
				b, err := hex.DecodeString(digits)
				if err != nil {
					t.Fatal(err)
				}
				frame = append(frame, b...)
			}
		}
		if len(frame) > 0 {
			var m proto.Message
			if err := proto.Parse(frame, &m); err != nil {
				t.Fatal(err)
			}
			out = append(out, m)
		}
	}
	return out
}

// same compares a frame with one of the library's, but for the names, which are this App's.
func same(t testing.TB, got arrival, want proto.Message, a *App, src, payload string) {
	t.Helper()
	want.Src, want.SrcIP = []byte(src), []byte(a.ControlAddress())
	want.Payload = []byte(payload)
	want.Data1 = []byte{want.CallID(), 0, 0, 0} // the rest is undefined
	b, err := proto.Append(nil, &want)
	if err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(got.frame, b) {
		t.Errorf("got\n%q, want\n%q", got.frame, b)
	}
}

// portOf returns the port of an address with its colon.
func portOf(address string) string { return address[strings.LastIndexByte(address, ':'):] }

// The request is that of the library, and is repeated on the same connection until a table message comes, be it blank.
func TestAsksUntilATableMessage(t *testing.T) { memnet.Test(t, testAsksUntilATableMessage) }

func testAsksUntilATableMessage(t *testing.T) {
	m := newManager(t)
	a := started(t, Config{Name: "app0", RouteManager: m.address(), Every: 10 * time.Millisecond})
	first := next(t, m.requests)
	request, err := proto.ParseTableRequest(first.Payload)
	if err != nil || request.Name != "app0"+portOf(a.DataAddress()) || request.Name != a.ID() || request.Time == 0 {
		t.Errorf("%+v, %v, id %s", request, err, a.ID())
	}
	want := frames(t, "table-request", "A")[0]
	same(t, first, want, a, "app0"+portOf(a.ControlAddress()), string(proto.TableRequest{Name: a.ID(), Time: request.Time}.Append(nil)))
	if second := next(t, m.requests); second.conn != first.conn {
		t.Error("asked on another connection")
	}
	m.push(first.conn, "", "\n")
	<-a.now().told
	before := a.Stats().Asked
	m.push(first.conn, "", table("t1"))
	if err := a.WaitTable(soon(t), "t1"); err != nil {
		t.Fatal(err)
	}
	time.Sleep(time.Second)
	after := a.Stats().Asked
	_ = first.conn.Close()
	wait(t, a, "cut", func(a *App) bool { return a.Connections() == 0 })
	if after != before || a.Stats().Asked != after {
		t.Errorf("asked %d times, then %d, then %d", before, after, a.Stats().Asked)
	}
	noFaults(t, a)
}

// An App connects again for each request as long as it has no table.
func TestAsksAgainAfterTheManagerIsGone(t *testing.T) {
	memnet.Test(t, testAsksAgainAfterTheManagerIsGone)
}

func testAsksAgainAfterTheManagerIsGone(t *testing.T) {
	l := memnet.Listen(t)
	address := l.Addr().String()
	_ = l.Close()
	a := started(t, Config{RouteManager: address, Every: 5 * time.Millisecond})
	virtual.Wait() // the first attempt is refused
	m := newManagerOn(t, memnet.ListenAt(t, address))
	first := next(t, m.requests)
	_ = first.conn.Close()
	later := first
	for later.conn == first.conn {
		later = next(t, m.requests)
	}
	m.push(later.conn, "", table("t"))
	if err := a.WaitReady(soon(t)); err != nil {
		t.Fatal(err)
	}
}

// Acknowledgements are those of the library: on the same connection without a
// source, and with the transaction id of the push.
func TestAcknowledges(t *testing.T) { memnet.Test(t, testAcknowledges) }

func testAcknowledges(t *testing.T) {
	m := newManager(t)
	for _, name := range []string{"table-push-ok", "delta-push-ok", "meid-push-ok", "table-push-err", "delta-push-err", "meid-push-err"} {
		a := started(t, Config{Name: "app0"})
		nc := m.dial(a.ControlAddress())
		m.push(nc, "", table("base", "mse|1|-1|127.0.0.1:7001"))
		next(t, m.acks)
		in, out := frames(t, name, "B")[0], frames(t, name, "A")[0]
		in.Src, in.SrcIP, in.SubID = nil, nil, 3
		write(t, nc, in)
		got := next(t, m.acks)
		// A refused map's count is that of the routes of the table before the last,
		// and the reason for a refused delta what memory holds.
		payload := strings.Replace(string(out.Payload), "expected 7 got 5", "expected 7 got 0", 1)
		if name == "delta-push-err" {
			payload = "ERR up-2 \n\x00"
		}
		same(t, got, out, a, "app0"+portOf(a.ControlAddress()), payload)
		if e, _ := a.Last(); e.Answer != payload || e.Unsent != "" || e.Applied != strings.HasPrefix(payload, "OK ") {
			t.Errorf("%s: %+v", name, e)
		}
		noFaults(t, a)
	}
}

// A table in two messages, begun while another one was unfinished: the old one is
// refused with the first message, and the new one accepted with the last.
func TestAcknowledgesATableInTwoMessages(t *testing.T) {
	memnet.Test(t, testAcknowledgesATableInTwoMessages)
}

func testAcknowledgesATableInTwoMessages(t *testing.T) {
	m := newManager(t)
	a := started(t, Config{Name: "app0"})
	nc := m.dial(a.ControlAddress())
	m.push(nc, "", "newrt|start|rt-4\nmse|100|-1|127.0.0.1:7001\n")
	for _, in := range frames(t, "table-push-chunked", "B") {
		in.Src, in.SrcIP, in.SubID = nil, nil, 3
		write(t, nc, in)
	}
	for _, want := range frames(t, "table-push-chunked", "A") {
		same(t, next(t, m.acks), want, a, "app0"+portOf(a.ControlAddress()), string(want.Payload))
	}
	if len(a.Lookup(110, -1, "")) != 1 {
		t.Error("the table is not in use")
	}
	noFaults(t, a)
}

// Two tables in one message have an answer each; the second has lost the transaction id, and finds
// its way by the source alone.
func TestAcknowledgesTwoTablesInOneMessage(t *testing.T) {
	memnet.Test(t, testAcknowledgesTwoTablesInOneMessage)
}

func testAcknowledgesTwoTablesInOneMessage(t *testing.T) {
	m := newManager(t)
	a := started(t, Config{Name: "app0", RouteManager: m.address(), Every: time.Minute})
	asked := next(t, m.requests).conn
	in := frames(t, "two-tables-one-message", "B")[0]
	in.Src, in.SrcIP, in.SubID = []byte(m.address()), []byte(m.address()), 3
	write(t, asked, in)
	for _, want := range frames(t, "two-tables-one-message", "A") {
		got := next(t, m.acks)
		same(t, got, want, a, "app0"+portOf(a.ControlAddress()), string(want.Payload))
		if got.conn != asked {
			t.Error("on another connection")
		}
	}
	if a.MEIDs()["meid000"] != "127.0.0.1:7001" || kinds(a) != string(SecondAnswer) {
		t.Errorf("%v, faults %s", a.MEIDs(), kinds(a))
	}
}

// With a source the acknowledgement goes there, on a connection that is opened
// for it; if nobody listens, it comes on the connection of the push.
func TestAcknowledgesToTheSource(t *testing.T) { memnet.Test(t, testAcknowledgesToTheSource) }

func testAcknowledgesToTheSource(t *testing.T) {
	m, dialled := newManager(t), newManager(t)
	a := started(t, Config{})
	nc := m.dial(a.ControlAddress())
	m.push(nc, dialled.address(), table("t1"))
	next(t, dialled.acks)
	_ = dialled.l.Close()
	for _, src := range []string{"127.0.0.1:1", "no..such.name:1"} {
		m.push(nc, src, table("t2"))
		if ack := next(t, m.acks); ack.conn != nc {
			t.Error("not on the connection of the push")
		}
	}
}

// A source that is the text by which the App knows its manager is answered on
// the connection that it asked on.
func TestAcknowledgesWhereItAsked(t *testing.T) { memnet.Test(t, testAcknowledgesWhereItAsked) }

func testAcknowledgesWhereItAsked(t *testing.T) {
	m := newManager(t)
	a := started(t, Config{RouteManager: m.address(), Every: time.Minute})
	asked := next(t, m.requests).conn
	m.push(m.dial(a.ControlAddress()), m.address(), table("t1"))
	if ack := next(t, m.acks); ack.conn != asked {
		t.Error("another connection")
	}
	m.push(asked, "", table("t2"))
	if ack := next(t, m.acks); ack.conn != asked {
		t.Error("another connection")
	}
	h := a.History()
	if len(h) != 2 || h[0].Asked || !h[1].Asked || h[0].Conn == h[1].Conn {
		t.Errorf("%v", h)
	}
}

// After an acknowledgement that found its connection closed, tables are applied and none is acknowledged.
func TestNeverAcknowledgesAgain(t *testing.T) {
	t.Run("sockets", testNeverAcknowledgesAgain)
	memnet.Run(t, "memory", testNeverAcknowledgesAgain)
}

func testNeverAcknowledgesAgain(t *testing.T) {
	for _, forgiving := range []bool{false, true} {
		m := newManager(t)
		a := started(t, Config{Forgiving: forgiving})
		r := a.now()
		nc := m.dial(a.ControlAddress())
		r.ctl.Lock() // it is busy until the connection has ended
		m.push(nc, "", table("t1"))
		_ = nc.Close()
		// Virtual time stands still while the App waits for the lock, so this cannot sleep.
		for ctx, ended := soon(t), false; !ended && ctx.Err() == nil; runtime.Gosched() {
			r.control.each(func(c *conn) { ended = ended || c.hungUp() })
		}
		r.ctl.Unlock()
		wait(t, a, "could not answer", func(a *App) bool { e, _ := a.Last(); return e.Unsent != "" })
		m.push(m.dial(a.ControlAddress()), "", table("t2"))
		wait(t, a, "has the next table", func(a *App) bool { return len(a.History()) == 2 })
		if e, _ := a.Last(); !e.Applied || (e.Unsent == "") != forgiving {
			t.Errorf("forgiving %v: %v", forgiving, e)
		}
	}
}
