package credentials

import (
	"context"
	"maps"
	"slices"

	"floe/cmd/node/internal/server/peercall"
	"floe/transport/certs"
)

// MemberCertificates returns the certificates of the members, or nil if they use none. A silent member has several
// entries if the other nodes last saw it with different certificates.
func (k *Keeper) MemberCertificates(ctx context.Context) (all []certs.Member) {
	if k.Own.ID() == "" {
		return nil
	}
	members := k.members()
	replies, _ := k.presented().Gather(ctx, k.Cluster, members, peercall.None{})
	for _, node := range members {
		if reply, responded := replies[node]; responded {
			all = append(all, currentCertificate(node, reply))
		} else {
			all = append(all, lastSeenCertificates(node, replies)...)
		}
	}
	return all
}

func currentCertificate(node string, reply presented) certs.Member {
	m := certs.Member{Node: node, ID: reply.Own}
	for _, h := range reply.Nodes {
		if h.ID == reply.Own {
			m.Principal = h.Principal
		}
	}
	return m
}

func lastSeenCertificates(node string, replies map[string]presented) (all []certs.Member) {
	for _, reporter := range slices.Sorted(maps.Keys(replies)) {
		h, seen := replies[reporter].LastSeen[node]
		m := certs.Member{Node: node, Silent: true, ID: h.ID, Principal: h.Principal}
		if seen && !slices.Contains(all, m) {
			all = append(all, m)
		}
	}
	if len(all) == 0 {
		return []certs.Member{{Node: node, Silent: true}}
	}
	return all
}
