package fsm_test

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"floe/fsm"
)

func nodeAt(version uint32) *node {
	n := emptyNode()
	n.op(fsm.Init{ClusterID: "c0", Instance: "IceStorm", Version: version})
	return n
}

// firstVersion returns the lowest cluster version that admits op, or 0.
func firstVersion(op fsm.Op) uint32 {
	for version := uint32(1); version <= fsm.ProgramVersion; version++ {
		if !errors.Is(nodeAt(version).op(op).Err(), fsm.ErrVersion) {
			return version
		}
	}
	return 0
}

// observe reports how the state machine treats an op.
func observe(t *testing.T, op fsm.Op) string {
	since, batched := firstVersion(op), false
	if op.Kind() != fsm.KindBatch {
		batch := fsm.Batch{Ops: []fsm.Op{op, fsm.Barrier{}}}
		if got := firstVersion(batch); got != since {
			t.Errorf("%T needs version %d, but %d in a batch", op, since, got)
		}
		refused := nodeAt(fsm.ProgramVersion).op(batch).Refused
		batched = refused == nil || !strings.Contains(refused.Detail, "batch")
	}
	origin := map[fsm.Origin]string{fsm.OriginClient: "client", fsm.OriginPart: "part", fsm.OriginApp: "app", fsm.OriginNode: "node"}[fsm.OriginOf(op)]
	name, text := fsm.ChangeOf(op).Describe()
	if origin == "" || name == "" || strings.Contains(text, "%") {
		t.Errorf("%T: incomplete row: origin %q, name %q, text %q", op, origin, name, text)
	}
	if op.Kind() > fsm.KindRevert && since < fsm.Version4 {
		t.Errorf("%T is admitted at version %d, whose binaries cannot decode it", op, since)
	}
	unnamed := *emptyNode().View()
	unnamed.Version = fsm.ProgramVersion
	result, err := unnamed.Try(op)
	if err != nil {
		t.Fatal(err)
	}
	return strings.TrimSpace(fmt.Sprintf("since=%d origin=%-6s content=%-5t batch=%-5t %-12s %s",
		since, origin, errors.Is(result.Err(), fsm.ErrUnnamed), batched, name, text))
}

// In a released line of the golden file, only the description at its end may change.
func TestCommandTable(t *testing.T) {
	const file = "testdata/table.txt"
	var got strings.Builder
	commands := golden()
	for _, name := range slices.Sorted(maps.Keys(commands)) {
		fmt.Fprintf(&got, "%-21s %s\n", name, observe(t, commands[name].Op))
	}
	if *update {
		if err := os.WriteFile(file, []byte(got.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(file)
	if diff := cmp.Diff(got.String(), string(want)); err != nil || diff != "" {
		t.Errorf("%s: %v (-got +want):\n%s", file, err, diff)
	}
}

func TestHistoryOmitsBookkeepingExceptMemberChanges(t *testing.T) {
	recorded := []fsm.Kind{fsm.KindSetMember, fsm.KindDropMember}
	for name, c := range golden() {
		if fsm.OriginOf(c.Op) == fsm.OriginClient {
			continue
		}
		n := nodeAt(fsm.ProgramVersion)
		n.op(c.Op)
		if changes, _ := n.View().History.After(1); (len(changes) == 1) != slices.Contains(recorded, c.Op.Kind()) {
			t.Errorf("%s left %d history entries", name, len(changes))
		}
	}
}

func TestJoinByTokenHasNodeOrigin(t *testing.T) {
	if got := fsm.OriginOf(fsm.Batch{Ops: []fsm.Op{fsm.SpendToken{}, fsm.SetMember{}}}); got != fsm.OriginNode {
		t.Errorf("origin %d", got)
	}
}

func TestHistoryEntryOfUnknownKind(t *testing.T) {
	if op, text := (&fsm.Change{Kind: 999}).Describe(); op != "kind_999" || text != "" {
		t.Errorf("got %q, %q", op, text)
	}
}
