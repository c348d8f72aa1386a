package lab_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"floe/scripts/floetest"
	"floe/scripts/floetest/executable"
	"floe/scripts/floetest/linux"
	"floe/scripts/floetest/needs"
	"floe/scripts/suite/lab"
)

// newLab makes a lab whose nodes do nothing. These tests are not parallel: a process that one of them starts would
// briefly hold a port that another has just closed and binds again.
func newLab(t *testing.T, nodes int) *lab.Lab {
	t.Helper()
	return newLabOf(t, lab.Config{Nodes: nodes}, "#!/bin/sh\necho \"$@\"\nexec sleep 600\n")
}

// newLabOf creates a lab whose nodes run script, unless c names a binary. At the end of the test it removes the lab and
// checks that nothing is left.
func newLabOf(t *testing.T, c lab.Config, script string) *lab.Lab {
	t.Helper()
	needs.Time(t)
	if os.Geteuid() == 0 {
		needs.Tool(t, "ip")
		needs.Tool(t, "nft")
	}
	if c.Binary == "" {
		c.Binary = filepath.Join(t.TempDir(), "floe")
		must(t, executable.Write(c.Binary, []byte(script)))
	}
	l, err := lab.Create(c)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := l.Remove(); err != nil {
			t.Error(err)
		}
		if _, err := os.Stat(l.Dir()); !errors.Is(err, os.ErrNotExist) {
			t.Errorf("%s is still there: %v", l.Dir(), err)
		}
		if left, _ := filepath.Glob("/run/netns/floe-*"); l.Namespaces && slices.ContainsFunc(left, func(p string) bool { return strings.HasPrefix(p, "/run/netns/floe-"+filepath.Base(l.Dir())+"-") }) {
			t.Errorf("namespaces are still there: %v", left)
		}
		if mounts, err := os.ReadFile("/proc/self/mountinfo"); err != nil || strings.Contains(string(mounts), l.Dir()+"/") {
			t.Errorf("disks are still mounted (%v):\n%s", err, mounts)
		}
	})
	return l
}

// Each cut blocks exactly the paths that it names. Without root, the lab returns ErrNoNetwork.
func TestCutsBlockOnlyNamedPaths(t *testing.T) {
	l := newLab(t, 3)
	if !l.Namespaces {
		if err := l.Partition("x", []string{"n1"}, false); !errors.Is(err, lab.ErrNoNetwork) {
			t.Errorf("partition without root: %v, want %v", err, lab.ErrNoNetwork)
		}
		needs.Missing(t, "root, ip and nft for network namespaces")
	}
	check := func(what string, err error, blocked ...string) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		// A probe of an open path may time out on a slow machine, but a probe of a cut path never succeeds.
		floetest.Eventually(t, patience, func() error {
			reach, err := l.Probe(time.Second)
			if err != nil {
				t.Fatal(err)
			}
			var got []string
			for pair, ok := range reach {
				if !ok {
					got = append(got, pair)
				} else if slices.Contains(blocked, pair) {
					t.Fatalf("%s: %s is not cut off", what, pair)
				}
			}
			slices.Sort(got)
			if d := cmp.Diff(got, blocked); d != "" {
				return fmt.Errorf("%s: cut off (-got +want):\n%s", what, d)
			}
			return nil
		})
	}
	// A connection needs packets both ways, so cutting one cuts both pairs.
	check("nothing", nil)
	check("partition", l.Partition("p", []string{"n2"}, false), "n1>n2", "n2>n1", "n2>n3", "n3>n2")
	check("partition and one way", l.Oneway("o", []string{"n1"}, []string{"n3"}), "n1>n2", "n1>n3", "n2>n1", "n2>n3", "n3>n1", "n3>n2")
	check("healed the first", l.Heal("p"), "n1>n3", "n3>n1")
	check("healed all", l.Heal(""))
	check("apart", l.Partition("p", []string{"n1", "n2", "n3"}, true), "n1>n2", "n1>n3", "n2>n1", "n2>n3", "n3>n1", "n3>n2")
	check("healed", l.Heal(""))
}

func TestStartPauseAndKillAreIdempotent(t *testing.T) {
	l := newLab(t, 1)
	n := l.Nodes[0]
	if n.Running() {
		t.Error("Running() = true before Start")
	}
	for range 2 {
		must(t, errors.Join(n.Start(), n.Start(), n.Pause(), n.Resume(), n.Pause()))
		if !n.Running() {
			t.Error("Running() = false after Start")
		}
		must(t, errors.Join(n.Kill(), n.Kill(), n.Resume(), n.Pause()))
		if n.Running() {
			t.Error("Running() = true after Kill")
		}
	}
}

// A reopened lab controls the same processes, and Sweep keeps a lab whose owner is alive.
func TestReopenedLabControlsSameProcesses(t *testing.T) {
	l := newLab(t, 2)
	must(t, l.Nodes[1].Start())
	again, err := lab.Open(l.Number)
	if err != nil {
		t.Fatal(err)
	}
	if again.Nodes[0].Running() || !again.Nodes[1].Running() {
		t.Error("reopened lab: want only n2 running")
	}
	must(t, lab.Sweep())
	if !again.Nodes[1].Running() {
		t.Error("Sweep killed a node of a lab whose owner is alive")
	}
	if _, err := again.Node("n3"); err == nil {
		t.Error("Node(n3) succeeded in a lab of two nodes")
	}
}

// Sweep removes the lab of a killed run, whether or not it has a state file.
func TestSweepRemovesAbandonedLabs(t *testing.T) {
	l := newLab(t, 1)
	root := filepath.Dir(l.Dir())
	stateless, young := filepath.Join(root, "249"), filepath.Join(root, "250")
	for _, dir := range []string{stateless, young} {
		must(t, os.Mkdir(dir, 0o755))
	}
	defer os.Remove(young)
	old := time.Now().Add(-time.Hour)
	orphan := orphaned(t, l)
	must(t, errors.Join(os.Chtimes(stateless, old, old), lab.Sweep()))
	for dir, want := range map[string]bool{stateless: false, orphan: false, young: true, l.Dir(): true} {
		if _, err := os.Stat(dir); (err == nil) != want {
			t.Errorf("%s exists = %v, want %v", dir, err == nil, want)
		}
	}
}

// orphaned creates a copy of a lab whose owner does not exist. As root, the copy also has a mounted disk.
func orphaned(t *testing.T, l *lab.Lab) string {
	t.Helper()
	b, err := os.ReadFile(filepath.Join(l.Dir(), "lab.json"))
	if err != nil {
		t.Fatal(err)
	}
	var state map[string]any
	must(t, json.Unmarshal(b, &state))
	state["number"], state["owner"] = 248, map[string]int{"pid": 1 << 30, "started": 1}
	if b, err = json.Marshal(state); err != nil {
		t.Fatal(err)
	}
	dir := filepath.Join(filepath.Dir(l.Dir()), "248")
	must(t, os.Mkdir(dir, 0o755))
	if l.Namespaces {
		disk := filepath.Join(dir, "n1")
		must(t, errors.Join(os.Mkdir(disk, 0o755), linux.MountTmpfs(disk, "size=64k")))
	}
	// Write the state file last and atomically, because any other test may sweep as soon as it exists.
	draft := filepath.Join(dir, "draft")
	must(t, errors.Join(os.WriteFile(draft, b, 0o644), os.Rename(draft, filepath.Join(dir, "lab.json"))))
	return dir
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestMain(m *testing.M) {
	lab.ServeWire() // the lab re-executes the test binary as its wire and tracer
	lab.ServeTracer()
	if os.Getenv("LAB_TICKER") != "" && len(os.Args) > 3 && os.Args[1] == "start" {
		tick()
		return
	}
	if os.Getenv("LAB_DISK_WRITER") != "" && len(os.Args) > 3 && os.Args[1] == "start" {
		writeLoop()
		return
	}
	os.Exit(m.Run())
}

func TestNodesAndCommandsInheritNoSettingOfFloe(t *testing.T) {
	t.Setenv("FLOE_CONFIG", "admin.toml")
	l := newLabOf(t, lab.Config{Nodes: 1, Loopback: true}, "#!/bin/sh\necho \"config=$FLOE_CONFIG.\"\nexit 1\n")
	must(t, l.Nodes[0].Start())
	must(t, l.Nodes[0].AwaitRefusal(t.Context(), "config=."))
	if out, err := l.Output(t.Context(), "sh", "-c", "echo $FLOE_CONFIG"); out != "\n" {
		t.Errorf("a command sees %q, %v", out, err)
	}
}

func TestOutputJoinsTheEscapedLinesOfAnError(t *testing.T) {
	l := newLabOf(t, lab.Config{Nodes: 1, Loopback: true}, "#!/bin/sh\nprintf %s 'one\\ntwo' >&2\nexit 1\n")
	if _, err := l.Output(t.Context(), l.Binary); err == nil || !strings.HasSuffix(err.Error(), "one; two") {
		t.Errorf("got %v, want an error that ends with %q", err, "one; two")
	}
}

func TestBridgeSeparatesVotersWhateverNodesFollowThem(t *testing.T) {
	for nodes := 3; nodes <= 6; nodes++ { // three voters, up to two non-voters, and the spare node
		l := newLabOf(t, lab.Config{Nodes: nodes, Loopback: true}, "#!/bin/sh\n")
		if first, second := l.Halves("n3"); !slices.Contains(first, "n1") || !slices.Contains(second, "n2") {
			t.Errorf("%d nodes: the halves are %v and %v, want n1 and n2 apart", nodes, first, second)
		}
	}
}
