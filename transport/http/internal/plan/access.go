package plan

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"al.essio.dev/pkg/shellescape"

	"floe/fsm"
	"floe/topics/access"
	"floe/transport/http/api"
)

// Ungranted is the principal of a gain of all principals that have no grant.
const Ungranted = "*"

// OpensCluster reports whether the change turns authentication off.
func (t Transition) OpensCluster() bool {
	return t.Before.HasRights() && !t.After.HasRights() && !t.TLS
}

// Gains lists who may do something after the change that was refused before.
func (t Transition) Gains() (all []api.Gain) {
	if !t.TLS && !t.Before.RestrictsAccess() { // nothing was refused
		return nil
	}
	if t.OpensCluster() {
		all = append(all, api.Gain{Who: access.Anonymous, Text: "without its last token, the cluster needs no credentials"})
	}
	was, is := tokenRoles(t.Before), tokenRoles(t.After)
	if t.Before.Grants.Policy().Deny && !t.After.Grants.Policy().Deny {
		all = append(all, t.defaultGain(is))
	}
	for _, who := range slices.Sorted(maps.Keys(is)) {
		if was[who] == "" {
			all = append(all, api.Gain{Who: who, Text: t.newTokenText(who, is[who])})
		}
	}
	for _, who := range t.After.Grants.ChangedSince(t.Before.Grants) {
		if was[who] != is[who] { // the grant comes or goes with its token
			continue
		}
		role := is[who]
		if access.IsCertificate(who) {
			role = t.certificates()[who]
		}
		if text := t.gainOf(who, role); text != "" {
			all = append(all, api.Gain{Who: who, Text: text})
		}
	}
	return all
}

// Gainers returns the principals of gains. It omits a token that does not exist or has expired.
func (t Transition) Gainers(gains []api.Gain) (principals []string) {
	valid := map[string]bool{}
	for _, token := range t.After.Tokens {
		valid[access.Token(token.Name)] = !token.Joins() && !token.Ended(time.Unix(0, t.Now))
	}

	for _, g := range gains {
		if _, isToken := access.TokenName(g.Who); !isToken || valid[g.Who] {
			principals = append(principals, g.Who)
		}
	}
	return principals
}

// ByRemovedGrant returns those [Transition.Gainers] that owe their gains to the removal of their grant.
func (t Transition) ByRemovedGrant(gains []api.Gain) []string {
	return slices.DeleteFunc(t.Gainers(gains), func(who string) bool {
		return t.Before.Grants.Of(who) == nil || t.After.Grants.Of(who) != nil
	})
}

func (t Transition) newTokenText(who string, role fsm.Role) string {
	scope := "within its grant"
	switch permissions := Applying(t.After.Grants, who, role); {
	case permissions == nil:
		scope = "on all topics"
	case permissions.ByDefault():
		scope = "on no topic yet"
	}
	return fmt.Sprintf("%s becomes valid, with the role %s %s", who, role, scope)
}

func tokenRoles(v *fsm.View) map[string]fsm.Role {
	roles := map[string]fsm.Role{}
	for _, token := range v.Tokens {
		if !token.Joins() {
			roles[access.Token(token.Name)] = token.Role
		}
	}
	return roles
}

func (t Transition) certificates() map[string]fsm.Role {
	if t.Certificates == nil {
		return nil
	}
	return t.Certificates()
}

// defaultGain describes the end of the access default deny, and names the known principals that gain by it.
func (t Transition) defaultGain(tokens map[string]fsm.Role) api.Gain {
	var names []string
	for _, roles := range []map[string]fsm.Role{{access.Anonymous: ""}, tokens, t.certificates()} {
		for who, role := range roles {
			if role != fsm.RoleCluster && t.After.Grants.Of(who) == nil {
				names = append(names, who)
			}
		}
	}
	slices.Sort(names)
	text := "every principal without a grant gains access to all topics, within its role"
	if len(names) > 0 {
		text += "; the known ones are " + strings.Join(names, ", ")
	}
	return api.Gain{Who: Ungranted, Text: text}
}

// gainOf describes what a principal gains, or returns "". role is "" if it is unknown.
func (t Transition) gainOf(who string, role fsm.Role) string {
	was, is := Applying(t.Before.Grants, who, role), Applying(t.After.Grants, who, role)
	remedy := "; floe access grant " + shellescape.Quote(who) + " takes all access away"
	switch {
	case was == nil:
		return ""
	case is == nil && role == fsm.RoleCluster:
		return who + " gains access to all topics, and becomes a full administrator" + remedy
	case is == nil:
		return who + " gains access to all topics, within its role" + remedy
	case is.ByDefault() && role == "" && access.IsCertificate(who) && !t.isRevokedName(who): // the default exempts the role cluster
		return who + " becomes a full administrator if it has the role cluster, and no running node has seen its certificate" + remedy
	}
	var gains []string
	for _, a := range []access.Action{access.Publish, access.Subscribe, access.Manage} {
		for _, pattern := range new(is.Grant()).Patterns(a) {
			if !was.Covers(a, pattern) {
				gains = append(gains, fmt.Sprintf("%s on %s", a, pattern))
			}
		}
	}
	if len(gains) == 0 {
		return ""
	}
	return who + " gains " + strings.Join(gains, ", ")
}

// Narrows reports whether was permits an action on some subject of a pattern on which is does not.
func Narrows(was, is *access.Permissions, a access.Action, pattern string) bool {
	return slices.ContainsFunc(was.Narrow(a, pattern), func(part string) bool { return !is.Covers(a, part) })
}

// isRevokedName reports whether a name was revoked without an exception, and no later certificate of it is known.
func (t Transition) isRevokedName(who string) bool {
	if _, isKnown := t.certificates()[who]; isKnown {
		return false
	}
	return slices.ContainsFunc(t.After.Grants.Policy().Revoked, func(r access.Revocation) bool {
		return r.Who == who && r.Before != 0 && r.Spared == ""
	})
}

// Applying returns the permissions that apply to a principal, or to the clients in a range.
func Applying(t *access.Table, who string, role fsm.Role) *access.Permissions {
	if within, err := netip.ParsePrefix(who); err == nil {
		return t.ForRange(within)
	}
	return t.For(access.Client{Name: who, Admin: role == fsm.RoleCluster})
}
