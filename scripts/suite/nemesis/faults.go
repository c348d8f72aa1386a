package nemesis

import (
	"errors"
	"time"

	"floe/scripts/suite/check"
	"floe/scripts/suite/lab"
	"floe/scripts/suite/schedule"
	"floe/scripts/suite/symptom"
)

type (
	step = schedule.Step
	dice = schedule.Dice
)

const ms, sec, day = time.Millisecond, time.Second, 24 * time.Hour

// table defines every fault. The verbs of scripts/fault and of scenarios, the calls of a hook, both help texts, the
// table in docs/operate/failure-testing.md and what the checks excuse follow from it. A seed picks faults by position, so add a
// new one at the end.
var table = append([]Fault{
	{
		Kind:    schedule.Kill,
		Effect:  check.Killed,
		symptom: symptom.Silent,
		Verbs: []Verb{
			{Name: "kill", Nodes: many, Undo: Start, Help: "kill with SIGKILL"},
			{Name: "stop", Nodes: many, Undo: Start, Help: "stop with SIGTERM, and wait for the exit",
				Effect: check.Killed | check.Clean},
			{Name: "drain", Nodes: one, Undo: Start, Help: "run floe drain, and then stop with SIGTERM",
				Effect: check.Killed | check.Clean},
		},
		draw: func(d dice) step { return step{Victims: d.Victims(60, 25), Length: d.Between(200*ms, 5*sec)} },
		plot: plotRestarts,
		inject: func(n *Nemesis, s step, victims []string) error {
			var err error
			switch s.Verb {
			case "stop":
				err = n.terminate(s, victims)
			case "drain":
				err = errors.Join(n.drain(victims[0]), n.terminate(s, victims))
			}
			return errors.Join(err, each(victims, func(node string) error { return n.takeDown(node, n.Lab.Kill) }))
		},
		undo: onNodes((*Nemesis).start),
	},
	{
		Kind:    schedule.Pause,
		Effect:  check.Paused,
		symptom: symptom.Silent,
		Verbs:   []Verb{{Name: "pause", Nodes: many, Undo: Resume, Help: "suspend with SIGSTOP"}},
		draw:    func(d dice) step { return step{Victims: d.Victims(75, 20), Length: d.Between(sec, 6*sec)} },
		inject:  onNodes((*Nemesis).pause),
		undo:    onNodes((*Nemesis).resume),
	},
	{
		Kind: schedule.Partition, Needs: Root,
		Effect:  check.KeepsServing,
		symptom: symptom.Cut,
		Verbs: []Verb{{Name: "partition", Nodes: many,
			Help:     "cut these nodes off from the others; if all are named, from each other",
			complete: func(s *step, nodes int) { s.Apart = len(s.Victims) == nodes }}},
		draw: func(d dice) step {
			victims := d.Victims(80, 0)
			return step{Victims: victims, Length: d.Between(2*sec, 8*sec), Apart: len(victims) == d.Nodes}
		},
		inject: func(n *Nemesis, s step, victims []string) error {
			return n.Lab.Partition(stepName(s), victims, s.Apart)
		},
		undo: healNetwork,
	},
	{
		Kind: schedule.Oneway, Needs: Root,
		Effect:  check.KeepsServing,
		symptom: symptom.Cut,
		Verbs:   []Verb{{Name: "oneway", Nodes: direction, Help: "drop packets from FROM to TO, or to all other nodes"}},
		draw: func(d dice) step {
			return step{Victims: d.Victims(100, 0), Length: d.Between(2*sec, 8*sec), Incoming: d.Chance(50)}
		},
		inject: func(n *Nemesis, s step, victims []string) error {
			from, to := n.ends(direction, s, victims)
			return n.Lab.Oneway(stepName(s), from, to)
		},
		undo: healNetwork,
	},
	{
		Kind: schedule.Bridge, Needs: Root,
		Effect:  check.KeepsServing | check.CutsOthers,
		symptom: symptom.Cut,
		Verbs:   []Verb{{Name: "bridge", Nodes: one, Help: "split the others into halves that reach only NODE"}},
		draw:    func(d dice) step { return step{Victims: d.One(), Length: d.Between(3*sec, 8*sec)} },
		inject:  func(n *Nemesis, s step, victims []string) error { return n.Lab.Bridge(stepName(s), victims[0]) },
		undo:    healNetwork,
	},
	{
		Kind: schedule.Delay, Needs: Root,
		Effect:  check.KeepsServing,
		symptom: symptom.Delayed,
		Verbs: []Verb{{Name: "delay", Nodes: path, args: []arg{delayArg("")},
			Help: "delay packets by TIME, such as 100ms, with 50 % jitter"}},
		draw: func(d dice) step {
			return step{Victims: d.Victims(60, 0), Length: d.Between(3*sec, 8*sec), Delay: d.Between(100*ms, 600*ms)}
		},
		inject: spoil(func(s step) lab.Quality { return lab.Quality{Delay: s.Delay, Jitter: s.Delay / 2} }),
		undo:   healNetwork,
	},
	{
		Kind: schedule.Loss, Needs: Root,
		Effect:  check.KeepsServing,
		symptom: symptom.Lossy,
		Verbs: []Verb{{Name: "loss", Nodes: path, args: []arg{percentArg(1, 100)},
			Help: "drop packets; also duplicate and reorder some"}},
		draw: func(d dice) step {
			return step{Victims: d.Victims(50, 0), Length: d.Between(3*sec, 8*sec), Percent: 5 + d.IntN(36)}
		},
		inject: spoil(func(s step) lab.Quality {
			return lab.Quality{Loss: s.Percent, Duplicate: s.Percent / 2, Reorder: s.Percent}
		}),
		undo: healNetwork,
	},
	{
		Kind: schedule.Corrupt, Needs: Root,
		Effect: check.KeepsServing,
		Verbs: []Verb{{Name: "corrupt", Nodes: path, args: []arg{percentArg(1, 100)},
			Help: "give peer packets a wrong byte and a valid checksum"}},
		draw: func(d dice) step {
			return step{Victims: d.Victims(50, 0), Length: d.Between(3*sec, 8*sec), Percent: 1 + d.IntN(10)}
		},
		inject: spoil(func(s step) lab.Quality { return lab.Quality{Corrupt: s.Percent} }),
		undo:   healNetwork,
	},
	{
		Kind: schedule.Power, Needs: Root | Disks,
		Effect:  check.Killed | check.ExitsByItself,
		symptom: symptom.Silent,
		Verbs:   []Verb{{Name: "power", Nodes: many, Undo: Start, Help: "cut the power, which loses unsynced writes"}},
		draw:    func(d dice) step { return step{Victims: d.Victims(50, 20), Length: d.Between(200*ms, 5*sec)} },
		inject:  onNodes(func(n *Nemesis, node string) error { return n.takeDown(node, n.Lab.PowerCut) }),
		undo:    onNodes((*Nemesis).start),
	},
	{
		Kind: schedule.DiskFull, Needs: Root | Disks,
		Effect:  check.Restarts | check.ExitsByItself | check.LosesSpool,
		symptom: symptom.FullDisk,
		Verbs: []Verb{{Name: "diskfull", Nodes: many, Help: "fill the disk, leaving MIB free",
			args: []arg{numberArg("MIB", "0", 0, 1024, func(s *step) *int { return &s.Room })}}},
		draw: func(d dice) step {
			s := step{Victims: d.Victims(80, 10), Length: d.Between(2*sec, 6*sec)}
			if d.Chance(50) {
				s.Room = 6 // less than a node's disk reserve, but enough for a few changes
			}
			return s
		},
		inject: perNode(func(n *Nemesis, s step, node string) error { return n.fill(node, int64(s.Room)<<20) }),
		undo:   onNodes((*Nemesis).freeDisk),
	},
	{
		Kind: schedule.DiskHang, Needs: Root | Disks,
		Effect:  check.ExitsByItself | check.DelaysSync,
		symptom: symptom.HungDisk,
		Verbs:   []Verb{{Name: "diskhang", Nodes: many, Help: "block all writes to the disk"}},
		draw:    func(d dice) step { return step{Victims: d.Victims(100, 0), Length: d.Between(sec, 9*sec)} },
		inject:  onNodes((*Nemesis).freeze),
		undo:    onNodes((*Nemesis).thaw),
	},
	{
		Kind: schedule.Clock, Needs: Root | Clocks,
		Effect:  check.KeepsServing,
		symptom: symptom.WrongClock,
		Verbs: []Verb{{Name: "clock", Nodes: many, args: []arg{offsetArg},
			Help: "make the wall clock jump, such as by +1h or -90s"}},
		draw: func(d dice) step {
			s := step{Victims: d.Victims(50, 25), Length: d.Between(2*sec, 6*sec)}
			unit := schedule.Pick(d, sec, time.Minute, time.Hour, day, 365*day)
			s.Offset = time.Duration((1+d.IntN(20))*d.Sign()) * unit
			return s
		},
		inject: perNode(func(n *Nemesis, s step, node string) error { return n.Lab.SetClock(node, s.Offset) }),
		undo:   onNodes(func(n *Nemesis, node string) error { return n.Lab.SetClock(node, 0) }),
	},
	{
		Kind: schedule.Churn, ChangesMembers: true,
		Effect:  check.Wiped | check.ExitsByItself,
		symptom: symptom.Unlisted,
		Verbs: []Verb{
			exitVerb(schedule.Leave, "leave the cluster with floe leave"),
			exitVerb(schedule.Remove, "remove the running node with floe remove"),
			exitVerb(schedule.Replace, "kill and remove the node, and delete its data"),
			exitVerb(schedule.Wipe, "kill the node and delete its data; it returns with --rejoin"),
			exitVerb(schedule.Renew, "leave the cluster; the node returns empty, at another address"),
		},
		draw: func(d dice) step {
			s := step{Victims: d.One(), Length: d.Between(2*sec, 5*sec)}
			s.Exit = schedule.Pick(d, schedule.Leave, schedule.Remove, schedule.Replace)
			s.Verb = string(s.Exit)
			return s
		},
		plot:   plotRenewal,
		inject: perNode((*Nemesis).removeMember),
		undo:   onNodes((*Nemesis).readmit),
	},
	{
		Kind: schedule.DiskError, Needs: Root | Strace,
		Effect:  check.Restarts | check.ExitsByItself | check.LosesSpool,
		symptom: symptom.FaultyCalls,
		Verbs: []Verb{{Name: "diskerror", Nodes: many, Help: "fail the next sync, or every write and sync",
			args: []arg{switchArg("once", "always", false, func(s *step) *bool { return &s.Lasting })}}},
		draw: func(d dice) step {
			return step{Victims: d.Victims(80, 10), Length: d.Between(2*sec, 6*sec), Lasting: d.Chance(50)}
		},
		inject: perNode((*Nemesis).injectDiskFault),
		undo:   onNodes((*Nemesis).clearDiskFault),
	},
	{
		Kind: schedule.DiskSlow, Needs: Root | Strace,
		Effect:  check.DelaysSync,
		symptom: symptom.FaultyCalls,
		Verbs: []Verb{{Name: "diskslow", Nodes: many, args: []arg{delayArg("")},
			Help: "delay each sync by TIME, such as 300ms"}},
		draw: func(d dice) step {
			return step{Victims: d.Victims(70, 15), Length: d.Between(3*sec, 8*sec), Delay: d.Between(100*ms, 800*ms)}
		},
		inject: perNode((*Nemesis).injectDiskFault),
		undo:   onNodes((*Nemesis).clearDiskFault),
	},
	{
		Kind: schedule.Damage, ChangesMembers: true,
		Effect: check.Wiped,
		Verbs: []Verb{{Name: "damage", Nodes: one,
			Help: "flip a bit in that file, or else in the log, and restart; heal replaces a node that cannot start",
			args: []arg{choiceArg(func(s *step) *string { return &s.File },
				"log", "snapshot", "meta", "identity", "spool"), placeArg}}},
		draw: func(d dice) step {
			return step{Victims: d.One(), Length: d.Between(2*sec, 4*sec),
				File: schedule.Pick(d, "log", "log", "spool", "snapshot", "meta", "identity"), Place: d.IntN(1000)}
		},
		inject: perNode((*Nemesis).damage),
		undo:   onNodes((*Nemesis).repair),
	},
	{
		Kind:    schedule.Move,
		Effect:  check.Killed | check.ExitsByItself,
		symptom: symptom.Silent,
		Verbs: []Verb{{Name: "move", Nodes: many, Undo: Start, Timed: true,
			Help: "kill, and restart at another peer address"}},
		draw: func(d dice) step { return step{Victims: d.Victims(70, 15), Length: d.Between(200*ms, 3*sec)} },
		plot: plotMove,
		inject: func(n *Nemesis, _ step, victims []string) error {
			for _, v := range victims {
				n.down[v]++
			}
			return n.Lab.Move(victims...)
		},
		undo: onNodes((*Nemesis).start),
	},
	{
		Kind: schedule.Drift, Needs: Root | Clocks,
		Effect:  check.KeepsServing,
		symptom: symptom.WrongClock,
		Verbs: []Verb{{Name: "drift", Nodes: many, args: []arg{percentArg(-99, 1000)},
			Help: "make the wall clock run fast or slow, such as by +10 or -50"}},
		draw: func(d dice) step {
			s := step{Victims: d.Victims(50, 25), Length: d.Between(3*sec, 8*sec)}
			s.Percent = (5 + d.IntN(46)) * d.Sign()
			return s
		},
		inject: perNode(func(n *Nemesis, s step, node string) error { return n.Lab.SetDrift(node, s.Percent) }),
		undo:   onNodes(func(n *Nemesis, node string) error { return n.Lab.SetDrift(node, 0) }),
	},
	{
		Kind: schedule.Depose, Needs: Root, Mode: Alone,
		Effect:  check.Unresponsive | check.DelaysSync,
		symptom: symptom.Cut,
		Verbs: []Verb{{Name: "depose", Timed: true, Length: 4 * sec,
			Help:     "pause and isolate the leader, and resume it with reads waiting",
			complete: func(s *step, _ int) { s.Victims = []int{schedule.Leader} }}},
		draw:   func(d dice) step { return step{Victims: []int{schedule.Leader}, Length: d.Between(3*sec, 4*sec)} },
		inject: (*Nemesis).depose,
		undo:   healNetwork,
	},
	{
		Kind: schedule.Bandwidth, Needs: Root, Mode: Alone,
		Effect:  check.KeepsServing,
		symptom: symptom.Delayed,
		Verbs: []Verb{{Name: "bandwidth", Nodes: one, Timed: true, Length: 20 * sec,
			Help: "limit and delay the links to NODE while the bulk workload makes a large change",
			args: []arg{numberArg("MBIT", "", 1, 1000, func(s *step) *int { return &s.Mbit }), delayArg("100ms")}}},
		draw: func(d dice) step {
			s := step{Victims: []int{schedule.Follower}, Delay: 100 * ms, Mbit: 2 + d.IntN(3)}
			// A large change is 18 Mbit, and may take twice its transfer time.
			s.Length = time.Duration(8+36/s.Mbit) * sec
			return s
		},
		inject: (*Nemesis).throttle,
		undo:   healNetwork,
	},
	{
		Kind: schedule.Silent, Needs: Root, Mode: Alone,
		Effect:  check.Restarts | check.Unresponsive,
		symptom: symptom.Cut,
		Verbs: []Verb{{Name: "silent", Nodes: one, Timed: true, Length: 3 * sec,
			Help: "restart while no peer responds; the node must then stop promptly"}},
		draw:   func(d dice) step { return step{Victims: d.One(), Length: d.Between(2*sec, 4*sec)} },
		inject: perNode((*Nemesis).startSilent),
		undo:   perNode((*Nemesis).stopSilent),
	},
	{
		Kind: schedule.Bootstrap, Mode: AtStart,
		Verbs: []Verb{{Name: "bootstrap",
			Help: "restart a voter while the cluster forms, and kill the leader after the first change"}},
	},
	{
		Kind: schedule.Rollback, Mode: Sequence,
		Effect: check.Replaced | check.OldData,
		Verbs: []Verb{{Name: "rollback", Nodes: voter, Timed: true, Length: 8 * sec,
			Help: "start on the data of a replaced incarnation, or on an older copy",
			args: []arg{switchArg("replaced", "copy", true, func(s *step) *bool { return &s.Copy })}}},
		draw: func(d dice) step { return step{Victims: d.Voter(), Length: 8 * sec, Copy: d.Chance(30)} },
		play: func(s *sequence) {
			if s.step.Copy {
				s.restoreCopy()
			} else {
				s.restorePredecessor()
			}
		},
	},
	{
		Kind: schedule.Zombie, Mode: Sequence,
		Effect: check.Replaced,
		Verbs: []Verb{{Name: "zombie", Nodes: one, Timed: true, Length: 10 * sec,
			Help: "pause the node, replace it at another address, and resume it",
			args: []arg{switchArg("with-leader", "leaderless", true, func(s *step) *bool { return &s.Leaderless })}}},
		draw: func(d dice) step { return step{Victims: d.One(), Length: 10 * sec, Leaderless: d.Chance(60)} },
		play: (*sequence).wakeZombie,
	},
	{
		Kind: schedule.Orphans, Mode: Sequence,
		Verbs: []Verb{{Name: "orphans", Nodes: voter, Timed: true, Length: 10 * sec,
			Help: "kill the node as a leader with uncommitted entries; it returns after a compaction"}},
		draw: func(d dice) step { return step{Victims: d.Voter(), Length: 10 * sec} },
		play: (*sequence).orphanEntries,
	},
	{
		Kind: schedule.Mixed, Mode: Sequence,
		Verbs: []Verb{{Name: "mixed", Nodes: one, Timed: true, Length: 10 * sec,
			Help: "run with another --timing; with --other-binary, first upgrade a minority",
			args: []arg{choiceArg(func(s *step) *string { return &s.Timing }, "wan", "fast")}}},
		draw: func(d dice) step {
			return step{Victims: d.One(), Length: 10 * sec, Timing: schedule.Pick(d, "wan", "wan", "fast")}
		},
		play: (*sequence).mix,
	},
	{
		Kind:    schedule.Empty,
		Effect:  check.Killed,
		symptom: symptom.Empty,
		Verbs: []Verb{{Name: "empty", Nodes: one,
			Help: "restart on an empty directory and wait to join; heal brings the data back"}},
		draw:   func(d dice) step { return step{Victims: d.One(), Length: d.Between(2*sec, 6*sec)} },
		plot:   plotVacancy,
		inject: onNodes(func(n *Nemesis, node string) error { return n.countEmpty(node, 1) }),
		undo:   onNodes(func(n *Nemesis, node string) error { return n.countEmpty(node, -1) }),
	},
	{
		Kind: schedule.ReadError, Needs: Root | Strace, Brief: true,
		Effect:  check.DelaysSync,
		symptom: symptom.FaultyCalls,
		Verbs:   []Verb{{Name: "readerror", Nodes: many, Help: "fail every read of the spool"}},
		draw:    func(d dice) step { return step{Victims: d.Victims(50, 20), Length: d.Between(sec, 3*sec)} },
		inject: onNodes(func(n *Nemesis, node string) error {
			if n.Clients != nil {
				defer n.Clients.DrawBacklog(node)
			}
			return n.Lab.InjectDiskFault(node, lab.FailsReads)
		}),
		undo: onNodes((*Nemesis).clearDiskFault),
	},
	{
		Kind: schedule.Turnover, Needs: Spare, Mode: Sequence,
		Verbs: []Verb{{Name: "turnover", Nodes: voter, Timed: true, Length: 10 * sec,
			Help: "keep the node down while one member joins and one leaves; it is then needed for a majority"}},
		draw: func(d dice) step { return step{Victims: d.Voter(), Length: 10 * sec} },
		play: (*sequence).turnOver,
	},
	{
		Kind: schedule.Rejoin, Mode: Sequence,
		Verbs: []Verb{{Name: "rejoin", Nodes: voter, Timed: true, Length: 10 * sec,
			Help: "kill and remove the node, and start it with --rejoin while the others are down"}},
		draw: func(d dice) step { return step{Victims: d.Voter(), Length: 10 * sec} },
		play: (*sequence).rejoinFirst,
	},
	{
		Kind: schedule.Late, Needs: Root, Mode: Sequence,
		Verbs: []Verb{{Name: "late", Nodes: voter, Timed: true, Length: 12 * sec,
			Help: "hold a change that the node forwards until its retry and 8,500 other changes are done"}},
		draw: func(d dice) step { return step{Victims: []int{schedule.Follower}, Length: 12 * sec} },
		play: (*sequence).deliverLate,
	},
	{
		Kind: schedule.Unmount, Needs: Root, Mode: Sequence,
		Verbs: []Verb{{Name: "unmount", Nodes: voter, Timed: true, Length: 10 * sec,
			Help: "start a majority with NODE on empty directories; their --join lists the survivors, or not",
			args: []arg{switchArg("listed", "unlisted", true, func(s *step) *bool { return &s.Unlisted })}}},
		draw: func(d dice) step { return step{Victims: d.Voter(), Length: 10 * sec, Unlisted: d.Chance(50)} },
		play: (*sequence).unmountMajority,
	},
	{
		Kind: schedule.LateMount, Needs: Root, Mode: Sequence,
		Effect: check.ExitsByItself,
		Verbs: []Verb{{Name: "latemount", Nodes: voter, Timed: true, Length: 12 * sec,
			Help: "kill all nodes, start the voters on empty directories, and mount their volumes over those, NODE's first"}},
		draw: func(d dice) step { return step{Victims: d.Voter(), Length: 12 * sec} },
		play: (*sequence).mountLate,
	},
	{
		Kind: schedule.EmptyBoot, Needs: Root, Mode: Sequence,
		Verbs: []Verb{{Name: "emptyboot", Nodes: voter, Timed: true, Length: 12 * sec,
			Help: "kill all nodes, let NODE bootstrap on an empty directory, and start the others with only NODE in --join"}},
		draw: func(d dice) step { return step{Victims: d.Voter(), Length: 12 * sec} },
		play: (*sequence).bootEmpty,
	},
}, procedures...)

// effect injects or undoes a step.
type effect func(n *Nemesis, s step, victims []string) error

func perNode(f func(n *Nemesis, s step, node string) error) effect {
	return func(n *Nemesis, s step, victims []string) error {
		return each(victims, func(node string) error { return f(n, s, node) })
	}
}

func onNodes(f func(n *Nemesis, node string) error) effect {
	return perNode(func(n *Nemesis, _ step, node string) error { return f(n, node) })
}

func spoil(quality func(step) lab.Quality) effect {
	return func(n *Nemesis, s step, victims []string) error {
		from, to := n.ends(path, s, victims)
		return n.Lab.Spoil(stepName(s), from, to, quality(s))
	}
}

func healNetwork(n *Nemesis, s step, _ []string) error { return n.Lab.Heal(stepName(s)) }

func exitVerb(exit schedule.Exit, help string) Verb {
	v := Verb{Name: string(exit), Nodes: one, Undo: Return, Help: help,
		complete: func(s *step, _ int) { s.Exit = exit }}
	switch exit {
	case schedule.Leave, schedule.Remove, schedule.Renew:
		v.Effect = check.Departed
	case schedule.Wipe: // the node stays a member
		v.symptom = symptom.Silent
	}
	return v
}
