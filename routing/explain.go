package routing

import (
	"fmt"
	"slices"
	"strings"
)

// Query holds the fields of a message that determine its route.
type Query struct {
	MType  int32
	SubID  int32
	MEID   string
	Sender Sender
}

// Reason is why a message cannot be routed. It is also the metric label for such messages.
type Reason string

// The reasons.
const (
	Routed      Reason = ""
	NoEntry     Reason = "no_entry"
	UnknownMEID Reason = "unknown_meid"
	NoEndpoint  Reason = "dead_endpoint" // the sender is the only destination
)

// Answer describes where a message is routed, or why it cannot be.
type Answer struct {
	Reason Reason
	Entry  *Entry     // the matching entry, or nil
	Groups [][]string // the entry's groups, without the sender
	Owner  string     // the owner of the MEID, if the entry routes by MEID
	Near   []string   // for an unknown MEID, similar known ones, closest first
	Why    []string   // a human-readable line for each step
}

func (a *Answer) addStep(format string, args ...any) {
	a.Why = append(a.Why, fmt.Sprintf(format, args...))
}

// Explain routes a query and describes each step. It is meant for diagnostics and is slow: for an unknown MEID, it
// searches for similar ones.
func (s State) Explain(q Query) Answer {
	a := Answer{}
	a.Entry = s.Table.Lookup(q.MType, q.SubID, q.Sender)
	a.step(s.Table, Key{q.MType, q.SubID}, q.Sender)
	if q.SubID != AnySubID && (a.Entry == nil || a.Entry.Key.SubID == AnySubID) {
		a.step(s.Table, Key{q.MType, AnySubID}, q.Sender)
	}
	switch {
	case a.Entry == nil:
		a.Reason = NoEntry
		a.others(s.Table, q)
	case a.Entry.ByMEID:
		a.owner(s.MEIDs, q.MEID)
	default:
		a.groups(q.Sender)
	}
	return a
}

// step describes the lookup of one key.
func (a *Answer) step(t *Table, key Key, s Sender) {
	what := fmt.Sprintf("type %d, sub id %d", key.MType, key.SubID)
	if key.SubID == AnySubID {
		what = fmt.Sprintf("type %d without sub id", key.MType)
	}
	entries := t.Entries(key)
	if len(entries) == 0 {
		a.addStep("%s: no entry", what)
		return
	}
	for _, e := range slices.Backward(entries) {
		switch {
		case !e.For(s):
			a.addStep("%s: entry for %s only, not this sender%s", what, strings.Join(e.Senders, " and "), withPort(e.Senders, s))
			continue
		case e.Hidden:
			a.addStep("%s: removed for %s", what, strings.Join(e.Senders, " and "))
		case e.General():
			a.addStep("%s: entry for every sender", what)
		default:
			a.addStep("%s: entry for this sender", what)
		}
		return
	}
}

// withPort returns a hint about a missing port, if s is a bare host name and one of senders is that host with a port.
func withPort(senders []string, s Sender) string {
	for _, one := range senders {
		if colon := strings.LastIndexByte(one, ':'); colon > 0 && one[:colon] == s.Source {
			return fmt.Sprintf(": a sender is named HOST:PORT; did you mean %s?", one)
		}
	}
	return ""
}

// others adds a line that lists the subscription ids for which the message type has entries. If the message's own
// subscription id has an entry, it adds nothing, because the lookup then failed on the sender.
func (a *Answer) others(t *Table, q Query) {
	if len(t.Entries(Key{q.MType, q.SubID})) > 0 {
		return
	}
	var ids []string
	for _, k := range t.Keys() {
		if k.MType == q.MType && k.SubID != AnySubID && len(ids) < 10 {
			ids = append(ids, fmt.Sprint(k.SubID))
		}
	}
	if len(ids) > 0 {
		a.addStep("type %d has entries for sub id %s", q.MType, strings.Join(ids, ", "))
	}
}

func (a *Answer) owner(m *MEIDMap, meid string) {
	a.addStep("the MEID decides")
	owner, ok := m.Owner(meid)
	if ok {
		a.Owner = owner
		a.addStep("MEID %s belongs to %s", quote(meid), owner)
		return
	}
	a.Reason = UnknownMEID
	switch {
	case meid == "":
		a.addStep("the message has no MEID")
		return
	case len(meid) > MaxMEID:
		a.addStep("a message carries %d bytes of an MEID, this one has %d", MaxMEID, len(meid))
	}
	a.addStep("MEID %s is unknown", quote(meid))
	a.Near = m.Near(meid)
	if len(a.Near) > 0 {
		a.addStep("spelled almost like it: %s", strings.Join(a.Near, ", "))
	}
}

// groups describes the entry's groups. It removes the sender, because a message is never routed back to it.
func (a *Answer) groups(s Sender) {
	for _, g := range a.Entry.Groups {
		rest := slices.DeleteFunc(slices.Clone(g), s.is)
		if len(rest) < len(g) {
			a.addStep("the sender itself is left out of %s", strings.Join(g, ","))
		}
		if len(rest) > 0 {
			a.Groups = append(a.Groups, rest)
			a.addStep("a copy to %s", strings.Join(rest, " or "))
		}
	}
	if len(a.Groups) == 0 {
		a.Reason = NoEndpoint
		a.addStep("no destination is left, and there is no fallback to the entry without sub id")
	}
}
