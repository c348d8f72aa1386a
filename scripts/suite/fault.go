package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"floe/scripts/suite/lab"
)

const faultUsage = `usage: scripts/fault kill NODE...               kill nodes with SIGKILL
       scripts/fault start NODE...              start them again
       scripts/fault pause NODE...              suspend nodes with SIGSTOP
       scripts/fault resume NODE...             resume them
       scripts/fault partition NODE...          drop packets between these nodes and the others
       scripts/fault partition FROM [TO...] --oneway
       scripts/fault oneway FROM [TO...]        drop packets from FROM to TO, or to all other nodes
       scripts/fault bridge NODE                two halves that reach NODE and not each other
       scripts/fault delay FROM TO TIME         delay packets by TIME, such as 100ms, with 50 % jitter
       scripts/fault loss FROM TO PERCENT       drop packets; also duplicate and reorder some
       scripts/fault corrupt FROM TO PERCENT    give peer packets a wrong byte and a valid checksum
       scripts/fault power NODE...              cut the power, losing unsynced writes
       scripts/fault diskfull NODE...           fill the disk
       scripts/fault diskhang NODE...           block all writes to the disk
       scripts/fault diskerror NODE... once     the next sync of the disk fails; always: every write and sync
       scripts/fault diskslow NODE... TIME      delay each sync by TIME, such as 300ms
       scripts/fault damage NODE FILE           flip a bit of FILE (log, snapshot, meta, identity, spool) and restart
       scripts/fault move NODE...               restart at another peer address
       scripts/fault clock NODE... OFFSET       the wall clock jumps: +1h, -90s
       scripts/fault drift NODE... PERCENT      the wall clock runs fast, or slow: +10, -50
       scripts/fault leave|remove|replace NODE  a member leaves, is removed, or is removed and wiped
       scripts/fault return NODE...             make them members again
       scripts/fault heal                       undo all network, disk and clock faults, and restart nodes
       scripts/fault show                       show each node's state and which nodes it can reach
FROM and TO are nodes or all. Start the cluster with scripts/cluster up first.`

// probeTimeout is how long a connection attempt may take before the path counts as cut.
const probeTimeout = time.Second

// fault is one command of scripts/fault.
type fault struct {
	// minNodes and maxNodes limit the number of node arguments. A maxNodes of 0 means no limit.
	minNodes, maxNodes int
	// value is set if the command takes a final argument that is not a node name.
	value bool
	// act injects the fault. The caller has validated the node names.
	act func(l *lab.Lab, names []string, value string) error
}

var faults = map[string]fault{
	"kill":     {minNodes: 1, act: eachNode("killed", (*lab.Node).Kill)},
	"start":    {minNodes: 1, act: eachNode("started", (*lab.Node).Start)},
	"pause":    {minNodes: 1, act: eachNode("paused", (*lab.Node).Pause)},
	"resume":   {minNodes: 1, act: eachNode("resumed", (*lab.Node).Resume)},
	"power":    {minNodes: 1, act: eachNode("without power, until start or heal", (*lab.Node).PowerCut)},
	"diskfull": {minNodes: 1, act: eachNode("disk full", func(n *lab.Node) error { return n.Fill(0) })},
	"diskhang": {minNodes: 1, act: eachNode("disk hangs", (*lab.Node).Freeze)},
	"leave":    {minNodes: 1, maxNodes: 1, act: eachNode("left", withTimeout((*lab.Node).Leave))},
	"remove":   {minNodes: 1, maxNodes: 1, act: eachNode("removed", withTimeout((*lab.Node).ForceRemove))},
	"replace":  {minNodes: 1, maxNodes: 1, act: eachNode("removed and wiped", withTimeout((*lab.Node).Replace))},
	"return":   {minNodes: 1, act: eachNode("is a member again", withTimeout((*lab.Node).Readmit))},
	"clock":    {minNodes: 1, value: true, act: moveClocks},
	"drift":    {minNodes: 1, value: true, act: driftClocks},

	"diskerror": {minNodes: 1, value: true, act: diskError},
	"diskslow":  {minNodes: 1, value: true, act: diskSlow},
	"damage":    {minNodes: 1, maxNodes: 1, value: true, act: damage},
	"move":      {minNodes: 1, act: move},

	"partition": {minNodes: 1, act: func(l *lab.Lab, names []string, _ string) error {
		return printIfOK(l.Partition(manualName("partition", names), names, false),
			"%s: cut off from %s", strings.Join(names, ", "), strings.Join(l.Others(names), ", "))
	}},
	"oneway": {minNodes: 1, act: oneway},
	"bridge": {minNodes: 1, maxNodes: 1, act: func(l *lab.Lab, names []string, _ string) error {
		return printIfOK(l.Bridge(manualName("bridge", names), names[0]),
			"%s: the only node that both halves can reach", names[0])
	}},
	"delay":   {minNodes: 2, maxNodes: 2, value: true, act: spoil("delay")},
	"loss":    {minNodes: 2, maxNodes: 2, value: true, act: spoil("loss")},
	"corrupt": {minNodes: 2, maxNodes: 2, value: true, act: spoil("corrupt")},
	"heal":    {act: func(l *lab.Lab, _ []string, _ string) error { return heal(l) }},
	"show":    {act: func(l *lab.Lab, _ []string, _ string) error { return show(l) }},
}

// manualName returns the name under which the lab records a manually injected network fault.
func manualName(verb string, names []string) string {
	return "by hand: " + verb + " " + strings.Join(names, " ")
}

// all is the argument that selects every node or workload.
const all = "all"

// faultCommand implements scripts/fault.
func faultCommand(args []string) error {
	if len(args) == 0 {
		return usage(faultUsage, "missing fault name")
	}
	verb, names := args[0], args[1:]
	if i := slices.Index(names, "--oneway"); verb == "partition" && i >= 0 {
		verb, names = "oneway", slices.Delete(slices.Clone(names), i, i+1)
	}
	f, known := faults[verb]
	if !known {
		return usage(faultUsage, "unknown fault %q", verb)
	}
	value := ""
	if f.value && len(names) > 0 {
		value, names = names[len(names)-1], names[:len(names)-1]
	}
	unexpectedNodes := f.minNodes == 0 && len(names) > 0
	if unexpectedNodes || len(names) < f.minNodes || f.maxNodes > 0 && len(names) > f.maxNodes {
		return usage(faultUsage, "%s: wrong number of nodes (%d)", verb, len(names))
	}
	l, err := selectedLab()
	if err != nil {
		return err
	}
	for _, name := range names {
		if _, err := l.Node(name); err != nil && !(name == all && f.value && f.minNodes == 2) {
			return usage(faultUsage, "%v", err)
		}
	}
	return f.act(l, names, value)
}

// eachNode returns an action that calls f on each named node and prints word after each success.
func eachNode(word string, f func(*lab.Node) error) func(*lab.Lab, []string, string) error {
	return func(l *lab.Lab, names []string, _ string) error {
		for _, name := range names {
			n, err := l.Node(name)
			if err != nil {
				return err
			}
			if err := printIfOK(f(n), "%s: %s", name, word); err != nil {
				return err
			}
		}
		return nil
	}
}

// memberTimeout limits a manual membership change.
const memberTimeout = 20 * time.Second

func withTimeout(f func(*lab.Node, context.Context) error) func(*lab.Node) error {
	return func(n *lab.Node) error {
		ctx, cancel := context.WithTimeout(context.Background(), memberTimeout)
		defer cancel()
		return f(n, ctx)
	}
}

func printIfOK(err error, format string, args ...any) error {
	if err == nil {
		fmt.Printf(format+"\n", args...)
	}
	return err
}

func oneway(l *lab.Lab, names []string, _ string) error {
	from, to := names[:1], names[1:]
	if len(to) == 0 {
		to = l.Others(from)
	}
	return printIfOK(l.Oneway(manualName("oneway", names), from, to),
		"%s: packets to %s are dropped", from[0], strings.Join(to, ", "))
}

func moveClocks(l *lab.Lab, names []string, value string) error {
	offset, err := time.ParseDuration(value)
	if err != nil || offset%time.Second != 0 {
		return usage(faultUsage, "clock %q: want whole seconds, such as +1h or -90s", value)
	}
	return eachNode("clock moved by "+offset.String(), func(n *lab.Node) error { return n.SetClock(offset) })(l, names, "")
}

// slowest and fastest limit a manual clock drift, in percent. The clock must keep moving forward.
const slowest, fastest = -99, 1000

func driftClocks(l *lab.Lab, names []string, value string) error {
	percent, err := strconv.Atoi(strings.TrimSuffix(value, "%"))
	if err != nil || percent < slowest || percent > fastest {
		return usage(faultUsage, "drift %q: want %d to %+d percent", value, slowest, fastest)
	}
	return eachNode(fmt.Sprintf("clock runs %+d %%", percent),
		func(n *lab.Node) error { return n.SetDrift(percent) })(l, names, "")
}

func diskError(l *lab.Lab, names []string, value string) error {
	diskFault := lab.DiskFault(value)
	if diskFault != lab.FailsOnce && diskFault != lab.Fails {
		return usage(faultUsage, "diskerror %q: want %s or %s", value, lab.FailsOnce, lab.Fails)
	}
	return eachNode("its disk fails, "+value, func(n *lab.Node) error { return n.InjectDiskFault(diskFault) })(l, names, "")
}

func diskSlow(l *lab.Lab, names []string, value string) error {
	delay, err := time.ParseDuration(value)
	if err != nil || delay < time.Millisecond {
		return usage(faultUsage, "diskslow %q: want a duration such as 300ms", value)
	}
	return eachNode("its disk is slow", func(n *lab.Node) error { return n.InjectDiskFault(lab.Slow(delay)) })(l, names, "")
}

// halfway is the position at which scripts/fault corrupts a file, in thousandths of its size.
const halfway = 500

// damage corrupts a file of a node, restarts the node and prints whether it came up.
func damage(l *lab.Lab, names []string, file string) error {
	n, err := l.Node(names[0])
	if err != nil {
		return err
	}
	if err := n.Kill(); err != nil {
		return err
	}
	path, at, err := n.Damage(file, halfway)
	if err := printIfOK(err, "%s: flipped a bit in byte %d of %s", n.Name, at, path); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), memberTimeout)
	defer cancel()
	err = n.StartAndWait(ctx)
	var startErr *lab.StartError
	if errors.As(err, &startErr) {
		fmt.Printf("the node cannot start: %s\nreplace it: scripts/fault heal\n", startErr.Output)
		return nil
	}
	return printIfOK(err, "the node started despite the corruption")
}

func move(l *lab.Lab, names []string, _ string) error {
	if err := l.Move(names...); err != nil {
		return err
	}
	return eachNode("started at another peer address", (*lab.Node).Start)(l, names, "")
}

// spoil returns the action for delay, loss or corrupt.
func spoil(verb string) func(*lab.Lab, []string, string) error {
	return func(l *lab.Lab, names []string, value string) error {
		q, err := quality(verb, value)
		if err != nil {
			return err
		}
		from, to := names[:1], names[1:]
		if from[0] == all {
			from = l.Names()
		}
		if to[0] == all {
			to = l.Names()
		}
		return printIfOK(l.Spoil(manualName(verb, names), from, to, q), "%s to %s: %s %s", names[0], names[1], verb, value)
	}
}

// quality parses the last argument of delay, loss or corrupt.
func quality(verb, value string) (lab.Quality, error) {
	if verb == "delay" {
		d, err := time.ParseDuration(value)
		if err != nil || d <= 0 {
			return lab.Quality{}, usage(faultUsage, "delay %q: want a duration such as 100ms", value)
		}
		return lab.Quality{Delay: d, Jitter: d / 2}, nil
	}
	percent, err := strconv.Atoi(strings.TrimSuffix(value, "%"))
	if err != nil || percent < 1 || percent > 100 {
		return lab.Quality{}, usage(faultUsage, "%s %q: want 1 to 100 percent", verb, value)
	}
	if verb == "corrupt" {
		return lab.Quality{Corrupt: percent}, nil
	}
	return lab.Quality{Loss: percent, Duplicate: percent / 2, Reorder: percent / 2}, nil
}

func heal(l *lab.Lab) error {
	errs := []error{l.Heal("")}
	for _, n := range l.Nodes {
		errs = append(errs, n.Thaw(), freeDisk(n), n.Resume(), clearDiskFault(n), n.Start())
		if n.Offset != 0 {
			errs = append(errs, n.SetClock(0))
		}
		if n.Drift.Percent != 0 {
			errs = append(errs, n.SetDrift(0))
		}
	}
	for _, n := range l.Nodes {
		errs = append(errs, repair(n))
	}
	return printIfOK(errors.Join(errs...), "all faults are healed")
}

// clearDiskFault stops the injection of disk faults. It kills a node whose disk may have failed, so that heal restarts
// it.
func clearDiskFault(n *lab.Node) error {
	failed := n.Failed
	if err := n.ClearDiskFault(); err != nil || !failed {
		return err
	}
	return n.Kill()
}

// repair replaces a node with an empty one if a corrupt file keeps it from starting.
func repair(n *lab.Node) error {
	if !n.Damaged {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), memberTimeout)
	defer cancel()
	if n.StartAndWait(ctx) == nil {
		return nil
	}
	if err := printIfOK(n.Replace(ctx), "%s: removed and wiped, because it cannot start", n.Name); err != nil {
		return err
	}
	return n.Readmit(ctx)
}

// freeDisk frees a filled disk and kills the node, because after a write error a node stays inactive until it is
// restarted.
func freeDisk(n *lab.Node) error {
	if !n.Filled() {
		return nil
	}
	return errors.Join(n.Unfill(), n.Kill())
}

func show(l *lab.Lab) error {
	reach, err := l.Probe(probeTimeout)
	if err != nil {
		return err
	}
	for _, from := range l.Nodes {
		state := "runs"
		if !from.Running() {
			state = "is down"
		} else if from.Paused() {
			state = "is paused"
		}
		if from.Filled() {
			state += ", disk full"
		}
		switch {
		case from.Failed:
			state += ", disk failed or fails"
		case from.Traced():
			state += ", disk slow"
		}
		if from.Offset != 0 {
			state += fmt.Sprintf(", clock moved by %s", from.Offset)
		}
		if from.Drift.Percent != 0 {
			state += fmt.Sprintf(", clock runs %+d %%", from.Drift.Percent)
		}
		fmt.Printf("%s %s, connects to:", from.Name, state)
		for _, to := range l.Nodes {
			if reach[from.Name+">"+to.Name] {
				fmt.Print(" " + to.Name)
			}
		}
		fmt.Println()
	}
	return nil
}
