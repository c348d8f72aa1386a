package rmrapp

import (
	"testing"
	"time"

	"floe/scripts/floetest/memnet"
	"floe/scripts/floetest/needs"
	"floe/transport/rmr/proto"
)

// Messages wait in the socket and are delivered when the App reads again.
func TestAppThatStopsReadingBlocksSenders(t *testing.T) {
	t.Run("sockets", func(t *testing.T) { needs.Time(t); testAppThatStopsReadingBlocksSenders(t) })
	memnet.Run(t, "memory", testAppThatStopsReadingBlocksSenders)
}

func testAppThatStopsReadingBlocksSenders(t *testing.T) {
	b := started(t, Config{})
	a := seeded(t, "mse|1|-1|"+b.DataAddress())
	a.Send(testContext(t), message(1, -1, "before"))
	received(t, b)
	for _, stop := range []func(bool){b.StopReading, b.Pause} {
		stop(true)
		before := b.Stats().Received
		m := message(1, -1, string(make([]byte, 1000)))
		sent := 0
		for state := OK; state != Retry; sent++ {
			if state = a.Send(testContext(t), m).State; state != OK && state != Retry {
				t.Fatal(state)
			}
		}
		if n := b.Stats().Received; n != before {
			t.Errorf("messages read while stopped = %d, want 0", n-before)
		}
		stop(false)
		wait(t, b, "caught up", func(b *App) bool { return b.Stats().Received >= before+uint64(sent)-1 })
	}
}

func TestPausedAppAppliesTableAfterResume(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		m := newManager(t)
		a := started(t, Config{})
		a.Pause(true)
		nc := m.dial(a.ControlAddress()) // the kernel still accepts it
		m.push(nc, "", table("t"))
		time.Sleep(time.Second)
		if a.Ready() || len(a.History()) != 0 {
			t.Error("the paused app read a table")
		}
		a.Pause(false)
		next(t, m.acks)
	})
}

func TestPortsCanRefuseAndAcceptAgain(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		a := started(t, Config{})
		for _, p := range []struct {
			refuse  func(bool) error
			address string
		}{{a.RefuseControl, a.ControlAddress()}, {a.RefuseData, a.DataAddress()}} {
			if err := p.refuse(true); err != nil {
				t.Fatal(err)
			}
			if nc, err := memnet.For(t).DialContext(t.Context(), "tcp", p.address); err == nil {
				_ = nc.Close()
				t.Error("a refusing port accepted a connection")
			}
			for range 2 {
				if err := p.refuse(false); err != nil {
					t.Fatal(err)
				}
			}
			nc, err := memnet.For(t).DialContext(t.Context(), "tcp", p.address)
			if err != nil {
				t.Fatal(err)
			}
			_ = nc.Close()
		}
	})
}

func TestSetAnswerChangesAcknowledgements(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		m := newManager(t)
		a := started(t, Config{})
		nc := m.dial(a.ControlAddress())
		a.SetAnswer(Refusing)
		for _, text := range []string{table("1", "mse|1|-1|a:1"), block("meid_map", "1", "mme_ar|o:1|m"), table("1")} {
			m.push(nc, "", text)
			if ack := proto.ParseAck(next(t, m.acks).Payload); ack.OK || !ack.For("1") {
				t.Errorf("acknowledgement = %+v, want a refusal of table 1", ack)
			}
		}
		if a.Ready() {
			t.Error("a refused table was applied")
		}
		a.SetAnswer(Silent)
		m.push(nc, "", table("2", "mse|1|-1|a:1"))
		waitTable(t, a, "2")
		a.SetAnswer(Honest)
		m.push(nc, "", block("updatert", "3", "mse|1|-1|a:1"))
		if ack := proto.ParseAck(next(t, m.acks).Payload); !ack.OK || !ack.For("3") {
			t.Errorf("acknowledgement = %+v, want OK for table 3", ack)
		}
		if e, _ := LastAcked(a.History()[:4]); e.ID != "" {
			t.Error("unexpected LastAcked:", e)
		}
		noFaults(t, a)
	})
}

func TestRestartKeepsPortsAndDropsTheTable(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		m := newManager(t)
		a := started(t, Config{RouteManager: m.address(), Every: time.Minute})
		id, control := a.ID(), a.ControlAddress()
		m.push(next(t, m.requests).conn, "", table("v5", "mse|1|-1|a:1"))
		next(t, m.acks)
		if err := a.Restart(); err != nil {
			t.Fatal(err)
		}
		if a.Ready() || a.ID() != id || a.ControlAddress() != control {
			t.Error("the restart kept the table or changed an address")
		}
		m.push(next(t, m.requests).conn, "", table("v4"))
		next(t, m.acks)
		h := a.History()
		if len(h) != 2 || h[0].Incarnation != 1 || h[1].Incarnation != 2 {
			t.Errorf("history = %v, want one event from each of two incarnations", h)
		}
		version := func(id string) (uint64, error) { return uint64(id[1]), nil }
		if err := CheckRising(h, version); err != nil {
			t.Error(err)
		}
		h[1].Incarnation = 1
		if CheckRising(h, version) == nil {
			t.Error("CheckRising missed a decreasing version")
		}
	})
}

func TestDropConnectionsCausesNoNewRequest(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		m := newManager(t)
		a := started(t, Config{RouteManager: m.address(), Every: time.Minute})
		asked := next(t, m.requests).conn
		m.push(asked, "", table("1"))
		next(t, m.acks)
		a.DropConnections()
		m.push(m.dial(a.ControlAddress()), "", table("2"))
		next(t, m.acks)
		if n := a.Stats().Asked; n != 1 {
			t.Errorf("requests = %d, want 1", n)
		}
	})
}

func TestAppsSharingAPortBothGetConnections(t *testing.T) {
	a := started(t, Config{SharePort: true})
	b := started(t, Config{SharePort: true, Control: a.ControlAddress()})
	m := newManager(t)
	for i := 0; !a.Ready() || !b.Ready(); i++ {
		if i == 1000 {
			t.Fatal("one app got all connections")
		}
		m.push(m.dial(a.ControlAddress()), "", table("t"))
		next(t, m.acks)
	}
}
