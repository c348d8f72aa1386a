package federation

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"floe/fsm"
	"floe/topics"
)

const (
	// recheckEvery is the interval at which a cluster is queried again if it did not respond.
	recheckEvery = 5 * time.Second
	// checkTimeout limits how long an unresponsive cluster delays [Federation.Encryption].
	checkTimeout = time.Second
)

// AcceptsLinks reports whether the cluster with that id has said that it accepts links at its peer ports. Once true, it
// stays true, so a link cannot fall back to plaintext while this node runs.
func (f *Federation) AcceptsLinks(clusterID string) bool { return f.remote(clusterID).certName != "" }

// GatewayAddresses returns the peer addresses of a cluster's gateways.
func (f *Federation) GatewayAddresses(clusterID string) []string {
	return slices.Clone(f.remote(clusterID).addresses)
}

// LinkAddresses returns a cluster's peer addresses: its gateways in random order, which spreads the load, and then the
// other known addresses.
func (f *Federation) LinkAddresses(clusterID string) []string {
	gateways := f.GatewayAddresses(clusterID)
	rand.Shuffle(len(gateways), func(i, j int) { gateways[i], gateways[j] = gateways[j], gateways[i] })
	peer, _ := clusterByID(f.config.Cluster.View(), clusterID)
	return merge(gateways, f.addresses(peer))
}

// CheckCertificate returns ErrOtherCluster unless name, from a node's verified certificate, is the cluster's.
// Another trusted cluster may have taken over one of its addresses.
func (f *Federation) CheckCertificate(clusterID, name string) error {
	if want := f.remote(clusterID).certName; name != want {
		return fmt.Errorf("%w: the certificate is of cluster %s, not %s", ErrOtherCluster, name, want)
	}
	return nil
}

// Encryption reports, by cluster id, whether the events on links to that cluster are encrypted. It queries the clusters
// that have not responded yet. If this node uses TLS, such a cluster is omitted for as long as it does not respond.
func (f *Federation) Encryption(ctx context.Context) map[string]bool {
	v := f.config.Cluster.View()
	if len(v.Clusters) == 0 {
		return nil
	}
	targets := linkTargets(v)
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	var queries sync.WaitGroup
	for id, topic := range targets {
		if r := f.remote(id); !r.responded && time.Since(r.failed) >= recheckEvery {
			queries.Go(func() { f.check(ctx, id, topic) })
		}
	}
	queries.Wait()
	encrypted := map[string]bool{}
	for id := range targets {
		if r := f.remote(id); r.responded || f.config.CertName == "" {
			encrypted[id] = r.secureProxy || r.certName != ""
		}
	}
	return encrypted
}

// check updates what is known about a cluster.
func (f *Federation) check(ctx context.Context, clusterID string, topic topics.ID) {
	if _, err := f.LinkProxy(ctx, clusterID, topic); err != nil {
		f.update(clusterID, func(r *remote) { r.failed = time.Now() })
	}
}

// Run announces this cluster's links, and tracks the addresses of other clusters, until ctx is done.
func (f *Federation) Run(ctx context.Context) error {
	var workers sync.WaitGroup
	workers.Go(func() { f.trackClusters(ctx) })
	workers.Go(func() { f.keepAnnouncing(ctx) })
	workers.Wait()
	return nil
}

// linkTargets returns one linked topic of each cluster that a link leads to, by cluster id.
func linkTargets(v *fsm.View) map[string]topics.ID {
	targets := map[string]topics.ID{}
	for t := range v.Graph.WithReceivers() {
		for _, l := range t.Links {
			if l.Remote != nil && l.Remote.Cluster != "" {
				targets[l.Remote.Cluster] = l.Remote.Topic
			}
		}
	}
	return targets
}
