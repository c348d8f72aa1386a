package apply_test

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"floe/cluster/wake"
	"floe/scripts/floetest/apitest"
	"floe/scripts/floetest/virtual"
	"floe/topics"
	"floe/transport/federation"
	floehttp "floe/transport/http"
	"floe/transport/http/api"
)

// distantCluster answers across a line that carries one answer at a time. A lookup times out after 2 s.
type distantCluster struct {
	changingCluster
	roundTrip, perAnswer time.Duration
	slowdown             time.Duration            // what each lookup adds to perAnswer
	jitter               time.Duration            // the most that an answer is late
	missing              map[string]time.Duration // the topics that it lacks, with the extra time to say so

	mu      sync.Mutex
	busy    time.Time
	lookups int
}

func (c *distantCluster) Topic(ctx context.Context, cluster, topic string) (topics.Remote, error) {
	c.mu.Lock()
	late := c.jitter * time.Duration(c.lookups%10) / 9
	c.lookups++
	c.perAnswer += c.slowdown
	queued := max(time.Until(c.busy), 0) + c.perAnswer
	c.busy = time.Now().Add(queued)
	c.mu.Unlock()

	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	extra, missing := c.missing[topic]
	if !wake.After(ctx, queued+c.roundTrip+late+extra) {
		return topics.Remote{}, federation.ErrUnreachable
	}
	if missing {
		return topics.Remote{}, fmt.Errorf("%q: %w", topic, federation.ErrNoTopic)
	}
	return c.changingCluster.Topic(ctx, cluster, topic)
}

func linkedTo(t *testing.T, east *distantCluster) *fixture {
	east.id = 7
	w := newFixture(t, func(c *floehttp.Config) { c.Clusters = east })
	w.Apply(t, api.Apply{Script: "clusters add east 127.0.0.1:7400"})
	return w
}

func linksToEast(n int) api.Apply {
	return api.Apply{Script: numbered("create t.%[1]d; link t.%[1]d east/t.%[1]d", n)}
}

func TestApplyLooksUpAllTargetsAsFastAsTheLineAllows(t *testing.T) {
	for name, c := range map[string]struct {
		links                                int
		roundTrip, perAnswer, jitter, within time.Duration
	}{
		"distant":     {links: 1000, within: 1200 * time.Millisecond},
		"many":        {links: 10_000, within: 7 * time.Second},
		"satellite":   {links: 1000, roundTrip: 600 * time.Millisecond, within: 8 * time.Second},
		"jitter":      {links: 300, jitter: 300 * time.Millisecond, within: 3 * time.Second},
		"narrow line": {links: 300, perAnswer: 70 * time.Millisecond, within: 25 * time.Second}, // one by one, 45 s
	} {
		virtual.Test(t, func(t *testing.T) {
			east := &distantCluster{roundTrip: cmp.Or(c.roundTrip, 80*time.Millisecond), perAnswer: c.perAnswer, jitter: c.jitter}
			w := linkedTo(t, east)
			for _, east.id = range []topics.ID{7, 8} { // the second apply repairs every link
				east.lookups = 0
				began := time.Now()
				applied, _, body := w.Apply(t, linksToEast(c.links))
				links := strings.Count(apitest.Steps(applied), "link ")
				if took := time.Since(began); links != c.links || east.lookups != c.links || len(applied.Warnings) > 0 || took > c.within {
					t.Errorf("%s: %d links after %v and %d lookups: %.200s", name, links, took, east.lookups, body)
				}
			}
		})
	}
}

func TestApplyRunsFewerLookupsAtOnceWhenTheLineSlowsDown(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		east := &distantCluster{roundTrip: 80 * time.Millisecond, slowdown: 300 * time.Microsecond}
		applied, _, body := linkedTo(t, east).Apply(t, linksToEast(300))
		if links := strings.Count(apitest.Steps(applied), "link "); links != 300 {
			t.Errorf("%d links, want 300: %.200s", links, body)
		}
	})
}

func TestApplyReportsTheFirstFailedTargetAndLooksNoFurther(t *testing.T) {
	for want, east := range map[string]*distantCluster{
		`\"t.1\"`: {roundTrip: 80 * time.Millisecond, missing: map[string]time.Duration{"t.1": time.Second, "t.2": 0}},
		"no node": {roundTrip: time.Hour},
	} {
		virtual.Test(t, func(t *testing.T) {
			w := linkedTo(t, east)
			began := time.Now()
			_, _, body := w.Apply(t, linksToEast(100))
			if took := time.Since(began); !strings.Contains(body, want) || east.lookups > 10 || took > 2*time.Second {
				t.Errorf("want %s; got %.200s after %v and %d lookups", want, body, took, east.lookups)
			}
		})
	}
}

func TestMissingTargetsDoNotEndTheCheckOfExistingLinks(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		east := &distantCluster{roundTrip: 1500 * time.Millisecond, missing: map[string]time.Duration{}}
		w := linkedTo(t, east)
		w.Apply(t, linksToEast(20))
		east.id++
		for i := range 19 {
			east.missing[fmt.Sprint("t.", i)] = 0
		}

		applied, _, body := w.Apply(t, linksToEast(20))
		if apitest.Steps(applied) != "link t.19 east/t.19 0 0" || len(applied.Warnings) != 1 {
			t.Errorf("got %s", body)
		}
	})
}

func TestApplyLooksUpEachTargetOnceAndOnlyInItsOwnCluster(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		east := &distantCluster{}
		w := linkedTo(t, east)
		w.Apply(t, linksToEast(3))
		east.lookups = 0

		script := linksToEast(5).Script + "link t.0 east/t.4; link t.0 Old/x --at 'tcp -h h -p 1'; create local; link t.0 local"
		if _, refusal, body := w.Apply(t, api.Apply{Script: script}); refusal != "" || east.lookups != 5 {
			t.Errorf("%d lookups, want 5: %s", east.lookups, body)
		}
	})
}
