package relay_test

import (
	"bytes"
	"errors"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/hashicorp/go-hclog"

	"floe/fsm"
	"floe/scripts/floetest/capture"
	"floe/scripts/floetest/memnet"
	"floe/scripts/floetest/syncbuf"
	"floe/transport/rmr"
	"floe/transport/rmr/proto"
	"floe/transport/rmr/relay"
)

// vectors returns the frames of a capture of the RMR library.
func vectors(t testing.TB, name string) (frames [][]byte) {
	t.Helper()
	for _, m := range capture.RMR(t, filepath.Join("../proto/testdata", name+".hex")) {
		frames = append(frames, m.Bytes)
	}
	return frames
}

// Every captured frame is forwarded byte for byte.
func TestFramesAreForwardedUnchanged(t *testing.T) {
	to := rawApp(t)
	n := start(t, relay.Config{})
	n.load(t, "mse | 100 | -1 | "+to.name, "mse | 101 | -1 | "+to.name, "mse | 110 | -1 | "+to.name, "mse | 200 | -1 | "+to.name,
		"mse | 300 | -1 | %meid", "mse | 400 | -1 | "+to.name, "mse | 500 | -1 | "+to.name, "mse | 501 | -1 | "+to.name,
		"mse | 600 | -1 | "+to.name, "mse | 601 | -1 | "+to.name, "mme_ar | "+to.name+" | meid001 meid002 meid000")
	nc := dial(t, n.rmr)
	for _, name := range []string{"message-plain", "message-trace", "message-large", "message-meid-route", "call-request-reply", "rts-reply", "rts-same-connection", "alarm"} {
		for i, f := range vectors(t, name) {
			var m proto.Message
			if err := proto.Parse(f, &m); err != nil {
				t.Fatal(err)
			}
			copy(f[13:50], "undefined bytes are left alone, too")
			write(t, nc, f)
			if got := to.next(t); !bytes.Equal(got, f) {
				t.Errorf("%s %d (type %d, MEID %q): frame was changed", name, i, m.Type, m.MEID)
			}
		}
	}
	balanced(t, n.Stats())
}

func TestRoutes(t *testing.T) { memnet.Test(t, testRoutes) }

func testRoutes(t *testing.T) {
	a, toA := app(t)
	b, toB := app(t)
	c, toC := app(t)
	n := start(t, relay.Config{})
	n.load(t,
		"mse | 1 | -1 | "+toA,
		"mse | 1 | 7 | "+toB,
		"mse | 2 | -1 | "+toA+";"+toB+","+toC,
		"mse | 3 | -1 | %meid",
		"mse | 4,limited:1 | -1 | "+toB,
		"mme_ar | "+toC+" | gnb_1")
	sender := newClient("limited:1")
	tests := []struct {
		name string
		m    proto.Message
		to   []*rmr.App
	}{
		{"type", text(1, ""), []*rmr.App{a}},
		{"subscription id", proto.Message{Type: 1, SubID: 7}, []*rmr.App{b}},
		{"unknown subscription id", proto.Message{Type: 1, SubID: 8}, []*rmr.App{a}},
		{"two groups", text(2, ""), []*rmr.App{a, b}},
		{"two groups, next turn", text(2, ""), []*rmr.App{a, c}},
		{"two groups, first again", text(2, ""), []*rmr.App{a, b}},
		{"MEID", proto.Message{Type: 3, SubID: -1, MEID: []byte("gnb_1")}, []*rmr.App{c}},
		{"limited to its sender", text(4, ""), []*rmr.App{b}},
	}
	for i, tt := range tests {
		tt.m.Payload = []byte(strconv.Itoa(i))
		send(t, sender, n.rmr, tt.m)
		for _, to := range tt.to {
			if r := receive(t, to); string(r.Payload) != strconv.Itoa(i) || string(r.Src) != "limited:1" {
				t.Errorf("%s: got %q from %q", tt.name, r.Payload, r.Src)
			}
		}
	}
	stranger := newClient("other:1")
	for _, m := range []proto.Message{text(4, ""), text(99, ""), text(3, ""), {Type: 3, MEID: []byte("gnb_2")}, text(proto.TypeTable, "newrt|start\n")} {
		send(t, stranger, n.rmr, m)
	}
	eventually(t, "all is counted", func() bool { return n.Stats().Total.Lost() == 5 })
	s := n.Stats()
	if got := s.Total.Dropped; got[relay.NoEntry] != 3 || got[relay.UnknownMEID] != 2 || s.Tables != 1 {
		t.Errorf("dropped %v, %d tables", got, s.Tables)
	}
	balanced(t, s)

	// Each message counts once for its route, however many copies it has. The count survives a table that replaces the
	// entry, and is deleted with the entry.
	want := []relay.RouteStats{{MType: 1, SubID: -1, Messages: 2}, {MType: 1, SubID: 7, Messages: 1}, {MType: 2, SubID: -1, Messages: 3},
		{MType: 3, SubID: -1, Messages: 3}, {MType: 4, SubID: -1, Messages: 1}}
	if d := cmp.Diff(want, s.Routes); d != "" {
		t.Errorf("routes: %s", d)
	}
	n.load(t, "mse | 1 | -1 | "+toB, "mse | 2 | -1 | "+toA)
	send(t, stranger, n.rmr, text(1, "again"))
	if r := receive(t, b); string(r.Payload) != "again" {
		t.Errorf("got %q", r.Payload)
	}
	if d := cmp.Diff([]relay.RouteStats{{MType: 1, SubID: -1, Messages: 3}, {MType: 2, SubID: -1, Messages: 3}}, n.Stats().Routes); d != "" {
		t.Errorf("routes of the next table: %s", d)
	}
}

// A sender never gets its own messages, whatever name the route uses for it.
func TestSenderNeverGetsItsOwnMessage(t *testing.T) { memnet.Test(t, testSenderNeverGetsItsOwnMessage) }

func testSenderNeverGetsItsOwnMessage(t *testing.T) {
	other, to := app(t)
	n := start(t, relay.Config{})
	n.group.apply(fsm.RegisterApp{Name: "app1:4560", Control: []string{"app1:4561", "10.0.0.1:4561", "10.0.0.9:4561"}})
	n.group.apply(fsm.RegisterApp{Name: "app2:4560", Control: []string{"10.0.0.9:4561"}})
	n.load(t, "mse | 1 | -1 | app1:4560,10.0.0.1:4560,10.0.0.2:4560,"+to, "mse | 2 | -1 | 10.0.0.1:4560", "mse | 3 | -1 | %meid", "mme_ar | app1:4560 | gnb_1")
	nc := dial(t, n.rmr)
	const each = 8
	sources := [][2]string{{"app1:4560", "10.0.0.2:4560"}, {"app1:4561", "10.0.0.2:4560"}}
	for _, from := range sources {
		m := proto.Message{Type: 1, SubID: -1, Src: []byte(from[0]), SrcIP: []byte(from[1]), MEID: []byte("gnb_1")}
		for range each {
			write(t, nc, frame(t, m))
			receive(t, other)
		}
		m.Type = 2
		write(t, nc, frame(t, m))
		m.Type = 3
		write(t, nc, frame(t, m))
	}
	eventually(t, "the rest is dropped", func() bool { return n.Stats().Total.Dropped[relay.DeadEndpoint] == 4 })
	if got := n.Stats().Endpoints; len(got) != 1 || got[0].Name != to {
		t.Errorf("endpoints %+v", got)
	}
}

// As in the RMR library, a group with only the sender is ignored. The other groups get their copies, and no drop is
// counted.
func TestGroupWithOnlySenderIsIgnored(t *testing.T) { memnet.Test(t, testGroupWithOnlySenderIsIgnored) }

func testGroupWithOnlySenderIsIgnored(t *testing.T) {
	one, toOne := app(t)
	two, toTwo := app(t)
	n := start(t, relay.Config{})
	n.load(t, "mse | 10 | -1 | self:4560;"+toOne+";"+toTwo, "mse | 11 | -1 | "+toOne+";self:4560;topic:news", "mse | 12 | -1 | self:4560;self:4560")
	self := newClient("self:4560")
	for i := range uint64(3) {
		send(t, self, n.rmr, text(10, ""))
		receive(t, one)
		receive(t, two)
		send(t, self, n.rmr, text(11, ""))
		receive(t, one)
		eventually(t, "the topic gets it", func() bool { return n.topics.count("news") == int(i)+1 })
		if lost := n.Stats().Total.Lost(); lost != i {
			t.Errorf("%d messages lost, want %d", lost, i)
		}
		send(t, self, n.rmr, text(12, "")) // the route has no other destination
		eventually(t, "it is dropped", func() bool { return n.Stats().Total.Dropped[relay.DeadEndpoint] == i+1 })
	}
	balanced(t, n.Stats())
}

// A route to a node of the cluster would loop forever.
func TestClusterNodesAreSkippedInGroups(t *testing.T) {
	memnet.Test(t, testClusterNodesAreSkippedInGroups)
}

func testClusterNodesAreSkippedInGroups(t *testing.T) {
	a, to := app(t)
	n := start(t, relay.Config{})
	n.load(t, "mse | 1 | -1 | "+to+","+n.rmr+","+n.rmrTopics) // loaded before the node is a member
	n.group.apply(fsm.SetMember{Member: fsm.Member{ID: "n1", Addresses: map[string][]string{"rmr": {n.rmr}, "rmr-topics": {n.rmrTopics}}}})
	n.group.apply(fsm.SetRelay{On: true})
	n.current(t)
	for range 6 {
		if err := n.Send(new(text(1, ""))); err != nil {
			t.Fatal(err)
		}
		receive(t, a)
	}
}

// A message on the topics listener goes to one topic of each group, and to no endpoint.
func TestTopics(t *testing.T) { memnet.Test(t, testTopics) }

func testTopics(t *testing.T) {
	a, to := app(t)
	n := start(t, relay.Config{})
	n.load(t, "mse | 1 | -1 | "+to+";topic:news;topic:left,topic:right", "mse | 5 | -1 | topic:mixed,"+to, "mse | 2 | -1 | "+to, "mse | 3 | -1 | topic:news", "mse | 4 | -1 | %meid", "mme_ar | "+to+" | gnb_1")
	sender := newClient("sender:1")

	m := text(1, "hello")
	m.MEID = []byte("gnb_1")
	for range 4 {
		send(t, sender, n.rmrTopics, m)
	}
	for mtype := range int32(5) {
		if mtype != 1 && mtype != 3 { // types without an entry, or without a topic
			send(t, sender, n.rmrTopics, proto.Message{Type: mtype, SubID: -1, MEID: []byte("gnb_1")})
		}
	}
	eventually(t, "all are published", func() bool { return n.topics.count("news") == 4 && n.Stats().Total.Lost() == 3 })
	if l, r := n.topics.count("left"), n.topics.count("right"); l != 2 || r != 2 {
		t.Errorf("left, right = %d, %d, want 2, 2", l, r)
	}
	if got := n.topics.got["news"][0]; string(got.Payload) != "hello" || string(got.Src) != "sender:1" || string(got.MEID) != "gnb_1" || got.Type != 1 {
		t.Errorf("published %+v", got)
	}
	if s := n.Stats(); len(s.Endpoints) != 0 || s.Published != 8 {
		t.Errorf("unexpected stats: %+v", s)
	}

	// Messages on the main listener go to both topics and endpoints.
	for range 3 {
		send(t, sender, n.rmr, m)
	}
	for range 3 {
		receive(t, a)
	}
	eventually(t, "both kinds are served", func() bool {
		return n.topics.count("news") == 7 && n.topics.count("left") == 4 && n.topics.count("right") == 3
	})
	send(t, sender, n.rmrTopics, text(5, "")) // does not advance the main listener's round robin
	for range 2 {
		send(t, sender, n.rmr, text(5, ""))
	}
	receive(t, a)
	eventually(t, "topic and endpoint take turns", func() bool { return n.topics.count("mixed") == 2 })

	// Messages made from events go only to endpoints.
	for range 3 {
		if err := n.Send(&m); err != nil {
			t.Fatal(err)
		}
		if r := receive(t, a); string(r.Src) != n.rmr || string(r.SrcIP) != n.rmr || string(r.MEID) != "gnb_1" {
			t.Errorf("sent %+v", r.Message)
		}
	}
	for mtype, want := range map[int32]relay.Reason{3: relay.NoEntry, 9: relay.NoEntry, 4: relay.UnknownMEID} {
		var lost *relay.Undelivered
		if err := n.Send(new(text(mtype, ""))); !errors.As(err, &lost) || lost.Reason != want {
			t.Errorf("type %d: %v", mtype, err)
		}
	}
	var big *proto.SizeError
	if err := n.Send(new(proto.Message{Payload: make([]byte, 17<<20)})); !errors.As(err, &big) {
		t.Errorf("too large: %v", err)
	}
	if got := n.topics.count("news"); got != 7 {
		t.Errorf("published = %d, want 7", got)
	}
	balanced(t, n.Stats())
}

func TestReasonNamesAreDistinct(t *testing.T) {
	var names []string
	for _, r := range relay.Reasons() {
		names = append(names, r.String())
	}
	slices.Sort(names)
	if got := strings.Join(slices.Compact(names), " "); got != "dead_endpoint no_entry no_sender no_topic not_allowed queue_full stopped too_large unknown_meid" {
		t.Error(got)
	}
}

// An application that reuses a reply's buffer sends under the replier's name. Its messages must still be routed as its
// own.
func TestReusedReplyBufferIsRoutedByRealSender(t *testing.T) {
	for name, c := range map[string]struct {
		own, sources, route string
		calls, registered   bool
	}{
		"calls":                   {own: "a:1", sources: "ABAB", route: "1,a:1", calls: true},
		"first on its connection": {own: "a:1", sources: "BABA", route: "1", calls: true},
		"known by its address":    {own: "127.0.0.1:1", sources: "ABB", route: "1,127.0.0.1:1"},
		"known by registration":   {own: "a:1", sources: "BB", route: "1,a:1", registered: true},
	} {
		memnet.Run(t, name, func(t *testing.T) {
			b := rawAppAt(t, "127.0.0.2:0")
			n := start(t, relay.Config{})
			if c.registered {
				n.group.apply(fsm.RegisterApp{Name: c.own, Control: []string{"127.0.0.1:2"}})
				n.group.apply(fsm.RegisterApp{Name: b.name})
			}
			n.load(t, "mse|"+c.route+"|-1|"+b.name)
			nc := dial(t, n.rmr)
			for _, source := range c.sources {
				m := text(1, "")
				m.Src = []byte(map[rune]string{'A': c.own, 'B': b.name}[source])
				if c.calls {
					m.Flags = proto.FlagCall
				}
				write(t, nc, frame(t, m))
				b.next(t)
			}
		})
	}
}

// A dropped message is logged with its type, MEID and source, at most once in 10 s per reason or dead endpoint.
func TestLostMessagesAreLogged(t *testing.T) { memnet.Test(t, testLostMessagesAreLogged) }

func testLostMessagesAreLogged(t *testing.T) {
	log := &syncbuf.Buffer{}
	n := start(t, relay.Config{Backoff: time.Millisecond, Log: hclog.New(&hclog.LoggerOptions{Output: log})})
	dead := memnet.RefusingAddress(t)
	n.load(t, "mse | 4 | -1 | %meid", "mse | 5 | -1 | topic:gone", "mse | 6 | -1 | "+dead)
	nc := dialFrom(t, "127.0.0.2", n.rmr)
	for range 3 {
		m := text(3, "?")
		m.Src = []byte("app1:4560")
		write(t, nc, frame(t, m))
		m.Type, m.MEID = 4, []byte("gnb1")
		write(t, nc, frame(t, m))
		for m.Type = 5; m.Type <= 6; m.Type++ {
			write(t, nc, frame(t, m))
		}
	}
	eventually(t, "all are counted", func() bool {
		s := n.Stats().Total.Dropped
		return s[relay.NoEntry] == 3 && s[relay.UnknownMEID] == 3 && s[relay.NoTopic] == 3 && s[relay.DeadEndpoint] == 3
	})
	logged := log.String()
	for _, want := range []string{
		"message dropped, no route for its type: type=3 subid=-1 meid=\"\" source=app1:4560 peer=127.0.0.2:",
		"message dropped, its MEID has no owner: type=4 subid=-1 meid=gnb1 source=app1:4560 peer=127.0.0.2:",
		"message dropped, there is no such topic: type=5 subid=-1 meid=gnb1 source=app1:4560 topic=gone peer=127.0.0.2:",
		"message dropped, its endpoint can't be reached: type=6 subid=-1 meid=gnb1 source=app1:4560 endpoint=" + dead + " suppressed=0",
	} {
		if strings.Count(logged, want) != 1 {
			t.Errorf("log has %q %d times, want once:\n%s", want, strings.Count(logged, want), logged)
		}
	}
}
