package relay_test

import (
	"cmp"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"floe/fsm"
	"floe/routing/derive"
	"floe/scripts/floetest/apitest"
	"floe/scripts/floetest/fakenode"
	"floe/scripts/floetest/memnet"
	"floe/scripts/floetest/needs"
	"floe/scripts/rmrapp"
	"floe/transport/http"
	"floe/transport/http/api"
	"floe/transport/rmr/proto"
)

var (
	simulations = flag.Uint64("simulations", 20, "the number of seeds for TestReusedAddresses")
	firstSeed   = flag.Uint64("seed", 1, "the first of them")
)

var (
	addressPool     = []string{"10.0.0.1", "10.0.0.2", "10.0.0.3", "10.0.0.4", "10.0.0.5", "10.0.0.6"}
	requestingNames = []string{"kpi", "kpi", "rc", "ts", "qp"}
	passiveNames    = []string{"e2t", "a1"}
	churnMEIDs      = []string{"gnb1", "gnb2"}
)

const (
	typeByName, typeByAddress, typeByMEID = 1000, 1001, 1002
	throughRelay                          = 1000 // added to one of those types, it gives a relayed one with equal routes
	sinksPerRIC                           = 4
)

// churn is a network on which the applications of two clusters come and go.
type churn struct {
	t       *testing.T
	random  *rand.Rand
	lan     *lan
	rics    []*ric
	running []*process
	arrived chan string // the name of a sink for each message that it gets
}

type process struct {
	*rmrapp.App
	ric      *ric
	host     *lanHost
	firstIP  string // the library keeps reporting it
	listener string // set for a passive application
}

func (p *process) String() string   { return p.host.name + " at " + p.host.ip }
func (p *process) renumbered() bool { return p.host.ip != p.firstIP }

// TestReusedAddresses runs the route manager, the relay and the trace together. Whoever had an application's address
// before, its messages must arrive where its own cluster's state says, and a bystander's where its own routes say. A seed
// fixes the draws, but not the order of goroutines, so a failure prints its steps.
func TestReusedAddresses(t *testing.T) {
	needs.Time(t)
	for seed := *firstSeed; seed < *firstSeed+*simulations; seed++ {
		memnet.Run(t, fmt.Sprint("seed ", seed), func(t *testing.T) {
			w := newChurn(t, seed)
			for round := 0; round < 3 && !t.Failed(); round++ {
				for range 15 {
					w.step()
					time.Sleep(draw(w, []time.Duration{100 * time.Millisecond, time.Second, 4 * time.Second, 20 * time.Second}))
				}
				w.settle()
				w.check()
			}
		})
	}
}

func newChurn(t *testing.T, seed uint64) *churn {
	w := &churn{
		t: t, random: rand.New(rand.NewPCG(seed, 0)), arrived: make(chan string, 100),
		lan: &lan{wires: memnet.Of(t), refusing: map[string]bool{}},
	}
	for i, name := range []string{"lab", "prod"} {
		c := newRIC(t, w.lan, name, i+1)
		w.rics = append(w.rics, c)
		for k := range sinksPerRIC {
			host := w.lan.attach(strings.TrimSuffix(c.sink(k), ":4560"), fmt.Sprintf("10.0.%d.%d", i+1, 100+k))
			w.run(rmrapp.Config{Network: host, Handle: func(*rmrapp.App, *rmrapp.Received) { w.arrived <- c.sink(k) }})
		}
		for _, mtype := range []int32{typeByName, typeByAddress, typeByMEID} {
			c.apply(fsm.SetRelay{On: true, MType: new(mtype + throughRelay)})
		}
		w.changeRoutes(c)
	}

	// Only the second cluster has a RIC's configuration.
	config := &derive.Config{MessageTypes: []derive.MessageType{{Name: "RIC_INDICATION"}}}
	w.rics[1].apply(fsm.ChangeFacts{Changes: []derive.Change{{Kind: derive.SetConfig, Config: config}}})
	return w
}

func (c *ric) sink(number int) string { return fmt.Sprintf("%s-sink%d:4560", c.name, number) }

func (w *churn) run(cfg rmrapp.Config) *rmrapp.App {
	cfg.Listen = ":4560"
	cfg.Control = ":4561"
	app, err := rmrapp.Start(cfg)
	if err != nil {
		w.t.Fatal(err)
	}
	w.t.Cleanup(app.Close)
	return app
}

func (w *churn) note(format string, args ...any) {
	w.t.Helper()
	w.t.Log(time.Now().Format("04:05.0"), fmt.Sprintf(format, args...))
}

// settle heals the cuts, and makes a last change that every application must get.
func (w *churn) settle() {
	for _, p := range w.running {
		if p.host.cut {
			w.cutOrHeal(p)
		}
	}
	for _, c := range w.rics {
		w.changeRoutes(c)
	}
	time.Sleep(time.Minute)
}

func (w *churn) check() {
	for _, c := range w.rics {
		server := fakenode.NewServer(http.Config{Cluster: c, Apps: c})
		for _, p := range w.running {
			if p.ric == c {
				w.checkRoutes(p, apitest.Client{Handler: server.Handler()})
			}
		}
		w.checkStatus(c)
		_ = server.Shutdown(w.t.Context())
	}
}

func (w *churn) checkRoutes(p *process, client apitest.Client) {
	type probe struct {
		mtype      int32
		meid, want string
	}
	c := p.ric
	probes := []probe{
		{mtype: typeByName, want: cmp.Or(c.byName[p.host.name], c.sink(0))},
		{mtype: typeByAddress, want: cmp.Or(c.byAddress[p.firstIP], c.sink(0))},
	}
	for _, meid := range churnMEIDs {
		probes = append(probes, probe{mtype: typeByMEID, meid: meid, want: c.owners[meid]})
	}

	// Replicas differ only in their addresses, and a renumbered application shares its first one with a successor.
	sender := p.firstIP + ":4560"
	if w.anyRunning(func(other *process) bool { return other != p && other.firstIP == p.firstIP }) {
		sender = p.record()
	}
	paths := []int32{0, throughRelay}
	if p.renumbered() && c.remembers(p.host.ip) {
		paths = paths[:1] // to the relay, it looks like that address's application with a reused buffer; see peerIdentity
	}
	for _, m := range probes {
		for _, offset := range paths {
			mtype := m.mtype + offset
			got := w.send(p, mtype, m.meid)
			if got != m.want {
				w.t.Errorf("%s: type %d %s arrived at %q, want %q", p, mtype, m.meid, got, m.want)
			}
			path := fmt.Sprintf("/v1/trace/message?mtype=%d&meid=%s&sender=%s", mtype, m.meid, sender)
			found := apitest.MustCall[api.RouteFound](w.t, client, "GET", path, nil)
			if traced := cmp.Or(found.Owner, strings.Join(slices.Concat(found.Groups...), " ")); traced != got {
				w.t.Errorf("%s: %s names %q, but the message arrived at %q", p, path, traced, got)
			}
		}
	}
	if p.Mute() {
		w.t.Errorf("%s no longer acknowledges", p)
	}
}

// send returns the sinks at which a message arrives.
func (w *churn) send(p *process, mtype int32, meid string) string {
	p.Send(w.t.Context(), proto.Message{Type: mtype, SubID: proto.NoSubID, MEID: []byte(meid), Payload: []byte("x")})
	time.Sleep(10 * time.Millisecond)

	var sinks []string
	for len(w.arrived) > 0 {
		sinks = append(sinks, <-w.arrived)
	}
	return strings.Join(sinks, " ")
}

// record returns the name under which the cluster lists the process.
func (p *process) record() string {
	replica := fsm.ReplicaName(p.ID(), p.firstIP+":4561")
	if _, known := p.ric.View().App(replica); known {
		return replica
	}
	return cmp.Or(p.listener, p.ID())
}

func (w *churn) checkStatus(c *ric) {
	apps := c.Apps(w.t.Context())
	for _, a := range apps {
		runs := w.anyRunning(func(p *process) bool { return p.ric == c && p.record() == a.Name })
		if runs != (a.State == "current") {
			w.t.Errorf("%s is %s; it runs: %v", a.Name, a.State, runs)
		}
	}
	if w.t.Failed() {
		for _, a := range apps {
			w.t.Logf("%+v", a)
		}
	}
}
