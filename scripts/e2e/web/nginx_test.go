package web

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/floetest/needs"
	"floe/scripts/peers"
)

// nginxFrame runs a server block in one process, with all files in nginx's prefix directory.
const nginxFrame = `daemon off;
master_process off;
pid nginx.pid;
error_log stderr;
events {}
http {
    access_log off;
    client_body_temp_path body;
    proxy_temp_path proxy;
    fastcgi_temp_path fastcgi;
    uwsgi_temp_path uwsgi;
    scgi_temp_path scgi;
    %s
}
`

// startNginx runs the manual's configuration in front of a node, and returns its address.
func startNginx(t *testing.T, n *floetest.Node) string {
	t.Helper()
	program := "../../../out/nginx/usr/sbin/nginx" // from scripts/install-deps
	if _, err := os.Stat(program); err != nil {
		program = needs.Tool(t, "nginx")
	}
	_, server, _ := strings.Cut(harness.ReadFile(t, "../../../docs/operate/monitoring.md"), "```nginx\n")
	server, _, _ = strings.Cut(server, "```")
	address := fmt.Sprint("127.0.0.1:", peers.FreePort(t, "127.0.0.1"))
	for old, next := range map[string]string{"listen 8080": "listen " + address, "127.0.0.1:7480": n.HTTP()} {
		if !strings.Contains(server, old) {
			t.Fatalf("the manual's configuration lacks %q:\n%s", old, server)
		}
		server = strings.Replace(server, old, next, 1)
	}
	dir := t.TempDir()
	harness.WriteFile(t, filepath.Join(dir, "nginx.conf"), fmt.Sprintf(nginxFrame, server))
	nginx := peers.Server(t, program, "-p", dir, "-c", "nginx.conf")
	floetest.Eventually(t, floetest.Patience, func() error {
		if code, body := floetest.Get(address, "/healthz"); code != http.StatusOK {
			return fmt.Errorf("status %d: %s\n%s", code, body, nginx.Stderr())
		}
		return nil
	})
	return address
}

func TestStreamsBehindNginx(t *testing.T) {
	t.Parallel()
	n := floetest.StartNode(t, "n1")
	n.Must("create", "A")
	proxy := "--addr=" + startNginx(t, n)
	for _, c := range []struct{ command, want string }{
		{command: "sub A", want: "hello"},
		{command: "watch --from 0", want: "create"},
		{command: "trace topic A --next 1000", want: "n1"},
	} {
		stream := peers.Server(t, floetest.Binary(), append(strings.Fields(c.command), proxy)...)
		floetest.Eventually(t, floetest.Patience, func() error {
			if out := floetest.Floe(t, "pub", "A", "hello", proxy); out.Exit != 0 {
				t.Fatal(out)
			}
			if stream.Ended() {
				t.Fatalf("floe %s ended: %s", c.command, stream.Stderr())
			}
			if got := strings.Join(stream.Lines(), "\n"); !strings.Contains(got, c.want) {
				return fmt.Errorf("floe %s printed %q, want %q", c.command, got, c.want)
			}
			return nil
		})
		stream.Stop()
	}
}

func TestCommandsFailOverBehindNginx(t *testing.T) {
	t.Parallel()
	c := floetest.StartCluster(t, 3)
	first := c.Followers()[0]
	first.Must("create", "A")
	addresses := []string{startNginx(t, first), startNginx(t, c.WaitLeader())}
	proxies := "--addr=" + strings.Join(addresses, ",")
	sub := peers.Server(t, floetest.Binary(), "sub", "A", proxies, "--timeout=1m")
	awaitNotice := func(want string) {
		t.Helper()
		floetest.Eventually(t, floetest.Patience, func() error {
			if sub.Ended() {
				t.Fatalf("floe sub ended: %s", sub.Stderr())
			}
			if !strings.Contains(sub.Stderr(), want) {
				return fmt.Errorf("floe sub printed %q, want %q", sub.Stderr(), want)
			}
			return nil
		})
	}
	awaitNotice("subscribed")

	first.Kill()
	awaitNotice("resumed on " + addresses[1])
	for _, command := range []string{"topics", "create B", "pub A hello"} {
		if out := floetest.Floe(t, append(strings.Fields(command), proxies, "--timeout=1m")...); out.Exit != 0 {
			t.Errorf("floe %s: %v", command, out)
		}
	}
}

func TestPageBehindNginx(t *testing.T) {
	t.Parallel()
	n := floetest.StartNode(t, "n1", "--allow-host=floe.test")
	address := strings.Replace(startNginx(t, n), "127.0.0.1", "floe.test", 1) // see browser/look.js
	runBrowserAt(t, "behindNginx", "http://"+address+"/", nil)
}
