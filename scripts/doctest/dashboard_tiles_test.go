package doctest_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"floe/scripts/floetest"
	"floe/scripts/floetest/needs"
)

// Over a range, a tile shows the last value of every series that has existed.
func TestDashboardTilesQueryThePresent(t *testing.T) {
	for _, p := range grafana(t).Panels {
		for _, target := range p.Targets {
			if p.Type == "stat" && !target.Instant {
				t.Errorf("%s queries a range", p.Title)
			}
		}
	}
}

// Grafana's default thresholds would turn a healthy count red from 80.
func TestDashboardTilesHaveColorsOnlyByTheirOwnThresholds(t *testing.T) {
	for _, p := range grafana(t).Panels {
		hasThresholds := len(p.FieldConfig.Defaults.Thresholds.Steps) > 0
		if p.Type == "stat" && hasThresholds == (p.Options.ColorMode == "none") {
			t.Errorf("%s has the color mode %q and the thresholds %v", p.Title, p.Options.ColorMode, p.FieldConfig.Defaults.Thresholds)
		}
	}
}

// tiles returns what the dashboard's tiles about the whole cluster show while one instance is selected.
func (p *prometheus) tiles(instance string) (map[string]string, error) {
	variables := strings.NewReplacer("$job", "floe", "$instance", instance)
	shown := map[string]string{}
	for _, panel := range grafana(p.t).Panels {
		if panel.Type != "stat" || !slices.Contains([]string{"Leader", "Nodes up", "Nodes ready"}, panel.Title) {
			continue
		}

		samples, err := p.query(variables.Replace(panel.Targets[0].Expr))
		if err != nil {
			return nil, err
		}
		var texts []string
		for _, s := range samples {
			texts = append(texts, strings.TrimSpace(fmt.Sprint(s.Metric["node"], " ", s.value())))
		}
		shown[panel.Title] = strings.Join(texts, ", ")
	}
	return shown, nil
}

func TestPrometheusGivesTheTilesTheCurrentLeaderAndNodes(t *testing.T) {
	needs.Soak(t, "prometheus")
	t.Parallel()
	c := floetest.StartCluster(t, 3, "--timing", "wan")
	var targets []string
	for _, n := range c.Nodes {
		targets = append(targets, n.HTTP())
	}
	p := startPrometheus(t)
	p.scrape(targets, "")

	want := func(leader, up, ready string) {
		t.Helper()
		p.await("to show the leader "+leader, func() error {
			got, err := p.tiles(targets[0])
			if diff := cmp.Diff(map[string]string{"Leader": leader, "Nodes up": up, "Nodes ready": ready}, got); diff != "" {
				return fmt.Errorf("error %v; (-want +got)\n%s", err, diff)
			}
			return nil
		})
	}
	for _, id := range []string{"n2", "n3"} {
		c.Nodes[0].Must("transfer", id)
		want(id+" 1", "3", "3")
	}

	c.Nodes[1].Kill()
	c.Nodes[2].Kill()
	want("None 0", "1", "0")

	c.Nodes[0].Kill()
	want("None 0", "0", "0")
}
