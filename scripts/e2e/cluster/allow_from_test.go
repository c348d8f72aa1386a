package cluster

import (
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"strings"
	"testing"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/floetest/needs"
)

// ownAddress is an address of this machine that is not of loopback: who comes from it is an outsider to --allow-from,
// as long as no range has it. A machine that has none is given one for as long as the test takes.
func ownAddress(t *testing.T) string {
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
	const ip = "198.18.77.1" // of the range for tests of devices, RFC 2544
	address(t, "add", ip)
	t.Cleanup(func() { address(t, "del", ip) })
	return ip
}

// address adds an address to the loopback interface, or takes it away.
func address(t *testing.T, what, ip string) {
	t.Helper()
	if out, err := exec.Command(needs.Tool(t, "ip"), "address", what, ip+"/32", "dev", "lo").CombinedOutput(); err != nil {
		t.Fatalf("ip address %s %s: %v: %s", what, ip, err, out)
	}
}

// plainListeners maps the listeners that --allow-from is for to their names in the metrics.
var plainListeners = map[string]string{"ice": "tcp", "ice-ws": "ws", "rmr": "rmr", "rmr-topics": "rmr-topics", "rtg": "rtg", "nbi": "nbi", "metrics": "metrics"}

// S3: who comes from an address that --allow-from does not name is cut off at every listener in the clear, counted, and
// named in the log; who comes from loopback gets in. Status and log say of each listener who may use it.
func TestOutsidersAreCutOff(t *testing.T) {
	t.Parallel()
	outside := ownAddress(t)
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
		defer harness.DialFrom(t, "127.0.0.1", "tcp", at).Close() // it comes first, and would be counted first
		conn := harness.DialFrom(t, outside, "tcp", at)
		defer conn.Close()
		if _, err := conn.Read(make([]byte, 1)); err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("%s, from outside: %v, want its end", name, err)
		}
		if got, err := harness.Metric(n, "floe_connections_not_allowed_total", fmt.Sprintf("listener=%q", counted)); err != nil || got != 1 {
			t.Errorf("%s: %v were counted, %v", name, got, err)
		}
		n.WaitLog(fmt.Sprintf("[WARN]  floe.access: connection refused by --allow-from: listener=%s peer=%s ", at, conn.LocalAddr()))
		may := at + "  plain, loopback and 198.51.100.0/24, 203.0.113.7/32"
		if !strings.Contains(text, fmt.Sprintf("%-10s %s\n", name, may)) {
			t.Errorf("status does not say who may use %s: %s", name, text)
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
