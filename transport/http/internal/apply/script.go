package apply

import (
	"errors"
	"fmt"
	"hash/maphash"
	"io"
	"strings"

	"floe/fsm"
	"floe/topics"
	"floe/transport/http/api"
	"floe/transport/http/internal/linktarget"
	"floe/transport/http/script"
)

// desiredGraph holds the topics and links of a script, in script order.
type desiredGraph struct {
	topics    []desiredTopic
	named     map[string]bool
	links     []desiredLink
	linkIndex map[api.NewLink]int // index into links, keyed by the link without its cost and address
}

type desiredTopic struct {
	name string
	file *inputFile
}

type desiredLink struct {
	req api.NewLink
	place
}

func newDesiredGraph() *desiredGraph {
	return &desiredGraph{named: map[string]bool{}, linkIndex: map[api.NewLink]int{}}
}

// eachCommand calls do for each command of a script. It stops at the first error.
func eachCommand(text string, do func(script.Command) error) error {
	for r := script.NewReader(strings.NewReader(text)); ; {
		c, err := r.Next()
		var bad *script.Error
		switch {
		case errors.Is(err, io.EOF):
			return nil
		case errors.As(err, &bad):
			return lineError(bad.Line, bad.Text)
		case err != nil:
			return err
		case r.Joined():
			return lineError(c.Line, "a comment joins a later line to this command; put ; before the comment, or give it a line of its own")
		}
		if err := do(c); err != nil {
			return err
		}
	}
}

func lineError(line int, text string) *api.Error {
	return &api.Error{Kind: api.BadRequest, Line: line, Message: fmt.Sprintf("line %d: %s", line, text)}
}

func (g *desiredGraph) addTopics(at place, words []string) error {
	if len(words) == 0 {
		return lineError(at.line, "create needs the name of a topic")
	}
	for _, w := range words {
		instance, name, err := script.TopicWord(w)
		if err == nil && instance != "" {
			err = fmt.Errorf("a script can only create topics in this cluster, not %q", w)
		}
		if err == nil {
			err = topics.CheckName(name)
		}
		if err != nil {
			return lineError(at.line, err.Error())
		}
		if !g.named[name] {
			g.topics = append(g.topics, desiredTopic{name, at.file})
		}
		g.named[name] = true
		if len(g.topics) > topics.MaxTopics {
			return ErrTooManyTopics
		}
	}
	return nil
}

func (g *desiredGraph) addLink(at place, words []script.Word) error {
	req, err := parseLink(words)
	if err != nil {
		return lineError(at.line, err.Error())
	}
	key := req
	key.Cost = 0
	key.At = ""
	if i, twice := g.linkIndex[key]; twice {
		if g.links[i].req.Cost != req.Cost {
			return lineError(at.line, fmt.Sprintf("the link from %q to %q already has cost %d on %s",
				req.From, req.To, g.links[i].req.Cost, g.links[i].place))
		}
		if g.links[i].req.At != req.At {
			return lineError(at.line, fmt.Sprintf("the link from %q to %q has another --at on %s", req.From, shownAs(req), g.links[i].place))
		}
		return nil
	}
	g.linkIndex[key] = len(g.links)
	g.links = append(g.links, desiredLink{req, at})
	return nil
}

// parseLink parses the arguments of a link command.
func parseLink(words []script.Word) (api.NewLink, error) {
	address, words, err := cutOption("--at", words)
	if err != nil {
		return api.NewLink{}, err
	}
	req, err := parseEndsAndCost(words)
	if err != nil && address != nil && isFragment(*address) {
		return req, fmt.Errorf(`%w; write --at "ADDRESS", with the space and the quotes`, err)
	}
	if err != nil || address == nil {
		return req, err
	}
	req.At = *address
	_, err = linktarget.Ice(req)
	return req, err
}

// isFragment reports whether an address is one word, and so may be the start of one that was not quoted as a whole.
func isFragment(address string) bool { return len(strings.Fields(address)) == 1 }

func parseEndsAndCost(words []script.Word) (api.NewLink, error) {
	messages, texts, err := cutMessages(words)
	if err != nil {
		return api.NewLink{}, err
	}
	targets := 1
	if messages != nil {
		targets = 0
	}
	if len(texts) < 1+targets || len(texts) > 2+targets {
		return api.NewLink{}, errors.New("link needs two topics, or one and --to-messages, and an optional cost" + commentHint(texts...))
	}
	instance, from, err := script.TopicWord(texts[0])
	if err == nil && instance != "" {
		err = fmt.Errorf("a link's source must be a topic of this cluster, not %q", texts[0])
	}
	req := api.NewLink{From: from, Messages: messages != nil}
	switch {
	case err != nil:
		return req, err
	case req.Messages:
		req.To = messages.String()
	default:
		req.Cluster, req.To, err = script.TopicWord(texts[1])
	}
	if cost := texts[1+targets:]; err == nil && len(cost) == 1 {
		req.Cost, err = api.ParseCost(cost[0])
	}
	return req, err
}

// cutMessages removes --to-messages MTYPE[/SUBID] from a link command's arguments. to is nil if the option is absent.
func cutMessages(words []script.Word) (to *topics.Messages, rest []string, err error) {
	text, words, err := cutOption("--to-messages", words)
	for _, w := range words {
		rest = append(rest, w.Text)
	}
	if text == nil {
		return nil, rest, err
	}
	m, err := topics.ParseMessages(*text)
	return &m, rest, err
}

// cutOption removes an option and its value from a command's arguments. value is nil if the option is absent.
func cutOption(name string, words []script.Word) (value *string, rest []script.Word, err error) {
	rest = make([]script.Word, 0, len(words))
	for i := 0; i < len(words); i++ {
		option, text, joined := strings.Cut(words[i].Text, "=")
		if words[i].Quoted || option != name {
			rest = append(rest, words[i])
			continue
		}
		if value != nil {
			return nil, nil, errors.New(name + " is given twice")
		}
		if !joined && i+1 < len(words) {
			i++
			text = words[i].Text
		}
		value = new(text)
	}
	return value, rest, nil
}

// ErrTooManyTopics refuses input that names more topics than a cluster can hold.
var ErrTooManyTopics = errorf(api.Limit, "limit reached: a cluster holds at most %d topics; nothing was changed",
	topics.MaxTopics)

func errTooManyLinks(topic string) error {
	return errorf(api.Limit, "limit reached: topic %.255q would have more than %d links; nothing was changed",
		topic, topics.MaxFanout)
}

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
	rest, file := &desired{desiredGraph: *newDesiredGraph()}, &inputFile{alone: true}
	return eachCommand(text, func(c script.Command) error {
		if c.Words[0].Text != "link" {
			return rest.add(place{file, c.Line}, c)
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
		return ErrTooManyTopics
	case s.fanout[link.From] > topics.MaxFanout:
		return errTooManyLinks(link.From)
	case s.bytes > fsm.MaxCommand:
		return fmt.Errorf("the script's new links are %w", fsm.ErrCommandSize)
	}
	return nil
}
