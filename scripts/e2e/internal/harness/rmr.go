package harness

import (
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"floe/scripts/floetest"
	"floe/scripts/rmrapp"
	"floe/transport/http/api"
	"floe/transport/rmr/proto"
)

// RTGAddr is the default address of a node's route manager.
func RTGAddr(n *floetest.Node) string { return net.JoinHostPort(n.IP, "4561") }

// RMRAddr is the default address at which a node accepts RMR messages.
func RMRAddr(n *floetest.Node) string { return net.JoinHostPort(n.IP, "4560") }

// RMRTopicsAddr is the default address at which a node accepts RMR messages for topics.
func RMRTopicsAddr(n *floetest.Node) string { return net.JoinHostPort(n.IP, "4563") }

// StartApp starts an application that asks a node for its table.
func StartApp(t testing.TB, n *floetest.Node, cfg rmrapp.Config) *rmrapp.App {
	t.Helper()
	return StartApps(t, 1, func(int) rmrapp.Config { return WithRouteManager(n, cfg) })[0]
}

// WithRouteManager returns cfg, set to request route tables from n.
func WithRouteManager(n *floetest.Node, cfg rmrapp.Config) rmrapp.Config {
	cfg.RouteManager, cfg.Every = RTGAddr(n), 200*time.Millisecond
	return cfg
}

// StartApps starts applications. At the end of the test there must have been nothing that a real one would choke on, and no
// table older than the one before.
func StartApps(t testing.TB, n int, cfg func(i int) rmrapp.Config) rmrapp.Fleet {
	t.Helper()
	ip := floetest.NewIP(t)
	var f rmrapp.Fleet
	err := error(syscall.EADDRINUSE)
	for base := 20_000; base < 30_000 && errors.Is(err, syscall.EADDRINUSE); base += 2000 { // until all are free
		f, err = rmrapp.StartFleet(n, func(i int) rmrapp.Config {
			c := cfg(i)
			if c.Listen == "" { // at ports that no connection gets by chance while an application is started anew
				c.Listen, c.Control = fmt.Sprintf("%s:%d", ip, base+i), fmt.Sprintf("%s:%d", ip, base+1000+i)
			}
			return c
		})
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		f.Close()
		CheckTableHistory(t, f)
	})
	return f
}

// CheckTableHistory says what was wrong with what applications were sent.
func CheckTableHistory(t testing.TB, f rmrapp.Fleet) {
	t.Helper()
	if err := f.Faults(); err != nil {
		t.Error(err)
	}
	for _, a := range f {
		if err := rmrapp.CheckRising(agreed(a.History()), versionOf); err != nil {
			t.Errorf("app %s: %v\n%s", a.ID(), err, RecentTables(a))
		}
	}
}

// agreed leaves out what came of elsewhere while the application was told on the connection it had asked on: from a node that did
// not know yet that it had asked another one, or on a connection that its node had opened before it asked. Either may be a moment
// behind, and is made good.
func agreed(events []rmrapp.Event) []rmrapp.Event {
	asked := map[int]string{} // the node, by incarnation
	last := map[int]int{}     // and the last that came on that connection
	main := func(e rmrapp.Event) bool { return e.Asked && asked[e.Incarnation] == NodeOfTable(e.ID) }
	for i, e := range events {
		if _, ok := asked[e.Incarnation]; !ok && e.Asked {
			asked[e.Incarnation] = NodeOfTable(e.ID)
		}
		if main(e) {
			last[e.Incarnation] = i
		}
	}
	var out []rmrapp.Event
	for i, e := range events {
		if main(e) || i > last[e.Incarnation] {
			out = append(out, e)
		}
	}
	return out
}

// RecentTables is what an application was sent last, a line each.
func RecentTables(a *rmrapp.App) string {
	var b strings.Builder
	events := a.History()
	for _, e := range events[max(0, len(events)-20):] {
		fmt.Fprintf(&b, "\t%v, asked %v\n", e, e.Asked)
	}
	return b.String()
}

// versionOf is the table version that an id begins with.
func versionOf(id string) (uint64, error) {
	version, _, _ := strings.Cut(id, ".")
	return strconv.ParseUint(version, 10, 64)
}

// NodeOfTable is the node that an id ends with.
func NodeOfTable(id string) string { return id[strings.LastIndexByte(id, '.')+1:] }

// Message is one without a subscription id and MEID.
func Message(mtype int32, payload string) proto.Message {
	return proto.Message{Type: mtype, SubID: proto.NoSubID, Payload: []byte(payload)}
}

// SendTo has an application send to an endpoint, without regard to its table.
func SendTo(t testing.TB, a *rmrapp.App, to string, m proto.Message) {
	t.Helper()
	if err := a.SendTo(Context(t), to, m); err != nil {
		t.Fatalf("app %s: to %s: %v", a.ID(), to, err)
	}
}

// Receive waits for an application's next message, which has to have the payload.
func Receive(t testing.TB, a *rmrapp.App, payload string) *rmrapp.Received {
	t.Helper()
	r, err := a.Receive(Context(t))
	if err != nil {
		t.Fatalf("app %s: %q did not arrive: %v", a.ID(), brief(payload), err)
	}
	if string(r.Payload) != payload {
		t.Fatalf("app %s: got %q, want %q", a.ID(), brief(string(r.Payload)), brief(payload))
	}
	return r
}

func brief(text string) string {
	if len(text) > 100 {
		return fmt.Sprintf("%s... (%d bytes)", text[:100], len(text))
	}
	return text
}

// LoadRoutes has a node take routes, again as long as it says that there is no leader now.
func LoadRoutes(t *testing.T, n *floetest.Node, text string) {
	t.Helper()
	floetest.Eventually(t, floetest.Patience, func() error {
		o := floetest.FloeInput(t, text, "routes", "load", "-", "--addr", n.HTTP())
		switch o.Exit {
		case 0:
			return nil
		case api.ExitUnreachable:
			return fmt.Errorf("%v", o)
		}
		t.Fatal(o)
		return nil
	})
}

// RMRConn is a connection from one of this machine's addresses.
type RMRConn struct {
	t      *testing.T
	Conn   net.Conn
	frames *proto.Reader
}

// DialRMR connects from a local IP address to an RMR listener, until the test ends.
func DialRMR(t *testing.T, ip, to string) *RMRConn {
	t.Helper()
	nc := DialFrom(t, ip, "tcp", to)
	t.Cleanup(func() { _ = nc.Close() })
	return &RMRConn{t, nc, proto.NewReader(nc, proto.DefaultLimit)}
}

// Send writes one message.
func (c *RMRConn) Send(m proto.Message) {
	c.t.Helper()
	frame, err := proto.Append(nil, &m)
	if err == nil {
		_, err = c.Conn.Write(frame)
	}
	if err != nil {
		c.t.Fatal(err)
	}
}

// next is the next message that comes back.
func (c *RMRConn) Next() (m proto.Message) {
	c.t.Helper()
	frame, err := c.frames.Next()
	if err == nil {
		err = proto.Parse(frame, &m)
	}
	if err != nil {
		c.t.Fatal(err)
	}
	return m.Clone()
}
