package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os/exec"
	"path/filepath"
	"strings"
)

func init() {
	suites["changes"] = suite{
		usage:   "scripts/bench changes: changes and linearizable reads on three nodes, compared with etcd\n",
		rows:    changesRows,
		prepare: (*bench).prepareChanges,
	}
}

const (
	changesRate     metric = "changes/s"
	changesP99      metric = "change p99 ms"
	changesCPU      metric = "CPU µs/change"    // all three servers together
	changesClient   metric = "client µs/change" // CPU time of the client, which shares the servers' cores
	changesReadRate metric = "reads/s"
	changesReadP99  metric = "read p99 ms"
	changesReadCPU  metric = "CPU µs/read"
)

var changesTable = &table{
	title:   "Changes and linearizable reads",
	metrics: []metric{changesRate, changesP99, changesCPU, changesClient, changesReadRate, changesReadP99, changesReadCPU},
}

func changesRows(*options) []row {
	asFastAsEtcd := []target{
		{metric: changesRate, ratio: true, atLeast: true, limit: 1},
		{metric: changesReadRate, ratio: true, atLeast: true, limit: 1},
	}
	return []row{
		// One client's changes have no target: bbolt syncs twice for each append, and etcd's log once.
		{name: "3 nodes, 1 client at the leader", table: changesTable, runner: changesLoad{clients: 1},
			targets: asFastAsEtcd[1:]},
		{name: "3 nodes, 64 clients at the leader", table: changesTable, runner: changesLoad{clients: 64},
			targets: asFastAsEtcd, short: true},
		{name: "3 nodes, 1 client at a follower", table: changesTable, runner: changesLoad{clients: 1, follower: true}},
		{name: "3 nodes, 64 clients at a follower", table: changesTable,
			runner: changesLoad{clients: 64, follower: true}, targets: asFastAsEtcd[:1]},
		{name: "10,000 create lines", table: changesScriptTable, runner: changesScript(10_000), floeOnly: true},
	}
}

// changesLoad starts a cluster. Its clients write new names to one node, and then read them back.
type changesLoad struct {
	clients  int
	follower bool // send requests to a follower instead of the leader
}

func (l changesLoad) run(ctx context.Context, b *bench, kind system) (s sample, err error) {
	etcd := kind.name == etcdSide
	f, err := l.launch(ctx, b, etcd)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, f.discard()) }()
	args := []string{fmt.Sprint("--clients=", l.clients), fmt.Sprint("--time=", secondsToDuration(b.seconds)),
		fmt.Sprint("--follower=", l.follower), fmt.Sprint("--etcd=", etcd)}
	for _, server := range f.servers {
		args = append(args, server.http)
	}
	client, err := startChild(filepath.Join(b.temp, "changeload"), args...)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, client.stop()) }()
	if _, err := client.waitLine(ctx, "ready"); err != nil {
		return nil, err
	}
	writes, err := changesPhase(ctx, f, client, "write")
	s = sample{changesRate: writes.rate, changesP99: writes.p99, changesCPU: writes.serverCPU, changesClient: writes.clientCPU}
	if err != nil {
		return s, err
	}
	reads, err := changesPhase(ctx, f, client, "read")
	s[changesReadRate], s[changesReadP99], s[changesReadCPU] = reads.rate, reads.p99, reads.serverCPU
	return s, err
}

// phaseStats holds the requests per second, the p99 latency in ms, and the CPU time per request in µs.
type phaseStats struct{ rate, p99, serverCPU, clientCPU float64 }

// changesPhase tells the client to run one phase and waits for the result. The client limits the phase's duration.
func changesPhase(ctx context.Context, f *fleet, client *child, phase string) (phaseStats, error) {
	var errs error
	used := func(pids ...int) float64 {
		d, err := cpuTime(pids)
		errs = errors.Join(errs, err)
		return float64(d.Microseconds())
	}
	pid := client.cmd.Process.Pid
	serversBefore, clientBefore := used(f.pids()...), used(pid)
	fmt.Fprintln(client.stdin, phase) // no error check: if the client has exited, client.lines is closed
	select {
	case <-ctx.Done():
		return phaseStats{}, ctx.Err()
	case line := <-client.lines:
		got := fields(line)
		n := got["count"]
		if n == 0 {
			return phaseStats{}, client.errorWithOutput("printed no statistics for " + phase)
		}
		stats := phaseStats{got["per_second"], got["p99_us"] / 1e3,
			(used(f.pids()...) - serversBefore) / n, (used(pid) - clientBefore) / n}
		return stats, errs
	}
}

const etcdSide = "etcd"

func (b *bench) etcdProgram() string { return filepath.Join(b.temp, "etcd") }

// prepareChanges builds floe, the changeload client, and the release of etcd that changeload/go.mod names.
func (b *bench) prepareChanges(ctx context.Context) (err error) {
	b.sides = [2]system{{name: "floe"}, {name: etcdSide}}
	b.floePath, err = b.floeBinary(ctx)
	err = errors.Join(err,
		b.runTool(ctx, "go", "build", "-C", "scripts/benchrun/changeload", "-o", b.etcdProgram(), "go.etcd.io/etcd/server/v3"),
		b.runTool(ctx, "go", "build", "-C", "scripts/benchrun/changeload", "-o", b.temp, "."))
	if err != nil {
		return err
	}
	version, err := exec.CommandContext(ctx, b.etcdProgram(), "--version").Output()
	b.peer = "etcd " + firstWord(strings.TrimPrefix(string(version), "etcd Version:"))
	return err
}

// launch starts three servers of etcd or floe. They log to files, because reading their pipes would take
// CPU time away from them.
func (changesLoad) launch(ctx context.Context, b *bench, etcd bool) (*fleet, error) {
	probe := readyz
	if etcd {
		probe = acceptsTCP
	}
	return b.launchCluster(ctx, 3, probe, func(n nodeConfig, peers []string) []string {
		logToFile := []string{"sh", "-c", `exec "$@" 2>"$0"`, n.dir + ".log"}
		if etcd {
			return append(logToFile, b.etcdCommand(n, peers)...)
		}
		return append(logToFile, n.floeCommand(b.floePath, bootstrapFlags(peers)...)...)
	})
}

func (b *bench) etcdCommand(n nodeConfig, peers []string) []string {
	var members []string
	for i, peer := range peers {
		members = append(members, fmt.Sprintf("n%d=http://%s", i+1, peer))
	}
	return []string{b.etcdProgram(), "--name", n.id, "--data-dir", n.dir, "--initial-cluster", strings.Join(members, ","),
		"--listen-client-urls", "http://" + n.http, "--advertise-client-urls", "http://" + n.http,
		"--listen-peer-urls", "http://" + n.peer, "--initial-advertise-peer-urls", "http://" + n.peer}
}

func acceptsTCP(ctx context.Context, address string) error {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	if err != nil {
		return err
	}
	return conn.Close()
}
