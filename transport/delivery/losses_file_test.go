package delivery

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"floe/cluster/finding"
	"floe/transport/delivery/internal/spool"
)

func TestDeletedDurableSpoolIsReportedUntilARestartAndForAtLeastTenMinutes(t *testing.T) {
	withDurableTopic(t, func(t *testing.T, run *durableRun) {
		data := t.TempDir()
		dir := filepath.Join(data, "spool")
		restart := func(when string, deleted bool, want int) {
			t.Helper()
			run.crash()
			if deleted {
				os.RemoveAll(dir)
			}
			run.syncedRun = startOn(t, run.g, BudgetConfig{DataDir: data, SpoolDir: dir, SpoolBytes: 1 << 20}, spool.Dir(dir))
			if got := run.recentLosses().Problems(); len(got) != want {
				t.Fatalf("%s: %q", when, got)
			}
		}
		restart("first start", false, 0)
		restart("never held an event", true, 0)
		run.acknowledged("a", 0, 3)
		restart("intact", false, 0)
		run.crash()
		moved := filepath.Join(t.TempDir(), "spool")
		if err := os.Rename(dir, moved); err != nil {
			t.Fatal(err)
		}
		dir = moved
		restart("moved", false, 0)
		run.crash()
		if err := os.Rename(dir, dir+".disk"); err != nil {
			t.Fatal(err)
		}
		restart("not mounted", false, 1)
		run.crash()
		if err := errors.Join(os.RemoveAll(dir), os.Rename(dir+".disk", dir)); err != nil {
			t.Fatal(err)
		}
		restart("mounted", false, 0)
		restart("still mounted", false, 0)
		restart("deleted", true, 1)
		run.acknowledged("a", 3, 6)
		restart("has new backlogs", false, 1)
		time.Sleep(lossShown - time.Minute)
		run.budget.reportDrop(&Owner{Kind: "subscriber", Topic: "a", Name: "s"}, 1, os.ErrInvalid)
		restart("two losses", false, 2)
		time.Sleep(time.Minute)
		restart("the first has ended", false, 1)
		time.Sleep(lossShown)
		restart("both have ended", false, 0)
		restart("deleted again", true, 1)
		time.Sleep(2 * lossShown)
		if found := run.Findings(); !found.Has(finding.EventsStranded) {
			t.Errorf("a spool that is still missing is not reported as stranded: %q", found)
		}
		restart("given up", false, 0)
	})
}

func TestLossWithAConnectionKeepsItsSeverityAcrossARestart(t *testing.T) {
	for _, expected := range []bool{false, true} {
		config := BudgetConfig{DataDir: t.TempDir(), SpoolDir: t.TempDir()}
		for _, events := range []int{3, 0} {
			b := NewBudget(config)
			if err := b.Open(); err != nil {
				t.Fatal(err)
			}
			b.NewQueue(Limits{}, Owner{Kind: "stream"}).ReportDisconnect(events, "closed", expected == (events > 0))
			found := b.losses.describe("n1")
			problems, warnings := found.Problems(), found.Warnings()
			b.Close()
			if len(problems)+len(warnings) != 1 || expected != (len(warnings) == 1) {
				t.Errorf("expected %v: problems %q, warnings %q", expected, problems, warnings)
			}
		}
	}
}
