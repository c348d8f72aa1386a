package cluster

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"strings"
	"testing"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/floetest/needs"
)

// nonLoopbackAddress returns a non-loopback address of this machine, which --allow-from rejects unless it is listed. If
// the machine has none, one is added until the test ends.
func nonLoopbackAddress(t *testing.T) string {
	t.Helper()
	all, err := net.InterfaceAddrs()
	if err != nil {
		t.Fatal(err)
	}
	for _, a := range all {
		if ip, _, err := net.ParseCIDR(a.String()); err == nil && ip.To4() != nil && ip.IsGlobalUnicast() {
			return ip.String()
		}
	}
	needs.Root(t, "an address beside loopback")
	const ip = "198.18.77.1" // from the benchmarking range of RFC 2544
	changeAddress(t, "add", ip)
	t.Cleanup(func() { changeAddress(t, "del", ip) })
	return ip
}

// changeAddress adds an address to the loopback interface or deletes it. what is "add" or "del".
func changeAddress(t *testing.T, what, ip string) {
	t.Helper()
	if out, err := exec.Command(needs.Tool(t, "ip"), "address", what, ip+"/32", "dev", "lo").CombinedOutput(); err != nil {
		t.Fatalf("ip address %s %s: %v: %s", what, ip, err, out)
	}
}

// plainListeners maps the flags of the listeners that --allow-from guards to their metric labels.
var plainListeners = map[string]string{"ice": "tcp", "ice-ws": "ws", "rmr": "rmr", "rmr-topics": "rmr-topics", "rtg": "rtg", "nbi": "nbi", "metrics": "metrics"}

// Every plaintext listener closes, counts and logs connections from addresses outside --allow-from, and accepts those
// from loopback. The status and the log show which addresses each listener allows.
func TestAllowFromRejectsOtherAddresses(t *testing.T) {
	t.Parallel()
	outside := nonLoopbackAddress(t)
	n := floetest.NewNode(t, "n1", "--allow-from", "198.51.100.0/24,203.0.113.7")
	for name := range plainListeners {
		n.Flags = append(n.Flags, "--"+name, outside+":0")
	}
	n.Start()
	n.WaitReady()
	st := n.MustStatus()
	text := n.Must("status")
	for name, counted := range plainListeners {
		at := st.Listeners[name]
		// Connect from loopback first. If the node wrongly refused this connection, the count below would be too high.
		defer harness.DialFrom(t, "127.0.0.1", "tcp", at).Close()
		conn := harness.DialFrom(t, outside, "tcp", at)
		defer conn.Close()
		refused := "connection"
		if name == "metrics" { // it must read the request, because its health checks answer any address
			refused = "scrape"
			fmt.Fprintf(conn, "GET /metrics HTTP/1.1\r\nHost: %s\r\n\r\n", at)
			if response, err := io.ReadAll(conn); err != nil || !strings.HasPrefix(string(response), "HTTP/1.1 403 ") {
				t.Errorf("a scrape from outside: %q, %v, want 403", response, err)
			}
		}
		if _, err := conn.Read(make([]byte, 1)); err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("%s, from outside: %v, want a closed connection", name, err)
		}
		if got, err := harness.Metric(n, "floe_connections_not_allowed_total", fmt.Sprintf("listener=%q", counted)); err != nil || got != 1 {
			t.Errorf("%s: refused connections = %v, %v, want 1", name, got, err)
		}
		n.WaitLog(fmt.Sprintf("[WARN]  floe.access: %s refused by --allow-from: listener=%s peer=%s ", refused, at, conn.LocalAddr()))
		may := at + "  plain, loopback and 198.51.100.0/24, 203.0.113.7/32"
		if !strings.Contains(text, fmt.Sprintf("%-10s %s\n", name, may)) {
			t.Errorf("status lacks the allowed addresses of %s: %s", name, text)
		}
		n.WaitLog(fmt.Sprintf(" %s=%q", name, may))
	}
	for _, ip := range []string{"127.0.0.1", outside} {
		conn := harness.DialFrom(t, ip, "udp", st.Listeners["ice"])
		defer conn.Close()
		if _, err := conn.Write([]byte("x")); err != nil {
			t.Fatal(err)
		}
	}
	n.WaitLog("datagram refused by --allow-from: listener=" + st.Listeners["ice"] + " peer=" + outside + ":")
	harness.WaitMetricEqual(t, n, 1, "floe_connections_not_allowed_total", `listener="udp"`)
}
