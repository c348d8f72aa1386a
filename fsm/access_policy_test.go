package fsm_test

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"floe/fsm"
	"floe/topics"
	"floe/topics/access"
	"floe/topics/subject"
)

func credential(id string, ends int64, authorities ...string) topics.Credential {
	return topics.Credential{ID: id, Ends: ends, Authorities: authorities, From: "10.0.0.1"}
}

// subscribeWith subscribes cert:a to the topic t.
func subscribeWith(identity string, c topics.Credential) fsm.Subscribe {
	return fsm.Subscribe{Topic: "t", Subscription: topics.Subscription{
		Identity: topics.Identity{Name: identity}, Owner: "cert:a", Credentials: []topics.Credential{c}}}
}

func revoke(id string) fsm.Op { return fsm.RevokeCertificate{Certificate: access.Revocation{ID: id}} }

func TestDefaultDenyKeepsOnlyGrantedAndAdministratorsSubscriptions(t *testing.T) {
	n, byAdmin := nodeAt(fsm.Version6), subscribeAs("cert:other-root", "t")
	byAdmin.Subscription.ByAdmin = true
	deny := fsm.SetAccessDefault{Deny: true, By: &fsm.Requester{Address: "10.0.0.1"}}
	wantEqual(t, "refused without authentication", errors.Is(n.op(deny).Err(), fsm.ErrLockout), true)
	n.mustAll(t, fsm.CreateTopic{Name: "t"}, byAdmin, mayOnlySubscribe("cert:granted", "t"),
		fsm.SetToken{Token: token("root", fsm.RoleCluster, "r", 0)}, fsm.SetToken{Token: token("ci", fsm.RoleOperate, "c", 0)})
	for _, owner := range []string{"", "10.0.0.1", "cert:granted", "cert:typo", "cert:root", "token:root", "token:ci"} {
		n.mustAll(t, subscribeAs(owner, "t"))
	}
	deny.By = &fsm.Requester{Name: "cert:root", TLS: true}
	wantEqual(t, "removed", n.mustAll(t, deny).Count, 4)
	wantEqual(t, "in the history", len(n.last().Subscriptions), 4)
	wantEqual(t, "owners", owners(n.View(), "t"), []string{"cert:other-root", "cert:granted", "cert:root", "token:root"})
	wantEqual(t, "removed with a grant", n.mustAll(t, fsm.DropGrant{Who: "cert:granted"}).Count, 1)
	wantEqual(t, "a new one is refused", errors.Is(n.op(subscribeAs("cert:typo", "t")).Err(), fsm.ErrDenied), true)
	n.mustAll(t, fsm.SetAccessDefault{}, subscribeAs("cert:typo", "t"))
	wantEqual(t, "the table is nil again", n.View().Grants == nil, true)
}

func TestSubscriptionLastsAsLongAsItsCertificates(t *testing.T) {
	renew := func(c topics.Credential) fsm.Op { return fsm.RenewSubscriptions{Owner: "cert:a", Credential: c} }
	at := func(now int64, lost ...string) fsm.Op { return fsm.EndSubscriptions{Now: now, Lost: lost} }
	elsewhere := func(c topics.Credential) topics.Credential { c.From = "10.0.0.2"; return c }
	next, otherCA := credential("next", 20, "ca"), credential("next", 5, "new")
	again := fsm.Resubscribe(subscribeWith("s", next))
	otherOwner, otherProxy := again, again
	otherOwner.Subscription.Owner, otherProxy.Subscription.Proxy = "cert:b", []byte("p")
	var many []fsm.Op
	for i := range int64(9) {
		many = append(many, renew(credential(fmt.Sprint(i), 20+i, "ca")))
	}
	for name, c := range map[string]struct {
		ops  []fsm.Op
		kept bool
	}{
		"valid":                    {[]fsm.Op{at(9, "new"), revoke("next")}, true},
		"expired":                  {[]fsm.Op{at(10)}, false},
		"CA lost":                  {[]fsm.Op{at(0, "ca")}, false},
		"revoked":                  {[]fsm.Op{revoke("first")}, false},
		"renewed":                  {[]fsm.Op{renew(elsewhere(next)), at(19)}, true},
		"renewal expired":          {[]fsm.Op{renew(next), at(20)}, false},
		"renewal revoked":          {[]fsm.Op{renew(next), revoke("next"), at(9)}, true},
		"renewal revoked, expired": {[]fsm.Op{renew(next), revoke("next"), at(10)}, false},
		"revoked renewal":          {[]fsm.Op{revoke("next"), renew(next), at(10)}, false},
		"renewed, first revoked":   {append(slices.Clip(many), revoke("first")), false},
		"last renewals revoked":    {append(slices.Clip(many), revoke("8"), revoke("7"), at(25)), true},
		"renewed by another name":  {[]fsm.Op{fsm.RenewSubscriptions{Owner: "cert:b", Credential: next}, at(10)}, false},
		"new CA":                   {[]fsm.Op{renew(otherCA), at(0, "ca")}, true},
		"new CA, other host":       {[]fsm.Op{renew(elsewhere(otherCA)), at(0, "ca")}, false},
		"again, first revoked":     {[]fsm.Op{again, revoke("first"), at(19)}, true},
		"again with a revoked one": {[]fsm.Op{revoke("next"), again, at(10)}, false},
		"again, other identity":    {[]fsm.Op{fsm.Resubscribe(subscribeWith("x", next)), at(10)}, false},
		"again, other owner":       {[]fsm.Op{otherOwner, at(10)}, false},
		"again, other proxy":       {[]fsm.Op{otherProxy, fsm.Resubscribe{Topic: "gone"}, at(10)}, false},
	} {
		n := nodeAt(fsm.Version6)
		n.mustAll(t, fsm.CreateTopic{Name: "t"}, subscribeAs("cert:a", "t"), subscribeWith("s", credential("first", 10, "ca")))
		n.mustAll(t, c.ops...)
		all := n.View().Graph.Topic("t").Subscriptions
		wantEqual(t, name, len(all) == 2, c.kept)
		wantEqual(t, name+": the one without a certificate", all[0].Identity.Name, "of cert:a")
		wantEqual(t, name+": bounded", len(all[len(all)-1].Credentials) <= 4, true)
	}
	wantEqual(t, "version", fsm.MinVersion(subscribeWith("s", next)), uint32(fsm.Version6))
}

func TestRevocationRemovesWhatMayDependOnTheCertificate(t *testing.T) {
	imported, lapsed := subscribeAs("cert:a", "t"), subscribeWith("lapsed", credential("other", 1, "another CA"))
	imported.Subscription.Identity.Name, imported.Subscription.ByAdmin, lapsed.Subscription.Owner = "imported", true, "cert:b"
	next := access.Revocation{ID: "next", Who: "cert:a"}
	for op, removed := range map[fsm.RevokeCertificate]int{
		{Certificate: next, Now: 9}: 0, {Certificate: next, Now: 10}: 1, {Certificate: next, Unrecorded: true}: 1,
		{Certificate: access.Revocation{ID: "first", Who: "cert:a"}, Unrecorded: true}: 2,
	} {
		n := nodeAt(fsm.Version6)
		n.mustAll(t, fsm.CreateTopic{Name: "t"}, subscribeAs("cert:a", "t"), subscribeAs("cert:b", "t"), imported, lapsed,
			subscribeWith("s", credential("first", 10, "ca")), fsm.RenewSubscriptions{Owner: "cert:a", Credential: credential("next", 20, "ca")})
		wantEqual(t, fmt.Sprint(op), []int{n.mustAll(t, op).Count, len(n.last().Subscriptions)}, []int{removed, removed})
	}
}

func TestAccessPolicyIsInBackupAndDigest(t *testing.T) {
	for _, op := range []fsm.Op{fsm.SetAccessDefault{Deny: true}, revoke("c"), subscribeWith("s", credential("c", 1, "ca"))} {
		n := nodeAt(fsm.Version6)
		n.mustAll(t, fsm.CreateTopic{Name: "t"})
		before := n.View()
		n.mustAll(t, op)
		var file bytes.Buffer
		wantEqual(t, "write", n.View().WriteBackup(&file), nil)
		wantEqual(t, "format", file.Bytes()[len("floesnap")], byte(5))
		saved, err := fsm.ReadBackup(&file)
		wantEqual(t, "read", err, nil)
		wantEqual(t, "digest", saved.Digest() == n.View().Digest() && saved.Digest() != before.Digest(), true)
		wantEqual(t, "topic", saved.Graph.Topic("t"), n.View().Graph.Topic("t"))
		for _, pair := range [][2]*fsm.View{{before, saved}, {saved, before}, {saved, saved}} {
			merged, _, _ := pair[0].AddAccess(pair[1])
			wantEqual(t, "restored policy", merged.Grants.Policy(), saved.Grants.Policy())
		}
	}
}

func TestExpiredRevocationsMakeRoom(t *testing.T) {
	v, all := *nodeAt(fsm.Version6).View(), make([]access.Revocation, access.MaxRevoked)
	for i := range all {
		all[i].ID = fmt.Sprint(i)
	}
	all[7].Ends = 10
	v.Grants, _ = v.Grants.WithPolicy(access.Policy{Revoked: all})
	for now, refused := range map[int64]bool{9: true, 10: false} {
		result, _ := v.Try(fsm.RevokeCertificate{Certificate: access.Revocation{ID: "new"}, Now: now})
		wantEqual(t, fmt.Sprint("refused at ", now), result.Err() != nil, refused)
	}
}

func TestExpiredTokensMakeRoomFromVersion6(t *testing.T) {
	n := nodeAt(fsm.Version5)
	for i := range fsm.MaxTokens {
		n.mustAll(t, fsm.SetToken{Token: token(fmt.Sprint(i), fsm.RoleRead, fmt.Sprint(i), int64(i))})
	}
	add := func(name string) error {
		next := token(name, fsm.RoleRead, name, 0)
		next.Made = 2
		return n.op(fsm.SetToken{Token: next}).Err()
	}
	wantEqual(t, "refused at version 5", errors.Is(add("a"), fsm.ErrToken), true)
	n.mustAll(t, fsm.RaiseVersion{Version: fsm.Version6}, mayOnlySubscribe("token:1"))
	wantEqual(t, "the first", add("a"), nil)
	wantEqual(t, "grants", n.View().Grants.Len(), 0)
	wantEqual(t, "the second", add("b"), nil)
	wantEqual(t, "refused when none has expired", errors.Is(add("c"), fsm.ErrToken), true)
}

func TestVisibleGraphAndCountFollowRandomChanges(t *testing.T) {
	n, random := nodeAt(fsm.Version6), rand.New(rand.NewPCG(1, 2))
	names := []string{"", "a", "a.", "a.b", "a.b.c", "a b", "ab", "a.*", "b.b", "b%20", "*", "c.b"}
	var grants []*access.Permissions
	for _, patterns := range []string{">", "a.>", "*.b a", "a%20b %", "a.b a.b.> ab c.*", "a%2E a.%2A", ""} {
		grants = append(grants, permissionsOf(t, access.Grant{Manage: strings.Fields(patterns)}))
	}
	var counter fsm.TopicCounter
	for range 1000 {
		a, b := names[random.IntN(len(names))], names[random.IntN(len(names))]
		n.op([]fsm.Op{fsm.CreateTopic{Name: a}, fsm.CreateTopic{Name: b}, fsm.DestroyTopic{Name: a}, fsm.Link{From: a, To: b}}[random.IntN(4)])
		v, p := n.View(), grants[random.IntN(len(grants))]
		var all []topics.Topic
		for topic := range v.Graph.All() {
			if p.AllowsSubject(access.See, subject.Append(nil, topic.Name)) {
				all = append(all, topics.Topic{ID: topic.ID, Name: topic.Name, Links: v.VisibleLinks(p, topic)})
			}
		}
		want, err := topics.Restore("", v.Graph.Serial(), all)
		wantEqual(t, "copy", err, nil)
		read := func(g *topics.Graph) (out []string) {
			for _, topic := range slices.Concat(slices.Collect(g.All()), slices.Collect(g.After(b))) {
				out = append(out, fmt.Sprint(topic, g.ByID(topic.ID)))
			}
			return append(out, fmt.Sprint(g.Len(), g.Topic(a), g.ByID(topics.ID(v.Graph.Serial()))))
		}
		wantEqual(t, "graph", read(v.VisibleTo(p).Graph), read(want))
		wantEqual(t, "count", counter.Count(v, p), want.Len())
	}

	p := grants[1]
	before := counter.Count(n.View(), p)
	var large fsm.Batch
	for i := range 3000 {
		large.Ops = append(large.Ops, fsm.CreateTopic{Name: fmt.Sprintf("a.%0250d", i)})
	}
	n.mustAll(t, large)
	wantEqual(t, "the change is truncated", n.last().Cut, true)
	wantEqual(t, "count after it", counter.Count(n.View(), p), before+3000)
	read := func() { n.View().VisibleTo(p).Graph.Topic("a.b"); counter.Count(n.View(), p) }
	wantEqual(t, "a read copies nothing", testing.AllocsPerRun(3, read) < 20, true)
}

func TestPatternCoversAllTopicsOfAnotherCluster(t *testing.T) {
	n, p := nodeAt(fsm.Version6), permissionsOf(t, access.Grant{Manage: []string{"a"}, Publish: []string{"east/>"}})
	n.mustAll(t, fsm.SetCluster{Cluster: fsm.Peer{Name: "east", ID: "e"}}, fsm.SetCluster{Cluster: fsm.Peer{Name: "west", ID: "w"}})
	for cluster, want := range map[string]bool{"e": true, "w": false} {
		to := &topics.Remote{Identity: topics.Identity{Name: "topic.m.n"}, Cluster: cluster}
		wantEqual(t, "link to "+cluster, n.View().Permits(p, fsm.Link{From: "a", Remote: to}) == nil, want)
		wantEqual(t, "sees "+cluster, n.View().SeesTarget(p, topics.Link{Remote: to}), want)
	}
	wantEqual(t, "a local topic with a slash", n.View().Permits(p, fsm.Link{From: "a", To: "east/m"}) == nil, false)
}
