// Package arm64 runs the arm64 build under QEMU beside the amd64 build, for scripts/soak arm64. FLOE_TEST_ARM64 names
// the arm64 binary.
package arm64

import (
	"debug/elf"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/floetest/executable"
	"floe/scripts/floetest/needs"
)

const (
	jobsTopic = "jobs"
	jobsGroup = "workers"
	jobCount  = 50
)

// flags suit a slow node, and make snapshots frequent.
var flags = []string{"--nats=:4222", "--timing", "wan", "--snapshot-threshold", "1", "--snapshot-interval", "1s"}

func TestMain(m *testing.M) { harness.Main(m) }

// Each node accepts changes and events, and a node of each architecture leads in turn.
func TestMixedClusterHasEqualDigests(t *testing.T) {
	arm := emulated(t)
	c := floetest.NewCluster(t, 3, flags...)
	onARM, onAMD, late := c.Nodes[0], c.Nodes[1], c.Nodes[2]
	onARM.Program = arm
	late.Program = arm

	onARM.Start()
	onARM.WaitReady()
	declareJobs(onARM)
	change(t, onARM, "alone")
	onAMD.Start("--join", onARM.Peer())
	c.WaitVoters(2)
	c.WaitSame()

	onARM.Must("transfer", onAMD.ID)
	if leader := c.WaitLeader(); leader != onAMD {
		t.Fatalf("%s leads, want %s", leader.ID, onAMD.ID)
	}
	late.Start("--join", onAMD.Peer())
	c.WaitVoters(3)
	for _, n := range c.Nodes {
		change(t, n, n.ID)
	}
	c.WaitSame()

	finishJobs(t, onAMD, publishJobs(t, onARM, "from arm64"))
	finishJobs(t, late, publishJobs(t, onAMD, "from amd64"))
}

// The directory holds a snapshot, later log entries and a durable backlog when it moves, after a stop or after a crash.
// Every start changes the digest, so it is compared with that of a non-voter which keeps running.
func TestDataDirectoryMovesBetweenArchitectures(t *testing.T) {
	arm, amd := emulated(t), floetest.Binary()
	c := floetest.StartCluster(t, 1, flags...)
	n := c.Nodes[0]
	c.Add("witness", "--timing", "wan", "--non-voter").WaitReady()
	declareJobs(n)

	for i, move := range []struct {
		end func()
		to  string
	}{
		{end: n.Stop, to: arm},
		{end: n.Stop, to: amd},
		{end: n.Kill, to: arm},
		{end: n.Kill, to: amd},
	} {
		snapshot := harness.MustMetric(t, n, "floe_raft_snapshot_index")
		change(t, n, fmt.Sprint("early", i))
		harness.WaitMetric(t, n, func(index float64) bool { return index > snapshot }, "floe_raft_snapshot_index")
		n.Must("settings", "snapshot-threshold", "8192") // keeps the next changes in the log
		change(t, n, fmt.Sprint("late", i))
		jobs := publishJobs(t, n, fmt.Sprint("move ", i))
		c.WaitSame()

		move.end()
		n.Program = move.to
		n.Start()
		n.WaitReady()

		c.WaitSame()
		finishJobs(t, n, jobs)
	}
}

// emulated returns a program that runs the arm64 binary.
func emulated(t *testing.T) string {
	t.Helper()
	needs.Soak(t, "arm64")
	needs.Linux(t, "QEMU")
	if runtime.GOARCH != "amd64" {
		t.Skip("needs an amd64 machine")
	}
	qemu := needs.Tool(t, "qemu-aarch64-static")
	binary := os.Getenv("FLOE_TEST_ARM64")
	if binary == "" {
		needs.Missing(t, "an arm64 binary in FLOE_TEST_ARM64, which scripts/soak arm64 builds")
	}

	file, err := elf.Open(binary)
	check(t, err)
	defer file.Close()
	if file.Machine != elf.EM_AARCH64 {
		t.Fatalf("%s is built for %v", binary, file.Machine)
	}

	path := filepath.Join(t.TempDir(), "floe-arm64")
	check(t, executable.Write(path, fmt.Appendf(nil, "#!/bin/sh\nexec '%s' '%s' \"$@\"\n", qemu, binary)))
	return path
}

// change adds topics, a link, a subscriber and MEIDs with the given name through a node, and replaces the routes.
func change(t *testing.T, n *floetest.Node, name string) {
	t.Helper()
	from, to := name+".from", name+".größe"
	n.Must("create", from, to)
	n.Must("link", from, to, "2147483647")
	harness.SubscribeProxy(t, n, to, name+":"+harness.Endpoint("tcp", n.IP, "1"), map[string]string{"retryCount": "-1"})
	harness.LoadRoutes(t, n, "newrt|start\nmse|1003|-1|topic:"+from+"\nnewrt|end\n")

	_, err := n.Client(floetest.Patience).SetMEIDs(t.Context(), n.IP+":38000", []string{name + "-1", name + "-2"})
	check(t, err)
}

func declareJobs(n *floetest.Node) {
	n.Must("create", jobsTopic)
	n.Must("policy", "set", jobsTopic, "--durable", "--receipts", "--retry", "1m", "--yes")
	n.Must("group", "add", jobsTopic, jobsGroup, "--yes")
}

func connect(t *testing.T, n *floetest.Node) *nats.Conn {
	t.Helper()
	conn, err := nats.Connect(net.JoinHostPort(n.IP, "4222"), nats.Timeout(floetest.Patience))
	check(t, err)
	return conn
}

// publishJobs publishes jobs of different sizes, each with a receipt, and returns their payloads.
func publishJobs(t *testing.T, n *floetest.Node, name string) map[string]bool {
	t.Helper()
	conn := connect(t, n)
	defer conn.Close()
	js, err := conn.JetStream(nats.MaxWait(floetest.Patience))
	check(t, err)

	jobs := map[string]bool{}
	for i := range jobCount {
		job := strings.Repeat(fmt.Sprintf("%s %d;", name, i), 1+i*i)
		_, err := js.Publish(jobsTopic, []byte(job))
		check(t, err)
		jobs[job] = true
	}
	return jobs
}

// finishJobs works at a node until each of the jobs has arrived intact.
func finishJobs(t *testing.T, n *floetest.Node, jobs map[string]bool) {
	t.Helper()
	conn := connect(t, n)
	defer conn.Close()
	worker, err := conn.QueueSubscribeSync(jobsTopic, jobsGroup)
	check(t, err)

	for len(jobs) > 0 {
		m, err := worker.NextMsg(floetest.Patience)
		if err != nil {
			t.Fatalf("%d jobs have not arrived at %s: %v", len(jobs), n.ID, err)
		}
		delete(jobs, string(m.Data))
		check(t, m.Ack())
	}
	check(t, conn.FlushTimeout(floetest.Patience))
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
