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

// StartApp starts an RMR application that requests its route table from n.
func StartApp(t testing.TB, n *floetest.Node, cfg rmrapp.Config) *rmrapp.App {
	t.Helper()
	return StartApps(t, 1, func(int) rmrapp.Config { return WithRouteManager(n, cfg) })[0]
}

// WithRouteManager returns cfg, set to request route tables from n.
func WithRouteManager(n *floetest.Node, cfg rmrapp.Config) rmrapp.Config {
	cfg.RouteManager, cfg.Every = RTGAddr(n), 200*time.Millisecond
	return cfg
}

// StartApps starts n RMR applications. When the test ends, it calls [CheckTableHistory] on them.
func StartApps(t testing.TB, n int, cfg func(i int) rmrapp.Config) rmrapp.Fleet {
	t.Helper()
	ip := floetest.NewIP(t)
	var f rmrapp.Fleet
	err := error(syscall.EADDRINUSE)
	// Try port ranges until one is entirely free.
	for base := 20_000; base < 30_000 && errors.Is(err, syscall.EADDRINUSE); base += 2000 {
		f, err = rmrapp.StartFleet(n, func(i int) rmrapp.Config {
			c := cfg(i)
			// Use ports below the ephemeral range, so that no outgoing connection takes them while an application
			// restarts.
			if c.Listen == "" {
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

// CheckTableHistory fails the test if an application received something that would break the real RMR library, or a
// table older than its previous one.
func CheckTableHistory(t testing.TB, f rmrapp.Fleet) {
	t.Helper()
	if err := f.Faults(); err != nil {
		t.Error(err)
	}
	for _, a := range f {
		if err := rmrapp.CheckRising(withoutLateTables(a.History()), versionOf); err != nil {
			t.Errorf("app %s: %v\n%s", a.ID(), err, RecentTables(a))
		}
	}
}

// withoutLateTables drops tables that are allowed to be out of order.
//
//	After it starts, an application opens a connection, requests a table, and gets tables on that connection. Meanwhile
//
// a table can also arrive on another connection: from a node that does not know yet that the application has switched
// nodes, or on a connection that is older than the request. Such a table may be slightly outdated, and is corrected
// later. It is dropped if the request's connection delivered a table after it.
func withoutLateTables(events []rmrapp.Event) []rmrapp.Event {
	asked := map[int]string{} // for each run of the application, the node that responded to its request
	last := map[int]int{}     // for each run, the index of the last table on the request's connection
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

// RecentTables lists the last tables that an application received, one per line.
func RecentTables(a *rmrapp.App) string {
	var b strings.Builder
	events := a.History()
	for _, e := range events[max(0, len(events)-20):] {
		fmt.Fprintf(&b, "\t%v, asked %v\n", e, e.Asked)
	}
	return b.String()
}

// versionOf returns the version at the start of a table id.
func versionOf(id string) (uint64, error) {
	version, _, _ := strings.Cut(id, ".")
	return strconv.ParseUint(version, 10, 64)
}

// NodeOfTable returns the node id at the end of a table id.
func NodeOfTable(id string) string { return id[strings.LastIndexByte(id, '.')+1:] }

// Message returns an RMR message without a subscription id or MEID.
func Message(mtype int32, payload string) proto.Message {
	return proto.Message{Type: mtype, SubID: proto.NoSubID, Payload: []byte(payload)}
}

// SendTo sends m from an application directly to an endpoint, bypassing its route table.
func SendTo(t testing.TB, a *rmrapp.App, to string, m proto.Message) {
	t.Helper()
	if err := a.SendTo(Context(t), to, m); err != nil {
		t.Fatalf("app %s: to %s: %v", a.ID(), to, err)
	}
}

// Receive waits for an application's next message and checks its payload.
func Receive(t testing.TB, a *rmrapp.App, payload string) *rmrapp.Received {
	t.Helper()
	r, err := a.Receive(Context(t))
	if err != nil {
		t.Fatalf("app %s: %q did not arrive: %v", a.ID(), abbreviate(payload), err)
	}
	if string(r.Payload) != payload {
		t.Fatalf("app %s: got %q, want %q", a.ID(), abbreviate(string(r.Payload)), abbreviate(payload))
	}
	return r
}

func abbreviate(text string) string {
	if len(text) > 100 {
		return fmt.Sprintf("%s... (%d bytes)", text[:100], len(text))
	}
	return text
}

// LoadRoutes loads routes through n, and retries while the cluster has no leader.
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

// RMRConn is a raw connection to an RMR listener.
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

// Next reads the next message.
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
