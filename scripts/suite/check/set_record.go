package check

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"floe/scripts/suite/history"
)

// certainty is what the history shows about whether a change took effect.
type certainty int

const (
	notApplied   certainty = iota // never requested, failed or refused
	maybeApplied                  // requested, with an unknown outcome
	applied                       // acknowledged
)

// record is the history of a topic or link. The set checker expects each to be created and removed at most once.
type record struct {
	created, removed certainty
	// requested is true once a client has tried to create the record.
	requested bool
	// rewritten is true if the record was created or changed more than once. Only the register checker then applies.
	rewritten bool
	cost      int32 // links only
	// ops holds the requests to create and remove the record.
	ops []history.Op
}

func (r *record) describeOps() string {
	var texts []string
	for _, o := range r.ops {
		texts = append(texts, describeOutcome(o))
	}
	return strings.Join(texts, "; ")
}

// records builds the record of each topic and link, by key.
func records(ops []history.Op) (topics, links map[string]*record) {
	topics, links = map[string]*record{}, map[string]*record{}
	for _, o := range ops {
		switch o.Func {
		case "create":
			recordFor(topics, o.Key).addCreate(o)
		case "destroy":
			recordFor(topics, o.Key).addRemove(o)
		case "link":
			recordFor(links, o.Key).addCreate(o)
		case "relink":
			recordFor(links, o.Key).rewritten = true
		case "unlink":
			recordFor(links, o.Key).addRemove(o)
		}
	}
	return topics, links
}

func recordFor(all map[string]*record, key string) *record {
	r := all[key]
	if r == nil {
		r = &record{}
		all[key] = r
	}
	return r
}

func (r *record) addCreate(o history.Op) {
	r.ops = append(r.ops, o)
	r.rewritten = r.rewritten || r.requested
	r.requested, r.cost = true, o.In.Cost
	r.created = max(r.created, effect(o))
}

func (r *record) addRemove(o history.Op) {
	r.ops = append(r.ops, o)
	r.rewritten = r.rewritten || r.removed == applied
	r.removed = max(r.removed, effect(o))
}

// effect returns whether an operation took effect, as far as its outcome shows.
func effect(o history.Op) certainty {
	switch {
	case o.Outcome == history.Fail, o.Out.Refused:
		return notApplied
	case o.Outcome == history.OK:
		return applied
	}
	return maybeApplied
}

// mustExist reports whether every final read must contain the record.
func (r *record) mustExist() bool { return r.created == applied && r.removed == notApplied }

// mustBeAbsent reports whether no final read may contain the record. An acknowledged removal proves that the only
// creation had already taken effect, even if its outcome is unknown.
func (r *record) mustBeAbsent() bool { return r.removed == applied }

// withTopics returns a link's record combined with those of its two topics: destroying a topic removes its links.
func (r record) withTopics(topics map[string]*record, key string) record {
	from, to := SplitLink(key)
	for _, name := range []string{from, to} {
		if t := topics[name]; t != nil {
			r.rewritten = r.rewritten || t.rewritten
			r.removed = max(r.removed, t.removed)
			for _, o := range t.ops {
				if o.Func == "destroy" && !t.rewritten {
					r.ops = append(slices.Clip(r.ops), o)
				}
			}
		}
	}
	return r
}

// SplitLink splits a link's key, FROM>TO.
func SplitLink(key string) (from, to string) {
	from, to, _ = strings.Cut(key, ">")
	return from, to
}

func sortedKeys[K cmp.Ordered, V any](m map[K]V) []K { return slices.Sorted(maps.Keys(m)) }
