package doctest_test

import (
	"encoding/json"
	"fmt"
	"net"
	"net/url"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"floe/scripts/floetest"
	"floe/scripts/floetest/needs"
	"floe/scripts/peers"
)

const (
	// alertsFireWithin exceeds the waiting time of each rule that a situation can trigger, plus floe's own delay.
	alertsFireWithin = 7 * time.Minute
	// alertsEndWithin exceeds the longest time for which a rule or floe status looks back.
	alertsEndWithin = 17 * time.Minute

	alertPoll = 5 * time.Second
)

// prometheus is a running Prometheus server.
type prometheus struct {
	t                   *testing.T
	address, configFile string
	process             *peers.Process
}

// startPrometheus starts a server without targets, which runs until the test finishes.
func startPrometheus(t *testing.T) *prometheus {
	t.Helper()
	dir := t.TempDir()
	p := &prometheus{t: t, address: net.JoinHostPort(floetest.NewIP(t), "9090"), configFile: filepath.Join(dir, "prometheus.yml")}
	replaceFile(t, filepath.Join(dir, "floe.rules.yml"), read(t, docs+"/prometheus/floe.rules.yml"))
	replaceFile(t, p.configFile, "")
	p.process = peers.Server(t, needs.Tool(t, "prometheus"), "--config.file", p.configFile, "--storage.tsdb.path", filepath.Join(dir, "data"),
		"--web.listen-address", p.address, "--log.level", "warn")
	p.await("to be ready", func() error {
		if code, text := floetest.Get(p.address, "/-/ready"); code != 200 {
			return fmt.Errorf("%d %s", code, text)
		}
		return nil
	})
	return p
}

// scrapeConfig returns the shipped configuration with other targets. If tokenFile is set, it enables the line for a
// token.
func scrapeConfig(t *testing.T, targets []string, tokenFile string) string {
	t.Helper()
	config := read(t, docs+"/prometheus/prometheus.yml")
	examples := regexp.MustCompile(`targets: \[.*\]`)
	if !examples.MatchString(config) {
		t.Fatal("prometheus.yml has no list of targets to replace")
	}
	config = examples.ReplaceAllLiteralString(config, "targets: ['"+strings.Join(targets, "', '")+"']")
	if tokenFile == "" {
		return config
	}
	return strings.Replace(config, "# authorization: {credentials_file: prometheus.token}", fmt.Sprintf("authorization: {credentials_file: %q}", tokenFile), 1)
}

// scrape loads the shipped configuration and rules, and waits until exactly the targets have been scraped.
func (p *prometheus) scrape(targets []string, tokenFile string) {
	p.t.Helper()
	replaceFile(p.t, p.configFile, scrapeConfig(p.t, targets, tokenFile))
	p.process.Signal(syscall.SIGHUP)
	for _, target := range targets {
		p.awaitValue(fmt.Sprintf("up{instance=%q}", target), 1)
	}
	p.awaitValue("count(up)", float64(len(targets)))
}

func (p *prometheus) await(what string, ok func() error) {
	p.t.Helper()
	deadline := time.Now().Add(2 * floetest.Patience)
	for {
		err := ok()
		if err == nil {
			return
		}
		if time.Now().After(deadline) {
			p.t.Fatalf("waiting for Prometheus %s: %v", what, err)
		}
		time.Sleep(time.Second) // floetest.Eventually polls too often for twenty servers at once
	}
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
func (p *prometheus) query(expr string) ([]sample, error) {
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
func (p *prometheus) awaitValue(expr string, want float64) {
	p.t.Helper()
	p.await("to have "+expr, func() error {
		got, err := p.query(expr)
		if err == nil && (len(got) != 1 || got[0].value() != want) {
			err = fmt.Errorf("got %v, want %v", got, want)
		}
		return err
	})
}

// alerts returns the sorted names and codes of the alerts that a query finds.
func (p *prometheus) alerts(expr string) (names []string) {
	p.t.Helper()
	samples, err := p.query(expr)
	if err != nil {
		p.t.Fatal(err)
	}
	for _, s := range samples {
		names = append(names, strings.TrimSpace(s.Metric["alertname"]+" "+s.Metric["code"]))
	}
	slices.Sort(names)
	return names
}

// firing returns the firing alerts that have the labels, which are in PromQL's notation.
func (p *prometheus) firing(labels string) []string {
	return p.alerts(`ALERTS{alertstate="firing",` + labels + `}`)
}

func (p *prometheus) everFired() []string {
	return p.alerts(`last_over_time(ALERTS{alertstate="firing"}[1h])`)
}

func (p *prometheus) awaitAlert(labels string) {
	p.t.Helper()
	begun := time.Now()
	for len(p.firing(labels)) == 0 {
		if time.Since(begun) > alertsFireWithin {
			p.t.Fatalf("no alert %s within %v; pending or firing: %q", labels, alertsFireWithin, p.alerts("ALERTS"))
		}
		time.Sleep(alertPoll)
	}
	p.t.Logf("%s fired after %v", labels, time.Since(begun).Round(time.Second))
}

// awaitNoAlert waits until no alert is pending or fires.
func (p *prometheus) awaitNoAlert() {
	p.t.Helper()
	begun := time.Now()
	for len(p.alerts("ALERTS")) > 0 {
		if time.Since(begun) > alertsEndWithin {
			p.t.Fatalf("%q did not end within %v", p.alerts("ALERTS"), alertsEndWithin)
		}
		time.Sleep(alertPoll)
	}
	p.t.Logf("all alerts ended after %v", time.Since(begun).Round(time.Second))
}
