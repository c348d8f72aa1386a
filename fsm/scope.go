package fsm

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"floe/topics"
	"floe/topics/access"
)

// Scope summarizes what a change removes, replaces or opens. A plan has one, and a command that carries it is refused if
// it would do more. It omits what changes without the log, such as backlogs and connections.
//
// Its text is a serial and some hashes, joined by dots. The serial is the highest of the links and subscriptions that a
// removal by name takes with it; any later one has a higher serial. Each hash stands for one other effect. Replicas must
// agree on both, so their computation can change only with the cluster version.
type Scope string

// maxEffects limits the hashes of a scope, which must fit in an HTTP header. More effects share one hash, so such a scope
// also refuses a change that would do less.
const maxEffects = 200

var scopeSyntax = regexp.MustCompile(`^[0-9]{1,19}(\.[0-9a-f]{16})*$`)

// Valid reports whether s has the form of a result of [ScopeOf].
func (s Scope) Valid() bool {
	return strings.Count(string(s), ".") <= maxEffects && scopeSyntax.MatchString(string(s))
}

// ScopeOf returns the scope of an op that has made after of before.
func ScopeOf(op Op, before, after *View) Scope {
	r := reach{before: before, after: after, byName: op.Kind().RemovesByName()}
	r.addGraph()
	r.addPolicies()
	r.addAccess()
	if op.Kind() == KindCommitRestore {
		r.addRestore()
	}

	slices.Sort(r.effects)
	hashes := slices.Compact(r.effects)
	if len(hashes) > maxEffects {
		hashes = []string{shortHash(strings.Join(hashes, "."))}
	}
	return Scope(strings.Join(slices.Insert(hashes, 0, strconv.FormatUint(r.newest, 10)), "."))
}

// Check returns [ErrChanged] if op, which has made after of before, exceeds the scope. The empty scope permits anything.
func (s Scope) Check(op Op, before, after *View) error {
	if s == "" {
		return nil
	}

	plannedSerial, planned := s.parts()
	serial, effects := ScopeOf(op, before, after).parts()
	isNew := func(hash string) bool { return !slices.Contains(planned, hash) }
	if serial > plannedSerial || slices.ContainsFunc(effects, isNew) {
		return refusef(ErrChanged, "this no longer matches its plan, so it was not done; repeat it to see the new plan")
	}
	return nil
}

func (s Scope) parts() (serial uint64, hashes []string) {
	parts := strings.Split(string(s), ".")
	serial, _ = strconv.ParseUint(parts[0], 10, 64) // 0 permits the least
	return serial, parts[1:]
}

type scopeKey struct{}

// WithScope returns a context whose proposals have [Command.Scope] set.
func WithScope(ctx context.Context, s Scope) context.Context {
	return context.WithValue(ctx, scopeKey{}, s)
}

// ScopeIn returns the scope of [WithScope], or "".
func ScopeIn(ctx context.Context) Scope {
	s, _ := ctx.Value(scopeKey{}).(Scope)
	return s
}

// reach collects the parts of a scope.
type reach struct {
	before, after *View
	byName        bool

	newest  uint64
	effects []string // hashes
}

func (r *reach) add(format string, args ...any) {
	r.effects = append(r.effects, shortHash(fmt.Sprintf(format, args...)))
}

func shortHash(text string) string {
	sum := sha256.Sum256([]byte(text))
	return hex.EncodeToString(sum[:8])
}

// addGraph adds the topics, links and subscriptions that go.
func (r *reach) addGraph() {
	before, after := r.before.Graph, r.after.Graph
	changed := map[string]bool{}
	after.Compare(before, func(id topics.ID) {
		if name, existed := before.Name(id); existed {
			changed[name] = true
		}
	})

	for name := range changed {
		was, is := after.Difference(before, name)
		if was == nil {
			continue
		}
		if is == nil {
			r.add("destroy %d", was.ID)
		}

		losesBacklog := false
		for _, l := range was.Links {
			if next := after.FindLink(name, before.TargetIdentity(l)); next == nil || next.Serial != l.Serial {
				r.addRemoved(l.Serial)
				losesBacklog = losesBacklog || l.Remote != nil
			}
		}
		for _, s := range was.Subscriptions {
			if next := after.FindSubscription(name, s.Identity); next == nil || next.Serial != s.Serial {
				r.addRemoved(s.Serial)
				losesBacklog = true
			}
		}
		if losesBacklog && r.before.PolicyOf(name).Durable {
			r.add("durable %d", was.ID)
		}
		if is == nil && r.before.LatestSince(name) != 0 {
			r.add("clear %d", was.ID)
		}
	}
}

// addRemoved adds a link or subscription. Unless the op names what it removes, it can come to affect an old one.
func (r *reach) addRemoved(serial uint64) {
	if r.byName {
		r.newest = max(r.newest, serial)
	} else {
		r.add("remove %d", serial)
	}
}

// addPolicies adds the policies that are replaced or removed, and the topics whose backlogs or values that affects.
func (r *reach) addPolicies() {
	if slices.Equal(r.before.Policies, r.after.Policies) {
		return
	}

	kept := map[Policy]bool{}
	for _, p := range r.after.Policies {
		kept[p] = true
	}
	for _, p := range r.before.Policies {
		if !kept[p] {
			r.add("policy %q %s", p.Pattern, policyTerms(p))
		}
	}

	for t := range r.before.Graph.WithReceivers() {
		was, is := r.before.PolicyOf(t.Name), r.after.PolicyOf(t.Name)
		if was != is {
			r.add("policy of %d: %s to %s", t.ID, policyTerms(was), policyTerms(is))
		}
	}

	if slices.Equal(r.before.LatestPeriods, r.after.LatestPeriods) {
		return
	}
	for t := range r.before.Graph.All() {
		if since := r.before.LatestSince(t.Name); since != 0 && since != r.after.LatestSince(t.Name) {
			r.add("clear %d", t.ID)
		}
	}
}

// policyTerms is unlike [Policy.String], which a release may reword.
func policyTerms(p Policy) string {
	return fmt.Sprintf("%t %d %d %d %t %t%s", p.Durable, p.Keep, p.MaxAge, p.Retry, p.Receipts, p.Latest, p.Key)
}

// addAccess adds the tokens that come and go, the principals whose permissions change, and the end of a restriction.
func (r *reach) addAccess() {
	if r.before.HasRights() && !r.after.HasRights() {
		r.add("end authentication")
	}
	for _, t := range r.before.Tokens {
		if _, stays := r.after.tokenNamed(t.Name); !stays {
			r.add("remove token %q %d", t.Name, t.Made)
		}
	}
	for _, t := range r.after.Tokens {
		if _, existed := r.before.tokenNamed(t.Name); !existed {
			r.add("add token %q", t.Name)
		}
	}

	before, after := r.before.Grants, r.after.Grants
	if before == after {
		return
	}
	for _, who := range after.ChangedSince(before) {
		r.add("access of %q in role %q: %s to %s", who, roleOf(r.after, who), permissionTerms(before, who), permissionTerms(after, who))
	}

	if before.Policy().Deny == after.Policy().Deny {
		return
	}
	r.add("access default")
	for _, t := range r.after.Tokens {
		if !t.Joins() && after.Of(access.Token(t.Name)) == nil {
			r.add("access default for %q", t.Name)
		}
	}
}

// roleOf returns the role of a principal that is a token, and otherwise "".
func roleOf(v *View, who string) Role {
	name, isToken := access.TokenName(who)
	if !isToken {
		return ""
	}
	t, _ := v.tokenNamed(name)
	return t.Role
}

// permissionTerms returns what a principal may do, whether by its own grant or by another's.
func permissionTerms(grants *access.Table, who string) string {
	p := grants.For(access.Client{Name: who})
	if within, err := netip.ParsePrefix(who); err == nil {
		p = grants.ForRange(within)
	}
	if p == nil {
		return "all"
	}

	g := p.Grant()
	return fmt.Sprintf("%q %q %q", g.Publish, g.Subscribe, g.Manage)
}

// addRestore adds the loaded routes and the Slice definitions, if a restore replaces them.
func (r *reach) addRestore() {
	if routes := r.before.Routes.Loaded.Digest(); routes != r.after.Routes.Loaded.Digest() {
		r.add("routes %x", routes[:])
	}
	if r.before.Slice != nil && !r.before.Slice.Equal(r.after.Slice) {
		r.add("slice")
	}
}
