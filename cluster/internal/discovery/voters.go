package discovery

import (
	"maps"
	"slices"
	"sync"

	"floe/cluster/internal/raftnet"
)

// A node that was down may have missed joins and removals, and without a leader it receives no entries. So nodes
// without a leader learn the voters from the hellos of nodes whose logs are ahead. Raft never sees these lists.

// Electorate lists the voters in the latest configuration of a log.
type Electorate struct {
	Voters []string         `json:"voters"`
	Log    raftnet.Position `json:"log"`
}

// electorates holds the Electorate that each other node has last reported. It is safe for concurrent use.
type electorates struct {
	mu     sync.Mutex
	byNode map[string]Electorate
}

func (e *electorates) record(id string, reported *Electorate) {
	if reported == nil || len(reported.Voters) == 0 {
		return
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.byNode == nil {
		e.byNode = map[string]Electorate{}
	}
	e.byNode[id] = *reported
}

// after returns the reports of logs that are ahead of own, and forgets the others.
func (e *electorates) after(own raftnet.Position) []Electorate {
	e.mu.Lock()
	defer e.mu.Unlock()
	maps.DeleteFunc(e.byNode, func(_ string, reported Electorate) bool { return !reported.Log.After(own) })
	return slices.Collect(maps.Values(e.byNode))
}

func (e *electorates) reset() {
	e.mu.Lock()
	defer e.mu.Unlock()
	clear(e.byNode)
}

// Electorate returns the voters according to the local log, or nil if Raft is not running.
func (s *Service) Electorate() *Electorate {
	r := s.Raft()
	if r == nil {
		return nil
	}
	return &Electorate{Log: r.Position(), Voters: r.Servers().Voters()}
}

// possibleElectorates returns the local Electorate, followed by those of the logs that are ahead of the local one.
func (s *Service) possibleElectorates() []Electorate {
	own := s.Electorate()
	if own == nil {
		return []Electorate{{Voters: s.servers().Voters()}}
	}
	return append([]Electorate{*own}, s.reported.after(own.Log)...)
}

// Voters returns the voters according to the most up-to-date log that this node has heard of.
func (s *Service) Voters() []string {
	all := s.possibleElectorates()
	newest := all[0]
	for _, e := range all[1:] {
		if e.Log.After(newest.Log) {
			newest = e
		}
	}
	return newest.Voters
}
