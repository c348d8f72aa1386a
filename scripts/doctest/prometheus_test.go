package doctest_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"floe/scripts/floetest"
	"floe/scripts/floetest/linux"
	"floe/scripts/floetest/needs"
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
	needs.Soak(t, "prometheus")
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
		Targets     []struct{ Expr string }
		FieldConfig struct{ Defaults struct{ Unit string } }
		Datasource  struct{ UID string }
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
	values := strings.NewReplacer("$__rate_interval", "5s", "$job", "floe", "$instance", ".*")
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

// prometheus is a running Prometheus server.
type prometheus struct {
	t       *testing.T
	address string
}

// startPrometheus starts a server that scrapes the targets every 500 ms until the test finishes. It loads floe's alert
// rules, with every "for" shortened to one second.
func startPrometheus(t *testing.T, targets []string) prometheus {
	t.Helper()
	dir := t.TempDir()
	rules := regexp.MustCompile(`for: \w+`).ReplaceAllString(read(t, docs+"/prometheus/floe.rules.yml"), "for: 1s")
	config := "global: {scrape_interval: 500ms, scrape_timeout: 500ms, evaluation_interval: 500ms}\nrule_files: [floe.rules.yml]\n" +
		"scrape_configs: [{job_name: floe, static_configs: [{targets: ['" + strings.Join(targets, "', '") + "']}]}]\n"
	for name, text := range map[string]string{"floe.rules.yml": rules, "prometheus.yml": config} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	p := prometheus{t, net.JoinHostPort(floetest.NewIP(t), "9090")}
	log, err := os.Create(filepath.Join(dir, "log"))
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(needs.Tool(t, "prometheus"), "--config.file", filepath.Join(dir, "prometheus.yml"), "--storage.tsdb.path", filepath.Join(dir, "data"),
		"--web.listen-address", p.address, "--log.level", "warn")
	cmd.Stdout, cmd.Stderr = log, log
	cmd.SysProcAttr = linux.SignalWithParent(&syscall.SysProcAttr{}, syscall.SIGKILL) // in case the test process is killed
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = cmd.Process.Kill() // it may have exited already
		_ = cmd.Wait()
		_ = log.Close()
		if b, err := os.ReadFile(log.Name()); t.Failed() && err == nil {
			t.Logf("prometheus: %s", b)
		}
	})
	p.await("to be ready", func() error {
		if code, text := floetest.Get(p.address, "/-/ready"); code != 200 {
			return fmt.Errorf("%d %s", code, text)
		}
		return nil
	})
	return p
}

func (p prometheus) await(what string, ok func() error) {
	p.t.Helper()
	floetest.Eventually(p.t, 2*floetest.Patience, func() error {
		if err := ok(); err != nil {
			return fmt.Errorf("waiting for Prometheus %s: %w", what, err)
		}
		return nil
	})
}

// sample is one result of a query.
type sample struct {
	Metric map[string]string
	Value  [2]any
}

func (s sample) value() float64 {
	text, _ := s.Value[1].(string)
	v, _ := strconv.ParseFloat(text, 64)
	return v
}

// query evaluates an instant query.
func (p prometheus) query(expr string) ([]sample, error) {
	var response struct {
		Status, Error string
		Data          struct{ Result []sample }
	}
	_, text := floetest.Get(p.address, "/api/v1/query?query="+url.QueryEscape(expr))
	if err := json.Unmarshal([]byte(text), &response); err != nil {
		return nil, fmt.Errorf("%s: %w: %s", expr, err, text)
	}
	if response.Status != "success" {
		return nil, fmt.Errorf("%s: %s", expr, response.Error)
	}
	return response.Data.Result, nil
}

// awaitValue waits until an expression has exactly one result, with the value want.
func (p prometheus) awaitValue(expr string, want float64) {
	p.t.Helper()
	p.await("to have "+expr, func() error {
		got, err := p.query(expr)
		if err == nil && (len(got) != 1 || got[0].value() != want) {
			err = fmt.Errorf("got %v, want %v", got, want)
		}
		return err
	})
}

// A real Prometheus scrapes a three-node cluster and a separate node with TLS. It must have every metric that the
// dashboard and the rules use, with correct values, and must raise an alert for a killed node until the node restarts.
func TestPrometheusScrapesClusterAndAlertsOnKilledNode(t *testing.T) {
	needs.Soak(t, "prometheus")
	c := floetest.StartCluster(t, 3)
	n := c.Nodes[0]
	secured, metrics := startSecured(t)
	n.Must("create", "A", "B")
	n.Must("link", "A", "B")
	n.Must("link", "A", "--to-messages", "1000")
	subscribe(t, n, "B")
	generateRMRTraffic(t, n)
	targets := []string{metrics}
	for _, node := range c.Nodes {
		targets = append(targets, node.HTTP())
	}
	p := startPrometheus(t, targets)
	p.awaitValue(`sum(up)`, 4)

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
	p.awaitValue(`count(ALERTS{alertname="FloeMajorityAtRisk",alertstate="firing"})`, 1)
	p.awaitValue(`max(floe_node_alive{node="n3",instance!="`+c.Nodes[2].HTTP()+`"})`, 0)
	c.Restart()
	p.awaitValue(quiet, 0)
	secured.Stop()
}

// checkNames checks that Prometheus has every metric that the dashboard and the rules use, and that it accepts the
// dashboard's expressions.
func checkNames(t *testing.T, p prometheus) {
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
