package credentials

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"floe/fsm"
	"floe/topics"
	"floe/transport/certs"
)

// maxWarnings limits the principals that are named for each kind of credential.
const maxWarnings = 5

// expiry is the lifetime of a credential that a principal uses.
type expiry struct {
	who string
	certs.Lifetime
}

// expiryOf describes a certificate. If an older release has recorded it, its life counts from 1970.
func expiryOf(who string, c topics.Credential) expiry {
	return expiry{who, certs.Lifetime{Issued: time.Unix(0, c.Issued), Ends: time.Unix(c.Ends, 0)}}
}

func byUrgency(a, b expiry) int { return cmp.Or(a.Ends.Compare(b.Ends), cmp.Compare(a.who, b.who)) }

type expiries []expiry

// first returns the earliest end, or the zero time if there is none.
func (all expiries) first() time.Time {
	if len(all) == 0 {
		return time.Time{}
	}
	return slices.MinFunc(all, byUrgency).Ends
}

// due returns each principal's first credential that needs a renewal, the most urgent first.
func (all expiries) due() (due expiries) {
	now, listed := time.Now(), map[string]bool{}
	for _, e := range slices.SortedFunc(slices.Values(all), byUrgency) {
		if e.Due(now) && !listed[e.who] {
			listed[e.who] = true
			due = append(due, e)
		}
	}
	return due
}

// warnings words the first few. subject has a verb for the principal, and more has one for the number of the others.
func (all expiries) warnings(subject, advice, more string) (texts []string) {
	for i, e := range all {
		if i == maxWarnings {
			return append(texts, fmt.Sprintf(more, len(all)-i))
		}
		state := "is valid until"
		if !time.Now().Before(e.Ends) {
			state = "expired"
		}
		texts = append(texts, fmt.Sprintf(subject+" %s %s; %s", e.who, state, e.Ends.UTC().Format(time.RFC3339), advice))
	}
	return texts
}

// clientExpiries lists the certificates of this node's open connections.
func (k *Keeper) clientExpiries() (all expiries) {
	for _, h := range append(k.Node.InUse(), k.Ice.InUse()...) {
		all = append(all, expiryOf(h.Principal, h.Credential))
	}
	return all
}

// intermediateExpiries lists the intermediate CAs that expire before the certificates of this node's open connections.
func (k *Keeper) intermediateExpiries() (all expiries) {
	for _, h := range append(k.Node.InUse(), k.Ice.InUse()...) {
		if !h.Intermediate.Ends.IsZero() {
			all = append(all, expiry{h.Principal, h.Intermediate})
		}
	}
	return all
}

// subscriptionExpiries lists the last certificate of each subscription.
func (k *Keeper) subscriptionExpiries() (all expiries) {
	for owner, owned := range findCertified(k.Cluster.View().Graph).byOwner {
		for _, s := range owned {
			last := slices.MaxFunc(s.Credentials, func(a, b topics.Credential) int { return cmp.Compare(a.Ends, b.Ends) })
			all = append(all, expiryOf(owner, last))
		}
	}
	return all
}

// tokenExpiries lists the secrets of access tokens that have yet to expire. A former secret counts until it is retired,
// because clients may still use it.
func (k *Keeper) tokenExpiries() (newest, former expiries) {
	add := func(all expiries, name string, s fsm.Secret) expiries {
		if s.Ends == 0 || s.Ended(time.Now()) {
			return all
		}
		return append(all, expiry{name, certs.Lifetime{Issued: time.Unix(0, s.Made), Ends: time.Unix(0, s.Ends)}})
	}
	for _, t := range k.Cluster.View().Tokens {
		if !t.Joins() {
			newest = add(newest, t.Name, t.Newest())
		}
		for _, s := range t.Former {
			former = add(former, t.Name, s)
		}
	}
	return newest, former
}

// Ends returns when the first connection and the first subscription lose their certificates. A time is zero if there is none.
func (k *Keeper) Ends() (client, subscription time.Time) {
	clients := append(k.clientExpiries(), k.intermediateExpiries()...)
	return clients.first(), k.subscriptionExpiries().first()
}

// EndsIfDue is like Ends, but considers only the credentials that need a renewal.
func (k *Keeper) EndsIfDue() (client, subscription, token time.Time) {
	clients := append(k.clientExpiries(), k.intermediateExpiries()...)
	return clients.due().first(), k.subscriptionExpiries().due().first(), slices.Concat(k.tokenExpiries()).due().first()
}

// Warnings names the credentials that need a renewal.
func (k *Keeper) Warnings() []string {
	const certificate, more = "the certificate of %s", "more certificates expire soon (%d); floe cert list shows them"
	subscriptions := k.subscriptionExpiries().due()
	clients := slices.DeleteFunc(k.clientExpiries().due(), func(e expiry) bool { return slices.Contains(subscriptions, e) })
	const moreTokens = "more tokens expire soon (%d); floe token list shows them"
	newest, former := k.tokenExpiries()
	return slices.Concat(
		subscriptions.warnings(certificate, "renew it, or its Ice subscriptions end and lose their ordinary backlogs", more),
		clients.warnings(certificate, "its client must connect again with a renewed one", more),
		k.intermediateExpiries().due().warnings("an intermediate CA of %s", "its client must connect again with a renewed chain",
			"the intermediate CAs of more clients expire soon (%d)"),
		newest.due().warnings("the token %s", "run floe token renew, and give its clients the new secret", moreTokens),
		former.due().warnings("a former secret of the token %s", "give its clients the newest, and run floe token retire", moreTokens))
}
