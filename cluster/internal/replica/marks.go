package replica

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/hashicorp/raft"

	"floe/cluster/internal/advice"
	"floe/fsm"
)

const (
	// markEvery makes every node record a digest at each index that is a multiple of it. The nodes thus have digests at
	// the same indexes, regardless of how they batch entries.
	markEvery = 256
	// marksKept is how many of those digests a node keeps.
	marksKept = 16
)

// Mark is the digest of a state at an index.
type Mark struct {
	Index  uint64 `json:"i"`
	Digest string `json:"d"`
}

// Marks holds this node's digests at recent multiples of markEvery, and at its applied index. In an idle cluster, that
// index is the same on all nodes.
type Marks struct {
	digester fsm.Digester

	mu     sync.Mutex
	passed []Mark
	last   func() Mark // nil before the first SetCurrent
}

// untilMark returns how many of the entries can be applied before a digest has to be recorded.
func untilMark(logs []*raft.Log) int {
	for i, l := range logs {
		if i > 0 && (l.Index-1)/markEvery != (logs[0].Index-1)/markEvery {
			return i
		}
	}
	return len(logs)
}

// recordBefore is called before the entry with the index next is applied. It records the digest for the last multiple
// of markEvery below that index, unless the state is already past it. The state may never be at exactly that multiple,
// because Raft does not pass its own entries to the state machine.
func (m *Marks) recordBefore(v *fsm.View, next uint64) {
	at := (next - 1) / markEvery * markEvery
	if at == 0 || at < v.Index {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.passed = append(m.passed, Mark{at, m.digester.Digest(v).String()})
	if extra := len(m.passed) - marksKept; extra > 0 {
		m.passed = slices.Delete(m.passed, 0, extra)
	}
}

// SetCurrent records the current state. Its digest is computed lazily by List, because that visits every RMR
// application, which is too slow for each change.
func (m *Marks) SetCurrent(v *fsm.View) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.last = sync.OnceValue(func() Mark { return Mark{v.Index, m.digester.Digest(v).String()} })
}

// List returns the digests, oldest first.
func (m *Marks) List() []Mark {
	m.mu.Lock()
	passed, last := slices.Clone(m.passed), m.last
	m.mu.Unlock()
	if last == nil {
		return append(passed, Mark{})
	}
	return append(passed, last())
}

// Reset forgets all digests, after the state was emptied.
func (m *Marks) Reset() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.passed, m.last = nil, nil
}

// Difference means that this node's state differs from that of other nodes.
type Difference struct {
	index  uint64
	ours   string
	theirs string
	nodes  []string
	Wrong  bool // a majority of the voters has the other digest
	right  bool // a majority of the voters has this node's digest
}

func (d *Difference) Error() string {
	text := fmt.Sprintf("the state at index %d differs: digest %s here, %s on %s",
		d.index, d.ours, d.theirs, strings.Join(d.nodes, ", "))
	switch {
	case d.right:
		return text + "; the majority agrees with this node"
	case d.Wrong:
		return text + ", which are the majority; this node stopped taking part in Raft " +
			"and keeps routing with its last state. Remove it, and stop it. Do not delete its data: " + advice.MoveAside +
			", and start with --join"
	}
	return text + "; no majority of the voters confirms either, so no node stops. " +
		"Compare their data, and replace the node that is wrong"
}

// Differs compares this node's digests with those of the other nodes, and returns nil if they agree. It prefers a
// difference in which a majority of the voters disagrees with this node, and otherwise returns the newest. Only voters
// count, because a leader with a wrong state may have passed it on to many non-voters.
func Differs(own []Mark, others map[string][]Mark, self string, voters []string) (newest *Difference) {
	majority := func(ids []string) bool {
		missing := slices.DeleteFunc(slices.Clone(voters), func(id string) bool { return slices.Contains(ids, id) })
		return 2*len(missing) < len(voters)
	}
	for _, m := range slices.Backward(own) {
		by := map[string][]string{m.Digest: {self}}
		for _, id := range slices.Sorted(maps.Keys(others)) {
			if i := slices.IndexFunc(others[id], func(o Mark) bool { return o.Index == m.Index }); i >= 0 {
				by[others[id][i].Digest] = append(by[others[id][i].Digest], id)
			}
		}
		right := majority(by[m.Digest])
		delete(by, m.Digest)
		for _, digest := range slices.Sorted(maps.Keys(by)) {
			d := &Difference{
				index: m.Index, ours: m.Digest, theirs: digest, nodes: by[digest],
				Wrong: majority(by[digest]), right: right,
			}
			if d.Wrong {
				return d
			}
			newest = cmp.Or(newest, d)
		}
	}
	return newest
}
