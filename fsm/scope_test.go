package fsm_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"floe/fsm"
	"floe/topics"
)

func nodeForScopes(t *testing.T) *node {
	n := nodeForGroups(t, fsm.Version13)
	n.mustAll(t, billing, fsm.CreateTopic{Name: "audit"}, fsm.CreateTopic{Name: "robot.a"}, setLatest("robot.>"),
		fsm.Link{From: "plain", To: "audit"}, subscribeAs("10.0.5.1", "plain"),
		mayOnlySubscribe("10.0.0.0/8", "plain"), mayOnlySubscribe("10.0.5.0/24", "plain", "audit"))
	return n
}

func plannedScope(t *testing.T, n *node, op fsm.Op) fsm.Scope {
	t.Helper()
	after, _, err := n.View().Simulate(op)
	if err != nil {
		t.Fatal(err)
	}

	scope := fsm.ScopeOf(op, n.View(), after)
	if !scope.Valid() {
		t.Fatalf("the scope %q is invalid", scope)
	}
	return scope
}

func TestCommandIsRefusedOnlyIfItExceedsItsScope(t *testing.T) {
	type ops = []fsm.Op
	destroy := fsm.DestroyTopic{Name: "plain"}
	graph := nodeForScopes(t).View().Graph
	unlink := fsm.Unlink{From: "plain", Target: graph.Identity(graph.Topic("audit"))}
	weaken := setPolicy("orders", true, time.Minute, 0)
	revoke := fsm.DropGrant{Who: "10.0.5.0/24"}
	unrelated := ops{fsm.CreateTopic{Name: "x"}, fsm.Link{From: "x", To: "audit"}, subscribeAs("cert:x", "x"),
		setPolicy("x", true, 0, 0), mayOnlySubscribe("cert:y", "x")}

	for name, c := range map[string]struct {
		op        fsm.Op
		meanwhile ops
		want      error
	}{
		"destroy, unrelated":    {destroy, unrelated, nil},
		"destroy, less":         {destroy, ops{unlink}, nil},
		"destroy, link out":     {destroy, ops{fsm.Link{From: "plain", To: "orders"}}, fsm.ErrChanged},
		"destroy, link in":      {destroy, ops{fsm.Link{From: "audit", To: "plain"}}, fsm.ErrChanged},
		"destroy, subscriber":   {destroy, ops{subscribeAs("cert:x", "plain")}, fsm.ErrChanged},
		"destroy, replaced":     {destroy, ops{destroy, fsm.CreateTopic{Name: "plain"}}, fsm.ErrChanged},
		"destroy, made durable": {destroy, ops{setPolicy("plain", true, 0, 0)}, fsm.ErrChanged},
		"destroy, made latest":  {destroy, ops{setLatest("plain")}, fsm.ErrChanged},
		"unlink, unrelated":     {unlink, ops{fsm.Link{From: "plain", To: "orders"}}, nil},
		"unlink, replaced":      {unlink, ops{unlink, fsm.Link{From: "plain", To: "audit"}}, fsm.ErrChanged},
		"group, another":        {fsm.DropGroup(billing), ops{fsm.AddGroup{Topic: "orders", Name: "other"}}, nil},
		"group, replaced":       {fsm.DropGroup(billing), ops{fsm.DropGroup(billing), billing}, fsm.ErrChanged},
		"policy, unrelated":     {weaken, unrelated, nil},
		"policy, replaced":      {setPolicy("audit", true, 0, 0), ops{setPolicy("audit", false, 0, time.Hour)}, fsm.ErrChanged},
		"policy, a receiver":    {setPolicy("audit", false, 0, time.Hour), ops{subscribeAs("cert:x", "audit")}, fsm.ErrChanged},
		"latest, unrelated":     {fsm.DropPolicy{Pattern: "robot.>"}, unrelated, nil},
		"latest, more values":   {fsm.DropPolicy{Pattern: "robot.>"}, ops{fsm.CreateTopic{Name: "robot.b"}}, fsm.ErrChanged},
		"grant, unrelated":      {revoke, unrelated, nil},
		"grant, subscriber":     {revoke, ops{subscribeAs("10.0.5.2", "audit")}, fsm.ErrChanged},
		"grant, wider fallback": {revoke, ops{mayOnlySubscribe("10.0.0.0/8", ">")}, fsm.ErrChanged},
	} {
		t.Run(name, func(t *testing.T) {
			n := nodeForScopes(t)
			scope := plannedScope(t, n, c.op)
			n.mustAll(t, c.meanwhile...)
			before := n.View().Digest()

			err := n.do(fsm.Command{Op: c.op, Scope: scope}).Err()
			if !errors.Is(err, c.want) {
				t.Fatalf("got %v, want %v", err, c.want)
			}
			if isUnchanged := n.View().Digest() == before; isUnchanged != (c.want != nil) {
				t.Errorf("the state is unchanged: %t", isUnchanged)
			}
		})
	}
}

func TestScopeOfALargeChangeIsShortAndStillLimitsIt(t *testing.T) {
	n := nodeForScopes(t)
	for i := range 1000 {
		n.mustAll(t, fsm.CreateTopic{Name: fmt.Sprint("robot.", i)})
	}
	op := fsm.DropPolicy{Pattern: "robot.>"}
	outdated := plannedScope(t, n, op)
	n.mustAll(t, fsm.CreateTopic{Name: "robot.new"})

	if err := n.do(fsm.Command{Op: op, Scope: outdated}).Err(); !errors.Is(err, fsm.ErrChanged) {
		t.Errorf("outdated scope: %v", err)
	}
	if err := n.do(fsm.Command{Op: op, Scope: plannedScope(t, n, op)}).Err(); err != nil {
		t.Errorf("current scope: %v", err)
	}
}

func TestRestoreIsRefusedIfItWouldRemoveMoreThanItsPlan(t *testing.T) {
	for name, c := range map[string]struct {
		meanwhile fsm.Op
		want      error
	}{
		"nothing": {fsm.Barrier{}, nil},
		"topic":   {fsm.CreateTopic{Name: "new"}, fsm.ErrChanged},
		"routes":  {assignMEID("new"), fsm.ErrChanged},
		"slice":   {sliceOf("a.ice", "module A {}"), fsm.ErrChanged},
	} {
		n := nodeForScopes(t)
		backup := n.View()
		n.mustAll(t, fsm.CreateTopic{Name: "shown"})
		ops := replaceWith(t, backup, false)
		after, err := ops[1].(fsm.CommitRestore).Preview(n.View(), backup)
		if err != nil {
			t.Fatal(err)
		}
		scope := fsm.ScopeOf(ops[1], n.View(), after)

		n.mustAll(t, c.meanwhile, ops[0])
		if err := n.do(fsm.Command{Op: ops[1], Scope: scope}).Err(); !errors.Is(err, c.want) {
			t.Errorf("%s: got %v, want %v", name, err, c.want)
		}
	}
}

func TestScopeFollowsTokensDefaultsAndBacklogs(t *testing.T) {
	type ops = []fsm.Op
	root, other := addToken("root", fsm.RoleCluster), addToken("other", fsm.RoleCluster)
	deny, allow := fsm.SetAccessDefault{Deny: true}, fsm.SetAccessDefault{}
	far := fsm.Link{From: "audit", Remote: &topics.Remote{Identity: topics.Identity{Name: "far"}, Proxy: []byte{1}}}
	destroy := fsm.DestroyTopic{Name: "audit"}
	durable := setPolicy("audit", true, 0, 0)
	limit := mayOnlySubscribe("token:other", "x")
	renewed := other
	renewed.Token.Made++

	for name, c := range map[string]struct {
		before    ops
		op        fsm.Op
		meanwhile ops
		want      error
	}{
		"token, another is added":  {ops{root, other}, fsm.DropToken{Name: "other"}, ops{addToken("third", fsm.RoleCluster)}, nil},
		"token, now the last":      {ops{root, other}, fsm.DropToken{Name: "other"}, ops{fsm.DropToken{Name: "root"}}, fsm.ErrChanged},
		"token, replaced":          {ops{root, other}, fsm.DropToken{Name: "other"}, ops{fsm.DropToken{Name: "other"}, renewed}, fsm.ErrChanged},
		"default, a new token":     {ops{root, deny}, allow, ops{other}, fsm.ErrChanged},
		"default, a limited token": {ops{root, deny}, allow, ops{other, limit}, nil},
		"default, set meanwhile":   {nil, allow, ops{deny}, fsm.ErrChanged},
		"grant, a higher role": {ops{root, addToken("other", fsm.RoleRead), limit}, fsm.DropGrant{Who: "token:other"},
			ops{fsm.DropToken{Name: "other"}, other, limit}, fsm.ErrChanged},
		"durable, no backlog":    {nil, destroy, ops{durable}, nil},
		"durable, a remote link": {ops{far}, destroy, ops{durable}, fsm.ErrChanged},
	} {
		t.Run(name, func(t *testing.T) {
			n := nodeForScopes(t)
			n.mustAll(t, c.before...)
			scope := plannedScope(t, n, c.op)
			n.mustAll(t, c.meanwhile...)

			if err := n.do(fsm.Command{Op: c.op, Scope: scope}).Err(); !errors.Is(err, c.want) {
				t.Errorf("got %v, want %v", err, c.want)
			}
		})
	}
}

func TestScopeOfARemovalByNameAdmitsLessAtAnySize(t *testing.T) {
	n := nodeForScopes(t)
	for i := range 300 {
		name := fmt.Sprint("source", i)
		n.mustAll(t, fsm.CreateTopic{Name: name}, fsm.Link{From: name, To: "audit"})
	}
	op := fsm.DestroyTopic{Name: "audit"}
	scope := plannedScope(t, n, op)
	n.mustAll(t, fsm.DestroyTopic{Name: "source7"})

	if err := n.do(fsm.Command{Op: op, Scope: scope}).Err(); err != nil {
		t.Error(err)
	}
}

func TestScopeIsTheSameOnEveryReplica(t *testing.T) {
	n := nodeForScopes(t)
	backup := n.View()
	for i := range 50 {
		n.mustAll(t, fsm.CreateTopic{Name: fmt.Sprint("new", i)})
	}
	first := fsm.ScopeOf(fsm.CommitRestore{}, n.View(), backup)

	wantEqual(t, "hashes", strings.Count(string(first), "."), 50)
	wantEqual(t, "second scope", fsm.ScopeOf(fsm.CommitRestore{}, n.View(), backup), first)
}

func TestScopeSyntax(t *testing.T) {
	const hash = ".0123456789abcdef"
	for scope, want := range map[string]bool{
		"0": true, "7" + hash: true, "7" + strings.Repeat(hash, 200): true,
		"": false, hash: false, "7.abc": false, "-1": false, "7" + strings.Repeat(hash, 201): false,
	} {
		wantEqual(t, fmt.Sprintf("%.40q", scope), fsm.Scope(scope).Valid(), want)
	}
}
