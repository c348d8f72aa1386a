package discovery

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"floe/cluster/internal/raftnet"
)

// watched is a running Service.Watch, with the numbers of its callbacks.
type watched struct {
	leaders                      *raftnet.LeaderWatch
	suspectsN4                   atomic.Bool
	rounds, withLeader, noLeader atomic.Int32
	stop                         func()
}

func (f *fixture) watch(leader string) *watched {
	ctx, cancel := context.WithCancel(f.t.Context())
	var done sync.WaitGroup
	w := &watched{leaders: raftnet.NewLeaderWatch(), stop: func() { cancel(); done.Wait() }}
	f.t.Cleanup(w.stop)
	w.leaders.Set(leader)
	done.Go(func() {
		f.Watch(ctx, Watch{
			Raft: f.raft, Leaders: w.leaders,
			Alive:      func(id string) bool { return id != "n4" || !w.suspectsN4.Load() },
			OnRound:    func([]Hello) { w.rounds.Add(1) },
			OnLeader:   func() { w.withLeader.Add(1) },
			OnNoLeader: func([]Hello, time.Duration) { w.noLeader.Add(1) },
		})
	})
	return w
}

func TestVoterWithALeaderSendsHellosRarelyAndFollowsUpOnAMiss(t *testing.T) {
	withFixture(t, func(f *fixture) {
		f.startRaft()
		f.Join = []string{"j:1", "n1:1", "n2:1"}
		f.serve(helloOf("n2"), helloOf("n3"))
		const routine, withN4 = "[j:1 n2:1 n3:1]", "[j:1 n2:1 n3:1 n4:1]"
		w := f.watch("n1")
		f.want("first round", f.callsDuring(IdleInterval), routine)
		f.want("second round", f.callsDuring(time.Second), routine)

		w.suspectsN4.Store(true)
		f.LivenessChanged.Fire()
		f.want("after gossip reports a failure", f.callsDuring(time.Second), withN4)
		f.want("warnings after one miss", f.logged("can't be reached"), 0)
		w.suspectsN4.Store(false)
		f.want("soon after the first miss", f.callsDuring(MaxInterval), withN4)
		f.want("warnings after two misses", f.logged("can't be reached"), 1)
		f.want("after the second miss", f.callsDuring(IdleInterval), withN4)
		f.serve(helloOf("n4"))
		f.want("when it is back", f.callsDuring(IdleInterval), withN4)
		f.want("afterwards", f.callsDuring(IdleInterval), routine)
		f.want("log lines", []int{f.logged("can't be reached"), f.logged("reachable again")}, "[1 1]")
		f.want("callbacks", []int32{w.rounds.Load(), w.withLeader.Load(), w.noLeader.Load()}, "[7 7 0]")
	})
}

func TestMissesAreCountedOnlyForNodesThatWereProbed(t *testing.T) {
	withFixture(t, func(f *fixture) {
		probes := []Probe{{Target: "n2:1", Err: context.Canceled}, {Target: "n3:1", Err: context.Canceled}}
		missed, newMiss := f.countMisses(map[string]int{"n3": 2, "n4": 1}, probes)
		f.want("misses", missed, "map[n2:1 n3:3 n4:1]")
		f.want("new miss", newMiss, true)
		f.countMisses(missed, []Probe{{Hello: helloOf("n2")}})
		f.want("returns logged after one miss", f.logged("reachable again"), 0)
		f.countMisses(map[string]int{"n2": 2}, []Probe{{Hello: helloOf("n2")}})
		f.want("returns logged after two", f.logged("reachable again"), 1)
	})
}

func TestLeaderSendsHellosToANonVoterThatMissesHeartbeats(t *testing.T) {
	withFixture(t, func(f *fixture) {
		f.want("error", f.startRaft()[0].AddNonvoter("n4", "n4", 0, 0).Error(), nil)
		time.Sleep(10 * time.Second)
		f.watch("n1")
		f.want("calls", f.callsDuring(0), "[n2:1 n3:1 n4:1]")
	})
}

func TestNodeWithoutALeaderSearchesWithBackoffAndReportsAfterTwoTimeouts(t *testing.T) {
	withFixture(t, func(f *fixture) {
		f.startRaft()
		w := f.watch("")
		for range 2 {
			f.want("first round", f.callsDuring(0), "[n2:1 n3:1 n4:1]")
			w.rounds.Store(0)
			w.noLeader.Store(0)
			f.callsDuring(2 * f.Election)
			f.want("several early rounds", w.rounds.Load() >= 3, true)
			f.want("early reports", w.noLeader.Load(), 0)
			f.callsDuring(10 * MaxInterval)
			f.want("a report every few seconds", w.noLeader.Load() >= 9 && w.noLeader.Load() <= 25, true)
			w.leaders.Set("n2")
			f.callsDuring(2 * MaxInterval)
			w.leaders.Set("")
		}
	})
}

func TestNonVoterContactsOtherNonVotersOnlyWhileTheVotersAreDown(t *testing.T) {
	withFixture(t, func(f *fixture) {
		f.startRaft()
		f.ID, f.Address, f.Nonce, f.Book, f.Join = "n5", "n5:1", "n5", NewBook("n5"), []string{"j:1"}
		f.configure("n1 n2 n3", "n4 n5")
		f.serve(helloOf("n4"), helloOf("j"), helloOf("n1", inCluster("d")))
		w := f.watch("n1")
		f.want("with a leader", f.callsDuring(0), "[n1:1 n2:1 n3:1]")
		f.LivenessChanged.Fire()
		f.want("after a change in gossip", f.callsDuring(time.Second), "[]")
		w.leaders.Set("")
		asksN4 := func(d time.Duration) bool { return slices.Contains(f.callsDuring(d), "n4:1") }
		f.want("asks n4 at first", asksN4(2*MaxInterval-time.Second-1), false)
		f.want("asks n4 later", asksN4(2*MaxInterval), true)
		f.serve(helloOf("n2"))
		f.callsDuring(2 * MaxInterval)
		f.want("asks n4 once a voter is back", asksN4(4*MaxInterval), false)
	})
}

func TestSearchCoversTheVotersAndASampleOfTheOthers(t *testing.T) {
	withFixture(t, func(f *fixture) {
		f.configure("", "n1 n4")
		f.want("targets without voters", f.SearchTargets(nil), "[n4:1]")
		f.configure("n1 n2 n3", "a b c d e f g")
		reached := map[string]int{}
		for range 100 {
			targets := f.SearchTargets(nil)
			f.want("targets", len(targets), 2+sampleSize)
			for _, address := range targets {
				reached[address]++
			}
		}
		f.want("nodes reached", len(reached), 9)
		f.want("rounds with n2", reached["n2:1"], 100)
	})
}

func TestWatchFindsADuplicateAndDiscardsAnInterruptedRound(t *testing.T) {
	withFixture(t, func(f *fixture) {
		f.startRaft()
		f.Join, f.delays["n2:1"] = []string{"twin:1"}, time.Hour
		f.serve(twin(func(h *Hello) { h.Uptime = time.Hour.Milliseconds() }))
		w := f.watch("")
		f.callsDuring(f.PollTimeout * 3 / 2)
		w.stop()
		f.want("stops", f.stops(), true)
		f.want("rounds", w.rounds.Load(), 1)
	})
}
