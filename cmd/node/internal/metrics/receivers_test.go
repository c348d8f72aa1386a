package metrics

import (
	"testing"

	"floe/fsm"
	"floe/scripts/floetest/scrape"
	"floe/topics"
)

func TestGroupHasSeriesBeforeItsFirstEvent(t *testing.T) {
	f, _ := manyTopics(t, 3)
	g, _, err := f.View.Graph.Create("jobs")
	for _, name := range []string{"billing", "shipping"} {
		if err == nil {
			g, _, err = g.Subscribe("jobs", topics.Subscription{Identity: topics.GroupIdentity(name), Group: name})
		}
	}
	if err != nil {
		t.Fatal(err)
	}
	f.View.Graph = g
	f.Workers = func(string, string) int { return 7 }
	got := gathered(t, f)
	for family, want := range map[string]float64{"floe_group_workers": 7, "floe_group_queued": 0} {
		if series := got[family].GetMetric(); len(series) != 2 || scrape.Value(series[0]) != want {
			t.Errorf("%s: %v", family, series)
		}
	}

	billing := receiverName{"jobs", "billing"}
	for limit := range 2 {
		groups := map[receiverName]*sums{billing: {queued: 5}}
		addUnusedGroups(groups, &fsm.View{Graph: g}, limit)
		if len(groups) != 1+limit || groups[billing].queued != 5 {
			t.Errorf("with room for %d more: %v", limit, groups)
		}
	}
}
