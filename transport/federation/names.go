package federation

import (
	"cmp"
	"context"
	"sync"
)

// CertificateNames maps the names of the other clusters to the names in their certificates, or to "" for a cluster that
// sends without TLS. It covers the registered clusters that respond, and those that have announced links to this node.
func (f *Federation) CertificateNames(ctx context.Context) map[string]string {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	registered, announced := f.config.Cluster.View().Clusters, map[string]string{}
	for _, a := range f.Announced() {
		announced[a.ClusterID] = a.Name
	}
	var queries sync.WaitGroup
	for _, p := range registered {
		if f.config.CertName != "" && !f.remote(p.ID).responded {
			queries.Go(func() {
				if h, failed := f.callAny(ctx, merge(p.Addresses, p.Gateways), p.ID, methodPrefix+"hello", struct{}{}); failed == nil {
					f.learn(h)
				}
			})
		}
	}
	queries.Wait()
	names := map[string]string{}
	for id, name := range announced {
		names[cmp.Or(name, id)] = name
	}
	for _, p := range registered {
		if r := f.remote(p.ID); r.responded || announced[p.ID] != "" || f.config.CertName == "" {
			names[p.Name] = cmp.Or(announced[p.ID], r.certName)
		}
	}
	return names
}
