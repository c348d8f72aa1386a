package http

import (
	"fmt"
	"hash/maphash"

	"floe/fsm"
	"floe/topics"
	"floe/transport/http/api"
	"floe/transport/http/script"
)

var errTooManyTopics = errorf(api.Limit, "limit reached: a cluster holds at most %d topics; nothing was changed", topics.MaxTopics)

// minLinkOp is the minimum encoded size of a link op in bytes, not counting the topic names.
const minLinkOp = 7

// scriptSize tracks the size of a large script while it is parsed. A script that exceeds the limits of the graph or of
// a log entry is thus rejected before its links and a plan are held in memory.
type scriptSize struct {
	graph  *topics.Graph
	fanout map[string]int // number of links in the script, by source topic
	seed   maphash.Seed
	links  map[uint64]struct{} // hashes of the links seen; a collision merely undercounts
	bytes  int                 // lower bound on the encoded size of the new links
}

func checkScriptSize(text string, graph *topics.Graph) error {
	size := &scriptSize{graph: graph, fanout: map[string]int{}, seed: maphash.MakeSeed(), links: map[uint64]struct{}{}}
	rest := newDesiredGraph()
	return eachCommand(text, func(c script.Command) error {
		if c.Words[0].Text != "link" {
			return rest.add(c)
		}
		link, err := parseLink(c.Words[1:])
		if err != nil {
			return lineError(c.Line, err.Error())
		}
		return size.add(link)
	})
}

func (s *scriptSize) add(link api.NewLink) error {
	link.Cost = 0
	if link.Cluster == s.graph.Instance() {
		link.Cluster = ""
	}
	hash := maphash.Comparable(s.seed, link)
	if _, seen := s.links[hash]; seen {
		return nil
	}
	s.links[hash] = struct{}{}
	s.fanout[link.From]++
	if t := s.graph.Topic(link.From); t == nil || s.fanout[link.From] > len(t.Links) {
		s.bytes += minLinkOp + len(link.From) + len(link.To)
	}
	switch {
	case len(s.fanout) > topics.MaxTopics:
		return errTooManyTopics
	case s.fanout[link.From] > topics.MaxFanout:
		return errorf(api.Limit, "limit reached: topic %.255q would have more than %d links; nothing was changed", link.From, topics.MaxFanout)
	case s.bytes > fsm.MaxCommand:
		return fmt.Errorf("the script's new links are %w", fsm.ErrCommandSize)
	}
	return nil
}
