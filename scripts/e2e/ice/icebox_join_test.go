package ice

import (
	"fmt"
	"strings"
	"testing"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/peers"
	"floe/scripts/suite/ice"
	"floe/transport/ice/proto"
)

// publishTenAndLeave sends ten oneway events to topic "a", without a call that needs a reply.
func publishTenAndLeave(t *testing.T, address string) {
	early, err := ice.Dial(address, floetest.Patience)
	if err != nil {
		t.Fatal(err)
	}
	event := ice.Request{Identity: proto.Identity{Category: "IceStorm", Name: "a.publish"}, Operation: "say", Encaps: ice.Text("x")}
	for range 10 {
		if err := early.Send(event, floetest.Patience); err != nil {
			t.Fatal(err)
		}
	}
	early.Close()
}

func TestEmptiedReplicaThatStartsFirstDeliversItsEventsAfterItJoins(t *testing.T) {
	t.Parallel()
	ips := threeIPs(t)
	r := newReplicaSet(t, ips)
	start := func(id int, more ...string) {
		r.running[id] = startBox(t, floetest.Binary(), append(more, r.configs[id])...)
	}
	for id := range ips {
		start(id)
	}
	createEventually(t, r.each[0], "a")
	sub := peers.Subscribe(t, r.each[0], peers.CPP, "a")
	for _, p := range r.running {
		p.Stop()
	}
	start(2, "--IceStorm.LMDB.Path="+t.TempDir())
	publishTenAndLeave(t, ips[2]+":9101")
	start(0)
	start(1)
	sub.WaitEvents(10)
}

func TestReplicaThatCannotJoinSendsItsClientsToTheOthers(t *testing.T) {
	t.Parallel()
	ips := threeIPs(t)
	emptiedFirst := func(port string) string {
		return harness.Endpoint("tcp", ips[2], port) + ":" + harness.Endpoint("tcp", ips[0], port)
	}
	r := newReplicaSet(t, ips, "IceStorm.ReplicatedTopicManagerEndpoints="+emptiedFirst("9100"),
		"IceStorm.ReplicatedPublishEndpoints="+emptiedFirst("9101"))
	http := func(id int) string { return ips[id] + ":" + floetest.HTTPPort }
	start := func(id int, more ...string) {
		r.running[id] = startBox(t, floetest.Binary(), append(more, r.configs[id], "--Floe.Http="+http(id))...)
	}
	for id := range ips {
		start(id)
	}
	createEventually(t, r.each[0], "a")
	sub := peers.Subscribe(t, r.each[0], peers.CPP, "a")
	if o := floetest.Floe(t, "token", "add", "admin", "--role", "cluster", "--addr", http(0)); o.Exit != 0 {
		t.Fatal(o)
	}
	for _, p := range r.running {
		p.Stop()
	}

	// An emptied replica that runs alone cannot tell this from a first start.
	start(2, "--IceStorm.LMDB.Path="+t.TempDir())
	publishTenAndLeave(t, ips[2]+":9101")
	start(0)
	start(1)
	floetest.Eventually(t, floetest.Patience, func() error {
		o := floetest.Floe(t, "status", "--addr", http(2))
		for _, want := range []string{"keeps 10 oneway events", "refuses clients", "with Floe.JoinToken"} {
			if !strings.Contains(o.Stdout, want) {
				return fmt.Errorf("%v", o)
			}
		}
		return nil
	})

	s := peers.Service{
		Manager: "IceStorm/TopicManager:" + emptiedFirst("9100"), Properties: []string{"--Ice.Default.EndpointSelection=Ordered"},
	}
	for _, mode := range []string{"oneway", "twoway"} {
		peers.Publish(t, s, peers.CPP, "a", "--mode", mode, "--count", "10")
	}
	sub.WaitEvents(20)
	r.running[2].Stop()
	contains(t, r.running[2].Stderr()+fmt.Sprint(r.running[2].Lines()), "with Floe.JoinToken", "events=10",
		"10 events were left undelivered")
}
