package http_test

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/hashicorp/go-hclog"

	"floe/fsm"
	"floe/scripts/floetest/apitest"
	"floe/topics/access"
	floehttp "floe/transport/http"
	"floe/transport/http/api"
	"floe/transport/http/transient"
)

func TestEveryPreviewListsTheSameLossesAndChangesNothing(t *testing.T) {
	w := newFixture(t, func(c *floehttp.Config) { c.Backlogs = serialBacklogs{} })
	w.ApplyFiles(t, apitest.Files("g", "create A; policy set orders --durable"))
	earlier := w.group.View().Index
	w.group.Must(fsm.CreateTopic{Name: "orders"})
	w.group.Must(apitest.SubscribeOp("orders", "s", "10.0.0.1"))
	index := w.group.View().Index
	for _, c := range []step{
		{method: "DELETE", path: "/v1/topics/plan?name=orders"},
		{method: "DELETE", path: "/v1/subscribers/plan?topic=orders&identity=s"},
		{method: "POST", path: "/v1/revert", body: api.Revert{To: earlier, Check: true}},
		{method: "POST", path: "/v1/apply/files", body: apitest.Checking(apitest.Files("g", "access grant 10.0.0.1"))},
	} {
		_, body, _ := w.Do(t, c.method, c.path, c.body)
		listed := strings.Contains(body, `"losses":[{"topic":"orders","subscribers":["s"],"discarded":`) && strings.Contains(body, `"durable":true`)
		if !listed || w.group.View().Index != index {
			t.Errorf("%s: %s", c.path, body)
		}
	}
	w.run(t, []step{{"DELETE", "/v1/subscribers/plan?topic=A&identity=s", nil, 404, string(api.NoSubscriber)}})
	weaker := w.ApplyFiles(t, apitest.Checking(apitest.Files("g", "policy set orders --durable --keep 1m; link orders A")))
	if len(weaker.AtRisk) != 1 || len(weaker.Warnings) != 3 {
		t.Errorf("%+v", weaker)
	}
}

func TestRandomPruningMatchesItsDryRunAndWidensOnlyOnRequest(t *testing.T) {
	w, r := newFixture(t), rand.New(rand.NewPCG(1, 2))
	clients := map[string]access.Client{"cert:a": {Name: "cert:a"}, "10.1.0.0/16": {Addr: netip.MustParseAddr("10.1.0.1")},
		"10.0.0.0/8": {Addr: netip.MustParseAddr("10.2.0.1")}}
	refusals := 0
	for range 200 {
		script := fmt.Sprintf("access default allow; create t%d t%d\n", r.IntN(3), r.IntN(3))
		for _, who := range []string{"cert:a", "10.1.0.0/16", "10.0.0.0/8"} {
			if r.IntN(3) > 0 {
				script += fmt.Sprintf("access grant %s --subscribe t%d\n", who, r.IntN(2))
			}
		}
		_, _ = w.group.Propose(t.Context(), apitest.SubscribeOp("t0", "s", "10.1.0.1"), "") // the state may refuse it
		req, before := apitest.Pruning(apitest.Files("f", script)), w.group.View()
		req.AllowWidening = r.IntN(3) == 0
		req.AllowLoss = true
		dry := w.ApplyFiles(t, apitest.Checking(req))
		if dry.Refusal != "" {
			refusals++
			if code, _, _ := w.Do(t, "POST", "/v1/apply/files", req); code != 400 || req.AllowWidening || w.group.View().Index != before.Index {
				t.Fatalf("%+v: status %d after %q", req, code, dry.Refusal)
			}
			continue
		}
		done := w.ApplyFiles(t, req)
		if diff := cmp.Diff([]any{dry.Changes, dry.Losses, dry.Gains}, []any{done.Changes, done.Losses, done.Gains}); diff != "" {
			t.Fatal(diff)
		}
		for who, c := range clients {
			for _, topic := range []string{"t0", "t1", "t2"} {
				gains := w.group.View().Grants.For(c).Allows(access.Subscribe, topic) && !before.Grants.For(c).Allows(access.Subscribe, topic)
				if gains && !req.AllowWidening {
					t.Fatalf("%s gained %s by %q", who, topic, script)
				}
			}
		}
	}
	if refusals == 0 {
		t.Error("nothing was refused")
	}
}

func TestUndoOfAnApplyLeavesLaterChanges(t *testing.T) {
	w := newFixture(t)
	w.ApplyFiles(t, apitest.Files("g", "create A B; link A B"))
	response := w.Send(t, "POST", "/v1/apply/files", apitest.Pruning(apitest.Files("g", "create A B idle read source target; link A idle")), "Floe-Undo", "ask")
	var applied api.Applied
	if err := json.Unmarshal(response.Body.Bytes(), &applied); err != nil {
		t.Fatal(err)
	}
	w.ApplyFiles(t, apitest.Files("g", "create later; link source target"))
	w.group.Must(apitest.SubscribeOp("read", "s", ""))
	undone := w.ApplyFiles(t, apitest.Files("undo", applied.Undo))
	if got := apitest.Steps(undone); got != "unlink A idle 0 0; destroy idle  0 0; link A B 0 0" || len(undone.Warnings) != 3 {
		t.Errorf("%s; %q", got, undone.Warnings)
	}
}

func TestPlanOfARestoreListsOnlyWhatTheBackupLacks(t *testing.T) {
	w, other := newFixture(t), newFixture(t)
	w.ApplyFiles(t, apitest.Files("g", "create A B later; link A B; link B A"))
	other.ApplyFiles(t, apitest.Files("g", "create B A; link A B"))
	w.group.Must(apitest.SubscribeOp("A", "new", ""))
	w.group.Must(apitest.SubscribeOp("A", "old", ""))
	other.group.Must(apitest.SubscribeOp("A", "old", ""))
	restore := floehttp.Restore{Target: w.group.View(), Backup: other.group.View()}
	after, err := restore.Backup.Restored(restore.Target, fsm.CommitRestore{})
	if err != nil {
		t.Fatal(err)
	}
	got := floehttp.PlanRestore(restore, after)
	got.Access, got.Takeover = nil, nil
	want := api.Plan{Changes: []api.Change{{Op: "unlink", From: "B", To: "A"}, {Op: "destroy", From: "later"}},
		Losses: []api.Loss{{Topic: "A", Subscribers: []string{"new"}}}}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
}

func TestUndoSparesLinksAndSettingsThatChangedAgain(t *testing.T) {
	w := newFixture(t)
	w.ApplyFiles(t, apitest.Files("g", `create A B C; link A B 1; link A C 1; policy set A --max-age 1h
		access grant cert:a --publish old; access grant cert:b --publish old`))
	change := apitest.Pruning(apitest.Files("g", `create A B C; link A C 2; link B C 2; policy set B --max-age 2h
		access grant cert:a; access grant cert:b; access grant cert:c`))
	undo := apitest.Files("undo", w.Send(t, "POST", "/v1/apply/files", change, "Floe-Undo", "ask").Body.String())
	w.ApplyFiles(t, change)
	w.ApplyFiles(t, apitest.Files("g", `link A B 3; link B C 3; policy set A --max-age 3h; policy set B --max-age 3h
		access grant cert:a --publish later; access grant cert:c --publish later`))
	got := w.ApplyFiles(t, undo)
	want := []any{"cost A C 1 2", []string{"access grant cert:b"}, []string{"access grant cert:b --publish old"}}
	if diff := cmp.Diff(want, []any{apitest.Steps(got), got.Removed, got.Added}); diff != "" {
		t.Error(diff)
	}
	if again := w.ApplyFiles(t, undo); len(again.Changes)+len(again.Removed) != 0 || len(again.Warnings) != 6 {
		t.Errorf("%+v", again)
	}
}

func TestTransientNodeRefusesInADryRunWhatItWouldForget(t *testing.T) {
	w, other := newFixture(t, func(c *floehttp.Config) { c.Transient = &transient.Service{Log: hclog.NewNullLogger()} }), newFixture(t)
	other.ApplyFiles(t, apitest.Files("g", "policy set A --durable"))
	backup := other.Send(t, "GET", "/v1/backup", nil).Body.String()

	for _, c := range []step{
		{path: "/v1/policies/plan", body: api.Policy{Pattern: "A", Durable: true}},
		{path: "/v1/tokens/plan", body: api.NewToken{Name: "root", Role: "cluster"}},
		{path: "/v1/apply", body: api.Apply{Script: "access grant 10.0.0.1", Check: true}},
		{path: "/v1/restore/plan", body: backup},
	} {
		if status, body, _ := w.Do(t, "POST", c.path, c.body); status != 400 || !strings.Contains(body, "the service is transient") {
			t.Errorf("%s: got %d %s", c.path, status, body)
		}
	}
}
