package clitest

import (
	"context"
	"encoding/json"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"floe/cmd/node/internal/cli/command"
	"floe/scripts/floetest"
	"floe/scripts/floetest/syncbuf"
	"floe/transport/http/api"
	"floe/transport/http/client"
	"floe/transport/ice/proto"
)

// StatusOf returns the result of floe status at a node.
func StatusOf(t *testing.T, address string) (st api.Status) {
	t.Helper()
	code, out, errs := RunAt(address, "status", "--json")
	if err := json.Unmarshal([]byte(out), &st); code != 0 || err != nil {
		t.Fatalf("status: %d, %s, %v", code, errs, err)
	}
	return st
}

// WithDurableBacklog starts a node whose topic orders has one event for an absent subscriber.
func WithDurableBacklog(t *testing.T) (address string) {
	_, address = StartNode(t, "--stop-timeout", "100ms") // the subscriber never comes
	QueueDurableEvent(t, address)
	return address
}

// QueueDurableEvent creates the topics orders and idle, and gives orders one durable event for an absent subscriber.
func QueueDurableEvent(t *testing.T, address string) {
	MustRun(t, address, "policy", "set", "orders", "--durable")
	proxy, err := proto.ParseProxy("billing:tcp -h 127.0.0.1 -p " + address[strings.LastIndex(address, ":")+1:]) // no Ice server
	if err != nil {
		t.Fatal(err)
	}
	c := client.New(client.Config{Addresses: []string{address}, Timeout: floetest.Patience})
	defer c.Close()
	_, err = c.ImportIceStorm(t.Context(), api.ImportIceStorm{Instance: "IceStorm", Topics: []string{"orders", "idle"},
		Receivers: []api.ImportReceiver{{Topic: "orders", Proxy: proto.AppendProxy(nil, &proxy, proto.Encoding11)}}})
	if err != nil {
		t.Fatal(err)
	}
	MustRun(t, address, "pub", "orders", "one")
}

// WaitFor polls until cond is true or the test has failed. A timeout fails the test but does not stop it.
func WaitFor(t *testing.T, cond func() bool) {
	t.Helper()
	for deadline := time.Now().Add(floetest.Patience); time.Now().Before(deadline); time.Sleep(10 * time.Millisecond) {
		if cond() || t.Failed() {
			return
		}
	}
	t.Error("timed out waiting for the condition")
}

// StartNode starts a node in this process, and stops it when the test ends.
func StartNode(t *testing.T, flags ...string) (r *Running, address string) {
	t.Helper()
	r, address, ok := TryStartNode(append(append([]string{"--data", t.TempDir()}, FreePorts...), flags...)...)
	t.Cleanup(func() { r.End(); r.Done <- 0 })
	if !ok {
		t.Fatalf("no node: %s%s", r.Out.String(), r.Err.String())
	}
	return r, address
}

// Running is a node or another command that runs in the background, in this process.
type Running struct {
	Out, Err syncbuf.Buffer
	Cancel   context.CancelFunc
	Done     chan int
	code     int
}

// TryStartNode runs floe start in this process. If the node does not become ready, ok is false and r has its output.
func TryStartNode(args ...string) (r *Running, http string, ok bool) {
	r = &Running{Done: make(chan int, 1)}
	var ctx context.Context
	ctx, r.Cancel = context.WithCancel(context.Background())
	go func() {
		r.Done <- Run(ctx, append([]string{"start"}, args...), command.Process{In: strings.NewReader(""), Out: &r.Out, Err: &r.Err, Env: NoEnv})
	}()
	ended := make(chan int, 1)
	go func() {
		code := <-r.Done
		r.Done <- code
		ended <- code
	}()
	http, ok = AwaitMatch(&r.Out, `listening for http +(\S+)`, ended)
	if !ok {
		return r, http, false
	}
	plaintext := http
	if slices.Contains(args, "--metrics") { // --http may require TLS
		plaintext, _ = AwaitMatch(&r.Out, `listening for metrics +(\S+)`, ended)
	}
	return r, http, awaitReady(plaintext)
}

// awaitReady polls /readyz until the node is ready, and returns false on timeout.
func awaitReady(address string) bool {
	for deadline := time.Now().Add(floetest.Patience); time.Now().Before(deadline); time.Sleep(10 * time.Millisecond) {
		resp, err := http.Get("http://" + address + "/readyz")
		if err == nil {
			resp.Body.Close()
			if resp.StatusCode == http.StatusOK {
				return true
			}
		}
	}
	return false
}

// End stops a node and returns its exit code.
func (r *Running) End() int {
	r.Cancel()
	return <-r.Done
}

// FreePorts are flags that put all default listeners on ports chosen by the system.
var FreePorts = []string{"--peer", "127.0.0.1:0", "--ice", "127.0.0.1:0", "--http", "127.0.0.1:0", "--rmr", "127.0.0.1:0", "--rmr-topics", "127.0.0.1:0", "--rtg", "127.0.0.1:0"}

// AwaitMatch returns the first submatch once pattern matches out. It gives up after a timeout, or when ended is ready.
func AwaitMatch(out *syncbuf.Buffer, pattern string, ended <-chan int) (string, bool) {
	re, limit := regexp.MustCompile(pattern), time.After(floetest.Patience)
	for {
		if m := re.FindStringSubmatch(out.String()); m != nil {
			return m[1], true
		}
		select {
		case <-time.After(5 * time.Millisecond):
		case <-ended:
			return "", false
		case <-limit:
			return "", false
		}
	}
}
