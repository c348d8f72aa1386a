// Package replay extracts the committed Raft log from the nodes' data directories, for the checkers to replay. Start
// with [Read]. [Gather] preserves the entries that nodes compact during a run.
package replay

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/hashicorp/raft"

	"floe/cluster/logstore"
	"floe/fsm"
	"floe/scripts/suite/model"
)

// Entry is one entry of a log.
type Entry struct {
	Index uint64 `json:"index"`
	Term  uint64 `json:"term"`
	// Data is a command, nil for an entry of another kind.
	Data []byte `json:"data,omitempty"`
	// Voters is set for a configuration entry.
	Voters []string `json:"voters,omitempty"`
}

// Log is the committed Raft log of a run.
type Log struct {
	// Node is the node that the log was read from.
	Node string `json:"node"`
	// Base is the snapshot state that Entries continue from, or nil if they start at index 1.
	Base    *model.Model `json:"base,omitempty"`
	Entries []Entry      `json:"entries"`
	// Applied is the highest applied index that the node reported.
	Applied uint64 `json:"applied"`
	// Compared counts the entries that matched another node's copy, and Differ describes each mismatch.
	Compared int      `json:"compared"`
	Differ   []string `json:"differ,omitempty"`
	// Gathered counts the entries that the node had compacted and that were restored from earlier copies.
	Gathered int `json:"gathered,omitempty"`
}

// Place is a node's data directory and the applied index that the node reported.
type Place struct {
	Node, Dir string
	Applied   uint64
}

// Read returns the log of the node with the highest applied index, extended with the entries in gathered and compared
// with the other nodes' logs. All nodes must be stopped.
func Read(places []Place, gathered *Gather) (*Log, error) {
	type candidate struct {
		*Log
		dir string
	}
	var all []candidate
	var failed []error
	for _, p := range places {
		l, err := readOne(p)
		if err != nil {
			failed = append(failed, fmt.Errorf("log of %s: %w", p.Node, err))
			continue
		}
		gathered.Add(l)
		all = append(all, candidate{l, p.Dir})
	}
	slices.SortStableFunc(all, func(a, b candidate) int {
		return cmp.Or(cmp.Compare(b.Applied, a.Applied), cmp.Compare(a.first(), b.first()))
	})
	for _, c := range all {
		gathered.extend(c.Log)
		if c.first() == 1 {
			return c.Log, nil
		}
		err := c.loadBase(c.dir)
		if err == nil {
			return c.Log, nil
		}
		failed = append(failed, fmt.Errorf("log of %s: %w", c.Node, err))
	}
	return nil, errors.Join(append(failed, errors.New("no node's log can be read"))...)
}

// first returns the index of the first entry.
func (l *Log) first() uint64 {
	if len(l.Entries) == 0 {
		return l.Applied + 1
	}
	return l.Entries[0].Index
}

func readOne(p Place) (l *Log, err error) {
	store, err := logstore.Open(p.Dir, logstore.Config{Backend: logstore.OpenBoltReadOnly})
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, store.Close()) }()
	first, err := store.FirstIndex()
	if err != nil {
		return nil, err
	}
	last, err := store.LastIndex()
	if err != nil {
		return nil, err
	}
	l = &Log{Node: p.Node, Applied: p.Applied}
	for i := first; i <= last && i != 0; i++ {
		var e raft.Log
		if err := store.GetLog(i, &e); err != nil {
			return nil, err
		}
		l.Entries = append(l.Entries, entry(&e))
	}
	return l, nil
}

func entry(e *raft.Log) Entry {
	out := Entry{Index: e.Index, Term: e.Term}
	switch e.Type {
	case raft.LogCommand:
		out.Data = bytes.Clone(e.Data)
	case raft.LogConfiguration:
		for _, s := range raft.DecodeConfiguration(e.Data).Servers {
			if s.Suffrage == raft.Voter {
				out.Voters = append(out.Voters, string(s.ID))
			}
		}
	}
	return out
}

// loadBase sets l.Base from the oldest snapshot in dir that the log continues without a gap.
func (l *Log) loadBase(dir string) error {
	snaps, err := logstore.OpenSnapshots(dir, nil, nil)
	if err != nil {
		return err
	}
	all, err := snaps.List()
	if err != nil {
		return err
	}
	id := ""
	for _, m := range all { // newest first
		if m.Index+1 >= l.first() {
			id = m.ID
		}
	}
	if id == "" {
		return errors.New("no snapshot covers the entries before the start of the log")
	}
	_, from, err := snaps.Open(id)
	if err != nil {
		return err
	}
	state := fsm.New(fsm.Config{})
	if err := state.Restore(from); err != nil {
		return err
	}

	start := l.independentAfter(state.View().Index)
	for _, e := range l.Entries {
		if e.Data != nil && state.View().Index < e.Index && e.Index <= start {
			state.Apply(&raft.Log{Index: e.Index, Term: e.Term, Data: e.Data})
		}
	}

	l.Base, err = model.From(state.View())
	return err
}

// independentAfter returns the first index, from base on, after which the model can replay the log. The model takes neither
// staged routes nor remembered requests from a snapshot, so no later command may depend on them.
func (l *Log) independentAfter(base uint64) uint64 {
	begun := map[uint64]uint64{} // the index of each load's first part
	for _, e := range l.Entries {
		c, err := fsm.DecodeCommand(e.Data)
		if err != nil || e.Index > l.Applied {
			continue // the replay reports a command that cannot be decoded
		}

		dependent := c.Repeat && c.Base < l.first()
		switch op := c.Op.(type) {
		case fsm.StageRoutes:
			if op.Part == 0 && begun[op.Load] == 0 {
				begun[op.Load] = e.Index
			}
		case fsm.CommitRoutes:
			dependent = dependent || begun[op.Load] <= base
		}
		if dependent {
			base = max(base, e.Index)
		}
	}
	return base
}

// String describes the range of indexes that the log covers.
func (l *Log) String() string {
	from := "its beginning"
	if l.Base != nil {
		from = fmt.Sprintf("index %d", l.Base.Index)
	}
	text := fmt.Sprintf("log of %s from %s to index %d", l.Node, from, l.Applied)
	if l.Gathered > 0 {
		text += fmt.Sprintf(", %d entries gathered during the run", l.Gathered)
	}
	return strings.TrimSpace(text)
}
