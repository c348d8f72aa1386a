package cluster

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"floe/scripts/floetest"
	"floe/scripts/floetest/needs"
	"floe/transport/http/api"
)

// With one of two nodes down, the error gives the reachable and required voters, the last leader, and a remedy that
// works.
func TestNoQuorumErrorNamesVotersAndRemedy(t *testing.T) {
	t.Parallel()
	c := floetest.StartCluster(t, 2)
	leader := c.WaitLeader()
	rest := c.Followers()[0]
	leader.Kill()
	rest.WaitStatus("without a leader", func(s api.Status) bool { return s.Leader == "" })
	want := "no quorum: 1 of 2 voters reachable, 2 needed, last leader " + leader.ID + "; start 1 more, or see floe recover if they are permanently lost"
	wantExit(t, rest.Floe("create", "A"), 4, "error: "+want+"\n")
	if _, err := rest.Client(floetest.Patience).Create(t.Context(), "A"); err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("over HTTP: %v, want %q", err, want)
	}
	leader.Start("--join", c.Peers())
	c.WaitVoters(2)
	rest.Must("create", "A")
}

// During an election, the error says that two of three voters are reachable, names the last leader, and suggests a
// retry, which succeeds.
func TestNoQuorumErrorDuringElectionSuggestsRetry(t *testing.T) {
	needs.Soak(t, "long") // a slow machine misses the election; package cluster tests this in virtual time
	t.Parallel()
	c := floetest.StartCluster(t, 3, "--timing", "wan") // makes the election long enough to observe
	leader, others := c.WaitLeader(), c.Followers()
	leader.Kill()
	var mu sync.Mutex
	var refusals []string
	var asking sync.WaitGroup
	for _, n := range others {
		calls := n.Client(500 * time.Millisecond)
		asking.Go(func() {
			for try := 0; t.Context().Err() == nil; try++ {
				_, err := calls.Create(t.Context(), fmt.Sprint(n.ID, "-", try))
				if err == nil {
					return
				}
				var e *api.Error
				if errors.As(err, &e) && e.Kind == api.NoQuorum {
					mu.Lock()
					refusals = append(refusals, e.Message)
					mu.Unlock()
				}
			}
		})
	}
	asking.Wait()
	// Accept any node as the last leader: a request that times out just after the election names the new leader.
	want := regexp.MustCompile(`^no quorum: 2 of 3 voters reachable, 2 needed, last leader \w+; ` +
		`(an election is under way, try again|the request to leader \w+ failed, try again: .+)$`)
	if !slices.ContainsFunc(refusals, func(text string) bool { return strings.Contains(text, "last leader "+leader.ID) }) {
		t.Errorf("no refusal names the lost leader %s: %q", leader.ID, refusals)
	}
	for _, text := range refusals {
		if !want.MatchString(text) {
			t.Errorf("refused with %q, want %s", text, want)
		}
	}
	others[0].Must("create", "A")
}
