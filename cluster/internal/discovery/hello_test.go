package discovery

import (
	"context"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"floe/cluster/logstore"
)

func TestWhatAHelloImplies(t *testing.T) {
	for name, test := range map[string]struct {
		change                 func(*Hello)
		admits, serves, stores bool
	}{
		"healthy":          {unchanged, true, true, true},
		"draining":         {func(h *Hello) { h.Draining = true }, true, true, true},
		"another cluster":  {inCluster("d"), true, false, true},
		"candidate":        {func(h *Hello) { h.Leader, h.Role = "", "candidate" }, false, true, false},
		"left":             {func(h *Hello) { h.State = logstore.Left }, false, false, false},
		"out of service":   {func(h *Hello) { h.Role = RoleOutOfService }, true, false, false},
		"full":             {func(h *Hello) { h.Full = true }, true, true, false},
		"halted":           {func(h *Hello) { h.Halted = true }, true, true, false},
		"reports a reason": {func(h *Hello) { h.CannotStore = "behind" }, true, true, false},
	} {
		h := helloOf("n2", func(h *Hello) { h.Leader = "n1" }, test.change)
		if h.CanAdmit() != test.admits || h.Serves("c") != test.serves || (h.CanStore() == nil) != test.stores {
			t.Errorf("%s: CanAdmit = %v, Serves = %v, CanStore = %v", name, h.CanAdmit(), h.Serves("c"), h.CanStore())
		}
	}
}

func TestHelloIsRecordedOnlyFromACurrentNodeOfTheCluster(t *testing.T) {
	for name, test := range map[string]struct {
		change         func(*Hello)
		sender, others bool // whose addresses are recorded
	}{
		"member":                  {unchanged, true, true},
		"this process":            {func(h *Hello) { h.Nonce = "n1" }, false, false},
		"this id":                 {func(h *Hello) { h.ID = "n1" }, false, false},
		"another cluster":         {inCluster("d"), false, false},
		"replaced":                {func(h *Hello) { h.Incarnation = 4 }, false, false},
		"newer member":            {func(h *Hello) { h.Incarnation = 6 }, true, true},
		"joiner with a taken id":  {func(h *Hello) { h.Incarnation, h.State = 6, logstore.Joining }, false, false},
		"joiner that is admitted": {func(h *Hello) { h.State = logstore.Joining }, true, true},
		"joiner with a new id":    {func(h *Hello) { h.ID, h.State = "n5", logstore.Joining }, true, true},
		"removed":                 {func(h *Hello) { h.State = logstore.Removed }, false, true},
	} {
		run(t, name, func(f *fixture) {
			h := helloOf("n2", test.change)
			h.Address, h.Addresses, h.Applied, h.VoteTerm = "moved:1", map[string]string{"n9": "n9:1"}, 7, 2
			reply, err := f.ServeHello(f.t.Context(), h.ID, h)
			f.want("error", err, nil)
			f.want("sender recorded", f.addressOf(h.ID) == "moved:1", test.sender)
			f.want("others recorded", f.addressOf("n9") != "", test.others)
			f.want("incarnation reported", reply.Admitted == 5, h.Cluster == "c" && h.ID != "n5")
			var seen *logstore.Sight
			if test.sender {
				seen = &logstore.Sight{Incarnation: h.Incarnation, Index: 7, VoteTerm: 2}
			}
			f.want("progress", reply.Seen, seen)
		})
	}
	run(t, "between new nodes", func(f *fixture) {
		f.Life.Reload(logstore.Identity{State: logstore.New})
		f.learn(Hello{ID: "n8", Addresses: map[string]string{"n9": "n9:1"}})
		f.want("address", f.addressOf("n9"), "")
	})
}

func TestOnlyTheCurrentLeaderSetsThePace(t *testing.T) {
	withFixture(t, func(f *fixture) {
		hear := func(role string, term uint64, election time.Duration) time.Duration {
			f.learn(helloOf("n2", func(h *Hello) { h.Role, h.Term, h.Election = role, term, election }))
			return f.Pace.ElectionOr(0)
		}
		f.want("before Raft runs", hear("leader", 1, time.Second), time.Second)
		term := f.startRaft()[0].CurrentTerm()
		f.want("from a follower", hear("follower", term, time.Minute), time.Second)
		f.want("from a deposed leader", hear("leader", term-1, time.Minute), time.Second)
		f.want("from the leader", hear("leader", term, time.Minute), time.Minute)
	})
}

func TestPollCountsOnlyTheIntendedNode(t *testing.T) {
	for name, change := range map[string]func(*Hello){
		"intended":        unchanged,
		"down":            func(h *Hello) { h.Address = "elsewhere:1" },
		"another id":      func(h *Hello) { h.ID = "n9" },
		"another cluster": inCluster("d"),
		"replaced":        func(h *Hello) { h.Incarnation = 4 },
	} {
		run(t, name, func(f *fixture) {
			f.serve(helloOf("n2", change))
			hellos := f.Poll(f.t.Context(), "n1", "n2")
			f.want("own hello", hellos["n1"].ID, "n1")
			f.want("n2 counts", len(hellos) == 2, name == "intended")
			f.want("n2 is recorded", second(f.Witness.Of("n2")), name == "intended")
		})
	}
	run(t, "replaced in Raft's configuration only", func(f *fixture) {
		f.serve(helloOf("n4"))
		f.want("error", f.startRaft()[0].Reconfigure(f.t.Context(), raft.AddNonvoter, "n4:6"), nil)
		f.want("responses", len(f.Poll(f.t.Context(), "n4")), 0)
		f.want("error of a node that is down", second(f.HelloTo(f.t.Context(), "n2")), "connection refused")
	})
}

func TestHellosShareTheVotersAddressesOrElseAll(t *testing.T) {
	withFixture(t, func(f *fixture) {
		f.Book.SetReplicated(map[string]string{"n2": "n2:1", "n4": "n4:1"})
		f.want("own address", f.addressOf("n1"), "n1:1")
		f.want("own address is known", second(f.AddressOf("n1")), true)
		f.want("addresses", f.VoterAddresses(), "map[n1:n1:1 n2:n2:1]")
		f.configure("", "n4")
		f.want("addresses without voters", f.VoterAddresses(), "map[n1:n1:1 n4:n4:1]")
	})
}

// outcomes lists the addresses of probes, with "!" after each that failed.
func outcomes(probes []Probe) (all []string) {
	for _, p := range probes {
		if p.Err != nil {
			p.Address += "!"
		}
		all = append(all, p.Address)
	}
	return all
}

func TestProbeReturnsFailuresAndEachOtherProcessOnce(t *testing.T) {
	withFixture(t, func(f *fixture) {
		f.serve(helloOf("n1"), helloOf("n2"), helloOf("n9"))
		f.names["all:1"], f.names["none:1"] = []string{"n9:1", "n2:1", "n1:1"}, nil
		f.Book.Heard("n3", "old:1")
		probes := f.Probe(f.t.Context(), []string{"all:1", "n2:1", "none:1", "old:1"}, nil)
		f.want("probes", outcomes(probes), "[n2:1 n9:1 none:1! old:1!]")
		f.want("responses", len(Responses(probes)), 2)
		f.want("learned address", f.addressOf("n9"), "n9:1")
		f.want("address after a failure", f.addressOf("n3"), "n3:1")
	})
}

func TestProbeEndsSoonAfterASufficientResponseOfAnotherProcess(t *testing.T) {
	for sufficient, want := range map[string]string{
		"n2": "[n2:1 n3:1]", "n1": "[n2:1 n3:1 slow:1! down:1!]", "": "[n2:1 n3:1 slow:1! down:1!]",
	} {
		run(t, sufficient, func(f *fixture) {
			f.serve(helloOf("n1"), helloOf("n2"), helloOf("n3"))
			f.delays["n3:1"], f.delays["slow:1"] = MinInterval-1, time.Hour
			f.Book.Heard("n4", "slow:1")
			ctx, cancel := context.WithTimeout(f.t.Context(), f.PollTimeout/2)
			defer cancel()
			targets := []string{"n1:1", "n2:1", "n3:1", "slow:1", "down:1"}
			f.want("probes", outcomes(f.Probe(ctx, targets, func(h Hello) bool { return h.ID == sufficient })), want)
			f.want("address of a node that was not awaited", f.addressOf("n4"), "slow:1")
		})
	}
}

func TestResolveMemberPicksANodeThatCanAdmit(t *testing.T) {
	withFixture(t, func(f *fixture) {
		f.serve(helloOf("n2"), helloOf("n3", func(h *Hello) { h.Leader = "n3" }))
		f.names = map[string][]string{"both:1": {"n2:1", "n3:1"}, "one:1": {"n3:1"}, "neither:1": {"n2:1", "n4:1"}}
		for name, want := range map[string]string{"both:1": "n3:1", "one:1": "one:1", "neither:1": "neither:1"} {
			f.want(name, f.ResolveMember(f.t.Context(), name), want)
		}
	})
}
