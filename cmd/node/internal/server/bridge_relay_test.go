package server

import (
	"bytes"
	"context"
	"net"
	"slices"
	"sync"
	"testing"
	"time"

	"floe/fsm"
	"floe/routing"
	"floe/topics"
	"floe/transport/delivery"
	"floe/transport/ice/proto"
	"floe/transport/latest"
	"floe/transport/rmr"
	rmrproto "floe/transport/rmr/proto"
	"floe/transport/rmr/relay"
)

func listenLocal(t *testing.T) net.Listener {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	return l
}

// Through a real relay, an event reaches an application by the route table, and the application's message reaches a
// topic as an event.
func TestEventsAndMessagesThroughTheRelay(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	atApp, atTopics := listenLocal(t), listenLocal(t)
	app := rmr.New(rmr.Config{Listener: atApp})
	defer app.Close()
	seven := topics.ToMessages(topics.Messages{MType: 1007, SubID: 3})
	g := newCluster(t, fsm.CreateTopic{Name: "a"}, fsm.Link{From: "a", Remote: &seven},
		fsm.ChangeRoutes{Blocks: []fsm.RouteBlock{{Kind: routing.FullTable, Records: []fsm.RouteRecord{
			{Verb: routing.Route, MType: 1007, SubID: 3, Groups: [][]string{{"topic:a"}, {atApp.Addr().String()}}},
		}}}})
	b := &bridge{limit: 1 << 20}
	hub := delivery.New(delivery.Config{Cluster: g, Messages: b.sendAsMessage})
	r := relay.New(relay.Config{Cluster: g, Publish: b.arrive, Source: "floe:4560"})
	b.send, b.deliver = r.Send, hub.DeliverMessage
	events := make(chan string, 10)
	hub.Tap(channelTap{events: events})
	var served sync.WaitGroup
	served.Go(func() {
		if err := r.ServeTopics(atTopics); err != nil {
			t.Error(err)
		}
	})
	defer func() {
		_ = r.Shutdown(ctx) // nothing is queued
		served.Wait()
	}()

	payload := bytes.Repeat([]byte{0, 0xff, 'x'}, 1000)
	entries := map[string]string{"meid": "gnb1"}
	hub.Topic("a").Publish(iceEvent(t, "message", proto.Encoding11, proto.AppendString(nil, payload), entries), nil)
	if got := <-events; got != "a "+string(payload) {
		t.Errorf("the event itself is %.20q", got)
	}
	m, err := app.Receive(ctx)
	if err != nil {
		t.Fatal(err)
	}
	if m.Type != 1007 || m.SubID != 3 || string(m.MEID) != "gnb1" || string(m.Src) != "floe:4560" || !slices.Equal(m.Payload, payload) {
		t.Errorf("type %d, sub id %d, MEID %q, source %q, payload %.20q", m.Type, m.SubID, m.MEID, m.Src, m.Payload)
	}

	answer := rmrproto.Message{Type: 1007, SubID: 3, Payload: []byte("hello")}
	if err := app.Send(ctx, atTopics.Addr().String(), answer); err != nil {
		t.Fatal(err)
	}
	select {
	case got := <-events:
		if got != "a hello" {
			t.Errorf("the message came as %q", got)
		}
	case <-ctx.Done():
		t.Fatal("the message never came as an event")
	}
	hub.Drain(ctx)
	if s := hub.Stats().Total; s.Offered != 1 || s.Delivered != 1 {
		t.Errorf("link offered, delivered = %d, %d, want 1, 1: an event made from a message crosses no link", s.Offered, s.Delivered)
	}
}

// channelTap sends the topic and payload of each event to a channel.
type channelTap struct {
	noSink
	events chan<- string
}

func (channelTap) Wants(topics.ID) bool { return true }
func (l channelTap) Push(id topics.ID, ev *delivery.Event, linked bool) {
	tap := recordingTap{}
	tap.Push(id, ev, linked)
	l.events <- tap.got[0]
}

func (channelTap) ValuesChanged(latest.Topic) {}

func (channelTap) PutForGroups(topics.ID, string, *delivery.Event, *delivery.Burst) {}
