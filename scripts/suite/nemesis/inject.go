package nemesis

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"floe/scripts/suite/lab"
	"floe/scripts/suite/schedule"
)

// stepName is the name under which the lab records a network fault.
func stepName(s schedule.Step) string {
	if s.Number == 0 {
		return s.What()
	}
	return fmt.Sprintf("step-%d", s.Number)
}

// ends returns the senders and the receivers of the packets that a fault of links affects.
func (n *Nemesis) ends(t targets, s schedule.Step, victims []string) (from, to []string) {
	peers := n.resolve(s.Peers, victims)
	switch {
	case s.Peers == nil && t == path:
		peers = n.names()
	case s.Peers == nil:
		peers = n.others(victims)
	}
	if t == path || s.Incoming {
		return peers, victims
	}
	return victims, peers
}

func (n *Nemesis) others(names []string) []string { return without(n.names(), names) }

func each(names []string, f func(string) error) error {
	var errs []error
	for _, name := range names {
		errs = append(errs, f(name))
	}
	return errors.Join(errs...)
}

// takeDown stops a node with a kill or a power cut.
func (n *Nemesis) takeDown(name string, how func(string) error) error {
	n.down[name]++
	return how(name)
}

// terminateLimit is how long a node may take to exit after SIGTERM.
const terminateLimit = 40 * time.Second

// terminate sends the nodes SIGTERM at once, and waits for their exits. Like a service manager, the caller kills a node
// that does not exit in time, and the step then counts as a kill.
func (n *Nemesis) terminate(s step, names []string) error {
	exited, errs := make([]bool, len(names)), make([]error, len(names))
	var stopping sync.WaitGroup
	for i, name := range names {
		stopping.Go(func() { exited[i], errs[i] = n.Lab.Stop(name, terminateLimit) })
	}
	stopping.Wait()
	for i, name := range names {
		if !exited[i] {
			n.faults[s.Number].Verb = string(schedule.Kill)
			n.printf("%s still runs %s after SIGTERM, and is killed", name, terminateLimit)
		}
	}
	return errors.Join(errs...)
}

// drain moves a node's clients to the other nodes. If that fails, the step could not run as written.
func (n *Nemesis) drain(name string) error {
	err := within(terminateLimit, func(ctx context.Context) error { return n.Lab.Drain(ctx, name) })
	if err != nil {
		return &refusal{error: err}
	}
	return nil
}

// start starts a node again, unless another step keeps it down.
func (n *Nemesis) start(name string) error {
	n.down[name]--
	if n.down[name] > 0 {
		return nil
	}
	return n.launch(name)
}

// launch starts a node, and pauses it at once if a pause step is active on it. The checks assume that the node is
// paused for the whole of that step. A node that exited with its membership stays down until it returns.
func (n *Nemesis) launch(name string) error {
	if n.out[name].EndsProcess() {
		return nil
	}
	if err := n.Lab.Start(name); err != nil || n.paused[name] <= 0 {
		return err
	}
	return n.Lab.Pause(name)
}

func (n *Nemesis) pause(name string) error {
	n.paused[name]++
	return n.Lab.Pause(name)
}

func (n *Nemesis) resume(name string) error {
	n.paused[name]--
	if n.paused[name] > 0 {
		return nil
	}
	return n.Lab.Resume(name)
}

// countEmpty adds to the number of steps that keep a node empty, and restarts the node if that changes its directory.
func (n *Nemesis) countEmpty(name string, steps int) error {
	n.empty[name] += steps
	if err := n.Lab.SetEmpty(name, n.empty[name] > 0); err != nil || n.down[name] > 0 {
		return err
	}
	return n.launch(name)
}

func (n *Nemesis) freeze(name string) error {
	n.frozen[name]++
	return n.Lab.Freeze(name)
}

// thaw unfreezes a node's disk, and restarts the node if it exited because of the stall.
func (n *Nemesis) thaw(name string) error {
	n.frozen[name]--
	if n.frozen[name] > 0 {
		return nil
	}
	if err := n.Lab.Thaw(name); err != nil || n.down[name] > 0 {
		return err
	}
	return n.launch(name)
}

func (n *Nemesis) fill(name string, leave int64) error {
	n.full[name] = true
	return n.Lab.Fill(name, leave)
}

// freeDisk frees a filled disk and restarts the node, as an operator would: after a disk error, a node stays inactive
// until it is restarted.
func (n *Nemesis) freeDisk(name string) error {
	if !n.full[name] {
		return nil
	}
	delete(n.full, name)
	if err := n.Lab.Unfill(name); err != nil || n.down[name] > 0 {
		return err
	}
	return errors.Join(n.Lab.Kill(name), n.launch(name))
}

// injectDiskFault makes a node's disk fail or be slow.
func (n *Nemesis) injectDiskFault(s schedule.Step, name string) error {
	diskFault := lab.Slow(s.Delay)
	if s.Kind == schedule.DiskError {
		diskFault, n.failed[name] = lab.FailsOnce, true
		if s.Lasting {
			diskFault = lab.Fails
		}
	}
	return n.Lab.InjectDiskFault(name, diskFault)
}

// clearDiskFault ends a disk fault. If the disk had failed, it restarts the node, as an operator would.
func (n *Nemesis) clearDiskFault(name string) error {
	err := n.Lab.ClearDiskFault(name)
	if !n.failed[name] {
		return err
	}
	delete(n.failed, name)
	if err != nil || n.down[name] > 0 {
		return err
	}
	return errors.Join(n.Lab.Kill(name), n.launch(name))
}

// noteResult records the outcome of an action on a node in the history.
func (n *Nemesis) noteResult(name, what string, err error) {
	text := what + ": done"
	if err != nil {
		text = fmt.Sprintf("%s: %v", what, err)
	}
	n.Log.Note("churn", name, text, nil)
}
