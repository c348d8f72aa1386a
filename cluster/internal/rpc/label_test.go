package rpc

import (
	"context"
	"errors"
	"io"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"floe/cluster/internal/lifecycle"
	"floe/cluster/logstore"
	"floe/fsm"
	"floe/scripts/floetest/virtual"
)

// endpoint returns the endpoint of incarnation 7 of a node.
func endpoint(t *testing.T, id, cluster string, version uint32) *Endpoint {
	e := &Endpoint{
		ID: id, State: fsm.New(fsm.Config{}), Life: lifecycle.NewMachine("", logstore.Identity{ClusterID: cluster}, false),
		Member: func() raft.ServerAddress { return raft.ServerAddress(id + ":7") },
	}
	data, err := fsm.Command{Op: fsm.Init{ClusterID: "c", Instance: "i", Version: version}}.Encode()
	if err != nil {
		t.Fatal(err)
	}
	e.State.Apply(&raft.Log{Index: 1, Data: data})
	return e
}

func TestRaftConnectionReachesOnlyTheNodeInItsLabel(t *testing.T) {
	for name, test := range map[string]struct {
		from, to string // clusters
		member   raft.ServerAddress
		accepted bool
	}{
		"any incarnation":     {"c", "c", "n2", true},
		"this incarnation":    {"c", "c", "n2:7", true},
		"older incarnation":   {"c", "c", "n2:6", false},
		"newer incarnation":   {"c", "c", "n2:70", false},
		"other node":          {"c", "c", "n3", false},
		"other cluster":       {"d", "c", "n2:7", false},
		"no cluster":          {"c", "", "n2", false},
		"no label":            {"c", "c", "", false},
		"recovered":           {"c#1-x", "c#1-x", "n2", true},
		"before the recovery": {"c", "c#1-x", "n2", false},
	} {
		virtual.Test(t, func(t *testing.T) {
			near, far := net.Pipe()
			sender := endpoint(t, "n1", test.from, fsm.ProgramVersion)
			go func() {
				defer near.Close()
				if test.member != "" {
					if err := sender.SendLabel(near, test.member, time.Second); err != nil {
						t.Errorf("%s: %v", name, err)
					}
				}
				time.Sleep(time.Minute) // the label's deadline must not apply to requests
				_, _ = near.Write([]byte("request"))
			}()
			got, err := io.ReadAll(endpoint(t, "n2", test.to, fsm.ProgramVersion).ExpectLabel(far))
			if (err == nil) != test.accepted || (string(got) == "request") != test.accepted {
				t.Errorf("%s: read %q, %v", name, got, err)
			}
			_, _ = io.Copy(io.Discard, far)
		})
	}
}

func TestIncompleteLabelIsAnError(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		e := endpoint(t, "n2", "c", 5)
		label := e.label("n2")
		for n := range label {
			near, far := net.Pipe()
			go func() { _, _ = near.Write(label[:n]); near.Close() }()
			if _, err := e.ExpectLabel(far).Read(make([]byte, 1)); !errors.Is(err, io.EOF) && !errors.Is(err, io.ErrUnexpectedEOF) {
				t.Errorf("connection with %d bytes: %v", n, err)
			}
			if _, err := e.Serve(t.Context(), nil, "m", label[:n]); CodeOf(err) != CodeInvalid {
				t.Errorf("call with %d bytes: %v", n, err)
			}
		}
		unread, _ := net.Pipe()
		if err := e.SendLabel(unread, "n1", time.Second); !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("SendLabel to a node that does not read = %v", err)
		}
	})
}

// oneAddress is a transport and an address book in which every id but "unknown" leads to one endpoint.
type oneAddress struct {
	to                *Endpoint
	failed, redialled bool
}

func (a *oneAddress) Call(ctx context.Context, _, method string, body []byte) ([]byte, error) {
	return a.to.Serve(ctx, nil, method, body)
}
func (a *oneAddress) Pick(id string) (string, bool) { return "h:1", id != "unknown" }
func (a *oneAddress) Failed(string)                 { a.failed = true }
func (a *oneAddress) Redial(string)                 { a.redialled = true }

func TestCallReachesOnlyTheIntendedNodeAndCluster(t *testing.T) {
	for _, test := range []struct{ from, to, target, method, want string }{
		{"c", "c", "n2", "closed", "n2 served n1"},
		{"c", "c", "n1", "closed", "n1 served n1"},
		{"c", "c", "n1", "missing", "no method"},
		{"c", "c", "unknown", "open", "no address known"},
		{"c", "c", "n3", "open", `now belongs to node n2 of cluster "c"`},
		{"c", "d", "n2", "open", `now belongs to node n2 of cluster "d"`},
		{"c", "", "n2", "open", "now belongs to node n2, which has no data"},
		{"c", "d", "h:1", "open", "n2 served n1"},
		{"c", "d", "h:1", "closed", "belongs to cluster"},
		{"", "", "h:1", "closed", "belongs to cluster"},
	} {
		caller, network := endpoint(t, "n1", test.from, 5), &oneAddress{to: endpoint(t, "n2", test.to, 5)}
		caller.Transport, caller.Book = network, network
		for _, e := range []*Endpoint{caller, network.to} {
			h := JSON(func(_ context.Context, from, verb string) (string, error) { return e.ID + verb + from, nil })
			e.Handle("closed", h)
			e.HandleOpen("open", h)
		}
		call := caller.Call
		if test.target == "h:1" {
			call = caller.CallAddress
		}
		got, err := Invoke[string](t.Context(), call, test.target, test.method, " served ")
		if err != nil {
			got = err.Error()
		}
		moved := strings.HasPrefix(test.want, "now belongs")
		if !strings.Contains(got, test.want) || NotSent(err) != (moved || test.target == "unknown") {
			t.Errorf("%+v: got %q, not sent = %v", test, got, NotSent(err))
		}
		if network.failed != moved || network.redialled != moved {
			t.Errorf("%+v: address marked as failed = %v, dialled again = %v", test, network.failed, network.redialled)
		}
	}
}
