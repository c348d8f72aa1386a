package http

import (
	"errors"
	"iter"
	"slices"

	"floe/fsm"
	"floe/routing"
	"floe/topics"
	"floe/topics/access"
	"floe/transport/http/internal/nearnames"
)

// suggestNames adds "did you mean" suggestions to an error about an unknown topic, cluster or token.
func suggestNames(cluster Cluster, p *access.Permissions, err error) error {
	var refusal *fsm.Refusal
	if !errors.As(err, &refusal) {
		return err
	}
	v := cluster.View().VisibleTo(p)
	var known iter.Seq[string]
	switch refusal.Kind {
	case topics.ErrNoLink:
		if v.Graph.Topic(refusal.Name) != nil { // the topic exists; only the link is missing
			return err
		}
		fallthrough
	case topics.ErrNoTopic:
		all := names(v.Graph.All(), func(t *topics.Topic) string { return t.Name })
		known = routing.NearCandidates(refusal.Name, cluster.View().Graph.Len(), all,
			func(name string) bool { return v.Graph.Topic(name) != nil })
	case fsm.ErrNoCluster:
		known = names(slices.Values(v.Clusters), func(p fsm.Peer) string { return p.Name })
	case fsm.ErrNoToken:
		known = names(slices.Values(v.Tokens), func(t fsm.Token) string { return t.Name })
	default:
		return err
	}
	return suggest(err, refusal.Name, known)
}

func names[T any](all iter.Seq[T], name func(T) string) iter.Seq[string] {
	return func(yield func(string) bool) {
		for one := range all {
			if !yield(name(one)) {
				return
			}
		}
	}
}

func suggest(err error, word string, known iter.Seq[string]) error {
	near := nearnames.Of(word, known)
	if near == "" {
		return err
	}
	annotated := *wireError(err)
	annotated.Message += "; did you mean " + near + "?"
	return &annotated
}
