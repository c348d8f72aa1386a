package fsm_test

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"floe/fsm"
	"floe/topics"
	"floe/topics/access"
)

func (n *node) mustAll(t *testing.T, ops ...fsm.Op) (last fsm.Result) {
	t.Helper()
	for _, op := range ops {
		if last = n.op(op); last.Err() != nil {
			t.Fatalf("%+v: %v", op, last.Err())
		}
	}
	return last
}

func subscribeAs(owner, topic string) fsm.Subscribe {
	return fsm.Subscribe{Topic: topic,
		Subscription: topics.Subscription{Identity: topics.Identity{Name: "of " + owner}, Owner: owner}}
}

func mayOnlySubscribe(who string, patterns ...string) fsm.SetGrant {
	return fsm.SetGrant{Grant: access.Grant{Who: who, Subscribe: patterns}}
}

func owners(v *fsm.View, topic string) (all []string) {
	for _, s := range v.Graph.Topic(topic).Subscriptions {
		all = append(all, s.Owner)
	}
	return all
}

func TestGrantRemovesSubscriptionsThatItDoesNotPermit(t *testing.T) {
	n := nodeAt(fsm.Version5)
	n.mustAll(t, fsm.CreateTopic{Name: "a"}, subscribeAs("", "a"), subscribeAs("10.0.5.1", "a"),
		subscribeAs("10.0.6.1", "a"), subscribeAs("cert:x", "a"), mayOnlySubscribe("10.0.5.0/24", "a"))
	for _, step := range []struct {
		op   fsm.Op
		left []string
	}{
		{mayOnlySubscribe("anonymous", "b"), []string{"10.0.5.1", "cert:x"}},
		{fsm.DropGrant{Who: "10.0.5.0/24"}, []string{"cert:x"}},
		{mayOnlySubscribe("cert:x"), nil},
	} {
		before := n.View()
		preview, err := before.Preview(step.op)
		if err != nil {
			t.Fatal(err)
		}
		removed := len(owners(before, "a")) - len(step.left)
		if r := n.mustAll(t, step.op); r.Count != removed || !slices.Equal(owners(n.View(), "a"), step.left) {
			t.Errorf("%+v: count %d, left %q; want %d, %q", step.op, r.Count, owners(n.View(), "a"), removed, step.left)
		}
		if got := n.last().Subscriptions; len(got) != removed || !cmp.Equal(got, preview.Subscriptions) {
			t.Errorf("%+v: history %v, preview %v", step.op, got, preview.Subscriptions)
		}
	}
	if err := n.op(subscribeAs("cert:x", "a")).Err(); !errors.Is(err, fsm.ErrDenied) {
		t.Errorf("a subscription that is ordered after the grant: %v", err)
	}
}

func TestRevertLeavesOutSubscriptionsThatAreNoLongerPermitted(t *testing.T) {
	n := nodeAt(fsm.Version5)
	at := n.mustAll(t, fsm.CreateTopic{Name: "a"}, subscribeAs("cert:x", "a"), subscribeAs("cert:y", "a")).Index
	n.mustAll(t, fsm.DestroyTopic{Name: "a"}, mayOnlySubscribe("cert:x"))
	n.revert(t, at)
	if got := owners(n.View(), "a"); !slices.Equal(got, []string{"cert:y"}) || n.View().Grants.Len() != 1 {
		t.Errorf("owners %q, %d grants", got, n.View().Grants.Len())
	}
}

func TestLastAdministratorCannotBeLockedOut(t *testing.T) {
	open := &fsm.Requester{Address: "127.0.0.1"}
	root := &fsm.Requester{Name: "token:root", Address: "127.0.0.1"}
	cert := &fsm.Requester{Name: "cert:root", TLS: true}
	add := func(name string, ends int64) fsm.Op {
		return fsm.SetToken{Token: token(name, fsm.RoleCluster, name, ends)}
	}
	limit := func(who string, by *fsm.Requester) fsm.Op { return fsm.SetGrant{Grant: access.Grant{Who: who}, By: by} }
	for name, tt := range map[string]struct {
		before  []fsm.Op
		op      fsm.Op
		refused bool
	}{
		"open, anonymous":   {nil, limit("anonymous", open), true},
		"open, own range":   {nil, limit("127.0.0.0/8", open), true},
		"open, other range": {nil, limit("10.0.0.0/8", open), false},
		"limited first token": {nil,
			fsm.SetToken{Token: token("root", fsm.RoleCluster, "s", 0), Grant: &access.Grant{}, By: open}, true},
		"token, anonymous":  {[]fsm.Op{add("root", 0)}, limit("anonymous", root), false},
		"only token":        {[]fsm.Op{add("root", 0)}, limit("token:root", root), true},
		"other one expires": {[]fsm.Op{add("root", 0), add("b", 9)}, limit("token:root", root), true},
		"two tokens":        {[]fsm.Op{add("root", 0), add("b", 0)}, limit("token:root", root), false},
		"each limits the other": {[]fsm.Op{add("root", 0), add("b", 0), limit("token:root", nil)},
			limit("token:b", root), true},
		"remove the only unlimited token": {[]fsm.Op{add("root", 0), add("b", 0), limit("token:b", nil)},
			fsm.DropToken{Name: "root", By: root}, true},
		"turn authentication off": {[]fsm.Op{add("root", 0)}, fsm.DropToken{Name: "root", By: root}, false},
		"turn it off while anonymous is limited": {[]fsm.Op{add("root", 0), limit("anonymous", nil)},
			fsm.DropToken{Name: "root", By: root}, true},
		"own certificate":            {nil, limit("cert:root", cert), true},
		"other certificate":          {nil, limit("cert:b", cert), false},
		"certificate, token remains": {[]fsm.Op{add("root", 0)}, limit("cert:root", cert), false},
		"then remove that token": {[]fsm.Op{add("root", 0), limit("cert:root", cert)},
			fsm.DropToken{Name: "root", By: &fsm.Requester{Name: "token:root", TLS: true}}, true},
	} {
		n := nodeAt(fsm.Version5)
		n.mustAll(t, tt.before...)
		before := n.View()
		err := n.op(tt.op).Err()
		if errors.Is(err, fsm.ErrLockout) != tt.refused || (err != nil) != tt.refused {
			t.Errorf("%s: %v", name, err)
		}
		if after := n.View(); tt.refused && (after.Grants != before.Grants || len(after.Tokens) != len(before.Tokens)) {
			t.Errorf("%s: the refused op changed the state", name)
		}
	}
}

func TestGrantOfTokenLivesAndEndsWithIt(t *testing.T) {
	n := nodeAt(fsm.Version5)
	if err := n.op(mayOnlySubscribe("token:ci", "a")).Err(); !errors.Is(err, fsm.ErrNoToken) {
		t.Errorf("grant for an unknown token: %v", err)
	}
	ci := token("ci", fsm.RoleRead, "s", 0)
	err := n.op(fsm.SetToken{Token: ci, Grant: &access.Grant{Publish: []string{"a..b"}}}).Err()
	if !errors.Is(err, fsm.ErrGrant) || len(n.View().Tokens) > 0 {
		t.Errorf("invalid grant: %v, tokens %v", err, n.View().Tokens)
	}
	if n.mustAll(t, fsm.SetToken{Token: ci, Grant: &access.Grant{}}); !n.View().Grants.Of("token:ci").None() {
		t.Error("the token has no grant")
	}
	if n.mustAll(t, fsm.DropToken{Name: "ci"}); n.View().Grants != nil {
		t.Error("the grant outlived its token")
	}
}

// protectedNode has two tokens, a join token, two grants and a subscription.
func protectedNode() *node {
	n := nodeAt(fsm.Version5)
	for _, op := range []fsm.Op{
		fsm.SetToken{Token: token("root", fsm.RoleCluster, "old root", 0)},
		fsm.SetToken{Token: token("ci", fsm.RoleRead, "ci", 0), Grant: &access.Grant{Subscribe: []string{"a"}}},
		fsm.SetToken{Token: token("join", "", "join", 9)},
		mayOnlySubscribe("10.0.5.0/24", "a"), fsm.CreateTopic{Name: "a"}, subscribeAs("10.0.6.1", "a"),
	} {
		n.op(op)
	}
	return n
}

func TestGrantsAreInSnapshotAndDigest(t *testing.T) {
	n := protectedNode()
	was, back := n.View(), restored(t, snapshotOf(t, n.State)).View()
	if !cmp.Equal(back.Grants.Grants(), was.Grants.Grants()) || back.Digest() != was.Digest() ||
		!slices.Equal(owners(back, "a"), []string{"10.0.6.1"}) {
		t.Errorf("after a snapshot: grants %v, owners %q", back.Grants.Grants(), owners(back, "a"))
	}
	n.mustAll(t, fsm.SetGrant{Grant: access.Grant{Who: "10.0.5.0/24", Publish: []string{"a"}}})
	if n.View().Digest() == was.Digest() {
		t.Error("a changed grant has the same digest")
	}
}

func TestRestoreAddsAccessOnlyOnRequest(t *testing.T) {
	backup := backupOf(t, protectedNode().View())
	if bytes.Contains(backup, fsm.HashToken("join")) {
		t.Error("the backup has a join token")
	}
	for _, withAccess := range []bool{false, true} {
		n := nodeAt(fsm.Version5)
		n.mustAll(t, fsm.SetToken{Token: token("root", fsm.RoleCluster, "new root", 0)}, mayOnlySubscribe("anonymous"))
		parts, _ := stage(n, 1, backup, 1<<10)
		n.mustAll(t, fsm.CommitRestore{Restore: 1, Parts: parts, Access: withAccess})
		v := n.View()
		for secret, want := range map[string]bool{"new root": true, "old root": false, "ci": withAccess} {
			if _, got := v.Token(secret); got != want {
				t.Errorf("with access %t: token %q is known: %t", withAccess, secret, got)
			}
		}
		for who, want := range map[string]bool{"anonymous": true, "token:ci": withAccess, "10.0.5.0/24": withAccess} {
			if got := v.Grants.Of(who) != nil; got != want {
				t.Errorf("with access %t: %s has a grant: %t", withAccess, who, got)
			}
		}
		if got := owners(v, "a"); got != nil {
			t.Errorf("subscriptions of %q were restored although anonymous may not subscribe", got)
		}
	}
}

func TestRestoreWithAccessCannotLockOut(t *testing.T) {
	source, n := nodeAt(fsm.Version5), nodeAt(fsm.Version5)
	source.mustAll(t, fsm.SetToken{Token: token("ci", fsm.RoleRead, "ci", 0)}) // its administrator had a certificate
	parts, _ := stage(n, 1, backupOf(t, source.View()), 1<<10)
	err := n.op(fsm.CommitRestore{Restore: 1, Parts: parts, Access: true, By: &fsm.Requester{}}).Err()
	if !errors.Is(err, fsm.ErrLockout) {
		t.Errorf("got %v", err)
	}
}

// Even the widest grant permits only the ops about topics.
func TestOpsWithoutRuleAreDeniedToEveryGrant(t *testing.T) {
	n, all := nodeAt(fsm.Version5), []string{">"}
	n.mustAll(t, fsm.SetGrant{Grant: access.Grant{Who: "cert:wide", Publish: all, Subscribe: all, Manage: all}},
		mayOnlySubscribe("cert:none"))
	v := n.View()
	// The list is not derived from the rules, so that opening an op to a grant takes a second decision.
	aboutTopics := []fsm.Kind{fsm.KindCreateTopic, fsm.KindDestroyTopic, fsm.KindLink, fsm.KindUnlink,
		fsm.KindSubscribe, fsm.KindTakeOver, fsm.KindUnsubscribe, fsm.KindBatch, fsm.KindRevert, fsm.KindAddGroup, fsm.KindDropGroup,
		fsm.KindSetGroup}
	for name, c := range golden() {
		if err := v.Permits(v.Grants.Of("cert:wide"), c.Op); (err == nil) != slices.Contains(aboutTopics, c.Op.Kind()) {
			t.Errorf("%s with the widest grant: %v", name, err)
		}
		if err := v.Permits(v.Grants.Of("cert:none"), c.Op); err == nil && c.Op.Kind() != fsm.KindRevert {
			t.Errorf("%s is permitted by an empty grant", name)
		}
	}
}

func TestPermitsCoversIndirectAccess(t *testing.T) {
	n, lab := nodeAt(fsm.Version5), []string{"lab.>"}
	n.mustAll(t, fsm.CreateTopic{Name: "news"}, subscribeAs("10.0.5.1", "news"), subscribeAs("10.0.6.1", "news"),
		fsm.SetCluster{Cluster: fsm.Peer{Name: "east", ID: "e"}},
		fsm.SetGrant{Grant: access.Grant{Who: "10.0.5.0/24", Manage: lab, Subscribe: []string{"news"},
			Publish: []string{"lab.>", "east/lab.>", "rmr:7"}}})
	v := n.View()
	remote := func(cluster, category, topic string) fsm.Op {
		id := topics.Identity{Name: "topic." + topic, Category: category}
		return fsm.Link{From: "lab.a", Remote: &topics.Remote{Identity: id, Cluster: cluster}}
	}
	messages := func(mtype int32) fsm.Op {
		return fsm.Link{From: "lab.a", Remote: new(topics.ToMessages(topics.Messages{MType: mtype, SubID: -1}))}
	}
	object := func(name string) fsm.Op {
		id := topics.Identity{Name: name, Category: "IceStorm"}
		return fsm.Subscribe{Topic: "news", Subscription: topics.Subscription{Identity: id}}
	}
	linkByID := fsm.Subscribe{Topic: "news", Subscription: topics.Subscription{Identity: topics.Identity{Name: "1", Category: v.ClusterID}}}
	unsubscribe := func(owner string) fsm.Op {
		return fsm.Unsubscribe{Topic: "news", Identity: subscribeAs(owner, "").Subscription.Identity}
	}
	for want, ops := range map[bool][]fsm.Op{
		true: {fsm.Link{From: "lab.a", To: "lab.b"}, remote("e", "IceStorm", "lab.b"), messages(7),
			object("lab.b.publish"), object("other"), fsm.Unsubscribe{Topic: "lab.a"}, unsubscribe("unknown"),
			fsm.Subscribe{Topic: "news", Subscription: topics.Subscription{Identity: topics.Identity{Name: "TopicManager"}}},
			unsubscribe("10.0.5.1")},
		false: {fsm.Link{From: "lab.a", To: "news"}, fsm.Link{From: "news", To: "lab.a"},
			remote("e", "IceStorm", "news"),
			remote("", "lab.x", "lab.b"), messages(8),
			object("news.publish"), object("news.link"), object("topic.news"),
			object("TopicManager"), unsubscribe("10.0.6.1"), linkByID, fsm.TakeOver(linkByID),
			fsm.Batch{Ops: []fsm.Op{fsm.CreateTopic{Name: "lab.c"}, fsm.DestroyTopic{Name: "news"}}}},
	} {
		for _, op := range ops {
			if err := v.Permits(v.Grants.Of("10.0.5.0/24"), op); (err == nil) != want {
				t.Errorf("%+v: %v", op, err)
			}
		}
	}
}

func TestPermitsTreatsNamesAsText(t *testing.T) {
	n, oneToken := protectedNode(), []string{"*"}
	v, p := n.View(), permissionsOf(t, access.Grant{Manage: oneToken, Publish: oneToken, Subscribe: []string{"x.y"}})
	own := func(name string) fsm.Op {
		return fsm.Subscribe{Topic: "a", Subscription: topics.Subscription{Identity: topics.Identity{Name: name, Category: "IceStorm"}}}
	}
	for name, test := range map[string]struct {
		op        fsm.Op
		permitted bool
	}{
		"link to the topic named >":  {fsm.Link{From: "a", To: ">"}, true},
		"link to an external server": {fsm.Link{From: "a", Remote: new(topics.Remote)}, false},
		"own object, no subscribe":   {own("b.publish"), false},
		"leave a missing topic":      {fsm.Unsubscribe{Topic: "x.y"}, true},
		"administration":             {fsm.DropToken{}, false},
	} {
		wantEqual(t, name, v.Permits(p, test.op) == nil, test.permitted)
		wantRefusal(t, name+", without a grant", v.Permits(nil, test.op), nil)
	}
	n.mustAll(t, own("TopicManager")) // its owner has no grant
}

func TestSubscriberRemovesOnlyWhatMayBeItsOwn(t *testing.T) {
	n, subscribers := protectedNode(), []string{"", "10.0.5.1", "cert:c", "token:ci", "token:root"}
	for _, owner := range subscribers {
		n.mustAll(t, subscribeAs(owner, "a"))
	}
	n.mustAll(t, mayOnlySubscribe("cert:c", "a"))
	v := n.View()
	for p, want := range map[*access.Permissions][]string{
		v.Grants.Of("10.0.5.0/24"): {"", "10.0.5.1", "token:ci", "token:root"},
		v.Grants.Of("cert:c"):      {"cert:c"},
		v.Grants.Of("token:ci"):    {"token:ci"},
		v.Grants.Of("token:root").WithinRole("token:root", "read", false): {"token:root"},
	} {
		wantEqual(t, "owners for "+p.Grant().Who, slices.DeleteFunc(slices.Clone(subscribers), func(owner string) bool {
			return v.Permits(p, fsm.Unsubscribe{Topic: "a", Identity: subscribeAs(owner, "").Subscription.Identity}) != nil
		}), want)
	}
}

func TestAddAccessSkipsWhatTheClusterHas(t *testing.T) {
	n := nodeAt(fsm.Version5)
	n.mustAll(t, fsm.SetToken{Token: token("renamed", fsm.RoleRead, "ci", 0)}, mayOnlySubscribe("10.0.5.0/24", "own"))
	next, skipped, err := n.View().AddAccess(protectedNode().View())
	if err != nil {
		t.Fatal(err)
	}
	wantEqual(t, "skipped", skipped, []string{"token:ci", "10.0.5.0/24"})
	wantEqual(t, "grants", next.Grants.Grants(), n.View().Grants.Grants())
	wantEqual(t, "tokens", len(next.Tokens), 2)
}

func TestEachOpNeedsItsOwnAction(t *testing.T) {
	n, a := nodeAt(fsm.Version8), []string{"a"}
	others := subscribeAs("cert:other", "a")
	n.must(t, fsm.CreateTopic{Name: "a"}, others)
	grants := map[access.Action]access.Grant{access.Publish: {Publish: a}, access.Subscribe: {Subscribe: a}, access.Manage: {Manage: a}}
	for _, c := range []struct {
		op    fsm.Op
		needs access.Action
	}{
		{fsm.CreateTopic{Name: "a"}, access.Manage},
		{fsm.DestroyTopic{Name: "a"}, access.Manage},
		{fsm.Link{From: "a", To: "own"}, access.Manage},
		{fsm.Link{From: "own", To: "a"}, access.Publish},
		{fsm.Unlink{From: "a"}, access.Manage},
		{fsm.Subscribe{Topic: "a"}, access.Subscribe},
		{fsm.TakeOver{Topic: "a"}, access.Subscribe},
		{fsm.Unsubscribe{Topic: "a", Identity: others.Subscription.Identity}, access.Manage},
	} {
		for action, g := range grants {
			g.Publish = append(g.Publish, "own")
			g.Manage = append(g.Manage, "own")
			err := n.View().Permits(permissionsOf(t, g), c.op)
			wantEqual(t, fmt.Sprintf("%s permits %#v", action, c.op), err == nil, action == c.needs)
		}
	}
}
