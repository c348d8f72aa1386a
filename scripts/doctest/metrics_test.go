package doctest_test

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"

	"floe/scripts/floetest"
)

var update = flag.Bool("update", false, "regenerate metrics.md and alerts.md")

// metricsTable matches the generated part of metrics.md.
var metricsTable = regexp.MustCompile(`(?m)^\| Name \| Type .*\n(\|.*\n)+`)

const metricsTableHead = "| Name | Type | Labels | Description |\n| --- | --- | --- | --- |\n"

// TestMetricsReference compares metrics.md with the scrapes of two nodes that together export every metric.
func TestMetricsReference(t *testing.T) {
	n, far := startReady(t, "n1"), startReady(t, "west")
	_, secured := startSecured(t)
	far.Must("create", "News")
	n.Must("create", "A", "B")
	n.Must("link", "A", "B")
	n.Must("clusters", "add", "west", far.Peer())
	n.Must("link", "A", "west/News")
	subscribe(t, n, "A")
	stallStream(t, n, "B")
	n.Must("pub", "A", "hello")
	n.Must("create", "orders")
	n.Must("policy", "set", "orders", "--durable", "--max-age", "1s") // so that no backlog delays the stop
	n.Must("group", "add", "orders", "billing")
	n.Must("pub", "orders", "hello")
	generateRMRTraffic(t, n)

	floetest.Eventually(t, floetest.Patience, func() error {
		page := metricsPage(t, n.HTTP(), secured)
		if *update {
			return os.WriteFile(pagePath("metrics.md"), []byte(page), 0o644)
		}
		if diff := cmp.Diff(readPage(t, "metrics.md"), page); diff != "" {
			return fmt.Errorf("metrics.md (-) and the nodes (+) differ; run this test with -update:\n%s", diff)
		}
		return nil
	})

	_, text := floetest.Get(n.HTTP(), "/metrics")
	_, listeners, _ := strings.Cut(readPage(t, "metrics.md"), "\n`listener` is ")
	listeners, _, _ = strings.Cut(listeners, "\n\n")
	for _, name := range uniqueMatches(`listener="([^"]*)"`, text) {
		if !strings.Contains(listeners, "`"+name+"`") {
			t.Errorf("metrics.md does not name the listener %s", name)
		}
	}
}

// metricsPage returns metrics.md with a table of the metrics that the given addresses serve.
func metricsPage(t *testing.T, addresses ...string) string {
	t.Helper()
	rows := map[string]string{}
	for _, address := range addresses {
		code, text := floetest.Get(address, "/metrics")
		parser := expfmt.NewTextParser(model.UTF8Validation)
		families, err := parser.TextToMetricFamilies(strings.NewReader(text + "\n"))
		if code != 200 || err != nil {
			t.Fatalf("/metrics: status %d, %v", code, err)
		}
		for name, f := range families {
			if !strings.HasPrefix(name, "floe_") {
				continue
			}
			var labels []string
			for _, l := range f.GetMetric()[0].GetLabel() {
				labels = append(labels, "`"+l.GetName()+"`")
			}
			rows[name] = fmt.Sprintf("| `%s` | %s | %s | %s |\n", name, strings.ToLower(f.GetType().String()), strings.Join(labels, ", "), f.GetHelp())
		}
	}

	page := readPage(t, "metrics.md")
	if !metricsTable.MatchString(page) {
		t.Fatal("metrics.md has no table of metrics")
	}
	table := metricsTableHead + strings.Join(slices.Sorted(maps.Values(rows)), "")
	return metricsTable.ReplaceAllLiteralString(page, table)
}

func TestDocumentedMetricsExist(t *testing.T) {
	const metric = "`(floe_[a-z_]+)[`{]"
	known := uniqueMatches(metric, readPage(t, "metrics.md"))
	for path, text := range pages(t) {
		for _, name := range uniqueMatches(metric, text) {
			if !slices.Contains(known, name) {
				t.Errorf("%s names %s, which no node exports", path, name)
			}
		}
	}
}
