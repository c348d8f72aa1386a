package ice

import (
	"bytes"
	stdcmp "cmp"
	"context"
	"encoding/hex"
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"floe/fsm"
	"floe/scripts/floetest/capture"
	"floe/scripts/floetest/frames"
	"floe/scripts/floetest/memnet"
	"floe/topics"
	"floe/transport/ice/proto"
	"floe/transport/ice/server"
)

// notReplayed maps the patterns of the captures that are not replayed to the reason.
var notReplayed = map[string]string{
	"deliver-*":        "IceStorm is the client; see TestDeliveriesMatchIceStormCaptures, TestDatagramsMatchIceStormCaptures of package client",
	"foreign-link":     "IceStorm is the client; see TestForwardMatchesIceStormCapture of package client",
	"transient-*":      "an IceStorm bug that floe does not copy: destroyed topics remain and the Finder is missing",
	"sliced-exception": "captured with Ice.Default.SlicedFormat; floe always uses the compact format",
}

// These parts of a reply are not compared byte by byte; see comparable and stripVolatile.
//
//   - texts of statuses 5 and 7, which are dumps of C++ exceptions
//   - compression, which floe does not use; the content is compared
//   - ports and the order of a cluster's endpoints, which depend on the configuration
//   - further endpoints in ha-finder: IceStorm's Finder lists one replica, and floe's lists all
//   - the group name and log positions in ha-node-query, which depend on the election

// scenario holds the initial state for a capture and the expected effects of replaying it.
type scenario struct {
	instance string // defaults to "IceStorm"
	node     string // the one of three nodes that is the server and the leader; defaults to "n1"
	setup    []fsm.Op
	events   []hubEvent
	topics   []string // topics that must exist afterwards
}

func published(topic, op string, costs ...int32) []hubEvent {
	var out []hubEvent
	for _, c := range costs {
		out = append(out, hubEvent{topic: topic, how: "publish", op: op, cost: c})
	}
	return out
}

func subscription(topic, category, name string) fsm.Op {
	return fsm.Subscribe{Topic: topic, Subscription: topics.Subscription{Identity: topics.Identity{Name: name, Category: category}}}
}

func ops(list ...[]fsm.Op) []fsm.Op { return slices.Concat(list...) }

// common creates the topics that most captures expect.
var common = makeTopics("clock", "other", "dest", "t2", "t3", "t4", "t5")

var linked = ops(common, []fsm.Op{fsm.Link{From: "clock", To: "other", Cost: 5}, fsm.Link{From: "clock", To: "dest"}})

// scenarios lists the captures that need another setup than common, or have effects to check.
var scenarios = map[string]scenario{
	"create":                 {topics: []string{"clock"}},
	"create-more":            {topics: []string{"dest", "other"}},
	"create-oddnames":        {topics: []string{"", "a/b c", "hé"}},
	"compressed-reply":       {setup: makeTopics("a", "a2", "b", "c", "clock", "dest", "f1", "f2", "f3", "other", "t2")},
	"destroy":                {setup: makeTopics("dead")},
	"link-exists":            {setup: linked},
	"link-info":              {setup: linked},
	"subscribers-links":      {setup: linked},
	"unlink":                 {setup: linked},
	"unlink-missing":         {setup: ops(common, []fsm.Op{fsm.Link{From: "clock", To: "other"}})},
	"subscribe-already":      {setup: ops(common, []fsm.Op{subscription("dest", "sub", "two"), subscription("clock", "sub", "two")})},
	"subscribe-facet":        {setup: ops(common, []fsm.Op{subscription("dest", "sub", "two"), subscription("clock", "sub", "two")})},
	"unsubscribe":            {setup: ops(common, []fsm.Op{subscription("dest", "sub", "two")})},
	"forward-inbound":        {setup: makeTopics("in1"), events: []hubEvent{{topic: "in1", how: "deliver", op: "tick", cost: 9}, {topic: "in1", how: "deliver", op: "tock"}}},
	"forward-link":           {setup: makeTopics("b"), events: []hubEvent{{topic: "b", how: "deliver", op: "tick", cost: 5}}},
	"publish-batch":          {setup: common, events: published("t4", "tock", 0, 1, 2)},
	"publish-burst":          {setup: common, events: published("t3", "tock", 0, 0, 0, 0)},
	"publish-compressed":     {setup: common, events: published("clock", "tick", 0)},
	"publish-datagram":       {setup: common, events: published("t5", "tock", 1)},
	"publish-enc10":          {setup: common, events: published("t2", "tick", 0)},
	"publish-enc22":          {setup: common, events: published("t2", "tock", 0, 0)},
	"publish-for-udp":        {setup: common, events: published("t5", "tock", 0, 0)},
	"publish-link":           {setup: makeTopics("a"), events: published("a", "tick", 5)},
	"publish-oneway-cost":    {setup: common, events: published("clock", "tick", 5)},
	"publish-per-subscriber": {setup: ops(common, []fsm.Op{subscription("clock", "sub", "one")}), events: []hubEvent{{topic: "clock", how: "sub/one", op: "tick"}}},
	"publish-trunc":          {setup: common, events: published("t2", "noargs", 0)},
	"publish-twoway":         {setup: common, events: published("t2", "tick", 0)},
	"publisher-ask":          {setup: common, events: published("t2", "ask", 0)},
	"publisher-ice-id":       {setup: common, events: published("t2", "ice_id", 0)},
	"publisher-ice-isa":      {setup: common, events: published("t2", "ice_isA", 0)},
	"publisher-ice-ping":     {setup: common, events: published("t2", "ice_ping", 0)},
	"raw-batch-mixed":        {topics: []string{"batchA", "batchB"}},
	"raw-batch-short":        {topics: []string{"batchC"}},
	"ha-create":              {instance: "HA", topics: []string{"h1"}},
	"ha-finder":              {instance: "HA"},
	"ha-getlinkproxy":        {instance: "HA", setup: makeTopics("h1")},
	"ha-node-nodes":          {instance: "HA"},
	"ha-node-query":          {instance: "HA", node: "n2"},
	"ha-publishers":          {instance: "HA", setup: makeTopics("h1")},
	"ha-replica-node":        {instance: "HA"},
	"ha-subscribe":           {instance: "HA", setup: makeTopics("h1")},
}

func TestRepliesMatchIceStormCaptures(t *testing.T) {
	files, _ := filepath.Glob("proto/testdata/*.txt")
	for _, file := range files {
		name := strings.TrimSuffix(filepath.Base(file), ".txt")
		if isSkipped(name) {
			continue
		}
		lines := capture.Ice(t, file)
		test := func(t *testing.T) { replay(t, name, lines) }
		if lines[0].FromClient() { // datagrams need a real socket
			t.Run(name, test)
		} else {
			memnet.Run(t, name, test)
		}
	}
}

func isSkipped(name string) bool {
	for pattern := range notReplayed {
		if match, _ := filepath.Match(pattern, name); match {
			return true
		}
	}
	return false
}

// Every pattern in notReplayed matches a capture, and no capture is missing.
func TestCaptureSetIsComplete(t *testing.T) {
	for pattern := range notReplayed {
		if files, _ := filepath.Glob("proto/testdata/" + pattern + ".txt"); len(files) == 0 {
			t.Errorf("%s: no such capture", pattern)
		}
	}
	files, _ := filepath.Glob("proto/testdata/*.txt")
	if want := 143; len(files) != want {
		t.Errorf("%d captures, want %d", len(files), want)
	}
}

func replay(t *testing.T, name string, lines []capture.Message) {
	s, special := scenarios[name]
	if !special {
		s.setup = common
	}
	switch name {
	case "get-subscribers":
		s.setup = listedSubscribers(t, common, lines)
	case "retrieve-all", "raw-compress-flag-1", "compressed-reply":
		s.setup = listedTopics(t, lines)
	case "raw-size-too-big": // the capture lacks the oversized header that its title describes
		lines = append(lines, capture.Message{Side: "C", Bytes: proto.AppendHeader(nil, proto.Header{Size: proto.DefaultMaxSize + 1})})
	}
	f := scenarioService(t, s)
	if lines[0].FromClient() {
		replayDatagrams(t, f, lines)
	} else {
		replayStream(t, f, name, lines[1:])
	}
	checkScenario(t, f, s)
}

// scenarioService starts a Service that advertises the addresses in the captures.
func scenarioService(t *testing.T, s scenario) *testService {
	if s.instance == "" {
		g := newGroup(t, "IceStorm", s.setup...)
		return startService(t, g, func(c *Config) {
			c.Endpoints = []string{"tcp -h 127.0.0.1 -p 10000 -t 60000", "udp -h 127.0.0.1 -p 10000"}
		})
	}
	g := newGroup(t, s.instance, s.setup...)
	ports := map[string]string{"n0": "10010", "n1": "10020", "n2": "10030"}
	for id, port := range ports {
		g.must(t, fsm.SetMember{Member: fsm.Member{ID: id, Addresses: map[string][]string{"ice": {"tcp -h 127.0.0.1 -t 60000 -p " + port}}}})
	}
	g.servers("n0", "n1", "n2")
	node := stdcmp.Or(s.node, "n1")
	return startService(t, g, func(c *Config) {
		c.Node, c.Endpoints = node, []string{"tcp -h 127.0.0.1 -p " + ports[node] + " -t 60000"}
		c.Leader = func() (string, uint64) { return node, 4 }
	})
}

// listedSubscribers adds the subscriptions that the capture's reply lists to setup.
func listedSubscribers(t *testing.T, setup []fsm.Op, lines []capture.Message) []fsm.Op {
	for _, id := range replyDecoder(t, lines).Identities() {
		setup = append(slices.Clip(setup), subscription("dest", id.Category, id.Name))
	}
	return setup
}

// listedTopics returns commands that create the topics in the capture's reply.
func listedTopics(t *testing.T, lines []capture.Message) []fsm.Op {
	d := replyDecoder(t, lines)
	var names []string
	for range d.SeqSize(2) {
		names = append(names, d.String())
		d.Proxy()
	}
	return makeTopics(names...)
}

func replyDecoder(t *testing.T, lines []capture.Message) *proto.Decoder {
	t.Helper()
	for _, l := range lines {
		if l.FromClient() || l.Bytes[8] != byte(proto.MessageReply) {
			continue
		}
		var r proto.Reply
		if err := proto.ParseReply(frames.DecompressIce(t, l.Bytes)[proto.HeaderSize:], &r); err != nil {
			t.Fatal(err)
		}
		d, err := proto.OpenEncapsulation(r.Encaps)
		if err != nil {
			t.Fatal(err)
		}
		return &d
	}
	t.Fatal("no reply in the capture")
	return nil
}

func replayDatagrams(t *testing.T, svc *testService, lines []capture.Message) {
	conn, err := net.Dial("udp", svc.udp)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	for _, l := range lines {
		conn.Write(l.Bytes)
	}
}

// replayStream sends the client's messages and compares the replies. If a capture ends with a client message, the
// server must close the connection.
func replayStream(t *testing.T, svc *testService, name string, lines []capture.Message) {
	c := svc.dial(t)
	for _, l := range lines {
		if l.FromClient() {
			c.conn.Write(l.Bytes) // may fail if the server has closed
			continue
		}
		got, err := c.message()
		if err != nil {
			t.Fatalf("got %v, want % x", err, l.Bytes)
		}
		if diff := cmp.Diff(comparable(t, stripVolatile(t, name, l.Bytes)), comparable(t, stripVolatile(t, name, got))); diff != "" {
			t.Errorf("reply (-captured +ours):\n%s", diff)
		}
	}
	if last := lines[len(lines)-1]; last.FromClient() {
		if b, err := c.message(); err == nil {
			t.Errorf("got % x, want the connection closed", b)
		} else if errors.Is(err, os.ErrDeadlineExceeded) {
			t.Error("the connection stays open, want it closed")
		}
	}
}

// stripVolatile removes the parts of a reply that are specific to the named capture.
func stripVolatile(t *testing.T, name string, b []byte) []byte {
	if (name != "ha-finder" && name != "ha-node-query") || b[8] != byte(proto.MessageReply) {
		return b
	}
	d := replyDecoder(t, []capture.Message{{Side: "S", Bytes: b}})
	out, at := proto.BeginEncapsulation(bytes.Clone(b[:proto.HeaderSize+5]), d.Encoding())
	if name == "ha-finder" {
		p := d.Proxy()
		p.Endpoints = p.Endpoints[:1] // the replying node comes first
		out = proto.AppendProxy(out, &p, d.Encoding())
	} else {
		q := queryOf(t, d)
		q.Group = ""
		for i := range q.Up {
			q.Up[i].Generation, q.Up[i].Iteration = 0, 0
		}
		out = proto.AppendQueryInfo(out, &q, d.Encoding())
	}
	copy(out[10:14], make([]byte, 4)) // zero the message size
	return proto.EndEncapsulation(out, at)
}

// comparable normalizes ports, the order of a cluster's endpoints, compression and the texts of statuses 5 and 7.
func comparable(t *testing.T, b []byte) string {
	b = bytes.Clone(frames.DecompressIce(t, b))
	b[9] = 0
	if len(b) > 18 && b[8] == byte(proto.MessageReply) && (b[18] == 5 || b[18] == 7) {
		return hex.Dump(b[14:19])
	}
	for port := 10000; port <= 10032; port++ {
		b = bytes.ReplaceAll(b, address(port), address(port/10*10))
	}
	n0, n1, n2 := stream(10010), stream(10020), stream(10030)
	b = bytes.ReplaceAll(b, slices.Concat(n0, n1, n2), slices.Concat(n1, n2, n0))
	return hex.Dump(b)
}

func address(port int) []byte {
	return proto.AppendInt32(proto.AppendString(nil, "127.0.0.1"), int32(port))
}

func stream(port int) []byte {
	e := proto.Endpoint{Type: proto.EndpointTCP, Host: "127.0.0.1", Port: int32(port), Timeout: 60000}
	return proto.AppendEndpoint(nil, &e, proto.Encoding11)
}

// checkScenario waits for the expected events, and checks them and the expected topics.
func checkScenario(t *testing.T, svc *testService, s scenario) {
	t.Helper()
	got := svc.hub.wait(len(s.events))
	for i := range got {
		got[i].params = ""
	}
	if diff := cmp.Diff(s.events, got, cmp.AllowUnexported(hubEvent{})); diff != "" {
		t.Errorf("events (-want +got):\n%s", diff)
	}
	for _, name := range s.topics {
		if svc.group.View().Graph.Topic(name) == nil {
			t.Errorf("no topic %q", name)
		}
	}
}

func TestReplicaQueryMatchesCapture(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		want := queryOf(t, replyDecoder(t, capture.Ice(t, "proto/testdata/ha-node-query.txt")))
		g := newGroup(t, "HA")
		g.servers("n0", "n1", "n2")
		f := startService(t, g, func(c *Config) {
			c.Node, c.Endpoints = "n2", []string{"tcp -h 127.0.0.1 -p 10030"}
			c.Leader = func() (string, uint64) { return "n2", 4 }
		})
		d := f.dial(t).result(obj("HA", "node2"), "query", proto.ModeIdempotent, nil)
		got := queryOf(t, &d)
		want.Group, want.Replica.Endpoints[0].Port = "c:4", 10030
		for i := range want.Up {
			want.Up[i].Generation, want.Up[i].Iteration = 0, 0
		}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("query (-captured +ours):\n%s", diff)
		}
	})
}

func queryOf(t *testing.T, d *proto.Decoder) proto.QueryInfo {
	t.Helper()
	q := d.QueryInfo()
	if err := d.Finish(); err != nil {
		t.Fatal(err)
	}
	return q
}

// FuzzConversation sends arbitrary bytes over one connection to a Service. The seeds are captures of real clients.
func FuzzConversation(f *testing.F) {
	files, _ := filepath.Glob("proto/testdata/*.txt")
	for _, file := range files {
		var sent []byte
		for _, l := range capture.Ice(f, file) {
			if l.FromClient() {
				sent = append(sent, l.Bytes...)
			}
		}
		f.Add(sent)
	}
	f.Fuzz(func(t *testing.T, sent []byte) { memnet.Test(t, func(t *testing.T) { converse(t, sent) }) })
}

func converse(t *testing.T, sent []byte) {
	g := newGroup(t, "IceStorm", linked...)
	hub := &fakeHub{group: g, added: make(chan struct{}, 1)}
	face, err := New(Config{Node: "n1", Cluster: g, Hub: hub, Endpoints: []string{"tcp -h 127.0.0.1 -p 10000"},
		Server: server.Config{MessageSizeMax: 1 << 16, FrameTimeout: time.Second, CloseTimeout: time.Millisecond}})
	if err != nil {
		t.Fatal(err)
	}
	l := memnet.Listen(t)
	served := make(chan error, 1)
	go func() { served <- face.Serve(l, server.Transport{Name: "pipe"}) }()
	ours := memnet.Dial(t, l.Addr().String())
	go func() { ours.Write(sent); ours.(*memnet.Conn).CloseWrite() }()
	io.Copy(io.Discard, ours)
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	if err := face.Shutdown(ctx); err != nil {
		t.Errorf("shutdown: %v", err)
	}
	if err := <-served; err != nil {
		t.Errorf("serve: %v", err)
	}
}
