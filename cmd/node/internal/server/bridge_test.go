package server

import (
	"bytes"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"floe/fsm"
	"floe/scripts/floetest/fakecluster"
	"floe/topics"
	"floe/transport/delivery"
	"floe/transport/ice/proto"
	"floe/transport/latest"
	"floe/transport/native"
	rmr "floe/transport/rmr/proto"
	"floe/transport/rmr/relay"
)

// iceEvent returns an event as an Ice application would publish it.
func iceEvent(t *testing.T, operation string, encoding proto.Version, parameters []byte, entries map[string]string) *delivery.Event {
	t.Helper()
	encaps, start := proto.BeginEncapsulation(nil, encoding)
	encaps = proto.EndEncapsulation(append(encaps, parameters...), start)
	ev, err := delivery.NewEvent(proto.AppendTail(nil, operation, proto.ModeNormal, proto.NewContext(entries), encaps))
	if err != nil {
		t.Fatal(err)
	}
	return ev
}

func TestBridgeConvertsEventsToMessages(t *testing.T) {
	long := bytes.Repeat([]byte("x"), 300)
	for name, c := range map[string]struct {
		ev   *delivery.Event
		meid string
		want []byte
	}{
		"a payload":           {iceEvent(t, "message", proto.Encoding11, proto.AppendString(nil, "hello"), map[string]string{"meid": "gnb1", "cost": "4"}), "gnb1", []byte("hello")},
		"in the old encoding": {iceEvent(t, "message", proto.Encoding10, proto.AppendString(nil, "hello"), nil), "", []byte("hello")},
		"a long one":          {iceEvent(t, "message", proto.Encoding11, proto.AppendString(nil, long), nil), "", long},
		"an empty one":        {iceEvent(t, "message", proto.Encoding11, proto.AppendString(nil, ""), map[string]string{"meid": ""}), "", nil},
		"no parameters":       {iceEvent(t, "message", proto.Encoding11, nil, nil), "", nil},
		"two parameters":      {iceEvent(t, "message", proto.Encoding11, []byte{1, 'a', 7}, nil), "", []byte{1, 'a', 7}},
		"truncated":           {iceEvent(t, "message", proto.Encoding11, []byte{9, 'a'}, nil), "", []byte{9, 'a'}},
		"another operation":   {iceEvent(t, "tick", proto.Encoding11, []byte{1, 'a'}, map[string]string{"meid": strings.Repeat("m", 31)}), strings.Repeat("m", 31), []byte{1, 'a'}},
		"unknown encoding":    {iceEvent(t, "tick", proto.Version{Major: 9}, []byte{1, 'a'}, nil), "", []byte{1, 'a'}},
	} {
		var sent []rmr.Message
		b := &bridge{send: func(m *rmr.Message) error { sent = append(sent, m.Clone()); return nil }}
		if err := b.sendAsMessage(topics.Messages{MType: 12050, SubID: 3}, c.ev); err != nil || len(sent) != 1 {
			t.Errorf("%s: %v, %d messages", name, err, len(sent))
			continue
		}
		m := sent[0]
		if m.Type != 12050 || m.SubID != 3 || string(m.MEID) != c.meid || !bytes.Equal(m.Payload, c.want) {
			t.Errorf("%s: got type %d, id %d, MEID %q, payload %q; want MEID %q, payload %q", name, m.Type, m.SubID, m.MEID, m.Payload, c.meid, c.want)
		}
	}
}

func TestBridgeRejectsUnsendableEvents(t *testing.T) {
	to := topics.Messages{MType: 7, SubID: -1}
	plain := iceEvent(t, "message", proto.Encoding11, nil, nil)
	failing := func(err error) func(*rmr.Message) error { return func(*rmr.Message) error { return err } }
	for name, c := range map[string]struct {
		send   func(*rmr.Message) error
		ev     *delivery.Event
		reason delivery.Reason
		text   string
	}{
		"MEID of 32 bytes": {failing(nil), iceEvent(t, "x", proto.Encoding11, nil, map[string]string{"meid": strings.Repeat("m", 32)}), delivery.BadMEID, "MEID of 32 bytes: a message carries at most 31"},
		"zero in the MEID": {failing(nil), iceEvent(t, "x", proto.Encoding11, nil, map[string]string{"meid": "a\x00b"}), delivery.BadMEID, "zero byte"},
		"too large":        {failing(&rmr.SizeError{Size: 9, Limit: 8}), plain, delivery.TooLarge, ""},
		"no relay":         {nil, plain, delivery.Refused, "sends no messages"},
	} {
		err := (&bridge{send: c.send}).sendAsMessage(to, c.ev)
		var unsent *delivery.Unsent
		if !errors.As(err, &unsent) || unsent.Reason != c.reason || !strings.Contains(unsent.Text, c.text) {
			t.Errorf("%s: got %v", name, err)
		}
	}
	unroutable := errors.New("no destination")
	if err := (&bridge{send: failing(unroutable)}).sendAsMessage(to, plain); !errors.Is(err, unroutable) {
		t.Errorf("got %v, want %v", err, unroutable)
	}
}

// A message's payload survives conversion to an event and back, for Ice and native subscribers alike.
func TestPayloadSurvivesRoundTrip(t *testing.T) {
	for _, payload := range [][]byte{nil, {0}, []byte("hello"), bytes.Repeat([]byte{0xff, 0}, 4000)} {
		ev := eventOf(&rmr.Message{Type: 20, SubID: rmr.NoSubID, MEID: []byte("gnb1"), Src: []byte("app:4560"), Payload: payload})
		parts, err := proto.ParseTail(ev.Tail)
		if err != nil {
			t.Fatal(err)
		}
		got := map[string]string{}
		for k, v := range parts.Context.All() {
			got[string(k)] = string(v)
		}
		want := map[string]string{"mtype": "20", "subid": "-1", "meid": "gnb1", "source": "app:4560"}
		if diff := cmp.Diff(got, want); diff != "" || string(parts.Operation) != "message" || ev.Cost != 0 {
			t.Errorf("operation %s, cost %d, context (-got +want):\n%s", parts.Operation, ev.Cost, diff)
		}
		if data, ok := native.Data(parts.Encaps); !ok || !bytes.Equal(data, payload) {
			t.Errorf("native: %.20q, %v; want %.20q", data, ok, payload)
		}
		if back := messagePayload(&parts); !bytes.Equal(back, payload) {
			t.Errorf("back: %.20q; want %.20q", back, payload)
		}
	}
	parts := eventOf(&rmr.Message{MEID: []byte("g\xff"), Src: []byte("\xc3:1")}).Parts()
	if meid, _ := parts.Context.Lookup("meid"); string(meid) != "g\uFFFD" {
		t.Errorf("MEID = %q, want valid UTF-8", meid)
	}
}

// newCluster returns a fake cluster that has applied ops.
func newCluster(t *testing.T, ops ...fsm.Op) *fakecluster.Cluster {
	t.Helper()
	c := fakecluster.New(fsm.New(fsm.Config{}))
	ops = append([]fsm.Op{fsm.Init{ClusterID: "c", Instance: "IceStorm", Version: fsm.ProgramVersion}}, ops...)
	for _, op := range ops {
		if _, err := c.Commit(op); err != nil {
			t.Fatal(err)
		}
	}
	return c
}

// noSink gives a tap the methods of a sink without subscribers.
type noSink struct{}

func (noSink) Put([]string, topics.ID, string, *delivery.Event, *delivery.Burst, bool) {}
func (noSink) PutAll(topics.ID, string, []proto.Event, *delivery.Burst)                {}

// recordingTap records the topic and payload of each event.
type recordingTap struct {
	noSink
	got []string
}

func (l *recordingTap) Wants(topics.ID) bool { return true }
func (l *recordingTap) Push(id topics.ID, ev *delivery.Event, _ bool) {
	parts := ev.Parts()
	l.got = append(l.got, string(rune('a'+id-1))+" "+string(messagePayload(&parts)))
}

func TestBridgeKeepsEventsThatTheRelayCannotTakeNow(t *testing.T) {
	send := func(err error) error {
		b := &bridge{send: func(*rmr.Message) error { return err }}
		return b.sendAsMessage(topics.Messages{MType: 7, SubID: -1}, iceEvent(t, "message", proto.Encoding11, nil, nil))
	}

	freed := make(chan struct{})
	if full, ok := errors.AsType[*delivery.NoRoom](send(&relay.NoRoom{Freed: freed})); !ok || full.Freed != freed {
		t.Errorf("without room: got %v, want the relay's signal", full)
	}
	if err := send(relay.ErrStopped); !errors.Is(err, delivery.ErrMessagesStopped) {
		t.Errorf("after the relay's stop: got %v", err)
	}
}

// An event becomes a message subject to the cost and one-hop rules. An event made from a message crosses no link.
func TestBridgeBetweenHubAndMessages(t *testing.T) {
	seven := topics.ToMessages(topics.Messages{MType: 7, SubID: -1})
	g := newCluster(t, fsm.CreateTopic{Name: "a"}, fsm.CreateTopic{Name: "b"}, fsm.Link{From: "a", To: "b"},
		fsm.Link{From: "a", Remote: &seven, Cost: 2}, fsm.Link{From: "b", Remote: &seven})
	var sent []string
	b := &bridge{limit: 100, send: func(m *rmr.Message) error { sent = append(sent, string(m.Payload)); return nil }}
	hub := delivery.New(delivery.Config{Cluster: g, Messages: b.sendAsMessage})
	b.deliver = hub.DeliverMessage
	tap := &recordingTap{}
	hub.Tap(tap)
	publish := func(payload, cost string) {
		hub.Topic("a").Publish(iceEvent(t, "message", proto.Encoding11, proto.AppendString(nil, payload), map[string]string{"cost": cost}), nil)
	}
	publish("cheap", "2")
	publish("expensive", "3")
	m := rmr.Message{Type: 7, SubID: rmr.NoSubID, Payload: []byte("message")}
	if _, ok := b.arrive("a", &m); !ok {
		t.Error("arrive() failed for an existing topic")
	}
	copy(m.Payload, "changed")
	if reason, ok := b.arrive("nothing", &m); ok || reason != relay.NoTopic {
		t.Errorf("without a topic: %s, %t", reason, ok)
	}
	m.Payload = make([]byte, 101)
	if reason, ok := b.arrive("a", &m); ok || reason != relay.TooLarge {
		t.Errorf("a large one: %s, %t", reason, ok)
	}
	hub.Drain(t.Context())
	if want := []string{"cheap"}; !slices.Equal(sent, want) {
		t.Errorf("sent %q, want %q", sent, want)
	}
	if want := []string{"a cheap", "b cheap", "a expensive", "b expensive", "a message"}; !slices.Equal(tap.got, want) {
		t.Errorf("got %q, want %q", tap.got, want)
	}
}

func BenchmarkMessageToEvent(b *testing.B) {
	br := &bridge{limit: 1 << 20, deliver: func(string, *delivery.Event) error { return nil }}
	m := &rmr.Message{Type: 20, SubID: rmr.NoSubID, MEID: []byte("gnb1"), Src: []byte("app:4560"), Payload: make([]byte, 256)}
	b.ReportAllocs()
	for b.Loop() {
		br.arrive("a", m)
	}
}

func BenchmarkEventToMessage(b *testing.B) {
	br := &bridge{send: func(*rmr.Message) error { return nil }}
	ev := eventOf(&rmr.Message{Payload: make([]byte, 256)})
	b.ReportAllocs()
	for b.Loop() {
		if err := br.sendAsMessage(topics.Messages{MType: 7, SubID: -1}, ev); err != nil {
			b.Fatal(err)
		}
	}
}

func (*recordingTap) ValuesChanged(latest.Topic) {}

func (*recordingTap) PutForGroups(topics.ID, string, *delivery.Event, *delivery.Burst) {}
