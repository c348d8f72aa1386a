package server

import (
	"io"
	"strings"
	"testing"
)

func TestOnlyANewNodeBeyondLoopbackWithoutAJoinListChecksForAFormerCluster(t *testing.T) {
	for name, test := range map[string]struct {
		peer   string
		join   []string
		checks bool
	}{
		"beyond loopback":  {peer: "0.0.0.0:0", checks: true},
		"on loopback":      {peer: "127.0.0.1:0"},
		"with a join list": {peer: "0.0.0.0:0", join: []string{"127.0.0.1:1"}},
	} {
		t.Run(name, func(t *testing.T) {
			c := Config{
				DataDir: t.TempDir(), Bind: "127.0.0.1", Listen: map[string]string{"peer": test.peer},
				ClusterConfig: ClusterConfig{Timing: "lan", Join: test.join}, LogOutput: io.Discard,
			}
			c.Advertise = "127.0.0.1"
			c.Insecure = []string{"peer"}
			node, err := New(c)
			if err != nil {
				t.Fatal(err)
			}
			defer node.Close()

			reason := node.cluster.Ready().Error()
			if strings.Contains(reason, "unless a cluster has a member at its address") != test.checks {
				t.Errorf("not ready because %q; want the check: %t", reason, test.checks)
			}
		})
	}
}
