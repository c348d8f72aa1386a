package credentials

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"floe/cluster/wake"
	"floe/topics"
	"floe/transport/certs"
)

const (
	// learnEvery is the interval at which a node checks whether its clients have shown renewals to other nodes.
	learnEvery = 30 * time.Second
	// maxWarnings limits the principals that are named, for clients and for subscriptions.
	maxWarnings = 5
)

// expiries maps principals to times in Unix seconds.
type expiries map[string]int64

// first returns the earliest time, or the zero time if there is none.
func (e expiries) first() time.Time {
	if len(e) == 0 {
		return time.Time{}
	}
	return time.Unix(slices.Min(slices.Collect(maps.Values(e))), 0)
}

// soon returns the principals that need a warning, the most urgent first.
func (e expiries) soon() []string {
	all := slices.SortedFunc(maps.Keys(e), func(a, b string) int { return cmp.Or(cmp.Compare(e[a], e[b]), cmp.Compare(a, b)) })
	return slices.DeleteFunc(all, func(who string) bool { return time.Until(time.Unix(e[who], 0)) >= certs.WarnBefore })
}

func (e expiries) warnings(advice string) (all []string) {
	soon := e.soon()
	for i, who := range soon {
		if i == maxWarnings {
			return append(all, fmt.Sprintf("more certificates expire soon (%d); floe cert list shows them", len(soon)-i))
		}
		ends := time.Unix(e[who], 0).UTC().Format(time.RFC3339)
		all = append(all, fmt.Sprintf("the certificate of %s is valid until %s; %s", who, ends, advice))
	}
	return all
}

// clientExpiries returns when the last valid certificate of each of this node's clients expires.
func (k *Keeper) clientExpiries() expiries {
	grants, ends := k.Cluster.View().Grants, expiries{}
	for _, h := range k.holders() {
		if time.Now().Unix() < h.Ends && !grants.Revoked(h.ID) {
			ends[h.Principal] = max(ends[h.Principal], h.Ends)
		}
	}
	for _, h := range k.Node.NodeCertificates() { // the CLI may use a node's certificate, of which that node warns
		delete(ends, h.Principal)
	}
	if elsewhere := k.elsewhere.Load(); elsewhere != nil {
		for _, h := range *elsewhere {
			if end, isClient := ends[h.Principal]; isClient && !grants.Revoked(h.ID) {
				ends[h.Principal] = max(end, h.Ends)
			}
		}
	}
	return ends
}

// subscriptionExpiries returns when the first subscription of each owner loses its last certificate.
func (k *Keeper) subscriptionExpiries() expiries {
	ends := expiries{}
	for owner, owned := range findCertified(k.Cluster.View().Graph).byOwner {
		for _, s := range owned {
			last := slices.MaxFunc(s.Credentials, func(a, b topics.Credential) int { return cmp.Compare(a.Ends, b.Ends) })
			if end, found := ends[owner]; !found || last.Ends < end {
				ends[owner] = last.Ends
			}
		}
	}
	return ends
}

// Ends returns when the first client and the first subscription lose their certificates. A time is zero if there is none.
func (k *Keeper) Ends() (client, subscription time.Time) {
	return k.clientExpiries().first(), k.subscriptionExpiries().first()
}

// Warnings names the clients and the owners of subscriptions whose certificates expire within certs.WarnBefore.
func (k *Keeper) Warnings() []string {
	clients, subscriptions := k.clientExpiries(), k.subscriptionExpiries()
	for _, who := range subscriptions.soon() {
		delete(clients, who)
	}
	return append(subscriptions.warnings("renew it, or its Ice subscriptions end and lose their backlogs"),
		clients.warnings("renew it, or revoke it if it is no longer used")...)
}

// learnRenewals ends the warnings of clients that use a renewed certificate on another node. It runs until ctx is done.
func (k *Keeper) learnRenewals(ctx context.Context) {
	for wake.After(ctx, learnEvery) {
		if len(k.clientExpiries().soon()) > 0 {
			clients, _ := k.Certificates(ctx)
			k.elsewhere.Store(&clients)
		}
	}
}
