package plan_test

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"floe/fsm"
	"floe/scripts/floetest/fakecluster"
	"floe/topics"
	"floe/topics/access"
	"floe/transport/http/api"
	"floe/transport/http/internal/plan"
)

var initial = fsm.Init{ClusterID: "c", Instance: "IceStorm", Version: fsm.ProgramVersion}

func after(t *testing.T, v *fsm.View, ops ...fsm.Op) *fsm.View {
	t.Helper()
	for _, op := range ops {
		next, _, err := v.Simulate(op)
		if err != nil {
			t.Fatal(op, err)
		}
		v = next
	}
	return v
}

func stateOf(t *testing.T, ops ...fsm.Op) *fsm.View {
	return after(t, after(t, fsm.New(fsm.Config{}).View(), initial), ops...)
}

// transition gives each subscriber as many events as its serial.
func transition(before, after *fsm.View) plan.Transition {
	return plan.Transition{Before: before, After: after, Queued: func(t *topics.Topic, serial uint64) *api.Discarded {
		d := &api.Discarded{Topic: t.Name}
		for _, s := range before.Graph.Topic(t.Name).Subscriptions {
			if serial == 0 || serial == s.Serial {
				d.Events += int(s.Serial)
			}
		}
		return d
	}}
}

func subscribe(topic, owner string) fsm.Op {
	return fsm.Subscribe{Topic: topic, Subscription: topics.Subscription{Identity: topics.Identity{Name: owner}, Proxy: []byte{1}, Owner: owner}}
}

func addToken(name string, role fsm.Role) fsm.Op {
	return fsm.SetToken{Token: fsm.Token{Name: name, Role: role, Hash: fsm.HashToken(name)}}
}

// clientOf has a client for each principal that no narrower range covers.
var clientOf = map[string]access.Client{
	"token:app": {Name: "token:app"}, "cert:ops": {Name: "cert:ops", Admin: true}, "cert:app": {Name: "cert:app"},
	"10.0.0.0/8": {Addr: netip.MustParseAddr("10.9.0.1")}, "10.1.0.0/16": {Addr: netip.MustParseAddr("10.1.0.1")}, "anonymous": {},
}

func randomOp(r *rand.Rand) fsm.Op {
	pick := func(all ...string) string { return all[r.IntN(len(all))] }
	from, to, pattern := pick("a.x", "a.y", "b"), pick("a.x", "a.y", "b"), pick(">", "a.*", "a.x", "b")
	who, owner := pick(slices.Sorted(maps.Keys(clientOf))...), pick("cert:app", "10.1.0.1", "10.9.0.1")
	ops := []fsm.Op{
		fsm.CreateTopic{Name: from}, fsm.CreateTopic{Name: to}, fsm.DestroyTopic{Name: from},
		fsm.Link{From: from, To: to, Cost: r.Int32N(3), Replace: true},
		fsm.Unlink{From: from, Target: topics.Identity{Name: "topic." + to, Category: "IceStorm"}},
		subscribe(from, owner), subscribe(to, owner), fsm.Unsubscribe{Topic: from, Identity: topics.Identity{Name: owner}},
		fsm.SetGrant{Grant: access.Grant{Who: who, Subscribe: []string{pattern}}}, fsm.DropGrant{Who: who},
		fsm.ChangeAccess{Set: []access.Grant{{Who: who, Publish: []string{pattern}, Manage: []string{to}}}},
		fsm.ChangeAccess{Drop: []string{who}, Default: pick("", "allow", "deny")},
		fsm.SetPolicy{Policy: fsm.Policy{Pattern: pattern, Durable: true}}, fsm.DropPolicy{Pattern: pattern},
	}
	return ops[r.IntN(len(ops))]
}

// contents maps the topics, links and subscribers of a state to their costs, which are 0 except for links.
func contents(v *fsm.View) map[string]int32 {
	all := map[string]int32{}
	for t := range v.Graph.All() {
		all[t.Name+" "] = 0
		for _, l := range t.Links {
			all[t.Name+" "+v.Graph.ByID(l.To).Name] = l.Cost
		}
		for _, s := range t.Subscriptions {
			all[t.Name+" "+s.Identity.Name] = 0
		}
	}
	return all
}

// predicted returns the contents that a plan leaves.
func predicted(before *fsm.View, p api.Plan) map[string]int32 {
	all := contents(before)
	for _, c := range p.Changes {
		all[c.From+" "+c.To] = c.Cost
		if c.Op == "destroy" || c.Op == "unlink" {
			delete(all, c.From+" "+c.To)
		}
	}
	for _, l := range p.Losses {
		for _, s := range l.Subscribers {
			delete(all, l.Topic+" "+s)
		}
	}
	return all
}

func gained(before, after *fsm.View, c access.Client) bool {
	was, is := before.Grants.For(c), after.Grants.For(c)
	for _, a := range []access.Action{access.Publish, access.Subscribe, access.Manage} {
		for _, topic := range []string{"a.x", "a.y", "b", "other"} {
			if is.Allows(a, topic) && !was.Allows(a, topic) {
				return true
			}
		}
	}
	return false
}

// harmed counts the events that went with their subscribers, and reports whether a durable backlog went.
func harmed(before, after *fsm.View) (events int, durable bool) {
	for t := range before.Graph.All() {
		for _, s := range t.Subscriptions {
			gone := after.Graph.FindSubscription(t.Name, s.Identity) == nil
			if gone {
				events += int(s.Serial)
			}
			if before.PolicyOf(t.Name).Durable && gone {
				durable = true
			}
		}
	}
	return events, durable
}

func TestPlanOfARandomChangeEqualsWhatThenHappens(t *testing.T) {
	r, g := rand.New(rand.NewPCG(1, 2)), fakecluster.New(fsm.New(fsm.Config{}))
	commit := func(op fsm.Op) *fsm.View {
		if _, err := g.Commit(op); err != nil {
			t.Fatal(op, err)
		}
		return g.View()
	}
	commit(initial)
	commit(addToken("app", fsm.RoleOperate))
	widenings, discards := 0, 0
	for range 5000 {
		before, op := g.View(), randomOp(r)
		if r.IntN(20) == 0 {
			op, _ = before.RevertTo(before.Index - r.Uint64N(min(20, before.Index))) // an error leaves an empty batch
		}
		simulated, _, err := before.Simulate(op)
		if err != nil {
			continue
		}
		change := transition(before, simulated)
		change.Certificates = func() map[string]fsm.Role { return map[string]fsm.Role{"cert:app": fsm.RoleOperate} }
		p := change.Plan(t.Context())
		now := commit(op)

		want, got := contents(now), predicted(before, p)
		for key := range want { // a plan does not list new subscribers
			if _, old := contents(before)[key]; !old && strings.ContainsAny(key, ":1") {
				delete(want, key)
			}
		}
		if !maps.Equal(got, want) {
			t.Fatalf("%+v: the plan leaves %v, the change %v", op, got, want)
		}
		events, harmful := harmed(before, now)
		for _, l := range p.Losses {
			events -= l.Discarded.Events
		}
		if harmful {
			discards++
		}
		for who, c := range clientOf {
			listed := slices.ContainsFunc(p.Gains, func(g api.Gain) bool { return g.Who == who })
			inherits := before.Grants.Of(who) == nil && now.Grants.Of(who) == nil // from the default or a wider range
			gains := gained(before, now, c)
			// The plan does not know that cert:ops is an administrator, so it may overrate a first grant.
			overrated := listed && !gains && who == "cert:ops"
			if !inherits && !overrated && listed != gains {
				t.Fatalf("%+v: %s gains: %v, but the plan has %v", op, who, gains, p.Gains)
			}
			if gains {
				harmful = true
				widenings++
			}
		}
		needless := p.NeedsConsent() && !harmful && len(p.Gains) == 0
		if events != 0 || needless || harmful && !p.NeedsConsent() {
			t.Fatalf("%+v: harmful: %v, %d events are not in the plan %+v", op, harmful, events, p)
		}
	}
	if widenings < 50 || discards < 50 {
		t.Errorf("only %d changes widened access, and %d discarded durable events", widenings, discards)
	}
}

func TestPlanWarnsOfWeakerDeliveryAndOfTokens(t *testing.T) {
	policy := func(keep, retry, maxAge time.Duration) fsm.Op {
		return fsm.SetPolicy{Policy: fsm.Policy{Pattern: "a", Durable: true, Keep: keep * time.Hour, Retry: retry * time.Hour, MaxAge: maxAge * time.Hour}}
	}
	before := stateOf(t, fsm.CreateTopic{Name: "a"}, fsm.CreateTopic{Name: "b"}, subscribe("a", "s"), policy(2, 1, 0), addToken("root", fsm.RoleCluster))
	for _, c := range []struct {
		op      fsm.Op
		warning string
		consent bool
	}{
		{policy(3, 2, 0), "[]", false},
		{policy(1, 1, 0), "shortens --keep from 2h to 1h", true},
		{policy(2, 0, 0), "ends --retry", true},
		{policy(2, 1, 1), `may discard 3 queued events of topic "a"`, true},
		{fsm.DropPolicy{Pattern: "a"}, "[]", false},
		{fsm.SetPolicy{Policy: fsm.Policy{Pattern: "a", MaxAge: time.Hour}}, "may discard 3", true},
		{fsm.Batch{Ops: []fsm.Op{
			fsm.SetPolicy{Policy: fsm.Policy{Pattern: "*", Durable: true}}, fsm.DropPolicy{Pattern: "a"},
		}}, "may discard 3", true},
		{fsm.Link{From: "a", To: "b"}, `"b", which is not durable`, false},
		{fsm.Link{From: "b", To: "a"}, "[]", false},
		{fsm.DropToken{Name: "root"}, "needs no credentials", true},
		{addToken("old", fsm.RoleRead), "token:old becomes valid", true},
	} {
		p := transition(before, after(t, before, c.op)).Plan(t.Context())
		if !strings.Contains(fmt.Sprint(p.Warnings), c.warning) || p.NeedsConsent() != c.consent {
			t.Errorf("%+v: %+v", c.op, p)
		}
	}
}

func TestOnlyAShorterMaxAgeRisksTheEventsOfAQueueGroup(t *testing.T) {
	strong := fsm.Policy{Pattern: "a", Durable: true, Keep: 2 * time.Hour, Retry: time.Hour}
	before := stateOf(t, fsm.CreateTopic{Name: "a"}, fsm.SetPolicy{Policy: strong}, fsm.AddGroup{Topic: "a", Name: "g"})
	for maxAge, atRisk := range map[time.Duration]bool{0: false, time.Hour: true} {
		weak := fsm.Policy{Pattern: "a", Durable: true, Keep: time.Hour, MaxAge: maxAge}
		p := transition(before, after(t, before, fsm.SetPolicy{Policy: weak})).Plan(t.Context())
		if strings.Contains(fmt.Sprint(p.Warnings), "may discard") != atRisk || p.NeedsConsent() != atRisk {
			t.Errorf("%v: %+v", weak, p)
		}
	}
}

func TestUncountedDurableBacklogNeedsConsent(t *testing.T) {
	before := stateOf(t, fsm.CreateTopic{Name: "a"}, subscribe("a", "s"), fsm.SetPolicy{Policy: fsm.Policy{Pattern: "a", Durable: true}})
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if p := transition(before, after(t, before, fsm.DestroyTopic{Name: "a"})).Plan(ctx); !p.NeedsConsent() {
		t.Errorf("%+v", p)
	}
}

func TestPlanHidesWhatTheViewerMayNotSee(t *testing.T) {
	before := stateOf(t, fsm.CreateTopic{Name: "a"}, fsm.CreateTopic{Name: "secret"}, fsm.Link{From: "a", To: "secret"},
		fsm.Link{From: "secret", To: "a"}, fsm.SetGrant{Grant: access.Grant{Who: "cert:team", Manage: []string{"a"}}})
	change := transition(before, after(t, before, fsm.DestroyTopic{Name: "a"}))
	change.Viewer = before.Grants.Of("cert:team")
	if got := change.Changes(); !slices.Equal(got, []api.Change{{Op: "destroy", From: "a"}}) {
		t.Error(got)
	}
}

func TestOnlyAShorterMaxAgeWarns(t *testing.T) {
	policy := func(hours time.Duration) fsm.Op {
		return fsm.SetPolicy{Policy: fsm.Policy{Pattern: "a", Durable: true, MaxAge: hours * time.Hour}}
	}
	before := stateOf(t, fsm.CreateTopic{Name: "a"}, fsm.CreateTopic{Name: "b"}, fsm.Link{From: "a", To: "b"}, subscribe("a", "s"), policy(2))
	unrelated := fsm.SetPolicy{Policy: fsm.Policy{Pattern: "other", Durable: true}}
	for hours, want := range map[time.Duration]int{0: 0, 1: 1, 2: 0, 3: 0} {
		if p := transition(before, after(t, before, policy(hours), unrelated)).Plan(t.Context()); len(p.AtRisk) != want || len(p.Warnings) != want {
			t.Errorf("%d hours: %+v", hours, p)
		}
	}
}

func TestGainsSayWhoGainsWhat(t *testing.T) {
	grant := func(who string, publish ...string) fsm.Op {
		return fsm.SetGrant{Grant: access.Grant{Who: who, Publish: publish}}
	}
	allow := stateOf(t, addToken("root", fsm.RoleCluster), addToken("ops", fsm.RoleCluster), addToken("app", fsm.RoleRead),
		addToken("free", fsm.RoleRead), grant("token:ops"), grant("token:app"), grant("cert:c"), fsm.ChangeAccess{Set: []access.Grant{{Who: "token:absent"}}})
	deny := after(t, allow, fsm.ChangeAccess{Default: "deny"})
	for _, c := range []struct {
		before    *fsm.View
		op        fsm.Op
		want      string
		byRemoval int
	}{
		{allow, fsm.DropGrant{Who: "token:app"}, "all topics, within its role", 1},
		{allow, fsm.DropGrant{Who: "token:absent"}, "all topics, within its role", 0},
		{allow, grant("cert:c", "a"), "cert:c gains publish on a", 0},
		{deny, fsm.DropGrant{Who: "token:app"}, "[]", 0},
		{deny, fsm.DropGrant{Who: "token:ops"}, "and becomes a full administrator", 1},
		{deny, fsm.ChangeAccess{Default: "allow"}, "the known ones are anonymous, token:free}", 0},
		{deny, addToken("new", fsm.RoleRead), "on no topic yet", 0},
		{stateOf(t, addToken("root", fsm.RoleCluster)), fsm.DropToken{Name: "root"}, "[]", 0},
	} {
		change := plan.Transition{Before: c.before, After: after(t, c.before, c.op), TLS: true}
		gains := change.Gains()
		if !strings.Contains(fmt.Sprint(gains), c.want) || len(change.ByRemovedGrant(gains)) != c.byRemoval {
			t.Errorf("%+v: %v, by removal: %v", c.op, gains, change.ByRemovedGrant(gains))
		}
	}
}

func TestEmptyDurableBacklogNeedsNoConsent(t *testing.T) {
	before := stateOf(t, fsm.CreateTopic{Name: "a"}, subscribe("a", "s"), fsm.SetPolicy{Policy: fsm.Policy{Pattern: "a", Durable: true}})
	change := transition(before, after(t, before, fsm.DestroyTopic{Name: "a"}))
	change.Queued = func(*topics.Topic, uint64) *api.Discarded { return nil }
	if p := change.Plan(t.Context()); p.NeedsConsent() || len(p.Losses) != 1 {
		t.Errorf("%+v", p)
	}
}

func TestLinkWarningsReachPastHealthyLinksAndHideSecretTopics(t *testing.T) {
	ops := []fsm.Op{fsm.CreateTopic{Name: "d.a"}, fsm.SetGrant{Grant: access.Grant{Who: "cert:team", Manage: []string{"d.a", "plain"}}}}
	for i := range 12 {
		ops = append(ops, fsm.CreateTopic{Name: fmt.Sprint("d.", i)}, fsm.Link{From: "d.a", To: fmt.Sprint("d.", i)})
	}
	before := stateOf(t, append(ops, fsm.CreateTopic{Name: "plain"}, fsm.Link{From: "d.a", To: "plain"}, fsm.Link{From: "d.0", To: "plain"})...)
	change := transition(before, after(t, before, durable("d.*")))
	for viewer, want := range map[*access.Permissions]int{nil: 2, before.Grants.Of("cert:team"): 1} {
		change.Viewer = viewer
		if got := change.Plan(t.Context()).Warnings; len(got) != want {
			t.Errorf("got %q, want %d warnings", got, want)
		}
	}
}

func TestBacklogIsSetAsideOnlyIfDurableAndUnnamed(t *testing.T) {
	for _, c := range []struct{ durable, byName, wanted bool }{
		{durable: true, wanted: true},
		{durable: true, byName: true},
		{},
	} {
		ops := []fsm.Op{initial, fsm.CreateTopic{Name: "a"}, subscribe("a", "s")}
		if c.durable {
			ops = append(ops, durable("a"))
		}
		before := after(t, fsm.New(fsm.Config{}).View(), ops...)
		change := transition(before, after(t, before, fsm.DestroyTopic{Name: "a"}))
		change.ByName = c.byName

		if d := change.Losses(t.Context())[0].Discarded; d.SetAside != c.wanted {
			t.Errorf("%+v: %s", c, d)
		}
	}
}

func TestOnlyAShorterTimeForItsReceiversPutsABacklogAtRisk(t *testing.T) {
	const uuid = "7c9e6679-7425-40de-944b-e07fc1f90ae7"
	policy := func(keep time.Duration) fsm.Op {
		return fsm.SetPolicy{Policy: fsm.Policy{Pattern: "a", Durable: true, Keep: keep}}
	}
	for _, c := range []struct {
		subscriber string
		was, is    time.Duration
		atRisk     bool
		warning    string
	}{
		{subscriber: "billing", was: time.Hour, warning: "[]"},
		{subscriber: uuid, was: time.Hour, warning: "[]"},
		{subscriber: "billing", was: 2 * time.Hour, warning: "ends --keep 2h"},
		{subscriber: uuid, was: 2 * time.Hour, atRisk: true, warning: "is now removed after 1h"},
		{subscriber: "billing", is: 2 * time.Hour, atRisk: true, warning: "from unlimited to 2h"},
		{subscriber: uuid, is: 2 * time.Hour, warning: "from unlimited to 2h"},
	} {
		before := stateOf(t, fsm.CreateTopic{Name: "a"}, subscribe("a", c.subscriber), policy(c.was))
		p := transition(before, after(t, before, policy(c.is))).Plan(t.Context())
		if p.NeedsConsent() != c.atRisk || !strings.Contains(fmt.Sprint(p.Warnings), c.warning) {
			t.Errorf("%+v: %+v", c, p)
		}
	}
}
