package fsm_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"floe/fsm"
	"floe/topics"
)

// effects lists a change's details: + for an addition, - for a removal and ~ for a modification.
func effects(c *fsm.Change) string {
	if c == nil {
		return "none"
	}
	var all []string
	note := func(was, is bool, what string) {
		all = append(all, map[[2]bool]string{{false, true}: "+", {true, false}: "-", {true, true}: "~"}[[2]bool{was, is}]+what)
	}
	for _, t := range c.Topics {
		note(!t.Made, t.Made, t.Name)
	}
	for _, l := range c.Links {
		note(l.Was != nil, l.Is != nil, l.From+">"+l.To)
	}
	for _, s := range c.Subscriptions {
		note(!s.Made, s.Made, s.Topic+":"+s.Identity.Name)
	}
	for _, r := range c.Routes {
		note(r.Was != nil, r.Is != nil, fmt.Sprint(r.MType))
	}
	for _, m := range c.MEIDs {
		note(m.Was != "", m.Is != "", m.MEID)
	}
	return strings.Join(all, " ")
}

func meidChange(record string) fsm.ChangeRoutes {
	return fsm.ChangeRoutes{Blocks: blocks("meid_map|start\n" + record + "\nmeid_map|end|1\n")}
}

func TestChangeListsItsNetEffectAndCanBeReverted(t *testing.T) {
	table := func(records string) fsm.Op {
		return fsm.ChangeRoutes{Blocks: blocks("newrt|start\n" + records + "\nnewrt|end\n")}
	}
	subscribe := func(topic, name string) fsm.Op {
		return fsm.Subscribe{Topic: topic, Subscription: topics.Subscription{Identity: topics.Identity{Name: name}}}
	}
	relink := func(r topics.Remote) fsm.Op { return fsm.Link{From: "a", Remote: &r, Replace: true} }
	b := topics.Identity{Name: "topic.b", Category: "IceStorm"}
	for name, test := range map[string]struct {
		op           fsm.Op
		want, topics string
	}{
		"create": {fsm.CreateTopic{Name: "d"}, "+d", "d"},
		"create and use": {batchOf(fsm.CreateTopic{Name: "d"}, fsm.Link{From: "b", To: "d"}, fsm.Link{From: "d", To: "a"}, subscribe("d", "s")),
			"+d +b>d +d>a +d:s", "a b d"},
		"destroy":           {fsm.DestroyTopic{Name: "a"}, "-a -a>b -a> -a:s1 -a:s2", "a b"},
		"first link":        {fsm.Unlink{From: "a", Target: b}, "-a>b", "a b"},
		"first subscriber":  {fsm.Unsubscribe{Topic: "a", Identity: topics.Identity{Name: "s1"}}, "-a:s1", "a"},
		"new remote link":   {relink(topics.Remote{Identity: topics.Identity{Name: "new"}}), "+a>", "a"},
		"link to a cluster": {fsm.Unlink{From: "c"}, "-c>", "c"},
		"same target":       {relink(topics.Remote{}), "none", ""},
		"other proxy":       {relink(topics.Remote{Proxy: []byte{1}}), "~a>", "a"},
		"other cluster":     {relink(topics.Remote{Cluster: "e"}), "~a>", "a"},
		"other topic id":    {relink(topics.Remote{Topic: 1}), "~a>", "a"},
		"routes":            {batchOf(table("mse|9|-1|a:1\nmse|8|-1|a:1"), table("mse|9|-1|a:1\nmse|7|-1|a:1")), "+7 +9", ""},
		"MEIDs":             {batchOf(meidChange("mme_ar|e:1|g3 g2"), meidChange("mme_del|g2"), meidChange("mme_ar|e:1|g1")), "+g1 +g3", ""},
	} {
		t.Run(name, func(t *testing.T) {
			n := nodeAt(fsm.Version5)
			n.mustAll(t, fsm.CreateTopic{Name: "a"}, fsm.CreateTopic{Name: "b"}, fsm.CreateTopic{Name: "c"},
				fsm.Link{From: "a", To: "b"}, relink(topics.Remote{}), subscribe("a", "s1"), subscribe("a", "s2"),
				fsm.SetCluster{Cluster: fsm.Peer{Name: "east", ID: "e"}}, fsm.Link{From: "c", Remote: &topics.Remote{Cluster: "e"}})
			before := n.View()
			n.mustAll(t, test.op)
			c := n.last()
			if c.Index != n.index {
				wantEqual(t, "effects", "none", test.want)
				return
			}
			wantEqual(t, "effects", effects(c), test.want)
			wantEqual(t, "topics", strings.Join(c.TopicNames(), " "), test.topics)
			for _, topic := range []string{"", "a", "b", "c", "d"} {
				wantEqual(t, "touches "+topic, c.Touches(topic), slices.Contains(c.TopicNames(), topic))
			}
			n.revert(t, n.index)
			n.revert(t, before.Index)
			wantEqual(t, "content after a revert", content(n.View()), content(before))
		})
	}
}

func TestRevertBringsBackTheSubscribersOfTheEarliestTopic(t *testing.T) {
	n, create, destroy := nodeAt(fsm.Version5), fsm.CreateTopic{Name: "a"}, fsm.DestroyTopic{Name: "a"}
	index := n.mustAll(t, create, subscribeAs("cert:first", "a")).Index
	n.mustAll(t, destroy, create, subscribeAs("cert:second", "a"), destroy)
	n.revert(t, index)
	wantEqual(t, "owners", owners(n.View(), "a"), []string{"cert:first"})
}

func TestChangeIsDescribedByItsOp(t *testing.T) {
	n, spend := nodeAt(fsm.Version5), fsm.SpendToken{Hash: fsm.HashToken("j")}
	join, five := fsm.SetToken{Token: token("j", "", "j", 9)}, []string{"a:1", "b:1", "c:1", "d:1", "e:1"}
	for _, test := range []struct {
		change *fsm.Change
		want   string
	}{
		{fsm.ChangeOf(batchOf(fsm.Revert{To: 7})), "revert: back to index 7"},
		{fsm.ChangeOf(fsm.ChangeListeners{Add: five}), "add e:1"},
		{fsm.ChangeOf(fsm.ChangeListeners{Add: five, Remove: five[:1]}), "add e:1, and 1 more"},
		{&fsm.Change{Kind: fsm.KindChangeRoutes, Index: 1}, "routes: an empty table"},
		{&fsm.Change{Kind: fsm.KindCommitRoutes, Index: 1}, "routes: an empty table"},
		{&fsm.Change{Kind: fsm.KindCommitRoutes, Index: 1, NMEIDs: 1}, "routes: "},
		{&fsm.Change{Kind: fsm.KindCreateTopic, Index: 1}, "create: "},
	} {
		if op, text := test.change.Describe(); !strings.HasSuffix(op+": "+text, test.want) {
			t.Errorf("Describe = %q, %q, want the ending %q", op, text, test.want)
		}
	}
	n.mustAll(t, join, batchOf(spend, fsm.SetMember{Member: fsm.Member{ID: "n2"}}))
	wantEqual(t, "subject of a join by token", n.last().Name, "n2")
	n.mustAll(t, batchOf(fsm.CreateTopic{Name: "a"}, fsm.CreateTopic{Name: "b"}))
	wantEqual(t, "effects of another batch of two", effects(n.last()), "+a +b")
	n.mustAll(t, join, batchOf(spend))
	n.voters()
	wantEqual(t, "last change after two without an effect", n.last().Kind, fsm.KindSetToken)
}
