package handover

import (
	"os"
	"testing"
	"time"

	"floe/fsm"
)

// restartReporting stops the reports of a node, restarts it, and returns the function that stops its new reports.
func restartReporting(t *testing.T, n *node, stop func()) func() {
	stop()
	n.restart()
	return background(t, n.service.Report)
}

// strand lets g die with durable events that a knows of, and returns the function that stops a's reports.
func strand(t *testing.T, w *world) (stop func()) {
	w.g.durable = true
	stop = background(t, w.a.service.Report)
	background(t, w.g.service.Report)()
	w.locked(func() { w.g.down = true })
	pass(time.Minute)
	return stop
}

func TestReportOfStrandedDurableEventsOutlastsRestartsUntilTheyAreGivenUp(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		stop := strand(t, w)
		for range 2 {
			stop = restartReporting(t, w.a, stop)
			wantOne(t, w.a.service.Problems(), "it last reported 500 queued events")
			pass(3 * warningTime)
			wantOne(t, w.a.service.Problems(), "it last reported 500 queued events")
		}

		w.a.service.Dismiss(t.Context(), "g")
		restartReporting(t, w.a, stop)
		wantOne(t, w.a.service.Problems(), "")
		if _, err := os.Stat(w.a.service.config.StrandedFile); !os.IsNotExist(err) {
			t.Errorf("the file is left: %v", err)
		}
	})
}

func TestReportOfADeadMemberOutlastsARestartBeforeItsRemoval(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.view.Servers = append(w.view.Servers, fsm.Server{ID: "g"})
		restartReporting(t, w.a, strand(t, w))
		pass(time.Minute)
		wantOne(t, w.a.service.Problems(), "")
		wantOne(t, w.a.service.HeldBy(t.Context(), []string{"g"}), "500 durable")

		w.locked(func() { w.view.Servers = w.view.Servers[:2] })
		wantOne(t, w.a.service.Problems(), "it last reported 500 queued events")
	})
}

func TestReportIsSavedOnceAndWithoutAStop(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		defer strand(t, w)()
		path := w.a.service.config.StrandedFile
		file, err := os.Open(path) // so that its inode is not reused
		if err != nil {
			t.Fatal(err)
		}
		defer file.Close()

		pass(time.Minute)
		first, _ := file.Stat()
		if now, _ := os.Stat(path); !os.SameFile(first, now) {
			t.Error("the file was written again")
		}
	})
}

func TestRemovalWithoutAReportOutlastsARestart(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.view.Policies = []fsm.Policy{{Durable: true}}
		stop := background(t, w.a.service.Report)
		w.a.service.NoteRemoval(t.Context(), "g")
		restartReporting(t, w.a, stop)
		wantOne(t, w.a.service.Problems(), "node g was removed while it was down")
	})
}

func TestSavedReportYieldsToWhatHappenedWhileTheNodeWasDown(t *testing.T) {
	for name, member := range map[string]bool{"a former member has handed over": false, "a member has delivered": true} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world) {
				if member {
					w.view.Servers = append(w.view.Servers, fsm.Server{ID: "g"})
				} else {
					w.view.Servers[1].Voter = true
				}
				strand(t, w)()
				w.locked(func() {
					w.a.down = true
					w.g.down = false
					w.g.events = nil
				})
				w.g.restart()
				background(t, w.g.service.Report)
				pass(time.Minute)

				w.locked(func() {
					w.a.down = false
					w.b.down = true
				})
				w.a.restart()
				background(t, w.a.service.Report)
				pass(time.Minute)
				w.locked(func() {
					w.b.down = false
					w.view.Servers = w.view.Servers[:2]
				})
				pass(2 * reportInterval)
				wantOne(t, w.a.service.Problems(), "")
			})
		})
	}
}

func TestOnlyDurableEventsOfTheSameClusterAreReportedAfterARestart(t *testing.T) {
	t.Run("ordinary events", func(t *testing.T) {
		inWorld(t, func(t *testing.T, w *world) {
			stop := background(t, w.a.service.Report)
			background(t, w.g.service.Report)()
			restartReporting(t, w.a, stop)
			wantOne(t, w.a.service.Problems(), "")
		})
	})
	t.Run("another cluster", func(t *testing.T) {
		inWorld(t, func(t *testing.T, w *world) {
			strand(t, w)()
			w.view.ClusterID = "other"
			w.a.restart()
			wantOne(t, w.a.service.Problems(), "")
		})
	})
}
