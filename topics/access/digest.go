package access

import "floe/topics"

// Digest returns the digest of the grants and the policy.
func (t *Table) Digest() topics.Digest {
	if t.isEmpty() {
		return topics.Digest{}
	}
	return t.grantsDigest.Add(t.policyDigest())
}

func (g *Grant) digest() topics.Digest {
	return topics.Hash("grant", func(w *topics.RecordWriter) {
		w.Text(g.Who)
		for _, patterns := range [][]string{g.Publish, g.Subscribe, g.Manage} {
			w.Uint(uint64(len(patterns)))
			for _, p := range patterns {
				w.Text(p)
			}
		}
	})
}

func (p Policy) digest() (sum topics.Digest) {
	if p.Deny {
		sum = topics.Hash("deny", func(*topics.RecordWriter) {})
	}
	for _, r := range p.Revoked {
		sum = sum.Add(topics.Hash("revoked", func(w *topics.RecordWriter) { w.Text(r.ID) }))
	}
	return sum
}
