package web

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/nats-io/nats.go"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/floetest/needs"
)

// manualBlock returns the first code block of a language in a page of docs/use.
func manualBlock(t *testing.T, page, language string) string {
	_, rest, _ := strings.Cut(harness.ReadFile(t, "../../../docs/use/"+page), "```"+language+"\n")
	block, _, _ := strings.Cut(rest, "```")
	return block
}

// serveApplication serves an empty page beside the handlers of mux. It returns the page's origin, once as localhost
// and once as another site; see browser/look.js.
func serveApplication(t *testing.T, mux *http.ServeMux) (local, foreign string) {
	mux.HandleFunc("/", func(w http.ResponseWriter, _ *http.Request) {
		io.WriteString(w, "<!doctype html><link rel=icon href=data:,>")
	})
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	return server.URL, strings.Replace(server.URL, "127.0.0.1", "floe.test", 1)
}

// weatherCluster is three nodes with both NATS listeners, and the topic and Slice definitions of the manual.
type weatherCluster struct {
	*floetest.Cluster
	scheme, token string
	options       []nats.Option // for a client of --nats
}

func startWeatherCluster(t *testing.T, origin string, secure bool) *weatherCluster {
	c := &weatherCluster{Cluster: floetest.NewCluster(t, 3, "--nats=:4222", "--nats-ws=:4223", "--nats-ws-origins", origin), scheme: "ws"}
	var dir string
	var asRoot []string
	if secure {
		signed := [][]string{{"client", "--name", "root", "--role", "cluster"}}
		for _, n := range c.Nodes {
			signed = append(signed, []string{"node", "--id", n.ID, "--host", n.IP})
		}
		dir = floetest.Certs(t, "demo", signed...)
		asRoot = []string{"--tls-ca", dir + "/ca.crt", "--tls-cert", dir + "/root.crt", "--tls-key", dir + "/root.key"}
	}
	for _, n := range c.Nodes {
		flags := []string{"--bootstrap-expect=3", "--join", c.Peers()}
		if secure {
			flags = append(flags, floetest.WithCerts(dir, n.ID)...)
		}
		n.Start(flags...)
	}

	must := func(args ...string) string { return c.Nodes[0].Must(append(args, asRoot...)...) }
	floetest.Eventually(t, floetest.Patience, func() error {
		if out := c.Nodes[0].Floe(append([]string{"topics"}, asRoot...)...); out.Exit != 0 {
			return errors.New(out.String())
		}
		return nil
	})
	must("create", "weather")
	slice := t.TempDir() + "/Weather.ice"
	harness.WriteFile(t, slice, manualBlock(t, "json.md", "slice"))
	must("slice", "load", slice)

	if secure {
		c.scheme = "wss"
		c.token = strings.TrimSpace(must("token", "add", "page", "--role", "publish",
			"--publish=weather", "--subscribe=weather", "--publish=crowd", "--subscribe=crowd"))
		c.options = []nats.Option{nats.RootCAs(dir + "/ca.crt"), nats.Token(c.token)}
	}
	return c
}

// connect returns a client of the last node's --nats, once that knows all nodes.
func (c *weatherCluster) connect(t *testing.T) *nats.Conn {
	nc, err := nats.Connect(net.JoinHostPort(c.Nodes[2].IP, "4222"), append(c.options, nats.Timeout(floetest.Patience))...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(nc.Close)
	floetest.Eventually(t, floetest.Patience, func() error {
		if len(nc.Servers()) != len(c.Nodes) {
			return fmt.Errorf("the client knows %q", nc.Servers())
		}
		return nil
	})
	return nc
}

// The test gets the page's report in Ice's encoding, and publishes those bytes again under other sensors' names.
func TestScriptOfTheManualExchangesJSONAndSurvivesAKilledNode(t *testing.T) {
	needs.Heavy(t)
	t.Parallel()
	for name, secure := range map[string]bool{"plaintext": false, "TLS and a token": true} {
		t.Run(name, func(t *testing.T) {
			mux := http.NewServeMux()
			_, origin := serveApplication(t, mux)
			c := startWeatherCluster(t, origin, secure)
			nc := c.connect(t)

			var fromPage atomic.Pointer[nats.Msg]
			publishAs := func(sensor string) {
				m := fromPage.Load()
				data := bytes.Replace(m.Data, []byte("page"), []byte(sensor), 1)
				if err := nc.PublishMsg(&nats.Msg{Subject: "weather", Header: m.Header, Data: data}); err != nil {
					t.Error(err)
				}
			}
			_, err := nc.Subscribe("weather", func(m *nats.Msg) {
				if fromPage.CompareAndSwap(nil, m) {
					publishAs("echo")
				}
			})
			if err := errors.Join(err, nc.FlushTimeout(floetest.Patience)); err != nil {
				t.Fatal(err)
			}
			mux.HandleFunc("/report", func(http.ResponseWriter, *http.Request) { publishAs("late") })
			mux.HandleFunc("/kill", func(http.ResponseWriter, *http.Request) { c.Nodes[0].Kill() })

			server := c.scheme + "://" + net.JoinHostPort(c.Nodes[0].IP, "4223")
			options, edited := map[string]any{"servers": server}, fmt.Sprintf("[%q]", server)
			if secure {
				options["token"] = c.token
				edited += fmt.Sprintf(", token: %q", c.token)
			}
			script := strings.Replace(manualBlock(t, "browser.md", "js"), `["ws://127.0.0.1:4223"]`, edited, 1)
			if !strings.Contains(script, server) {
				t.Fatalf("the manual's script has another server:\n%s", script)
			}
			runBrowserAt(t, "natsFailover", origin+"/", map[string]any{"script": script, "options": options, "killed": c.Nodes[0].ID})

			const sensorAndTime = "\x04page\x01\x00\x00\x00\x00\x00\x00\x00"
			if m := fromPage.Load(); m == nil || !bytes.Contains(m.Data, []byte(sensorAndTime)) {
				t.Errorf("got %+v, want a report in Ice's encoding", m)
			}
		})
	}
}

func TestBrowserSeesWhyNATSRefusesIt(t *testing.T) {
	t.Parallel()
	local, foreign := serveApplication(t, http.NewServeMux())
	n := floetest.StartNode(t, "n1", "--nats-ws=:4223")
	limited := floetest.StartNode(t, "n2", "--nats-ws=:4223", "--nats-max-connections=1")
	facts := map[string]any{"server": "ws://" + net.JoinHostPort(n.IP, "4223"), "limited": "ws://" + net.JoinHostPort(limited.IP, "4223")}

	runBrowserAt(t, "natsUnknownPage", foreign+"/", facts)
	n.WaitLog(foreign)
	runBrowserAt(t, "natsRefusals", local+"/", facts)
}
