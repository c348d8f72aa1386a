package latest

import (
	"strings"

	"floe/topics/subject"
)

// subjectTree finds the topics that match a pattern, without visiting the others. It has a level for each token of a subject.
type subjectTree struct {
	topic    *topic
	children map[string]*subjectTree
}

func tokensOf(t *topic) []string { return strings.Split(string(subject.Append(nil, t.Name)), ".") }

func (n *subjectTree) add(t *topic) {
	for _, token := range tokensOf(t) {
		if n.children == nil {
			n.children = map[string]*subjectTree{}
		}
		if n.children[token] == nil {
			n.children[token] = new(subjectTree)
		}
		n = n.children[token]
	}
	n.topic = t
}

// remove removes t from below n, unless a namesake has taken its place. tokens is the rest of its subject.
func (n *subjectTree) remove(t *topic, tokens []string) {
	if len(tokens) == 0 {
		if n.topic == t {
			n.topic = nil
		}
		return
	}

	child := n.children[tokens[0]]
	if child == nil {
		return
	}
	child.remove(t, tokens[1:])
	if child.topic == nil && len(child.children) == 0 {
		delete(n.children, tokens[0])
	}
}

// match appends the topics below n that match the rest of a valid pattern, which is "" after its last token.
func (n *subjectTree) match(dst []*topic, pattern string) []*topic {
	token, rest, _ := strings.Cut(pattern, ".")
	switch token {
	case "":
		if n.topic != nil {
			dst = append(dst, n.topic)
		}
	case "*":
		for _, child := range n.children {
			dst = child.match(dst, rest)
		}
	case ">":
		for _, child := range n.children {
			dst = child.match(child.match(dst, ""), ">")
		}
	default:
		if child := n.children[token]; child != nil {
			dst = child.match(dst, rest)
		}
	}
	return dst
}
