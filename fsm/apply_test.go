package fsm_test

import (
	"errors"
	"testing"

	"github.com/hashicorp/raft"

	"floe/fsm"
	"floe/routing"
	"floe/routing/derive"
	"floe/topics"
)

func TestReapRemovesLinkOnlyWithMatchingSerial(t *testing.T) {
	n, remote := newNode(), topics.Identity{Name: "topic.b", Category: "Other"}
	topic := n.op(fsm.CreateTopic{Name: "a"}).Topic
	link := fsm.Link{From: "a", Remote: &topics.Remote{Identity: remote, Proxy: []byte{1}}}
	old := n.op(link).Serial
	n.op(fsm.Unlink{From: "a", Target: remote})
	current, local := n.op(link).Serial, n.op(fsm.Link{From: "a", To: "a"}).Serial
	for _, c := range []struct {
		name    string
		verdict fsm.Verdict
		removed int
	}{
		{"earlier incarnation", fsm.Verdict{Topic: topic, Identity: remote, Serial: old}, 0},
		{"other identity", fsm.Verdict{Topic: topic, Identity: topics.Identity{Name: "x"}, Serial: current}, 0},
		{"missing topic", fsm.Verdict{Topic: 99, Identity: remote, Serial: current}, 0},
		{"local link", fsm.Verdict{Topic: topic, Identity: topics.Identity{Name: "topic.a", Category: "IceStorm"}, Serial: local}, 0},
		{"current incarnation", fsm.Verdict{Topic: topic, Identity: remote, Serial: current}, 1},
	} {
		r := n.op(fsm.Reap{Verdicts: []fsm.Verdict{c.verdict}})
		if left := len(n.View().Graph.Topic("a").Links); r.Count != c.removed || left != 2-c.removed {
			t.Fatalf("%s: removed %d, %d links left", c.name, r.Count, left)
		}
	}
}

// must applies ops and fails the test if one is refused.
func (n *node) must(t *testing.T, ops ...fsm.Op) {
	t.Helper()
	for _, op := range ops {
		if err := n.op(op).Err(); err != nil {
			t.Fatalf("%T: %v", op, err)
		}
	}
}

// voters sets the Raft configuration to these voters.
func (n *node) voters(ids ...raft.ServerID) {
	var c raft.Configuration
	for _, id := range ids {
		c.Servers = append(c.Servers, raft.Server{ID: id, Suffrage: raft.Voter})
	}
	n.index++
	n.StoreConfiguration(n.index, c)
}

// A replica that applied a newer rule would diverge from one with an older binary.
func TestVersion2SkipsRouteChecksAndHistory(t *testing.T) {
	n := nodeAt(2)
	n.must(t, fsm.CreateTopic{Name: "a"},
		fsm.SetMember{Member: fsm.Member{ID: "n1", Addresses: map[string][]string{"rmr": {"n1:4560"}}}},
		fsm.ChangeRoutes{Blocks: []fsm.RouteBlock{{Kind: routing.FullTable, Records: []fsm.RouteRecord{
			{Verb: routing.Route, MType: 1000, SubID: -1, Groups: [][]string{{"n1:4560"}, {"topic:a"}}}}}}},
		fsm.DestroyTopic{Name: "a"})
	n.voters("n1")
	if n.View().History.Len() != 0 {
		t.Error("a configuration change started the history")
	}
}

func TestDropClusterIgnoresLinksToOtherClusters(t *testing.T) {
	newNode().must(t, fsm.CreateTopic{Name: "a"}, fsm.SetCluster{Cluster: fsm.Peer{Name: "east", ID: "e"}},
		fsm.Link{From: "a", Remote: &topics.Remote{Identity: topics.Identity{Name: "topic.b"}, Cluster: "w", Topic: 1}},
		fsm.DropCluster{Name: "east"})
}

func TestExpectedVotersClearOnceReached(t *testing.T) {
	for expected, want := range map[int][2]int{1: {0, 0}, 2: {2, 0}, 3: {3, 3}} {
		n := emptyNode()
		n.voters("n1")
		n.must(t, fsm.Init{ClusterID: "c", Version: fsm.Version4, ExpectedVoters: expected})
		alone := n.View().ExpectedVoters
		n.voters("n1", "n2")
		if got := [2]int{alone, n.View().ExpectedVoters}; got != want {
			t.Errorf("expecting %d: %v with one and two voters, want %v", expected, got, want)
		}
	}
}

func TestRepeatedBookkeepingChangesNothing(t *testing.T) {
	n := nodeAt(fsm.ProgramVersion)
	serial := n.op(fsm.RegisterApp{Name: "app:4560", Node: "n1"}).Serial
	for _, op := range []fsm.Op{
		fsm.SetServing{Out: []string{"n1"}, Assign: []fsm.Assignment{{Name: "app:4560", Serial: serial, Node: "n2"}}},
		fsm.SetMember{Member: fsm.Member{ID: "n1"}},
	} {
		n.must(t, op)
		before := n.View()
		n.must(t, op)
		if v := n.View(); v.Digest() != before.Digest() || v.TableVersion() != before.TableVersion() || v.History.Len() != before.History.Len() {
			t.Errorf("%T changed the state again", op)
		}
	}
}

func TestHistoryRecordsReplacements(t *testing.T) {
	n := nodeAt(fsm.ProgramVersion)
	n.must(t, fsm.SetMember{Member: fsm.Member{ID: "n1"}}, fsm.CreateTopic{Name: "a"})
	from := n.index
	n.must(t, fsm.SetMember{Member: fsm.Member{ID: "n1", Incarnation: 1}},
		fsm.Batch{Ops: []fsm.Op{fsm.DestroyTopic{Name: "a"}, fsm.CreateTopic{Name: "a"}}})
	if changes, _ := n.View().History.After(from); len(changes) != 2 || len(changes[1].Topics) != 2 {
		t.Errorf("got %d changes, want the member, then the old and the new topic", len(changes))
	}
}

func TestPartsOfTwoRestoresDoNotMix(t *testing.T) {
	n := nodeAt(fsm.ProgramVersion)
	n.must(t, fsm.StageRestore{Restore: 1}, fsm.StageRestore{Restore: 2})
	if err := n.op(fsm.StageRestore{Restore: 1, Part: 1}).Err(); !errors.Is(err, fsm.ErrNoLoad) {
		t.Errorf("unexpected error = %v", err)
	}
}

func TestRevertLeavesDerivedRoutesAlone(t *testing.T) {
	n := nodeAt(fsm.ProgramVersion)
	n.must(t, fsm.ChangeRoutes{Blocks: blocks("newrt|start\nmse|1000|-1|a:1\nnewrt|end|1\nmeid_map|start\nmme_ar|a:1|g1\nmeid_map|end|1\n")})
	loaded := n.index
	n.must(t, facts(derive.Change{Kind: derive.PutE2T, E2T: "e2t:38000", RANs: []string{"g1"}},
		derive.Change{Kind: derive.AddRoute, Route: &derive.Route{MType: 1000, SubID: -1, Groups: [][]string{{"b:1"}}}}))
	if batch, err := n.View().RevertTo(loaded); err != nil || len(batch.Ops) != 0 {
		t.Errorf("got %+v, %v", batch, err)
	}
}

func TestRetryOfALostRequestIsApplied(t *testing.T) {
	n := newNode()
	r := n.do(fsm.Command{Request: fsm.RequestID{1}, Base: n.index, Repeat: true, Op: fsm.CreateTopic{Name: "a"}})
	if r.Err() != nil || n.View().Graph.Topic("a") == nil {
		t.Errorf("not applied: %v", r.Err())
	}
}
