package ice

import (
	"slices"
	"strconv"
	"testing"

	"floe/fsm"
	"floe/scripts/floetest/memnet"
	"floe/topics"
	"floe/transport/delivery"
	"floe/transport/ice/proto"
	"floe/transport/latest"
)

// recordingSink records the operation and parameters of each of its events.
type recordingSink struct {
	tapped bool
	events []string
	calls  int
}

func (s *recordingSink) Wants(topics.ID) bool                { return s.tapped }
func (*recordingSink) Push(topics.ID, *delivery.Event, bool) {}

func (s *recordingSink) Put(_ []string, id topics.ID, name string, ev *delivery.Event, b *delivery.Burst, _ bool) {
	s.PutAll(id, name, []proto.Event{ev.Parts()}, b)
}

func (s *recordingSink) PutAll(_ topics.ID, _ string, events []proto.Event, _ *delivery.Burst) {
	s.calls++
	for _, e := range events {
		s.events = append(s.events, string(e.Operation)+string(e.Encaps))
	}
}

func TestForwardedEventsAreBundledOnlyIfNothingButTheSinkWantsThem(t *testing.T) {
	const n = 600
	var events []proto.Event
	var want []string
	for i := range n {
		e := proto.Event{Operation: []byte(strconv.Itoa(i))}
		parameters := noParameters
		if i%2 == 0 {
			parameters = []byte{7, 0, 0, 0, 1, 1, byte(i)}
			e.Encaps = parameters
		}
		events = append(events, e)
		want = append(want, string(e.Operation)+string(parameters))
	}
	for name, tt := range map[string]struct {
		change         fsm.Op
		traced, tapped bool
		calls          int
	}{
		"only the sink":  {calls: 3},
		"a further link": {change: fsm.Link{From: "a", To: "b"}, calls: 3},
		"a trace":        {traced: true, calls: n},
		"a tap":          {tapped: true, calls: n},
		"a subscriber":   {change: fsm.Subscribe{Topic: "a", Subscription: topics.Subscription{Identity: topics.Identity{Name: "s"}}}, calls: n},
		"durable":        {change: fsm.SetPolicy{Policy: fsm.Policy{Pattern: "a", Durable: true}}, calls: n},
	} {
		memnet.Run(t, name, func(t *testing.T) {
			g := newGroup(t, "IceStorm", makeTopics("a", "b")...)
			if tt.change != nil {
				g.must(t, tt.change)
			}
			budget := delivery.NewBudget(delivery.BudgetConfig{})
			defer budget.Close()
			hub := delivery.New(delivery.Config{Cluster: g, Opener: stalledSenders{}, Budget: budget})
			sink := &recordingSink{tapped: tt.tapped}
			hub.Tap(sink)
			if tt.traced {
				defer hub.Topic("a").Trace(2 * n).End()
			}
			c := startService(t, g, func(c *Config) { c.Hub = FromHub(hub) }).dial(t)

			c.send(proto.AppendForward(nil, 1, proto.AppendTarget(nil, obj("IceStorm", "a.link"), ""), nil, events))
			if _, err := c.message(); err != nil {
				t.Fatal(err)
			}
			if !slices.Equal(sink.events, want) || sink.calls != tt.calls {
				t.Errorf("the sink got %d events in %d calls, want all in order in %d", len(sink.events), sink.calls, tt.calls)
			}
			if got := hub.Stats().Incoming; got != n {
				t.Errorf("counted %d events", got)
			}
		})
	}
}

func (*recordingSink) ValuesChanged(latest.Topic) {}

func (*recordingSink) PutForGroups(topics.ID, string, *delivery.Event, *delivery.Burst) {}
