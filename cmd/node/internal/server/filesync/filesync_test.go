package filesync

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"floe/fsm"
	"floe/routing/derive"
	"floe/scripts/floetest/fakecluster"
)

// member is one node's access to a shared fake cluster.
type member struct {
	*fakecluster.Cluster
	id string
}

func (m member) ID() string { return m.id }

func newState(t *testing.T) *fakecluster.Cluster {
	s := fakecluster.New(fsm.New(fsm.Config{}))
	s.StoreConfiguration(1, raft.Configuration{Servers: []raft.Server{{ID: "n1"}, {ID: "n2"}, {ID: "n3"}}})
	if _, err := s.Commit(fsm.Init{ClusterID: "c", Version: fsm.ProgramVersion}); err != nil {
		t.Fatal(err)
	}
	return s
}

// restarts is a sequence of nodes that start with some content of the file, with the content in force afterwards.
var restarts = []struct {
	why, node, file string
	modified        int64
	want            string
}{
	{"first file", "n1", "a", 1, "a"},
	{"same file", "n2", "a", 1, "a"},
	{"edit", "n1", "b", 2, "b"},
	{"old file, mounted again", "n2", "a", 3, "b"},
	{"new node with the old file", "n3", "a", 4, "b"},
	{"second edit", "n1", "c", 5, "c"},
	{"first edit arrives late", "n2", "b", 6, "c"},
	{"second edit arrives", "n2", "c", 7, "c"},
	{"old copy on a current node", "n2", "a", 1, "c"},
	{"rollback", "n1", "b", 8, "b"},
	{"edit that was overtaken while its node was down", "n3", "d", 7, "b"},
	{"new edit on that node", "n3", "e", 9, "e"},
	{"swap to a file prepared earlier", "n3", "f", 1, "f"},
}

func TestOnlyEditsOfThePlatformApply(t *testing.T) {
	s := newState(t)
	for _, r := range restarts {
		p := &Platform{Path: "f", Modified: time.Unix(r.modified, 0), Cluster: member{s, r.node}, Log: hclog.NewNullLogger(),
			Config: derive.Config{MessageTypes: []derive.MessageType{{Name: r.file}}}}
		p.Apply(t.Context())
		if got := s.View().Routes.Facts.Config().MessageTypes[0].Name; got != r.want || (len(p.Problems()) == 0) != (r.file == r.want) {
			t.Fatalf("%s: %s is in force, problems %q", r.why, got, p.Problems())
		}
	}
}

func newRoutes(t *testing.T, cluster Cluster) *Routes {
	return &Routes{Path: filepath.Join(t.TempDir(), "routes"), Limit: 1000, Cluster: cluster, Log: hclog.NewNullLogger()}
}

func tableTo(host string) string { return "newrt|start\nmse|100|-1|" + host + ":1\nnewrt|end\n" }

// edit rewrites the file, polls, and returns the host of the route in force.
func edit(t *testing.T, r *Routes, text string, modified int64, polls int) string {
	t.Helper()
	if err := os.WriteFile(r.Path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Chtimes(r.Path, time.Time{}, time.Unix(modified, 0)); err != nil {
		t.Fatal(err)
	}
	for range polls {
		r.step(t.Context())
	}
	return strings.TrimSuffix(strings.Join(r.Cluster.View().Routes.Loaded.Table.Endpoints(), ""), ":1")
}

func TestOnlyEditsOfTheRoutesApply(t *testing.T) {
	s := newState(t)
	for _, r := range restarts {
		routes := newRoutes(t, member{s, r.node})
		if got := edit(t, routes, tableTo(r.file), r.modified, 2); got != r.want || (len(routes.Problems()) == 0) != (r.file == r.want) {
			t.Fatalf("%s: %s is in force, problems %q", r.why, got, routes.Problems())
		}
	}
}

func TestBadRoutesChangeNothing(t *testing.T) {
	r := newRoutes(t, member{newState(t), "n1"})
	r.step(t.Context())
	if len(r.Problems()) != 1 {
		t.Error("a missing file was not reported as a problem")
	}
	edit(t, r, tableTo("a"), 1, 2)
	for _, bad := range []string{"", "newrt|start\nmse|100|-1|b:1\n", tableTo("no host"), strings.Repeat(tableTo("b"), 100)} {
		if got := edit(t, r, bad, 1, 2); got != "a" || len(r.Problems()) != 1 {
			t.Errorf("%q: %s is in force, problems %q", bad, got, r.Problems())
		}
	}
	if got := edit(t, r, tableTo("b"), 1, 1); got != "a" {
		t.Error("a file that may be half written was loaded")
	}
	if got := edit(t, r, "\ufeff"+tableTo("c"), 1, 2); got != "c" || len(r.Problems()) != 0 {
		t.Errorf("%s is in force, problems %q", got, r.Problems())
	}
}

// slow is a member whose reads are outdated by the time they return.
type slow struct {
	member
	meanwhile func()
}

func (s slow) Read(ctx context.Context) (*fsm.View, error) {
	defer s.meanwhile()
	return s.member.Read(ctx)
}

func TestSlowNodeDoesNotOverwriteLaterEdit(t *testing.T) {
	s := newState(t)
	quick := newRoutes(t, member{s, "n1"})
	late := newRoutes(t, slow{member{s, "n2"}, sync.OnceFunc(func() {
		edit(t, quick, tableTo("a"), 1, 2)
		edit(t, quick, tableTo("b"), 2, 2)
	})})
	if got := edit(t, late, tableTo("a"), 1, 3); got != "b" {
		t.Errorf("route in force leads to %s, want b", got)
	}
}

func TestMisspelledNamesAreProblems(t *testing.T) {
	g := member{newState(t), "n1"}
	r := newRoutes(t, g)
	if got := edit(t, r, "newrt|start\nmse|100|-1|a:1\nxse|101|-1|b:1\nnewrt|end\n", 1, 2); got != "a" || !strings.Contains(fmt.Sprint(r.Problems()), "xse") {
		t.Errorf("%s is in force, problems %q", got, r.Problems())
	}
	p := &Platform{Path: "f", Cluster: g, Config: derive.Config{Components: make([]derive.Component, 1)}}
	if !strings.Contains(fmt.Sprint(p.Problems()), "no PlatformRoutes") {
		t.Errorf("problems %q", p.Problems())
	}
}
