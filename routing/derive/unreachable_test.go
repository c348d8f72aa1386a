package derive_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"floe/routing"
	"floe/routing/derive"
)

func unreachable(endpoints ...string) derive.Change {
	return derive.Change{Kind: derive.SetUnreachable, Endpoints: endpoints}
}

func TestUnreachableReceiverGetsNoCopyWhileAnotherIsReachable(t *testing.T) {
	instance := func(host string) derive.Instance {
		return derive.Instance{IP: host, Port: 4560, Rx: []string{"RIC_CONTROL_ACK", "RIC_HEALTH_CHECK_REQ"}, Policies: []int32{8}}
	}
	subscribers := func(id int32, endpoints ...string) derive.Change {
		return derive.Change{Kind: derive.SetSubscription, SubID: id, Endpoints: endpoints}
	}
	f, _, err := facts(t, setComponents()).WithExceptions().WithSharedAnswers()
	if err != nil {
		t.Fatal(err)
	}
	f = after(t, f, setXApps(xapp("a", instance("a")), xapp("b", instance("b"))),
		subscribers(1, "b:4560", "c:4560"), subscribers(2, "d:4560"),
		derive.Change{Kind: derive.PutE2T, E2T: "e:4560"}, derive.Change{Kind: derive.PutE2T, E2T: "f:4560"}, unreachable("f:4560", "b:4560"))
	if got := fmt.Sprint(f.SharedReceivers()); got != "[a:4560 b:4560 c:4560 d:4560 e:4560 f:4560]" {
		t.Errorf("shared receivers: %s", got)
	}
	// A shared answer, an answer for the last xApp, a message between xApps, a policy, an indication and a keep-alive.
	keys := [][2]int32{{12041, -1}, {12042, -1}, {100, -1}, {20010, 8}, {12050, 1}, {1101, -1}}
	for _, c := range []struct {
		change derive.Change
		want   string
	}{
		{subscribers(1, "b:4560", "c:4560", "d:4560"), "a a a a cd e"},
		{unreachable("b:4560", "c:4560"), "a a a a ef"},
		{unreachable(), "ab b ab ab bc ef"},
		{unreachable("a:4560", "b:4560"), "ab b ab ab c ef"},
		{subscribers(2, "b:4560", "d:4560"), "ab b ab ab bc e"},
		{derive.Change{Kind: derive.Register, Endpoint: "b:4560"}, "ab b ab ab bc e"},
		{derive.Change{Kind: derive.Subscribe, SubID: 1, Endpoint: "b:4560"}, "ab b ab ab bc e"},
		{derive.Change{Kind: derive.PutE2T, E2T: "f:4560"}, "a a a a c ef"},
		{derive.Change{Kind: derive.Associate, E2T: "f:4560", RANs: []string{"g"}}, "a a a a c ef"},
	} {
		var got []string
		for _, key := range keys {
			for _, e := range after(t, f, c.change).State().Table.Entries(routing.Key{MType: key[0], SubID: key[1]}) {
				got = append(got, strings.ReplaceAll(strings.Join(slices.Concat(e.Groups...), ""), ":4560", ""))
			}
		}
		if strings.Join(got, " ") != c.want {
			t.Errorf("after %+v: %s, want %s", c.change, got, c.want)
		}
	}
}

func TestXAppWithAnInvalidAddressIsNoReceiver(t *testing.T) {
	instances := []derive.Instance{{IP: "a", Port: 4560}, {IP: "b"}}
	f := facts(t, setXApps(derive.XApp{Name: "x", Instances: instances}))
	if got := fmt.Sprint(f.XAppEndpoints(), f.SharedReceivers()); got != "[a:4560] []" {
		t.Errorf("xApps and shared receivers: %s", got)
	}
}

func TestRoutesWithUnreachableReceiversMatchTheirImport(t *testing.T) {
	endpoints := []string{"a:4560", "b:4560", "c:4560", "e1:1", "e2:1"}
	for version, switchRule := range map[int]func(*derive.Facts) (*derive.Facts, routing.Changes, error){
		7: (*derive.Facts).WithSharedAnswers, 8: (*derive.Facts).WithLastSubscribers, 9: (*derive.Facts).WithoutUnreachableXApps,
	} {
		r := rand.New(rand.NewPCG(1, 1))
		f, _, err := switchRule(facts(t, setConfig()).WithExceptions())
		if err != nil {
			t.Fatal(err)
		}
		for i := range 400 {
			c := randomChange(r)
			if i%4 == 0 {
				c = unreachable(endpoints[r.IntN(5)], endpoints[r.IntN(5)])
			}
			f = after(t, f, c)
			imported, err := derive.Import(f.Export())
			if err == nil {
				imported, _, err = switchRule(imported)
			}
			if err != nil || imported.State().Digest() != f.State().Digest() {
				t.Fatalf("version %d, step %d, %+v: the import differs: %v", version, i, c, err)
			}
		}
	}
}

func TestOnlyXAppsLeaveARouteAsItsLastReceivers(t *testing.T) {
	f, _, err := facts(t, setConfig()).WithExceptions().WithoutUnreachableXApps()
	if err != nil {
		t.Fatal(err)
	}
	instance := derive.Instance{IP: "x", Port: 1, Rx: []string{"RIC_CONTROL_ACK", "RIC_HEALTH_CHECK_REQ"}, Policies: []int32{8}}
	f = after(t, f, setXApps(xapp("x", instance)), derive.Change{Kind: derive.PutE2T, E2T: "e:1"},
		derive.Change{Kind: derive.SetSubscription, SubID: 1, Endpoints: []string{"x:1", "unregistered:1"}})
	silent := after(t, f, unreachable(f.Receivers()...))
	var receivers []string
	for e := range silent.State().Table.Unsorted() {
		receivers = append(receivers, slices.Concat(e.Groups...)...)
	}
	slices.Sort(receivers)
	if got, want := fmt.Sprint(slices.Compact(receivers)), "[a1:4562 e2mgr:3801 e:1 submgr:4560]"; got != want {
		t.Errorf("receivers = %s, want %s", got, want)
	}
	if after(t, silent, unreachable()).State().Digest() != f.State().Digest() {
		t.Error("the routes did not return")
	}
}

func TestWithLastSubscribersRestoresOnlySubscriptionsWithoutAReachableReceiver(t *testing.T) {
	old := after(t, facts(t).WithExceptions(),
		derive.Change{Kind: derive.SetSubscription, SubID: 1, Endpoints: []string{"a:1", "b:1"}},
		derive.Change{Kind: derive.SetSubscription, SubID: 2, Endpoints: []string{"a:1", "c:1"}},
		unreachable("a:1", "b:1"))
	next, changes, err := old.WithLastSubscribers()
	if err != nil {
		t.Fatal(err)
	}
	restored, shared := routing.Key{MType: 12050, SubID: 1}, routing.Key{MType: 12050, SubID: 2}
	if !slices.Contains(changes.Routes, restored) {
		t.Errorf("changed routes = %v, want %v among them", changes.Routes, restored)
	}
	for f, want := range map[*derive.Facts]string{old: "[[c:1]]", next: "[[a:1 b:1] [c:1]]"} {
		var got [][]string
		for _, e := range slices.Concat(f.State().Table.Entries(restored), f.State().Table.Entries(shared)) {
			got = append(got, slices.Concat(e.Groups...))
		}
		if fmt.Sprint(got) != want {
			t.Errorf("receivers = %v, want %s", got, want)
		}
	}
}

func TestReceiversAreXAppsE2TsAndComponentsReachableOrNot(t *testing.T) {
	if got := facts(t).Receivers(); len(got) > 0 {
		t.Errorf("receivers without facts = %q", got)
	}
	f := after(t, facts(t, setConfig()).WithExceptions(), derive.Change{Kind: derive.Subscribe, SubID: 1, Endpoint: "x:1"},
		derive.Change{Kind: derive.PutE2T, E2T: "e:1"}, unreachable("x:1", "e:1"))
	if got, want := fmt.Sprint(f.Receivers()), "[a1:4562 e2mgr:3801 e:1 submgr:4560 x:1]"; got != want {
		t.Errorf("receivers = %s, want %s", got, want)
	}
}
