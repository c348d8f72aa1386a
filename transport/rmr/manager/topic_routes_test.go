package manager

import (
	"strings"
	"testing"

	"floe/fsm"
)

func TestRouteToATopicIsAProblemOnlyIfAnAppsTableLacksIt(t *testing.T) {
	app := fsm.RegisterApp{Name: "s:1", Control: []string{"10.0.0.5:2"}, Node: "n1"}
	passive := fsm.ChangeListeners{Add: []string{"10.0.0.6:2"}}
	relayOn := fsm.SetRelay{On: true}
	relayNode := member("n2", map[string][]string{relayListener: {"10.0.0.2:4560"}})
	topicNode := member("n2", map[string][]string{topicListener: {"10.0.0.2:4563"}})

	for name, c := range map[string]struct {
		senders string
		ops     []fsm.Op
		want    bool
	}{
		"no listener":              {ops: []fsm.Op{app}, want: true},
		"no app":                   {},
		"listener on another node": {ops: []fsm.Op{app, topicNode}},
		"standby":                  {ops: []fsm.Op{app, fsm.SetStandby{On: true}}},
		"relayed":                  {ops: []fsm.Op{app, relayNode, relayOn}},
		"another type is relayed":  {ops: []fsm.Op{app, relayNode, fsm.SetRelay{On: true, MType: new(int32(101))}}, want: true},
		"relay without a listener": {ops: []fsm.Op{app, relayOn}, want: true},
		"for the app":              {senders: ",s:1", ops: []fsm.Op{app}, want: true},
		"for its address":          {senders: ",10.0.0.5:1", ops: []fsm.Op{app}, want: true},
		"for a passive app":        {senders: ",10.0.0.6:1", ops: []fsm.Op{passive}, want: true},
		"for another sender":       {senders: ",10.0.0.5:7", ops: []fsm.Op{app, passive}},
	} {
		g := newFakeCluster(t, 2)
		g.load(t, "mse|100"+c.senders+"|-1|a:1;topic:A", "mse|101|-1|a:1")
		g.must(t, c.ops...)

		got := strings.Join(Problems(g.View()), "\n")
		if strings.HasSuffix(got, "remove their routes: A") != c.want {
			t.Errorf("%s: problems = %q, want the topic: %v", name, got, c.want)
		}
	}
}

func TestTablesNameNodesOnlyForTheRelayOrATopic(t *testing.T) {
	app := fsm.RegisterApp{Name: "s:1", Node: "n1"}
	for name, c := range map[string]struct {
		route string
		ops   []fsm.Op
		want  bool
	}{
		"an endpoint":      {route: "a:1", ops: []fsm.Op{app}},
		"a topic":          {route: "a:1;topic:A", ops: []fsm.Op{app}, want: true},
		"the relay":        {route: "a:1", ops: []fsm.Op{app, fsm.SetRelay{On: true}}, want: true},
		"one relayed type": {route: "a:1", ops: []fsm.Op{app, fsm.SetRelay{On: true, MType: new(int32(100))}}, want: true},
		"no app":           {route: "topic:A"},
		"standby":          {route: "topic:A", ops: []fsm.Op{app, fsm.SetStandby{On: true}}},
	} {
		g := newFakeNode(t)
		g.load(t, "mse|100|-1|"+c.route)
		g.must(t, c.ops...)
		if got := TablesNameNodes(g.View()); got != c.want {
			t.Errorf("%s: got %v", name, got)
		}
	}
}
