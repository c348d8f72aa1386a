package server

import (
	"errors"
	"io"
	"net"
	"sync"
	"testing"
	"time"

	"floe/cluster/clustertest"
	"floe/cluster/logstore"
	"floe/scripts/floetest"
	"floe/scripts/floetest/virtual"
	"floe/transport/http/api"
	"floe/transport/http/client"
	"floe/transport/ice/proto"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// nodeWithDurableEvent returns a running node whose spool holds an event that it cannot deliver.
func nodeWithDurableEvent(t *testing.T) *Node {
	config := Config{
		DataDir: t.TempDir(), Bind: "127.0.0.1", Listen: map[string]string{"peer": ":0", "http": ":0", "ice": ":0"},
		ClusterConfig: ClusterConfig{Timing: "lan"}, LogOutput: io.Discard, StopTimeout: 100 * time.Millisecond,
	}
	config.SpoolBytes, config.IceInstance = 1<<26, "IceStorm"
	n, err := New(config)
	must(t, err)
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() { _, _ = n.Run(t.Context()) })
	c := client.New(client.Config{Addresses: []string{n.Info().HTTP}, Timeout: floetest.Patience})
	defer c.Close()
	floetest.Eventually(t, floetest.Patience, func() error {
		_, err := c.SetPolicy(t.Context(), api.Policy{Pattern: "orders", Durable: true})
		return err
	})
	_, port, err := net.SplitHostPort(n.Info().HTTP)
	must(t, err)
	proxy, err := proto.ParseProxy("billing:tcp -h 127.0.0.1 -p " + port) // no Ice server
	must(t, err)
	_, err = c.ImportIceStorm(t.Context(), api.ImportIceStorm{Instance: "IceStorm", Topics: []string{"orders"},
		Receivers: []api.ImportReceiver{{Topic: "orders", Proxy: proto.AppendProxy(nil, &proxy, proto.Encoding11)}}})
	must(t, err)
	floetest.Eventually(t, floetest.Patience, func() error {
		err := c.Publish(t.Context(), api.Publish{Subject: "orders"})
		if events, _ := n.hub.DurableBacklog(); events == 0 {
			return errors.Join(err, errors.New("no event is queued"))
		}
		return nil
	})
	return n
}

func TestFormerMemberKeepsACopyOfItsSpoolOnlyIfItJoinsAnotherCluster(t *testing.T) {
	queued := nodeWithDurableEvent(t)
	virtual.Test(t, func(t *testing.T) {
		c := clustertest.New(t, 3)
		former := c.Follower()
		_, err := c.Leader().Remove(t.Context(), former.Name, true, "test")
		must(t, err)
		c.Wait("the removal", func() error {
			if former.Identity().State == logstore.Member {
				return errors.New("still a member")
			}
			return nil
		})
		n := &Node{cluster: former.Node, hub: queued.hub, log: queued.log, spool: t.TempDir() + "/spool"}
		joinOther := func() error {
			n.cluster = queued.cluster
			return nil
		}
		if err := n.joinKeepingSpool(joinOther); err == nil || n.cluster != former.Node {
			t.Fatalf("got %v, want no join while the spool cannot be copied", err)
		}

		createFiles(t, n.spool, "1.events", "manifest")
		if err := n.joinKeepingSpool(func() error { return io.EOF }); !errors.Is(err, io.EOF) {
			t.Errorf("got %v, want the error of the join", err)
		}
		wantFiles(t, false, n.spool, "before-join-*")

		must(t, n.joinKeepingSpool(joinOther))
		wantFiles(t, true, n.spool, "1.events", "before-join-*/1.events", "before-join-*/manifest")
		if n.spoolBeforeJoin.Load() == nil {
			t.Error("the status does not know of the copy")
		}
	})
}
