package fsm_test

import (
	"fmt"
	"strings"
	"testing"

	"floe/fsm"
	"floe/topics"
)

func TestRouteRecordTextIsTheLineThatMadeIt(t *testing.T) {
	for _, line := range []string{"mse|7|3|a:1,b:1;c:1", "mse|7,s:1|-1|%meid", "del|7|3"} {
		wantEqual(t, "text", blocks("updatert|start\n" + line + "\nupdatert|end\n")[0].Records[0].Text(), line)
	}
}

func TestRefusalOfARouteNamesIt(t *testing.T) {
	n := nodeAt(3)
	n.must(t, fsm.SetMember{Member: fsm.Member{ID: "n1", Addresses: map[string][]string{"rmr": {"own:1"}}}})
	for _, group := range [][]string{{"own:1"}, {"topic:a", "x:1"}} {
		change := fsm.ChangeRoutes{Blocks: blocks("updatert|start\nmse|7001|345|x:1\nupdatert|end\n")}
		change.Blocks[0].Records[0].Groups = [][]string{group, {"topic:b"}}
		if text := fmt.Sprint(n.op(change).Err()); !strings.Contains(text, "7001") || !strings.Contains(text, "345") {
			t.Errorf("a route to %v: %s, want its type and subscription id", group, text)
		}
	}
}

func TestHistoryToleratesTopicsThatExistOnlyWithinAChange(t *testing.T) {
	n := nodeAt(3)
	subscribe := fsm.Subscribe{Topic: "a", Subscription: topics.Subscription{Identity: topics.Identity{Name: "s"}, Proxy: []byte{1}}}
	n.must(t, batchOf(fsm.CreateTopic{Name: "x"}, fsm.DestroyTopic{Name: "x"}, fsm.CreateTopic{Name: "a"}, subscribe))
	wantEqual(t, "topics in the history", len(n.last().Topics), 1)
	a := n.View().Graph.Topic("a")
	n.must(t, fsm.Reap{Verdicts: []fsm.Verdict{{Topic: 1, Serial: 9}, {Topic: a.ID, Identity: a.Subscriptions[0].Identity, Serial: a.Subscriptions[0].Serial}}})
	wantEqual(t, "kind", n.last().Kind, fsm.KindReap)
}

func TestRefusalsAreDisplayedPlainlyAndKeepTheirStoredKind(t *testing.T) {
	for stored, display := range map[topics.Kind]string{
		"routes can't hold this": "invalid routes", "the load is not whole": "the route load is incomplete",
		"not a token": "cannot add the token", "can't be brought back": "cannot revert", "no such topic": "no such topic",
	} {
		r := &fsm.Refusal{Kind: stored, Name: "x", Detail: "why"}
		if wantRefusal(t, display, r, stored); !strings.Contains(r.Error(), display) {
			t.Errorf("%q is displayed as %q", stored, r)
		}
	}
}
