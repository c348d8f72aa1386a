package fsm

import (
	"bytes"
	"cmp"
	"slices"
	"time"

	"floe/topics"
	"floe/topics/access"
)

// SetAccessDefault decides whether a principal without a grant has access, and removes the subscriptions that are no
// longer permitted. The result's Count is their number.
type SetAccessDefault struct {
	Deny bool       `codec:"d,omitempty"`
	By   *Requester `codec:"by,omitempty"`
}

// RevokeCertificate withdraws a certificate, and removes the subscriptions that depend on it. The result's Count is
// their number. If the list is full, it forgets the certificates that have expired at Now, in Unix seconds.
// A subscription whose other certificates have expired at Now gets no time to renew: the caller has asked to end its access.
type RevokeCertificate struct {
	Certificate access.Revocation `codec:"c"`
	Now         int64             `codec:"t"`
	// Unrecorded also removes the principal's subscriptions that have neither Credentials nor ByAdmin. Before [Version6],
	// this certificate may have made them.
	Unrecorded bool `codec:"u,omitempty"`
}

// RenewSubscriptions adds a certificate to those subscriptions of its principal, Owner, that it makes last longer.
type RenewSubscriptions struct {
	Owner      string            `codec:"o"`
	Credential topics.Credential `codec:"c"`
}

// Resubscribe gives an existing subscription the credentials of Subscription, if identity, proxy and owner are equal.
// The subscription then no longer depends on the certificate that made it.
type Resubscribe Subscribe

// EndSubscriptions removes the subscriptions whose certificates have lapsed; see [topics.Subscription.Lapsed]. The
// result's Count is their number.
type EndSubscriptions struct {
	Now  int64    `codec:"t"`
	Lost []string `codec:"l,omitempty"`
}

// Kind implements [Op].
func (SetAccessDefault) Kind() Kind { return KindSetAccessDefault }

// Kind implements [Op].
func (RevokeCertificate) Kind() Kind { return KindRevokeCertificate }

// Kind implements [Op].
func (RenewSubscriptions) Kind() Kind { return KindRenewSubscriptions }

// Kind implements [Op].
func (Resubscribe) Kind() Kind { return KindResubscribe }

// Kind implements [Op].
func (EndSubscriptions) Kind() Kind { return KindEndSubscriptions }

func (o SetAccessDefault) subject() string {
	if o.Deny {
		return "deny"
	}
	return "allow"
}

func (o SetAccessDefault) apply(d *draft) (Result, error) {
	policy := d.Grants.Policy()
	policy.Deny = o.Deny
	d.Grants, _ = d.Grants.WithPolicy(policy) // cannot fail: the list is unchanged
	d.markAdministrators(o.By)
	return Result{Count: d.removeUnpermitted()}, d.checkAdministrator(o.By)
}

// markAdministrators sets ByAdmin in the subscriptions that an administrator imported before [Version6] recorded that.
func (d *draft) markAdministrators(by *Requester) {
	admins := map[string]bool{}
	for _, t := range d.Tokens {
		admins[access.Token(t.Name)] = t.Role == RoleCluster
	}
	if by != nil && by.Name != "" {
		admins[by.Name] = true
	}
	d.updateCredentials(func(s *topics.Subscription) bool { return admins[s.Owner] && len(s.Credentials) == 0 },
		func(*topics.Subscription) ([]topics.Credential, bool) { return nil, true })
}

func (o RevokeCertificate) subject() string {
	if o.Certificate.Before != 0 {
		return "name " + o.Certificate.Who
	}
	if o.Certificate.Who == "" {
		return o.Certificate.ID
	}
	return o.Certificate.ID + " of " + o.Certificate.Who
}

func (o RevokeCertificate) apply(d *draft) (Result, error) {
	policy := d.Grants.Policy()
	full := len(policy.Revoked) >= access.MaxRevoked
	kept := filter(policy.Revoked, func(r *access.Revocation) bool { return !full || r.Ends == 0 || r.Ends > o.Now })
	policy.Revoked = append(kept, o.Certificate)
	grants, err := d.Grants.WithPolicy(policy)
	if err != nil {
		return Result{}, &Refusal{Kind: topics.ErrLimit, Name: o.Certificate.ID, Detail: err.Error()}
	}
	d.Grants = grants
	removed := d.removeSubscriptions(func(_ string, s *topics.Subscription) bool {
		if !recordsCredentials(*s) {
			return o.Unrecorded && s.Owner == o.Certificate.Who
		}
		valid := func(c topics.Credential) bool { return o.Now < c.Ends && !d.Grants.Revokes(s.Owner, c) }
		return d.hasRevoked(s) && !slices.ContainsFunc(s.Credentials, valid)
	})
	return Result{Count: removed + d.removeUnpermitted()}, nil
}

// hasRevoked reports whether any certificate of s is revoked.
func (v *View) hasRevoked(s *topics.Subscription) bool {
	return slices.ContainsFunc(s.Credentials, func(c topics.Credential) bool { return v.Grants.Revokes(s.Owner, c) })
}

// Recordable returns as much of a credential as the cluster version stores.
func (v *View) Recordable(c topics.Credential) topics.Credential {
	if v.Version < Version8 {
		c.Issued = 0
	}
	return c
}

// unrevoked returns the credentials of s without the revoked ones, and its ByAdmin.
func (v *View) unrevoked(s *topics.Subscription) ([]topics.Credential, bool) {
	revoked := func(c topics.Credential) bool { return v.Grants.Revokes(s.Owner, c) }
	return slices.DeleteFunc(slices.Clone(s.Credentials), revoked), s.ByAdmin
}

// maxCredentials limits the certificates of one subscription. The renewal that ends first makes room for a new one.
const maxCredentials = 4

func (o RenewSubscriptions) apply(d *draft) (Result, error) {
	d.updateCredentials(func(s *topics.Subscription) bool {
		return s.Owner == o.Owner && s.RenewedBy(o.Credential) && !d.Grants.Revokes(o.Owner, o.Credential)
	}, func(s *topics.Subscription) ([]topics.Credential, bool) {
		all := slices.Clone(s.Credentials)
		slices.SortStableFunc(all[1:], func(a, b topics.Credential) int { return cmp.Compare(b.Ends, a.Ends) })
		return append(all[:min(len(all), maxCredentials-1)], o.Credential), s.ByAdmin
	})
	return Result{}, nil
}

func (o Resubscribe) apply(d *draft) (Result, error) {
	again := &o.Subscription
	s := d.Graph.FindSubscription(o.Topic, again.Identity)
	// With another proxy, the caller is not the receiver that it would vouch for.
	if s != nil && s.Owner == again.Owner && bytes.Equal(s.Proxy, again.Proxy) && d.mayReceive(o.Topic, again) {
		d.Graph = d.Graph.WithCredentials(o.Topic, s.Identity, again.Credentials, again.ByAdmin)
	}
	return Result{}, nil
}

func (o EndSubscriptions) apply(d *draft) (Result, error) {
	ends := func(topic string, s *topics.Subscription) bool { return o.Ends(&d.View, topic, s) }
	return Result{Count: d.removeSubscriptions(ends)}, nil
}

// Ends reports whether the op removes a subscription. From [Version7] on, one of a durable topic waits for a renewal
// until its certificates have been expired for [View.GraceOf].
func (o EndSubscriptions) Ends(v *View, topic string, s *topics.Subscription) bool {
	if !s.Lapsed(o.Now, o.Lost) {
		return false
	}
	return v.Version < Version7 || s.Lapsed(o.Now-int64(v.GraceOf(topic)/time.Second), o.Lost)
}

// updateCredentials gives each subscription that matches the Credentials and ByAdmin that update returns.
func (d *draft) updateCredentials(match func(*topics.Subscription) bool,
	update func(*topics.Subscription) ([]topics.Credential, bool)) {
	for t := range d.Graph.WithReceivers() {
		for i := range t.Subscriptions {
			if s := &t.Subscriptions[i]; match(s) {
				credentials, byAdmin := update(s)
				d.Graph = d.Graph.WithCredentials(t.Name, s.Identity, credentials, byAdmin)
			}
		}
	}
}

// recordsCredentials reports whether s has fields that need [Version6].
func recordsCredentials(s topics.Subscription) bool { return s.ByAdmin || len(s.Credentials) > 0 }

// hasCredentials reports whether any subscription has such fields.
func (v *View) hasCredentials() bool {
	for t := range v.Graph.WithReceivers() {
		if slices.ContainsFunc(t.Subscriptions, recordsCredentials) {
			return true
		}
	}
	return false
}
