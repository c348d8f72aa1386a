package routing

import (
	"slices"
	"strconv"
	"strings"
)

// inside returns the open block, or nil if there is none or the record has too few fields. A short record is still
// counted, so that it does not cause a second error at the end record.
func (p *parser) inside(verb Verb, fields int) *openBlock {
	b := p.open
	if b == nil {
		p.fail(p.fields[0], BadStructure, "%s outside of a table: RMR ignores it", p.fields[0].text)
		return nil
	}
	if verb == Route || verb == Unroute {
		b.routes++
	} else {
		b.maps++
	}
	p.skippable = p.options.LeaveOut
	if n := len(p.fields); n < fields {
		p.fail(p.fields[n-1], ShortRecord, "%s needs %d fields, this one has %d", p.fields[0].text, fields, n)
		return nil
	}
	return b
}

func (p *parser) mse() {
	if b := p.inside(Route, 4); b != nil {
		p.extra(4)
		p.route(b, p.fields[2], p.fields[3])
	}
}

func (p *parser) rte() {
	b := p.inside(Route, 3)
	if b == nil {
		return
	}
	p.rtes++
	if p.rtes == 1 {
		p.firstRTE = line{field{p.fields[1].text, p.fields[0].column}, p.line}
	}
	p.extra(4)
	subID := field{"-1", p.fields[2].column}
	if len(p.fields) > 3 {
		subID = p.fields[3]
	}
	p.route(b, subID, p.fields[2])
}

func (p *parser) route(b *openBlock, subID, groups field) {
	r := Record{Verb: Route}
	if !p.key(&r, subID) || !p.groups(&r, groups) {
		return
	}
	p.checkKey(r.Key)
	if p.skippable && p.options.RefuseReserved && r.Key.reserved() {
		return
	}
	p.duplicates(b, &r)
	p.add(b, r)
}

func (p *parser) del() {
	b := p.inside(Unroute, 3)
	if b == nil {
		return
	}
	p.extra(3)
	r := Record{Verb: Unroute}
	if !p.key(&r, p.fields[2]) {
		return
	}
	delete(b.general, r.Key)
	delete(b.limited, r.Key)
	p.add(b, r)
}

// key parses the message type, the senders and the subscription id.
func (p *parser) key(r *Record, subID field) bool {
	p.parts = p.fields[1].split(p.parts[:0], ',', MaxSenders+2)
	if len(p.parts) == 0 {
		p.fail(p.fields[1], BadNumber, "no message type")
		return false
	}
	var ok bool
	r.Key.MType, ok = p.number(p.tidy(p.parts[0]), "message type")
	if !ok {
		return false
	}
	r.Key.SubID, ok = p.number(subID, "subscription id")
	if !ok {
		return false
	}
	return p.senders(r, p.parts[1:])
}

func (p *parser) senders(r *Record, parts []field) bool {
	if len(parts) > MaxSenders {
		p.fail(parts[MaxSenders], TooMany, "%d senders: RMR reads only %d", strings.Count(p.fields[1].text, ","), MaxSenders)
		return false
	}
	for _, s := range parts {
		s = p.tidy(s)
		if err := CheckSender(s.text); err != nil {
			p.fail(s, BadSender, "%v", err)
			return false
		}
		if CheckOwner(s.text) != nil {
			p.warn(s, BadSender, "sender %s matches no application: use host:port", quote(s.text))
		}
		r.Senders = append(r.Senders, s.text)
	}
	return true
}

func (p *parser) number(f field, what string) (int32, bool) {
	n, err := strconv.ParseInt(f.text, 10, 32)
	if err != nil {
		p.fail(f, BadNumber, "%s %s is not a 32-bit integer", what, quote(f.text))
	}
	return int32(n), err == nil
}

// tidy trims white space, with a warning because RMR would keep it.
func (p *parser) tidy(f field) field {
	t := f.trim()
	if t.text != f.text {
		p.warn(f, StrayBlank, "white space around %s: RMR does not trim it", quote(t.text))
	}
	return t
}

func (p *parser) groups(r *Record, f field) bool {
	if f.text == meidMarker {
		r.ByMEID = true
		return true
	}
	p.parts = f.split(p.parts[:0], ';', MaxGroups+1)
	switch {
	case len(p.parts) == 0:
		p.fail(f, ShortRecord, "%v", errNoEndpoint)
		return false
	case len(p.parts) > MaxGroups:
		p.fail(p.parts[MaxGroups], TooMany, "%v", tooManyGroups(strings.Count(f.text, ";")+1))
		return false
	case p.parts[0].trim().text == meidMarker:
		p.fail(f, BadEndpoint, "%v", errMarkerNotAlone)
		return false
	}
	r.Groups = make([][]string, 0, len(p.parts))
	for _, g := range p.parts {
		if !p.group(r, g) {
			return false
		}
	}
	if err := CheckTopics(r.Groups); err != nil {
		p.fail(f, BadEndpoint, "%v", err)
		return false
	}
	return true
}

func (p *parser) group(r *Record, g field) bool {
	p.items = g.split(p.items[:0], ',', MaxMembers+1)
	switch {
	case len(p.items) == 0:
		p.fail(g, EmptyMember, "empty group")
		return false
	case len(p.items) > MaxMembers:
		p.fail(p.items[MaxMembers], TooMany, "%v", tooManyMembers(strings.Count(g.text, ",")+1))
		return false
	}
	group := make([]string, 0, len(p.items))
	for _, m := range p.items {
		if m.trim().text == "" {
			p.fail(m, EmptyMember, "%v", errEmptyMember)
			return false
		}
		m = p.tidy(m)
		if err := CheckEndpoint(m.text); err != nil {
			p.fail(m, BadEndpoint, "%v", err)
			return false
		}
		group = append(group, m.text)
	}
	p.checkAgainstCluster(g, group)
	r.Groups = append(r.Groups, group)
	return true
}

// checkAgainstCluster warns about unknown topics, and about applications that a group lists twice.
func (p *parser) checkAgainstCluster(at field, group []string) {
	names := map[string]string{}
	for _, m := range group {
		if topic, is := Topic(m); is {
			if p.options.Topic != nil && !p.options.Topic(topic) {
				p.warn(at, UnknownTopic, "there is no topic %s: what is meant for it is dropped", quote(topic))
			}
			continue
		}
		if p.options.Program == nil || len(group) == 1 {
			continue
		}
		name := p.options.Program(m)
		if other, twice := names[name]; twice && name != "" && other != m {
			p.warn(at, SameProgram, "%s and %s are the same application, %s, which gets a double share", other, m, name)
		}
		names[name] = m
	}
}

// checkKey reports keys that are harmful or reserved in RMR.
func (p *parser) checkKey(k Key) {
	at := p.fields[1]
	if k == (Key{}) {
		p.warn(at, KeyZero,
			"type 0 with sub id 0 collides with MEIDs in RMR's table, which can make them lose their owner")
	}
	switch {
	case !k.reserved():
	case p.options.RefuseReserved:
		p.fail(at, ReservedType, "message type %d is reserved for RMR itself (0 to 99)", k.MType)
	default:
		p.warn(at, ReservedType, "message type %d is reserved for RMR itself (0 to 99)", k.MType)
	}
}

// duplicates warns about earlier entries that r replaces.
func (p *parser) duplicates(b *openBlock, r *Record) {
	const replaces = "replaces the entry of line %d, which has the same type and sub id (%v)"
	limited := b.limited[r.Key]
	if len(r.Senders) == 0 {
		if line, twice := b.general[r.Key]; twice {
			p.warn(p.fields[0], Duplicate, replaces, line, r.Key)
		}
		for _, s := range limited {
			p.warn(p.fields[0], Shadowed, "applies to every sender, so the entry of line %d (%v) is never used", s.line, r.Key)
		}
		b.general[r.Key] = p.line
		delete(b.limited, r.Key)
		return
	}
	if i := slices.IndexFunc(limited, func(s seenEntry) bool { return sameSenders(s.senders, r.Senders) }); i >= 0 {
		p.warn(p.fields[0], Duplicate, replaces, limited[i].line, r.Key)
		limited = slices.Delete(limited, i, i+1)
	}
	if len(limited) < MaxPerKey {
		b.limited[r.Key] = append(limited, seenEntry{r.Senders, p.line})
	}
}

func (p *parser) assign() {
	b := p.inside(Assign, 3)
	if b == nil {
		return
	}
	p.extra(3)
	owner := p.fields[1]
	if err := CheckOwner(owner.text); err != nil {
		p.fail(owner, BadEndpoint, "%v", err)
		return
	}
	r := Record{Verb: Assign, Owner: owner.text}
	p.meids(b, &r, p.fields[2])
}

func (p *parser) release() {
	if b := p.inside(Release, 2); b != nil {
		p.extra(2)
		p.meids(b, &Record{Verb: Release}, p.fields[1])
	}
}

// meids parses a list of MEIDs and adds the record.
func (p *parser) meids(b *openBlock, r *Record, f field) {
	if f.text == "" {
		p.fail(f, BadMEID, "%v", errEmptyMEID)
		return
	}
	r.MEIDs = make([]string, 0, min(strings.Count(f.text, " ")+1, MaxMEIDs))
	b.seenMEIDs.begin(r.Owner, p.line)
	stray := false
	for at, meid := range words(f, &stray) {
		if err := CheckMEID(meid); err != nil {
			p.fail(at, BadMEID, "%v", err)
			return
		}
		r.MEIDs = append(r.MEIDs, meid)
		if before := b.seenMEIDs.add(r.MEIDs); before != nil {
			p.reassigned(at, meid, r.Owner, before)
		}
	}
	if stray {
		p.warn(f, StrayBlank, "MEIDs are not separated by single spaces, so RMR loses some of them")
	}
	if strings.Contains(f.text, "\u00a0") {
		p.warn(f, StrayBlank, "a no-break space does not separate MEIDs, but becomes part of one")
	}
	if n := len(r.MEIDs); n >= readMEIDs {
		p.warn(f, ManyMEIDs, "%d MEIDs in one record: RMR reads %d and drops the rest", n, readMEIDs-1)
	}
	p.add(b, *r)
}

// words yields the words of a field. It sets *stray unless they are separated by single spaces.
func words(f field, stray *bool) func(func(field, string) bool) {
	return func(yield func(field, string) bool) {
		for f.text != "" {
			n := 0
			for n < len(f.text) && !isBlank(f.text[n]) {
				n++
			}
			if !yield(field{f.text[:n], f.column}, f.text[:n]) {
				return
			}
			rest := field{f.text[n:], f.column + n}.trim()
			if rest.text != "" && (rest.column != f.column+n+1 || f.text[n] != ' ') {
				*stray = true
			}
			f = rest
		}
	}
}

// reassigned warns about an MEID that already appeared in the block.
func (p *parser) reassigned(at field, meid, owner string, before *trackedRecord) {
	switch {
	case before.owner == owner:
		p.warn(at, Duplicate, "MEID %s is in line %d as well", quote(meid), before.line)
	case owner == "":
		p.warn(at, Duplicate, "MEID %s is deleted here, line %d gives it to %s", quote(meid), before.line, before.owner)
	case before.owner == "":
		p.warn(at, Duplicate, "MEID %s goes to %s here, line %d deletes it", quote(meid), owner, before.line)
	default:
		p.warn(at, Duplicate, "MEID %s goes to %s, no longer to %s as in line %d", quote(meid), owner, before.owner, before.line)
	}
}
