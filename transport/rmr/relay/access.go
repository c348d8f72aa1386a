package relay

import (
	"cmp"
	"fmt"
	"math"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"floe/transport/rmr/proto"
)

// Access restricts which addresses may send which message types. A type without a rule is allowed from anywhere, so the
// zero value allows everything. An Access is immutable.
type Access struct {
	text  string
	rules []rule      // sorted by type, without overlaps
	rest  *addressSet // the rule for *; nil allows every address
}

// rule allows a range of message types from a set of addresses.
type rule struct {
	types span
	from  *addressSet
}

// addressSet holds the addresses that a rule allows.
type addressSet struct {
	everywhere bool
	ranges     []netip.Prefix
}

// ParseAccess parses rules of the form TYPES=WHO[,WHO], separated by semicolons. TYPES is a comma-separated list of
// message types and ranges such as 12010-12099, or * for all types without another rule. WHO is any, none, an address
// or a prefix such as 10.0.0.0/8. No type may appear in two rules.
func ParseAccess(text string) (Access, error) {
	if strings.TrimSpace(text) == "" {
		return Access{}, nil
	}
	a := Access{text: text}
	for one := range strings.SplitSeq(text, ";") {
		if err := a.parseRule(one); err != nil {
			return Access{}, fmt.Errorf("rule %q: %w", strings.TrimSpace(one), err)
		}
	}
	slices.SortFunc(a.rules, func(a, b rule) int { return cmp.Compare(a.types.first, b.types.first) })
	for i := 1; i < len(a.rules); i++ {
		prev, this := a.rules[i-1].types, a.rules[i].types
		if this.first <= prev.last {
			overlap := span{this.first, min(prev.last, this.last)}
			return Access{}, fmt.Errorf("%s is named twice, in %s and in %s", overlap, prev, this)
		}
	}
	return a, nil
}

func (a *Access) parseRule(text string) error {
	types, who, ok := strings.Cut(text, "=")
	if !ok {
		return fmt.Errorf("expected TYPES=WHO")
	}
	from, err := parseAddressSet(who)
	if err != nil {
		return err
	}
	for part := range strings.SplitSeq(types, ",") {
		part = strings.TrimSpace(part)
		if part == "*" {
			if a.rest != nil {
				return fmt.Errorf("* is named twice")
			}
			a.rest = from
			continue
		}
		s, err := parseSpan(part)
		if err != nil {
			return err
		}
		a.rules = append(a.rules, rule{s, from})
	}
	return nil
}

func parseAddressSet(text string) (*addressSet, error) {
	var p addressSet
	for who := range strings.SplitSeq(text, ",") {
		switch who = strings.TrimSpace(who); who {
		case "any":
			p.everywhere = true
		case "none":
		default:
			r, err := parseRange(who)
			if err != nil {
				return nil, fmt.Errorf("%q must be any, none, an address or a range such as 10.0.0.0/8", who)
			}
			p.ranges = append(p.ranges, r)
		}
	}
	return &p, nil
}

// parseRange parses a prefix or a single address. It rejects zones and IPv4-mapped addresses, which could never match:
// the addresses of connections are normalized.
func parseRange(text string) (netip.Prefix, error) {
	r, err := netip.ParsePrefix(text)
	if err != nil {
		ip, addrErr := netip.ParseAddr(text)
		if addrErr != nil || ip.Zone() != "" {
			return r, err
		}
		r = netip.PrefixFrom(ip, ip.BitLen())
	}
	if r.Addr().Is4In6() {
		return r, fmt.Errorf("%q is an IPv4-mapped address", text)
	}
	return r.Masked(), nil
}

// String returns the text that the rules were parsed from.
func (a Access) String() string { return a.text }

func (p *addressSet) contains(from netip.Addr) bool {
	return p.everywhere || slices.ContainsFunc(p.ranges, func(r netip.Prefix) bool { return r.Contains(from) })
}

// deniedTypes returns the message types that an address may not send. It is called once per connection, so that each
// message costs one binary search, or nothing if all types are allowed.
func (a *Access) deniedTypes(from netip.Addr) (out spans) {
	rest := a.rest != nil && !a.rest.contains(from)
	next := int64(math.MinInt32)
	for _, r := range a.rules {
		out.addIf(rest, next, int64(r.types.first)-1)
		out.addIf(!r.from.contains(from), int64(r.types.first), int64(r.types.last))
		next = int64(r.types.last) + 1
	}
	out.addIf(rest, next, math.MaxInt32)
	return out
}

// span is an inclusive range of message types.
type span struct{ first, last int32 }

func parseSpan(text string) (span, error) {
	from, to, isRange := strings.Cut(text, "-")
	if !isRange {
		to = from
	}
	first, err := strconv.ParseUint(strings.TrimSpace(from), 10, 31)
	last, err2 := strconv.ParseUint(strings.TrimSpace(to), 10, 31)
	switch {
	case err != nil || err2 != nil:
		return span{}, fmt.Errorf("%q must be a message type, a range such as 12010-12099, or *", text)
	case last < first:
		return span{}, fmt.Errorf("%q ends before it begins", text)
	}
	return span{int32(first), int32(last)}, nil
}

// String formats the range as it is written in rules.
func (s span) String() string {
	if s.first == s.last {
		return strconv.Itoa(int(s.first))
	}
	return fmt.Sprintf("%d-%d", s.first, s.last)
}

// spans is a sorted list of ranges that neither overlap nor touch.
type spans []span

// addIf appends a range if cond is true and the range is not empty. The range must come after all existing ones.
func (s *spans) addIf(cond bool, first, last int64) {
	switch n := len(*s); {
	case !cond || first > last:
	case n > 0 && int64((*s)[n-1].last)+1 == first:
		(*s)[n-1].last = int32(last)
	default:
		*s = append(*s, span{int32(first), int32(last)})
	}
}

// has reports whether mtype is in one of the ranges. It runs for every message.
func (s spans) has(mtype int32) bool {
	from, to := 0, len(s)
	for from < to {
		if middle := (from + to) / 2; s[middle].last < mtype {
			from = middle + 1
		} else {
			to = middle
		}
	}
	return from < len(s) && s[from].first <= mtype
}

// refuse counts, traces and logs a message that Config.Access denies.
func (c *inbound) refuse(m *proto.Message) {
	c.relay.dropped[NotAllowed].Add(1)
	c.router.traceRefused(m, c)
	c.listener.gate.WarnOf(c.addr, "message refused by --rmr-allow",
		"type", m.Type, "peer", c.in.nc.RemoteAddr(), "source", string(m.Src))
}
