package fsm_test

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"floe/fsm"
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
