package delivery

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"floe/scripts/floetest/virtual"
)

const spareManifest = "0000000000000000.events"

func TestSavedBacklogsOutlastTheirManifest(t *testing.T) {
	for want, damage := range map[string]func(path string) error{
		"corrupt":    func(path string) error { return os.Truncate(path, 40) },
		"is missing": os.Remove,
	} {
		virtual.Test(t, func(t *testing.T) {
			g, c := retryForeverGroup("s"), BudgetConfig{SpoolDir: t.TempDir(), SpoolBytes: 1 << 30}
			l := startRun(t, g, c, "s")
			events := l.publish(0, 10)
			l.stop(t, 10, 0)
			if err := damage(filepath.Join(c.SpoolDir, "manifest")); err != nil {
				t.Fatal(err)
			}
			l = startRun(t, g, c)
			l.expect(t, "s", append(events, l.publish(10, 11)...))
			if p := fmt.Sprint(l.Problems()); !strings.Contains(p, want) || !strings.Contains(p, "spare copy: 1") {
				t.Errorf("problems: %s", p)
			}
		})
	}
}

func TestAfterACrashOnlyDurableBacklogsComeFromTheSpareManifest(t *testing.T) {
	withDurableTopic(t, func(t *testing.T, run *durableRun) {
		run.acknowledged("a", 0, 5)
		run.g.create("ordinary")
		run.g.subscribe("ordinary", "s")
		run.acknowledged("ordinary", 0, 3)
		time.Sleep(5 * time.Second)
		run.expect("a/s", 0, 5)
		time.Sleep(5 * time.Second)
		run.acknowledged("a", 5, 9)
		run.disk.Remove("manifest")
		run.disk.SyncAll()
		run.cutPower()
		if queued := run.Stats().Total.Queued; queued != 4 {
			t.Errorf("%d events are queued, want the 4 durable ones", queued)
		}
		if files, _ := run.disk.List(); strings.Count(fmt.Sprint(files), "set-aside-") != 1 {
			t.Errorf("want the ordinary backlog set aside: %v", files)
		}
		run.cutPower()
		run.expect("a/s", 5, 9)
	})
}

func TestSpoolOfANewerFormatIsSetAsideAndCanBeMovedBack(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		g, c := retryForeverGroup("s"), BudgetConfig{SpoolDir: t.TempDir(), SpoolBytes: 1 << 30}
		l := startRun(t, g, c, "s")
		events := l.publish(0, 10)
		l.stop(t, 10, 0)
		written, _ := os.ReadDir(c.SpoolDir)
		manifest, _ := os.ReadFile(filepath.Join(c.SpoolDir, "manifest"))
		for _, name := range []string{"manifest", spareManifest} {
			os.WriteFile(filepath.Join(c.SpoolDir, name), []byte("floe spool 9\n"), 0o600)
		}
		for i := range 2 {
			l = startRun(t, g, c)
			l.expect(t, "s", l.publish(10+i, 11+i))
			time.Sleep(time.Hour)
			checkProblem(t, l.budget, "set aside in "+c.SpoolDir)
			l.stop(t, 0, 0)
		}
		kept, _ := filepath.Glob(filepath.Join(c.SpoolDir, "set-aside-*", "*"))
		if len(kept) != len(written) {
			t.Fatalf("kept %q, want %v", kept, written)
		}
		for _, path := range kept {
			os.Rename(path, filepath.Join(c.SpoolDir, filepath.Base(path)))
		}
		os.WriteFile(filepath.Join(c.SpoolDir, "manifest"), manifest, 0o600) // as the newer release would read it
		l = startRun(t, g, c)
		l.expect(t, "s", events)
		os.Remove(filepath.Dir(kept[0]))
		if p := l.Problems(); len(p) > 0 {
			t.Errorf("problems: %q", p)
		}
		checkReleased(t, l.budget)
	})
}
