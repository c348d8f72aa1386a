package discovery

import (
	"testing"

	"floe/cluster/internal/lifecycle"
	"floe/cluster/internal/raftnet"
	"floe/cluster/internal/rpc"
	"floe/cluster/logstore"
)

func TestDataIsOutdatedIfAPeerRecordedMoreProgress(t *testing.T) {
	for name, test := range map[string]struct {
		seen  *logstore.Sight
		state logstore.Phase
		older bool
	}{
		"nothing seen":        {nil, logstore.Member, false},
		"as it is":            {&logstore.Sight{Incarnation: 5, Index: 100, VoteTerm: 3}, logstore.Member, false},
		"less":                {&logstore.Sight{Incarnation: 5, Index: 99, VoteTerm: 2}, logstore.Member, false},
		"more entries":        {&logstore.Sight{Incarnation: 5, Index: 101, VoteTerm: 3}, logstore.Member, true},
		"a later vote":        {&logstore.Sight{Incarnation: 5, Index: 100, VoteTerm: 4}, logstore.Member, true},
		"while it joins":      {&logstore.Sight{Incarnation: 5, Index: 101}, logstore.Joining, true},
		"of its former life":  {&logstore.Sight{Incarnation: 4, Index: 900, VoteTerm: 9}, logstore.Member, false},
		"of a node that left": {&logstore.Sight{Incarnation: 5, Index: 900}, logstore.Left, false},
	} {
		s := &Service{
			Life:        lifecycle.NewMachine("", logstore.Identity{State: test.state, Incarnation: "5", VoteTerm: 3}, false),
			Raft:        func() *raftnet.Raft { return nil },
			StoredIndex: func() (uint64, error) { return 100, nil },
		}
		s.checkOutdated(Hello{ID: "n2", Seen: test.seen})
		if got := len(s.Life.Failed()) == 1; got != test.older {
			t.Errorf("%s: outdated = %v, want %v", name, got, test.older)
		}
	}
}

func TestHelloOnBehalfOfAnotherNodeIsRefused(t *testing.T) {
	if _, err := new(Service).ServeHello(t.Context(), "n2", Hello{ID: "n3"}); rpc.CodeOf(err) != rpc.CodeInvalid {
		t.Errorf("error = %v, want code invalid", err)
	}
}

func TestWitnessRecordOnlyGrowsWithinAnIncarnation(t *testing.T) {
	w := &Witness{nodes: map[string]logstore.Sight{}}
	w.Acked("n", 5) // ignored, because the node has no record yet
	for _, step := range []struct{ observed, want logstore.Sight }{
		{logstore.Sight{Incarnation: 1, Index: 10, VoteTerm: 2}, logstore.Sight{Incarnation: 1, Index: 10, VoteTerm: 2}},
		{logstore.Sight{Incarnation: 1, Index: 8, VoteTerm: 3}, logstore.Sight{Incarnation: 1, Index: 10, VoteTerm: 3}},
		{logstore.Sight{Incarnation: 2}, logstore.Sight{Incarnation: 2}},
		{logstore.Sight{Incarnation: 1, Index: 99}, logstore.Sight{Incarnation: 2}},
	} {
		w.Observe("n", step.observed)
		if got, _ := w.Of("n"); got != step.want {
			t.Errorf("after %+v: got %+v, want %+v", step.observed, got, step.want)
		}
	}
	w.Acked("n", 7)
	w.Acked("n", 6)
	if got, _ := w.Of("n"); got.Index != 7 {
		t.Errorf("acknowledged up to %d, want 7", got.Index)
	}
}
