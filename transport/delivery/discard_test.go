package delivery

import (
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"floe/fsm"
	"floe/scripts/floetest/virtual"
	"floe/topics"
	"floe/transport/delivery/internal/spool/crashfs"
)

// replayingGroup can show another view than the current one, as a node does that was removed or is catching up.
type replayingGroup struct {
	*fakeGroup
	shown atomic.Pointer[fsm.View]
}

func (g *replayingGroup) View() *fsm.View {
	if v := g.shown.Load(); v != nil {
		return v
	}
	return g.fakeGroup.View()
}

func TestEmptyAndStaleViewsKeepABacklog(t *testing.T) {
	for _, restart := range []bool{false, true} {
		virtual.Test(t, func(t *testing.T) {
			g, c, disk := &replayingGroup{fakeGroup: newGroup()}, syncedConfig(t), crashfs.New()
			views := []*fsm.View{fsm.New(fsm.Config{}).View(), g.View()}
			g.create("a")
			views = append(views, g.View())
			g.subscribe("a", "s")
			run := startOn(t, g, c, disk)
			run.publish("a", 0, 100, 8)
			for _, v := range views {
				g.shown.Store(v)
				run.sweep()
				if time.Sleep(10 * time.Second); restart {
					disk = disk.Crash(nil)
					run = startOn(t, g, c, disk)
				}
				if b := run.budget.Stats().Backlogs; len(b) != 1 || b[0].Events != 100 || b[0].Name != "s" {
					t.Fatalf("restart %t, index %d: backlogs = %+v", restart, v.Index, b)
				}
			}
			g.shown.Store(nil)
			run.publish("a", 100, 110, 8)
			run.expect("a/s", 0, 110)
		})
	}
}

type discards struct {
	mu   sync.Mutex
	list []Discard
}

func (d *discards) add(one Discard) { d.mu.Lock(); defer d.mu.Unlock(); d.list = append(d.list, one) }

func (d *discards) expect(t *testing.T, events int, cause error) {
	t.Helper()
	d.mu.Lock()
	defer d.mu.Unlock()
	if want := []Discard{{"a", 1, 2, false, "s", events, cause, false}}; !slices.Equal(d.list, want) {
		t.Errorf("discards = %+v, want %+v", d.list, want)
	}
}

func TestDiscardedBacklogIsReportedWithItsCause(t *testing.T) {
	for cause, change := range map[error]func(*replayingGroup){
		ErrReceiverGone: func(g *replayingGroup) { g.unsubscribe("a", "s") },
		ErrTopicGone:    func(g *replayingGroup) { g.Commit(fsm.DestroyTopic{Name: "a"}) },
		ErrOtherCluster: func(g *replayingGroup) { v := *g.View(); v.ClusterID = "other"; g.shown.Store(&v) },
	} {
		virtual.Test(t, func(t *testing.T) {
			g, c, disk := &replayingGroup{fakeGroup: retryForeverGroup("s")}, syncedConfig(t), crashfs.New()
			var running, restarted discards
			h := start(t, Config{Cluster: g, Opener: &pollingOpener{}, Budget: openBudgetOn(t, c, disk), Discarded: running.add})
			syncedRun{Hub: h}.publish("a", 0, 7, 8)
			time.Sleep(c.Sync)
			copied := disk.Crash(nil)
			change(g)
			h.sweep()
			running.expect(t, 7, cause)
			start(t, Config{Cluster: g, Opener: &pollingOpener{}, Budget: openBudgetOn(t, c, copied), Discarded: restarted.add}).Resume()
			restarted.expect(t, 7, cause)
			for _, d := range []*crashfs.FS{disk, copied} {
				eventually(t, "the spool is empty", func() bool { files, _ := d.List(); return len(files) == 0 })
			}
		})
	}
}

func TestResumedSubscriberHasTimeToAppear(t *testing.T) {
	for _, appears := range []bool{true, false} {
		virtual.Test(t, func(t *testing.T) {
			g, c, disk := retryForeverGroup(), syncedConfig(t), crashfs.New()
			g.subscribe("a", "s")
			first := startOn(t, g, c, disk)
			want := hubRun{Hub: first.Hub}.publish(0, 10)
			time.Sleep(c.Sync)

			var discarded discards
			o, refused := newOpener(), errors.New("refused")
			o.setFail("s", &Failure{Err: refused})
			h := start(t, Config{
				Cluster: g, Opener: o, Budget: openBudgetOn(t, c, disk.Crash(nil)), ResumeGrace: 20 * time.Second, Discarded: discarded.add,
			})
			h.Resume()
			time.Sleep(5 * time.Second)
			if appears {
				o.setFail("s", nil)
				hubRun{h, o}.expect(t, "s", want)
				o.setFail("s", &Failure{Err: refused})
				hubRun{h, o}.publish(0, 10)
				time.Sleep(time.Second)
			} else if time.Sleep(14 * time.Second); g.subscribed("a", "s") {
				time.Sleep(8 * time.Second)
			} else {
				t.Error("the subscriber was removed too soon")
			}
			discarded.expect(t, 10, refused)
		})
	}
}

func TestLinkKeepsItsBacklogWhenItsTargetMoves(t *testing.T) {
	for _, move := range []func(*topics.Remote, string){
		func(r *topics.Remote, to string) { r.Proxy = []byte(to) },
		func(r *topics.Remote, to string) { r.Cluster = to },
	} {
		virtual.Test(t, func(t *testing.T) {
			g := retryForeverGroup()
			run := startRun(t, g, syncedConfig(t), "topic.x")
			var want []string
			for i, to := range []string{"one", "two"} {
				remote := topics.Remote{Identity: topics.Identity{Name: "topic.x"}}
				move(&remote, to)
				g.Commit(fsm.Link{From: "a", Remote: &remote, Replace: true})
				want = append(want, run.publish(10*i, 10*i+10)...)
				time.Sleep(2 * time.Second)
			}
			run.opener.setFail("topic.x", nil)
			run.expect(t, "topic.x", want)
		})
	}
}
