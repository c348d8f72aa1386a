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
