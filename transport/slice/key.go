package slice

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"floe/fsm"
	"floe/transport/ice/proto"
)

// The policy --latest can take an event's key from a parameter, or from a member of one: see [fsm.Policy.Key].

// keyMembers returns the parameter and the members that a key's name leads through. It returns nil if the operation lacks them.
func (op *operation) keyMembers(name string) (through []*member, err error) {
	within := &op.parameters
	for part := range strings.SplitSeq(name, ".") {
		if len(through) > 0 && through[len(through)-1].of.kind == kindClass {
			return nil, fmt.Errorf("%s of the operation %s is a class, and a key can only be a member of a struct", through[len(through)-1].name, op.name)
		}
		i, found := within.find([]byte(part))
		if !found {
			return nil, nil
		}
		through = append(through, &within.all[i])
		within = &within.all[i].of.members
	}

	if kind := through[len(through)-1].of.kind; kind != kindString && kind != kindInteger && kind != kindEnum {
		return nil, fmt.Errorf("%s of the operation %s is no string, integer or enumerator", name, op.name)
	}
	return through, nil
}

// Key returns the text of the parameter or member with a name such as point.id. It returns nil if the operation has none, or if it
// is optional and not set. It is an error if the definitions do not explain the whole event.
func (s *Definitions) Key(name, operation string, encaps []byte) ([]byte, error) {
	op, err := s.find(operation, false)
	if err != nil {
		return nil, err
	}
	through, err := op.keyMembers(name)
	if err != nil {
		return nil, err
	}

	p := printers.Get().(*printer)
	defer p.release(encaps)
	p.d.classes = s.classes
	p.d.dialect = forPeople
	if err := p.d.checkEvent(op, encaps); err != nil {
		return nil, &MismatchError{Operation: op.name, Cause: err, owner: op.owner}
	}
	return p.nested(&op.parameters, through)
}

// nested returns the text of the last of some nested members, the first of which is among within.
func (p *printer) nested(within *members, through []*member) (text []byte, err error) {
	defer catch(&err)
	in := &p.d.in
	for i, m := range through {
		p.places = p.places[:0]
		p.d.members(within, i == 0 && in.Encoding() != proto.Encoding10, &p.places)
		at := slices.IndexFunc(p.places, func(at place) bool { return at.member == m })
		if at < 0 {
			return nil, nil
		}
		in.MoveTo(p.places[at].offset)
		within = &m.of.members
	}

	if len(through) == 0 {
		return nil, nil
	}
	switch t := through[len(through)-1].of; t.kind {
	case kindString:
		return in.Bytes(), nil
	case kindEnum:
		return []byte(t.enumerators[in.Enum(t.maxOrdinal)]), nil
	default:
		return strconv.AppendInt(nil, p.d.integer(t.size), 10), nil
	}
}

// hasKey reports whether any operation has a parameter or member of that name which can be a key.
func (s *Definitions) hasKey(name string) bool {
	for _, all := range s.operations {
		for _, op := range all {
			if through, _ := op.keyMembers(name); through != nil {
				return true
			}
		}
	}
	return false
}

// regroupedBy returns the first operation that has a key of that name only here or only in next, or "".
func (s *Definitions) regroupedBy(next *Definitions, name string) string {
	for _, operation := range slices.Sorted(maps.Keys(s.operations)) {
		was, errBefore := s.find(operation, false)
		is, errAfter := next.find(operation, false)
		if errBefore != nil || errAfter != nil { // its events are refused
			continue
		}

		hadKey, _ := was.keyMembers(name)
		hasKey, _ := is.keyMembers(name)
		if (hadKey == nil) != (hasKey == nil) {
			return operation
		}
	}
	return ""
}

// checkRegrouping refuses new definitions in which an operation of a topic with values gains or loses the key. Its later events
// would no longer replace its earlier ones.
func checkRegrouping(before, after *fsm.View, next *Selection) error {
	former, _ := Compile(before.Slice)
	if former == nil || next == nil {
		return nil
	}

	type comparison struct {
		was, is *Definitions
		key     string
	}
	compared := map[comparison]bool{}
	for t := range after.Graph.All() {
		p := after.PolicyOf(t.Name)
		if p.Key == "" || after.LatestSince(t.Name) != before.LatestSince(t.Name) {
			continue
		}
		c := comparison{former.For(t.Name, ""), next.For(t.Name, ""), p.Key}
		if compared[c] {
			continue
		}

		compared[c] = true
		if operation := c.was.regroupedBy(c.is, c.key); operation != "" {
			return &fsm.Refusal{Kind: fsm.ErrPolicy, Name: t.Name, Detail: fmt.Sprintf(
				"the topic has --key %s, which the operation %s would gain or lose, so its new values would not replace the former ones; "+
					"keep the names of its parameters, exclude it with --interface TOPIC=NAME, or first change the policy, which clears the values",
				p.Key, operation)}
		}
	}
	return nil
}

// CheckKeys refuses a change that gives a policy a key which no operation has, or changes which operations have it. The state
// machine does not parse Slice, so the node that receives the change checks this.
func CheckKeys(before, after *fsm.View) error {
	var keyed []fsm.Policy
	for _, p := range after.Policies {
		if p.Key != "" && (after.Slice != before.Slice || !slices.Contains(before.Policies, p)) {
			keyed = append(keyed, p)
		}
	}
	if len(keyed) == 0 {
		return nil
	}

	reviewing.Lock()
	defer reviewing.Unlock()
	selection, _ := Compile(after.Slice) // definitions that do not compile have no operation
	for _, p := range keyed {
		if selection != nil && selection.all.hasKey(p.Key) {
			continue
		}

		remedy := "load the topic's Slice with floe slice load, and check the name with floe slice show"
		if slices.Contains(before.Policies, p) {
			remedy = "keep that parameter in the definitions, or first change the policy, which clears its values"
		}
		return &fsm.Refusal{Kind: fsm.ErrPolicy, Name: p.Pattern, Detail: fmt.Sprintf(
			"--key %[1]s needs an operation in the Slice definitions whose %[1]s is a string, an integer or an enumerator; %s", p.Key, remedy)}
	}

	if after.Slice == before.Slice || len(before.LatestPeriods) == 0 {
		return nil
	}
	return checkRegrouping(before, after, selection)
}
