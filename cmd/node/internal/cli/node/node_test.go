package node

import (
	"context"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"go.uber.org/goleak"

	"floe/cmd/node/internal/cli/clitest"
	"floe/scripts/floetest"
	"floe/scripts/floetest/leftover"
	"floe/scripts/floetest/needs"
)

// Stopping a node leaks no goroutine, even if clients are still connected.
func TestStopLeaksNoGoroutines(t *testing.T) {
	needs.Time(t)
	ignore := goleak.IgnoreCurrent()
	r, address := clitest.StartNode(t, "--stop-timeout", "1h") // a stop that waited for the idle client would take this long
	idle, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	defer idle.Close()
	subscribed, err := http.Get("http://" + address + "/v1/events?topic=none")
	if err != nil {
		t.Fatal(err)
	}
	subscribed.Body.Close()
	began := time.Now()
	if code := r.End(); code != 0 {
		t.Errorf("ended with %d: %s", code, r.Err.String())
	}
	r.Done <- 0
	if d := time.Since(began); d > floetest.Patience {
		t.Errorf("the stop took %s", d)
	}
	http.DefaultClient.CloseIdleConnections()
	const pacer = "floe/cmd/node/internal/server.(*pacer)." // these goroutines belong to the process, not the node
	goleak.VerifyNone(t, leftover.Options(ignore, goleak.IgnoreAnyFunction(pacer+"quiet"), goleak.IgnoreAnyFunction(pacer+"cycle"),
		goleak.IgnoreAnyFunction("github.com/KimMachineGun/automemlimit/memlimit.refresh"))...)
}

// An open event stream does not delay a stop, and its client receives the reason.
func TestStopClosesEventStreams(t *testing.T) {
	r, address := clitest.StartNode(t)
	clitest.MustRun(t, address, "create", "A")
	resp, err := http.Get("http://" + address + "/v1/events?topic=A")
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	r.Cancel()
	body, err := io.ReadAll(resp.Body)
	if err != nil || !strings.Contains(string(body), `{"error":{"kind":"not_ready","message":"this node is shutting down"}}`) {
		t.Errorf("got %s, %v", body, err)
	}
}

func TestNodeExportsDocumentedMetrics(t *testing.T) {
	_, address := clitest.StartNode(t)
	clitest.MustRun(t, address, "create", "A")
	clitest.MustRun(t, address, "pub", "A", "x")
	resp, err := http.Get("http://" + address + "/metrics")
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{
		`floe_events_offered_total{face="ice"} 0`, `floe_events_delivered_total{face="native"} 0`,
		`floe_events_dropped_total{face="ice",reason="queue_full"} 0`, `floe_events_queued{face="ice"} 0`,
		`floe_topic_published_total{topic="A"} 1`, `floe_bad_input_total{listener="peer"} 0`, `floe_bad_input_total{listener="tcp"} 0`,
		`floe_http_errors_total{kind="limit_reached"} 0`, `floe_http_errors_total{kind="too_large"} 0`, `floe_nbi_calls_total{outcome="failed"} 0`, "floe_peer_calls_refused_total 0",
		"floe_leader 1", "floe_ready 1", "floe_topics 1", "floe_voters 1", "floe_voter 1", "floe_leader_contact_seconds 0",
	} {
		if !strings.Contains(string(body), "\n"+want+"\n") {
			t.Errorf("no line %s", want)
		}
	}
}

// The log level and queue limits can be changed while the node runs, and invalid values are refused.
func TestSettingsChangeLive(t *testing.T) {
	r, address := clitest.StartNode(t, "--log-level", "warn")
	set := func(body string) (int, string) {
		resp, err := http.Post("http://"+address+"/v1/settings", "application/json", strings.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		b, _ := io.ReadAll(resp.Body)
		return resp.StatusCode, string(b)
	}
	if status, body := set(`{"name":"log-level","value":"info"}`); status != 200 {
		t.Errorf("got %d %s", status, body)
	}
	if status, body := set(`{"name":"queue-events","value":"5"}`); status != 200 {
		t.Errorf("got %d %s", status, body)
	}
	if !strings.Contains(r.Err.String(), "setting=queue-events value=5") {
		t.Errorf("no line at level info: %s", r.Err.String())
	}
	for _, bad := range []string{`{"name":"log-level","value":"loud"}`, `{"name":"queue-events","value":"0"}`, `{"name":"data","value":"x"}`, `{"name":"queue-policy","value":""}`} {
		if status, body := set(bad); status != 400 {
			t.Errorf("%s: got %d %s", bad, status, body)
		}
	}
}

// A stop does not wait for a start that hangs, here on reading a named pipe.
func TestStopDoesNotWaitForSlowStart(t *testing.T) {
	pipe := filepath.Join(t.TempDir(), "ca.crt")
	if err := syscall.Mkfifo(pipe, 0o600); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var writer sync.WaitGroup
	t.Cleanup(writer.Wait)
	writer.Go(func() {
		f, _ := os.OpenFile(pipe, os.O_WRONLY, 0) // returns once the node reads
		defer f.Close()
		cancel()
		select {
		case <-t.Context().Done():
		case <-time.After(floetest.Patience):
		}
	})
	if code, _, errs := clitest.RunContext(ctx, nil, append([]string{"start", "--data", t.TempDir(), "--ice-tls-ca", pipe, "--stop-timeout", "10ms"}, clitest.FreePorts...)...); code != 0 {
		t.Errorf("exit %d: %s", code, errs)
	}
}

func TestCommandsAcceptBOMAndAnyLineEnding(t *testing.T) {
	_, address := clitest.StartNode(t)
	checkLinks := func() {
		t.Helper()
		settings := clitest.WriteTemp(t, "floe.toml", "\ufeff# S\xfcd\x1a\rjson = true\r")
		if out, _ := clitest.MustRun(t, address, "links", "--config", settings); !strings.Contains(out, `"cost": 2`) {
			t.Fatalf("links: %s", out)
		}
	}
	var warning string
	for _, end := range []string{"\n", "\r\n", "\r"} {
		for _, command := range []string{"admin", "apply"} {
			clitest.MustRun(t, address, command, clitest.WriteTemp(t, "graph", strings.ReplaceAll("\ufeffcreate A B\n// S\xfcd\nlink A B 2\n", "\n", end)))
			checkLinks()
			_, warning = clitest.MustRun(t, address, "apply", "--prune", "--allow-empty", clitest.WriteTemp(t, "empty", ""))
		}
	}
	clitest.RunPrinted(t, warning)
	checkLinks()
}
