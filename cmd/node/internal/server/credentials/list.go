package credentials

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"floe/cmd/node/internal/server/peercall"
	"floe/fsm"
	"floe/transport/certs"
	"floe/transport/http/api"
)

// List returns the unexpired certificates that running nodes have seen, or that the subscriptions of v record.
func (k *Keeper) List(ctx context.Context, v *fsm.View) api.CertificateList {
	replies, silent := k.presented().Gather(ctx, k.Cluster, k.members(), peercall.None{})
	out := api.CertificateList{Certificates: []api.KnownCertificate{}, Missing: slices.AppendSeq([]string{}, maps.Keys(silent))}
	holders, subscriptions, nodes := map[string]certs.Holder{}, map[string]int{}, map[string]string{}
	for owner, owned := range findCertified(v.Graph).byOwner {
		for _, s := range owned {
			for _, c := range s.Credentials {
				holders[c.ID] = certs.Holder{Principal: owner, Credential: c}
				subscriptions[c.ID]++
			}
		}
	}
	for node, r := range replies {
		nodes[r.Own] = node
		if r.Own != "" && len(r.Nodes) == 0 {
			out.Missing = append(out.Missing, node)
		}
		for _, h := range slices.Concat(r.Clients, r.Nodes) {
			holders[h.ID] = h
		}
	}
	for id, h := range holders {
		c := api.KnownCertificate{Who: h.Principal, ID: id, Role: string(h.Role), Ends: time.Unix(h.Ends, 0).UTC(),
			Node: nodes[id], Subscriptions: subscriptions[id], Revoked: v.Grants.Revokes(h.Principal, h.Credential)}
		if len(h.Authorities) > 0 {
			c.CA = h.Authorities[0]
		}
		if time.Now().Before(c.Ends) {
			out.Certificates = append(out.Certificates, c)
		}
	}
	slices.Sort(out.Missing)
	slices.SortFunc(out.Certificates, func(a, b api.KnownCertificate) int {
		return cmp.Or(cmp.Compare(a.Who, b.Who), a.Ends.Compare(b.Ends), cmp.Compare(a.ID, b.ID))
	})
	return out
}
