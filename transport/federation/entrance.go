package federation

import (
	"context"
	"slices"
	"time"
)

const (
	// directWithin is how long the nodes' own addresses get to respond before links use a shared address.
	directWithin = 600 * time.Millisecond
	// hiddenFor is how long they are then not tried again.
	hiddenFor = time.Minute
)

// Entrance returns the shared address, such as a load balancer's, through which links must reach a cluster. It returns ""
// if its nodes respond at their own addresses. relays reports whether links can name their receiving node there.
func (f *Federation) Entrance(clusterID string) (address string, relays bool) {
	r := f.remote(clusterID)
	if r.hiddenAt.IsZero() || r.responder == "" {
		return "", false
	}
	onlyIceEncrypts := r.secureProxy && r.certName == "" // a relay would carry the events in plaintext
	return r.responder, !onlyIceEncrypts
}

// findEntrance finds out whether the nodes of a cluster that has just responded are reachable at their own addresses.
func (f *Federation) findEntrance(ctx context.Context, a response) {
	direct := slices.Contains(a.gateways(), a.from)
	if !direct && time.Since(f.remote(a.ClusterID).hiddenAt) < hiddenFor {
		return
	}
	if !direct {
		ctx, cancel := context.WithTimeout(ctx, directWithin)
		defer cancel()
		if own, failed := f.callAny(ctx, a.gateways(), a.ClusterID, methodPrefix+"hello", struct{}{}); failed == nil {
			direct = true
			a = own
		}
	}
	f.update(a.ClusterID, func(r *remote) {
		r.responder = a.from
		r.hiddenAt = time.Time{}
		if !direct {
			r.hiddenAt = time.Now()
		}
	})
}
