package doctest_test

import (
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"floe/scripts/floetest"
	"floe/scripts/peers"

	"github.com/nats-io/nats.go"
)

// The sleeps in these situations are the lengths of their outages, so there is no condition to wait for.
func TestPrometheusStaysQuietDuringRoutineWork(t *testing.T) {
	runSituations(t, map[string]func(*testing.T){
		"rolling restart": nodesRestartInTurn,
		"moving pods":     targetsVanishInTurn,
		"far restart":     farSiteRestarts,
		"redeployment":    subscriberIsRedeployed,
		"readers exit":    readersExitInBurst,
		"renewed node":    nodeCertificateIsRenewed,
		"silent node":     nodeOfServiceFallsSilent,
		"max age":         eventsExpire,
		"standby":         routeManagerIsInStandby,
		"undeployed xApp": xAppIsUndeployed,
	})
}

func nodesRestartInTurn(t *testing.T) {
	s := startMonitoredSite(t, 3)
	s.makeDurable()
	subscriber := s.subscribe()
	for _, n := range s.Nodes {
		s.publish(n, backlogEvents)
		n.Stop()
		time.Sleep(20 * time.Second)
		s.Restart()
	}
	subscriber.WaitEvents(len(s.Nodes) * backlogEvents)
	s.checkStaysQuiet()
}

// As on Kubernetes, a node has no scrape target while it is away. A NATS subscriber stays connected to the first node.
func targetsVanishInTurn(t *testing.T) {
	s := startMonitoredSite(t, 3, "--nats", ":4222")
	s.subscribeRaw(s.first)
	for _, n := range s.Nodes[1:] {
		n.Kill()
		s.scrapeRunningNodes()
		time.Sleep(time.Minute)
		s.Restart()
		s.scrapeRunningNodes()
	}
	s.checkStaysQuiet()
}

func farSiteRestarts(t *testing.T) {
	s := startMonitoredSite(t, 1)
	far := s.linkToFarSite()
	subscriber := peers.Subscribe(t, iceService(far), peers.CPP, "orders")
	far.Stop()
	s.publish(s.first, backlogEvents)
	time.Sleep(80 * time.Second)
	far.Start()
	subscriber.WaitEvents(backlogEvents)
	s.checkStaysQuiet()
}

func subscriberIsRedeployed(t *testing.T) {
	s := startMonitoredSite(t, 1)
	s.leaveBacklog(s.first)
	time.Sleep(45 * time.Second)
	s.subscribe().WaitEvents(backlogEvents)
	s.checkStaysQuiet()
}

// A NATS client closes at its first event, and floe sub ends before it has read the burst.
func readersExitInBurst(t *testing.T) {
	s := startMonitoredSite(t, 1, "--nats", ":4222")
	reader := peers.Server(t, floetest.Binary(), "sub", "orders", "--addr", s.first.HTTP(), "--token-file", s.first.TokenFile)
	conn, err := nats.Connect(s.first.IP+":4222", nats.Token(strings.TrimSpace(read(t, s.first.TokenFile))))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	_, err = conn.Subscribe("orders", func(*nats.Msg) { conn.Close() })
	if err != nil {
		t.Fatal(err)
	}
	floetest.Eventually(t, floetest.Patience, func() error {
		list := s.first.Must("clients", "--topic", "orders")
		if !strings.Contains(list, "nats") || !strings.Contains(list, "http") {
			return fmt.Errorf("a reader has not subscribed:\n%s", list)
		}
		return nil
	})

	reader.Signal(syscall.SIGSTOP) // or else it may keep up, and leave no backlog
	s.publish(s.first, 20_000)
	reader.Kill()
	s.prometheus.awaitValue(`sum(floe_events_dropped_total{face="native"}) > bool 0`, 1)
	s.checkStaysQuiet()
}

func eventsExpire(t *testing.T) {
	s := startMonitoredSite(t, 1)
	s.first.Must("policy", "set", "orders", "--max-age", "2s")
	s.subscribe("--behaviour", "slow:1000")
	s.publish(s.first, backlogEvents)
	s.prometheus.awaitValue(`sum(floe_events_dropped_total{reason="expired"}) > bool 0`, 1)
	s.checkStaysQuiet()
}

func routeManagerIsInStandby(t *testing.T) {
	r := startMonitoredRIC(t, "--rtg-standby")
	r.prometheus.awaitValue(`min(floe_app_version_answered) < bool max(floe_table_version)`, 1)
	r.checkStaysQuiet()
}

func xAppIsUndeployed(t *testing.T) {
	r := startMonitoredRIC(t)
	app := r.deployXApp()
	r.awaitTable(app)
	r.notify("undeployed")
	app.Close()
	r.checkStaysQuiet()
}
