package fsm_test

import (
	"errors"
	"testing"

	"floe/fsm"
	"floe/topics"
	"floe/topics/access"
)

func revokeName(who string, before int64, spared ...string) fsm.Op {
	return fsm.RevokeCertificate{Certificate: access.RevocationOfName(who, before, spared)}
}

func TestChangeIsRefusedOnlyIfItsAuthorsAccessHasChanged(t *testing.T) {
	token, cert := fsm.Author{Name: "token:app"}, fsm.Author{Name: "cert:c", Certificate: "c1", Issued: 10}
	admin, anonymous := fsm.Author{Name: "token:root", Admin: true}, fsm.Author{Address: "10.0.0.1"}
	otherSecret := addToken("app", fsm.RoleOperate)
	otherSecret.Token.Hash = fsm.HashToken("other")
	for name, c := range map[string]struct {
		author  fsm.Author
		op      fsm.Op
		refused bool
	}{
		"another's token":        {admin, fsm.DropToken{Name: "app"}, false},
		"own token":              {token, fsm.DropToken{Name: "app"}, true},
		"own token replaced":     {token, fsm.Batch{Ops: []fsm.Op{fsm.DropToken{Name: "app"}, otherSecret}}, true},
		"another's grant":        {token, mayOnlySubscribe("cert:c", "b"), false},
		"own grant":              {cert, mayOnlySubscribe("cert:c", "b"), true},
		"deny":                   {token, fsm.SetAccessDefault{Deny: true}, true},
		"deny, with a grant":     {cert, fsm.SetAccessDefault{Deny: true}, false},
		"deny, as administrator": {admin, fsm.SetAccessDefault{Deny: true}, false},
		"own certificate":        {cert, fsm.RevokeCertificate{Certificate: access.Revocation{ID: "c1"}}, true},
		"another certificate":    {cert, fsm.RevokeCertificate{Certificate: access.Revocation{ID: "c2", Who: "cert:c"}}, false},
		"own name":               {cert, revokeName("cert:c", 11), true},
		"own name, but reissued": {cert, revokeName("cert:c", 10), false},
		"own name, but spared":   {cert, revokeName("cert:c", 11, "c0", "c1"), false},
		"a longer name":          {cert, revokeName("cert:c2", 11), false},
		"own range":              {anonymous, mayOnlySubscribe("10.0.0.0/8", "a"), true},
		"another range":          {anonymous, mayOnlySubscribe("11.0.0.0/8", "a"), false},
		"range of a low role":    {fsm.Author{Name: "cert:d", Address: "10.0.0.1"}, mayOnlySubscribe("10.0.0.0/8", "a"), true},
	} {
		n := nodeAt(fsm.Version8)
		n.must(t, addToken("root", fsm.RoleCluster), addToken("app", fsm.RoleOperate), mayOnlySubscribe("cert:c", "a"))
		c.author.Access = n.View().AccessOf(c.author)
		change := fsm.Command{Op: fsm.CreateTopic{Name: "a"}, Authority: n.View().Index, Author: &c.author}
		n.must(t, c.op)
		if err := n.do(change).Err(); errors.Is(err, fsm.ErrOutdated) != c.refused {
			t.Errorf("%s: %v, want refused = %t", name, err, c.refused)
		}
	}
}

func TestLateCopyOfARefusedChangeStaysRefused(t *testing.T) {
	n, author := nodeAt(fsm.Version8), fsm.Author{Open: true}
	author.Access = n.View().AccessOf(author)
	change := fsm.Command{Request: fsm.RequestID{0xee}, Op: fsm.CreateTopic{Name: "a"}, Authority: n.View().Index, Author: &author}
	for _, op := range []fsm.Op{addToken("root", fsm.RoleCluster), fsm.DropToken{Name: "root"}} {
		n.must(t, op)
		if err := n.do(change).Err(); !errors.Is(err, fsm.ErrOutdated) {
			t.Errorf("after %T: %v", op, err)
		}
	}
}

func TestAuthorAndIssueTimeNeedVersion8(t *testing.T) {
	ctx := fsm.WithAuthor(fsm.WithAuthority(t.Context(), 1), &fsm.Author{})
	for version, want := range map[uint32]bool{fsm.Version7: false, fsm.Version8: true} {
		v := nodeAt(version).View()
		if (v.AuthorIn(ctx) != nil) != want || v.AuthorIn(fsm.WithAuthority(ctx, 0)) != nil {
			t.Errorf("version %d carries the author %v", version, v.AuthorIn(ctx))
		}
		if got := v.Recordable(topics.Credential{Issued: 1}); (got.Issued == 1) != want {
			t.Errorf("version %d records %+v", version, got)
		}
		if _, err := v.Preview(revokeName("cert:c", 1)); (err == nil) != want {
			t.Errorf("version %d revokes a name: %v", version, err)
		}
	}
}

func TestRevokedNameEndsEarlierSubscriptionsAndOutlastsASnapshot(t *testing.T) {
	n := nodeAt(fsm.Version8)
	n.must(t, fsm.CreateTopic{Name: "t"})
	for name, issued := range map[string]int64{"unknown": 0, "earlier": 9, "later": 10} {
		n.must(t, fsm.Subscribe{Topic: "t", Subscription: topics.Subscription{Identity: topics.Identity{Name: name},
			Owner: "cert:c", Credentials: []topics.Credential{{ID: name, Ends: 99, Issued: issued}}}})
	}
	n.must(t, revokeName("cert:c", 10), revokeName("cert:c", 20, "earlier", "later"))
	v := restored(t, snapshotOf(t, n.State)).View()
	if left := v.Graph.Topic("t").Subscriptions; len(left) != 1 || left[0].Identity.Name != "later" {
		t.Errorf("subscriptions = %+v", left)
	}
	if !v.Grants.Revokes("cert:c", topics.Credential{ID: "earlier", Issued: 9}) {
		t.Error("sparing a revoked certificate has revived it")
	}
}

func TestExpiredTokenGivesWayToAnAccessTokenOfItsName(t *testing.T) {
	for _, c := range []struct {
		version  uint32
		role     fsm.Role
		made     int64
		replaces bool
	}{{8, fsm.RoleRead, 10, true}, {8, fsm.RoleRead, 9, false}, {8, "", 10, false}, {7, fsm.RoleRead, 10, false}} {
		n, old, next := nodeAt(c.version), addToken("app", fsm.RoleRead), addToken("app", c.role)
		old.Token.Ends = 10
		next.Token.Made = c.made
		n.must(t, old, mayOnlySubscribe("token:app", "a"))
		if err := n.do(fsm.Command{Op: next}).Err(); (err == nil) != c.replaces || (n.View().Grants.Len() == 0) != c.replaces {
			t.Errorf("%+v: %v, grants %v", c, err, n.View().Grants.Grants())
		}
	}
}

func TestAccessOfDiffersForEachActionAndPatternOfAGrant(t *testing.T) {
	a, b := []string{"a"}, []string{"b"}
	seen := map[topics.Digest]access.Grant{}
	for _, g := range []access.Grant{{}, {Publish: a}, {Publish: b}, {Subscribe: a}, {Subscribe: b}, {Manage: a}, {Manage: b}} {
		g.Who = "cert:c"
		n := nodeAt(fsm.Version8)
		n.must(t, fsm.SetGrant{Grant: g})
		digest := n.View().AccessOf(fsm.Author{Name: g.Who})
		if other, same := seen[digest]; same {
			t.Errorf("%+v has the digest of %+v", g, other)
		}
		seen[digest] = g
	}
}

func TestAccessOfAnAddressFollowsTheGrantOfItsRange(t *testing.T) {
	n, author := nodeAt(fsm.Version8), fsm.Author{Address: "10.0.0.1"}
	n.must(t, mayOnlySubscribe("10.0.0.0/8", "a", "b"))
	before := n.View().AccessOf(author)
	n.must(t, mayOnlySubscribe("10.0.0.0/8", "a"))
	if n.View().AccessOf(author) == before {
		t.Error("a narrower grant has the same digest")
	}
}

func TestAccessOfACertificateOutlastsTheFirstToken(t *testing.T) {
	n, author := nodeAt(fsm.Version8), fsm.Author{Name: "cert:c", Certificate: "c1"}
	before := n.View().AccessOf(author)
	n.must(t, addToken("root", fsm.RoleCluster))
	wantEqual(t, "the digest", n.View().AccessOf(author), before)
}
