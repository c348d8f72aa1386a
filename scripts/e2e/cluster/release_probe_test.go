package cluster

import (
	"fmt"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"floe/scripts/floetest"
)

// These are the addresses of the xApps in the fixtures; see spoolHost.
const (
	silentHost   = "127.254.0.20"
	refusingHost = "127.254.0.21"
)

// silenceXApp makes connections to the xApp at silentHost time out, by filling its accept queue, until the listener closes.
func silenceXApp(t *testing.T) net.Listener {
	serveSubscribersAt(t, silentHost, nil) // keeps other runs of this test off the address
	l, err := net.Listen("tcp", silentHost+":4560")
	noError(t, err)
	t.Cleanup(func() { l.Close() })
	raw, err := l.(*net.TCPListener).SyscallConn()
	noError(t, err)
	noError(t, raw.Control(func(fd uintptr) { err = syscall.Listen(int(fd), 0) }))
	noError(t, err)
	only, err := net.DialTimeout("tcp", l.Addr().String(), time.Minute)
	noError(t, err)
	t.Cleanup(func() { only.Close() })
	return l
}

func newProbingNode(t *testing.T) *floetest.Node {
	return floetest.NewNode(t, "n1", "--nbi", ":3800", "--probe")
}

func subscribeXApps(t *testing.T, n *floetest.Node, subscription int, hosts ...string) {
	var endpoints []string
	for _, host := range hosts {
		endpoints = append(endpoints, fmt.Sprintf(`{"address":%q,"port":4560}`, host))
	}
	url := fmt.Sprintf("http://%s:3800/ric/v1/handles/xapp-subscription-handle/%d", n.IP, subscription)
	request, err := http.NewRequest(http.MethodPut, url, strings.NewReader("["+strings.Join(endpoints, ",")+"]"))
	noError(t, err)
	request.Header.Set("Content-Type", "application/json")
	r, err := http.DefaultClient.Do(request)
	noError(t, err)
	defer r.Body.Close()
	if r.StatusCode/100 != 2 {
		t.Fatal(r.Status)
	}
}

// getsIndications reports whether the route of a subscription leads to the xApp at host.
func getsIndications(t *testing.T, n *floetest.Node, host string, subscription int) bool {
	routes, err := n.Client(floetest.Patience).Routes(t.Context())
	noError(t, err)
	for line := range strings.Lines(string(routes)) {
		if strings.HasPrefix(line, fmt.Sprintf("mse|12050|%d|", subscription)) {
			return strings.Contains(line, host)
		}
	}
	return false
}

// writeWithdrawn kills a node that has withdrawn a silent xApp. The xApp shares subscription 7, and is alone in 8.
func (r release) writeWithdrawn(t *testing.T) {
	silenceXApp(t)
	n := newProbingNode(t)
	n.Program = r.program(t)
	n.Start()
	n.WaitReady()
	subscribeXApps(t, n, 8, silentHost)
	subscribeXApps(t, n, 7, silentHost, refusingHost)
	waitUntil(t, "withdrawal", func() bool {
		return getsIndications(t, n, refusingHost, 7) && !getsIndications(t, n, silentHost, 7)
	})
	n.Kill()
	pack(t, r.file("withdrawn.tar.gz"), nil, n)
}

func TestReleaseWithdrawnReceiverReturns(t *testing.T) {
	forEachFixture(t, "withdrawn.tar.gz", func(t *testing.T, archive string) {
		silence := silenceXApp(t)
		n := newProbingNode(t)
		unpack(t, archive, filepath.Dir(n.Dir))
		n.Start()
		n.WaitReady()
		if getsIndications(t, n, silentHost, 7) || !getsIndications(t, n, refusingHost, 7) {
			t.Errorf("want only the silent xApp withdrawn:\n%s", stateText(t, n))
		}
		// Below cluster version 9, a route kept its last xApp.
		waitUntil(t, "withdrawal from the other route", func() bool { return !getsIndications(t, n, silentHost, 8) })
		noError(t, silence.Close())
		waitUntil(t, "return of the xApp", func() bool {
			return getsIndications(t, n, silentHost, 7) && getsIndications(t, n, silentHost, 8)
		})
	})
}
