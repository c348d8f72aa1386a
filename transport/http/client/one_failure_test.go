package client_test

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"floe/cluster"
	"floe/fsm"
	"floe/scripts/floetest/memnet"
	"floe/scripts/floetest/needs"
	"floe/scripts/floetest/virtual"
	"floe/transport/http/api"
	"floe/transport/http/client"
	"floe/transport/native"
)

var failureRounds = flag.Int("failure-rounds", 1, "how often TestCallsSurviveOneFailedMachine draws each combination")

var machineFaults = []string{"killed", "frozen", "unreachable", "draining", "restarting", "cut off", "left", "removed", "disk full"}

// When a fault begins.
const (
	beforeCall = "before"
	duringCall = "during" // between any two of its packets, including a stream's first events
	whileOpen  = "later"  // when a stream has been open for a while
)

// scenario is one draw of TestCallsSurviveOneFailedMachine.
type scenario struct {
	call, fault, when string
	place             int  // of the failing node in the client's list
	leads             bool // the failing node is the leader
	proxy             int  // the status with which a proxy reports a failure; 0 for no proxy
	besideDrain       bool // the client has only one other address, whose node drains
	timing            string
	timeout           time.Duration // of the client
	delay             time.Duration // between the call's start and the fault; negative if the fault comes first
	loading           time.Duration // how long a restarting node loads its data
}

func pick[T any](random *rand.Rand, from ...T) T { return from[random.IntN(len(from))] }

func drawScenario(random *rand.Rand, call, fault, when string) scenario {
	s := scenario{call: call, fault: fault, when: when, place: pick(random, 0, 0, 1, 2), leads: pick(random, false, true),
		proxy: pick(random, 0, 0, 502, 503, 504), timing: pick(random, "lan", "wan"), loading: pick(random, 0, 10*time.Second),
		timeout: pick(random, client.DefaultTimeout, time.Minute)}
	switch when {
	case beforeCall:
		s.delay = -pick(random, time.Millisecond, 500*time.Millisecond, 2*time.Second)
	case duringCall:
		s.delay = time.Duration(random.Int64N(int64(5 * latency)))
	case whileOpen:
		s.place = 0 // the node that serves the stream
		s.delay = time.Second + time.Duration(random.Int64N(int64(eventInterval)))
	}
	return s
}

// The client has the addresses of three nodes, and one node fails. Reads and streams succeed, and a long timeout does
// not delay them.
// A change or an event takes effect at most once, and the error says whether it may have.
//
// Every call meets every fault at every time. The other dimensions are drawn; -failure-rounds draws more.
func TestCallsSurviveOneFailedMachine(t *testing.T) {
	calls := []struct {
		name   string
		stream bool
		events bool // it receives events, and so stays on a node that is cut off
		run    func(*trial)
	}{
		{name: "read", run: (*trial).read},
		{name: "change", run: (*trial).change},
		{name: "publish", run: (*trial).publish},
		{name: "batch", run: (*trial).publishBatch},
		{name: "backup", run: (*trial).backup},
		{name: "subscription", stream: true, events: true, run: (*trial).subscribe},
		{name: "watch", stream: true, run: (*trial).watch},
		{name: "trace", stream: true, events: true, run: (*trial).trace},
	}
	random := rand.New(rand.NewPCG(1, 1))
	for range *failureRounds {
		for _, call := range calls {
			for _, fault := range machineFaults {
				for _, when := range []string{beforeCall, duringCall, whileOpen} {
					if when == whileOpen && !call.stream || fault == "cut off" && call.events {
						continue
					}
					s := drawScenario(random, call.name, fault, when)
					memnet.Run(t, call.name+" "+fault+" "+when, func(t *testing.T) {
						virtual.SampleForRace(t)
						t.Logf("%+v", s)
						call.run(startTrial(t, s))
					})
				}
			}
		}
	}
}

// The client has two addresses. One node drains, and the other fails. Each event arrives once, and only the first waits.
func TestEventsSurviveADrainingAndAFailedMachine(t *testing.T) {
	needs.Time(t)
	random := rand.New(rand.NewPCG(1, 1))
	for range *failureRounds {
		for _, way := range slices.Sorted(maps.Keys(waysToPublish)) {
			for _, fault := range machineFaults {
				s := drawScenario(random, way, fault, beforeCall)
				s.besideDrain = true
				s.loading = 0 // an event waits at a node that is loading its data
				memnet.Run(t, way+" "+fault, func(t *testing.T) {
					t.Logf("%+v", s)
					startTrial(t, s).publishRepeatedly(waysToPublish[way])
				})
			}
		}
	}
}

func (r *trial) publishRepeatedly(publish func(*testing.T, *client.Client) (int, error)) {
	const rounds = 4
	err := r.inTime(func() error {
		for range rounds {
			if _, err := publish(r.t, r.client); err != nil {
				return err
			}
		}
		return nil
	})
	r.settle()
	if got := r.site.timesPublished("d"); err != nil || got != rounds {
		r.t.Errorf("got error %v and %d events, want %d", err, got, rounds)
	}
}

// trial is a running scenario.
type trial struct {
	scenario
	t         *testing.T
	site      *site
	client    *client.Client
	addresses []string // the client's
	failing   *machine
	healthy   *machine
	struck    chan func() // receives the function that ends the fault, once the fault is complete
}

// startTrial starts a site with the topic A, and schedules the fault. The call must follow at once.
func startTrial(t *testing.T, s scenario) *trial {
	timing, err := cluster.ParseTiming(s.timing)
	mustSucceed(t, err)
	r := &trial{scenario: s, t: t, site: startSite(t, timing), struck: make(chan func(), 1)}
	leader := r.site.raft.Leader()
	_, err = leader.Propose(t.Context(), fsm.CreateTopic{Name: "A"}, "test")
	mustSucceed(t, err)
	for _, m := range r.site.machines {
		r.site.raft.Wait("the topic", func() error {
			_, err := m.node.Read(t.Context())
			return err
		})
	}

	list := slices.Clone(r.site.machines)
	i := slices.IndexFunc(list, func(m *machine) bool { return (m.node == leader) == s.leads })
	list[i], list[s.place] = list[s.place], list[i]
	r.failing = list[s.place]
	r.healthy = list[(s.place+1)%len(list)]
	if s.besideDrain {
		mustSucceed(t, r.healthy.node.Drain(t.Context(), false, "test"))
		list = slices.DeleteFunc(list, func(m *machine) bool { return m != r.failing && m != r.healthy })
	}
	for _, m := range list {
		address := m.address
		if s.proxy != 0 {
			address = startProxy(t, address, s.proxy)
		}
		r.addresses = append(r.addresses, address)
	}
	r.client = newClient(t, s.timeout, r.addresses...)

	go func() {
		time.Sleep(s.delay)
		r.struck <- r.strike(r.failing)
	}()
	time.Sleep(-s.delay)
	return r
}

func (r *trial) strike(m *machine) (repair func()) {
	switch r.fault {
	case "killed":
		m.kill()
	case "frozen":
		return m.freeze()
	case "unreachable":
		memnet.Of(r.t).Blackhole(m.address)
		return m.freeze()
	case "cut off":
		return m.cutOff()
	case "draining":
		if err := m.node.Drain(r.t.Context(), false, "test"); err != nil {
			r.t.Errorf("drain: %v", err)
		}
	case "left", "removed":
		m.depart(r.fault == "left", r.healthy)
	case "disk full":
		m.diskFull.Store(true)
	case "restarting":
		m.restart(300*time.Millisecond, r.loading)
	}
	return func() {}
}

// settle ends the fault, and waits until whatever was still on its way has taken effect.
func (r *trial) settle() {
	repair := <-r.struck
	repair()
	time.Sleep(2 * client.DefaultTimeout)
}

// wanTimeout outlasts an election with --timing wan.
const wanTimeout = 20 * time.Second

// slowElection reports whether the cluster may be without a leader for longer than the default timeout.
func (r *trial) slowElection() bool {
	return r.timing == "wan" && r.leads && r.fault != "draining" && r.fault != "restarting" && r.fault != "disk full"
}

// mayReachFailingNode reports whether the failing node may pass a health check, and then keep a request waiting.
func (r *trial) mayReachFailingNode() bool {
	return r.when == duringCall || r.fault == "restarting" && r.loading > 0
}

// inTime runs a call that must return within the default timeout, whatever the client's timeout is.
func (r *trial) inTime(call func() error) error {
	r.t.Helper()
	return r.within(client.DefaultTimeout, call)
}

// afterHealthCheck is inTime for a call that goes to one node, where it may have to wait for the client's timeout.
func (r *trial) afterHealthCheck(needsLeader bool, call func() error) error {
	r.t.Helper()
	if r.mayReachFailingNode() || needsLeader && r.mayLackLeader() {
		return r.within(r.timeout, call)
	}
	return r.inTime(call)
}

// mayLackLeader reports whether a node that passes a health check may have no leader for the default timeout.
func (r *trial) mayLackLeader() bool {
	return r.slowElection() || r.fault == "cut off" && r.timing == "wan"
}

func (r *trial) within(limit time.Duration, call func() error) error {
	r.t.Helper()
	start := time.Now()
	err := call()
	if took := time.Since(start); took > limit {
		r.t.Errorf("the call took %v", took)
	}
	return err
}

func hasKind(err error, kind api.Kind) bool {
	e, ok := errors.AsType[*api.Error](err)
	return ok && e.Kind == kind
}

// read is linearizable, so it needs a leader. For slow elections, it has the timeout that the manual names.
func (r *trial) read() {
	defer r.settle()
	var topics []api.Topic
	var err error
	if r.slowElection() {
		topics, err = newClient(r.t, wanTimeout, r.addresses...).Topics(r.t.Context())
	} else {
		err = r.inTime(func() (err error) {
			topics, err = r.client.Topics(r.t.Context())
			return err
		})
	}
	if err != nil || len(topics) != 1 {
		r.t.Errorf("got %v, %v, want the topic A", topics, err)
	}
}

// checkOutcome compares the error of a change with how often the change took effect.
func (r *trial) checkOutcome(err error, effects int, needsLeader bool) {
	mayBeSent := r.mayReachFailingNode()
	noLeader := needsLeader && r.mayLackLeader()
	// With a long timeout and --timing wan, a leader waits for a silent follower for longer than proxyTimeout.
	proxyGivesUp := needsLeader && r.proxy != 0 && r.timing == "wan" && r.timeout > client.DefaultTimeout
	switch {
	case err == nil && effects == 1:
	case hasKind(err, api.UnknownOutcome) && effects == 1 && proxyGivesUp:
	case hasKind(err, api.UnknownOutcome) && effects <= 1 && (mayBeSent || noLeader):
	case hasKind(err, api.NoQuorum) && effects == 0 && noLeader:
	default:
		r.t.Errorf("got error %v, and the change took effect %d times", err, effects)
	}
}

// change would fail with api.TopicExists if it were repeated.
func (r *trial) change() {
	err := r.afterHealthCheck(true, func() error {
		_, err := r.client.Create(r.t.Context(), "B")
		return err
	})
	r.settle()
	r.failing.kill() // after a freeze it can call the other nodes, but they cannot call it
	var view *fsm.View
	r.site.raft.Wait("a read", func() (err error) {
		view, err = r.healthy.node.Read(r.t.Context())
		return err
	})
	effects := 0
	if view.Graph.Topic("B") != nil {
		effects = 1
	}
	r.checkOutcome(err, effects, true)
}

func (r *trial) publish() {
	err := r.afterHealthCheck(false, func() error { return r.client.Publish(r.t.Context(), api.Publish{Topic: "A", Data: []byte("x")}) })
	r.settle()
	r.checkOutcome(err, r.site.timesPublished("x"), false)
}

func (r *trial) publishBatch() {
	var p *client.Publisher
	err := r.inTime(func() (err error) {
		p, err = r.client.NewPublisher(r.t.Context(), api.Publish{Topic: "A"})
		return err
	})
	if err == nil {
		_, err = p.Publish(r.t.Context(), [][]byte{[]byte("x")})
	}
	r.settle()
	r.checkOutcome(err, r.site.timesPublished("x"), false)
}

// backup is complete, unless its node fails after the health check or has no leader in time.
func (r *trial) backup() {
	defer r.settle()
	err := r.afterHealthCheck(true, func() error {
		_, _, err := r.client.Backup(r.t.Context(), io.Discard)
		return err
	})
	unserved := hasKind(err, api.Unreachable) || hasKind(err, api.Timeout) || hasKind(err, api.NoQuorum) || hasKind(err, api.NotReady)
	excused := r.mayReachFailingNode() || r.mayLackLeader() && r.timeout == client.DefaultTimeout
	if err != nil && (!unserved || !excused) {
		r.t.Errorf("got error %v", err)
	}
}

const (
	// eventInterval is the time between the events of a busy topic.
	eventInterval = 2 * latency
	// recoveryTime is by when a stream must serve again: it must notice a silent node, and then find another.
	recoveryTime = 2*time.Second + 8*time.Second + client.DefaultTimeout
)

// publishEvents publishes at a healthy node around the time of the fault, and the operation "last" after recoveryTime.
func (r *trial) publishEvents() {
	events, ctx := r.healthy.process.Load().events.Load(), r.t.Context()
	publishAt := func(at time.Duration, operation string) {
		r.site.running.Go(func() {
			select {
			case <-time.After(at):
				events.Publish(ctx, "A", native.Message{Operation: operation})
			case <-ctx.Done():
			}
		})
	}
	for i := range 10 {
		publishAt(r.delay+time.Duration(i-5)*eventInterval/2, "busy")
	}
	publishAt(recoveryTime, "last")
}

// streamContext ends a stream that misses what the test waits for.
func (r *trial) streamContext() (context.Context, context.CancelFunc) {
	return context.WithTimeout(r.t.Context(), 2*recoveryTime)
}

func (r *trial) subscribe() {
	defer r.settle()
	ctx, cancel := r.streamContext()
	defer cancel()
	r.publishEvents()
	var stream *client.Stream
	mustSucceed(r.t, r.inTime(func() (err error) {
		stream, err = r.client.Subscribe(ctx, []string{"A"})
		return err
	}))
	defer stream.Close()
	for {
		ev, err := stream.Next()
		mustSucceed(r.t, err)
		if ev.Received != nil && ev.Received.Operation == "last" {
			return
		}
	}
}

// watch must report each change once and in order.
func (r *trial) watch() {
	defer r.settle()
	ctx, cancel := r.streamContext()
	defer cancel()
	from := r.healthy.node.View().Index
	want := []string{"T0", "T1", "T2"}
	r.site.running.Go(func() {
		time.Sleep(r.delay - latency)
		for _, name := range want {
			patient := func() bool { return ctx.Err() == nil }
			r.healthy.node.ProposeWhile(r.t.Context(), fsm.CreateTopic{Name: name}, "test", patient)
			time.Sleep(latency)
		}
	})
	watch := r.client.Watch(ctx, &from)
	defer watch.Close()
	next := func() error {
		ev, err := watch.Next()
		if ev.Change != nil && ev.Change.From == "test" {
			if !slices.Equal(ev.Change.Topics, want[:1]) {
				return fmt.Errorf("got the change %s, want the creation of %s", ev.Change.Text, want[0])
			}
			want = want[1:]
		}
		return err
	}
	mustSucceed(r.t, r.inTime(next))
	for len(want) > 0 {
		mustSucceed(r.t, next())
	}
}

// trace must report a gap if it changes its node.
func (r *trial) trace() {
	defer r.settle()
	ctx, cancel := r.streamContext()
	defer cancel()
	r.publishEvents()
	var trace *client.Trace
	mustSucceed(r.t, r.inTime(func() (err error) {
		trace, err = r.client.TraceEvents(ctx, "A", 100, time.Minute)
		return err
	}))
	defer trace.Close()
	for {
		node := trace.Node
		line, err := trace.Next()
		mustSucceed(r.t, err)
		if trace.Node != node && line.Gap == "" {
			r.t.Errorf("the trace moved from %s to %s without a gap", node, trace.Node)
		}
		if line.Event != nil && line.Event.Operation == "last" {
			return
		}
	}
}

// Every node ends the watch in turn, and none is ready to take it over.
func TestWatchOutlastsALossOfQuorum(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		timing, err := cluster.ParseTiming("lan")
		mustSucceed(t, err)
		s := startSite(t, timing)
		from := s.raft.Leader().View().Index
		var addresses []string
		for _, m := range s.machines {
			addresses = append(addresses, m.address)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		watch := newClient(t, 0, addresses...).Watch(ctx, &from)
		defer watch.Close()
		s.running.Go(func() {
			time.Sleep(time.Second)
			s.machines[0].cutOff()
			heal := s.machines[1].cutOff()
			time.Sleep(25 * time.Second)
			heal()
			s.machines[0].node.ProposeWhile(ctx, fsm.CreateTopic{Name: "A"}, "test", func() bool { return ctx.Err() == nil })
		})
		servedBy := map[string]bool{}
		for {
			ev, err := watch.Next()
			mustSucceed(t, err)
			if ev.Progress != nil {
				servedBy[ev.Progress.Node] = true
			}
			if ev.Change != nil && ev.Change.From == "test" {
				break
			}
		}
		if len(servedBy) < 2 {
			t.Errorf("the watch stayed on %v", servedBy)
		}
	})
}
