package discovery

import (
	"errors"
	"fmt"
	"testing"

	"floe/cluster/internal/lifecycle"
	"floe/cluster/logstore"
)

// twin returns the hello of an older process with n1's id and incarnation, with changes.
func twin(changes ...func(*Hello)) Hello {
	older := func(h *Hello) { h.Nonce, h.Address, h.Uptime = "z", "twin:1", 1001 }
	return helloOf("n1", append([]func(*Hello){older}, changes...)...)
}

func TestYoungerOfTwoProcessesStopsHoweverItMeetsTheOther(t *testing.T) {
	bound := func(err error) bool {
		duplicate, ok := err.(*DuplicateIDError)
		return ok && duplicate.Bound && duplicate.Address != ""
	}
	meetings := map[string]func(*fixture, Hello) (stops bool){
		"join list": func(f *fixture, h Hello) bool {
			f.Join = []string{h.Address}
			return bound(f.CheckStart(f.t.Context()))
		},
		"recorded address": func(f *fixture, h Hello) bool {
			f.Address, f.hellos["n1:1"] = "moved:1", h
			return bound(f.CheckStart(f.t.Context()))
		},
		"its hello": func(f *fixture, h Hello) bool {
			f.checkDuplicates(f.t.Context(), []Hello{helloOf("n3"), h})
			return f.stops()
		},
		"another node's hello": func(f *fixture, h Hello) bool {
			f.checkDuplicates(f.t.Context(), []Hello{{Cluster: "c", Addresses: map[string]string{"n1": h.Address}}})
			return f.stops()
		},
	}
	for name, test := range map[string]struct {
		change func(*Hello)
		stops  bool
	}{
		"older":                 {unchanged, true},
		"younger":               {func(h *Hello) { h.Uptime, h.Nonce = 999, "a" }, false},
		"as old, smaller nonce": {func(h *Hello) { h.Uptime, h.Nonce = 1000, "a" }, true},
		"as old, larger nonce":  {func(h *Hello) { h.Uptime = 1000 }, false},
		"this process":          {func(h *Hello) { h.Nonce = "n1" }, false},
		"another id":            {func(h *Hello) { h.ID = "n9" }, false},
		"another cluster":       {inCluster("d"), false},
		"another incarnation":   {func(h *Hello) { h.Incarnation = 4 }, false},
		"left":                  {func(h *Hello) { h.State = logstore.Left }, false},
	} {
		for how, meet := range meetings {
			run(t, name+"/"+how, func(f *fixture) {
				f.serve(twin(test.change))
				f.want("stops", meet(f, twin(test.change)), test.stops)
			})
		}
	}
}

func TestOnlyAnotherAddressInTheOwnClusterIsCheckedForADuplicate(t *testing.T) {
	withFixture(t, func(f *fixture) {
		f.checkDuplicates(f.t.Context(), []Hello{helloOf("n1"), helloOf("n2"), twin(inCluster("d"))})
		f.want("error", f.CheckStart(f.t.Context()), nil)
		f.want("calls", f.callsDuring(0), "[n2:1 n3:1]")
	})
}

func TestNewNodeYieldsItsIDToAMemberOrAnOlderProcess(t *testing.T) {
	withFixture(t, func(f *fixture) {
		for _, test := range []struct {
			other Hello
			taken bool
		}{
			{Hello{ID: "n1", State: logstore.Member}, true},
			{Hello{ID: "n1", State: logstore.New, Uptime: 1001}, true},
			{Hello{ID: "n1", State: logstore.New}, false},
			{Hello{ID: "n1", State: logstore.Removed, Uptime: 1001}, false},
			{Hello{ID: "n2", State: logstore.Member, Uptime: 1001}, false},
		} {
			err, taken := f.CheckIDUnused([]Hello{test.other}).(*DuplicateIDError)
			if taken != test.taken || taken && err.Bound {
				f.t.Errorf("%+v: error = %#v", test.other, err)
			}
		}
	})
}

func TestStartFailsIfOnlyAnotherClusterResponds(t *testing.T) {
	for name, test := range map[string]struct {
		clusters     map[string]string // by node; j1 and j2 are in the join list, and n2 is in the address book
		fails, warns bool
	}{
		"no response":           {nil, false, false},
		"a new node":            {map[string]string{"j1": ""}, false, false},
		"an earlier generation": {map[string]string{"j1": "c"}, false, false},
		"another cluster":       {map[string]string{"j1": "d", "n2": "d"}, true, false},
		"both in the join list": {map[string]string{"j1": "d", "j2": "c#1-a"}, false, true},
		"its own in the book":   {map[string]string{"j1": "d", "n2": "c#1-a"}, false, true},
		"a later generation":    {map[string]string{"j1": "c#2-b", "n2": "c#1-a"}, true, false},
	} {
		run(t, name, func(f *fixture) {
			f.setIdentity(func(id *logstore.Identity) { id.ClusterID = "c#1-a" })
			f.Join = []string{"j1:1", "j2:1"}
			for id, cluster := range test.clusters {
				// Nodes that have left stay out of the address book.
				f.serve(helloOf(id, inCluster(cluster), func(h *Hello) { h.State = logstore.Left }))
			}
			var want error
			if test.fails {
				want = &OtherClusterError{Theirs: test.clusters["j1"], Address: "j1:1"}
			}
			f.want("error", f.CheckStart(f.t.Context()), want)
			f.want("warning", f.logged("another cluster") == 1, test.warns)
		})
	}
}

func TestActiveNodeStopsOnceANewerIncarnationIsAdmitted(t *testing.T) {
	for name, test := range map[string]struct {
		state    logstore.Phase
		rejoin   bool
		cluster  string
		admitted uint64
		stops    bool
	}{
		"replaced":           {logstore.Member, false, "c", 6, true},
		"current":            {logstore.Member, false, "c", 5, false},
		"in another cluster": {logstore.Member, false, "d", 6, false},
		"removed":            {logstore.Removed, false, "c", 6, false},
		"rejoining":          {logstore.Removed, true, "c", 6, true},
		"new":                {logstore.New, true, "c", 6, false},
	} {
		for how, contact := range map[string]func(*fixture){
			"probe":           func(f *fixture) { f.Probe(f.t.Context(), []string{"n2:1"}, nil) },
			"duplicate check": func(f *fixture) { f.want("error", f.CheckDuplicateAt(f.t.Context(), "n2:1"), nil) },
		} {
			run(t, name+"/"+how, func(f *fixture) {
				f.Life = lifecycle.NewMachine("", logstore.Identity{ClusterID: "c", State: test.state, Incarnation: "5"}, test.rejoin)
				f.serve(helloOf("n2", inCluster(test.cluster), func(h *Hello) { h.Admitted = test.admitted }))
				contact(f)
				f.want("stops", f.stops(), test.stops)
			})
		}
	}
}

func TestStartOnlyWarnsOfVotersThatHaveStartedEmpty(t *testing.T) {
	for name, test := range map[string]struct {
		voters   string
		at       string // the node whose address has the other cluster
		cluster  string
		size     int
		backup   string
		noLeader bool
		fails    bool
	}{
		"the rest of three":                  {voters: "n1 n2 n3", at: "n2", cluster: "d", size: 3, noLeader: true},
		"an unrelated node without a leader": {voters: "n1 n2 n3", at: "x", cluster: "d", size: 3, noLeader: true, fails: true},
		"a restored node without a leader":   {voters: "n1 n2 n3", at: "n2", cluster: "d", size: 3, backup: "b", noLeader: true, fails: true},
		"one of three":                       {voters: "n1 n2 n3", at: "n2", cluster: "d", size: 1},
		"the only voter":                     {voters: "n2", at: "n2", cluster: "d", size: 1},
		"two of five":                        {voters: "n1 n2 n3 n5 n6", at: "n2", cluster: "d", size: 2},
		"two of three":                       {voters: "n1 n2 n3", at: "n2", cluster: "d", size: 2, fails: true},
		"three of five":                      {voters: "n1 n2 n3 n5 n6", at: "n2", cluster: "d", size: 3, fails: true},
		"a non-voter":                        {voters: "n1 n2 n3", at: "n4", cluster: "d", size: 1, fails: true},
		"an unrelated node":                  {voters: "n1 n2 n3", at: "x", cluster: "d", size: 1, fails: true},
		"a restored node":                    {voters: "n1 n2 n3", at: "n2", cluster: "d", size: 1, backup: "b", fails: true},
		"a recovered cluster":                {voters: "n1 n2 n3", at: "n2", cluster: "c#1-a", size: 1, fails: true},
	} {
		run(t, name, func(f *fixture) {
			f.configure(test.voters, "n4")
			other := helloOf(test.at, inCluster(test.cluster))
			other.Backup = test.backup
			if !test.noLeader {
				other.Leader = test.at
			}
			other.Addresses = map[string]string{}
			for i := range test.size {
				other.Addresses[fmt.Sprint(i)] = fmt.Sprint(i, ":1")
			}
			f.serve(other)
			f.Join = []string{other.Address}

			err := f.CheckStart(f.t.Context())
			f.want("fails", errors.As(err, new(*OtherClusterError)), test.fails)
			f.want("warning", f.logged("another cluster") == 1, !test.fails)
		})
	}
}

func TestStartFailsIfAnUnrelatedClusterIsListedBesideAnEmptiedVoter(t *testing.T) {
	for _, join := range [][]string{{"x:1", "n2:1"}, {"n2:1", "x:1"}} {
		withFixture(t, func(f *fixture) {
			f.serve(helloOf("n2", inCluster("d")), helloOf("x", inCluster("e")))
			f.Join = join
			f.want("error", f.CheckStart(f.t.Context()), &OtherClusterError{Theirs: "e", Address: "x:1"})
		})
	}
}
