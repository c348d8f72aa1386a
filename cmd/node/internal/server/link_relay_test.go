package server

import (
	"fmt"
	"io"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"time"

	"floe/scripts/floetest"
)

func TestPlaintextRelayNeedsAMemberAndAccessToItsIcePort(t *testing.T) {
	n, err := New(Config{
		DataDir: t.TempDir(), Bind: floetest.NewIP(t), Listen: map[string]string{"peer": ":0", "ice": ":10000"},
		AllowFrom:     []netip.Prefix{netip.MustParsePrefix("192.0.2.0/28")},
		ClusterConfig: ClusterConfig{ID: "n1", Timing: "lan"}, StopTimeout: time.Second, LogOutput: io.Discard,
	})
	if err != nil {
		t.Fatal(err)
	}
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() { _, _ = n.Run(t.Context()) })
	own := n.port.Advertised()
	floetest.Eventually(t, floetest.Patience, func() error {
		_, err := n.routeRelay(n.cluster.View().ClusterID, own, netAddress("192.0.2.1:1"))
		return err
	})
	id := n.cluster.View().ClusterID
	for _, tt := range []struct{ cluster, node, sender, want string }{
		{"other", own, "192.0.2.1:1", "no such member"},
		{id, "stranger:7400", "192.0.2.1:1", "no such member"},
		{id, own, "192.0.2.99:1", "--allow-from"},
	} {
		if _, err := n.routeRelay(tt.cluster, tt.node, netAddress(tt.sender)); !strings.Contains(fmt.Sprint(err), tt.want) {
			t.Errorf("%+v: got %v", tt, err)
		}
	}
}
