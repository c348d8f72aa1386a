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
	"floe/topics"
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
	recorded := []fsm.Kind{fsm.KindSetMember, fsm.KindDropMember, fsm.KindKeepAccess}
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

// messagesNode returns a node with links to RMR messages.
func messagesNode() *node {
	n := graphNode()
	n.op(fsm.RaiseVersion{Version: 3})
	n.op(linkTo(topics.Messages{MType: 12050, SubID: 3}))
	n.op(linkTo(topics.Messages{MType: 12050, SubID: -1}))
	return n
}

func linkTo(m topics.Messages) fsm.Link {
	to := topics.ToMessages(m)
	return fsm.Link{From: "a", Remote: &to, Cost: -2}
}

// An older binary would mistake such a link for a link to an IceStorm topic.
func TestLinkToMessagesRequiresVersion3(t *testing.T) {
	n := graphNode()
	n.op(fsm.RaiseVersion{Version: 2})
	link := linkTo(topics.Messages{MType: 7, SubID: -1})
	for _, op := range []fsm.Op{link, fsm.Batch{Ops: []fsm.Op{fsm.CreateTopic{Name: "x"}, link}}} {
		if r, err := n.View().Try(op); err != nil || !errors.Is(r.Err(), fsm.ErrVersion) {
			t.Errorf("%T at version 2: %v, %v", op, r.Err(), err)
		}
	}
	n.op(fsm.RaiseVersion{Version: 3})
	if r, err := n.View().Try(link); err != nil || r.Err() != nil {
		t.Errorf("at version 3: %v, %v", r.Err(), err)
	}
}
