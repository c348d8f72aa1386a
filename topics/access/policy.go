package access

import (
	"fmt"
	"slices"
	"strings"
	"sync"

	"floe/topics"
)

// MaxRevoked is the maximum number of revoked certificates. Replicas must agree on it.
const MaxRevoked = 10_000

// Policy holds the rules of a [Table] that are not grants.
type Policy struct {
	// Deny takes all access from the principals without a grant, unless they have the role cluster.
	Deny bool `codec:"d,omitempty"`
	// Revoked lists the revoked certificates, sorted by id.
	Revoked []Revocation `codec:"r,omitempty"`
}

// Revocation withdraws one certificate, or all that a principal had; see [RevocationOfName].
type Revocation struct {
	// ID identifies the certificate.
	ID string `codec:"i"`
	// Who is its principal, for display, and Ends its expiry in Unix seconds. Both are zero if they are unknown.
	Who  string `codec:"w,omitempty"`
	Ends int64  `codec:"e,omitempty"`
	// Before, if not zero, makes the revocation apply to the certificates of Who that were issued before that time, in Unix
	// nanoseconds. Spared has the ids of the exceptions, separated by spaces.
	Before int64  `codec:"b,omitempty"`
	Spared string `codec:"s,omitempty"`
}

// RevocationOfName withdraws the certificates of a principal that were issued before a time, other than the spared ones.
func RevocationOfName(who string, before int64, spared []string) Revocation {
	list := strings.Join(slices.Compact(slices.Sorted(slices.Values(spared))), " ")
	return Revocation{ID: fmt.Sprintf("%s%d %s", namePrefix(who), before, list), Who: who, Before: before, Spared: list}
}

// namePrefix starts the ids of a principal's revocations, so that they are adjacent in the list.
func namePrefix(who string) string { return who + "\x00" }

// IsZero reports whether the policy restricts nothing.
func (p Policy) IsZero() bool { return !p.Deny && len(p.Revoked) == 0 }

// Policy returns the table's policy. The caller must not modify its list.
func (t *Table) Policy() Policy {
	if t == nil {
		return Policy{}
	}
	return t.policy
}

// WithPolicy returns a table with the same grants and the policy p. Of several revocations of one certificate it keeps
// the first.
func (t *Table) WithPolicy(p Policy) (*Table, error) {
	p.Revoked = slices.Clone(p.Revoked)
	slices.SortStableFunc(p.Revoked, func(a, b Revocation) int { return strings.Compare(a.ID, b.ID) })
	p.Revoked = slices.CompactFunc(p.Revoked, func(a, b Revocation) bool { return a.ID == b.ID })
	if len(p.Revoked) > MaxRevoked {
		return nil, fmt.Errorf("a cluster has at most %d revoked certificates; replace the CA instead", MaxRevoked)
	}
	next := t.draft()
	next.policy, next.policyDigest = p, sync.OnceValue(p.digest)
	return next.finish(), nil
}

// Revoked reports whether there is a revocation with that id. [Table.Revokes] also considers a certificate's name.
func (t *Table) Revoked(id string) bool {
	_, found := t.findRevocation(id)
	return found
}

func (t *Table) findRevocation(id string) (int, bool) {
	return slices.BinarySearchFunc(t.Policy().Revoked, id, func(r Revocation, id string) int { return strings.Compare(r.ID, id) })
}

// Revokes reports whether a certificate of the principal who is revoked, by its id or by its name.
func (t *Table) Revokes(who string, c topics.Credential) bool {
	first, _ := t.findRevocation(namePrefix(who))
	for _, r := range t.Policy().Revoked[first:] {
		if r.Who != who {
			break
		}
		if c.Issued < r.Before && !slices.Contains(strings.Fields(r.Spared), c.ID) {
			return true
		}
	}
	return t.Revoked(c.ID)
}

// orDefault returns the permissions of a principal that lacks the role cluster.
func (t *Table) orDefault(who string) *Permissions {
	if p := t.Of(who); p != nil || !t.policy.Deny {
		return p
	}
	return &Permissions{grant: Grant{Who: who}, byDefault: true}
}
