package ice

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/peers"
	"floe/transport/http/api"
	"floe/transport/ice/client"
	"floe/transport/ice/proto"
)

// iceCaller calls a topic service directly. Unlike the stock tools, it is fast enough for thousands of calls and
// accepts any topic name.
type iceCaller struct {
	t          *testing.T
	client     *client.Client
	manager    proto.Proxy
	topics     map[string]proto.Proxy
	subscribed []api.Subscriber // the subscriptions made so far
}

func newIceCaller(t *testing.T, s peers.Service) *iceCaller {
	t.Helper()
	c := &iceCaller{t: t, client: client.New(client.Config{MessageSizeMax: 64 << 20}), manager: parseProxy(t, s.Manager), topics: map[string]proto.Proxy{}}
	t.Cleanup(func() { c.client.Close(t.Context()) })
	return c
}

func parseProxy(t *testing.T, text string) proto.Proxy {
	t.Helper()
	p, err := proto.ParseProxy(text)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func (c *iceCaller) call(p proto.Proxy, operation string, mode byte, params func([]byte) []byte) proto.Decoder {
	c.t.Helper()
	var b []byte
	if params != nil {
		dst, start := proto.BeginEncapsulation(nil, proto.Encoding11)
		b = proto.EndEncapsulation(params(dst), start)
	}
	reply, err := c.client.Call(c.t.Context(), &p, operation, mode, nil, b)
	if err == nil {
		err = reply.Err()
	}
	if err != nil {
		c.t.Fatalf("%s on %s: %v", operation, p.Identity, err)
	}
	d, err := proto.OpenEncapsulation(reply.Encaps)
	if err != nil {
		c.t.Fatal(err)
	}
	return d
}

func (c *iceCaller) create(name string) {
	c.t.Helper()
	d := c.call(c.manager, "create", proto.ModeNormal, func(b []byte) []byte { return proto.AppendString(b, name) })
	c.topics[name] = d.Proxy()
}

func (c *iceCaller) link(from string, to proto.Proxy, cost int32) {
	c.t.Helper()
	c.call(c.topics[from], "link", proto.ModeNormal, func(b []byte) []byte {
		return proto.AppendInt32(proto.AppendProxy(b, &to, proto.Encoding11), cost)
	})
}

func (c *iceCaller) subscribe(topic, proxy string, qos map[string]string) {
	c.t.Helper()
	p := parseProxy(c.t, proxy)
	c.call(c.topics[topic], "subscribeAndGetPublisher", proto.ModeNormal, func(b []byte) []byte {
		return proto.AppendProxy(proto.AppendStringDict(b, qos), &p, proto.Encoding11)
	})
	c.subscribed = append(c.subscribed, api.Subscriber{Topic: topic, Identity: p.Identity.String(), Proxy: p.String(), QoS: qos})
}

// listing describes every topic: its name, its links with their costs, and its subscribers, including links.
func (c *iceCaller) listing() []string {
	c.t.Helper()
	d := c.call(c.manager, "retrieveAll", proto.ModeIdempotent, nil)
	var out []string
	for range d.SeqSize(3) {
		name, topic := d.String(), d.Proxy()
		out = append(out, fmt.Sprintf("%q", name))
		links := c.call(topic, "getLinkInfoSeq", proto.ModeIdempotent, nil)
		for _, l := range links.LinkInfos() {
			out = append(out, fmt.Sprintf("%q to %q %s with cost %d", name, l.Name, l.Topic.Identity, l.Cost))
		}
		subscribers := c.call(topic, "getSubscribers", proto.ModeNormal, nil)
		for _, id := range subscribers.Identities() {
			out = append(out, fmt.Sprintf("%q: %s", name, id))
		}
	}
	return out
}

// oddNames are valid topic names that quoting or encoding bugs would corrupt.
var oddNames = []string{"", "a/b", "/", "new\nline", "tab\t", "  blanks ", "grüße 漢", `"quoted"\`, "-dashed", strings.Repeat("x", 255), "\x01"}

// populate creates a thousand topics, links and subscribers, plus some with unusual names.
func populate(c *iceCaller) {
	const count = 1000
	for _, name := range oddNames {
		c.create(name)
	}
	for i := range count {
		c.create(fmt.Sprint("topic-", i))
	}
	modes := []string{"-t", "-o", "-O"}
	for i := range count {
		from := fmt.Sprint("topic-", i)
		c.link(from, c.topics[fmt.Sprint("topic-", (i*7+1)%count)], int32(i-count/2))
		c.subscribe(from, fmt.Sprintf("cat/sub-%d %s -f facet:tcp -h 127.0.0.1 -p 9 -t 1000:ws -h 127.0.0.1 -p 9 -r /x", i, modes[i%len(modes)]), map[string]string{"retryCount": "-1", "mine": fmt.Sprint(i)})
	}
	for i, name := range oddNames {
		c.link(name, c.topics[oddNames[(i+1)%len(oddNames)]], -1)
		if len(name) < 200 { // keys in IceStorm's database are limited to 511 bytes
			c.link(name, c.topics[name], 0)
		}
		c.subscribe(name, "\"odd \\\"sub\\\"\" -D:udp -h 127.0.0.1 -p 9", nil)
		c.subscribe(name, "indirect -t -e 1.0 @ Adapter", map[string]string{"reliability": "ordered"})
	}
}

// After an IceStorm database is imported, floe lists the same topics, links and subscribers as IceStorm did. The
// subscribers receive events without subscribing again.
func TestImportOfIceStormDatabaseKeepsGraphAndSubscribers(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	storm := peers.IceStorm(t, "--dir", dir)
	old := newIceCaller(t, storm.Service)
	populate(old)
	subs := map[string]*peers.Subscriber{}
	for topic, mode := range map[string]string{"topic-1": "twoway", "topic-2": "oneway", "topic-3": "ordered", "topic-4": "batch"} {
		subs[topic] = peers.Subscribe(t, storm.Service, peers.CPP, topic, "--mode", mode, "--identity", "real/"+topic, "--qos", "retryCount=-1")
	}
	ports := storm.SamePorts()
	storm.Stop()
	// After a restart, IceStorm lists links in database order.
	storm = peers.IceStorm(t, append([]string{"--dir", dir}, ports...)...)
	want, tool := newIceCaller(t, storm.Service).listing(), admin(t, storm.Service, "topics; links; subscribers topic-1 topic-2 topic-3 topic-4")
	storm.Stop()

	c := harness.StartThreeNodes(t)
	n := c.Nodes[0]
	database := filepath.Join(dir, "0")
	at := serviceAt(t, storm)
	if got := n.Must("import", "icestorm", "--check", at, database); !strings.HasSuffix(got, "it would make 1011 topics, 1021 links, 1026 subscribers\n") {
		t.Fatalf("check: ...%s, want 1011 topics, 1021 links, 1026 subscribers", got[max(0, len(got)-200):])
	}
	if got := n.Must("topics"); got != "" {
		t.Fatalf("--check made topics: %.100q", got)
	}
	if got := n.Must("import", "icestorm", at, database); got != "imported: 1011 topics, 1021 links, 1026 subscribers\n" {
		t.Fatalf("import: %s, want 1011 topics, 1021 links, 1026 subscribers", got)
	}
	c.WaitSame()
	s := harness.Service(n)
	if diff := cmp.Diff(newIceCaller(t, s).listing(), want); diff != "" {
		t.Errorf("listing (-floe +IceStorm):\n%.3000s", diff)
	}
	if diff := cmp.Diff(admin(t, s, "topics; links; subscribers topic-1 topic-2 topic-3 topic-4"), tool); diff != "" {
		t.Errorf("icestormadmin (-floe +IceStorm):\n%.3000s", diff)
	}
	sameSubscriptions(t, n, old.subscribed)
	for topic, sub := range subs {
		peers.Publish(t, s, peers.CPP, topic, "--count", "3")
		got := seqs(sub.WaitEvents(3))
		if topic == "topic-1" { // concurrent twoway calls may arrive in any order
			slices.Sort(got)
		}
		if !slices.Equal(got, []int{0, 1, 2}) {
			t.Errorf("%s: got events %v, want [0 1 2]", topic, got)
		}
	}
	if o := n.Floe("import", "icestorm", at, database); o.Exit != 0 || o.Stdout != "no change\n" || o.Stderr != "" {
		t.Errorf("a second time: %v", o)
	}
}

// serviceAt returns the flag that tells an import which links stay within storm.
func serviceAt(t *testing.T, storm *peers.Storm) string {
	e := parseProxy(t, storm.Manager).Endpoints[0]
	return fmt.Sprintf("--service-at=%s:%d", e.Host, e.Port)
}

// sameSubscriptions checks that each subscriber kept its original proxy and QoS.
func sameSubscriptions(t *testing.T, n *floetest.Node, want []api.Subscriber) {
	t.Helper()
	all, err := harness.LocalList[api.Subscriber](n, "/v1/subscribers")
	if err != nil {
		t.Fatal(err)
	}
	type key struct{ topic, identity string }
	got := map[key]api.Subscriber{}
	for _, s := range all {
		got[key{s.Topic, s.Identity}] = api.Subscriber{Topic: s.Topic, Identity: s.Identity, Proxy: s.Proxy, QoS: s.QoS}
	}
	for _, w := range want {
		if diff := cmp.Diff(got[key{w.Topic, w.Identity}], w); diff != "" {
			t.Fatalf("subscriber (-floe +IceStorm):\n%s", diff)
		}
	}
}

// A running IceStorm reveals only its topics and links. The import names the subscribers that it cannot take over.
func TestImportFromRunningIceStormOmitsSubscribers(t *testing.T) {
	t.Parallel()
	storm := peers.IceStorm(t)
	admin(t, storm.Service, "create A B; link A B -3")
	peers.Subscribe(t, storm.Service, peers.CPP, "B", "--identity", "s1")
	n := floetest.StartNode(t, "n1")
	o := n.Floe("import", "icestorm", "--from", storm.Manager)
	if o.Exit != api.ExitRefused || !strings.Contains(o.Stderr, `cannot be imported: subscriber "s1" of topic "B"`) || n.Must("topics") != "" {
		t.Errorf("with a subscriber: %v", o)
	}
	if got := n.Must("import", "icestorm", "--from", storm.Manager, "--leave-out"); got != "imported: 2 topics, 1 link, 0 subscribers\n" {
		t.Errorf("import: %s, want 2 topics, 1 link, 0 subscribers", got)
	}
	if got := n.Must("links"); got != "A to B with cost -3\n" {
		t.Errorf("links: %s, want A to B with cost -3", got)
	}
}

// Publishers and subscribers migrate one by one, as in docs/migrate/migrate-from-icestorm.md. No event is lost or duplicated.
func TestMigrationWithRunningPublishersLosesNoEvents(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	storm := peers.IceStorm(t, "--dir", dir)
	admin(t, storm.Service, "create news archive; link news archive 5")
	news := peers.Subscribe(t, storm.Service, peers.CPP, "news", "--mode", "ordered", "--identity", "n1", "--qos", "retryCount=-1")
	archive := peers.Subscribe(t, storm.Service, peers.CPP, "archive", "--mode", "oneway", "--identity", "a1", "--qos", "retryCount=-1")
	publish := func(s peers.Service, id string) *peers.Publisher {
		return peers.StartPublisher(t, s, peers.CPP, "news", "--count", "0", "--rate", "200", "--cost", "3", "--publisher", id)
	}
	stays, moves := publish(storm.Service, "1"), publish(storm.Service, "2")
	news.WaitEvents(20)

	n := floetest.StartNode(t, "n1")
	if got := n.Must("import", "icestorm", serviceAt(t, storm), filepath.Join(dir, "0")); got != "imported: 2 topics, 1 link, 2 subscribers\n" {
		t.Fatalf("import: %s, want 2 topics, 1 link, 2 subscribers", got)
	}
	s := harness.Service(n)
	moves.Stop()
	moved := publish(s, "3")
	news.WaitEvents(len(news.Events()) + 100)
	late := publish(s, "4")
	stays.Stop()
	news.WaitEvents(len(news.Events()) + 100)
	moved.Stop()
	late.Stop()
	for name, sub := range map[string]*peers.Subscriber{"news": news, "archive": archive} {
		for id, p := range map[int]*peers.Publisher{1: stays, 2: moves, 3: moved, 4: late} {
			checkAllEvents(t, name, sub, id, p.Result())
		}
	}
}

// checkAllEvents waits until sub has every event of a publisher, and checks that each arrived once and in order.
func checkAllEvents(t *testing.T, name string, sub *peers.Subscriber, publisher int, p peers.Published) {
	t.Helper()
	var got []int
	floetest.Eventually(t, floetest.Patience, func() error {
		got = nil
		for _, e := range sub.Events() {
			if e.Publisher == publisher {
				got = append(got, e.Seq)
			}
		}
		if len(got) < p.Acked {
			return fmt.Errorf("%s: %d of %d events of publisher %d", name, len(got), p.Acked, publisher)
		}
		return nil
	})
	if p.Errors > 0 || len(got) != p.Count {
		t.Errorf("%s: publisher %d: %+v, %d events, want all events and no errors", name, publisher, p, len(got))
	}
	for i, seq := range got {
		if seq != i {
			t.Errorf("%s: publisher %d: event %d is number %d", name, publisher, i, seq)
			return
		}
	}
}

// floe replaces an IceStorm by using its properties file, and so gets the same ports, instance name and database.
func TestNodeReplacesIceStormUsingItsPropertiesFile(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	ip := floetest.NewIP(t)
	const port, publish = "20000", "20001" // free, because the IP address is unique
	storm := peers.IceStorm(t, "--dir", dir, "--instance", "Demo", "--host", ip, "--port", port, "--publish-port", publish, "Flush.Timeout=100")
	admin(t, storm.Service, "create A B; link A B 5")
	sub := peers.Subscribe(t, storm.Service, peers.CPP, "B", "--mode", "batch", "--identity", "s1", "--qos", "retryCount=-1")
	storm.Stop()
	config := filepath.Join(dir, "icestorm.config")
	text := "IceBox.Service.IceStorm=IceStormService,37:createIceStorm\nIceStorm.InstanceName=Demo\n" +
		"IceStorm.TopicManager.Endpoints=tcp -h " + ip + " -p " + port + "\nIceStorm.Publish.Endpoints=tcp -h " + ip + " -p " + publish + "\n" +
		"IceStorm.LMDB.Path=0\nIceStorm.Flush.Timeout=100\n"
	harness.WriteFile(t, config, text)
	n := floetest.StartNode(t, "n1", "--ice-config", config)
	if got := n.Must("import", "icestorm", config); got != "imported: 2 topics, 1 link, 1 subscriber\n" {
		t.Fatalf("import: %s, want 2 topics, 1 link, 1 subscriber", got)
	}
	if got := admin(t, storm.Service, "links"); got != "A to B with cost 5\n" {
		t.Errorf("links: %q, want A to B with cost 5", got)
	}
	peers.Publish(t, storm.Service, peers.CPP, "A", "--cost", "5")
	sub.WaitEvents(1)
}

// Clients migrate one by one while the topics are linked in both directions, as in docs/migrate/migrate-from-icestorm.md. Every
// event reaches the old instance of a subscriber, the new one, or both.
func TestMigrationOverBridgeLosesNoEvents(t *testing.T) {
	t.Parallel()
	storm := peers.IceStorm(t)
	admin(t, storm.Service, "create news")
	before := peers.Subscribe(t, storm.Service, peers.CPP, "news", "--mode", "ordered", "--identity", "s1", "--qos", "retryCount=-1", "--unsubscribe")
	publish := func(s peers.Service, id string) *peers.Publisher {
		return peers.StartPublisher(t, s, peers.CPP, "news", "--count", "0", "--rate", "100", "--publisher", id)
	}
	stays := publish(storm.Service, "1")
	before.WaitEvents(10)

	c := harness.StartThreeNodes(t)
	n := c.Nodes[1]
	s := harness.Service(c.Nodes...)
	if o := n.Floe("import", "icestorm", "--leave-out", "--from", storm.Manager); o.Exit != 0 {
		t.Fatal(o)
	}
	for _, want := range []string{"1 topic is in both; 2 links made\n", "1 topic is in both; 0 links made\n"} {
		if got := n.Must("import", "bridge", storm.Manager); got != want {
			t.Fatalf("bridge: got %q, want %q", got, want)
		}
	}
	if o := n.Floe("import", "icestorm", "--leave-out", "--from", storm.Manager); o.Exit != 0 || o.Stdout != "no change\n" {
		t.Errorf("an import over the links: %v", o)
	}
	after := peers.Subscribe(t, s, peers.CPP, "news", "--mode", "ordered", "--identity", "s1", "--qos", "retryCount=-1")
	after.WaitEvents(20)
	before.Stop()
	moved := publish(s, "2")
	after.WaitEvents(len(after.Events()) + 50)
	stays.Stop()
	after.WaitEvents(len(after.Events()) + 50)
	moved.Stop()
	for id, p := range map[int]*peers.Publisher{1: stays, 2: moved} {
		got := p.Result()
		floetest.Eventually(t, floetest.Patience, func() error {
			have := map[int]bool{}
			for _, e := range append(before.Events(), after.Events()...) {
				if e.Publisher == id {
					have[e.Seq] = true
				}
			}
			if len(have) != got.Count || got.Errors > 0 {
				return fmt.Errorf("publisher %d: %+v, %d events arrived", id, got, len(have))
			}
			return nil
		})
	}
	if got := n.Must("import", "bridge", "--undo", storm.Manager); got != "1 topic is in both; 2 links removed\n" {
		t.Errorf("undo: %q, want 1 shared topic and 2 links removed", got)
	}
	if here, there := n.Must("links"), admin(t, storm.Service, "links"); here+there != "" {
		t.Errorf("links are left: %q, %q", here, there)
	}
}

// "import bridge --undo" works after IceStorm is gone. It removes the links to IceStorm and keeps the others.
func TestBridgeUndoWorksAfterIceStormIsGone(t *testing.T) {
	t.Parallel()
	storm := peers.IceStorm(t)
	admin(t, storm.Service, "create A B")
	n := floetest.StartNode(t, "n1")
	n.Must("create", "A", "B")
	n.Must("link", "A", "B")
	n.Must("import", "bridge", storm.Manager)
	storm.Kill()
	o := n.Floe("import", "bridge", "--undo", storm.Manager)
	if o.Exit != 0 || o.Stdout != "2 links of this cluster removed\n" || !strings.Contains(o.Stderr, "note: IceStorm/TopicManager is unreachable") {
		t.Errorf("undo: %v, want 2 links removed, and a note that IceStorm is unreachable", o)
	}
	if got := n.Must("links"); got != "A to B with cost 0\n" {
		t.Errorf("links: %q, want A to B with cost 0", got)
	}
	if o := n.Floe("import", "bridge", "--undo", storm.Manager); o.Exit != api.ExitRefused || !strings.Contains(o.Stderr, "no link of this cluster leads there") {
		t.Errorf("second undo: %v, want a refusal because no link is left", o)
	}
}

// The bridge's link to IceStorm would have the same target identity as a topic's link to itself. The bridge must not
// replace or remove the existing link.
func TestBridgeRefusesTopicLinkedToItself(t *testing.T) {
	t.Parallel()
	storm := peers.IceStorm(t)
	admin(t, storm.Service, "create A; link A A 3")
	n := floetest.StartNode(t, "n1")
	n.Must("create", "A")
	if o := n.Floe("import", "bridge", storm.Manager, "A"); o.Exit != api.ExitRefused || !strings.Contains(o.Stderr, "leads elsewhere") {
		t.Errorf("bridge: %v, want a refusal because the link leads elsewhere", o)
	}
	n.Must("import", "bridge", "--undo", storm.Manager)
	if got := admin(t, storm.Service, "links"); got != "A to A with cost 3\n" {
		t.Errorf("links: %q, want A to A with cost 3", got)
	}
}
