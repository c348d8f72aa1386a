package icebox

import (
	"context"
	"encoding/json"
	"net"
	"net/netip"
	"testing"

	"github.com/hashicorp/go-hclog"

	"floe/cluster/clustertest"
	"floe/cluster/logstore"
	"floe/scripts/floetest/virtual"
)

func TestOnlyAMemberOfThisClusterNamesVotersToAdmit(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		c := clustertest.New(t, 1)
		node := c.Leader().Node
		ours := node.Identity().ClusterID
		for _, test := range []struct {
			cluster  string
			state    logstore.Phase
			admitted bool
		}{{ours, logstore.Member, true}, {ours, logstore.Removed, false}, {"other", logstore.Member, false}} {
			address := c.Network.NewAddress()
			listed := c.Network.Host("listed", address)
			listed.Serve(func(context.Context, net.Addr, string, []byte) ([]byte, error) {
				voters := map[string]string{"leader": "192.0.2.9:7400"}
				return json.Marshal(hello{Cluster: test.cluster, State: test.state, Applied: 5, Voters: voters})
			})
			hosts := newReplicaHosts(nil, hclog.NewNullLogger())
			hosts.askForVoters(t.Context(), node, address, address)
			listed.Close()
			if got := hosts.Admits(netip.MustParseAddr("192.0.2.9")); got != test.admitted {
				t.Errorf("%+v: admitted = %t", test, got)
			}
		}
	})
}
