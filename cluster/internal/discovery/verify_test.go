package discovery

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"floe/cluster/internal/lifecycle"
	"floe/cluster/internal/raftnet"
	"floe/cluster/internal/raftnet/rafttest"
	"floe/cluster/logstore"
	"floe/fsm"
)

func TestNodeVotesOnceAMajorityHasResponded(t *testing.T) {
	for _, test := range []struct {
		voters, nonVoters, responding string
		votes                         bool
	}{
		{"", "", "", false},
		{"n1", "n2", "", true},
		{"n1 n2", "", "", false},
		{"n1 n2 n3", "n4", "n4", false},
		{"n1 n2 n3", "", "n3", true},
		{"n1 n2 n3 n4", "", "n2", false},
		{"n1 n2 n3 n4 n5", "", "n2 n3", true},
		{"n2", "n1", "", false},
		{"n2", "n1", "n2", true},
	} {
		run(t, fmt.Sprint(test), func(f *fixture) {
			f.configure(test.voters, test.nonVoters)
			for id := range strings.FieldsSeq(test.responding) {
				f.serve(helloOf(id))
			}
			f.want("error", f.CheckStart(f.t.Context()), nil)
			f.want("votes", f.MayVote() == nil, test.votes)
			f.ResetVerified()
			f.want("votes after a reset", f.MayVote() == nil, false)
		})
	}
	run(t, "bootstrapping", func(f *fixture) {
		f.configure("", "")
		f.setIdentity(func(id *logstore.Identity) { id.State, id.PromisedTo = logstore.Joining, "founding" })
		f.tryVerify(f.t.Context())
		f.want("MayVote", f.MayVote(), nil)
	})
}

func TestOneContradictionOutweighsAMajority(t *testing.T) {
	for _, seen := range []logstore.Sight{{Incarnation: 5, Index: 101}, {Incarnation: 5, VoteTerm: 4}} {
		run(t, fmt.Sprint(seen), func(f *fixture) {
			f.startRaft()
			f.Address = "moved:1" // a check for a duplicate comes first
			f.serve(helloOf("n2"), helloOf("n3", func(h *Hello) { h.Seen = &seen }))
			want := OutdatedError{Witness: "n3", Seen: seen, Index: 100, VoteTerm: 3}
			if err, ok := f.CheckStart(f.t.Context()).(*OutdatedError); !ok || *err != want {
				f.t.Errorf("error = %#v, want %#v", err, want)
			}
			f.want("verified", f.Verified(), false)
		})
	}
}

func TestUnreadableLogIsNotTakenForAnOutdatedOne(t *testing.T) {
	withFixture(t, func(f *fixture) {
		reads, last := 0, f.startRaft()[0].LastIndex()
		f.StoredIndex = func() (uint64, error) { reads++; return 0, errors.New("unreadable") }
		f.checkOutdated(Hello{Seen: &logstore.Sight{Incarnation: 5, Index: last, VoteTerm: 3}})
		f.want("disk reads for an ordinary hello", reads, 0)
		f.checkOutdated(Hello{Seen: &logstore.Sight{Incarnation: 5, Index: last + 1}})
		f.want("stops", f.stops(), false)
	})
}

func TestNodeDoesNotVoteBeforeItsLogReachesItsJoin(t *testing.T) {
	for name, test := range map[string]struct {
		issuedAt        uint64
		err             error
		recorded, votes bool
	}{
		"reached":      {100, nil, false, true},
		"not reached":  {101, nil, false, false},
		"unreadable":   {100, errors.New("unreadable"), false, false},
		"in the state": {101, nil, true, true},
	} {
		run(t, name, func(f *fixture) {
			incarnation := lifecycle.NewIncarnation(test.issuedAt)
			f.setIdentity(func(id *logstore.Identity) { id.Incarnation = fmt.Sprint(incarnation) })
			f.StoredIndex = func() (uint64, error) { return 100, test.err }
			if test.recorded {
				rafttest.Apply(f.t, f.State, fsm.SetMember{Member: fsm.Member{ID: "n1", Incarnation: incarnation}})
			}
			f.serve(helloOf("n2"))
			f.tryVerify(f.t.Context())
			f.want("verified", f.Verified(), test.votes)
		})
	}
}

func TestVerificationRetriesUntilItSucceedsOrIsCancelled(t *testing.T) {
	withFixture(t, func(f *fixture) {
		f.serve(helloOf("n2"))
		f.delays["n3:1"] = time.Hour
		ctx, cancel := context.WithTimeout(f.t.Context(), f.PollTimeout/2)
		defer cancel()
		f.VerifyDataIsCurrent(ctx)
		f.want("verified by an interrupted poll", f.Verified(), false)

		clear(f.hellos)
		clear(f.delays)
		start := time.Now()
		time.AfterFunc(time.Minute, func() { f.serve(helloOf("n2")) })
		ctx, cancel = context.WithTimeout(f.t.Context(), 2*time.Minute)
		defer cancel()
		f.VerifyDataIsCurrent(ctx)
		f.want("verified within a second", f.Verified() && time.Since(start) <= 61*time.Second, true)
	})
}

func TestVotersOfALogThatIsAheadCountUntilTheNodeHasCaughtUp(t *testing.T) {
	withFixture(t, func(f *fixture) {
		ctx, own := f.t.Context(), f.startRaft()[0].Position()
		report := func(id string, ahead uint64, voters ...string) {
			h := helloOf(id)
			h.Electorate = &Electorate{Voters: voters, Log: raftnet.Position{Term: own.Term, Index: own.Index + ahead}}
			f.serve(h)
			f.learn(h)
			f.tryVerify(ctx)
		}
		check := func(when, voters string, verified bool) {
			f.t.Helper()
			f.want("voters "+when, f.Voters(), voters)
			f.want("verified "+when, f.Verified(), verified)
		}
		report("n5", 0, "n1", "n5")
		report("n6", 1)
		check("without a newer list", "[n1 n2 n3]", false)
		report("n6", 2, "n1", "n7", "n8")
		check("without a majority", "[n1 n7 n8]", false)
		report("n5", 1, "n1", "n2", "n5")
		for range 50 { // in any order of the reports
			check("with a majority of one list", "[n1 n7 n8]", true)
		}
		f.ResetVerified()
		check("after a reset", "[n1 n2 n3]", false)
		report("n5", 1, "n1", "n2", "n5")
		f.want("barrier", f.raft.Barrier(0).Error(), nil)
		check("after catching up", "[n1 n2 n3]", true)
	})
}

func TestOnlyANodeWithoutALeaderIsToldTheVoters(t *testing.T) {
	withFixture(t, func(f *fixture) {
		own := &Electorate{Voters: []string{"n1", "n2", "n3"}, Log: f.startRaft()[0].Position()}
		for leader, want := range map[string]*Electorate{"": own, "n1": nil} {
			reply, _ := f.ServeHello(f.t.Context(), "n2", helloOf("n2", func(h *Hello) { h.Leader = leader }))
			f.want("electorate", reply.Electorate, want)
		}
	})
}

func TestWitnessIsStoredAfterAChangeAndLoadedForItsCluster(t *testing.T) {
	withFixture(t, func(f *fixture) {
		f.Dir = f.t.TempDir()
		stored := func(cluster string) uint64 {
			seen, _ := LoadWitness(f.Dir, cluster, f.Log).Of("n2")
			return seen.Index
		}
		f.Witness.Observe("n2", logstore.Sight{Index: 7})
		f.SaveWitness(false)
		f.want("index while the disk is not writable", stored("c"), 0)
		f.SaveWitness(true)
		f.want("index once it is", stored("c"), 7)
		f.Witness.Acked("n2", 8)
		f.SaveWitness(true)
		f.want("acknowledged index", stored("c"), 8)
		f.want("index for another cluster", stored("d"), 0)
		f.want("warnings", f.logged("WARN"), 0)

		f.want("error", os.WriteFile(filepath.Join(f.Dir, "witness.json"), []byte("{"), 0o600), nil)
		f.Witness.Observe("n2", logstore.Sight{Index: 8})
		f.Witness.Acked("n2", 8)
		f.Witness.Acked("n9", 8)
		f.SaveWitness(true) // nothing has changed
		f.want("index in a corrupt file", stored("c"), 0)
		f.want("warnings", f.logged("is lost"), 1)

		f.Dir = filepath.Join(f.Dir, "witness.json")
		f.Witness.Acked("n2", 9)
		f.SaveWitness(true)
		f.want("warnings", f.logged("cannot store"), 1)
	})
}

func TestStartIsRefusedBesideAReleaseThatIsTooOld(t *testing.T) {
	tooOld := func(h *Hello) { h.Supports, h.Program = fsm.OldestPeer-1, "v0.10.0" }
	for name, test := range map[string]struct {
		version uint32
		other   Hello
		refused bool
	}{
		"voter":                  {fsm.OldestPeer - 1, helloOf("n2", tooOld), true},
		"in the join list":       {3, helloOf("n4", tooOld), true},
		"oldest release":         {3, helloOf("n2"), false},
		"version already raised": {fsm.OldestPeer, helloOf("n2", tooOld), false},
		"halted at the raise":    {3, helloOf("n2", tooOld, func(h *Hello) { h.Halted = true }), false},
		"removed":                {3, helloOf("n4", tooOld, func(h *Hello) { h.State = logstore.Removed }), false},
	} {
		run(t, name, func(f *fixture) {
			rafttest.Apply(f.t, f.State, fsm.Init{ClusterID: "c", Version: test.version})
			f.Join = []string{"n4:1"}
			f.serve(test.other, helloOf("n3"))
			err := f.CheckStart(f.t.Context())
			want := fmt.Sprintf("node %[1]s at %[1]s:1 runs floe v0.10.0", test.other.ID)
			if (err != nil) != test.refused || err != nil && !strings.HasPrefix(err.Error(), want) {
				f.t.Errorf("got %v", err)
			}
		})
	}
}
