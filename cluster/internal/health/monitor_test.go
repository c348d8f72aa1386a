package health

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"floe/cluster/internal/lifecycle"
	"floe/cluster/internal/raftnet"
	"floe/cluster/internal/raftnet/rafttest"
	"floe/cluster/logstore"
	"floe/cluster/logstore/faulty"
	"floe/cluster/wake"
	"floe/scripts/floetest/virtual"
)

// node is a Monitor of a real Raft instance, with a disk that a test can fill or hang.
type node struct {
	*Monitor
	t             *testing.T
	raft          *raftnet.Raft
	disk          *logstore.Health
	full, stopped atomic.Bool
	measurements  atomic.Int32
}

// onNode runs a subtest in virtual time, on node number self of a cluster that n1 leads.
func onNode(t *testing.T, name string, self, voters int, test func(*testing.T, *node)) {
	t.Run(name, func(t *testing.T) {
		virtual.Test(t, func(t *testing.T) {
			r, log := rafttest.Start(t, []string{"n1", "n2", "n3"}[:voters]...)[self-1], hclog.NewNullLogger()
			n := &node{t: t, raft: r, disk: logstore.NewHealth(nil)}
			n.Monitor = &Monitor{
				Process:   lifecycle.Process{ID: r.Gate.ID, Log: log, Election: time.Second, PollTimeout: time.Second},
				Life:      lifecycle.NewMachine("", logstore.Identity{ClusterID: "c", State: logstore.Member}, false),
				DiskStall: 4 * time.Second, State: r.Gate.State, Disk: n.disk,
				Problems: NewProblems(log), Leaders: raftnet.NewLeaderWatch(),
				Raft: func() *raftnet.Raft {
					if n.stopped.Load() {
						return nil
					}
					return r
				},
				Space: NewSpace("dir", func(string) (uint64, uint64, error) {
					if n.measurements.Add(1); n.full.Load() {
						return 0, 1 << 40, nil
					}
					return 1 << 30, 1 << 40, nil
				}),
			}
			n.Leaders.Set("n1")
			test(t, n)
		})
	})
}

func (n *node) fill() { n.full.Store(true); n.Space.Measure() }
func (n *node) halt() { n.State.Apply(&raft.Log{Index: 99, Data: []byte("corrupt")}) }

// hangingLog is a log whose appends return when ctx is done.
type hangingLog struct {
	logstore.Backend
	ctx context.Context
}

func (l hangingLog) StoreLogs([]*raft.Log) error { <-l.ctx.Done(); return nil }

// hang starts a disk operation that lasts until release is called.
func (n *node) hang() (release func()) {
	ctx, cancel := context.WithCancel(n.t.Context())
	store, err := logstore.Open(n.t.TempDir(), logstore.Config{
		Health: n.disk, Backend: func(string) (logstore.Backend, error) { return hangingLog{faulty.NewMem(), ctx}, nil },
	})
	if err != nil {
		n.t.Fatal(err)
	}
	go func() { _ = store.StoreLog(&raft.Log{Index: 1, Term: 1}) }()
	virtual.Wait()
	return cancel
}

// wantProblem checks that a problem contains a text, or is absent if the text is "".
func (n *node) wantProblem(key, text string) {
	n.t.Helper()
	if got, set := n.Problems.Texts()[key]; set != (text != "") || !strings.Contains(got, text) {
		n.t.Errorf("problem %q = %q, want %q", key, got, text)
	}
}

// pass advances the time, and lets the work that is then due finish.
func pass(d time.Duration) { time.Sleep(d); virtual.Wait() }

func fired(event <-chan struct{}) bool {
	select {
	case <-event:
		return true
	default:
		return false
	}
}

func TestReplicaFaultNamesItsCause(t *testing.T) {
	for name, test := range map[string]struct {
		arrange func(*node)
		want    string
	}{
		"healthy":            {func(*node) {}, "<nil>"},
		"halted":             {(*node).halt, "entry 99"},
		"full":               {(*node).fill, "no space"},
		"starting":           {func(n *node) { n.stopped.Store(true) }, "<nil>"},
		"failed disk":        {func(n *node) { n.stopped.Store(true); _ = n.disk.Fail("write", errors.New("EIO")) }, "EIO"},
		"slow disk":          {func(n *node) { n.hang(); pass(hangThreshold - 1) }, "<nil>"},
		"hanging disk":       {func(n *node) { n.hang(); pass(hangThreshold) }, "hangs"},
		"short --disk-stall": {func(n *node) { n.DiskStall = time.Second; n.hang(); pass(time.Second) }, "hangs"},
	} {
		onNode(t, name, 1, 1, func(t *testing.T, n *node) {
			test.arrange(n)
			if got := fmt.Sprint(n.ReplicaFault()); !strings.Contains(got, test.want) {
				t.Errorf("ReplicaFault = %s, want %s", got, test.want)
			}
		})
	}
}

func TestOnlyALeaderThatCannotStoreChangesYields(t *testing.T) {
	for name, test := range map[string]struct {
		self, voters int
		fault        func(*node)
		yields       int32
		problem      string
	}{
		"full leader":   {1, 2, (*node).fill, 3, "use another node"},
		"sole voter":    {1, 1, (*node).fill, 3, "no space"},
		"full follower": {2, 2, (*node).fill, 0, "use another node"},
		"without Raft":  {1, 2, func(n *node) { n.stopped.Store(true); n.fill() }, 0, "use another node"},
		"halted leader": {1, 2, func(n *node) { n.halt(); n.Suspect.Fire() }, 3, ""},
	} {
		onNode(t, name, test.self, test.voters, func(t *testing.T, n *node) {
			var yields atomic.Int32
			go n.WatchSpace(t.Context(), func(context.Context) { yields.Add(1) })
			if pass(idleSpacePoll + time.Second); n.measurements.Load() != 3 {
				t.Errorf("an idle node measured %d times, want 3", n.measurements.Load())
			}
			test.fault(n)
			suspect := n.Suspect.Next()
			if pass(3500 * time.Millisecond); yields.Load() != test.yields || !fired(suspect) {
				t.Errorf("yielded %d times, want %d; suspect = %v", yields.Load(), test.yields, fired(suspect))
			}
			n.wantProblem("space", test.problem)
			if elsewhere, err := n.CheckSpace(); elsewhere != (test.problem == "use another node") {
				t.Errorf("CheckSpace = %v, %v", elsewhere, err)
			}
			n.full.Store(false)
			pass(spacePoll)
			n.wantProblem("space", "")
		})
	}
}

func TestNodeIsIsolatedWhileItsDiskHangs(t *testing.T) {
	for name, test := range map[string]struct {
		self, voters int
		isolated     []bool // in successive hangs; the third begins after stepDownInterval
	}{
		"follower":   {2, 2, []bool{true, true}},
		"leader":     {1, 2, []bool{true, false, true}},
		"sole voter": {1, 1, []bool{false}},
	} {
		onNode(t, name, test.self, test.voters, func(t *testing.T, n *node) {
			var changed wake.Broadcast
			go n.WatchDisk(t.Context(), n.raft, n.disk, &changed)
			expect := func(after time.Duration, isolated bool, problem string) {
				t.Helper()
				was, change := n.raft.Gate.Isolated.Load(), changed.Next()
				pass(after)
				if got := n.raft.Gate.Isolated.Load(); got != isolated || fired(change) != (got != was) {
					t.Errorf("isolated = %v, want %v; change announced = %v", got, isolated, fired(change))
				}
				n.wantProblem("stall", problem)
			}
			for i, isolated := range test.isolated {
				suspect := n.Suspect.Next()
				if i == 2 {
					pass(stepDownInterval)
				}
				if expect(30100*time.Millisecond, false, ""); fired(suspect) {
					t.Error("an idle disk is suspect")
				}
				release := n.hang()
				if expect(n.DiskStall-1, false, ""); !fired(suspect) {
					t.Error("a slow disk is not suspect")
				}
				expect(1, isolated, "hangs")
				expect(n.DiskStall/8, isolated, "hangs")
				release()
				expect(n.DiskStall/8, false, "")
			}
		})
	}
}

func TestProblemIsLoggedWhenItsTextOrLevelChanges(t *testing.T) {
	var log strings.Builder
	p := NewProblems(hclog.New(&hclog.LoggerOptions{Output: &log, DisableTime: true}))
	p.SetAt(hclog.Info, "key", "a")
	for _, text := range []string{"a", "a", "b", "", "b"} {
		p.Set("key", text)
	}
	want := "[INFO]  problem: what=a\n[WARN]  problem: what=a\n[WARN]  problem: what=b\n[WARN]  problem: what=b\n"
	if log.String() != want {
		t.Errorf("log:\n%swant:\n%s", &log, want)
	}
}
