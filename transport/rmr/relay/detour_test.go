package relay_test

import (
	"context"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"floe/scripts/floetest/memnet"
	"floe/transport/rmr/proto"
	"floe/transport/rmr/relay"
)

type handler = func(context.Context, string, []byte) ([]byte, error)

// voter is a relay that can call the other relays of its group.
type voter struct {
	*group
	relay    *relay.Relay
	id       string
	handlers *sync.Map
	cut      atomic.Bool // its dials fail
	timeout  atomic.Bool // the response to its next call is lost
	unsent   atomic.Bool // its next call is not sent
	calls    atomic.Int32
}

type notSent struct{ error }

func (notSent) NotSent() bool { return true }

func (v *voter) ID() string                      { return v.id }
func (v *voter) Handle(method string, h handler) { v.handlers.Store(v.id+method, h) }

func (v *voter) Call(ctx context.Context, node, method string, body []byte) ([]byte, error) {
	v.calls.Add(1)
	if unsent := v.unsent.Swap(false); unsent || len(body) > 16<<20 {
		return nil, notSent{net.ErrClosed}
	}
	h, _ := v.handlers.Load(node + method)
	response, err := h.(handler)(ctx, v.id, body)
	if lost := v.timeout.Swap(false); lost {
		return nil, context.DeadlineExceeded
	}
	return response, err
}

// send sends a message for each payload, and waits for all retries.
func (v *voter) send(payloads ...string) {
	v.t.Helper()
	for _, payload := range payloads {
		if err := v.relay.Send(new(text(1, payload))); err != nil {
			v.t.Fatal(err)
		}
	}
	time.Sleep(15 * time.Second)
}

func (v *voter) wantProblem(want string) {
	v.t.Helper()
	balanced(v.t, v.relay.Stats())
	if got := v.relay.Stats().Problem(); !strings.Contains(got, want) || want == "" && got != "" {
		v.t.Errorf("problem of %s = %q, want %q", v.id, got, want)
	}
}

// startVoters starts three relays that route type 1 to a receiver. Only the last can reach it.
func startVoters(t *testing.T, receiver string) (voters []*voter) {
	g, handlers := newGroup(t), new(sync.Map)
	servers := []raft.Server{{ID: "n1"}, {ID: "n2"}, {ID: "n3"}}
	g.StoreConfiguration(g.View().Index+1, raft.Configuration{Servers: servers})
	g.load("mse|1|-1|" + receiver)
	for _, s := range servers {
		v := &voter{group: g, id: string(s.ID), handlers: handlers}
		v.cut.Store(v.id != "n3")
		v.relay = relay.New(relay.Config{Cluster: v})
		v.relay.SetDial(func(ctx context.Context, network, address string) (net.Conn, error) {
			if v.cut.Load() {
				to, _ := net.ResolveTCPAddr(network, address)
				return nil, &net.OpError{Op: "dial", Addr: to, Err: syscall.EHOSTUNREACH}
			}
			return memnet.For(t).DialContext(ctx, network, address)
		})
		t.Cleanup(func() { _ = v.relay.Shutdown(t.Context()) })
		voters = append(voters, v)
	}
	return voters
}

const remoteReceiver = "192.0.2.1:4560"

func TestMessagesTakeADetourWhileTheirNodeCannotConnect(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		receiver, n := rawAppAt(t, remoteReceiver), startVoters(t, remoteReceiver)
		arrive := func(payloads ...string) {
			t.Helper()
			n[0].send(payloads...)
			for _, want := range payloads {
				if got := string(parse(t, receiver.next(t)).Payload); got != want {
					t.Fatalf("received %.40q, want %q", got, want)
				}
			}
		}
		arrive("a", "b", "c")
		n[0].wantProblem(remoteReceiver + " go through another node")
		n[0].timeout.Store(true)
		arrive("not repeated")
		n[0].unsent.Store(true)
		arrive("repeated")
		n[0].send(strings.Repeat("x", proto.DefaultLimit-len(frame(t, text(1, "")))))
		arrive("after the largest message")
		if got := n[0].relay.Stats().Total.Dropped[relay.TooLarge]; got != 1 {
			t.Errorf("%d messages dropped as too large, want 1", got)
		}
		n[1].cut.Store(false)
		report(t, n[2].relay.Shutdown(t.Context()))
		arrive("through n2")
		n[0].cut.Store(false)
		n[0].send()
		arrive("direct")
		n[0].wantProblem("")
	})
}

func TestDetourIsKeptWhileItIsNeeded(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		receiver, n := rawAppAt(t, remoteReceiver), startVoters(t, remoteReceiver)
		n[0].send("a")
		receiver.next(t)
		n[0].calls.Store(0)
		n[0].send("b")
		receiver.next(t)
		if got := n[0].calls.Load(); got != 1 {
			t.Errorf("%d calls for a message, want 1 and no new search", got)
		}
	})
}

func TestDetoursFormNoLoopWhenTheReceiverDies(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		receiver, n := rawAppAt(t, remoteReceiver), startVoters(t, remoteReceiver)
		n[0].send("a")
		receiver.next(t)
		receiver.stop()
		n[0].send()
		n[0].send("b")
		n[0].wantProblem("dropped recently")
		n[2].wantProblem("")
	})
}

func TestNoDetourToALoopbackAddress(t *testing.T) {
	const address = "127.0.0.1:4560"
	memnet.Test(t, func(t *testing.T) {
		rawAppAt(t, address)
		n := startVoters(t, address)
		n[0].send("a")
		n[0].wantProblem("dropped recently")
	})
}
