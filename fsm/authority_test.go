package fsm_test

import (
	"errors"
	"fmt"
	"runtime"
	"strings"
	"testing"

	"floe/fsm"
	"floe/topics/access"
)

func addToken(name string, role fsm.Role) fsm.SetToken {
	return fsm.SetToken{Token: fsm.Token{Name: name, Role: role, Hash: fsm.HashToken(name), Ends: 1 << 62}}
}

func TestOnlyChangesThatTakeAccessAwayMoveTheAccessIndexes(t *testing.T) {
	const adds, mayNarrow, withdraws = "adds", "may narrow", "withdraws"
	root, app, deny := addToken("root", fsm.RoleCluster), addToken("app", fsm.RolePublish), fsm.SetAccessDefault{Deny: true}
	limited, overTLS := app, root
	limited.Grant = &access.Grant{Publish: []string{"a"}}
	overTLS.By = &fsm.Requester{Name: "cert:admin", TLS: true}
	withoutTLS := fsm.SetToken{Token: root.Token, By: &fsm.Requester{}}
	withoutTLS.Token.Ends = 0 // the only administrator must not expire
	revoke := fsm.RevokeCertificate{Certificate: access.Revocation{ID: strings.Repeat("0", 32)}}
	grant := mayOnlySubscribe
	manager := fsm.SetGrant{Grant: access.Grant{Who: "cert:c", Manage: []string{"a"}}}
	for name, c := range map[string]struct {
		ops  []fsm.Op // the last one is judged
		want string
	}{
		"topic":                         {[]fsm.Op{root, limited, fsm.CreateTopic{Name: "a"}}, adds},
		"first token":                   {[]fsm.Op{root}, withdraws},
		"first token with TLS":          {[]fsm.Op{overTLS}, adds},
		"first token without TLS":       {[]fsm.Op{withoutTLS}, withdraws},
		"token with a grant":            {[]fsm.Op{root, limited}, adds},
		"removed token":                 {[]fsm.Op{root, app, fsm.DropToken{Name: "app"}}, withdraws},
		"token replaced in one batch":   {[]fsm.Op{root, app, fsm.Batch{Ops: []fsm.Op{fsm.DropToken{Name: "app"}, addToken("b", fsm.RoleRead)}}}, withdraws},
		"removed join token":            {[]fsm.Op{root, addToken("join", ""), fsm.DropToken{Name: "join"}}, adds},
		"first grant":                   {[]fsm.Op{root, app, grant("token:app", ">")}, withdraws},
		"first grant under deny":        {[]fsm.Op{root, app, deny, grant("token:app", "a")}, adds},
		"administrator under deny":      {[]fsm.Op{root, deny, grant("token:root", "a")}, withdraws},
		"certificate under deny":        {[]fsm.Op{root, deny, grant("cert:c", "a")}, mayNarrow},
		"cluster under deny":            {[]fsm.Op{root, deny, grant("cluster:west", "a")}, adds},
		"wider grant":                   {[]fsm.Op{revoke, grant("cert:c", "a.b"), grant("cert:c", "a.>")}, adds},
		"narrower grant":                {[]fsm.Op{grant("cert:c", "a.>"), grant("cert:c", "a.b")}, withdraws},
		"grant without publish":         {[]fsm.Op{root, limited, grant("token:app", "a")}, withdraws},
		"grant without manage":          {[]fsm.Op{manager, grant("cert:c", "a")}, withdraws},
		"dropped grant":                 {[]fsm.Op{grant("cert:c", "a"), fsm.DropGrant{Who: "cert:c"}}, adds},
		"dropped grant under deny":      {[]fsm.Op{deny, grant("cert:c", "a"), fsm.DropGrant{Who: "cert:c"}}, withdraws},
		"range with less than its host": {[]fsm.Op{deny, grant("10.0.0.0/8", "a"), grant("10.1.0.0/16", "b")}, withdraws},
		"range with more than its host": {[]fsm.Op{grant("10.0.0.0/8", "a"), grant("10.1.0.0/16", "a", "b")}, adds},
		"grant set from a file":         {[]fsm.Op{fsm.ChangeAccess{Set: []access.Grant{manager.Grant}}}, withdraws},
		"grant dropped by a file":       {[]fsm.Op{deny, manager, fsm.ChangeAccess{Drop: []string{"cert:c"}}}, withdraws},
		"grant set in a batch":          {[]fsm.Op{fsm.Batch{Ops: []fsm.Op{manager}}}, withdraws},
		"grant dropped in a batch":      {[]fsm.Op{deny, manager, fsm.Batch{Ops: []fsm.Op{fsm.DropGrant{Who: "cert:c"}}}}, withdraws},
		"default deny":                  {[]fsm.Op{deny}, withdraws},
		"default allow":                 {[]fsm.Op{deny, fsm.SetAccessDefault{}}, adds},
		"revocation":                    {[]fsm.Op{revoke}, withdraws},
	} {
		t.Run(name, func(t *testing.T) {
			n, last := nodeAt(fsm.Version7), len(c.ops)-1
			n.mustAll(t, c.ops[:last]...)
			want := n.View().Access
			index := n.mustAll(t, c.ops[last]).Index
			if c.want != adds {
				want.Narrowed = index
			}
			if c.want == withdraws {
				want.Withdrawn = index
			}
			if got := restored(t, snapshotOf(t, n.State)).View().Access; got != want {
				t.Errorf("after a snapshot: %+v, want %+v", got, want)
			}
			older := nodeAt(fsm.Version6)
			older.mustAll(t, c.ops...)
			if got := older.View().Access; got != (fsm.AccessIndexes{}) {
				t.Errorf("at version 6: %+v", got)
			}
		})
	}
}

func TestCommandPermittedBeforeAWithdrawalIsRefusedUnlessItWasApplied(t *testing.T) {
	n := nodeAt(fsm.Version7)
	early := fsm.Command{Request: fsm.RequestID{1}, Authority: n.View().Index, Op: fsm.CreateTopic{Name: "early"}}
	first := n.do(early)
	withdrawal := n.mustAll(t, mayOnlySubscribe("anonymous")).Index
	if again := n.do(early); first.Refused != nil || !again.Equal(first) {
		t.Errorf("a repeated command got %+v, and first %+v", again, first)
	}
	late := fsm.Command{Request: fsm.RequestID{2}, Authority: withdrawal - 1, Op: fsm.CreateTopic{Name: "late"}}
	if r := n.do(late); !errors.Is(r.Err(), fsm.ErrOutdated) || r.Index != n.View().Index || n.View().Graph.Len() != 1 {
		t.Errorf("an outdated command got %+v", r)
	}
	late.Authority = withdrawal
	if r := n.do(late); r.Refused != nil {
		t.Errorf("a current command got %v", r.Err())
	}
}

func TestAuthorityNeedsVersion7(t *testing.T) {
	ctx := fsm.WithAuthority(t.Context(), 9)
	if old, now := nodeAt(fsm.Version6).View().AuthorityIn(ctx), nodeAt(fsm.Version7).View().AuthorityIn(ctx); old != 0 || now != 9 {
		t.Errorf("got %d at version 6 and %d at version 7", old, now)
	}
}

func TestChangeOfOneGrantDoesNotVisitTheOthers(t *testing.T) {
	allocated := func(grants int) uint64 {
		var fill fsm.ChangeAccess
		for i := range grants {
			fill.Set = append(fill.Set, access.Grant{Who: fmt.Sprint("cert:c", i), Publish: []string{"a"}})
		}
		n := nodeAt(fsm.Version7)
		n.mustAll(t, addToken("root", fsm.RoleCluster), fill)
		token := addToken("app", fsm.RolePublish)
		token.Grant = &access.Grant{Publish: []string{"a"}}
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		n.mustAll(t, token, mayOnlySubscribe("cert:new", "a"), fsm.DropGrant{Who: "cert:new"})
		runtime.ReadMemStats(&after)
		return after.TotalAlloc - before.TotalAlloc
	}
	// One list of all grants takes more than 64 bytes for each.
	const many = access.MaxGrants - 2
	if got := allocated(many); got > 64*many {
		t.Errorf("three changes beside %d grants allocated %d bytes, and beside 10 grants %d", many, got, allocated(10))
	}
}
