package apply_test

import (
	"context"
	"encoding/json"
	"testing"
	"time"

	"floe/scripts/floetest/apitest"
	"floe/scripts/floetest/virtual"
	"floe/topics"
	floehttp "floe/transport/http"
	"floe/transport/http/api"
)

// changingCluster is another cluster whose topics have the given id. It is silent while that is 0.
type changingCluster struct {
	apitest.RemoteCluster
	id topics.ID
}

func (c *changingCluster) Topic(ctx context.Context, cluster, topic string) (topics.Remote, error) {
	if c.id == 0 {
		<-ctx.Done()
		return topics.Remote{}, ctx.Err()
	}
	to, err := c.RemoteCluster.Topic(ctx, cluster, topic)
	to.Topic = c.id
	return to, err
}

func TestApplyRepairsALinkWhoseTargetWasCreatedAgain(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		east := &changingCluster{id: 7}
		w := newFixture(t, func(c *floehttp.Config) { c.Clusters = east })
		w.Apply(t, api.Apply{Script: "clusters add east 127.0.0.1:7400"})
		w.Apply(t, api.Apply{Script: "create A\nlink A east/B 5"})
		serial := w.group.View().Graph.Topic("A").Links[0].Serial
		for _, test := range []struct {
			id, target  topics.ID
			cost, steps string
			warnings    int
		}{
			{7, 7, "5", "", 0},
			{8, 8, "5", "link A east/B 5 0", 0},
			{9, 9, "6", "cost A east/B 6 5", 0},
			{0, 9, "6", "", 1},
			{0, 9, "7", "cost A east/B 7 6", 1},
		} {
			east.id = test.id
			start := time.Now()
			applied, refusal, body := w.Apply(t, api.Apply{Script: "link A east/B " + test.cost, Prune: true})
			if refusal != "" || apitest.Steps(applied) != test.steps || len(applied.Warnings) != test.warnings || time.Since(start) > 2*time.Second {
				t.Errorf("%+v: %s after %v", test, body, time.Since(start))
			}
			if l := w.group.View().Graph.Topic("A").Links[0]; l.Serial != serial || l.Remote.Topic != test.target {
				t.Errorf("%+v: serial %d, target %d", test, l.Serial, l.Remote.Topic)
			}
		}
	})
}

func TestRepairedLinkKeepsItsCostUnlessTheRequestChangesIt(t *testing.T) {
	east := &changingCluster{id: 1}
	w := newFixture(t, func(c *floehttp.Config) { c.Clusters = east })
	w.Apply(t, api.Apply{Script: "clusters add east 127.0.0.1:7400"})
	w.Apply(t, api.Apply{Script: "create A\nlink A east/B 7"})
	for _, test := range []struct {
		cost, want int32
		replace    bool
	}{{0, 7, false}, {3, 3, false}, {0, 0, true}} {
		east.id++
		_, body, _ := w.Do(t, "POST", "/v1/links", api.NewLink{From: "A", To: "east/B", Cost: test.cost, Replace: test.replace})
		var response api.Link
		if err := json.Unmarshal([]byte(body), &response); err != nil {
			t.Fatal(err)
		}
		l := w.group.View().Graph.Topic("A").Links[0]
		if l.Cost != test.want || response.Cost != test.want || l.Remote.Topic != east.id {
			t.Errorf("%+v: cost %d, target %d, response %s", test, l.Cost, l.Remote.Topic, body)
		}
	}
}
