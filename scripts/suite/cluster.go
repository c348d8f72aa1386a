package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"floe/scripts/suite/lab"
)

const clusterUsage = `usage: scripts/cluster up [N]             start N nodes (3), each in its own network namespace
       scripts/cluster exec NODE CMD...   run a command on a node's host: scripts/cluster exec n1 floe status
       scripts/cluster list               list the clusters
       scripts/cluster down               stop the cluster and remove its data
FLOE_LAB=NUMBER selects one of several clusters. The default is the newest.`

// clusterCommand implements scripts/cluster. The first argument is the floe binary.
func clusterCommand(ctx context.Context, args []string) error {
	if len(args) < 2 {
		return usage(clusterUsage, "up, exec, list or down is missing")
	}
	binary, verb, rest := args[0], args[1], args[2:]
	switch {
	case verb == "up" && len(rest) <= 1:
		return clusterUp(binary, rest)
	case verb == "await" && len(rest) == 0: // internal: clusterUp re-executes this program with it
		return clusterAwait(ctx)
	case verb == "exec" && len(rest) >= 2:
		return clusterExec(rest[0], rest[1:])
	case verb == "list" && len(rest) == 0:
		return clusterList()
	case verb == "down" && len(rest) == 0:
		return clusterDown()
	}
	return usage(clusterUsage, "invalid arguments: %s", strings.Join(args[1:], " "))
}

// clusterUp creates a lab and re-executes this program in its hub namespace, from which the nodes are reachable.
func clusterUp(binary string, args []string) error {
	count := 3
	if len(args) == 1 {
		n, err := strconv.Atoi(args[0])
		if err != nil || n < 1 || n > lab.MaxNodes {
			return usage(clusterUsage, "invalid node count %q: want 1 to %d", args[0], lab.MaxNodes)
		}
		count = n
	}
	c := lab.Config{Nodes: count, Binary: binary, Stay: true, Disks: true, Clocks: true, BootstrapExpect: founders}
	l, err := lab.Create(c)
	if err != nil { // a container may lack loop devices or permission to mount
		fmt.Printf("no per-node disks, so the faults power, diskfull and diskhang are unavailable: %v\n", err)
		c.Disks = false
		l, err = lab.Create(c)
	}
	if err != nil {
		return err
	}
	program, err := os.Executable()
	if err == nil {
		err = os.Setenv("FLOE_LAB", strconv.Itoa(l.Number))
	}
	if err == nil {
		err = l.Enter([]string{program, "cluster", binary, "await"})
	}
	return errors.Join(err, l.Remove()) // reached only if Enter failed
}

func clusterAwait(ctx context.Context) error {
	l, err := selectedLab()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	nodes, err := labNodes(l, l.Nodes)
	if err == nil {
		err = startNodes(ctx, l, nodes)
	}
	if err != nil {
		return errors.Join(fmt.Errorf("%w (the logs end with:\n%s)", err, logTails(l)), l.Remove())
	}
	printCluster(l)
	fmt.Print(`
Try:   scripts/cluster exec n1 floe status
       scripts/cluster exec n2 floe create A
       scripts/fault kill n1        see scripts/fault --help
Stop:  scripts/cluster down
`)
	return nil
}

// logTails returns the last lines of every node's log.
func logTails(l *lab.Lab) string {
	var b strings.Builder
	for _, n := range l.Nodes {
		text, _ := os.ReadFile(n.Log()) // a node that never started has no log
		lines := strings.Split(strings.TrimSpace(string(text)), "\n")
		for _, line := range lines[max(0, len(lines)-5):] {
			fmt.Fprintf(&b, "%s: %s\n", n.Name, line)
		}
	}
	return b.String()
}

func printCluster(l *lab.Lab) {
	how := "one network namespace per node"
	if !l.Namespaces {
		how = "on loopback addresses (network faults need root)"
	}
	fmt.Printf("cluster %d, %s, data and logs in %s\n", l.Number, how, l.Dir())
	for _, n := range l.Nodes {
		state := "runs"
		if !n.Running() {
			state = "is down"
		}
		fmt.Printf("  %s  %s  http %s  ice %s  peer %s\n", n.Name, state, n.HTTP(), n.Ice(), n.Peer())
	}
}

func clusterList() error {
	all, err := lab.List()
	for _, l := range all {
		printCluster(l)
	}
	if len(all) == 0 {
		fmt.Println("no cluster is up")
	}
	return err
}

func clusterExec(node string, command []string) error {
	l, err := selectedLab()
	if err != nil {
		return err
	}
	n, err := l.Node(node)
	if err != nil {
		return usage(clusterUsage, "%v", err)
	}
	return n.Exec(command)
}

func clusterDown() error {
	l, err := selectedLab()
	if err != nil {
		return err
	}
	if err := l.Remove(); err != nil {
		return err
	}
	fmt.Printf("cluster %d is gone\n", l.Number)
	return nil
}

// selectedLab opens the lab that FLOE_LAB names, or else the newest persistent lab.
func selectedLab() (*lab.Lab, error) {
	text := os.Getenv("FLOE_LAB")
	if text == "" {
		return lab.Open(0)
	}
	number, err := strconv.Atoi(text)
	if err != nil || number < 1 {
		return nil, usage(clusterUsage, "FLOE_LAB=%s is not a cluster number", text)
	}
	return lab.Open(number)
}
