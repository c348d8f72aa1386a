package fsm_test

import (
	"bytes"
	"errors"
	"slices"
	"strings"
	"testing"

	"floe/fsm"
	"floe/topics"
	"floe/topics/access"
)

var (
	billing       = fsm.AddGroup{Topic: "orders", Name: "billing"}
	durableOrders = fsm.SetPolicy{Policy: fsm.Policy{Pattern: "orders", Durable: true}}
)

func nodeForGroups(t *testing.T, version uint32) *node {
	n := nodeAt(version)
	n.mustAll(t, fsm.CreateTopic{Name: "orders"}, fsm.CreateTopic{Name: "plain"}, durableOrders)
	return n
}

func TestChangesOfAQueueGroup(t *testing.T) {
	asIce := topics.Subscription{Identity: topics.GroupIdentity("billing"), Proxy: []byte("p")}
	dropPolicy := fsm.DropPolicy{Pattern: "orders"}
	for name, c := range map[string]struct {
		op      fsm.Op
		refused error
		groups  []string
	}{
		"declared again":      {op: billing, groups: []string{"billing"}},
		"another":             {op: fsm.AddGroup{Topic: "orders", Name: "Audit:v2.é"}, groups: []string{"billing", "Audit:v2.é"}},
		"ordinary topic":      {op: fsm.AddGroup{Topic: "plain", Name: "g"}, refused: fsm.ErrGroup},
		"no topic":            {op: fsm.AddGroup{Topic: "none", Name: "g"}, refused: topics.ErrNoTopic},
		"Ice subscriber's":    {op: fsm.AddGroup{Topic: "orders", Name: "ice"}, refused: fsm.ErrGroup},
		"removed":             {op: fsm.DropGroup(billing)},
		"unknown removed":     {op: fsm.DropGroup{Topic: "orders", Name: "other"}, refused: fsm.ErrNoGroup},
		"Ice one removed":     {op: fsm.DropGroup{Topic: "orders", Name: "ice"}, refused: fsm.ErrNoGroup},
		"Ice subscribes":      {op: fsm.Subscribe{Topic: "orders", Subscription: asIce}, refused: topics.ErrSubscribed},
		"Ice unsubscribes":    {op: fsm.Unsubscribe{Topic: "orders", Identity: asIce.Identity}, refused: fsm.ErrDenied},
		"subscribed as group": {op: fsm.Subscribe{Topic: "orders", Subscription: topics.Subscription{Group: "x"}}, groups: []string{"billing"}},
		"deny":                {op: fsm.SetAccessDefault{Deny: true}, groups: []string{"billing"}},
		"policy removed":      {op: dropPolicy, refused: fsm.ErrGroup},
		"policy weakened":     {op: fsm.SetPolicy{Policy: fsm.Policy{Pattern: "orders", MaxAge: 1e9}}, refused: fsm.ErrGroup},
		"policy, then group":  {op: fsm.Batch{Ops: []fsm.Op{dropPolicy, fsm.DropGroup(billing)}}},
		"policy replaced": {groups: []string{"billing"},
			op: fsm.Batch{Ops: []fsm.Op{dropPolicy, fsm.SetPolicy{Policy: fsm.Policy{Pattern: ">", Durable: true}}}}},
	} {
		t.Run(name, func(t *testing.T) {
			n := nodeForGroups(t, fsm.Version10)
			n.mustAll(t, billing, fsm.Subscribe{Topic: "orders", Subscription: topics.Subscription{Identity: topics.GroupIdentity("ice")}})
			if err := n.op(c.op).Err(); !errors.Is(err, c.refused) {
				t.Fatalf("got %v, want %v", err, c.refused)
			}
			if c.refused != nil {
				c.groups = []string{"billing"}
			}
			if got := n.View().Graph.Topic("orders").Groups(); !slices.Equal(got, c.groups) {
				t.Errorf("groups %q, want %q", got, c.groups)
			}
		})
	}
}

func TestQueueGroupIsNeitherTakenOverNorReaped(t *testing.T) {
	n := nodeForGroups(t, fsm.Version10)
	s := topics.Subscription{Identity: topics.GroupIdentity("billing"), Proxy: []byte("p"), Serial: n.op(billing).Serial}
	if err := n.op(fsm.TakeOver{Topic: "orders", Subscription: s}).Err(); !errors.Is(err, topics.ErrSubscribed) {
		t.Errorf("take-over: %v", err)
	}
	n.mustAll(t, fsm.Reap{Verdicts: []fsm.Verdict{{Topic: n.View().Graph.ID("orders"), Identity: s.Identity, Serial: s.Serial}}})
	if !n.View().Graph.HasGroup("orders", "billing") {
		t.Error("the group is gone")
	}
}

func TestInvalidGroupNamesAreRefused(t *testing.T) {
	for _, name := range []string{"", "a b", "a\tb", "a\u00a0b", "a/b", `a\b`, `"`, "*", "a.>", "\xff", "\x1b[2J", strings.Repeat("x", 256)} {
		if err := nodeForGroups(t, fsm.Version10).op(fsm.AddGroup{Topic: "orders", Name: name}).Err(); !errors.Is(err, fsm.ErrGroup) {
			t.Errorf("%q: %v", name, err)
		}
	}
	if err := fsm.CheckGroupName(strings.Repeat("x", 255)); err != nil {
		t.Error(err)
	}
}

func TestGroupsNeedManage(t *testing.T) {
	v := nodeForGroups(t, fsm.Version10).View()
	table, err := access.NewTable([]access.Grant{
		{Who: "token:worker", Subscribe: []string{">"}, Publish: []string{">"}}, {Who: "token:owner", Manage: []string{"orders"}}})
	if err != nil {
		t.Fatal(err)
	}
	for _, op := range []fsm.Op{billing, fsm.DropGroup(billing)} {
		worker, owner := v.Permits(table.For(access.ParseClient("token:worker")), op), v.Permits(table.For(access.ParseClient("token:owner")), op)
		if worker == nil || owner != nil {
			t.Errorf("%T: the worker gets %v, and the owner %v", op, worker, owner)
		}
	}
}

func TestRevertAndInverseUndoChangesOfGroups(t *testing.T) {
	audit := fsm.AddGroup{Topic: "orders", Name: "audit"}
	for name, ops := range map[string][]fsm.Op{
		"added":     {audit},
		"removed":   {fsm.DropGroup(billing)},
		"replaced":  {fsm.DropGroup(billing), audit},
		"destroyed": {fsm.DestroyTopic{Name: "orders"}},
		"recreated": {fsm.DestroyTopic{Name: "orders"}, fsm.CreateTopic{Name: "orders"}, audit},
	} {
		for _, way := range []string{"revert", "inverse"} {
			t.Run(name+"/"+way, func(t *testing.T) {
				n := nodeForGroups(t, fsm.Version10)
				n.mustAll(t, billing)
				before, batch := n.View(), fsm.Batch{Ops: ops}
				n.mustAll(t, batch)
				undo, err := n.View().RevertTo(before.Index)
				if err != nil {
					t.Fatal(err)
				}
				if way == "inverse" {
					undo = fsm.Batch{Ops: before.Inverse(batch, n.View())}
				}
				n.mustAll(t, undo)
				if got := n.View().Graph.Topic("orders").Groups(); !slices.Equal(got, []string{"billing"}) {
					t.Errorf("groups %q", got)
				}
			})
		}
	}
}

func TestGroupNeedsVersion10(t *testing.T) {
	n := nodeForGroups(t, fsm.Version9)
	if _, _, err := n.View().Simulate(billing); !errors.Is(err, fsm.ErrVersion) {
		t.Errorf("dry run: %v", err)
	}
	if err := n.op(billing).Err(); !errors.Is(err, fsm.ErrVersion) {
		t.Errorf("applied at version 9: %v", err)
	}
}

func TestRestoreKeepsTheGroupsOfABackup(t *testing.T) {
	for _, version := range []uint32{fsm.Version9, fsm.Version10} {
		n := nodeForGroups(t, version)
		declared := n.op(billing).Refused == nil
		var file bytes.Buffer
		if err := n.View().WriteBackup(&file); err != nil {
			t.Fatal(err)
		}
		backup, err := fsm.ReadBackup(&file)
		if err != nil {
			t.Fatal(err)
		}
		running := nodeAt(version).View()
		offline, err := backup.Restored(nil, fsm.CommitRestore{})
		online, failed := fsm.CommitRestore{}.Preview(running, backup)
		if err := errors.Join(err, failed, running.Restorable(backup)); err != nil {
			t.Fatal(err)
		}
		for _, v := range []*fsm.View{offline, online} {
			if v.Version != version || v.Graph.HasGroup("orders", "billing") != declared {
				t.Errorf("a backup of version %d gives version %d with the groups %q", version, v.Version, v.Graph.Topic("orders").Groups())
			}
		}
	}
}
