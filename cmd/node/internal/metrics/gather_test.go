package metrics

import (
	"fmt"
	"net/netip"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"floe/fsm"
	"floe/scripts/floetest/fakecluster"
	"floe/scripts/floetest/needs"
	"floe/scripts/floetest/scrape"
	"floe/topics"
	"floe/transport/delivery"
	"floe/transport/http/api"
	"floe/transport/ice/proto"
	"floe/transport/rmr/manager"
	"floe/transport/rmr/relay"
	"floe/transport/socket"
)

// At most 1000 topics, links and receivers get their own series, and receivers with drops are preferred. The sums still
// include the rest.
func TestScrapesAreBounded(t *testing.T) {
	needs.Time(t)
	const n = 10_000
	f, lost := manyTopics(t, n)
	got, samples := gathered(t, f), 0
	for _, family := range got {
		samples += len(family.GetMetric())
		if most := 1002; len(family.GetMetric()) > most {
			t.Errorf("%s has %d samples, want %d at most", family.GetName(), len(family.GetMetric()), most)
		}
	}
	if samples > 15_000 { // the limit in monitoring.md, without endpoints, routes and peers
		t.Errorf("samples for %d topics = %d, want at most 15000", n, samples)
	}
	got.CheckSums(t)
	for name, want := range map[string]float64{
		"floe_topic_published_total": n * (n + 1) / 2, "floe_link_forwarded_total": 3 * (n - 1), "floe_subscriber_offered_total": n*10 + 500,
	} {
		sum := 0.0
		for _, m := range got[name].GetMetric() {
			sum += scrape.Value(m)
		}
		if sum != want {
			t.Errorf("%s: the sum is %v, want %v", name, sum, want)
		}
	}
	for _, name := range lost {
		if v := got.Of("floe_subscriber_dropped_total", "topic", name, "subscriber", proto.Identity{Name: "\uFFFD" + name}.String()); v != 1 {
			t.Errorf("dropped events of the subscriber of %s = %v, want 1 in its own series", name, v)
			break
		}
	}
	if v := got.Of("floe_subscriber_state", "topic", "", "subscriber", "", "state", "idle"); v != n-1000 {
		t.Errorf("got %v others idle, want %d", v, n-1000)
	}
}

// The series of endpoints, routes and applications are limited. Endpoints with drops and the busiest routes are
// preferred, and the sums include the rest.
func TestMessageSeriesAreBounded(t *testing.T) {
	const more = 25
	f := Snapshot{View: fsm.New(fsm.Config{}).View()}
	for i := range MaxEndpoints + more {
		e := relay.EndpointStats{Name: fmt.Sprintf("e%05d:1", i), QueuedBytes: 2}
		e.Offered, e.Delivered, e.Queued = 5, 4, 1
		if i >= MaxEndpoints { // the endpoints that sort last have drops
			e.Offered, e.Dropped[relay.QueueFull] = 7, 2
		}
		f.Messages.Endpoints = append(f.Messages.Endpoints, e)
		f.Messages.Total.Offered += e.Offered
		f.Messages.Total.Delivered += e.Delivered
		f.Messages.Total.Queued += e.Queued
		f.Messages.Total.Dropped[relay.QueueFull] += e.Lost()
	}
	for i := range MaxRoutes + more {
		f.Messages.Routes = append(f.Messages.Routes, relay.RouteStats{MType: int32(i), SubID: -1, Messages: uint64(i + 1)})
	}
	view := *f.View
	for i := range maxApps + more {
		name := fmt.Sprintf("app%05d:1", i)
		f.Apps = append(f.Apps, manager.AppStatus{Name: name})
		view.Apps = append(view.Apps, fsm.App{Name: name})
	}
	f.View = &view
	got := gathered(t, f)
	got.CheckSums(t)
	for name, most := range map[string]int{
		"floe_endpoint_offered_total": MaxEndpoints + 1, "floe_endpoint_queued_bytes": MaxEndpoints + 1, "floe_endpoint_dead": MaxEndpoints, "floe_endpoint_connected": MaxEndpoints,
		"floe_route_messages_total": MaxRoutes + 1,
		"floe_app_version_sent":     maxApps, "floe_app_age_seconds": maxApps, "floe_app_failing": maxApps, "floe_app_version_acked": maxApps,
	} {
		if n := len(got[name].GetMetric()); n != most {
			t.Errorf("%s has %d samples, want %d", name, n, most)
		}
	}
	for _, want := range []struct {
		value  float64
		name   string
		labels []string
	}{
		{2, "floe_endpoint_dropped_total", []string{"endpoint", fmt.Sprintf("e%05d:1", MaxEndpoints)}},
		{5 * more, "floe_endpoint_offered_total", []string{"endpoint", ""}},
		{4 * more, "floe_endpoint_delivered_total", []string{"endpoint", ""}},
		{0, "floe_endpoint_dropped_total", []string{"endpoint", ""}},
		{more, "floe_endpoint_queued", []string{"endpoint", ""}},
		{2 * more, "floe_endpoint_queued_bytes", []string{"endpoint", ""}},
		{MaxRoutes + more, "floe_route_messages_total", []string{"mtype", fmt.Sprint(MaxRoutes + more - 1), "subid", "-1"}},
		{more * (more + 1) / 2, "floe_route_messages_total", []string{"mtype", "", "subid", ""}},
		{maxApps + more, "floe_apps", nil},
	} {
		if v := got.Of(want.name, want.labels...); v != want.value {
			t.Errorf("%s%v: got %v, want %v", want.name, want.labels, v, want.value)
		}
	}
}

// gathered returns the result of scraping a snapshot.
func gathered(t *testing.T, f Snapshot) scrape.Families {
	t.Helper()
	registry := prometheus.NewPedanticRegistry()
	registry.MustRegister(&gatherer{snapshot: func() Snapshot { return f }})
	all, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	got := scrape.Families{}
	for _, family := range all {
		got[family.GetName()] = family
	}
	return got
}

// manyTopics returns a snapshot of a chain of n topics, each with one active subscriber. The subscribers of the 500
// topics in lost each dropped an event.
func manyTopics(t *testing.T, n int) (f Snapshot, lost []string) {
	t.Helper()
	state := fakecluster.New(fsm.New(fsm.Config{}))
	apply := func(op fsm.Op) {
		if _, err := state.Commit(op); err != nil {
			t.Fatal(err)
		}
	}
	apply(fsm.Init{ClusterID: "c", Instance: "IceStorm", Version: fsm.ProgramVersion})
	name := func(i int) string { return fmt.Sprintf("topic \"%05d\\\n", i) }
	for i := range n {
		apply(fsm.CreateTopic{Name: name(i)})
		if i > 0 {
			apply(fsm.Link{From: name(i - 1), To: name(i)})
		}
	}
	f.View = state.View()
	serial := uint64(1 << 32)
	for topic := range f.View.Graph.All() {
		i := len(f.Events.Topics)
		serial++
		r := delivery.ReceiverStats{Identity: topics.Identity{Name: "\xff" + topic.Name}, Serial: serial, State: "idle", Counts: delivery.Counts{Offered: 10, Delivered: 10}}
		if i%20 == 7 {
			lost = append(lost, topic.Name)
			r.Offered++
			r.Dropped[delivery.QueueFull]++
		}
		stats := delivery.TopicStats{ID: topic.ID, Name: topic.Name, Published: uint64(i + 1), Receivers: []delivery.ReceiverStats{r}, Passed: map[uint64]uint64{}}
		for _, l := range topic.Links {
			stats.Passed[l.Serial] = 3
		}
		f.Events.Topics = append(f.Events.Topics, stats)
	}
	return f, lost
}

// A status lists the peers with the most connections, and omits those with none.
func TestPeersOfAStatusAreBounded(t *testing.T) {
	var peers []socket.PeerTraffic
	for i := range 2 * maxPeers {
		peers = append(peers, socket.PeerTraffic{Peer: netip.AddrFrom4([4]byte{10, 0, 0, byte(i)}), Traffic: socket.Traffic{Open: i % 150}})
	}
	peers = append(peers, socket.PeerTraffic{Traffic: socket.Traffic{Open: 500}})
	got := BusiestPeers([]Listener{{Name: "tcp", Peers: peers[:100]}, {Name: "rmr", Peers: peers[100:]}})
	if len(got) != maxPeers || got[0] != (api.PeerConnections{Listener: "rmr", Peer: "others", Open: 500}) || got[1].Open != 149 || got[1].Peer != "10.0.0.149" {
		t.Errorf("%d peers, the first are %+v", len(got), got[:2])
	}
	if got := BusiestPeers([]Listener{{Name: "tcp", Peers: []socket.PeerTraffic{{Traffic: socket.Traffic{Accepted: 1}}}}}); len(got) != 0 {
		t.Errorf("BusiestPeers() = %+v, want no peer without connections", got)
	}
}

func TestNodeMetricsOfALargeCluster(t *testing.T) {
	v := *fsm.New(fsm.Config{}).View()
	f := Snapshot{View: &v}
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
