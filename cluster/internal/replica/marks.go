package replica

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/hashicorp/raft"

	"floe/fsm"
)

const (
	// markEvery is the distance of the indexes at which all nodes note the
	// digest of their state, whatever batches they apply in.
	markEvery = 256
	// marksKept is how many of them a node keeps.
	marksKept = 16
)

// Mark is the digest of a state at an index.
type Mark struct {
	Index  uint64 `json:"i"`
	Digest string `json:"d"`
}

// Marks are those of this node: the last at each markEvery-th index, and
// where it stands. When it is quiet that is the same index everywhere.
type Marks struct {
	digester fsm.Digester

	mu     sync.Mutex
	passed []Mark
	last   func() Mark // nil before the first Stand
}

// untilMark returns how many entries may be applied before the next index at
// which all nodes note their digest: the entries up to it.
func untilMark(logs []*raft.Log) int {
	for i, l := range logs {
		if i > 0 && (l.Index-1)/markEvery != (logs[0].Index-1)/markEvery {
			return i
		}
	}
	return len(logs)
}

// pass notes the digest at the last markEvery-th index before next, if the
// state has come to it since the last entry. Not every index has an entry
// that the state sees.
func (m *Marks) pass(v *fsm.View, next uint64) {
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

// Stand notes where the state stands. The digest is left to List: it looks at every
// RMR program, which is too slow for each change.
func (m *Marks) Stand(v *fsm.View) {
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

// Reset forgets, for a state that begins anew.
func (m *Marks) Reset() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.passed, m.last = nil, nil
}

// Difference says that a node's state is not that of others.
type Difference struct {
	index  uint64
	ours   string
	theirs string
	nodes  []string
	Wrong  bool // a majority of the voters has theirs
	right  bool // a majority of the voters has ours
}

func (d *Difference) Error() string {
	text := fmt.Sprintf("the state at index %d differs: digest %s here, %s on %s", d.index, d.ours, d.theirs, strings.Join(d.nodes, ", "))
	switch {
	case d.right:
		return text + "; theirs is held to be wrong"
	case d.Wrong:
		return text + ", which are the majority; this node stopped taking part and goes on delivering by what it has. Remove it, and start it with an empty directory and --join"
	}
	return text + "; no majority of the voters confirms either, so no node stops. Compare their data, and replace the node that is wrong"
}

// Differs compares our marks with those of the others. Only a majority of the
// voters decides: a leader may be wrong, and may have passed its fault on to
// non-voters. Without a decision against us it returns the newest difference.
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
			d := &Difference{index: m.Index, ours: m.Digest, theirs: digest, nodes: by[digest], Wrong: majority(by[digest]), right: right}
			if d.Wrong {
				return d
			}
			newest = cmp.Or(newest, d)
		}
	}
	return newest
}
