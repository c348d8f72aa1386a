package fsm

import (
	"context"
	"net/netip"
	"slices"
	"strings"

	"floe/topics/access"
)

// AccessIndexes are the Raft indexes of the latest changes that took access away. A change that only adds access, such as
// a new token, moves neither.
type AccessIndexes struct {
	// Withdrawn is the latest change that certainly did.
	Withdrawn uint64
	// Narrowed is the latest change that may have. The state cannot tell for the first grant of a certificate under the
	// default deny: it limits an administrator, but gives access to any other role.
	Narrowed uint64
}

type authorityKey struct{}

// WithAuthority returns a context for a client's change that was permitted by the state at index. Proposals and peer
// calls with that context carry the index. An index of 0 removes it.
func WithAuthority(ctx context.Context, index uint64) context.Context {
	return context.WithValue(ctx, authorityKey{}, index)
}

// AuthorityIn returns the index of [WithAuthority], or 0 if there is none or the cluster version cannot carry it.
func (v *View) AuthorityIn(ctx context.Context) uint64 {
	if v.Version < Version7 {
		return 0
	}
	index, _ := ctx.Value(authorityKey{}).(uint64)
	return index
}

// CheckAuthority returns [ErrOutdated] if access may have narrowed since the state at index. An index of 0 passes.
func (v *View) CheckAuthority(index uint64) error {
	if index == 0 || index >= v.Access.Narrowed {
		return nil
	}
	return refusef(ErrOutdated, "the node decided at index %d, before the change at index %d", index, v.Access.Narrowed)
}

// accessAfter returns the indexes of next, which the op at index has made of old.
func accessAfter(old, next *View, op Op, index uint64) AccessIndexes {
	switch {
	case next.Version < Version7:
	case losesToken(old, next), turnsAuthenticationOn(old, next, op), narrowsGrants(old, next, false):
		return AccessIndexes{Withdrawn: index, Narrowed: index}
	case narrowsGrants(old, next, true):
		return AccessIndexes{Withdrawn: old.Access.Withdrawn, Narrowed: index}
	}
	return old.Access
}

func (v *View) tokenNamed(name string) (Token, bool) {
	i, found := slices.BinarySearchFunc(v.Tokens, name, func(t Token, name string) int { return strings.Compare(t.Name, name) })
	if !found {
		return Token{}, false
	}
	return v.Tokens[i], true
}

// losesToken reports whether an access token of old is missing in next, or lacks one of its secrets there.
func losesToken(old, next *View) bool {
	if len(old.Tokens) == 0 || len(old.Tokens) == len(next.Tokens) && &old.Tokens[0] == &next.Tokens[0] {
		return false // each change copies the list
	}
	return slices.ContainsFunc(old.Tokens, func(t Token) bool {
		now, _ := next.tokenNamed(t.Name)
		return !t.Joins() && slices.ContainsFunc(t.secrets(), func(s Secret) bool { return !now.hasSecret(s.Hash) })
	})
}

// turnsAuthenticationOn reports whether clients without credentials lose their access to the cluster's first token. With
// TLS they had none.
func turnsAuthenticationOn(old, next *View, op Op) bool {
	if o, ok := op.(SetToken); ok && o.By != nil && o.By.TLS {
		return false
	}
	return !old.HasRights() && next.HasRights()
}

// narrowsGrants reports whether the grants and the access policy of next let some client do less than those of old. The
// state does not know the roles of certificates, so certAdmins says whether to take them for administrators.
func narrowsGrants(old, next *View, certAdmins bool) bool {
	before, after := old.Grants, next.Grants
	if before == after {
		return false
	}
	isNew := func(r access.Revocation) bool { return !before.Revoked(r.ID) }
	closes := after.Policy().Deny && !before.Policy().Deny
	if closes || slices.ContainsFunc(after.Policy().Revoked, isNew) {
		return true
	}
	return slices.ContainsFunc(after.ChangedSince(before), func(who string) bool {
		if within, err := netip.ParsePrefix(who); err == nil {
			return !covers(after.ForRange(within), before.ForRange(within))
		}
		client := access.Client{Name: who, Admin: certAdmins && strings.HasPrefix(who, "cert:")}
		if name, isToken := access.TokenName(who); isToken {
			token, existed := old.tokenNamed(name)
			if !existed {
				return false
			}
			client.Admin = token.Role == RoleCluster
		}
		return !covers(after.For(client), before.For(client))
	})
}

// covers reports whether outer permits all that inner does. nil permits everything.
func covers(outer, inner *access.Permissions) bool {
	if outer == nil || inner == nil {
		return outer == nil
	}
	grant := inner.Grant()
	for _, action := range []access.Action{access.Publish, access.Subscribe, access.Manage} {
		for _, pattern := range grant.Patterns(action) {
			if !outer.Covers(action, pattern) {
				return false
			}
		}
	}
	return true
}
