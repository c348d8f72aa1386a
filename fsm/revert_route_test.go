package fsm_test

import (
	"testing"

	"floe/fsm"
	"floe/routing"
)

func TestRevertDestroysTopicThatARouteNamedBeforeItsCreation(t *testing.T) {
	n := nodeAt(fsm.Version5)
	route := fsm.RouteRecord{Verb: routing.Route, MType: 1, SubID: -1, Groups: [][]string{{"topic:a"}}}
	n.must(t, fsm.ChangeRoutes{Blocks: []fsm.RouteBlock{{Kind: routing.FullTable, Records: []fsm.RouteRecord{route}}}})
	n.must(t, fsm.CreateTopic{Name: "a"})
	op, err := n.View().RevertTo(n.index - 1)
	if err != nil {
		t.Fatal(err)
	}
	if err := n.op(op).Err(); err != nil || n.View().Graph.Topic("a") != nil {
		t.Errorf("the topic still exists: %v", err)
	}
}
