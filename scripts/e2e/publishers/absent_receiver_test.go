package publishers

import (
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/nats-io/nats.go"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/peers"
	"floe/scripts/rmrapp"
	"floe/transport/http/api"
)

// fullTopic is the durable topic T of the node near. An absent receiver has used up its share of the spool.
type fullTopic struct {
	t         *testing.T
	near, far *floetest.Node
	healthy   []healthyReceiver
}

// healthyReceiver keeps up with the events of T.
type healthyReceiver struct {
	name       string
	behindLink bool
	texts      func() []string // the beginnings of its events
}

// absentReceivers make a receiver of T that takes no event. The keys are their names in the status.
var absentReceivers = map[string]func(f *fullTopic){
	`subscriber "gone"`: func(f *fullTopic) {
		harness.SubscribeProxy(f.t, f.near, "T", "gone:"+harness.Endpoint("tcp", f.near.IP, "9"), nil)
	},
	`queue group "gone"`: func(f *fullTopic) { f.near.Must("group", "add", "T", "gone") },
	`link "gone/T"`: func(f *fullTopic) {
		gone := floetest.StartNode(f.t, "gone")
		gone.Must("create", "T")
		f.near.Must("clusters", "add", "gone", gone.Peer())
		f.near.Must("link", "T", "gone/T")
		gone.Kill()
	},
}

// waysToPublish each publish one event. The result reports whether the publisher has learned of a refusal.
var waysToPublish = []struct {
	name          string
	crossesNoLink bool
	publish       func(f *fullTopic, text string) (told func() bool)
}{
	{name: "oneway", publish: overIce("T", "oneway")},
	{name: "batch", publish: overIce("T", "batch")},
	{name: "datagram", publish: overIce("T", "datagram")},
	{name: "twoway", publish: overIce("T", "twoway")},
	{name: "oneway on a linked topic", crossesNoLink: true, publish: overIce("ordinary", "oneway")},
	{name: "NATS", publish: (*fullTopic).overNATS},
	{name: "HTTP", publish: (*fullTopic).overHTTP},
	{name: "RMR", crossesNoLink: true, publish: (*fullTopic).overRMR},
	{name: "link", crossesNoLink: true, publish: (*fullTopic).overLink},
}

func TestHealthyReceiversGetEachEventUnlessItsPublisherIsTold(t *testing.T) {
	for absent, add := range absentReceivers {
		t.Run(absent, func(t *testing.T) {
			t.Parallel()
			f := startFullTopic(t, add)

			for _, way := range waysToPublish {
				mark := "<" + way.name + ">"
				told := way.publish(f, mark+strings.Repeat(".", 8000))
				floetest.Eventually(t, floetest.Patience, func() error {
					if lacking := f.lacking(mark, way.crossesNoLink); len(lacking) > 0 && !told() {
						return fmt.Errorf("the publisher of %s was not told, and these receivers lack it: %q", mark, lacking)
					}
					return nil
				})
			}

			status := f.near.Floe("status").Stdout
			for _, verb := range []string{"holds", "missed"} {
				named := func(line string) bool {
					_, after, _ := strings.Cut(line, absent+` of topic "T"`)
					return strings.Contains(after, verb)
				}
				if !slices.ContainsFunc(strings.Split(status, "\n"), named) {
					t.Errorf("the status does not say that %s %s events:\n%s", absent, verb, status)
				}
			}
		})
	}
}

func startFullTopic(t *testing.T, addAbsent func(*fullTopic)) *fullTopic {
	f := &fullTopic{t: t}
	f.near = floetest.StartNode(t, "near", "--nats=:4222", "--spool-bytes=4MiB")
	f.far = floetest.StartNode(t, "far", "--nats=:4222")

	f.far.Must("create", "source", "copy")
	f.near.Must("create", "T", "ordinary", "next")
	f.near.Must("policy", "set", "T", "--durable")
	f.near.Must("group", "add", "T", "workers")
	f.near.Must("clusters", "add", "far", f.far.Peer())
	f.near.Must("link", "T", "far/copy")
	f.near.Must("link", "T", "next")
	f.near.Must("link", "ordinary", "T")
	f.far.Must("clusters", "add", "near", f.near.Peer())
	f.far.Must("link", "source", "near/T")
	addAbsent(f)

	f.healthy = []healthyReceiver{
		{name: "Ice subscriber", texts: f.subscribeOverIce("T", "twoway")},
		{name: "datagram subscriber", texts: f.subscribeOverIce("T", "datagram")},
		{name: "queue group", texts: f.subscribeOverNATS(f.near, "T", "workers")},
		{name: "NATS subscriber", texts: f.subscribeOverNATS(f.near, "T", "")},
		{name: "HTTP subscriber", texts: f.subscribeOverHTTP()},
		{name: "linked topic", behindLink: true, texts: f.subscribeOverIce("next", "twoway")},
		{name: "linked cluster", behindLink: true, texts: f.subscribeOverNATS(f.far, "copy", "")},
	}
	f.fill()
	return f
}

// fill publishes until T refuses an event, at a pace that leaves the healthy receivers no backlog.
func (f *fullTopic) fill() {
	accepted := 0
	for ; ; accepted++ {
		mark := fmt.Sprintf("<filler %d>", accepted)
		if told := f.overHTTP(mark + strings.Repeat(".", 50_000)); told() {
			break
		}
		floetest.Eventually(f.t, floetest.Patience, func() error {
			if lacking := f.lacking(mark, false); len(lacking) > 0 {
				return fmt.Errorf("%q lack %s", lacking, mark)
			}
			return nil
		})
	}

	// An event counts against the spool until its delivery is confirmed, so only a refusal after that lasts.
	for ; ; accepted++ {
		harness.WaitMetricEqual(f.t, f.near, float64(accepted), "floe_events_queued")
		if told := f.overHTTP(strings.Repeat(".", 2000)); told() {
			return
		}
	}
}

// lacking returns the healthy receivers that should have the event with a mark, and do not.
func (f *fullTopic) lacking(mark string, crossesNoLink bool) (names []string) {
	for _, r := range f.healthy {
		has := slices.ContainsFunc(r.texts(), func(text string) bool { return strings.Contains(text, mark) })
		if !has && !(r.behindLink && crossesNoLink) {
			names = append(names, r.name)
		}
	}
	return names
}

func (f *fullTopic) must(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

func (f *fullTopic) connect(n *floetest.Node) *nats.Conn {
	quiet := nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {})
	conn, err := nats.Connect(net.JoinHostPort(n.IP, "4222"), quiet, nats.NoReconnect(), nats.Timeout(floetest.Patience))
	f.must(err)
	f.t.Cleanup(conn.Close)
	return conn
}

// inbox collects the beginnings of events.
type inbox struct {
	mu  sync.Mutex
	all []string
}

func (b *inbox) add(data []byte) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.all = append(b.all, string(data[:min(len(data), 100)]))
}

func (b *inbox) texts() []string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.Clone(b.all)
}

func (f *fullTopic) subscribeOverIce(topic, mode string) func() []string {
	s := peers.Subscribe(f.t, harness.Service(f.near), peers.CPP, topic, "--mode", mode)
	return func() (texts []string) {
		for _, e := range s.Events() {
			texts = append(texts, e.Text)
		}
		return texts
	}
}

func (f *fullTopic) subscribeOverNATS(n *floetest.Node, topic, group string) func() []string {
	var got inbox
	conn := f.connect(n)
	_, err := conn.QueueSubscribe(topic, group, func(m *nats.Msg) {
		_ = m.Ack() // only a worker can
		got.add(m.Data)
	})
	f.must(err)
	f.must(conn.FlushTimeout(floetest.Patience))
	return got.texts
}

func (f *fullTopic) subscribeOverHTTP() func() []string {
	stream, err := f.near.Client(floetest.Patience).Subscribe(f.t.Context(), []string{"T"})
	f.must(err)

	var got inbox
	var reading sync.WaitGroup
	f.t.Cleanup(reading.Wait)
	reading.Go(func() {
		defer stream.Close()
		for e, err := stream.Next(); err == nil; e, err = stream.Next() {
			if e.Received != nil {
				got.add(e.Received.Data)
			}
		}
	})
	return got.texts
}

func toldIf(failed bool) func() bool { return func() bool { return failed } }

func overIce(topic, mode string) func(*fullTopic, string) func() bool {
	return func(f *fullTopic, text string) func() bool {
		p := peers.StartPublisher(f.t, harness.Service(f.near), peers.CPP, topic,
			"--mode", mode, "--op", "say", "--text", text, "--keep-going")
		return toldIf(p.Result().Errors > 0)
	}
}

func (f *fullTopic) overNATS(text string) func() bool {
	conn := f.connect(f.near)
	f.must(conn.Publish("T", []byte(text)))
	return toldIf(conn.FlushTimeout(floetest.Patience) != nil)
}

func (f *fullTopic) overHTTP(text string) func() bool {
	err := f.near.Client(floetest.Patience).Publish(f.t.Context(), api.Publish{Topic: "T", Data: []byte(text)})
	if err != nil && !strings.Contains(err.Error(), notAccepted) {
		f.t.Fatal(err)
	}
	return toldIf(err != nil)
}

func (f *fullTopic) overRMR(text string) func() bool {
	harness.LoadRoutes(f.t, f.near, "newrt|start\nmse|500|-1|topic:T\nnewrt|end|1\n")
	app := harness.StartApp(f.t, f.near, rmrapp.Config{})
	harness.SendTo(f.t, app, harness.RMRAddr(f.near), harness.Message(500, text))
	return toldIf(false)
}

func (f *fullTopic) overLink(text string) func() bool {
	f.far.Must("pub", "source", text)
	return func() bool { return strings.Contains(f.far.Floe("status").Stdout, "accepts no events for now") }
}
