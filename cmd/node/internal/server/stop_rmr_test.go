package server

import (
	"context"
	"errors"
	"io"
	"net"
	"testing"
	"time"

	"floe/fsm"
	"floe/scripts/floetest"
	"floe/scripts/floetest/needs"
	"floe/scripts/floetest/virtual"
	"floe/transport/rmr/relay"
)

func TestStopWaitsUntilRMRSendersAreSilent(t *testing.T) {
	const ms = time.Millisecond
	for name, test := range map[string]struct {
		connections int
		named       bool
		sendsFor    time.Duration
		timeout     time.Duration
		want        time.Duration
	}{
		"no connection":             {timeout: 5 * time.Second},
		"a table on its way":        {named: true, timeout: 5 * time.Second, want: time.Second},
		"an idle sender":            {connections: 1, timeout: 5 * time.Second, want: time.Second},
		"a sender that moves":       {connections: 1, sendsFor: 600 * ms, timeout: 5 * time.Second, want: 1600 * ms},
		"a sender that cannot move": {connections: 1, sendsFor: time.Hour, timeout: time.Minute, want: 3 * time.Second},
		"a short timeout":           {connections: 1, sendsFor: time.Hour, timeout: 900 * ms, want: 600 * ms},
	} {
		virtual.Test(t, func(t *testing.T) {
			begun := time.Now()
			stats := func() relay.Stats {
				sent := uint64(min(time.Since(begun), test.sendsFor) / (300 * ms))
				busy := relay.ListenerStats{Connections: test.connections, Received: 7 + sent}
				return relay.Stats{Listeners: []relay.ListenerStats{{}, busy, {}}}
			}
			ctx, cancel := context.WithTimeout(t.Context(), test.timeout)
			defer cancel()

			awaitSenders(ctx, stats, test.named)
			if took := time.Since(begun); took != test.want {
				t.Errorf("%s: waited %s, want %s", name, took, test.want)
			}
		})
	}
}

func TestOnlyASingleNodeHasNoOtherNodes(t *testing.T) {
	for name, test := range map[string]struct {
		servers []fsm.Server
		want    bool
	}{
		"outside":         {},
		"a single node":   {servers: []fsm.Server{{ID: "n1"}}},
		"a member":        {[]fsm.Server{{ID: "n1"}, {ID: "n2"}}, true},
		"a former member": {[]fsm.Server{{ID: "n2"}}, true},
	} {
		if got := hasOtherNodes(&fsm.View{Servers: test.servers}, "n1"); got != test.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}

// runMemberWithSender returns the second member of a cluster, and an RMR connection that it has accepted.
func runMemberWithSender(t *testing.T) (*Node, net.Conn) {
	t.Helper()
	first := runSingleNode(t, map[string]string{"peer": ":0", "http": ":0"})
	config := singleNodeConfig(t, map[string]string{"peer": ":0", "http": ":0", "rmr": ":0"})
	config.ID = "second"
	config.Join = []string{first.port.Advertised()}
	n := runConfiguredNode(t, config)
	floetest.Eventually(t, floetest.Patience, n.ready)

	sender, err := net.Dial("tcp", n.sockets.plain["rmr"][0].Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { sender.Close() })
	floetest.Eventually(t, floetest.Patience, func() error {
		if connections, _ := inboundTraffic(n.relay.Stats()); connections == 0 {
			return errors.New("the connection is not accepted yet")
		}
		return nil
	})
	return n, sender
}

func TestMemberThatStopsKeepsItsRMRConnectionsOpenForTheirSenders(t *testing.T) {
	needs.Time(t)
	n, sender := runMemberWithSender(t)

	begun := time.Now()
	n.leftCluster()
	_, _ = io.Copy(io.Discard, sender)
	if open := time.Since(begun); open < senderSilence {
		t.Errorf("the connection was closed after %s", open)
	}
}

func TestMemberDoesNotCountTowardsAQuorumWhileItWaitsForRMRSenders(t *testing.T) {
	needs.Time(t)
	n, _ := runMemberWithSender(t)

	n.leftCluster()
	floetest.Eventually(t, floetest.Patience, func() error {
		if !n.standing.stopping() {
			return errors.New("the listeners are not stopping yet")
		}
		return nil
	})
	if err := n.cluster.CanStore(t.Context(), n.cluster.ID()); err == nil {
		t.Error("the node reports that it can store changes")
	}
}
