package doctest_test

import (
	"context"
	"fmt"
	"maps"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"floe/scripts/floetest"
	"floe/scripts/rmrapp"
	"floe/transport/http/api"
	"floe/transport/ice/client"
	"floe/transport/ice/proto"
	rmr "floe/transport/rmr/proto"
)

// uniqueMatches returns the first capture group of each match, sorted and without duplicates.
func uniqueMatches(pattern, text string) []string {
	found := map[string]bool{}
	for _, m := range regexp.MustCompile(pattern).FindAllStringSubmatch(text, -1) {
		found[m[1]] = true
	}
	return slices.Sorted(maps.Keys(found))
}

func TestHTTPErrorTableMatchesAPIErrorKinds(t *testing.T) {
	page := readPage(t, "http.md")
	var got []string
	for _, m := range regexp.MustCompile("(?m)^\\| `([a-z_`, ]+)` \\| (\\d{3}) \\|.*\\| (\\d) \\|$").FindAllStringSubmatch(page, -1) {
		for name := range strings.SplitSeq(m[1], "`, `") {
			got = append(got, name)
			if kind := api.Kind(name); m[2] != strconv.Itoa(kind.Status()) || m[3] != strconv.Itoa(kind.Exit()) {
				t.Errorf("%s: http.md has status %s and exit code %s, want %d and %d", kind, m[2], m[3], kind.Status(), kind.Exit())
			}
		}
	}
	slices.Sort(got)
	want := uniqueMatches(`\bKind += "([a-z_]+)"`, read(t, root+"/transport/http/api/errors.go"))
	if diff := cmp.Diff(got, want); diff != "" || len(want) == 0 {
		t.Errorf("kinds in http.md (-) and in the API (+):\n%s", diff)
	}
}

// stallStream opens an event stream, never reads it, and publishes more to it than the socket buffers can hold.
func stallStream(t *testing.T, n *floetest.Node, topic string) {
	t.Helper()
	c := n.Client(floetest.Patience)
	stream, err := c.Subscribe(t.Context(), []string{topic})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { stream.Close() })
	for range 48 {
		if err := c.Publish(t.Context(), api.Publish{Topic: topic, Data: make([]byte, 512<<10)}); err != nil {
			t.Fatal(err)
		}
	}
}

// generateRMRTraffic registers an RMR application with the node, forwards a message to it, and has it raise an alarm.
func generateRMRTraffic(t *testing.T, n *floetest.Node) {
	t.Helper()
	app, err := rmrapp.Start(rmrapp.Config{RouteManager: net.JoinHostPort(n.IP, "4561"), Every: 100 * time.Millisecond})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(app.Close)
	table := filepath.Join(t.TempDir(), "routes.txt")
	if err := os.WriteFile(table, []byte("newrt|start\nmse|1000|-1|"+app.DataAddress()+"\nnewrt|end|1\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	n.Must("routes", "load", table)
	ctx, cancel := context.WithTimeout(t.Context(), floetest.Patience)
	defer cancel()
	if err := app.WaitReady(ctx); err != nil {
		t.Fatal(err)
	}
	if o := floetest.Floe(t, "send", "--mtype", "1000", "--to", net.JoinHostPort(n.IP, "4560"), "hello"); o.Exit != 0 {
		t.Fatal(o)
	}
	if _, err := app.Receive(ctx); err != nil {
		t.Fatal(err)
	}
	alarm := `{"identifyingInfo":"slow","AlarmAction":"RAISE"}`
	if err := app.SendTo(ctx, net.JoinHostPort(n.IP, "4560"), rmr.Message{Type: 110, SubID: rmr.NoSubID, Payload: []byte(alarm)}); err != nil {
		t.Fatal(err)
	}
	floetest.Eventually(t, floetest.Patience, func() error {
		if s, err := n.Status(); err != nil || !strings.Contains(strings.Join(s.Problems, " "), `says: "slow"`) {
			return fmt.Errorf("no alarm among the problems: %v, %v", s.Problems, err)
		}
		if apps, err := n.Client(floetest.Patience).Apps(ctx); err != nil || len(apps) != 1 {
			return fmt.Errorf("apps: %v, %v", apps, err)
		}
		return nil
	})
}

// startReady starts a node with additional environment variables and waits until it is ready.
func startReady(t *testing.T, id string, env ...string) *floetest.Node {
	t.Helper()
	n := floetest.NewNode(t, id)
	n.Env = env
	n.Start()
	n.WaitReady()
	return n
}

// subscribe adds an Ice subscriber with a UDP endpoint. Deliveries to it succeed although no process listens there.
func subscribe(t *testing.T, n *floetest.Node, topic string) {
	t.Helper()
	manager, err := proto.ParseProxy("IceStorm/topic." + topic + ":tcp -h " + n.IP + " -p " + floetest.IcePort)
	if err != nil {
		t.Fatal(err)
	}
	subscriber, err := proto.ParseProxy("nobody -d:udp -h " + n.IP + " -p 9")
	if err != nil {
		t.Fatal(err)
	}
	params, start := proto.BeginEncapsulation(nil, proto.Encoding11)
	params = proto.AppendStringDict(params, nil)
	params = proto.EndEncapsulation(proto.AppendProxy(params, &subscriber, proto.Encoding11), start)
	c := client.New(client.Config{})
	defer c.Close(t.Context())
	r, err := c.Call(t.Context(), &manager, "subscribeAndGetPublisher", proto.ModeNormal, nil, params)
	if err == nil {
		err = r.Err()
	}
	if err != nil {
		t.Fatal(err)
	}
}
