package main

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"time"

	"floe/scripts/suite/lab"
)

// outageService holds the operations that differ between floe and IceStorm in the outage benchmark.
type outageService struct {
	// start starts a node's process. kill, pause and resume send it SIGKILL, SIGSTOP and SIGCONT.
	start, kill, pause, resume func(*outageCluster, *lab.Node) error
	// queryLeader returns the name of the leader, or an error unless all three nodes follow it.
	queryLeader func(context.Context, *outageCluster) (string, error)
	// publishPort is the port to which publishers send events.
	publishPort int
}

// outageCluster is three nodes of one service, each in its own network namespace.
type outageCluster struct {
	*lab.Lab
	service outageService
	storms  map[string]*exec.Cmd // IceStorm's processes, by node name
}

// healthyTimeout is how long any operation may take while no fault is injected.
const healthyTimeout = 60 * time.Second

// startOutageCluster starts three nodes and waits until each accepts changes, which implies that there is a leader.
func startOutageCluster(ctx context.Context, binary string, service outageService) (*outageCluster, error) {
	l, err := lab.Create(lab.Config{Nodes: 3, Binary: binary})
	if err != nil {
		return nil, err
	}
	c := &outageCluster{Lab: l, service: service, storms: map[string]*exec.Cmd{}}
	for _, n := range l.Nodes {
		if err := service.start(c, n); err != nil {
			return nil, errors.Join(err, c.close())
		}
	}
	ctx, cancel := context.WithTimeout(ctx, healthyTimeout)
	defer cancel()
	for _, n := range l.Nodes {
		if err := c.createUntilSuccess(ctx, n, "first-"+n.Name); err != nil {
			return nil, errors.Join(err, c.close())
		}
	}
	return c, nil
}

func (c *outageCluster) close() error {
	errs := []error{}
	for _, n := range c.Nodes {
		errs = append(errs, c.resume(n), c.service.kill(c, n))
	}
	return errors.Join(append(errs, c.Remove())...)
}

func (c *outageCluster) kill(n *lab.Node) error   { return c.service.kill(c, n) }
func (c *outageCluster) pause(n *lab.Node) error  { return c.service.pause(c, n) }
func (c *outageCluster) resume(n *lab.Node) error { return c.service.resume(c, n) }
func (c *outageCluster) isolate(n *lab.Node) error {
	return c.Partition("outage", []string{n.Name}, false)
}

// restartOthers kills all nodes and restarts all except lost.
func (c *outageCluster) restartOthers(lost *lab.Node) error {
	for _, n := range c.Nodes {
		if err := c.kill(n); err != nil {
			return err
		}
	}
	var errs []error
	for _, n := range c.others(lost) {
		errs = append(errs, c.service.start(c, n))
	}
	return errors.Join(errs...)
}

// season lets each node of a floe cluster lead once, and then restarts a follower. The other follower is left with dead
// connections to it.
func (c *outageCluster) season(ctx context.Context) error {
	var drained []*lab.Node
	for range len(c.Nodes) - 1 {
		leader, err := c.leader(ctx)
		if err != nil {
			return err
		}
		if _, err := c.Output(ctx, c.Binary, "drain", "--addr", leader.HTTP()); err != nil {
			return err
		}
		drained = append(drained, leader)
	}
	for _, n := range drained {
		if _, err := c.Output(ctx, c.Binary, "drain", "--undo", "--addr", n.HTTP()); err != nil {
			return err
		}
	}

	follower := drained[0]
	if err := errors.Join(c.kill(follower), c.service.start(c, follower)); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, healthyTimeout)
	defer cancel()
	return c.createUntilSuccess(ctx, follower, "seasoned")
}

func (c *outageCluster) others(victim *lab.Node) []*lab.Node {
	return slices.DeleteFunc(slices.Clone(c.Nodes), func(n *lab.Node) bool { return n == victim })
}

// admin runs an icestormadmin command against node n only, from inside n's namespace, and returns its output. ctx is
// the only timeout.
func (c *outageCluster) admin(ctx context.Context, n *lab.Node, command string) (string, error) {
	cmd := exec.CommandContext(ctx, "icestormadmin",
		fmt.Sprintf("--IceStormAdmin.TopicManager.Default=IceStorm/TopicManager:tcp -h %s -p %d", n.Host, lab.IcePort), "-e", command)
	var output strings.Builder
	cmd.Stdout, cmd.Stderr, cmd.WaitDelay = &output, &output, time.Second
	if err := n.Within(cmd.Start); err != nil {
		return "", err
	}
	err := cmd.Wait()
	return strings.TrimSpace(output.String()), err
}

func (c *outageCluster) createTopic(ctx context.Context, n *lab.Node, topic string) error {
	text, err := c.admin(ctx, n, "create "+topic)
	if err == nil && text != "" { // icestormadmin exits with 0 even if the command fails
		err = errors.New(text)
	}
	return err
}

// createUntilSuccess tries to create a topic until one attempt succeeds. Each attempt appends a new number to name,
// because an earlier attempt may have taken effect without a response.
func (c *outageCluster) createUntilSuccess(ctx context.Context, n *lab.Node, name string) error {
	var last error
	for try := 0; ctx.Err() == nil; try++ {
		if last = c.createTopic(ctx, n, fmt.Sprintf("%s-%d", name, try)); last == nil {
			return nil
		}
		_ = sleep(ctx, 20*time.Millisecond) // the loop condition checks ctx
	}
	return fmt.Errorf("%s accepts no changes: %w", n.Name, errors.Join(last, ctx.Err()))
}

// signalProcess signals a process if it is running. After SIGKILL it waits for the process to exit.
func signalProcess(cmd *exec.Cmd, s syscall.Signal) error {
	if cmd == nil || cmd.ProcessState != nil {
		return nil
	}
	if err := cmd.Process.Signal(s); err != nil {
		return err
	}
	if s == syscall.SIGKILL {
		_ = cmd.Wait() // the error only reports the SIGKILL
	}
	return nil
}

// timeRecovery returns the time from begin until one of the nodes accepts a change, or limit if none does by then.
func (c *outageCluster) timeRecovery(ctx context.Context, nodes []*lab.Node,
	begin time.Time, limit time.Duration) time.Duration {
	ctx, cancel := context.WithDeadline(ctx, begin.Add(limit))
	defer cancel()
	done := make(chan time.Duration, len(nodes))
	for _, n := range nodes {
		go func() {
			if c.createUntilSuccess(ctx, n, "after-"+n.Name) == nil {
				done <- time.Since(begin)
			}
		}()
	}
	select {
	case outage := <-done:
		return outage
	case <-ctx.Done():
		return limit
	}
}
