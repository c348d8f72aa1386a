package metrics

import (
	"fmt"
	"testing"

	"floe/fsm"
)

func TestNodeMetricsOfALargeCluster(t *testing.T) {
	v := *fsm.New(fsm.Config{}).View()
	f := Figures{View: &v}
	f.Cluster.Nodes = map[string]bool{}
	for i := range 103 {
		id := fmt.Sprintf("%03d", i)
		v.Members, v.Servers = append(v.Members, fsm.Member{ID: id}), append(v.Servers, fsm.Server{ID: id, Voter: i < 3})
		f.Cluster.Nodes[id] = i < 101
	}
	v.Distribution.Out = []string{"100", "101"}
	for node, want := range map[string]int{"000": 103, "050": 4} {
		f.Node = node
		got := gathered(t, f)
		if series, out := len(got["floe_node_alive"].GetMetric()), got.Of("floe_nodes_out"); series != want || out != 3 {
			t.Errorf("node %s reports on %d nodes with %v out, want %d and 3", node, series, out, want)
		}
	}
}
