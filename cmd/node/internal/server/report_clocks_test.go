package server

import (
	"strings"
	"testing"
	"time"

	"floe/transport/http/api"
)

func TestStatusWarnsOnlyOfAProvenDifferenceBetweenClocks(t *testing.T) {
	now := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	for name, c := range map[string]struct {
		times []time.Time // of n1, n2 and so on
		took  time.Duration
		want  string
	}{
		"no report":           {},
		"a minute":            {times: []time.Time{now, now.Add(time.Minute)}},
		"an older node":       {times: []time.Time{now, {}}},
		"paused while asking": {times: []time.Time{now, now.Add(time.Hour)}, took: time.Hour},
		"more than a minute": {times: []time.Time{now, now.Add(31 * time.Second), now.Add(-31 * time.Second)}, took: time.Second,
			want: "node n3 has 2029-12-31T23:59:29Z, and node n2 has 2030-01-01T00:00:31Z"},
		"1970 beside an older node": {times: []time.Time{{}, time.Unix(0, 0).UTC(), now},
			want: "node n2 has 1970-01-01T00:00:00Z, and node n3 has 2030"},
	} {
		t.Run(name, func(t *testing.T) {
			var nodes []api.NodeReport
			for i, at := range c.times {
				nodes = append(nodes, api.NodeReport{ID: []string{"n1", "n2", "n3"}[i], Time: at})
			}

			got := clockWarnings(nodes, c.took)
			if c.want == "" {
				if len(got) > 0 {
					t.Errorf("got %+v, want no warning", got)
				}
				return
			}
			if len(got) != 1 || got[0].Code != "advice" || !got[0].Warning || !strings.Contains(got[0].Text, c.want) {
				t.Errorf("got %+v, want the advice %q", got, c.want)
			}
		})
	}
}
