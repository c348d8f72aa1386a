package nemesis

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"
)

// bootstrapTime is long enough for new nodes to form a cluster, including their wait for a former one.
const bootstrapTime = 6 * time.Second

// unmountMajority starts a majority of the voters without their data and with their usual flags, and then brings the data
// back. Of five voters, that is as many as --bootstrap-expect waits for.
func (s *sequence) unmountMajority() {
	empty := append([]string{s.victim}, s.voters(s.victim)[:s.tolerated()]...)
	slices.Sort(empty)
	listed := s.voters()
	if s.step.Unlisted {
		listed = empty
	}
	if !s.lead(s.victim) { // a survivor that still leads would make the empty nodes exit as duplicates
		return
	}
	s.kill(empty...)
	for _, node := range empty {
		s.try(s.Lab.SetEmpty(node, true), s.Lab.StartListing(node, listed))
	}
	for _, node := range empty {
		s.noteResult(node, "start empty", s.startAndWait(node))
	}
	time.Sleep(bootstrapTime)
	s.expectOneCluster(empty, s.voters(empty...))
	for _, node := range empty {
		s.try(s.Lab.SetEmpty(node, false))
	}
	s.revive(empty)
}

// expectOneCluster expects that none of the empty nodes is in another cluster than the survivors.
func (s *sequence) expectOneCluster(empty, survivors []string) {
	first, second := s.clusterOf(survivors[0]), ""
	if first == "" {
		s.miss("%s did not name its cluster", survivors[0])
		return
	}
	var members []string
	for _, node := range empty {
		if id := s.clusterOf(node); id != "" && id != first {
			second, members = id, append(members, node)
		}
	}
	s.expect("the empty nodes wait for their cluster", actLimit, func(context.Context) error {
		if members == nil {
			return nil
		}
		return fmt.Errorf("there is a second cluster: %s formed %s, while %s are still in %s",
			strings.Join(members, ", "), second, strings.Join(survivors, ", "), first)
	})
}

// clusterOf returns the id of a node's cluster, or "" if it has none or does not respond.
func (s *sequence) clusterOf(node string) string {
	id, err := s.Lab.ClusterID(context.Background(), node)
	if err != nil {
		s.miss("%s did not report its status: %v", node, err)
	}
	return id
}
