package fsm_test

import (
	"fmt"
	"testing"

	"floe/fsm"
	"floe/topics"
	"floe/topics/access"
)

func permissionsOf(t *testing.T, g access.Grant) *access.Permissions {
	g.Who = "cert:c"
	table, err := access.NewTable([]access.Grant{g})
	if err != nil {
		t.Fatal(err)
	}
	return table.Of(g.Who)
}

func TestClientSeesOnlyTheTopicsAndLinksOfItsGrant(t *testing.T) {
	n, all := nodeAt(fsm.Version5), []string{">"}
	remote := func(from, cluster, topic string) fsm.Op {
		return fsm.Link{From: from, Remote: &topics.Remote{Identity: topics.Identity{Name: "topic." + topic}, Cluster: cluster}}
	}
	n.mustAll(t, fsm.SetCluster{Cluster: fsm.Peer{Name: "east", ID: "e"}}, fsm.CreateTopic{Name: "a"}, fsm.CreateTopic{Name: "b.b"},
		fsm.Link{From: "a", To: "a"}, fsm.Link{From: "a", To: "b.b"}, fsm.Link{From: "b.b", To: "a"},
		remote("a", "e", "x"), remote("a", "e", "y.y"), remote("a", "", "external"), remote("b.b", "e", "x"),
		subscribeAs("cert:s", "a"), subscribeAs("cert:s", "b.b"), mayOnlySubscribe("cert:s"),
		routeTo("h:1"), fsm.SetToken{Token: token("t", fsm.RoleRead, "t", 0)})
	v, a := n.View(), n.View().Graph.Topic("a")

	part := v.VisibleTo(permissionsOf(t, access.Grant{Subscribe: []string{"*"}})) // names without a dot
	wantEqual(t, "topics", part.Graph.Len(), 1)
	wantEqual(t, "links", part.Graph.Topic("a").Links, []topics.Link{a.Links[0], a.Links[2]})
	wantEqual(t, "partial, without tokens and routes", part.Partial() && part.Tokens == nil && part.Routes.Version == 0, true)
	var history []string
	changes, _ := part.History.After(0)
	for _, c := range changes {
		op, text := c.Describe()
		history = append(history, op+text+" "+effects(c))
	}
	wantEqual(t, "history", history, []string{"create +a", "link +a>a", "link +a>", "subscribe +a:of cert:s", "unsubscribe -a:of cert:s"})

	for _, g := range []access.Grant{{Publish: all}, {Subscribe: all}, {Manage: all}} {
		wantEqual(t, fmt.Sprintf("links for %+v", g), v.VisibleLinks(permissionsOf(t, g), a), a.Links)
	}
	wantEqual(t, "without a grant, nothing is hidden", v.VisibleTo(nil) == v && v.VisibleChange(nil, n.last()) == n.last(), true)
}

func TestTruncatedChangeIsVisibleUnlessItIsOnlyAboutRoutes(t *testing.T) {
	for c, want := range map[*fsm.Change]bool{
		{Cut: true, Kind: fsm.KindDestroyTopic}:              true,
		{Cut: true, Kind: fsm.KindBatch, NRoutes: 1}:         true,
		{Cut: true, Kind: fsm.KindChangeRoutes, NRoutes: 1}:  false,
		{Cut: true, Kind: fsm.KindChangeRoutes, NMEIDs: 1}:   false,
		{Cut: true, Kind: fsm.KindCommitRestore, NRoutes: 1}: true,
	} {
		wantEqual(t, fmt.Sprintf("%+v is visible", c), new(fsm.View).VisibleChange(permissionsOf(t, access.Grant{}), c) != nil, want)
	}
}

func TestPastLinkToADestroyedTopicIsVisibleByThatTopicsName(t *testing.T) {
	for target, want := range map[string]bool{"a.y": true, "secret.y": false} {
		n := nodeAt(fsm.Version5)
		n.mustAll(t, fsm.CreateTopic{Name: "a.x"}, fsm.CreateTopic{Name: target}, fsm.Link{From: "a.x", To: target})
		linked := n.last()
		n.mustAll(t, fsm.DestroyTopic{Name: target})
		p := permissionsOf(t, access.Grant{Subscribe: []string{"a.*"}})
		wantEqual(t, "the link to "+target+" is visible", n.View().VisibleChange(p, linked) != nil, want)
	}
}

func TestConvertedLinkShowsItsEarlierProxyOnlyToThoseWhoSawIt(t *testing.T) {
	id := topics.Identity{Name: "topic.b", Category: "IceStorm"}
	was := &topics.Link{Remote: &topics.Remote{Identity: id, Proxy: []byte("proxy")}}
	converted := &fsm.Change{Kind: fsm.KindLink, Links: []fsm.LinkChange{{From: "a", To: "b", Was: was, Is: &topics.Link{}}}}
	for _, c := range []struct{ pattern, want string }{{"*", ""}, {">", "proxy"}} {
		visible := new(fsm.View).VisibleChange(permissionsOf(t, access.Grant{Publish: []string{c.pattern}}), converted)
		wantEqual(t, "the proxy for "+c.pattern, string(visible.Links[0].Was.Remote.Proxy), c.want)
	}
}
