package rmrapp

import (
	"context"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	"floe/scripts/floetest/memnet"
	"floe/transport/rmr/proto"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const patience = 20 * time.Second

func testContext(t testing.TB) context.Context {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	t.Cleanup(cancel)
	return ctx
}

func started(t testing.TB, cfg Config) *App {
	t.Helper()
	if n := memnet.Of(t); n != nil {
		cfg.Network = n
	}
	a, err := Start(cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(a.Close)
	return a
}

func wait(t testing.TB, a *App, what string, ok func(*App) bool) {
	t.Helper()
	if err := a.Wait(testContext(t), what, ok); err != nil {
		t.Fatal(err)
	}
}

func waitTable(t testing.TB, a *App, id string) {
	t.Helper()
	if err := a.WaitTable(testContext(t), id); err != nil {
		t.Fatal(err)
	}
}

func noFaults(t testing.TB, a *App) {
	t.Helper()
	if err := (Fleet{a}).Faults(); err != nil {
		t.Error(err)
	}
}

// kinds returns the kinds of an App's faults, separated by commas.
func kinds(a *App) string {
	var out []string
	for _, f := range a.Faults() {
		out = append(out, string(f.Kind))
	}
	return strings.Join(out, ",")
}

// manager is a fake route manager that the test scripts.
type manager struct {
	t testing.TB
	l net.Listener
	// The messages received on all connections.
	requests, acks chan arrival
}

type arrival struct {
	proto.Message
	frame []byte
	conn  net.Conn
}

func newManager(t testing.TB) *manager { return newManagerOn(t, memnet.Listen(t)) }

func newManagerOn(t testing.TB, l net.Listener) *manager {
	m := &manager{t, l, make(chan arrival, 1000), make(chan arrival, 1000)}
	go func() {
		for {
			nc, err := l.Accept()
			if err != nil {
				return
			}
			go m.read(nc)
		}
	}()
	return m
}

func (m *manager) address() string { return m.l.Addr().String() }

func (m *manager) read(nc net.Conn) {
	defer nc.Close()
	frames := proto.NewReader(nc, 0)
	for {
		frame, err := frames.Next()
		if err != nil {
			return
		}
		a := arrival{frame: append([]byte(nil), frame...), conn: nc}
		if err := proto.Parse(a.frame, &a.Message); err != nil {
			m.t.Error(err)
			return
		}
		switch a.Type {
		case proto.TypeRequest:
			m.requests <- a
		case proto.TypeAck:
			m.acks <- a
		default:
			m.t.Errorf("message of type %d to the route manager", a.Type)
		}
	}
}

func next(t testing.TB, from chan arrival) arrival {
	t.Helper()
	select {
	case a := <-from:
		return a
	case <-time.After(patience):
		t.Fatal("timed out waiting for a message")
		panic("unreachable")
	}
}

// dial connects to a control port and starts to read acknowledgements.
func (m *manager) dial(address string) net.Conn {
	m.t.Helper()
	nc := memnet.Dial(m.t, address)
	go m.read(nc)
	return nc
}

// push sends the text of a table.
func (m *manager) push(nc net.Conn, src, text string) {
	m.t.Helper()
	msg := proto.Message{Type: proto.TypeTable, SubID: 3, Src: []byte(src), Payload: []byte(text)}
	copy(msg.XID[:], "push-1")
	write(m.t, nc, msg)
}

func write(t testing.TB, nc net.Conn, m proto.Message) {
	t.Helper()
	b, err := proto.Append(nil, &m)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := nc.Write(b); err != nil {
		t.Fatal(err)
	}
}

// table returns the text of a full table with the records.
func table(id string, records ...string) string {
	return block("newrt", id, records...)
}

func block(word, id string, records ...string) string {
	return fmt.Sprintf("%s|start|%s\n%s\n%s|end|%d\n", word, id, strings.Join(records, "\n"), word, len(records))
}

func message(mtype, subID int32, payload string) proto.Message {
	return proto.Message{Type: mtype, SubID: subID, Payload: []byte(payload)}
}

// seeded starts an App with a seed table.
func seeded(t testing.TB, records ...string) *App {
	return started(t, Config{Seed: table("seed", records...)})
}

func received(t testing.TB, a *App) *Received {
	t.Helper()
	r, err := a.Receive(testContext(t))
	if err != nil {
		t.Fatal(err)
	}
	return r
}
