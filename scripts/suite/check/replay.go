package check

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"floe/scripts/suite/history"
	"floe/scripts/suite/model"
	"floe/scripts/suite/replay"
)

// Replayed is the result of Replay.
type Replayed struct {
	// Log is the verdict on the committed log, and Stale the verdict on stale reads.
	Log, Stale Verdict
	// Lost counts acknowledged changes that are not in the log.
	Lost int
	// Configurations lists the voter changes in the log.
	Configurations []Configuration
}

// Replay applies the committed log to the independent model. The log must contain every acknowledged change, and its
// final state must match the final reads. Each stale read must return the state at exactly the index that it
// reports, and that index must not decrease on one connection unless the node lost its data.
func Replay(ops []history.Op, faults []Fault, log *replay.Log) Replayed {
	coverage := log.String() // computed first, because the replay modifies log.Base
	r := &replayer{log: log, model: model.New(),
		verdict: newVerdict(LogReplay),
		stale:   newVerdict(StaleReads),
		tables:  map[uint64]string{}, unchecked: map[uint64][]history.Op{}}
	if log.Base != nil {
		r.model, r.base, r.serial = log.Base, log.Base.Index, log.Base.Serial
	}
	r.checkSessions(ops, faults)
	for _, text := range log.Differ {
		r.verdict.addViolation("%s", text)
	}
	if err := r.run(); err != nil {
		r.verdict.addViolation("cannot replay the log: %v", err)
	} else {
		r.checkAcknowledged(ops)
		r.checkFinalReads(ops)
	}
	r.verdict.summarize(r.entries, "%d entries and %d acknowledged changes, %s; %d compared between nodes",
		r.entries, r.changes, coverage, log.Compared)
	if r.base > 0 {
		r.verdict.noteSkipped("skipped because the log was compacted: %d entries, %d acknowledged changes",
			r.base, r.skipped)
	}
	old, unknown := 0, 0
	for index, list := range r.unchecked {
		if index < r.base {
			old += len(list)
		} else {
			unknown += len(list)
		}
	}
	r.stale.summarize(r.reads-old-unknown, "%d reads on %d connections, %d compared with the log",
		r.reads, r.sessions, r.reads-old-unknown)
	if old > 0 {
		r.stale.noteSkipped("skipped because the log was compacted up to index %d: %d reads", r.base, old)
	}
	if unknown > 0 {
		r.stale.addViolation("%d reads report an index that is not in the log", unknown)
	}
	return Replayed{*r.verdict, *r.stale, r.lost, r.configurations}
}

type replayer struct {
	log            *replay.Log
	model          *model.Model
	verdict, stale *Verdict
	// base and serial are the index and the last assigned id of the snapshot that the log starts from, or 0 if the log
	// is complete.
	base, serial    uint64
	entries         int
	reads, sessions int
	changes, lost   int
	skipped         int                     // acknowledged changes that precede base
	unchecked       map[uint64][]history.Op // stale reads not yet checked, by index
	tables          map[uint64]string       // hash of the routes at each version
	configurations  []Configuration
}

// checkSessions checks that the index of stale reads never decreases on one connection.
func (r *replayer) checkSessions(ops []history.Op, faults []Fault) {
	type session struct {
		process string
		number  uint64
	}
	newest := map[session]history.Op{}
	for _, o := range ops {
		if o.Func != "stale" || o.Outcome != history.OK {
			continue
		}
		r.reads++
		r.unchecked[o.Out.Index] = append(r.unchecked[o.Out.Index], o)
		s := session{o.Process, o.Out.Session}
		if s.number == 0 {
			continue
		}
		before, known := newest[s]
		if known && o.Out.Index < before.Out.Index && !mayHaveLostData(o.Node, o.End, faults) {
			r.stale.addViolation("%s returned index %d, after %s had returned %d on the same connection",
				describe(o), o.Out.Index, describe(before), before.Out.Index)
		}
		newest[s] = o
	}
	r.sessions = len(newest)
}

// mayHaveLostData reports whether a fault that can erase the node's data started before the given time. The fault's end
// is ignored, because the node may rejoin empty long afterwards.
func mayHaveLostData(node string, before int64, faults []Fault) bool {
	return slices.ContainsFunc(faults, func(f Fault) bool {
		return f.LosesData() && slices.Contains(f.Nodes, node) && f.Start < before
	})
}

// run applies the log to the model.
func (r *replayer) run() error {
	r.checkCurrentIndex()
	for _, e := range r.log.Entries {
		switch {
		case e.Index > r.log.Applied:
			return nil // later entries may be uncommitted
		case e.Voters != nil:
			slices.Sort(e.Voters)
			r.configurations = append(r.configurations, Configuration{e.Index, e.Voters})
		case e.Data == nil:
		case e.Index <= r.model.Index:
			if err := r.model.Remember(e.Index, e.Data); err != nil {
				return err
			}
		default:
			if err := r.model.Apply(e.Index, e.Data); err != nil {
				return err
			}
		}
		if e.Index > r.model.Index {
			r.model.Index = e.Index
		}
		r.entries++
		if e.Index == r.model.Index {
			r.checkCurrentIndex()
		}
	}
	if len(r.log.Entries) == 0 || r.model.Index < r.log.Applied {
		return errors.New("the log ends before the applied index")
	}
	return nil
}

// checkCurrentIndex checks the stale reads at the model's index, and saves the hash of the current routes.
func (r *replayer) checkCurrentIndex() {
	m := r.model
	if _, known := r.tables[m.Version]; !known {
		r.tables[m.Version] = r.routes()
	}
	for _, o := range r.unchecked[m.Index] {
		want := r.tables[m.Version]
		if o.Key == "topics" {
			want = HashTopics(m.Topics)
		} else if o.Out.Version != m.Version {
			r.stale.addViolation("%s at index %d: routes version is %d, want %d",
				describe(o), m.Index, o.Out.Version, m.Version)
		}
		if want != o.Out.Text {
			r.stale.addViolation("%s does not match the state at index %d", describe(o), m.Index)
		}
	}
	delete(r.unchecked, m.Index)
}

func (r *replayer) routes() string {
	lines := r.model.Lines()
	slices.Sort(lines)
	return HashRoutes(lines, r.model.Owners)
}

// checkAcknowledged checks that the log explains each acknowledged result. It skips changes that precede the base.
func (r *replayer) checkAcknowledged(ops []history.Op) {
	baseBefore := r.timeAfterBase(ops)
	for _, o := range ops {
		if o.Outcome != history.OK || o.Out.Refused {
			continue
		}
		switch o.Func {
		case "create":
			if o.Out.ID == 0 {
				continue
			}
			made, afterBase := r.model.Made(o.Key, o.Out.ID), o.Out.ID > r.serial
			if o.Out.ID >= model.LowestRandomID {
				afterBase = made || o.Start >= baseBefore
			}
			r.countChange(afterBase)
			if afterBase && !made {
				r.lost++
				r.verdict.addViolation("%s was acknowledged with id %d, but is not in the log", describe(o), o.Out.ID)
			}
		case "load", "swap", "own", "disown":
			r.countChange(o.Out.Version >= r.base)
			if _, known := r.tables[o.Out.Version]; o.Out.Version >= r.base && !known {
				r.lost++
				r.verdict.addViolation("%s was acknowledged at version %d, which is not in the log",
					describe(o), o.Out.Version)
			}
		case "routes":
			if text, known := r.tables[o.Out.Version]; o.Out.Version >= r.base && (!known || text != o.Out.Text) {
				r.verdict.addViolation("%s differs from the log at version %d", describe(o), o.Out.Version)
			}
		}
	}
}

// timeAfterBase returns the earliest time at which the log is known to have passed its base.
func (r *replayer) timeAfterBase(ops []history.Op) int64 {
	if r.base == 0 {
		return 0
	}
	earliest := history.Never
	for _, o := range ops {
		if o.Func == "create" && o.Outcome == history.OK && r.model.Made(o.Key, o.Out.ID) {
			earliest = min(earliest, o.End)
		}
	}
	return earliest
}

// countChange counts a change as checked if it came after the log's base, and as skipped otherwise.
func (r *replayer) countChange(after bool) {
	if after {
		r.changes++
	} else {
		r.skipped++
	}
}

// checkFinalReads compares the final reads with the model's final state.
func (r *replayer) checkFinalReads(ops []history.Op) {
	m := r.model
	for _, o := range ops {
		if o.Func != "final" || o.Outcome != history.OK {
			continue
		}
		if !maps.Equal(o.Out.Topics, m.Topics) {
			r.verdict.addViolation("the topics of %s differ from the log: %s", describe(o), describeDiff(o.Out.Topics, m.Topics))
		}
		if !maps.Equal(o.Out.Links, m.Links) {
			r.verdict.addViolation("the links of %s differ from the log: %s", describe(o), describeDiff(o.Out.Links, m.Links))
		}
		if o.Out.Text != r.routes() {
			r.verdict.addViolation("the routes or MEIDs of %s differ from the log", describe(o))
		}
	}
}

// describeDiff lists up to six differences between the map that was read and the expected one.
func describeDiff[V comparable](read, log map[string]V) string {
	var diffs []string
	for _, k := range sortedKeys(read) {
		if v, exists := log[k]; !exists {
			diffs = append(diffs, fmt.Sprintf("%s %v should not exist", k, read[k]))
		} else if v != read[k] {
			diffs = append(diffs, fmt.Sprintf("%s is %v instead of %v", k, read[k], v))
		}
	}
	for _, k := range sortedKeys(log) {
		if _, exists := read[k]; !exists {
			diffs = append(diffs, fmt.Sprintf("%s %v is missing", k, log[k]))
		}
	}
	return "[" + strings.Join(diffs[:min(6, len(diffs))], "; ") + "]"
}
