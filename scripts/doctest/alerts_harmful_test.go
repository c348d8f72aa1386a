package doctest_test

import (
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"floe/scripts/floetest"
	"floe/scripts/floetest/linux"
	"floe/scripts/floetest/needs"
	"floe/scripts/peers"
	"floe/transport/http/api"
)

// Each situation causes a harm, waits for its alert, and applies the remedy that the reference of alerts names.
func TestPrometheusAlertsOnEachHarmUntilItsRemedy(t *testing.T) {
	runSituations(t, map[string]func(*testing.T){
		"unmounted spool":   spoolDiskIsUnmounted,
		"full spool volume": spoolVolumeFillsUp,
		"changed spool":     spoolDirChanges,
		"replaced node":     nodeWithBacklogIsReplaced,
		"keep exceeded":     subscriberOutstaysKeep,
		"failed events":     eventsAreSetAside,
		"routes file":       routesFileHasWrongCount,
		"nbi config":        componentIsMisspelt,
		"two voters":        clusterShrinksToTwoVoters,
		"absent subscriber": durableSubscriberStaysAway,
		"far site down":     farSiteStaysDown,
		"recreated target":  linkTargetIsRecreated,
		"denied publisher":  grantOmitsPublishersTopic,
		"removed group":     onlyGroupIsRemoved,
		"wrong token":       publisherHasReadersToken,
		"crash loop":        nodeKeepsCrashing,
		"evicted node":      nodeAndItsTargetVanish,
		"slow reader":       natsReaderFallsBehind,
		"broken stream":     streamBetweenNodesTimesOut,
		"crashed xApp":      xAppCrashes,
	})
}

// runSituations runs all situations at once, whatever -parallel says, because they mostly wait.
func runSituations(t *testing.T, situations map[string]func(*testing.T)) {
	needs.Soak(t, "prometheus")
	t.Parallel()
	var running sync.WaitGroup
	for name, situation := range situations {
		running.Go(func() { t.Run(name, situation) })
	}
	running.Wait()
}

const (
	strandedAlert = `code="events_stranded",severity="critical"`
	lostAlert     = `code="events_lost",severity="critical"`
)

func restartNode(n *floetest.Node, flags ...string) {
	n.Stop()
	n.Start(flags...)
	n.WaitReady()
}

func movePath(t *testing.T, from, to string) {
	t.Helper()
	err := os.Rename(from, to)
	if err != nil {
		t.Fatal(err)
	}
}

// replaceFile writes a file atomically.
func replaceFile(t *testing.T, path, text string) {
	t.Helper()
	err := os.WriteFile(path+".new", []byte(text), 0o600)
	if err != nil {
		t.Fatal(err)
	}
	movePath(t, path+".new", path)
}

func spoolDiskIsUnmounted(t *testing.T) {
	mountPoint, elsewhere := t.TempDir(), t.TempDir()
	spool, disk := filepath.Join(mountPoint, "spool-n1"), filepath.Join(elsewhere, "disk")
	s := startMonitoredSite(t, 1, "--spool-dir", mountPoint)
	s.leaveBacklog(s.first)
	s.first.Stop()
	movePath(t, spool, disk)
	s.first.Start()
	s.first.WaitReady()
	subscriber := s.subscribe()
	s.awaitLastingAlert(strandedAlert)

	s.first.Stop()
	movePath(t, spool, filepath.Join(elsewhere, "hidden by the mount"))
	movePath(t, disk, spool)
	s.first.Start()
	s.first.WaitReady()
	subscriber.WaitEvents(backlogEvents)
	s.awaitRecovery()
}

func spoolVolumeFillsUp(t *testing.T) {
	needs.Root(t, "mounting a file system")
	volume := t.TempDir()
	if err := linux.MountTmpfs(volume, "size=32m"); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = linux.Detach(volume) })
	s := startMonitoredSite(t, 1, "--spool-dir", volume)
	s.makeDurable()

	filler := filepath.Join(volume, "filler")
	replaceFile(t, filler, strings.Repeat("x", 31<<20))
	s.awaitLastingAlert(`alertname="FloeProblem",code="spool"`)

	replaceFile(t, filler, "")
	s.awaitRecovery()
}

func spoolDirChanges(t *testing.T) {
	old, next := t.TempDir(), t.TempDir()
	s := startMonitoredSite(t, 1, "--spool-dir", old)
	s.leaveBacklog(s.first)
	restartNode(s.first, "--spool-dir", next)
	subscriber := s.subscribe()
	s.awaitLastingAlert(strandedAlert)

	restartNode(s.first)
	subscriber.WaitEvents(backlogEvents)
	s.awaitRecovery()
}

func nodeWithBacklogIsReplaced(t *testing.T) {
	s := startMonitoredSite(t, 3)
	dead := s.Nodes[2]
	s.leaveBacklog(dead)
	s.awaitAlert(fmt.Sprintf(`alertname="FloeSubscriberSlow",instance=%q`, dead.HTTP()))
	dead.Kill()
	s.first.WaitStatus("reporting the dead node's events", func(status api.Status) bool {
		return strings.Contains(strings.Join(status.Problems, "\n"), "durable")
	})
	s.WaitLeader()
	s.first.Must("remove", dead.ID)
	s.addVoter()
	subscriber := s.subscribe()
	s.awaitLastingAlert(strandedAlert)

	dead.Start()
	subscriber.WaitEvents(backlogEvents)
	s.awaitRecovery()
}

func subscriberOutstaysKeep(t *testing.T) {
	s := startMonitoredSite(t, 1)
	s.leaveBacklog(s.first, "--keep", "30s")
	s.awaitAlert(lostAlert)

	subscriber := s.subscribe()
	s.publish(s.first, 1)
	subscriber.WaitEvents(1)
	s.awaitRecovery()
}

func eventsAreSetAside(t *testing.T) {
	s := startMonitoredSite(t, 1)
	s.makeDurable("--retry", "1s")
	subscriber := s.subscribe("--behaviour", "throw-unknown")
	s.publish(s.first, 3)
	s.awaitLastingAlert(`code="events_failed"`)

	subscriber.Behave("ok")
	attempts := len(subscriber.Events())
	s.first.Must("failed", "replay", "orders")
	subscriber.WaitEvents(attempts + 3)
	s.awaitRecovery()
}

func routesFileHasWrongCount(t *testing.T) {
	const table = "newrt|start\nmse|%d|-1|%s:4560\nnewrt|end|%d\n"
	file, host := filepath.Join(t.TempDir(), "routes"), floetest.NewIP(t)
	replaceFile(t, file, fmt.Sprintf(table, 1000, host, 1))
	s := startMonitoredSite(t, 1, "--routes-file", file)
	replaceFile(t, file, fmt.Sprintf(table, 2000, host, 5))
	s.awaitLastingAlert(`code="routes"`)

	replaceFile(t, file, fmt.Sprintf(table, 2000, host, 1))
	s.awaitRecovery()
	s.first.Must("routes", "lookup", "--mtype", "2000")
}

func componentIsMisspelt(t *testing.T) {
	r := startMonitoredRIC(t)
	r.writeConfig(t, "SUBMNA")
	restartNode(r.first)
	r.awaitLastingAlert(`code="routes"`)
	panels, _ := expressions(t)
	r.prometheus.awaitValue(panels[0]+` and on (node) floe_node_info{node="n1"}`, 1) // the dashboard's first row shows it

	r.writeConfig(t, "SUBMAN")
	restartNode(r.first)
	r.awaitRecovery()
	r.first.Must("routes", "lookup", "--mtype", "RIC_SUB_RESP")
}

func clusterShrinksToTwoVoters(t *testing.T) {
	s := startMonitoredSite(t, 3, "--leave-on-stop")
	s.Nodes[2].Stop()
	s.WaitVoters(2)
	s.scrapeRunningNodes()
	s.awaitLastingAlert(`code="membership"`)

	s.addVoter()
	s.awaitRecovery()
}

// The alerts name the subscriber only in a Prometheus that has a token.
func durableSubscriberStaysAway(t *testing.T) {
	s := startMonitoredSite(t, 1)
	token := filepath.Join(t.TempDir(), "prometheus.token")
	s.first.Must("token", "add", "prometheus", "--role", "read", "--publish", ">", "--out", token)
	withToken := startPrometheus(t)
	withToken.scrape([]string{s.first.HTTP()}, token)
	s.leaveBacklog(s.first)
	s.awaitAlert(`alertname="FloeSubscriberSlow",topic="",subscriber=""`)
	s.awaitAlert(`alertname="FloeSubscriberFailing",topic="",subscriber=""`)
	withToken.awaitAlert(`alertname="FloeSubscriberFailing",topic="orders",subscriber="billing"`)

	s.subscribe().WaitEvents(backlogEvents)
	s.awaitRecovery()
	withToken.awaitNoAlert()
}

func farSiteStaysDown(t *testing.T) {
	s := startMonitoredSite(t, 1)
	far := s.linkToFarSite()
	far.Stop()
	s.publish(s.first, backlogEvents)
	s.awaitLastingAlert(`alertname="FloeLinkFailing",topic="",target=""`)

	far.Start()
	s.awaitRecovery()
	s.checkLink(far)
}

func linkTargetIsRecreated(t *testing.T) {
	s := startMonitoredSite(t, 1)
	far := s.linkToFarSite()
	far.Must("destroy", "orders")
	far.Must("create", "orders")
	s.publish(s.first, 1)
	s.awaitAlert(lostAlert)

	s.first.Must("link", "orders", "west/orders")
	s.checkLink(far)
	s.awaitRecovery()
}

func grantOmitsPublishersTopic(t *testing.T) {
	s := startMonitoredSite(t, 1)
	const publisherIP = "127.0.0.1"
	s.grant(publisherIP, "orders")
	peers.StartPublisher(t, iceService(s.first), peers.CPP, "orders", "--mode", "oneway", "--rate", "1", "--count", "1800")
	s.grant(publisherIP, "invoices")
	s.awaitAlert(`alertname="FloePublishesDenied"`)

	s.grant(publisherIP, "orders")
	s.subscribe().WaitEvents(1)
	s.awaitRecovery()
}

func nodeKeepsCrashing(t *testing.T) {
	s := startMonitoredSite(t, 1)
	for range 4 {
		s.first.Kill()
		s.first.Start()
		s.first.WaitReady()
		time.Sleep(50 * time.Second)
	}
	s.awaitAlert(`alertname="FloeNodeRestarts"`)
	s.awaitRecovery()
}

func xAppCrashes(t *testing.T) {
	r := startMonitoredRIC(t)
	app := r.deployXApp()
	r.awaitTable(app)
	name := app.ID()
	app.Close()
	r.awaitLastingAlert(fmt.Sprintf(`alertname="FloeAppFailing",app=%q`, name))

	r.notify("undeployed")
	r.first.Must("routes", "forget", name)
	r.awaitRecovery()
}

func nodeAndItsTargetVanish(t *testing.T) {
	s := startMonitoredSite(t, 5)
	dead := s.Nodes[4]
	s.leaveBacklog(dead)
	dead.Kill()
	s.scrapeRunningNodes()
	subscriber := s.subscribe()
	s.awaitLastingAlert(fmt.Sprintf(`alertname="FloeNodeDown",node=%q`, dead.ID))

	dead.Start()
	subscriber.WaitEvents(backlogEvents)
	s.scrapeRunningNodes()
	s.awaitRecovery()
}

// subscribeRaw subscribes to orders over NATS, and leaves the reading to the caller.
func (s *monitoredSite) subscribeRaw(at *floetest.Node) net.Conn {
	conn, err := net.Dial("tcp", at.IP+":4222")
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { conn.Close() })
	fmt.Fprintf(conn, "CONNECT {\"auth_token\":%q}\r\nSUB orders 1\r\n", strings.TrimSpace(read(s.t, at.TokenFile)))
	floetest.Eventually(s.t, floetest.Patience, func() error {
		if list := at.Must("clients", "--topic", "orders"); !strings.Contains(list, "nats") {
			return fmt.Errorf("the reader has not subscribed:\n%s", list)
		}
		return nil
	})
	return conn
}

// readSlowly reads about 100 kB a second while slow is set. It keeps the connection alive, although pings reach it late.
func readSlowly(conn net.Conn, slow *atomic.Bool) {
	for {
		if _, err := io.CopyN(io.Discard, conn, 100_000); err != nil {
			return
		}
		fmt.Fprint(conn, "PONG\r\n")
		if slow.Load() {
			time.Sleep(time.Second)
		}
	}
}

func natsReaderFallsBehind(t *testing.T) {
	s := startMonitoredSite(t, 1, "--nats", ":4222")
	var slow atomic.Bool
	slow.Store(true)
	go readSlowly(s.subscribeRaw(s.first), &slow)
	s.publish(s.first, 60_000)
	s.awaitAlert(`alertname="FloeEventsWait"`)

	slow.Store(false)
	s.awaitRecovery()
}

func streamBetweenNodesTimesOut(t *testing.T) {
	s := startMonitoredSite(t, 3, "--nats", ":4222")
	s.subscribeRaw(s.first)
	s.Nodes[2].Signal(syscall.SIGSTOP)
	time.Sleep(25 * time.Second)
	s.Nodes[2].Signal(syscall.SIGCONT)
	s.awaitAlert(lostAlert)
	s.awaitRecovery()
}
