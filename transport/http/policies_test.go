package http_test

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"floe/fsm"
	"floe/scripts/floetest/apitest"
	"floe/scripts/floetest/fakenode"
	"floe/scripts/floetest/virtual"
	"floe/topics"
	"floe/transport/delivery"
	floehttp "floe/transport/http"
	"floe/transport/native"
)

// durableAPI serves the durable topic "a" with a stalled subscriber, and a spool of 64 KiB in dir.
func durableAPI(t *testing.T, dir string) http.Handler {
	g := apitest.NewGroup()
	g.Must(fsm.CreateTopic{Name: "a"}, fsm.SetPolicy{Policy: fsm.Policy{Pattern: "a", Durable: true}},
		fsm.Subscribe{Topic: "a", Subscription: topics.Subscription{Identity: topics.Identity{Name: "slow"}}})
	budget := delivery.NewBudget(delivery.BudgetConfig{SpoolDir: dir, SpoolBytes: 64 << 10})
	t.Cleanup(budget.Close)
	hub := delivery.New(delivery.Config{Cluster: g, Opener: senders{}, Budget: budget})
	events := nativePublisher{native: native.New(native.Config{Cluster: g, Hub: hub})}
	return fakenode.NewServer(floehttp.Config{Cluster: g, Nodes: &nodes{}, Figures: hub, Events: events}).Handler()
}

func TestPoliciesAreValidatedAndShownWithTheirTopics(t *testing.T) {
	h := durableAPI(t, t.TempDir())
	serveAll(t, h, []string{
		`200 POST /v1/policies {"pattern":"*","max_age_seconds":0.3}`,
		`400 POST /v1/policies {"pattern":"a","durable":true,"keep_seconds":1e300}`,
		`400 POST /v1/policies {"pattern":"a","durable":true,"max_age_seconds":1e-30}`,
		`400 POST /v1/policies {"pattern":"a","durable":true,"max_age_seconds":-1}`,
		`404 DELETE /v1/policies?pattern=b`,
	})
	for path, want := range map[string]string{
		"/v1/policies":            `[{"pattern":"*","durable":false,"max_age_seconds":0.3},{"pattern":"a","durable":true}]`,
		"/v1/topics?name=a":       `"policy":{"durable":true,"max_age_seconds":0.3}`,
		"/v1/trace/topic?topic=a": "a: policy --durable --max-age 300ms",
	} {
		w := httptest.NewRecorder()
		if h.ServeHTTP(w, httptest.NewRequest("GET", "http://localhost"+path, nil)); !strings.Contains(w.Body.String(), want) {
			t.Errorf("%s = %s, want %s", path, w.Body, want)
		}
	}
}

func TestPlanOfAPolicyWarnsOnlyIfItShortensKeep(t *testing.T) {
	h := durableAPI(t, t.TempDir())
	serveAll(t, h, []string{`200 POST /v1/policies {"pattern":"a","durable":true,"keep_seconds":3600}`})
	for keep, warns := range map[string]bool{"60": true, "7200": false, "0": false} {
		policy := `{"pattern":"a","durable":true,"keep_seconds":` + keep + `}`
		w := httptest.NewRecorder()
		h.ServeHTTP(w, httptest.NewRequest("POST", "http://localhost/v1/policies/plan", strings.NewReader(policy)))
		if w.Code != http.StatusOK || strings.Contains(w.Body.String(), "shortens --keep") != warns {
			t.Errorf("plan of %s: %d %s", policy, w.Code, w.Body)
		}
	}
}

func TestPublishOnDurableTopicReportsWhatIsNotStored(t *testing.T) {
	for _, request := range []string{`POST /v1/events {"topic":"a","text":"X"}`, `POST /v1/events/batch {"topic":"a","texts":["X"]}`} {
		virtual.Test(t, func(t *testing.T) {
			dir := filepath.Join(t.TempDir(), "spool")
			h := durableAPI(t, dir)
			serveAll(t, h, []string{"200 " + request, "507 " + strings.Replace(request, "X", strings.Repeat("x", 70_000), 1)})
			if err := os.RemoveAll(dir); err != nil {
				t.Fatal(err)
			}
			serveAll(t, h, []string{"504 " + request})
		})
	}
}
