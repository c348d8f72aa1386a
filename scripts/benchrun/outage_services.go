package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"floe/scripts/floetest/linux"
	"floe/scripts/suite/lab"
)

var floeService = outageService{
	publishPort: lab.IcePort, queryLeader: floeLeader,
	start:  func(_ *outageCluster, n *lab.Node) error { return n.Start() },
	kill:   func(_ *outageCluster, n *lab.Node) error { return n.Kill() },
	pause:  func(_ *outageCluster, n *lab.Node) error { return n.Pause() },
	resume: func(_ *outageCluster, n *lab.Node) error { return n.Resume() },
}

// leader waits until all three nodes follow one leader, and returns it.
func (c *outageCluster) leader(ctx context.Context) (*lab.Node, error) {
	ctx, cancel := context.WithTimeout(ctx, healthyTimeout)
	defer cancel()
	for {
		name, err := c.service.queryLeader(ctx, c)
		if err == nil {
			return c.Node(name)
		}
		if sleep(ctx, 100*time.Millisecond) != nil {
			return nil, err
		}
	}
}

func floeLeader(ctx context.Context, c *outageCluster) (string, error) {
	text, err := c.Output(ctx, c.Binary, "status", "--json", "--addr", c.Nodes[0].HTTP())
	if err != nil {
		return "", err
	}
	var status struct {
		Leader  string
		Members []struct{ Voter bool }
	}
	if err := json.Unmarshal([]byte(text), &status); err != nil {
		return "", err
	}
	voters := 0
	for _, m := range status.Members {
		if m.Voter {
			voters++
		}
	}
	if voters < len(c.Nodes) || status.Leader == "" {
		return "", fmt.Errorf("%d of %d nodes are voters, the leader is %q", voters, len(c.Nodes), status.Leader)
	}
	return status.Leader, nil
}

// The ports of an IceStorm replica, in addition to the topic manager's lab.IcePort.
const (
	stormPublishPort = lab.IcePort + 1
	stormReplicaPort = lab.IcePort + 2
)

func iceStormService() outageService {
	signal := func(s syscall.Signal) func(*outageCluster, *lab.Node) error {
		return func(c *outageCluster, n *lab.Node) error { return signalProcess(c.storms[n.Name], s) }
	}
	return outageService{
		publishPort: stormPublishPort, queryLeader: stormLeader, start: startReplica,
		kill: signal(syscall.SIGKILL), pause: signal(syscall.SIGSTOP), resume: signal(syscall.SIGCONT),
	}
}

func stormLeader(ctx context.Context, c *outageCluster) (string, error) {
	text, err := c.admin(ctx, c.Nodes[0], "replica")
	if err != nil {
		return "", err
	}
	n, err := coordinator(text, len(c.Nodes))
	if err != nil {
		return "", err
	}
	return c.Nodes[n].Name, nil
}

// coordinator parses the output of icestormadmin's "replica" command, with lines such as "1: coord: 2" and "1: state:
// normal". It returns the coordinator if all replicas are in the normal state and agree on it.
func coordinator(text string, replicas int) (int, error) {
	normal, named := 0, map[int]int{}
	for line := range strings.Lines(text) {
		var node, coord int
		var state string
		if n, _ := fmt.Sscanf(line, "%d: coord: %d", &node, &coord); n == 2 {
			named[coord]++
		}
		if n, _ := fmt.Sscanf(line, "%d: state: %s", &node, &state); n == 2 && state == "normal" {
			normal++
		}
	}
	for coord, followers := range named {
		if followers == replicas && normal == replicas && coord >= 0 && coord < replicas {
			return coord, nil
		}
	}
	return 0, fmt.Errorf("the replicas do not agree on a coordinator:\n%s", text)
}

func startReplica(c *outageCluster, n *lab.Node) error {
	data := filepath.Join(c.Dir(), "storm-"+n.Name)
	config := data + ".config"
	if err := errors.Join(os.MkdirAll(data, 0o755), os.WriteFile(config, []byte(stormConfig(c, n, data)), 0o644)); err != nil {
		return err
	}
	log, err := os.OpenFile(n.Log(), os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}
	defer log.Close()
	var major, minor int
	fmt.Sscanf(stormVersion(), "%d.%d", &major, &minor) // without a version, icebox cannot be started either
	cmd := exec.Command("icebox",
		fmt.Sprintf("--IceBox.Service.IceStorm=IceStormService,%d%d:createIceStorm --Ice.Config=%s", major, minor, config))
	cmd.Stdout, cmd.Stderr = log, log
	cmd.SysProcAttr = linux.SignalWithParent(&syscall.SysProcAttr{Setsid: true}, syscall.SIGKILL)
	if err := n.Within(cmd.Start); err != nil {
		return err
	}
	c.storms[n.Name] = cmd
	return nil
}

// stormConfig returns a replica's configuration. It sets only identities, endpoints and paths, and no tuning.
func stormConfig(c *outageCluster, n *lab.Node, data string) string {
	at := func(n *lab.Node, port int) string { return fmt.Sprintf("tcp -h %s -p %d", n.Host, port) }
	all := func(port int) string {
		var out []string
		for _, n := range c.Nodes {
			out = append(out, at(n, port))
		}
		return strings.Join(out, ":")
	}
	var b strings.Builder
	set := func(name, value string) { fmt.Fprintf(&b, "%s=%s\n", name, value) }
	set("IceStorm.InstanceName", "IceStorm")
	for adapter, port := range map[string]int{"TopicManager": lab.IcePort, "Publish": stormPublishPort, "Node": stormReplicaPort} {
		set("IceStorm."+adapter+".Endpoints", at(n, port))
		set("IceStorm."+adapter+".PublishedEndpoints", at(n, port)) // 3.8 would publish the machine's name
	}
	set("IceStorm.LMDB.Path", data)
	set("IceStorm.NodeId", fmt.Sprint(n.Number-1))
	set("IceStorm.ReplicatedTopicManagerEndpoints", all(lab.IcePort))
	set("IceStorm.ReplicatedPublishEndpoints", all(stormPublishPort))
	for _, other := range c.Nodes {
		set(fmt.Sprintf("IceStorm.Nodes.%d", other.Number-1), fmt.Sprintf("IceStorm/node%d:%s", other.Number-1, at(other, stormReplicaPort)))
	}
	return b.String()
}
