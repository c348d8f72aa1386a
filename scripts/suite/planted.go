package main

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"floe/scripts/suite/check"
	"floe/scripts/suite/schedule"
)

// plantedVariable tells the suite's own child process which bug the run is for.
const plantedVariable = "FLOE_PLANTED"

// bug describes a deliberate defect, the patch planted/NAME.patch, and the run that detects it.
type bug struct {
	name, what string
	// run holds the flags of that run.
	run []string
	// breaks lists the checks of which at least one must be broken. Any other failure does not count as a catch.
	breaks []check.ID
}

// plantedTime is the length of a random run that catches a bug.
const plantedTime = 25 * time.Second

func randomRun(w workloads, kind schedule.Kind, seed uint64) []string {
	return []string{"--workload", w.String(), "--nemesis", string(kind), "--nodes", "3",
		"--time", plantedTime.String(), "--seed", fmt.Sprint(seed)}
}

// readmeRun is the README's scenario, with the default workload.
var readmeRun = []string{"--scenario", "leader-crash"}

var bugs = []bug{
	{"ack-before-commit", "the leader responds before a majority has the change",
		randomRun(workloads{"graph"}, schedule.Kill, 1),
		[]check.ID{check.Durability, check.LogReplay, check.Linearizability, check.WithoutQuorum}},
	{"read-unverified", "a node reads its local replica without confirming with the leader that it is current",
		randomRun(workloads{"graph", "routes", "meids"}, schedule.Partition, 1),
		[]check.ID{check.Linearizability, check.WithoutQuorum}},
	{"half-table", "a partly loaded route table is visible",
		readmeRun,
		[]check.ID{check.AtomicRouteTables, check.RMROneTable, check.StaleReads}},
	{"staged-visible", "each part of a large route table is visible before the commit",
		readmeRun, []check.ID{check.AtomicRouteTables}},
	{"watch-skips", "a watch skips all but the last eight pending changes",
		readmeRun, []check.ID{check.WatchComplete}},
	{"snapshot-no-costs", "snapshots lack the costs of links",
		[]string{"--scenario", "snapshots"}, []check.ID{check.RecordsKept}},
	{"backup-no-meids", "backups lack the MEIDs",
		[]string{"--scenario", "restore"}, []check.ID{check.ProceduresWork, check.RecordsKept}},
	{"cost-ignored", "links ignore costs",
		readmeRun,
		[]check.ID{check.EventsLinkCost}},
	{"links-stale", "events cross removed links, and new links and costs have no effect",
		readmeRun,
		[]check.ID{check.EventsObeyChanges}},
	{"move-forgotten", "a restarted node forgets that an MEID has moved to another owner",
		readmeRun,
		[]check.ID{check.EqualReplicas, check.StaleReads, check.LogReplay, check.RMRNewestTable}},
	{"identity-once", "after a restart, a subscriber with one identity on several topics gets the events of only the first",
		readmeRun, []check.ID{check.EventsAfterFaults, check.EventsDuringFaults}},
	{"survivors-ignored", "empty nodes with --bootstrap-expect form a second cluster beside survivors that have no leader",
		[]string{"--scenario", "empty-majority"}, []check.ID{check.NoSecondCluster}},
	{"address-stale", "a node keeps sending events to the first address of another node",
		[]string{"--scenario", "new-addresses"}, []check.ID{check.NATSNoLoss}},
	{"id-reused", "a new topic gets the id of a destroyed one",
		randomRun(workloads{"graph"}, schedule.Kill, 1),
		[]check.ID{check.StableIdentities}},
	{"checksum-ignored", "corrupt peer traffic is accepted",
		randomRun(workloads{"graph", "routes"}, schedule.Corrupt, 35),
		[]check.ID{check.EqualReplicas, check.LogReplay, check.Durability, check.StaleReads,
			check.Linearizability, check.NoCrash}},
	{"vote-forgotten", "a restarted node forgets its term and its vote",
		randomRun(workloads{"graph"}, schedule.Kill, 1100),
		[]check.ID{check.OneLeaderPerTerm}},
	{"spool-unsynced", "spooled events are not synced to the disk",
		randomRun(workloads{"backlogs"}, schedule.Power, 4),
		[]check.ID{check.BacklogAtRest, check.BacklogInDelivery}},
	{"reservation-unsaved", "spooled events are sent while the manifest still lists them",
		randomRun(workloads{"backlogs"}, schedule.Kill, 17),
		[]check.ID{check.BacklogOnce}},
	{"reply-before-sync", "a durable event is acknowledged before it is synced",
		randomRun(workloads{durable}, schedule.Power, 4),
		[]check.ID{check.DurableNoLoss}},
	{"cursor-before-reply", "a durable cursor moves on disk before the subscriber has replied",
		randomRun(workloads{durable}, schedule.Kill, 11),
		[]check.ID{check.DurableNoLoss}},
	{"done-when-sent", "an event of a durable queue group counts as done once it is sent to a worker",
		randomRun(workloads{durable}, schedule.Kill, 11),
		[]check.ID{check.GroupNoLoss}},
	{"hand-over-skips", "a node that leaves skips the events of a receiver that is behind one with repeats",
		[]string{"--scenario", "durable-power-cut"}, []check.ID{check.GroupNoLoss, check.DurableNoLoss}},
	{"receipt-before-sync", "a NATS publisher gets its receipt before the event is synced",
		[]string{"--scenario", "receipts"}, []check.ID{check.DurableNoLoss}},
	{"answer-before-sync", "a worker's acknowledgement is passed on before its results are synced",
		[]string{"--scenario", "pipeline"}, []check.ID{check.PipelineNoLoss}},
	{"stamp-ignored", "the value that reaches a node last replaces a newer one",
		[]string{"--scenario", "latest-values"}, []check.ID{check.LatestGoesForward}},
	{"newer-unfetched", "after a cut, a node fetches the keys that it lacks, but not the newer values of the others",
		[]string{"--scenario", "latest-values"}, []check.ID{check.LatestEndsOnLast}},
	{"relay-closes-early", "a node that stops closes its relay before the senders have their new tables",
		[]string{"--scenario", "planned-steps"}, []check.ID{check.RMRNoLoss}},
	{"leaver-unread", "the other nodes stop reading a node's events as soon as it is no member",
		[]string{"--scenario", "planned-steps"}, []check.ID{check.NATSNoLoss}},
	{"problem-demoted", "floe status lists problems as warnings, so --check passes",
		[]string{"--scenario", "long-outage"}, []check.ID{check.NoSilentHarm}},
	{"problem-stays", "floe status keeps listing a problem that is over",
		[]string{"--scenario", "leader-crash", "--workload", "events"}, []check.ID{check.NoFalseAlarm}},
}

// listPlanted returns the output of planted --list.
func listPlanted() string {
	var b strings.Builder
	for _, p := range bugs {
		fmt.Fprintf(&b, "%-19s  %s\n", p.name, p.what)
	}
	return b.String()
}

// plantedRun starts the run that must catch a planted bug. The arguments are the bug's name, followed by the run flags
// that scripts/jepsen adds.
func plantedRun(args []string) error {
	i := -1
	if len(args) > 0 {
		i = slices.IndexFunc(bugs, func(b bug) bool { return b.name == args[0] })
	}
	if i < 0 {
		return usage(jepsenUsage, "missing or unknown bug name; choose one of\n%s", listPlanted())
	}
	p := bugs[i]
	if err := os.Setenv(plantedVariable, p.name); err != nil {
		return err
	}
	fmt.Printf("floe with a bug: %s\n", p.what)
	o, err := parseOptions(slices.Concat(p.run, args[1:]))
	if err != nil {
		return err
	}
	return begin(o)
}

// caught prints whether the run caught its planted bug, if it had one. It returns err unchanged, so a caught bug still
// counts as a broken guarantee.
func caught(err error) error {
	name := os.Getenv(plantedVariable)
	i := slices.IndexFunc(bugs, func(b bug) bool { return b.name == name })
	var broken brokenError
	if i < 0 || err != nil && !errors.As(err, &broken) {
		return err
	}
	if v, found := bugs[i].detectedBy(broken.problems); found {
		fmt.Printf("planted bug %s: caught by the check %q\n", name, v.Guarantee)
	} else {
		fmt.Printf("planted bug %s: NOT CAUGHT by any of %v, which is a defect of the suite\n", name, bugs[i].breaks)
	}
	return err
}

// detectedBy returns the first broken verdict that is one of the bug's expected checks.
func (b bug) detectedBy(verdicts []check.Verdict) (check.Verdict, bool) {
	for _, v := range verdicts {
		if v.IsBroken() && slices.Contains(b.breaks, v.Check) {
			return v, true
		}
	}
	return check.Verdict{}, false
}
