package server

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"floe/cluster"
	"floe/cluster/logstore"
	"floe/fsm"
	"floe/scripts/floetest"
	"floe/transport/http/api"
	"floe/transport/rmr/proto"
	"floe/transport/rmr/relay"
	"floe/transport/standing"
)

// posing is a healthy cluster that reports the facts of any phase.
type posing struct {
	*cluster.Node
	phase atomic.Int32
}

func (p *posing) is(phase standing.Phase) bool { return standing.Phase(p.phase.Load()) == phase }

func (p *posing) errorIn(phase standing.Phase) error {
	if p.is(phase) {
		return &cluster.NoQuorum{Leader: "n9", Reason: phase.String()}
	}
	return nil
}

func (p *posing) Outside() bool   { return p.is(standing.Outside) || p.is(standing.Joining) }
func (p *posing) Draining() bool  { return p.is(standing.Draining) }
func (p *posing) Impaired() error { return p.errorIn(standing.Impaired) }
func (p *posing) Outdated() error { return p.errorIn(standing.Outdated) }

func (p *posing) View() *fsm.View {
	if p.is(standing.Bootstrapping) {
		return &fsm.View{ExpectedVoters: 3}
	}
	if p.is(standing.Checking) {
		return &fsm.View{}
	}
	return p.Node.View()
}

func (p *posing) Identity() logstore.Identity {
	switch {
	case p.is(standing.Outside):
		return logstore.Identity{State: logstore.New}
	case p.is(standing.Checking): // it lasts until the bootstrap has made a state
		return logstore.Identity{State: logstore.Joining}
	case p.is(standing.Former):
		return logstore.Identity{State: logstore.Removed}
	}
	return p.Node.Identity()
}

// posingNode is a running node with every listener, which a test can put into any phase.
type posingNode struct {
	*Node
	t    *testing.T
	pose *posing
}

type noSettings struct{}

func (noSettings) List() []api.Setting   { return nil }
func (noSettings) Set(api.Setting) error { return nil }

func startPosingNode(t *testing.T) posingNode {
	listen := map[string]string{}
	for _, name := range []string{"peer", "http", "metrics", "ice", "nats", "rtg", "rmr", "rmr-topics", "nbi"} {
		listen[name] = ":0"
	}
	node, err := New(Config{
		DataDir: t.TempDir(), Bind: "127.0.0.1", Listen: listen, ClusterConfig: ClusterConfig{Timing: "lan"},
		DeliveryConfig: DeliveryConfig{MessageSizeMax: 1 << 20, SendTimeout: time.Minute}, StopTimeout: time.Minute, LogOutput: io.Discard,
		Settings: noSettings{},
	})
	if err != nil {
		t.Fatal(err)
	}
	n := posingNode{node, t, &posing{Node: node.cluster}}
	n.standing.cluster = n.pose
	ctx, stop := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		if _, err := n.Run(ctx); err != nil {
			t.Error(err)
		}
	})
	t.Cleanup(func() {
		n.enter(standing.Serving)
		stop()
		running.Wait()
	})
	waitStanding(t, nodesAPI{node}, standing.Serving)
	return n
}

func (n posingNode) enter(phase standing.Phase) {
	stages := map[standing.Phase]stage{
		standing.Checking: stageStarting, standing.Starting: stageStarting, standing.Stopping: stageStopping, standing.Aborted: stageAborted,
	}
	next, listed := stages[phase]
	if !listed {
		next = stageStarted
	}
	n.pose.phase.Store(int32(phase))
	n.standing.stage.Store(next)
	n.standing.changed.Fire()
}

func (n posingNode) dial(listener string) net.Conn {
	c, err := net.Dial("tcp", n.listening[listener])
	if err != nil {
		panic(err)
	}
	c.SetDeadline(time.Now().Add(floetest.Patience))
	return c
}

// greets reports whether a listener sends a greeting, instead of closing the connection.
func (n posingNode) greets(listener string) bool {
	c := n.dial(listener)
	defer c.Close()
	_, err := c.Read(make([]byte, 1))
	if err != nil && !errors.Is(err, io.EOF) {
		n.t.Errorf("%s: %v", listener, err)
	}
	return err == nil
}

// reads reports whether an RMR listener, which sends no greeting, reads a connection. It shows by counting bad input.
func (n posingNode) reads(listener string) bool {
	c := n.dial(listener)
	defer c.Close()
	io.WriteString(c, strings.Repeat("\xff", 500))
	io.Copy(io.Discard, c)
	for _, l := range n.listenerStats() {
		if l.Name == listener {
			return l.BadInput > 0
		}
	}
	return false
}

// responds reports whether an HTTP request succeeds, instead of getting 503.
func (n posingNode) responds(listener, request, body string) bool {
	method, path, _ := strings.Cut(request, " ")
	r, _ := http.NewRequestWithContext(n.t.Context(), method, "http://"+n.listening[listener]+path, strings.NewReader(body))
	r.Header.Set("Content-Type", "application/json")
	r.Header.Set("Floe-Timeout", "60000")
	r.Close = true
	response, err := http.DefaultClient.Do(r)
	if err != nil {
		n.t.Errorf("%s: %v", request, err)
		return false
	}
	defer response.Body.Close()
	if response.StatusCode >= 300 && response.StatusCode != http.StatusServiceUnavailable {
		text, _ := io.ReadAll(response.Body)
		n.t.Errorf("%s: %s: %s", request, response.Status, text)
	}
	return response.StatusCode < 300
}

// attempt is one request, which reports whether it was served.
type attempt struct {
	name   string
	kind   standing.Request
	served func() bool
}

func (n posingNode) attempts() []attempt {
	over := func(kind standing.Request, listener string, try func(string) bool) attempt {
		return attempt{listener, kind, func() bool { return try(listener) }}
	}
	call := func(kind standing.Request, listener, request, body string) attempt {
		return attempt{listener + " " + request, kind, func() bool { return n.responds(listener, request, body) }}
	}
	return []attempt{
		over(standing.Connection, "ice", n.greets),
		over(standing.Connection, "nats", n.greets),
		over(standing.Routing, "rtg", n.reads),
		over(standing.Routing, "rmr", n.reads),
		over(standing.Routing, "rmr-topics", n.reads),
		call(standing.Routing, "nbi", "GET /ric/v1/routes", ""),
		call(standing.Routing, "nbi", "GET /ric/v1/getdebuginfo", ""),
		call(standing.Change, "nbi", "POST /ric/v1/handles/e2t", `{"E2TAddress":"127.0.0.1:9"}`),
		call(standing.Event, "http", "POST /v1/events", `{"subject":"a"}`),
		call(standing.Stream, "http", "GET /v1/events?match=a", ""),
		call(standing.Stream, "http", "GET /v1/watch?from=0", ""),
		call(standing.LocalRead, "http", "GET /v1/routes?stale=true", ""),
		call(standing.LocalRead, "http", "GET /v1/backup?stale=true", ""),
		call(standing.Read, "http", "GET /v1/topics", ""),
		call(standing.Change, "http", "POST /v1/topics", `{"name":"b"}`),
		call(standing.Inspection, "http", "GET /v1/settings", ""),
		call(standing.Inspection, "http", "GET /v1/status", ""),
		call(standing.Probe, "http", "GET /readyz/traffic", ""),
		call(standing.Probe, "metrics", "GET /readyz/traffic", ""),
		{"peer", standing.Backlog, func() bool {
			reply, err := n.cluster.Ask(n.t.Context(), n.listening["peer"], "backlog.room", []byte("0"))
			return err == nil && !strings.Contains(string(reply), "refusal")
		}},
	}
}

func TestEveryListenerFollowsTheTable(t *testing.T) {
	for phase := standing.Serving; phase <= standing.Aborted; phase++ {
		t.Run(phase.String(), func(t *testing.T) {
			n := startPosingNode(t)
			openIce, openNATS := n.dial("ice"), n.dial("nats")
			for _, c := range []net.Conn{openIce, openNATS} {
				defer c.Close()
				if _, err := c.Read(make([]byte, 4096)); err != nil {
					t.Fatal(err)
				}
			}
			if !answersPing(openNATS) {
				t.Fatal("no PONG")
			}
			n.enter(phase)
			now := n.standing.Now()
			if now.Phase != phase {
				t.Fatalf("the node is %v", now.Phase)
			}
			current := now.Decide(standing.Read) == standing.Serve && phase != standing.Impaired
			if phase != standing.Starting && (n.standing.CatchUp(t.Context()) == nil) != current {
				t.Errorf("CatchUp = %v", n.standing.CatchUp(t.Context()))
			}
			checkOpenConnections(n, now, openIce, openNATS)

			var waiting []attempt
			for _, a := range n.attempts() {
				if want := now.Decide(a.kind); want == standing.Wait {
					waiting = append(waiting, a)
				} else if a.served() != (want == standing.Serve) {
					t.Errorf("%s: want %v", a.name, want)
				}
			}
			var released atomic.Bool
			var all sync.WaitGroup
			for _, a := range waiting {
				all.Go(func() {
					if served := a.served(); !served || !released.Load() {
						t.Errorf("%s did not wait; served: %v", a.name, served)
					}
				})
			}
			for range 5 * len(waiting) { // meanwhile, a request that does not wait would complete
				n.responds("http", "GET /healthz", "")
			}
			released.Store(true)
			n.enter(standing.Serving)
			all.Wait()
			floetest.Eventually(t, floetest.Patience, func() error {
				if !n.greets("ice") || !n.greets("nats") {
					return fmt.Errorf("a node that was %v does not serve again", phase)
				}
				return nil
			})
		})
	}
}

func answersPing(c net.Conn) bool {
	io.WriteString(c, "PING\r\n")
	got, _ := io.ReadAll(io.LimitReader(c, 6))
	return string(got) == "PONG\r\n"
}

// checkOpenConnections checks the connections that were opened before the node entered its standing.
func checkOpenConnections(n posingNode, now standing.Standing, ice, nats net.Conn) {
	if now.Decide(standing.Stream) != standing.Serve {
		if _, err := io.Copy(io.Discard, nats); err != nil {
			n.t.Errorf("a quiet NATS client stays connected: %v", err)
		}
	} else {
		for range 2 { // a connection is checked after each read
			if !answersPing(nats) {
				n.t.Error("a NATS client was disconnected")
			}
		}
	}

	const icePing = "IceP\x01\x00\x01\x00\x00\x00\x27\x00\x00\x00" + "\x01\x00\x00\x00\x01x\x00\x00\x08ice_ping\x01\x00\x06\x00\x00\x00\x01\x01"
	const reply, closeConnection, typeAt = 2, 4, 8
	refuses, want := now.Decide(standing.Traffic) == standing.Refuse, byte(closeConnection)
	if !refuses && now.Phase != standing.Former {
		want = reply
		io.WriteString(ice, icePing)
	}
	header := make([]byte, 14)
	if _, err := io.ReadFull(ice, header); err != nil || header[typeAt] != want {
		n.t.Errorf("an open Ice connection got %q, %v; want message type %d", header, err, want)
	}
	if reason, _ := n.publishMessage("missing", new(proto.Message)); (reason == relay.NotAllowed) != refuses {
		n.t.Errorf("an RMR message to a missing topic: %v", reason)
	}
}
