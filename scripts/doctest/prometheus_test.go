package doctest_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"floe/scripts/floetest"
	"floe/scripts/floetest/needs"
	"floe/scripts/peers"
)

// promtool runs Prometheus's promtool in the directory of the alert rules.
func promtool(t *testing.T, stdin string, args ...string) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), needs.Tool(t, "promtool"), args...)
	cmd.Dir, cmd.Stdin = docs+"/prometheus", strings.NewReader(stdin)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("promtool %s: %v\n%s", strings.Join(args, " "), err, out)
	}
}

// The rules and the configuration must be valid, and each alert must fire on its own condition and on no other.
func TestAlertRulesPassPromtoolTests(t *testing.T) {
	promtool(t, "", "check", "rules", "floe.rules.yml")
	promtool(t, "", "check", "config", "prometheus.yml")
	promtool(t, "", "test", "rules", "floe.test.yml")
	tests := read(t, docs+"/prometheus/floe.test.yml")
	for _, alert := range uniqueMatches(`(?m)- alert: (\w+)`, read(t, docs+"/prometheus/floe.rules.yml")) {
		if !regexp.MustCompile(`alertname(: |=")` + alert + `\b`).MatchString(tests) {
			t.Errorf("floe.test.yml has no test for alert %s", alert)
		}
	}
}

// dashboard holds the fields of a Grafana dashboard that the tests check.
type dashboard struct {
	Panels []struct {
		ID          int
		Type, Title string
		Description string
		GridPos     struct{ H, W, X, Y int }
		Targets     []struct {
			Expr    string
			Instant bool
		}
		FieldConfig struct {
			Defaults struct {
				Unit       string
				Thresholds struct{ Steps []struct{ Color string } }
			}
		}
		Options    struct{ ColorMode string }
		Datasource struct{ UID string }
	}
	Templating struct {
		List []struct{ Name, Query string }
	}
	Annotations struct{ List []struct{ Expr string } }
}

func grafana(t *testing.T) dashboard {
	t.Helper()
	var d dashboard
	if err := json.Unmarshal([]byte(read(t, docs+"/grafana/floe.json")), &d); err != nil {
		t.Fatal(err)
	}
	return d
}

// Every panel must have a description, overlap no other panel, and use the selected data source.
func TestDashboardPanelsAreCompleteAndDoNotOverlap(t *testing.T) {
	taken := map[[2]int]string{}
	ids := map[int]bool{}
	for _, p := range grafana(t).Panels {
		if ids[p.ID] {
			t.Errorf("%s: duplicate id %d", p.Title, p.ID)
		}
		ids[p.ID] = true
		for x := p.GridPos.X; x < p.GridPos.X+p.GridPos.W; x++ {
			for y := p.GridPos.Y; y < p.GridPos.Y+p.GridPos.H; y++ {
				if other := taken[[2]int{x, y}]; other != "" || x >= 24 {
					t.Fatalf("%s overlaps %q or exceeds the grid", p.Title, other)
				}
				taken[[2]int{x, y}] = p.Title
			}
		}
		if p.Type != "row" && (p.Title == "" || p.Description == "" || len(p.Targets) == 0 || p.Datasource.UID != "${datasource}") {
			t.Errorf("panel %d is not complete: %+v", p.ID, p)
		}
	}
	if len(ids) < 40 {
		t.Errorf("panels = %d, want at least 40", len(ids))
	}
}

// expressions returns the PromQL expressions of the dashboard, with its variables filled in, and of the alert rules.
func expressions(t *testing.T) (panels []string, rules string) {
	t.Helper()
	values := strings.NewReplacer("$__rate_interval", "1m", "$job", "floe", "$instance", ".*")
	d := grafana(t)
	for _, p := range d.Panels {
		for _, target := range p.Targets {
			panels = append(panels, values.Replace(target.Expr))
		}
	}
	for _, a := range d.Annotations.List {
		panels = append(panels, values.Replace(a.Expr))
	}
	for _, v := range d.Templating.List {
		if labels := regexp.MustCompile(`^label_values\((.+), \w+\)$`).FindStringSubmatch(v.Query); labels != nil {
			panels = append(panels, values.Replace(labels[1]))
		}
	}
	for _, m := range regexp.MustCompile(`(?ms)^\s+expr: (.*?)^\s+(?:for|labels):`).FindAllStringSubmatch(read(t, docs+"/prometheus/floe.rules.yml"), -1) {
		rules += m[1] + "\n"
	}
	return panels, rules
}

// A real Prometheus scrapes a three-node cluster and a separate node with TLS. It must have every metric that the
// dashboard and the rules use, with correct values, and must raise an alert for a killed node until the node restarts.
func TestPrometheusScrapesClusterAndAlertsOnKilledNode(t *testing.T) {
	needs.Soak(t, "prometheus")
	t.Parallel()
	c := floetest.StartCluster(t, 3)
	n := c.Nodes[0]
	secured, metrics := startSecured(t)
	n.Must("create", "A", "B")
	n.Must("link", "A", "B")
	n.Must("link", "A", "--to-messages", "1000")
	subscribe(t, n, "B")
	generateRMRTraffic(t, n)
	leaveBacklogsOfAGroupAndAStream(t, n)
	targets := []string{metrics}
	for _, node := range c.Nodes {
		targets = append(targets, node.HTTP())
	}
	p := startPrometheus(t)
	p.scrape(targets, "")

	// Publish after Prometheus has started, so that it also sees the rates.
	const events = 40
	for range events {
		n.Must("pub", "A", "hello")
	}
	for expr, want := range map[string]float64{
		`count(floe_node_info{cluster!=""})`:                                   4,
		`sum(floe_leader{instance!="` + metrics + `"})`:                        1,
		`min(floe_voters{instance!="` + metrics + `"})`:                        3,
		`sum(floe_voter{instance!="` + metrics + `"})`:                         3,
		`sum(floe_topic_published_total{topic="A"})`:                           events,
		`sum(floe_link_forwarded_total{topic="A",target="B"})`:                 events,
		`sum(floe_subscriber_delivered_total{topic="B",subscriber="nobody"})`:  events,
		`sum(floe_route_messages_total{mtype="1000"})`:                         events + 1,
		`sum(floe_node_alive{node="n3"})`:                                      3,
		`sum(floe_change_seconds_count{instance="` + n.HTTP() + `"}) > bool 3`: 1,
		`count(floe_store_write_seconds_total > 0)`:                            4,
		`count(go_goroutines > 0)`:                                             4,
		`count(floe_tls_expiry_seconds{of!="client"} > 86400)`:                 2,
		`max(abs(sum by (instance, face) (floe_events_offered_total) - sum by (instance, face) (floe_events_delivered_total) - sum by (instance, face) (floe_events_dropped_total) - sum by (instance, face) (floe_events_queued)))`: 0,
	} {
		p.awaitValue(expr, want)
	}
	checkNames(t, p)
	for _, node := range targets {
		_, text := floetest.Get(node, "/metrics")
		promtool(t, text+"\n", "check", "metrics")
	}

	down := `ALERTS{alertname="FloeNodeDown",alertstate="firing",severity="critical",instance="` + c.Nodes[2].HTTP() + `"}`
	quiet := `count(ALERTS{alertname=~"FloeNodeDown|FloeNoLeader|FloeMajorityAtRisk|FloeNotReady|FloeStateDiffers|FloeStoreFailed"}) or vector(0)`
	p.awaitValue(quiet, 0)
	c.Nodes[2].Kill()
	p.awaitValue(down, 1)
	p.awaitAlert(`alertname="FloeMajorityAtRisk"`)
	p.awaitValue(`max(floe_node_alive{node="n3",instance!="`+c.Nodes[2].HTTP()+`"})`, 0)
	c.Restart()
	p.awaitValue(quiet, 0)
	secured.Stop()
}

// leaveBacklogsOfAGroupAndAStream makes a node export the metrics that exist only with such a backlog.
func leaveBacklogsOfAGroupAndAStream(t *testing.T, n *floetest.Node) {
	n.Must("create", "durable", "streamed")
	n.Must("policy", "set", "durable", "--durable")
	n.Must("group", "add", "durable", "billing")
	n.Must("pub", "durable", "hello")
	reader := peers.Server(t, floetest.Binary(), "sub", "streamed", "--addr", n.HTTP())
	floetest.Eventually(t, floetest.Patience, func() error {
		if list := n.Must("clients", "--topic", "streamed"); !strings.Contains(list, "http") {
			return fmt.Errorf("the reader has not subscribed:\n%s", list)
		}
		return nil
	})
	reader.Signal(syscall.SIGSTOP)
	t.Cleanup(reader.Kill)
	lines := strings.Repeat(strings.Repeat("x", 1000)+"\n", 20_000)
	if out := floetest.FloeInput(t, lines, "pub", "streamed", "--lines", "--addr", n.HTTP(), "--timeout", "1m"); out.Exit != 0 {
		t.Fatal(out)
	}
}

// checkNames checks that Prometheus has every metric that the dashboard and the rules use, and that it accepts the
// dashboard's expressions.
func checkNames(t *testing.T, p *prometheus) {
	t.Helper()
	panels, rules := expressions(t)
	_, text := floetest.Get(p.address, "/api/v1/label/__name__/values")
	var names struct{ Data []string }
	if err := json.Unmarshal([]byte(text), &names); err != nil {
		t.Fatal(err)
	}
	used := uniqueMatches(`\b((?:floe|go|process)_\w+)`, strings.Join(panels, "\n")+rules)
	if len(used) < 50 {
		t.Errorf("dashboard and rules name only %d metrics: %v", len(used), used)
	}
	for _, name := range used {
		if !slices.Contains(names.Data, name) {
			t.Errorf("dashboard or rules name %s, which no node exports", name)
		}
	}
	for _, expr := range panels {
		if _, err := p.query(expr); err != nil {
			t.Error(err)
		}
	}
}

// startSecured starts a one-node cluster with TLS. It returns the node and the address of its metrics listener.
func startSecured(t *testing.T) (n *floetest.Node, metrics string) {
	t.Helper()
	n = floetest.NewNode(t, "secured")
	metrics = net.JoinHostPort(n.IP, "7481")
	n.Flags = append(floetest.WithCerts(floetest.Certs(t, "demo", []string{"node", "--id", "secured"}), "secured"), "--metrics", metrics)
	n.Start()
	floetest.Eventually(t, floetest.Patience, func() error {
		if code, text := floetest.Get(metrics, "/readyz"); code != 200 {
			return errors.Join(fmt.Errorf("not ready: %d", code), errors.New(text))
		}
		return nil
	})
	return n, metrics
}
