package fsm

import (
	"slices"

	"floe/topics"
	"floe/topics/access"
)

// Requester describes the client that changes tokens or grants. The state machine uses it to refuse a change that
// leaves no administrator. Checking there, where changes are ordered, also covers two changes that are each harmless.
type Requester struct {
	// Name is the principal of the client's credentials, or "" if it has none. Address is its IP address.
	Name    string `codec:"n,omitempty"`
	Address string `codec:"a,omitempty"`
	// TLS is true if the API accepts certificates, so that tokens are not the only credentials.
	TLS bool `codec:"t,omitempty"`
}

// SetGrant replaces the grant of a principal, and removes the subscriptions that are no longer permitted. The result's
// Count is their number.
type SetGrant struct {
	Grant access.Grant `codec:"g"`
	By    *Requester   `codec:"by,omitempty"`
}

// DropGrant removes the grant of a principal. The clients in an address range then fall under a wider range or under
// "anonymous", so it can remove subscriptions too. The result's Count is their number.
type DropGrant struct {
	Who string `codec:"w"`
}

// Kind implements [Op].
func (SetGrant) Kind() Kind { return KindSetGrant }

// Kind implements [Op].
func (DropGrant) Kind() Kind { return KindDropGrant }

func (o SetGrant) apply(d *draft) (Result, error) {
	if name, isToken := access.TokenName(o.Grant.Who); isToken && !d.hasAccessToken(name) {
		return Result{}, refuse(ErrNoToken, name)
	}
	grants, err := d.Grants.With(o.Grant)
	if err != nil {
		return Result{}, refusef(ErrGrant, "%v", err)
	}
	d.Grants = grants
	return Result{Count: d.removeUnpermitted()}, d.checkAdministrator(o.By)
}

func (o DropGrant) apply(d *draft) (Result, error) {
	if d.Grants.Of(o.Who) == nil {
		return Result{}, refuse(ErrNoGrant, o.Who)
	}
	d.Grants = d.Grants.Without(o.Who)
	return Result{Count: d.removeUnpermitted()}, nil
}

func (v *View) hasAccessToken(name string) bool {
	return slices.ContainsFunc(v.Tokens, func(t Token) bool { return t.Name == name && !t.Joins() })
}

// mayReceive reports whether the owner of a subscription may subscribe to a topic. An unknown owner is anonymous. A queue
// group has none: the grants apply to its workers.
func (v *View) mayReceive(topic string, s *topics.Subscription) bool {
	if v.Grants == nil || s.Group != "" {
		return true
	}
	owner := access.ParseClient(s.Owner)
	owner.Admin = s.ByAdmin
	revoked := len(s.Credentials) > 0 && v.Grants.Revokes(s.Owner, s.Credentials[0])
	return !revoked && v.checkSubscription(v.Grants.For(owner), topic, s) == nil
}

// removeUnpermitted removes the subscriptions whose owners may not subscribe, and returns their number. It removes
// revoked renewals from the others.
func (d *draft) removeUnpermitted() (removed int) {
	if d.Grants == nil {
		return 0
	}
	removed = d.removeSubscriptions(func(topic string, s *topics.Subscription) bool { return !d.mayReceive(topic, s) })
	if len(d.Grants.Policy().Revoked) > 0 {
		d.updateCredentials(d.hasRevoked, d.unrevoked)
	}
	return removed
}

func (d *draft) removeSubscriptions(match func(topic string, s *topics.Subscription) bool) (removed int) {
	for t := range d.Graph.WithReceivers() {
		for i := range t.Subscriptions {
			if s := &t.Subscriptions[i]; match(t.Name, s) {
				d.Graph, _, _ = d.Graph.Unsubscribe(t.Name, s.Identity, s.Serial) // cannot fail: the topic exists
				removed++
			}
		}
	}
	return removed
}

// checkAdministrator returns a refusal unless some client can still change tokens and grants: the holder of a token
// that has the role cluster, no expiry and no grant, or else the requester. It accepts a nil requester, as sent before
// [Version5].
func (v *View) checkAdministrator(by *Requester) error {
	permanent := func(t Token) bool {
		return t.Role == RoleCluster && t.Ends == 0 && v.Grants.Of(access.Token(t.Name)) == nil
	}
	if by == nil || slices.ContainsFunc(v.Tokens, permanent) || v.canAdminister(by) {
		return nil
	}
	return &Refusal{Kind: ErrLockout, Detail: "keep a token that has the role cluster, no expiry and no grant; " +
		"floe token add NAME --role cluster creates one"}
}

// canAdminister reports whether the requester remains an administrator without a permanent token.
func (v *View) canAdminister(by *Requester) bool {
	if !by.TLS { // only while authentication is off
		return !v.HasRights() && v.Grants.For(access.ParseClient(by.Address)) == nil
	}
	if name, isToken := access.TokenName(by.Name); isToken && !v.hasAccessToken(name) {
		// The requester removed its own token. Certificates remain, but any grant may be the administrator's.
		return !slices.ContainsFunc(v.Grants.Grants(), func(g access.Grant) bool { return access.IsCertificate(g.Who) })
	}
	return v.Grants.Of(by.Name) == nil
}

// AddAccess returns v with the access tokens and grants of backup added, and the principals that it skipped. What v has
// takes precedence, so a restore never replaces the credentials of the operator who runs it. The restrictions of both
// policies apply.
func (v *View) AddAccess(backup *View) (next *View, skipped []string, err error) {
	next = new(*v)
	for _, t := range backup.Tokens {
		same := func(o Token) bool { return o.Name == t.Name || o.hasSecret(t.Hash) }
		if slices.ContainsFunc(v.Tokens, same) {
			skipped = append(skipped, access.Token(t.Name))
		} else if !t.Joins() {
			next.Tokens = put(next.Tokens, t, func(t Token) string { return t.Name })
		}
	}
	if len(next.Tokens) > MaxTokens {
		return nil, nil, refusef(ErrBackup, "with its tokens the cluster would have more than %d", MaxTokens)
	}
	grants := v.Grants.Grants()
	for _, g := range backup.Grants.Grants() {
		switch {
		case slices.Contains(skipped, g.Who):
		case v.Grants.Of(g.Who) != nil:
			skipped = append(skipped, g.Who)
		default:
			grants = append(grants, g)
		}
	}
	own, saved := v.Grants.Policy(), backup.Grants.Policy()
	policy := access.Policy{Deny: own.Deny || saved.Deny, Revoked: slices.Concat(own.Revoked, saved.Revoked)}
	if next.Grants, err = newTable(grants, &policy); err != nil {
		return nil, nil, refusef(ErrBackup, "%v", err)
	}
	return next, skipped, nil
}

// newTable returns the table of the grants and of the policy, which may be nil.
func newTable(grants []access.Grant, policy *access.Policy) (*access.Table, error) {
	t, err := access.NewTable(grants)
	if err != nil || policy == nil {
		return t, err
	}
	return t.WithPolicy(*policy)
}

// Preview returns the history entry that op would leave, without changing anything. It lists only the changes to the
// graph. The error is the op's refusal.
func (v *View) Preview(op Op) (*Change, error) {
	next, result, err := (&draft{View: *v, at: v.Index + 1 + v.Shift, dryRun: true}).try(op)
	if err != nil {
		return nil, err
	}
	e := effect{change: ChangeOf(op), before: v, after: &next, budget: maxChange}
	e.graph(op)
	return e.change, result.Err()
}
