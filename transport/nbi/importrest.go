package nbi

import (
	"slices"

	"floe/routing"
	"floe/routing/derive"
)

// rest keeps as manual routes the records in force that no rule of rtmgr explains.
func (f *Found) rest(facts *derive.Facts, records []routing.Record) error {
	byHand := 0
	for _, r := range inForce(records) {
		senders := slices.DeleteFunc(sendersOf(&r), func(sender string) bool { return f.explained(facts, &r, sender) })
		if len(senders) == 0 {
			continue
		}
		if len(r.Senders) == 0 {
			senders = nil
		}
		c := derive.Change{Kind: derive.AddRoute, Route: &derive.Route{
			MType: r.Key.MType, SubID: r.Key.SubID, Senders: senders, ByMEID: r.ByMEID, Groups: r.Groups,
		}}
		var err error
		if facts, err = facts.Apply(c); err != nil { // it may hide a derived entry that a later record needs
			return err
		}
		f.change(c)
		byHand++
	}
	f.found("%d routes that follow from none of these, to be kept as routes by hand", byHand)
	return nil
}

// explained reports whether the facts account for a record, and notes where the two differ.
func (f *Found) explained(facts *derive.Facts, r *routing.Record, sender string) bool {
	switch e := entryFor(facts.State().Table, r.Key, sender); {
	case e == nil:
		return false
	case reaches(e, r):
	case arbitraryAnswer(facts, r):
		f.note("%s: from now on %s", recordText(r), e)
	default:
		f.note("%s: kept as a manual route, which overrides the derived %s until delrmrroute removes it", recordText(r), e)
		return false
	}
	return true
}

// arbitraryAnswer reports whether a record gives the answers to control requests
// to a single xApp, which rtmgr picks at random.
func arbitraryAnswer(facts *derive.Facts, r *routing.Record) bool {
	to := slices.Concat(r.Groups...)
	return facts.Config().IsControlAnswer(r.Key) && len(to) == 1 && slices.ContainsFunc(facts.XApps(), func(x derive.XApp) bool {
		return slices.ContainsFunc(x.Instances, func(in derive.Instance) bool { return in.Endpoint() == to[0] })
	})
}

// inForce returns the records, in order, without the senders for which a later one replaces them.
func inForce(records []routing.Record) []routing.Record {
	type slot struct {
		key    routing.Key
		sender string
	}
	taken := map[slot]bool{}
	var out []routing.Record
	for _, r := range slices.Backward(records) {
		senders := slices.DeleteFunc(sendersOf(&r), func(s string) bool { return taken[slot{r.Key, s}] || taken[slot{r.Key, ""}] })
		for _, s := range senders {
			taken[slot{r.Key, s}] = true
		}
		if len(r.Senders) > 0 {
			r.Senders = senders
		}
		if len(senders) > 0 {
			out = append(out, r)
		}
	}
	slices.Reverse(out)
	return out
}

// sendersOf returns a copy of a record's senders; "" stands for everybody.
func sendersOf(r *routing.Record) []string {
	if len(r.Senders) == 0 {
		return []string{""}
	}
	return slices.Clone(r.Senders)
}

// noteOmitted names the routes that the rules leave out.
func (f *Found) noteOmitted(facts *derive.Facts) {
	for _, line := range facts.Omitted() {
		f.note("left out: %s", line)
	}
}
