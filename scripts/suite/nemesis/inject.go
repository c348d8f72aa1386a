package nemesis

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"floe/scripts/suite/check"
	"floe/scripts/suite/lab"
	"floe/scripts/suite/schedule"
)

func stepName(s schedule.Step) string { return fmt.Sprintf("step-%d", s.Number) }

// do injects a fault.
func (n *Nemesis) do(s schedule.Step, victims []string) error {
	name := stepName(s)
	switch s.Kind {
	case schedule.Kill:
		return each(victims, func(v string) error { return n.takeDown(v, n.Lab.Kill) })
	case schedule.Power:
		return each(victims, func(v string) error { return n.takeDown(v, n.Lab.PowerCut) })
	case schedule.Pause:
		return each(victims, n.pause)
	case schedule.Partition:
		return n.Lab.Partition(name, victims, s.Apart)
	case schedule.Oneway:
		if s.Incoming {
			return n.Lab.Oneway(name, n.others(victims), victims)
		}
		return n.Lab.Oneway(name, victims, n.others(victims))
	case schedule.Bridge:
		return n.Lab.Bridge(name, victims[0])
	case schedule.Delay, schedule.Loss, schedule.Corrupt:
		return n.Lab.Spoil(name, n.Lab.Names(), victims, quality(s))
	case schedule.DiskFull:
		return each(victims, func(v string) error { return n.fill(v, int64(s.Room)<<20) })
	case schedule.DiskHang:
		return each(victims, n.freeze)
	case schedule.Clock:
		return each(victims, func(v string) error { return n.Lab.SetClock(v, s.Offset) })
	case schedule.Drift:
		return each(victims, func(v string) error { return n.Lab.SetDrift(v, s.Percent) })
	case schedule.Churn:
		n.removeMember(victims[0], s.Exit)
		return nil
	case schedule.DiskError, schedule.DiskSlow:
		return each(victims, func(v string) error { return n.injectDiskFault(v, s) })
	case schedule.Damage:
		return n.damage(victims[0], s)
	case schedule.Move:
		for _, v := range victims {
			n.down[v]++
		}
		return n.Lab.Move(victims...)
	case schedule.Depose:
		return n.depose(name, victims)
	case schedule.Bandwidth:
		return n.throttle(s, victims)
	case schedule.Silent:
		return n.startSilent(name, victims[0])
	}
	return fmt.Errorf("unknown fault %q", s.Kind)
}

// undo ends a fault.
func (n *Nemesis) undo(s schedule.Step, victims []string) error {
	switch s.Kind {
	case schedule.Kill, schedule.Power, schedule.Move:
		return each(victims, n.start)
	case schedule.Pause:
		return each(victims, n.resume)
	case schedule.DiskFull:
		return each(victims, n.freeDisk)
	case schedule.DiskHang:
		return each(victims, n.thaw)
	case schedule.Clock:
		return each(victims, func(v string) error { return n.Lab.SetClock(v, 0) })
	case schedule.Drift:
		return each(victims, func(v string) error { return n.Lab.SetDrift(v, 0) })
	case schedule.Churn:
		n.readmit(victims[0], n.patience())
		return nil
	case schedule.DiskError, schedule.DiskSlow:
		return each(victims, n.clearDiskFault)
	case schedule.Damage:
		return n.repair(victims[0], leaveTimeout, n.patience())
	case schedule.Silent:
		return n.stopSilent(stepName(s), victims[0])
	}
	return n.Lab.Heal(stepName(s))
}

// quality returns the line quality for a delay, loss or corrupt step.
func quality(s schedule.Step) lab.Quality {
	switch s.Kind {
	case schedule.Delay:
		return lab.Quality{Delay: s.Delay, Jitter: s.Delay / 2}
	case schedule.Loss:
		return lab.Quality{Loss: s.Percent, Duplicate: s.Percent / 2, Reorder: s.Percent}
	}
	return lab.Quality{Corrupt: s.Percent}
}

func (n *Nemesis) others(names []string) []string {
	return slices.DeleteFunc(slices.Clone(n.Lab.Names()), func(x string) bool { return slices.Contains(names, x) })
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
func (n *Nemesis) injectDiskFault(name string, s schedule.Step) error {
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
// reject the removal, which is recorded in the history and is not an error.
func (n *Nemesis) removeMember(name string, exit schedule.Exit) {
	n.readmitAll()
	if n.busy(name) || len(n.damaged) > 0 || anyGone(n.gone) {
		n.noteResult(name, string(exit), errBusy)
		return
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
func (n *Nemesis) damage(name string, s schedule.Step) error {
	if err := n.repair(n.unrepaired, leaveTimeout, n.patience()); err != nil {
		return err
	}
	if n.busy(name) || n.diskBusy(name) || len(n.damaged) > 0 || anyGone(n.gone) || time.Since(n.unsureAt) < removalDecided {
		n.noteResult(name, "damage", errBusy)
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
		return check.Damage{What: what, Serves: true}
	case errors.As(err, &startErr):
		return check.Damage{What: what, Words: startErr.Output}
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
