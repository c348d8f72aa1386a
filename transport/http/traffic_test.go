package http_test

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"floe/fsm"
	"floe/scripts/floetest/apitest"
	"floe/topics"
	"floe/transport/delivery"
	floehttp "floe/transport/http"
	"floe/transport/http/api"
)

// Traffic reports the responding node's counters, and omits topics that no longer exist.
func TestTrafficReportsLocalCounters(t *testing.T) {
	stats := delivery.Stats{Topics: []delivery.TopicStats{
		{
			ID: 1, Name: "A", Published: 9, Arrived: 2, Passed: map[uint64]uint64{3: 7},
			Receivers: []delivery.ReceiverStats{
				{Counts: delivery.Counts{Offered: 9, Delivered: 2, Dropped: [7]uint64{delivery.QueueFull: 3, delivery.Refused: 1}, Queued: 3}, State: "retrying"},
				{Counts: delivery.Counts{Offered: 1, Delivered: 1}, State: "idle"},
			},
		},
		{ID: 2, Name: "B", Published: 1},
		{ID: 99, Name: "gone", Published: 5},
	}}
	w := newFixture(t, func(c *floehttp.Config) { c.Figures = fixedStats(stats) })
	w.group.Must(fsm.CreateTopic{Name: "A"}, fsm.CreateTopic{Name: "B"}, fsm.Link{From: "A", To: "B"},
		fsm.Link{From: "A", Remote: &topics.Remote{Identity: topics.Identity{Name: "topic.T", Category: "Storm"}}})
	a := `{"name":"A","published":9,"arrived":2,"offered":10,"delivered":3,"dropped":4,"queued":3,"failing":1,"links":[{"to":"B","forwarded":7}]}`
	b := `{"name":"B","published":1,"arrived":0,"offered":0,"delivered":0,"dropped":0,"queued":0,"failing":0}`
	if status, body, _ := w.Do(t, "GET", "/v1/traffic?topic=B&topic=AA", nil); status != 404 || !strings.Contains(body, `did you mean \"A\"?`) {
		t.Errorf("unknown topic = %d %s, want 404 with a suggestion", status, body)
	}
	for path, want := range map[string]string{
		"/v1/traffic":                 `{"node":"n1","topics":[` + a + `,` + b + `]}`,
		"/v1/traffic?topic=B":         `{"node":"n1","topics":[` + b + `]}`,
		"/v1/traffic?topic=B&stale=0": `{"node":"n1","topics":[` + b + `]}`,
	} {
		status, body, _ := w.Do(t, "GET", path, nil)
		if d := cmp.Diff(want, body); status != 200 || d != "" {
			t.Errorf("%s: got %d:\n%s", path, status, d)
		}
	}
	if _, body, _ := newFixture(t).Do(t, "GET", "/v1/traffic", nil); body != `{"node":"n1","topics":[]}` {
		t.Errorf("traffic without Config.Figures = %s, want no topics", body)
	}
}

func TestTrafficTellsRetryingQueueGroupsFromUnreachableSubscribers(t *testing.T) {
	stats := delivery.Stats{Topics: []delivery.TopicStats{{ID: 1, Name: "A", Receivers: []delivery.ReceiverStats{
		{State: "retrying"}, {State: "retrying", Group: "billing"}, {State: "idle", Group: "audit"},
	}}}}
	w := newFixture(t, func(c *floehttp.Config) { c.Figures = fixedStats(stats) })
	w.group.Must(fsm.CreateTopic{Name: "A"})
	want := []api.TopicTraffic{{Name: "A", Failing: 2, FailingGroups: 1}}
	if d := cmp.Diff(want, apitest.MustCall[api.Traffic](t, w.Client, "GET", "/v1/traffic", nil).Topics); d != "" {
		t.Error(d)
	}
}

// Connection-scoped subscribers count toward their topic, even if all its events come from other nodes.
func TestTrafficIncludesStreamSubscribers(t *testing.T) {
	stats := delivery.Stats{Topics: []delivery.TopicStats{{ID: 2, Name: "B", Published: 4}}}
	w := newFixture(t, func(c *floehttp.Config) { c.Figures, c.Natives = fixedStats(stats), natives{} })
	w.group.Must(fsm.CreateTopic{Name: "A"}, fsm.CreateTopic{Name: "B"})
	want := []api.TopicTraffic{{Name: "A", Offered: 3, Delivered: 2, Queued: 1}, {Name: "B", Published: 4, Offered: 4, Delivered: 4}}
	if d := cmp.Diff(want, apitest.MustCall[api.Traffic](t, w.Client, "GET", "/v1/traffic", nil).Topics); d != "" {
		t.Error(d)
	}
}
