package fsm_test

import (
	"fmt"
	"strings"
	"testing"

	"floe/fsm"
	"floe/routing"
	"floe/topics"
)

func TestSimulatePredictsABatchAndInverseUndoesIt(t *testing.T) {
	routes := func(table, meids string) fsm.Op {
		text := "newrt|start\n" + table + "\nnewrt|end|1\nmeid_map|start\n" + meids + "\nmeid_map|end|1\n"
		return fsm.ChangeRoutes{Blocks: fsm.RouteBlocks(routing.Parse(text, routing.Options{}).Update)}
	}
	policy := func(pattern string) fsm.Op {
		return fsm.SetPolicy{Policy: fsm.Policy{Pattern: pattern, Durable: true}}
	}
	describe := func(v *fsm.View) string { // without ids, which are new after an undo
		text := fmt.Sprint(v.Clusters, v.Policies, v.Grants.Policy(), string(v.Routes.Loaded.AppendText(nil)))
		for topic := range v.Graph.All() {
			text += fmt.Sprintln(topic.Name, len(topic.Subscriptions))
			for _, l := range topic.Links {
				text += fmt.Sprintln(v.Graph.TargetIdentity(l), l.Cost)
			}
		}
		return text
	}
	n := nodeAt(fsm.Version6)
	n.must(t, fsm.CreateTopic{Name: "A"}, fsm.CreateTopic{Name: "B"}, fsm.Link{From: "A", To: "A", Cost: 1},
		fsm.Link{From: "B", To: "A", Cost: 2}, fsm.SetCluster{Cluster: fsm.Peer{Name: "east", ID: "e"}}, policy("a"),
		routes("mse|1000|1|h:1", "mme_ar|h:1|m1"), fsm.ChangeAccess{Default: "deny"})
	batch := fsm.Batch{Ops: []fsm.Op{fsm.ChangeAccess{Default: "allow"}, fsm.DestroyTopic{Name: "B"}, fsm.CreateTopic{Name: "C"},
		fsm.Subscribe{Topic: "C"}, fsm.Link{From: "A", To: "A", Cost: 3, Replace: true},
		fsm.DropCluster{Name: "east"}, fsm.SetCluster{Cluster: fsm.Peer{Name: "west", ID: "w"}},
		fsm.Link{From: "A", Remote: &topics.Remote{Identity: topics.Identity{Name: "topic.X", Category: "west"}, Cluster: "w", Topic: 1}},
		fsm.DropPolicy{Pattern: "a"}, policy("b"), routes("mse|2000|2|h:2", "mme_ar|h:2|m1 m2")}}
	before := n.View()
	after, change, err := before.Simulate(batch)
	if err != nil {
		t.Fatal(err)
	}
	n.must(t, batch)
	wantEqual(t, "simulated state", describe(after), describe(n.View()))
	wantEqual(t, "indexes", [2]uint64{after.Index, after.Routes.Version}, [2]uint64{n.View().Index, n.View().Routes.Version})
	wantEqual(t, "change", [4]int{len(change.Topics), len(change.Links), change.NRoutes, change.NMEIDs}, [4]int{2, 3, 2, 2})
	_, _, err = after.Simulate(batch)
	wantRefusal(t, "a second time", err, topics.ErrNoTopic)
	n.must(t, before.Inverse(batch, after)...)
	wantEqual(t, "after the inverse", describe(n.View()), describe(before))
}

func TestInverseLoadAgreesWithASimulation(t *testing.T) {
	table := func(routes int, host string) fsm.ChangeRoutes {
		block := fsm.RouteBlock{Kind: routing.FullTable}
		for i := range int32(routes) {
			block.Records = append(block.Records, fsm.RouteRecord{Verb: routing.Route, MType: 1000 + i, SubID: -1, Groups: [][]string{{host + ":1"}}})
		}
		return fsm.ChangeRoutes{Blocks: []fsm.RouteBlock{block}}
	}
	n := nodeAt(fsm.ProgramVersion)
	n.must(t, table(10, "old"))

	for name, c := range map[string]struct {
		load fsm.ChangeRoutes
		cut  bool
	}{
		"few routes":   {table(5, "new"), false},
		"short routes": {table(1500, "new"), false},
		"long routes":  {table(1500, strings.Repeat("n", 400)), true},
	} {
		after, change, err := n.View().Simulate(c.load)
		if err != nil {
			t.Fatal(err)
		}
		got, err := n.View().InverseLoad(c.load)
		if err != nil {
			t.Fatal(err)
		}
		wantEqual(t, name+": cut", got.Cut, c.cut)
		wantEqual(t, name+": cut in the history", len(change.Routes) < change.NRoutes, c.cut)
		wantEqual(t, name+": blocks", got.Blocks, n.View().Inverse(fsm.Batch{Ops: []fsm.Op{c.load}}, after)[0].(fsm.ChangeRoutes).Blocks)
	}
}
