package fsm_test

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"floe/fsm"
	"floe/topics"
	"floe/topics/access"
)

func billingWith(prefetch int) fsm.SetGroup {
	return fsm.SetGroup{Topic: "orders", Name: "billing", Prefetch: prefetch}
}

func prefetchOfBilling(v *fsm.View) int { return v.Graph.Prefetch("orders", "billing") }

func TestChangeOfAPrefetchKeepsTheSerialAndIsRecorded(t *testing.T) {
	for name, c := range map[string]struct {
		op      fsm.Op
		refused error
		want    int
	}{
		"declared again":   {op: billing, want: 4},
		"the same":         {op: billingWith(4), want: 4},
		"lowest":           {op: billingWith(1), want: 1},
		"highest":          {op: billingWith(256), want: 256},
		"removed":          {op: billingWith(0), want: 0},
		"too high":         {op: billingWith(257), refused: fsm.ErrGroup, want: 4},
		"negative":         {op: billingWith(-1), refused: fsm.ErrGroup, want: 4},
		"ordinary topic":   {op: fsm.SetGroup{Topic: "plain", Name: "billing", Prefetch: 1}, refused: fsm.ErrGroup, want: 4},
		"no topic":         {op: fsm.SetGroup{Topic: "none", Name: "billing", Prefetch: 1}, refused: topics.ErrNoTopic, want: 4},
		"twice in a batch": {op: fsm.Batch{Ops: []fsm.Op{billingWith(9), billingWith(2)}}, want: 2},
	} {
		t.Run(name, func(t *testing.T) {
			n := nodeForGroups(t, fsm.Version11)
			serial := n.op(billingWith(4)).Serial
			before := n.View()
			if err := n.op(c.op).Err(); !errors.Is(err, c.refused) {
				t.Fatalf("got %v, want %v", err, c.refused)
			}
			group := n.View().Graph.FindSubscription("orders", topics.GroupIdentity("billing"))
			if group.Prefetch != c.want || group.Serial != serial {
				t.Errorf("prefetch %d and serial %d, want %d and %d", group.Prefetch, group.Serial, c.want, serial)
			}
			changed := c.want != 4
			if differs := n.View().Digest() != before.Digest(); differs != changed {
				t.Errorf("the digest differs: %t, want %t", differs, changed)
			}
			records, _ := n.View().History.After(before.Index)
			if !changed {
				if len(records) != 0 {
					t.Errorf("the history has %+v", records[0])
				}
				return
			}
			want := []fsm.PrefetchChange{{Topic: "orders", Group: "billing", Was: 4, Is: c.want}}
			if len(records) != 1 || !slices.Equal(records[0].Prefetches, want) || len(records[0].Subscriptions) != 0 {
				t.Fatalf("the history has %+v, want only %v", records, want)
			}
			if r := records[0]; !r.Touches("orders") || r.Touches("plain") || !slices.Equal(r.TopicNames(), []string{"orders"}) {
				t.Errorf("the record names the topics %q", r.TopicNames())
			}
		})
	}
}

func TestSetGroupCountsOnlyAChange(t *testing.T) {
	n := nodeForGroups(t, fsm.Version11)
	var counts []int
	for _, prefetch := range []int{4, 4, 1, 0, 0} {
		counts = append(counts, int(n.op(billingWith(prefetch)).Count))
	}
	if want := []int{1, 0, 1, 1, 0}; !slices.Equal(counts, want) {
		t.Errorf("the counts are %v, want %v", counts, want)
	}
}

func TestReceiptsNeedADurablePolicy(t *testing.T) {
	err := fsm.Policy{Pattern: "a", MaxAge: time.Hour, Receipts: true}.Check()
	if err == nil || !strings.Contains(err.Error(), "--receipts needs --durable") {
		t.Errorf("got %v", err)
	}
}

func TestIceSubscriberGetsNoPrefetch(t *testing.T) {
	n := nodeForGroups(t, fsm.Version11)
	s := topics.Subscription{Identity: topics.Identity{Name: "screen"}, Proxy: []byte("p"), Prefetch: 3}
	s.Serial = n.op(fsm.Subscribe{Topic: "orders", Subscription: s}).Serial
	subscribed := n.View().Graph.FindSubscription("orders", s.Identity)
	n.mustAll(t, fsm.TakeOver{Topic: "orders", Subscription: s})
	takenOver := n.View().Graph.FindSubscription("orders", s.Identity)
	if subscribed.Prefetch != 0 || takenOver.Prefetch != 0 {
		t.Errorf("prefetch %d, and %d after a take-over", subscribed.Prefetch, takenOver.Prefetch)
	}
}

func TestPrefetchNeedsManageAndIsSeenOnlyWithItsTopic(t *testing.T) {
	n := nodeForGroups(t, fsm.Version11)
	n.mustAll(t, billing)
	index := n.View().Index
	n.mustAll(t, billingWith(2))
	table, err := access.NewTable([]access.Grant{
		{Who: "token:worker", Subscribe: []string{"orders"}}, {Who: "token:other", Manage: []string{"plain"}}})
	if err != nil {
		t.Fatal(err)
	}
	for who, want := range map[string]int{"token:worker": 1, "token:other": 0} {
		permissions := table.For(access.ParseClient(who))
		if n.View().Permits(permissions, billingWith(1)) == nil {
			t.Errorf("%s may set the prefetch", who)
		}
		if records, _ := n.View().VisibleTo(permissions).History.After(index); len(records) != want {
			t.Errorf("%s sees %d records, want %d", who, len(records), want)
		}
	}
}

func TestRevertAndInverseBringBackThePrefetch(t *testing.T) {
	drop := fsm.DropGroup(billing)
	for name, c := range map[string]struct {
		prefetch int
		ops      []fsm.Op
	}{
		"set":               {prefetch: 0, ops: []fsm.Op{billingWith(2)}},
		"changed twice":     {prefetch: 4, ops: []fsm.Op{billingWith(2), billingWith(3)}},
		"removed":           {prefetch: 4, ops: []fsm.Op{billingWith(0)}},
		"group removed":     {prefetch: 4, ops: []fsm.Op{billingWith(2), drop}},
		"back without":      {prefetch: 4, ops: []fsm.Op{drop, billing}},
		"back with one":     {prefetch: 0, ops: []fsm.Op{drop, billingWith(2)}},
		"topic destroyed":   {prefetch: 4, ops: []fsm.Op{fsm.DestroyTopic{Name: "orders"}}},
		"topic is replaced": {prefetch: 4, ops: []fsm.Op{fsm.DestroyTopic{Name: "orders"}, fsm.CreateTopic{Name: "orders"}, billingWith(2)}},
	} {
		for _, way := range []string{"revert", "inverse"} {
			t.Run(name+"/"+way, func(t *testing.T) {
				n := nodeForGroups(t, fsm.Version11)
				n.mustAll(t, billingWith(c.prefetch))
				before := n.View()
				n.mustAll(t, c.ops...)
				undo, err := n.View().RevertTo(before.Index)
				if err != nil {
					t.Fatal(err)
				}
				if way == "inverse" {
					undo = fsm.Batch{Ops: before.Inverse(fsm.Batch{Ops: c.ops}, n.View())}
				}
				n.mustAll(t, undo)
				if got := prefetchOfBilling(n.View()); got != c.prefetch || !n.View().Graph.HasGroup("orders", "billing") {
					t.Errorf("prefetch %d in the groups %q, want %d", got, n.View().Graph.Topic("orders").Groups(), c.prefetch)
				}
				if again, err := n.View().RevertTo(before.Index); err != nil || len(again.Ops) != 0 {
					t.Errorf("a second revert has %v: %v", again.Ops, err)
				}
			})
		}
	}
}

func TestRestoreTakesThePrefetchOfTheBackupAndKeepsTheSerial(t *testing.T) {
	for _, saved := range []int{0, 4} {
		n := nodeForGroups(t, fsm.Version11)
		serial := n.op(billingWith(saved)).Serial
		backup := n.View()
		n.mustAll(t, billingWith(9))
		online, err := fsm.CommitRestore{Replace: true}.Preview(n.View(), backup)
		if err != nil {
			t.Fatal(err)
		}
		offline, err := backup.Restored(n.View(), fsm.CommitRestore{})
		if err != nil {
			t.Fatal(err)
		}
		for _, v := range []*fsm.View{online, offline} {
			if group := v.Graph.FindSubscription("orders", topics.GroupIdentity("billing")); group.Prefetch != saved || group.Serial != serial {
				t.Errorf("prefetch %d and serial %d, want %d and %d", group.Prefetch, group.Serial, saved, serial)
			}
		}
	}
}
