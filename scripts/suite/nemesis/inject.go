package nemesis

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"floe/scripts/suite/check"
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

func (n *Nemesis) others(names []string) []string {
	return slices.DeleteFunc(slices.Clone(n.names()), func(x string) bool { return slices.Contains(names, x) })
}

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

// terminate stops a node with SIGTERM. Like a service manager, it kills a node that does not exit in time.
func (n *Nemesis) terminate(name string) error {
	exited, err := n.Lab.Stop(name, terminateLimit)
	if !exited {
		n.printf("%s still runs %s after SIGTERM, and is killed", name, terminateLimit)
	}
	return errors.Join(err, n.Lab.Kill(name))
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
// paused for the whole of that step.
func (n *Nemesis) launch(name string) error {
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
	n.slow[name] = n.slow[name] || s.Kind == schedule.DiskSlow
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
	delete(n.slow, name)
	if !n.failed[name] {
		return err
	}
	delete(n.failed, name)
	if err != nil || n.down[name] > 0 {
		return err
	}
	return errors.Join(n.Lab.Kill(name), n.launch(name))
}

const (
	// leaveTimeout is how long a node may take to leave the cluster.
	leaveTimeout = 6 * time.Second
	// returnTimeout limits the wait for a node to rejoin at the end of its step, if no other step is active. Later
	// steps wait meanwhile. finalReturnTimeout is the limit after all faults have been healed.
	returnTimeout      = 20 * time.Second
	finalReturnTimeout = 40 * time.Second
)

// removeMember takes a node out of the cluster, unless an earlier one is still out. Other faults may make the cluster
// reject the removal, so the error that it returns does not invalidate the run.
func (n *Nemesis) removeMember(name string, exit schedule.Exit) error {
	n.readmitAll()
	if n.busy(name) || len(n.damaged) > 0 || anyGone(n.gone) {
		n.noteResult(name, string(exit), errBusy)
		return errBusy
	}
	ctx, cancel := context.WithTimeout(context.Background(), leaveTimeout)
	defer cancel()
	n.gone[name] = true
	err := n.Lab.RemoveMember(ctx, name, exit)
	n.away[name], n.unsure[name] = true, n.unsure[name] || err != nil
	if err != nil {
		n.unsureAt = time.Now()
	}
	n.noteResult(name, string(exit), err)
	return err
}

// readmitAll retries to readmit the nodes that are still out of the cluster.
func (n *Nemesis) readmitAll() {
	for _, name := range n.Lab.Names() {
		if n.gone[name] {
			n.readmit(name, leaveTimeout)
		}
	}
}

// errBusy means that an action was skipped, because another fault affects the node or a second node would lose its
// data.
var errBusy = errors.New("skipped because of another fault")

func (n *Nemesis) busy(name string) bool { return n.down[name] > 0 || n.paused[name] > 0 }

// diskBusy reports whether another fault affects the node's disk.
func (n *Nemesis) diskBusy(name string) bool {
	return n.frozen[name] > 0 || n.full[name] || n.failed[name] || n.slow[name]
}

// patience returns how long to wait for a node to rejoin when its step ends. The wait is short while other steps are
// active: they may prevent a quorum, and cannot end during the wait. The node is readmitted later in that case.
func (n *Nemesis) patience() time.Duration {
	if len(n.victims) > 1 { // the node's own step is counted too
		return leaveTimeout
	}
	return returnTimeout
}

// readmit brings a removed node back into the cluster. If the removal's outcome was unknown, the node is checked again
// at the end, because the removal may take effect late.
func (n *Nemesis) readmit(name string, patience time.Duration) {
	if !n.away[name] {
		return
	}
	if n.busy(name) {
		n.noteResult(name, "rejoin", errBusy)
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	err := n.Lab.Readmit(ctx, name)
	n.gone[name] = err != nil
	n.away[name] = err != nil || n.unsure[name]
	n.settle()
	n.noteResult(name, "rejoin", err)
}

// damage kills a node, corrupts one of its files and restarts it. The node may exit or start normally. Only one node at
// a time may lose its data, because a majority must keep it. A node with a disk fault is skipped, because its start
// error would be about that fault, or would come late.
func (n *Nemesis) damage(s schedule.Step, name string) error {
	if err := n.repair(n.unrepaired, leaveTimeout, n.patience()); err != nil {
		return err
	}
	if n.busy(name) || n.diskBusy(name) || len(n.damaged) > 0 || anyGone(n.gone) || time.Since(n.unsureAt) < removalDecided {
		n.noteResult(name, "damage", errBusy)
		n.declined = errBusy
		return nil
	}
	if err := n.Lab.Kill(name); err != nil {
		return err
	}
	what, err := n.Lab.Damage(name, s.File, s.Place)
	if err != nil {
		return err
	}
	n.damaged[name] = true
	ctx, cancel := context.WithTimeout(context.Background(), startTimeout)
	defer cancel()
	err = n.Lab.StartAndWait(ctx, name)
	n.outcome[s.Number] = outcome(what, err)
	n.noteResult(name, "damage of "+what, err)
	if err == nil {
		n.printf("%s started despite a flipped bit in %s", name, what)
	} else {
		text := strings.TrimSpace(err.Error())
		n.printf("%s cannot start with a flipped bit in %s: %s", name, what, text[strings.LastIndex(text, "\n")+1:])
	}
	return nil
}

// anyGone reports whether any node is not known to be a member.
func anyGone(gone map[string]bool) bool {
	return slices.Contains(slices.Collect(maps.Values(gone)), true)
}

// removalDecided is the time after which a removal with an unknown outcome has either taken effect or never will. It
// reaches Raft within a few seconds, and later entries then commit or overwrite it.
const removalDecided = time.Minute

// startTimeout is how long a node may take to serve or to exit. It first reads all of its data, possibly on a busy
// machine.
const startTimeout = 15 * time.Second

// outcome converts the result of starting a damaged node into its record for the checks.
func outcome(what string, err error) check.Damage {
	var startErr *lab.StartError
	switch {
	case err == nil:
		return check.Damage{What: what, Started: true}
	case errors.As(err, &startErr):
		return check.Damage{What: what, Output: startErr.Output}
	}
	return check.Damage{What: what}
}

// repair replaces a damaged node that cannot start with an empty one, as an operator would. A node that does start is
// kept, and checked once more at the end. If the removal does not succeed within removeTimeout, the node is left as it
// is. The patience limits the wait for it to rejoin.
func (n *Nemesis) repair(name string, removeTimeout, patience time.Duration) error {
	if !n.damaged[name] && !n.survivedDamage[name] {
		return nil
	}
	n.unrepaired = name
	if n.busy(name) {
		n.noteResult(name, "repair", errBusy)
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), startTimeout)
	defer cancel()
	if err := n.Lab.StartAndWait(ctx, name); err == nil {
		delete(n.damaged, name)
		n.unrepaired, n.survivedDamage[name] = "", true
		return nil
	}
	ctx, cancel = context.WithTimeout(context.Background(), removeTimeout)
	defer cancel()
	err := n.Lab.RemoveMember(ctx, name, schedule.Replace)
	for err != nil && pause(ctx, time.Second) { // there may be no leader right after a fault
		err = n.Lab.RemoveMember(ctx, name, schedule.Replace)
	}
	if err != nil {
		n.noteResult(name, "replace", err)
		return nil
	}
	n.unrepaired = ""
	delete(n.damaged, name)
	delete(n.survivedDamage, name)
	n.away[name] = true
	n.readmit(name, patience)
	return nil
}

// pause sleeps for d and reports whether ctx is still live.
func pause(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}

// noteResult records the outcome of an action on a node in the history.
func (n *Nemesis) noteResult(name, what string, err error) {
	text := what + ": done"
	if err != nil {
		text = fmt.Sprintf("%s: %v", what, err)
	}
	n.Log.Note("churn", name, text, nil)
}
