package filesync

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"

	"floe/fsm"
	"floe/routing/derive"
	"floe/scripts/floetest/fakecluster"
	"floe/scripts/floetest/virtual"
)

var secondSubscription = fsm.ChangeFacts{Changes: []derive.Change{{Kind: derive.Subscribe, SubID: 2, Endpoint: "x:1"}}}

// runSeed starts a node with a seed file, which is missing if text is empty.
func runSeed(t *testing.T, cluster Cluster, text string) *Seed {
	t.Helper()
	s := &Seed{Path: filepath.Join(t.TempDir(), "seed"), Limit: 1000, Cluster: cluster, Log: hclog.NewNullLogger()}
	if text != "" {
		if err := os.WriteFile(s.Path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	s.Run(t.Context())
	return s
}

func mapOf(records ...string) string {
	return fmt.Sprintf("meid_map|start\n%s\nmeid_map|end|%d\n", strings.Join(records, "\n"), len(records))
}

func wantLoaded(t *testing.T, s *fakecluster.Cluster, endpoint string, owners map[string]string) {
	t.Helper()
	loaded := s.View().Routes.Loaded
	gotEndpoint, gotOwners := strings.Join(loaded.Table.Endpoints(), " "), maps.Collect(loaded.MEIDs.All())
	if gotEndpoint != endpoint || !maps.Equal(gotOwners, owners) {
		t.Errorf("loaded a table to %q and the MEIDs %v, want %q and %v", gotEndpoint, gotOwners, endpoint, owners)
	}
}

func TestCorrectedSeedLoadsAroundTheMEIDsThatUsersHaveChanged(t *testing.T) {
	s := newSubscribedState(t)
	n1 := member{s, "n1"}
	first, missing := &FirstRoutes{Flag: SeedFlag, Cluster: n1}, runSeed(t, n1, "")
	commit(t, s, loadOf(mapOf("mme_ar|user:1|moved deleted own kept")))
	commit(t, s, loadOf(mapOf("mme_del|deleted")))
	wantAwaited(t, first, "--seed-routes")
	if len(missing.Problems()) != 1 {
		t.Errorf("problems = %q", missing.Problems())
	}

	runSeed(t, member{s, "n2"}, tableTo("a")+mapOf("mme_ar|seed:1|moved new", "mme_ar|seed:1|deleted", "mme_del|kept"))
	wantLoaded(t, s, "a:1", map[string]string{"moved": "user:1", "own": "user:1", "kept": "user:1", "new": "seed:1"})
	wantAwaited(t, first, "")
	if len(missing.Problems()) != 0 {
		t.Errorf("problems = %q", missing.Problems())
	}
}

func TestSeedOfOnlyMEIDsLoadsOnceAndEndsTheWait(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		s := newSubscribedState(t)
		n1, failures := member{s, "n1"}, 0
		s.Intercept(func(op fsm.Op) error {
			if op.Kind() == fsm.KindNoteFile && failures == 0 {
				failures++
				return errors.New("leader lost")
			}
			return nil
		})
		runSeed(t, n1, mapOf("mme_ar|seed:1|a"))
		wantAwaited(t, &FirstRoutes{Flag: SeedFlag, Cluster: n1}, "")

		runSeed(t, member{s, "n2"}, tableTo("b")+mapOf("mme_ar|seed:1|b"))
		wantLoaded(t, s, "", map[string]string{"a": "seed:1"})
	})
}

func TestSeedIsSkippedIfAClusterWithMEIDsHasHadRoutes(t *testing.T) {
	for _, op := range []fsm.Op{loadOf("newrt|start\nnewrt|end\n"), fsm.EstablishRoutes{}} {
		s := newSubscribedState(t)
		commit(t, s, loadOf(mapOf("mme_ar|user:1|a")))
		commit(t, s, op)
		runSeed(t, member{s, "n1"}, tableTo("b")+mapOf("mme_ar|seed:1|b"))
		wantLoaded(t, s, "", map[string]string{"a": "user:1"})
	}
}

func TestSeedYieldsToAChangeThatIsCommittedFirst(t *testing.T) {
	for _, before := range []fsm.Op{fsm.Barrier{}, loadOf(mapOf("mme_ar|user:1|a"))} {
		for text, endpoint := range map[string]string{tableTo("user"): "user:1", "": "seed:1"} {
			virtual.Test(t, func(t *testing.T) {
				s := newSubscribedState(t)
				commit(t, s, before)
				overtaken := false
				s.Intercept(func(fsm.Op) error {
					if !overtaken {
						overtaken = true
						commit(t, s, loadOf(text+mapOf("mme_ar|user:2|a")))
					}
					return nil
				})
				runSeed(t, member{s, "n1"}, tableTo("seed")+mapOf("mme_ar|seed:1|a"))
				wantLoaded(t, s, endpoint, map[string]string{"a": "user:2"})
			})
		}
	}
}

func TestWrongCountOfASeedIsReportedUntilTheNextLoad(t *testing.T) {
	s := newSubscribedState(t)
	seed := runSeed(t, member{s, "n1"}, tableTo("a")+"meid_map|start\nmme_ar|a:1|x\nmeid_map|end|2\n")
	wantLoaded(t, s, "a:1", nil)
	if got := seed.Problems(); len(got) != 1 || !strings.Contains(got[0], "wrong count") {
		t.Errorf("problems = %q", got)
	}

	commit(t, s, loadOf(mapOf("mme_ar|a:1|x")))
	if got := seed.Problems(); len(got) != 0 {
		t.Errorf("problems = %q", got)
	}
}

func TestSeedLoadsInPartOnlyIfItsRouteTableIsValid(t *testing.T) {
	const text = "newrt|start\nmse|200|%s|a:1\nnewrt|end|%d\nmeid_map|start\nmme_ar|a:1|x\nmeid_map|end|%d\n"
	for seedText, wantBlocks := range map[string]int{
		fmt.Sprintf(text, "-1", 1, 1): 2,
		fmt.Sprintf(text, "-1", 1, 2): 1,
		fmt.Sprintf(text, "-1", 2, 1): 0,
		fmt.Sprintf(text, "no", 1, 2): 0,
	} {
		s := &Seed{}
		u, err := s.parse(seedText)
		if (err != nil) != (wantBlocks == 0) || err == nil && len(u.Blocks)+len(s.leftOut) != 2 || err == nil && len(u.Blocks) != wantBlocks {
			t.Errorf("%q: %d blocks, left out %v, error %v; want %d blocks", seedText, len(u.Blocks), s.leftOut, err, wantBlocks)
		}
	}
}

func TestSeedLoadsBesideDerivedRoutesThatWereSentAndKeepChanging(t *testing.T) {
	s := newSubscribedState(t)
	commit(t, s, fsm.EstablishRoutes{})
	s.Intercept(func(fsm.Op) error {
		s.Intercept(func(op fsm.Op) error {
			t.Fatalf("a second proposal: %v", op)
			return nil
		})
		commit(t, s, secondSubscription)
		return nil
	})

	seed := runSeed(t, member{s, "n1"}, tableTo("a"))
	wantLoaded(t, s, "a:1", nil)
	if got := seed.Problems(); len(got) != 0 {
		t.Errorf("problems = %q", got)
	}
}

func TestSeedKeepsAnMEIDThatIsSetBeforeItsSecondAttempt(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		s := newSubscribedState(t)
		commit(t, s, loadOf(mapOf("mme_ar|user:1|a")))
		overtaking := []fsm.Op{secondSubscription, loadOf(mapOf("mme_ar|user:1|b"))}
		s.Intercept(func(fsm.Op) error {
			if len(overtaking) > 0 {
				commit(t, s, overtaking[0])
				overtaking = overtaking[1:]
			}
			return nil
		})
		runSeed(t, member{s, "n1"}, tableTo("seed")+mapOf("mme_ar|seed:1|a b c"))
		wantLoaded(t, s, "seed:1", map[string]string{"a": "user:1", "b": "user:1", "c": "seed:1"})
	})
}

func TestSeedThatIsTooLargeOrRefusedIsReported(t *testing.T) {
	for want, text := range map[string]string{"more than 1000 bytes": strings.Repeat(tableTo("a"), 100), "no room": tableTo("a")} {
		s := newSubscribedState(t)
		s.Intercept(func(fsm.Op) error { return &fsm.Refusal{Kind: fsm.ErrRoutes, Detail: "no room"} })
		if got := runSeed(t, member{s, "n1"}, text).Problems(); len(got) != 1 || !strings.Contains(got[0], want) {
			t.Errorf("problems = %q, want %q", got, want)
		}
	}
}
