// Command changeload is the client of "scripts/bench changes". It is a separate module, so that floe does not depend on
// etcd's client and gRPC.
//
// Once the cluster has a leader, it prints "ready". It then runs one phase for each line on stdin, "write" or "read",
// and prints the phase's name and statistics. It exits with code 1 if a request fails or a response is wrong.
package main

import (
	"bufio"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"runtime/debug"
	"time"
)

// node is a connection to one server.
type node interface {
	// isLeader reports whether the server is the leader.
	isLeader(ctx context.Context) (bool, error)
	// write stores a new name and returns once it is acknowledged.
	write(ctx context.Context, name string) error
	// read looks up a name linearizably, and fails unless it is found.
	read(ctx context.Context, name string) error
}

// waitTimeout limits the wait for a leader, and for the last requests of a phase.
const waitTimeout = 20 * time.Second

func main() {
	debug.SetGCPercent(800) // leave the processors to the servers
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, "changeload:", err)
		os.Exit(1)
	}
}

func run() (err error) {
	var l load
	etcd := flag.Bool("etcd", false, "the servers, given as HOST:PORT arguments, are etcd")
	follower := flag.Bool("follower", false, "send requests to a follower instead of the leader")
	flag.IntVar(&l.clients, "clients", 1, "requests in flight")
	flag.DurationVar(&l.duration, "time", time.Second, "duration of a phase")
	flag.Parse()
	nodes := make([]node, flag.NArg())
	for i, address := range flag.Args() {
		if !*etcd {
			nodes[i] = newFloe(address, l.clients)
		} else if nodes[i], err = newEtcd(address); err != nil {
			return err
		}
	}
	at, err := findLeader(nodes)
	if err != nil {
		return err
	}
	if *follower {
		at = (at + 1) % len(nodes)
	}
	l.node = nodes[at]
	if err := l.warmUp(); err != nil {
		return err
	}
	fmt.Println("ready")
	phases := map[string]func() (phaseStats, error){"write": l.writes, "read": l.reads}
	in := bufio.NewScanner(os.Stdin)
	for in.Scan() {
		phase := phases[in.Text()]
		if phase == nil {
			return fmt.Errorf("unknown phase %q", in.Text())
		}
		got, err := phase()
		if err != nil {
			return err
		}
		fmt.Println(in.Text(), got)
	}
	return in.Err()
}

// findLeader waits until all nodes respond and one of them is the leader, and returns the leader's index.
func findLeader(nodes []node) (int, error) {
	ctx, cancel := context.WithTimeout(context.Background(), waitTimeout)
	defer cancel()
	for ; ; time.Sleep(10 * time.Millisecond) {
		var failed error
		leader := -1
		for i, n := range nodes {
			isLeader, err := n.isLeader(ctx)
			failed = errors.Join(failed, err)
			if isLeader {
				leader = i
			}
		}
		if leader >= 0 && failed == nil {
			return leader, nil
		}
		if ctx.Err() != nil {
			return 0, errors.Join(errors.New("no leader"), failed)
		}
	}
}
