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

// frames returns the frames of a capture that the library sent (side A) or received (side B).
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

// expectFrame compares a frame with a captured one, after substituting this App's source and the payload.
func expectFrame(t testing.TB, got arrival, want proto.Message, a *App, src, payload string) {
	t.Helper()
	want.Src, want.SrcIP = []byte(src), []byte(a.ControlAddress())
	want.Payload = []byte(payload)
	want.Data1 = []byte{want.CallID(), 0, 0, 0} // the other bytes are undefined
	b, err := proto.Append(nil, &want)
	if err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(got.frame, b) {
		t.Errorf("got\n%q, want\n%q", got.frame, b)
	}
}

// portOf returns the ":PORT" suffix of an address.
func portOf(address string) string { return address[strings.LastIndexByte(address, ':'):] }

// The request matches the library's, and repeats on the same connection until any table message arrives, even a blank
// one.
func TestAppRequestsUntilATableMessageArrives(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		m := newManager(t)
		a := started(t, Config{Name: "app0", RouteManager: m.address(), Every: 10 * time.Millisecond})
		first := next(t, m.requests)
		request, err := proto.ParseTableRequest(first.Payload)
		if err != nil || request.Name != "app0"+portOf(a.DataAddress()) || request.Name != a.ID() || request.Time == 0 {
			t.Errorf("request = %+v, %v, want a time and the name %s", request, err, a.ID())
		}
		want := frames(t, "table-request", "A")[0]
		expectFrame(t, first, want, a, "app0"+portOf(a.ControlAddress()), string(proto.TableRequest{Name: a.ID(), Time: request.Time}.Append(nil)))
		if second := next(t, m.requests); second.conn != first.conn {
			t.Error("the second request used another connection")
		}
		m.push(first.conn, "", "\n")
		<-a.current().gotTable
		before := a.Stats().Asked
		m.push(first.conn, "", table("t1"))
		waitTable(t, a, "t1")
		time.Sleep(time.Second)
		after := a.Stats().Asked
		_ = first.conn.Close()
		wait(t, a, "disconnected", func(a *App) bool { return a.Connections() == 0 })
		if after != before || a.Stats().Asked != after {
			t.Errorf("request counts = %d, %d, %d, want no change after the table message", before, after, a.Stats().Asked)
		}
		noFaults(t, a)
	})
}

func TestAppRedialsManagerUntilItHasATable(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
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
		if err := a.WaitReady(testContext(t)); err != nil {
			t.Fatal(err)
		}
	})
}

// Without a source, the acknowledgement uses the same connection. It has the transaction id of the push.
func TestAcknowledgementsMatchTheCaptures(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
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
			// In the capture, a refused map reports the route count of an earlier table, and a refused delta has garbage as
			// its reason.
			payload := strings.Replace(string(out.Payload), "expected 7 got 5", "expected 7 got 0", 1)
			if name == "delta-push-err" {
				payload = "ERR up-2 \n\x00"
			}
			expectFrame(t, got, out, a, "app0"+portOf(a.ControlAddress()), payload)
			if e, _ := a.Last(); e.Answer != payload || e.Unsent != "" || e.Applied != strings.HasPrefix(payload, "OK ") {
				t.Errorf("%s: last event = %+v, want the sent acknowledgement %q", name, e, payload)
			}
			noFaults(t, a)
		}
	})
}

// The first message makes the App refuse its incomplete table, and the last makes it accept the new one.
func TestAcknowledgesATableInTwoMessages(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		m := newManager(t)
		a := started(t, Config{Name: "app0"})
		nc := m.dial(a.ControlAddress())
		m.push(nc, "", "newrt|start|rt-4\nmse|100|-1|127.0.0.1:7001\n")
		for _, in := range frames(t, "table-push-chunked", "B") {
			in.Src, in.SrcIP, in.SubID = nil, nil, 3
			write(t, nc, in)
		}
		for _, want := range frames(t, "table-push-chunked", "A") {
			expectFrame(t, next(t, m.acks), want, a, "app0"+portOf(a.ControlAddress()), string(want.Payload))
		}
		if len(a.Lookup(110, -1, "")) != 1 {
			t.Error("the table was not applied")
		}
		noFaults(t, a)
	})
}

// Each table is acknowledged. The second acknowledgement has no transaction id, and is routed only by the source.
func TestAcknowledgesTwoTablesInOneMessage(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		m := newManager(t)
		a := started(t, Config{Name: "app0", RouteManager: m.address(), Every: time.Minute})
		asked := next(t, m.requests).conn
		in := frames(t, "two-tables-one-message", "B")[0]
		in.Src, in.SrcIP, in.SubID = []byte(m.address()), []byte(m.address()), 3
		write(t, asked, in)
		for _, want := range frames(t, "two-tables-one-message", "A") {
			got := next(t, m.acks)
			expectFrame(t, got, want, a, "app0"+portOf(a.ControlAddress()), string(want.Payload))
			if got.conn != asked {
				t.Error("the acknowledgement used another connection")
			}
		}
		if a.MEIDs()["meid000"] != "127.0.0.1:7001" || kinds(a) != string(SecondAnswer) {
			t.Errorf("MEIDs = %v, faults = %s, want meid000 at 127.0.0.1:7001 and only a SecondAnswer fault", a.MEIDs(), kinds(a))
		}
	})
}

// If the source is unreachable, the acknowledgement falls back to the connection of the push.
func TestAcknowledgesToTheSource(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		m, dialled := newManager(t), newManager(t)
		a := started(t, Config{})
		nc := m.dial(a.ControlAddress())
		m.push(nc, dialled.address(), table("t1"))
		next(t, dialled.acks)
		_ = dialled.l.Close()
		for _, src := range []string{"127.0.0.1:1", "no..such.name:1"} {
			m.push(nc, src, table("t2"))
			if ack := next(t, m.acks); ack.conn != nc {
				t.Error("the acknowledgement did not use the connection of the push")
			}
		}
	})
}

// If the source equals the App's route manager address, the acknowledgement reuses the connection of the request.
func TestAcknowledgementReusesTheRequestConnection(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		m := newManager(t)
		a := started(t, Config{RouteManager: m.address(), Every: time.Minute})
		asked := next(t, m.requests).conn
		m.push(m.dial(a.ControlAddress()), m.address(), table("t1"))
		if ack := next(t, m.acks); ack.conn != asked {
			t.Error("the acknowledgement did not use the connection of the request")
		}
		m.push(asked, "", table("t2"))
		if ack := next(t, m.acks); ack.conn != asked {
			t.Error("the acknowledgement did not use the connection of the request")
		}
		h := a.History()
		if len(h) != 2 || h[0].Asked || !h[1].Asked || h[0].Conn == h[1].Conn {
			t.Errorf("history = %v, want a pushed table and then a requested one, on different connections", h)
		}
	})
}

// Once an acknowledgement has found its connection closed, the App still applies tables but acknowledges none.
func TestAppNeverAcknowledgesAfterOneFailure(t *testing.T) {
	t.Run("sockets", testAppNeverAcknowledgesAfterOneFailure)
	memnet.Run(t, "memory", testAppNeverAcknowledgesAfterOneFailure)
}

func testAppNeverAcknowledgesAfterOneFailure(t *testing.T) {
	for _, forgiving := range []bool{false, true} {
		m := newManager(t)
		a := started(t, Config{Forgiving: forgiving})
		r := a.current()
		nc := m.dial(a.ControlAddress())
		r.ctl.Lock() // block the App until the connection has closed
		m.push(nc, "", table("t1"))
		_ = nc.Close()
		// Virtual time stands still while the App waits for the lock, so this cannot sleep.
		for ctx, ended := testContext(t), false; !ended && ctx.Err() == nil; runtime.Gosched() {
			r.control.each(func(c *conn) { ended = ended || c.hungUp() })
		}
		r.ctl.Unlock()
		wait(t, a, "failed to acknowledge", func(a *App) bool { e, _ := a.Last(); return e.Unsent != "" })
		m.push(m.dial(a.ControlAddress()), "", table("t2"))
		wait(t, a, "has the next table", func(a *App) bool { return len(a.History()) == 2 })
		if e, _ := a.Last(); !e.Applied || (e.Unsent == "") != forgiving {
			t.Errorf("forgiving %v: last event = %v, want it applied, and acknowledged only if forgiving", forgiving, e)
		}
		if a.Mute() == forgiving {
			t.Errorf("forgiving %v: Mute = %v", forgiving, a.Mute())
		}
	}
}
