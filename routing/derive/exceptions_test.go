package derive

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"floe/routing"
)

func policyXApp(host string) []XApp {
	return []XApp{{Name: host, Instances: []Instance{{IP: host, Port: 1, Policies: []int32{9}}}}}
}

// summary lists the receivers of subscription 1, of policy 9 and of keep-alives, and then the exceptions.
func summary(f *Facts) string {
	var parts []string
	for _, key := range []routing.Key{{MType: 12050, SubID: 1}, {MType: 20010, SubID: 9}, {MType: 1101, SubID: -1}} {
		to := "-"
		for _, e := range f.State().Table.Entries(key) {
			to = strings.Join(slices.Concat(e.Groups...), ";")
		}
		parts = append(parts, to)
	}
	names := map[ItemState]string{Merged: "merged", Withheld: "withheld", Orphaned: "orphaned", Removed: "removed"}
	for _, e := range f.Exceptions() {
		parts = append(parts, fmt.Sprintf("[%v %s]", e.Item, names[e.State]))
	}
	return strings.Join(parts, " ")
}

func TestChangesMoveItemsAndTheirRoutes(t *testing.T) {
	type changes = []Change
	start, _, err := (*Facts)(nil).WithExceptions().ApplyAll(changes{
		{Kind: SetConfig, Config: &Config{Components: []Component{{e2mgr, "m", 1}}}},
		{Kind: PutXApps, XApps: policyXApp("a")},
		{Kind: Subscribe, SubID: 1, Endpoint: "a:1"},
		{Kind: PutE2T, E2T: "e:1", RANs: []string{"g"}},
	})
	if err != nil {
		t.Fatal(err)
	}
	withheld := func(it Item) Exception { return Exception{it, Withheld, 1} }
	share := func(endpoints ...string) Change { return Change{Kind: SetSubscription, SubID: 1, Endpoints: endpoints} }
	forget, register := Change{Kind: Forget, Endpoint: "a:1"}, Change{Kind: Register, Endpoint: "a:1"}
	undeploy := Change{Kind: DropXApps, XApps: []XApp{{Name: "a"}}}
	unsubscribe := Change{Kind: Unsubscribe, SubID: 1, Endpoint: "a:1"}
	loseXApp := Change{Kind: SetXApps, XApps: policyXApp("a"), Exceptions: []Exception{withheld(xappAt("a:1"))}}
	loseE2T := Change{Kind: SetE2Ts, E2Ts: []E2T{{Address: "e:1"}}, Base: start.Mark(SetE2Ts),
		Exceptions: []Exception{withheld(ranAt("g", "e:1")), withheld(e2tAt("e:1"))}}
	loseSubscription := Change{Kind: SetSubscriptions, Subscriptions: start.Subscriptions(),
		Exceptions: []Exception{withheld(subscriber(1, "a:1"))}}
	move := Change{Kind: Associate, E2T: "f:1", RANs: []string{"g"}}
	const normal, orphan = "a:1 a:1 e:1", " [subscription 1 of a:1 orphaned]"
	for name, c := range map[string]struct {
		changes changes
		want    string
	}{
		"undeployed":              {changes{undeploy}, "- - e:1 [xApp a:1 removed]" + orphan},
		"deployed again":          {changes{undeploy, {Kind: PutXApps, XApps: policyXApp("a")}}, normal},
		"expired":                 {changes{loseXApp, {Kind: SetXApps}}, "- - e:1" + orphan},
		"unknown one undeployed":  {changes{{Kind: DropXApps, XApps: policyXApp("b")}}, normal + " [xApp b:1 removed]"},
		"forgotten":               {changes{forget}, "- a:1 e:1" + orphan},
		"forgotten, registers":    {changes{forget, register}, normal},
		"forgotten, subscribes":   {changes{forget, {Kind: Subscribe, SubID: 2, Endpoint: "a:1"}}, normal},
		"forgotten, joins":        {changes{forget, {Kind: SetSubscription, SubID: 2, Endpoints: []string{"a:1"}}}, normal},
		"forgotten, other joins":  {changes{forget, share("a:1", "b:1")}, "b:1 a:1 e:1" + orphan + " [subscription 1 of b:1 merged]"},
		"id reused":               {changes{share("b:1")}, "b:1 a:1 e:1 [subscription 1 of a:1 removed]"},
		"unsubscribed":            {changes{unsubscribe, register}, "- a:1 e:1 [subscription 1 of a:1 removed]"},
		"subscribed again":        {changes{unsubscribe, {Kind: Subscribe, SubID: 1, Endpoint: "a:1"}}, normal},
		"subscription withheld":   {changes{loseSubscription}, "- a:1 e:1 [subscription 1 of a:1 withheld]"},
		"xApp withheld":           {changes{loseXApp}, "- - e:1 [xApp a:1 withheld]"},
		"xApp returns":            {changes{loseXApp, {Kind: SetXApps, XApps: policyXApp("a")}}, normal},
		"withheld xApp forgotten": {changes{loseXApp, forget}, "- - e:1" + orphan},
		"E2T withheld":            {changes{loseE2T, {Kind: SetXApps, XApps: policyXApp("a")}}, "a:1 a:1 - [E2T e:1 withheld] [RAN g at e:1 withheld]"},
		"E2T registers":           {changes{loseE2T, {Kind: PutE2T, E2T: "e:1", RANs: []string{"g"}}}, normal},
		"E2T gets a RAN":          {changes{loseE2T, {Kind: Associate, E2T: "e:1", RANs: []string{"g"}}}, normal},
		"withheld E2T forgotten":  {changes{loseE2T, {Kind: Forget, Endpoint: "e:1"}}, "a:1 a:1 -"},
		"withheld E2T deleted":    {changes{loseE2T, {Kind: DropE2T, E2T: "e:1"}}, "a:1 a:1 - [E2T e:1 removed] [RAN g at e:1 removed]"},
		"withheld RAN moves":      {changes{loseE2T, move}, "a:1 a:1 - [E2T e:1 withheld] [RAN g at e:1 removed]"},
		"RAN associated again":    {changes{{Kind: Associate, E2T: "e:1", RANs: []string{"g"}}}, normal},
		"one RAN dissociated":     {changes{{Kind: Dissociate, E2T: "e:1", RANs: []string{"h"}}, {Kind: Associate, E2T: "e:1", RANs: []string{"g"}}}, normal + " [RAN h at e:1 removed]"},
		"others stay withheld":    {changes{loseE2T, forget, {Kind: Dissociate, E2T: "f:1"}, {Kind: Register, Endpoint: "e:1"}}, "- a:1 - [E2T e:1 withheld] [RAN g at e:1 withheld]" + orphan},
		"removed one forgotten":   {changes{unsubscribe, forget}, "- a:1 e:1 [subscription 1 of a:1 removed]"},
		"other name undeployed":   {changes{{Kind: DropXApps, XApps: []XApp{{Name: "z", Instances: policyXApp("a")[0].Instances}}}}, normal},
		"invalid unsubscription":  {changes{{Kind: Unsubscribe, SubID: 1, Endpoint: "no port"}}, normal},
		"RAN moves":               {changes{move}, normal + " [RAN g at e:1 removed]"},
		"all RANs dissociated":    {changes{{Kind: Dissociate, E2T: "e:1"}}, normal + " [RAN g at e:1 removed]"},
	} {
		f, _, err := start.ApplyAll(c.changes)
		if got := summary(f); err != nil || got != c.want {
			t.Errorf("%s: %q, %v; want %q", name, got, err, c.want)
		}
		if again, err := Import(f.Export()); err != nil || summary(again) != c.want || again.State().Digest() != f.State().Digest() {
			t.Errorf("%s: after an export: %q, %v", name, summary(again), err)
		}
	}
	for part, call := range map[Kind]Change{
		SetSubscriptions: forget, SetE2Ts: {Kind: DropE2T, E2T: "f:1"}, SetXApps: {Kind: PutXApps, XApps: policyXApp("b")},
	} {
		if _, _, err := start.ApplyAll(changes{call, {Kind: part, Base: start.Mark(part)}}); !errors.Is(err, ErrMoved) {
			t.Errorf("replacing the %v after a call: %v, want ErrMoved", part, err)
		}
	}
	e2t := withheld(e2tAt("e:1"))
	for _, invalid := range [][]Exception{{e2t, e2t}, {withheld(xappAt("a:1"))}, {{Item: e2t.Item, State: Removed + 1}}} {
		if _, err := start.Apply(Change{Kind: SetE2Ts, Exceptions: invalid}); err == nil {
			t.Errorf("%v was accepted", invalid)
		}
	}
}

func TestExceptionsAreKeptOnlyOnRequestAndCountAsContent(t *testing.T) {
	for _, f := range []*Facts{nil, (*Facts)(nil).WithExceptions()} {
		if next, err := f.Apply(Change{Kind: DropE2T, E2T: "e:1"}); err != nil || next.Empty() == f.KeepsExceptions() {
			t.Errorf("keeps exceptions: %v, but got %v, %v", f.KeepsExceptions(), next.Exceptions(), err)
		}
		if _, err := f.Apply(Change{Kind: Forget}); (err == nil) != f.KeepsExceptions() {
			t.Errorf("keeps exceptions: %v, but Forget returned %v", f.KeepsExceptions(), err)
		}
	}
}
