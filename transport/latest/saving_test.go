package latest

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"floe/cluster/finding"
	"floe/fsm"
	"floe/scripts/floetest/virtual"
)

// testAlone runs a test with a cluster whose only voter is n1.
func testAlone(t *testing.T, test func(*network)) {
	testNetwork(t, func(n *network) {
		n.setVoters("n1")
		test(n)
	})
}

// wantFinding checks that the status has exactly one finding, with that code and text. An empty code stands for none.
func (s *testStore) wantFinding(code finding.Code, text string) {
	s.t.Helper()
	found := s.Findings()
	if code == "" && len(found) == 0 || len(found) == 1 && found[0].Code == code && strings.Contains(found[0].Text, text) {
		return
	}
	s.t.Errorf("the status has %v, want %q with %q", found, code, text)
}

func (n *network) files(id string) []string {
	paths, _ := filepath.Glob(directory(n.dirs[id]).path("*"))
	return paths
}

func TestCrashOfAllNodesKeepsTheValuesAndIsReportedForTenMinutes(t *testing.T) {
	testNetwork(t, func(n *network) {
		n1, n2 := n.start("n1"), n.start("n2")
		n1.put("a", "k.go=1", "k.stop=2")
		n2.put("a", "l.go=3")
		time.Sleep(time.Second)
		n1.kill()
		n2.kill()

		n1, n2 = n.start("n1"), n.start("n2")
		time.Sleep(time.Second)
		for _, node := range []*runningNode{n1, n2} {
			node.wantPage("a", "k.go=1 k.stop=2 l.go=3")
			node.wantFinding(finding.EventsLost, "no node has outlived a crash")
		}
		time.Sleep(refusalShown)
		n1.wantFinding("", "")
	})
}

func TestNoLossIsReportedAfterACleanStopOrACrashThatANodeOutlives(t *testing.T) {
	testNetwork(t, func(n *network) {
		n1, n2 := n.start("n1"), n.start("n2")
		n1.put("a", "k.go=1")
		time.Sleep(time.Second)
		n2.kill()
		n2 = n.start("n2")
		n2.wantFinding("", "")

		n1.put("a", "k.go=2")
		n1.stop()
		n2.stop()
		n1, n2 = n.start("n1"), n.start("n2")
		time.Sleep(time.Second)
		n1.wantFinding("", "")
		n2.wantFinding("", "")
		n2.wantValues("a", "k.go=2")
	})
}

func TestChangeOfAStableValueIsSavedAtOnceAndAnyOtherWithinASecond(t *testing.T) {
	for name, c := range map[string]struct {
		lasted, crashAfter time.Duration
		want               string
	}{
		"stable":          {stableAfter + time.Millisecond, 0, "k.mode=new"},
		"fast":            {stableAfter - time.Millisecond, saveEvery, "k.mode=new"},
		"fast, and early": {stableAfter - time.Millisecond, 0, "k.mode=old"},
	} {
		t.Run(name, func(t *testing.T) {
			testAlone(t, func(n *network) {
				commit(n.t, n.cluster, fsm.CreateTopic{Name: "other"})
				n1 := n.start("n1")
				n1.put("a", "k.mode=old")
				time.Sleep(c.lasted - 2*saveRest)
				n1.put("other", "k.mode=") // a write just before
				time.Sleep(2 * saveRest)
				n1.put("a", "k.mode=new")
				time.Sleep(c.crashAfter)
				virtual.Wait()
				n1.kill()
				n.start("n1").wantValues("a", c.want)
			})
		})
	}
}

func TestLoneNodeGivesOutOnlyNewValuesUntilAMajorityRuns(t *testing.T) {
	testNetwork(t, func(n *network) {
		n.setVoters("n1", "n2", "n3")
		n1, n2, n3 := n.start("n1"), n.start("n2"), n.start("n3")
		n1.put("a", "k.mode=old", "l.go=old")
		n1.stop()
		n2.put("a", "k.mode=new")
		time.Sleep(2 * time.Second)
		n2.kill()
		n3.kill()

		n1 = n.start("n1")
		n1.put("a", "l.stop=fresh")
		time.Sleep(time.Minute)
		n1.wantValues("a", "l.stop=fresh")
		n1.wantFinding(finding.Node, "withheld")
		if _, err := n1.Page(n1.ctx, n1.id("a"), Query{Limit: 1}); err != ErrWithheld {
			n.t.Errorf("a page: got %v, want %v", err, ErrWithheld)
		}

		n.start("n2")
		time.Sleep(2 * time.Second)
		n1.wantValues("a", "l.go=old l.stop=fresh k.mode=new")
		n1.wantFinding("", "")
	})
}

func TestNodeCountsTowardsAMajorityOnlyOnceItsFilesAreLoaded(t *testing.T) {
	c, stores := startStores(t, 2)
	voters := func(v fsm.View) *fsm.View {
		v.Servers = []fsm.Server{{ID: "n1", Voter: true}, {ID: "n2", Voter: true}, {ID: "reader"}}
		return &v
	}
	behind := voters(*c.View())
	commit(t, c, fsm.Barrier{})
	current, d := voters(*c.View()), new(memoryDisk)

	former := startSaving(t, c.View, d)
	former.put("a", "k.go=saved")
	former.saveTo(d)

	n1, n2 := stores[0], stores[1]
	n1.config.View = func() *fsm.View { return current }
	n2.config.View = func() *fsm.View { return behind }
	files, _ := d.read()
	n1.resume("n1", found{saved: newSaved()})
	n2.resume("n2", files)
	n1.clock.era = n2.clock.era
	n1.load(false)
	n2.load(false)
	streams := connectAll(n1, n2)
	if !n1.lacksMajority {
		t.Error("a node has a majority without the other's files")
	}

	behind = current
	n2.load(false)
	carry(streams...)
	n1.wantValues("a", "k.go=saved")
}

func TestNonVoterDoesNotCountTowardsAMajorityAndTheCrashIsReportedFromThen(t *testing.T) {
	testNetwork(t, func(n *network) {
		n.members = append(n.members, fsm.Server{ID: "n3"})
		n1, n2, n3 := n.start("n1"), n.start("n2"), n.start("n3")
		n1.put("a", "k.go=1")
		time.Sleep(time.Second)
		for _, node := range []*runningNode{n1, n2, n3} {
			node.kill()
		}

		n1, n3 = n.start("n1"), n.start("n3")
		time.Sleep(2 * refusalShown)
		n1.wantValues("a", "")
		n3.wantValues("a", "")

		n.start("n2")
		time.Sleep(time.Minute)
		n3.wantValues("a", "k.go=1")
		n1.wantFinding(finding.EventsLost, "crash")
	})
}

func TestFilesWaitForAViewThatIsAsRecentOrCurrent(t *testing.T) {
	for name, c := range map[string]struct {
		catchUp func(*network)
		wantNew string
	}{
		"replay":   {func(n *network) { commit(n.t, n.cluster, fsm.CreateTopic{Name: "new"}) }, "k.go=2"},
		"recovery": {func(n *network) { n.hasQuorum.Store(true) }, ""},
	} {
		t.Run(name, func(t *testing.T) {
			testAlone(t, func(n *network) {
				behind := n.cluster
				n.cluster = newCluster(n.t, "c", "a", "new")
				n1 := n.start("n1")
				n1.put("a", "k.go=1", "l.go=1")
				n1.put("new", "k.go=2")
				n1.stop()

				n.cluster = behind
				n1 = n.start("n1")
				n1.put("a", "k.go=3")
				n1.stop()

				n1 = n.start("n1")
				time.Sleep(time.Minute)
				n1.wantValues("a", "")
				n1.wantFinding(finding.Node, "withheld")
				c.catchUp(n)
				time.Sleep(time.Second)
				n1.wantValues("a", "l.go=1 k.go=3")
				n1.wantValues("new", c.wantNew)
				if files := n.files("n1"); len(files) != 1 {
					n.t.Errorf("the files are %q", files)
				}
			})
		})
	}
}

func TestFilesOfAnotherClusterAreNotLoaded(t *testing.T) {
	testAlone(t, func(n *network) {
		n1 := n.start("n1")
		n1.put("a", "k.go=1")
		time.Sleep(time.Second)
		n1.kill()

		n.cluster, n.view = newCluster(n.t, "another", "a"), nil
		n1 = n.start("n1")
		n1.wantValues("a", "")
		n1.wantFinding("", "")
	})
}

func TestClusterWithoutThePolicyHasNoFiles(t *testing.T) {
	testAlone(t, func(n *network) {
		n1 := n.start("n1")
		n1.put("a", "k.go=1")
		commit(n.t, n.cluster, fsm.DropPolicy{Pattern: ">"})
		time.Sleep(time.Second)
		if entries, _ := os.ReadDir(n.dirs["n1"]); len(entries) > 0 {
			n.t.Errorf("the data directory has %v", entries)
		}

		commit(n.t, n.cluster, setLatest("a"))
		n1.put("a", "k.go=2")
		n1.stop()
		n.start("n1").wantValues("a", "k.go=2")
	})
}

func TestStopSavesTheValuesIfTheOtherNodeDoesNotAnswer(t *testing.T) {
	testAlone(t, func(n *network) {
		n1 := n.start("n1")
		n1.addOutlet()
		n1.put("a", "k.go=1")

		ctx, cancel := context.WithTimeout(n1.ctx, time.Second)
		defer cancel()
		n1.Stop(ctx)
		n1.kill()
		n1 = n.start("n1")
		n1.wantValues("a", "k.go=1")
		n1.wantFinding("", "")
	})
}

func TestFailedWriteIsReportedAndRetried(t *testing.T) {
	testAlone(t, func(n *network) {
		n1 := n.start("n1")
		n1.put("a", "k.go=1", "l.go=1")
		time.Sleep(time.Minute)
		if err := os.Remove(n.files("n1")[0]); err != nil {
			n.t.Fatal(err)
		}

		n1.put("a", "k.go=2")
		virtual.Wait()
		n1.wantFinding(finding.Node, "cannot be saved")
		time.Sleep(2 * saveEvery)
		n1.wantFinding("", "")
		n1.kill()
		n.start("n1").wantValues("a", "l.go=1 k.go=2")
	})
}

func TestDamagedFilesAreSetAsideAndReported(t *testing.T) {
	testAlone(t, func(n *network) {
		n1 := n.start("n1")
		n1.put("a", "k.go=1")
		n1.stop()
		path := n.files("n1")[0]
		content, _ := os.ReadFile(path)
		content[len(recordMagic)+20]++
		if err := os.WriteFile(path, content, 0o600); err != nil {
			n.t.Fatal(err)
		}

		n1 = n.start("n1")
		n1.wantValues("a", "")
		n1.wantFinding(finding.Node, "moved to "+filepath.Join(n.dirs["n1"], damagedPrefix))
		if kept, _ := filepath.Glob(filepath.Join(n.dirs["n1"], damagedPrefix+"*", filepath.Base(path))); len(kept) != 1 {
			n.t.Errorf("set aside: %q", kept)
		}

		n1.put("a", "k.go=2")
		time.Sleep(refusalShown)
		n1.wantFinding("", "")
		n1.stop()
		n.start("n1").wantValues("a", "k.go=2")
	})
}

func TestFileOfTheLastReleaseReplacesThoseFromBeforeADowngrade(t *testing.T) {
	testAlone(t, func(n *network) {
		n.cluster = newCluster(n.t, "c", "a", "b")
		n1 := n.start("n1")
		n1.put("a", "k.stop=outdated", "gone.go=outdated")
		n1.stop()

		content, _ := os.ReadFile("testdata/latest-values.1")
		whole := filepath.Join(n.dirs["n1"], wholeFileName)
		if err := os.WriteFile(whole, content, 0o600); err != nil {
			n.t.Fatal(err)
		}
		for range 2 {
			n1 = n.start("n1")
			n1.wantValues("a", "k.release=1 k.stop=2")
			n1.wantFinding("", "")
			n1.stop()
		}
		mark, _ := os.ReadFile(whole)
		if f := newSaved(); f.addWholeFile(mark) != nil || len(f.values()) > 0 {
			n.t.Errorf("the old release would read %q, want an intact file without values", mark)
		}
	})
}

func TestFilesFromBeforeADowngradeAndACrashAreSetAside(t *testing.T) {
	testAlone(t, func(n *network) {
		n1 := n.start("n1")
		n1.put("a", "k.go=outdated")
		n1.stop()
		if err := os.Remove(directory(n.dirs["n1"]).wholeFile()); err != nil { // as v0.16.0 does at its start
			n.t.Fatal(err)
		}

		n1 = n.start("n1")
		n1.wantValues("a", "")
		n1.wantFinding(finding.Node, "v0.16.0 has run since")
		n1.put("a", "l.go=1")
		n1.stop()
		n.start("n1").wantValues("a", "l.go=1")
	})
}

func TestCrashIsNotReportedIfTheValuesShowThatANodeHasOutlivedIt(t *testing.T) {
	testNetwork(t, func(n *network) {
		n1, n2 := n.start("n1"), n.start("n2")
		n1.put("a", "k.go=1")
		time.Sleep(time.Second)
		n2.kill()
		time.Sleep(2 * stableAfter)
		n1.put("a", "k.go=2")
		n1.stop()

		n1, n2 = n.start("n1"), n.start("n2")
		time.Sleep(time.Second)
		n2.wantValues("a", "k.go=2")
		n1.wantFinding("", "")
		n2.wantFinding("", "")
	})
}
