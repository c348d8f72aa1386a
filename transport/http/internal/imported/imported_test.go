package imported_test

import (
	"context"
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"floe/fsm"
	"floe/scripts/floetest/apitest"
	"floe/scripts/floetest/memnet"
	"floe/scripts/floetest/needs"
	"floe/topics"
	"floe/topics/access"
	"floe/transport/http/internal/imported"
	"floe/transport/ice/proto"
)

var deny = fsm.SetAccessDefault{Deny: true}

// cluster is a state with the topic T.
type cluster struct{ *apitest.Group }

func newCluster(ops ...fsm.Op) cluster {
	c := cluster{apitest.NewGroup()}
	c.Must(fsm.CreateTopic{Name: "T"})
	c.Must(ops...)
	return c
}

func (c cluster) ReadAll(ctx context.Context) (*fsm.View, error) { return c.Read(ctx) }

func (c cluster) Propose(ctx context.Context, op fsm.Op) (fsm.Result, error) {
	return c.Group.Propose(ctx, op, "")
}

func (c cluster) change(t *testing.T, op fsm.Op) error {
	keeper := imported.Keeper{LookUp: lookUp}
	_, err := keeper.Propose(t.Context(), c, op)
	return err
}

func (c cluster) subscription() *topics.Subscription {
	return c.View().Graph.FindSubscription("T", topics.Identity{Name: "s"})
}

// lookUp knows two names, and gets no response for any other.
func lookUp(ctx context.Context, host string) ([]netip.Addr, error) {
	switch host {
	case "inside":
		return []netip.Addr{netip.MustParseAddr("::ffff:10.1.0.7")}, nil
	case "outside":
		return []netip.Addr{netip.MustParseAddr("10.9.0.7")}, nil
	}
	<-ctx.Done()
	return nil, ctx.Err()
}

func subscribe(t *testing.T, proxy, owner string) fsm.Op {
	t.Helper()
	p, err := proto.ParseProxy(proxy)
	if err != nil {
		t.Fatal(err)
	}
	s := topics.Subscription{Identity: topics.Identity(p.Identity), Proxy: proto.AppendProxy(nil, &p, proto.Encoding11), Owner: owner}
	return fsm.Subscribe{Topic: "T", Subscription: s}
}

func grant(who string, subscribe ...string) fsm.SetGrant {
	return fsm.SetGrant{Grant: access.Grant{Who: who, Subscribe: subscribe}}
}

func TestChangeOfAccessJudgesAnImportByTheAddressesInItsProxy(t *testing.T) {
	const inside = "s:tcp -h 10.1.0.50 -p 1"
	network := grant("10.1.0.0/24", "T")
	importer := fsm.SetToken{Token: fsm.Token{Name: "op", Role: fsm.RoleOperate, Hash: fsm.HashToken("op")}}
	for name, c := range map[string]struct {
		proxy, owner string
		state        []fsm.Op // the default is network
		change       fsm.Op   // the default is deny
		// If both are empty, the subscription goes.
		wantOwner, wantRefusal string
	}{
		"address":               {proxy: inside, wantOwner: "10.1.0.50"},
		"second address":        {proxy: "s:tcp -h 172.17.0.1 -p 1:tcp -h 10.1.0.50 -p 1", wantOwner: "10.1.0.50"},
		"IPv6":                  {proxy: `s:tcp -h "fd00::5" -p 1`, state: []fsm.Op{grant("fd00::/64", "T")}, wantOwner: "fd00::5"},
		"ssl":                   {proxy: "s -s:ssl -h 10.1.0.50 -p 1", wantOwner: "10.1.0.50"},
		"name":                  {proxy: "s:tcp -h inside -p 1", wantOwner: "10.1.0.7"},
		"dead name, then known": {proxy: "s:tcp -h dead -p 1:tcp -h inside -p 1", wantOwner: "10.1.0.7"},
		"other network":         {proxy: "s:tcp -h 10.9.0.50 -p 1:ssl -h outside -p 1"},
		"other topic":           {proxy: inside, state: []fsm.Op{grant("10.1.0.0/24", "U")}},
		"narrower range":        {proxy: inside, state: []fsm.Op{network, grant("10.1.0.50/32")}},
		"known subscriber":      {proxy: inside, owner: "10.9.0.50"},
		"imported by a token":   {proxy: inside, owner: "token:op", state: []fsm.Op{importer, network}, wantOwner: "10.1.0.50"},
		"importer is limited":   {proxy: inside, owner: "token:op", state: []fsm.Op{importer}, change: grant("token:op")},
		"anonymous is limited":  {proxy: inside, change: grant("anonymous"), wantOwner: "10.1.0.50"},
		"anonymous is revoked": {proxy: inside, state: []fsm.Op{network, grant("anonymous", "T"), deny},
			change: fsm.DropGrant{Who: "anonymous"}, wantOwner: "10.1.0.50"},
		"granted by the same change": {proxy: inside, state: []fsm.Op{grant("10.1.0.0/24")},
			change: fsm.Batch{Ops: []fsm.Op{fsm.ChangeAccess{Set: []access.Grant{network.Grant}, Default: "deny"}}}, wantOwner: "10.1.0.50"},
		"destroyed topic": {proxy: "s@Adapter",
			change: fsm.Batch{Ops: []fsm.Op{fsm.ChangeAccess{Default: "deny"}, fsm.DestroyTopic{Name: "T"}}}},
		"multicast": {proxy: "s -d:udp -h 239.1.1.1 -p 1", wantRefusal: "floe unsubscribe T s,"},
		"adapter":   {proxy: "s@Adapter", wantRefusal: "floe unsubscribe T s,"},
		"dead name": {proxy: "s:tcp -h 10.9.0.50 -p 1:tcp -h dead -p 1", wantRefusal: "floe unsubscribe T s,"},
		"ssl beside a certificate's grant": {proxy: "s:ssl -h 10.9.0.50 -p 1", state: []fsm.Op{grant("cert:app", "T")},
			wantRefusal: "grant its address 10.9.0.50"},
		"tcp beside a certificate's grant": {proxy: "s:tcp -h 10.9.0.50 -p 1", state: []fsm.Op{grant("cert:app", "T")}},
	} {
		t.Run(name, func(t *testing.T) {
			memnet.Test(t, func(t *testing.T) {
				if c.state == nil {
					c.state = []fsm.Op{network}
				}
				if c.change == nil {
					c.change = deny
				}
				state := newCluster(subscribe(t, c.proxy, c.owner))
				state.Must(c.state...)
				before, serial, begun := state.View(), state.subscription().Serial, time.Now()

				err := state.change(t, c.change)
				if took := time.Since(begun); took > 2*time.Second {
					t.Errorf("it took %v", took)
				}
				if c.wantRefusal != "" {
					if err == nil || !strings.Contains(err.Error(), c.wantRefusal) || state.View().Index != before.Index {
						t.Errorf("got %v, want %q and no change", err, c.wantRefusal)
					}
					return
				}
				if err != nil || state.View().Index != before.Index+1 || state.View().Grants == before.Grants {
					t.Fatalf("got %v, want the change in one entry", err)
				}
				s := state.subscription()
				if c.wantOwner == "" && s != nil {
					t.Errorf("it stays: %+v", s)
				}
				if c.wantOwner != "" && (s == nil || s.Owner != c.wantOwner || s.ByAdmin || s.Serial != serial) {
					t.Errorf("got %+v, want the owner %s and the serial %d", s, c.wantOwner, serial)
				}
			})
		})
	}
}

func TestKeptImportOfAnAdministratorDependsOnItsNetworksGrant(t *testing.T) {
	op := subscribe(t, "s:tcp -h 10.1.0.50 -p 1", "token:root").(fsm.Subscribe)
	op.Subscription.ByAdmin = true
	root := fsm.SetToken{Token: fsm.Token{Name: "root", Role: fsm.RoleCluster, Hash: fsm.HashToken("root")}}
	state := newCluster(root, op, grant("10.1.0.0/24", "T"))

	if err := state.change(t, grant("token:root")); err != nil {
		t.Fatal(err)
	}
	if s := state.subscription(); s == nil || s.Owner != "10.1.0.50" || s.ByAdmin {
		t.Errorf("got %+v, want a subscription of 10.1.0.50 that is not exempt", s)
	}
}

func TestChangeThatRemovesNoImportIsProposedUnchanged(t *testing.T) {
	state := newCluster(subscribe(t, "s@Adapter", ""))
	if err := state.change(t, grant("10.1.0.0/24", "T")); err != nil {
		t.Fatal(err)
	}
	if op := state.Proposals()[0].Op; op.Kind() != fsm.KindSetGrant || state.subscription().Owner != "" {
		t.Errorf("proposed %+v", op)
	}
}

func TestSubscriberThatLeavesDuringTheChangeDoesNotReturn(t *testing.T) {
	state := newCluster(subscribe(t, "s:tcp -h 10.1.0.50 -p 1", ""), grant("10.1.0.0/24", "T"))
	state.Interleave(fsm.Unsubscribe{Topic: "T", Identity: topics.Identity{Name: "s"}})

	err := state.change(t, deny)
	if err != nil || state.subscription() != nil || !state.View().Grants.Policy().Deny {
		t.Errorf("got %v and %+v", err, state.subscription())
	}
}

func TestBusyGraphDoesNotPreventTheChange(t *testing.T) {
	state := newCluster(subscribe(t, "s:tcp -h 10.1.0.50 -p 1", ""), grant("10.1.0.0/24", "T"))
	state.Intercept(func(fsm.Op) error {
		state.Must(fsm.CreateTopic{Name: fmt.Sprint("t", state.View().Index)})
		return nil
	})

	err := state.change(t, deny)
	if err != nil || state.subscription() == nil || !state.View().Grants.Policy().Deny {
		t.Errorf("got %v and %+v", err, state.subscription())
	}
}

func TestTakeOversThatExceedALogEntryGoFirst(t *testing.T) {
	needs.Time(t)
	const count = 9000
	state := newCluster(grant("10.1.0.0/24", "T"))
	for part := range count / 1000 {
		var batch fsm.Batch
		for i := range 1000 {
			batch.Ops = append(batch.Ops, subscribe(t, fmt.Sprintf("s%d-%d:ws -h 10.1.0.50 -p 1 -r /%01000d", part, i, 0), ""))
		}
		state.Must(batch)
	}
	index := state.View().Index

	if err := state.change(t, deny); err != nil {
		t.Fatal(err)
	}
	v := state.View()
	if kept := len(v.Graph.Topic("T").Subscriptions); kept != count || !v.Grants.Policy().Deny || v.Index == index+1 {
		t.Errorf("%d subscriptions stay after %d entries", kept, v.Index-index)
	}
}

// importByAdmin returns the subscription that an administrator's certificate or token has imported.
func importByAdmin(t *testing.T, proxy, owner string) fsm.Op {
	op := subscribe(t, proxy, owner).(fsm.Subscribe)
	op.Subscription.ByAdmin = true
	return op
}

func TestImportGoesIfAChangeTakesAccessFromItsLastAddress(t *testing.T) {
	const inside = "s:tcp -h 10.1.0.50 -p 1"
	network, withdrawal := grant("10.1.0.0/24", "T"), grant("10.1.0.0/24")
	granted, unrelated := []fsm.Op{network, deny}, grant("10.2.0.0/24", "T")
	for name, c := range map[string]struct {
		proxy  string
		state  []fsm.Op
		change fsm.Op
		want   string // goes, stays, warns or refuses
	}{
		"empty grant":            {inside, granted, withdrawal, "goes"},
		"revoked grant":          {inside, granted, fsm.DropGrant{Who: "10.1.0.0/24"}, "goes"},
		"narrower range":         {inside, granted, grant("10.1.0.50/32"), "goes"},
		"empty grant at allow":   {inside, nil, withdrawal, "goes"},
		"deny without a grant":   {inside, nil, deny, "goes"},
		"name":                   {"s:tcp -h inside -p 1", granted, withdrawal, "goes"},
		"deny with a grant":      {inside, []fsm.Op{network}, deny, "stays"},
		"name with a grant":      {"s:tcp -h inside -p 1", []fsm.Op{network}, deny, "stays"},
		"unrelated":              {inside, granted, unrelated, "stays"},
		"unrelated at allow":     {inside, nil, unrelated, "stays"},
		"second address":         {inside + ":tcp -h 10.2.0.1 -p 1", []fsm.Op{network, unrelated, deny}, withdrawal, "stays"},
		"never granted":          {inside, []fsm.Op{deny}, unrelated, "warns"},
		"ssl":                    {"s:ssl -h 10.1.0.50 -p 1", granted, withdrawal, "warns"},
		"adapter at allow":       {"s@Adapter", nil, withdrawal, "stays"},
		"adapter at deny":        {"s@Adapter", granted, withdrawal, "warns"},
		"adapter before deny":    {"s@Adapter", nil, deny, "refuses"},
		"address and dead name":  {inside + ":tcp -h dead -p 1", granted, withdrawal, "refuses"},
		"destroyed in the batch": {inside, granted, fsm.Batch{Ops: []fsm.Op{fsm.ChangeAccess{Set: []access.Grant{withdrawal.Grant}}, fsm.DestroyTopic{Name: "T"}}}, "goes"},
	} {
		for _, owner := range []string{"cert:root", "token:root"} {
			t.Run(name+" "+owner, func(t *testing.T) {
				memnet.Test(t, func(t *testing.T) {
					state := newCluster(c.state...)
					state.Must(importByAdmin(t, c.proxy, owner))
					before := state.View().Index

					keeper := imported.Keeper{LookUp: lookUp}
					_, err := keeper.Propose(t.Context(), state, c.change)
					got := "stays"
					switch {
					case err != nil && strings.Contains(err.Error(), "floe unsubscribe T s") && state.View().Index == before:
						got = "refuses"
					case err != nil || state.View().Index != before+1:
						t.Fatalf("got %v, want the change in one entry", err)
					case state.subscription() == nil:
						got = "goes"
					case len(keeper.Warnings()) > 0:
						got = "warns"
					}
					if got != c.want {
						t.Errorf("it %s, but should be as %q; warnings: %q", got, c.want, keeper.Warnings())
					}
				})
			})
		}
	}
}

func TestHistoryShowsTheRemovalOfAnImportAsPartOfTheChangeOfAccess(t *testing.T) {
	state := newCluster(subscribe(t, "s:tcp -h 10.1.0.50 -p 1", ""))
	index := state.View().Index
	if err := state.change(t, grant("10.1.0.0/24")); err != nil {
		t.Fatal(err)
	}

	changes, _ := state.View().History.After(index)
	if len(changes) != 1 || changes[0].Kind != fsm.KindBatch || len(changes[0].Subscriptions) != 1 || !strings.Contains(changes[0].Name, "grant 10.1.0.0/24") {
		t.Errorf("got %+v", changes)
	}
}

func TestCertificatesOwnSubscriptionIsNotJudgedByItsAddress(t *testing.T) {
	recorded := importByAdmin(t, "s:tcp -h 10.1.0.50 -p 1", "cert:app").(fsm.Subscribe)
	recorded.Subscription.Credentials = []topics.Credential{{ID: "c1", Ends: 1 << 40}}
	unrecorded := subscribe(t, "s:tcp -h 10.1.0.50 -p 1", "cert:app")
	for _, op := range []fsm.Op{recorded, unrecorded} {
		state := newCluster(op, grant("cert:app", "T"))
		if err := state.change(t, deny); err != nil || state.subscription() == nil {
			t.Errorf("%+v: got %v and %+v", op, err, state.subscription())
		}
	}
}

func TestImportNamesTheSubscribersThatLackAGrant(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		var ops []fsm.Op
		for _, proxy := range []string{"a:tcp -h 10.1.0.50 -p 1", "b:tcp -h inside -p 1", "c:tcp -h outside -p 1", "d@Adapter"} {
			ops = append(ops, importByAdmin(t, proxy, "cert:root"))
		}
		keeper := imported.Keeper{LookUp: lookUp}

		state := newCluster(grant("10.1.0.0/24", "T"))
		if got := keeper.MissingGrants(t.Context(), state.View(), ops); len(got) > 0 {
			t.Errorf("under allow: %q", got)
		}

		state.Must(deny)
		got := keeper.MissingGrants(t.Context(), state.View(), ops)
		if len(got) != 2 || !strings.Contains(got[0], "10.9.0.7 has no grant") || !strings.Contains(got[1], "floe unsubscribe T d") {
			t.Errorf("under deny: %q", got)
		}
	})
}
