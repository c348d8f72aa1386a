package fsm

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/hashicorp/go-msgpack/v2/codec"

	"floe/routing"
)

// Limits of the history. All nodes must evict the same changes, so the limits can change only with the cluster version.
const (
	// MaxChanges is the maximum number of changes in the history.
	MaxChanges = 10_000
	// maxHistory is the maximum total size of the changes, in bytes.
	maxHistory = 8 << 20
	// maxChange is the maximum size of the details of one change, in bytes.
	maxChange = 512 << 10
)

// History lists the recent changes to the state: those to the graph, routes, MEIDs and membership, and any other change
// that a client requested. A History is immutable, and the zero value is empty. It is not part of the digest or of
// backups.
type History struct {
	changes []*Change
	bytes   int
	floor   uint64
	// visible, if set, returns the part of a change that the reader may see, or nil; see [View.VisibleTo].
	visible func(*Change) *Change
}

// Floor returns the index after which the history is complete.
func (h History) Floor() uint64 { return h.floor }

// Len returns the number of changes.
func (h History) Len() int { return len(h.shown(h.changes)) }

// shown returns what the reader may see of some changes.
func (h History) shown(all []*Change) (part []*Change) {
	if h.visible == nil {
		return all
	}
	for _, c := range all {
		if c = h.visible(c); c != nil {
			part = append(part, c)
		}
	}
	return part
}

// After returns the changes after index, oldest first, and whether the list is complete. The caller must not modify the
// slice.
func (h History) After(index uint64) (changes []*Change, complete bool) {
	i, _ := slices.BinarySearchFunc(h.changes, index+1, func(c *Change, x uint64) int { return cmp.Compare(c.Index, x) })
	return h.shown(h.changes[i:]), index >= h.floor
}

// Last returns the index of the last change to the graph or routes, or Floor if the history has none.
func (h History) Last() uint64 {
	for i := len(h.changes) - 1; i >= 0; i-- {
		if h.changes[i].OfContent() && len(h.shown(h.changes[i:i+1])) > 0 {
			return h.changes[i].Index
		}
	}
	return h.floor
}

// with returns the history with c appended, evicting the oldest changes if necessary. It appends to an array that older
// histories share beyond their length, so only the goroutine that applies the log may call it.
func (h History) with(c *Change) History {
	h.changes = append(h.changes, c)
	h.bytes += c.size()
	for len(h.changes) > MaxChanges || h.bytes > maxHistory {
		h.bytes -= h.changes[0].size()
		h.floor = h.changes[0].Index
		h.changes = h.changes[1:]
	}
	return h
}

// decodeHistory decodes a history of count changes.
func decodeHistory(dec *codec.Decoder, count int, floor uint64) (History, error) {
	h := History{floor: floor}
	last := floor
	for range count {
		c := new(Change)
		if err := dec.Decode(c); err != nil {
			return History{}, err
		}
		if c.Index <= last {
			return History{}, fmt.Errorf("change %d comes after %d", c.Index, last)
		}
		last = c.Index
		h = h.with(c)
	}
	return h, nil
}

// touched lists the route keys and MEIDs that an op may have changed, in the loaded and in the derived routes.
type touched struct {
	loaded, derived routing.Changes
}

func (*touched) touch(to *routing.Changes, c routing.Changes) {
	if to.Empty() { // usually there is only one change, which may be too large to copy
		*to = c
		return
	}
	to.Routes = slices.Concat(to.Routes, c.Routes)
	to.MEIDs = slices.Concat(to.MEIDs, c.MEIDs)
}

// addToHistory records the command that has changed the draft. before is the view to which it was applied.
func (d *draft) addToHistory(before *View, c Command, index uint64) {
	if d.Version < Version3 {
		return
	}
	if before.Version < Version3 || c.Op.Kind() == KindCommitRestore {
		d.History = History{floor: index - 1} // earlier changes are unknown
	}
	op := withoutToken(c.Op)
	if spec := op.Kind().spec(); spec.origin != OriginClient && !spec.history {
		return
	}
	change := ChangeOf(op)
	change.Index, change.Time, change.From = index, c.Time, c.From
	if b, ok := op.(Batch); ok && before.Version < ProgramVersion {
		change.Name = settingChanges(b, before.Version) // as older binaries record it
	}
	e := effect{change: change, before: before, after: &d.View, budget: maxChange}
	e.graph(op)
	e.routes(before.Routes.Loaded, d.Routes.Loaded, d.touched.loaded, false)
	e.routes(before.Routes.derived(), d.Routes.derived(), d.touched.derived, true)
	e.slice(op)
	if !e.isNoOp(op) {
		d.History = d.History.with(change)
	}
}

// ChangeOf returns the part of an op's history entry that does not depend on
// the state: its kind and subject, but none of its effects.
func ChangeOf(op Op) *Change {
	spec := op.Kind().spec()
	c := &Change{Kind: op.Kind(), ByNode: spec.origin != OriginClient, Was: revertedTo(op)}
	c.Cut = op.Kind() == KindCommitRestore
	if spec.subject != nil {
		c.Name = spec.subject(op)
	} else if b, ok := op.(Batch); ok {
		c.Name = settingChanges(b, ProgramVersion)
	}
	return c
}

// withoutToken unwraps a batch that spends a join token and returns its other op. Any other op is returned unchanged.
func withoutToken(op Op) Op {
	if b, ok := op.(Batch); ok && len(b.Ops) == 2 && b.Ops[0].Kind() == KindSpendToken {
		return b.Ops[1]
	}
	return op
}

// withServers returns v with a new Raft configuration, and adds the change to its history.
func (v View) withServers(now []Server, index uint64) View {
	change := &Change{Index: index, ByNode: true, Servers: serverChanges(v.Servers, now)}
	v.Servers, v.Index = now, index
	if v.Voters() >= v.ExpectedVoters {
		v.ExpectedVoters = 0
	}
	v.Departed = v.stillDeparted()
	if len(now) > 1 {
		v.Restoration.AwaitsPeers = false
	}
	if v.Version >= Version3 && len(change.Servers) > 0 {
		v.History = v.History.with(change)
	}
	return v
}

func serverChanges(was, is []Server) []ServerChange {
	words := map[bool]string{true: "voter", false: "non-voter"}
	by := map[string]ServerChange{}
	for _, s := range was {
		by[s.ID] = ServerChange{ID: s.ID, Was: words[s.Voter]}
	}
	for _, s := range is {
		c := by[s.ID]
		c.ID, c.Is = s.ID, words[s.Voter]
		by[s.ID] = c
	}
	var out []ServerChange
	for _, s := range slices.Sorted(maps.Keys(by)) {
		if c := by[s]; c.Was != c.Is {
			out = append(out, c)
		}
	}
	return out
}
