package federation

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"floe/fsm"
	"floe/topics"
)

// A link is stored only in the cluster of its source. So that the receiving cluster can show it too, the gateways of the
// sending cluster announce their links to the gateways of the receiving one. Announcements are kept in memory, expire,
// and have no effect on delivery. Behind a load balancer only one node gets an announcement, so it passes that on.
const (
	announceMethod = methodPrefix + "links"
	// announceCheck is the interval at which a gateway checks for changed links.
	announceCheck = time.Second
	// announceEvery is the interval at which unchanged links are announced again, and announceTTL how long they are kept.
	announceEvery = 10 * time.Second
	announceTTL   = 35 * time.Second
	// maxAnnouncedLinks limits the links of one announcement, and maxAnnouncers the clusters whose links are kept.
	maxAnnouncedLinks = 1000
	maxAnnouncers     = 64
	// maxAnnouncedName limits a cluster's id and name, in bytes.
	maxAnnouncedName = 255
)

// Announcement lists the links from one cluster to another, as reported by the sender.
type Announcement struct {
	// ClusterID identifies the sending cluster. Name is the cluster name in its certificates, if it has any.
	ClusterID string `json:"cluster_id"`
	Name      string `json:"name,omitempty"`
	// Index is the sender's Raft index. It orders the announcements of its nodes.
	Index uint64 `json:"index"`
	// Target is the id of the receiving cluster.
	Target string          `json:"target"`
	Links  []AnnouncedLink `json:"links"`
}

// AnnouncedLink is a link from a topic of the sending cluster to a topic of the receiving one.
type AnnouncedLink struct {
	From string    `json:"from"`
	To   topics.ID `json:"to"`
	Cost int32     `json:"cost"`
}

// timedAnnouncement is an announcement with the time at which it was sent or received.
type timedAnnouncement struct {
	Announcement
	at time.Time
}

// announceRequest is an announcement on the wire.
type announceRequest struct {
	Announcement
	// PassedOn is set between the nodes of the receiving cluster.
	PassedOn bool `json:"passed_on,omitempty"`
}

// receivedAnnouncement is the latest announcement of another cluster.
type receivedAnnouncement struct {
	timedAnnouncement
	shared time.Time // when a node last passed these links on to the gateways
}

// Announce tells the registered clusters which links lead to them, if that has changed or is due to be repeated. It
// waits at most a second. Failures are ignored, because announcements are repeated.
func (f *Federation) Announce(ctx context.Context) {
	v := f.config.Cluster.View()
	if len(v.Clusters) == 0 || v.Distribution.Copy {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	var calls sync.WaitGroup
	defer calls.Wait()
	links := f.outgoing(v)
	for _, peer := range v.Clusters {
		a := Announcement{
			ClusterID: v.ClusterID, Name: f.config.CertName, Index: v.Index, Target: peer.ID, Links: links[peer.ID],
		}
		if !f.due(a) {
			continue
		}
		addresses := f.addresses(peer)
		if entrance, _ := f.Entrance(peer.ID); entrance != "" {
			addresses = []string{entrance}
		}
		for _, address := range addresses {
			calls.Go(func() { _, _ = f.call(ctx, address, peer.ID, announceMethod, a) })
		}
	}
}

// outgoing returns the links to other clusters, by cluster id. It scans the graph only if that has changed.
func (f *Federation) outgoing(v *fsm.View) map[string][]AnnouncedLink {
	f.mu.Lock()
	graph, links := f.scanned, f.links
	f.mu.Unlock()
	if graph == v.Graph {
		return links
	}
	links = map[string][]AnnouncedLink{}
	for t := range v.Graph.WithReceivers() {
		for _, l := range t.Links {
			if to := l.Remote; to != nil && to.Cluster != "" && len(links[to.Cluster]) < maxAnnouncedLinks {
				links[to.Cluster] = append(links[to.Cluster], AnnouncedLink{From: t.Name, To: to.Topic, Cost: l.Cost})
			}
		}
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.scanned, f.links = v.Graph, links
	return links
}

// due reports whether a must be sent now, and if so records it as sent.
func (f *Federation) due(a Announcement) (due bool) {
	f.update(a.Target, func(r *remote) {
		due = !slices.Equal(a.Links, r.sent.Links) || len(a.Links) > 0 && time.Since(r.sent.at) >= announceEvery
		if due {
			r.sent = timedAnnouncement{a, time.Now()}
		}
	})
	return due
}

// keepAnnouncing announces the links while this node is a gateway. It returns when ctx is done.
func (f *Federation) keepAnnouncing(ctx context.Context) {
	ticker := time.NewTicker(announceCheck)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		v := f.config.Cluster.View()
		if len(v.Clusters) > 0 && f.isGateway(v) {
			f.Announce(ctx)
		}
	}
}

// serveAnnouncement stores another cluster's announcement, and passes it on if that is due.
func (f *Federation) serveAnnouncement(ctx context.Context, _ string, body []byte) ([]byte, error) {
	var a announceRequest
	if err := json.Unmarshal(body, &a); err != nil {
		return nil, fmt.Errorf("decode announcement: %w", err)
	}
	if a.ClusterID == "" || max(len(a.ClusterID), len(a.Name)) > maxAnnouncedName || len(a.Links) > maxAnnouncedLinks ||
		slices.ContainsFunc(a.Links, func(l AnnouncedLink) bool { return topics.CheckName(l.From) != nil }) {
		return nil, errors.New("invalid announcement")
	}
	h := f.hello()
	if a.Target != h.ClusterID {
		return json.Marshal(h)
	}
	if due := f.storeAnnouncement(a); due {
		f.passOn(ctx, a.Announcement)
	}
	return json.Marshal(h)
}

// storeAnnouncement keeps a, unless a newer announcement is known. It reports whether to pass a on. Every gateway of the
// sender repeats the same links, and one copy for each round is enough.
func (f *Federation) storeAnnouncement(a announceRequest) (due bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.expireAnnouncements()
	stored, known := f.received[a.ClusterID]
	full := !known && len(f.received) >= maxAnnouncers
	if a.Index < stored.Index || full {
		return false
	}
	due = !slices.Equal(a.Links, stored.Links) || time.Since(stored.shared) >= announceEvery/2
	if due || a.PassedOn {
		stored.shared = time.Now()
	}
	stored.timedAnnouncement = timedAnnouncement{a.Announcement, time.Now()}
	f.received[a.ClusterID] = stored
	return due && !a.PassedOn
}

// passOn sends an announcement to the other gateways of this cluster. A gateway that fails gets the next one.
func (f *Federation) passOn(ctx context.Context, a Announcement) {
	v := f.config.Cluster.View()
	// A distant sender does not wait for the response.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), surveyWithin)
	defer cancel()
	var calls sync.WaitGroup
	for _, m := range Gateways(v, func(m fsm.Member) bool { return m.Address("peer") != "" }) {
		if m.ID != f.config.Node {
			calls.Go(func() { _, _ = f.call(ctx, m.Address("peer"), v.ClusterID, announceMethod, announceRequest{a, true}) })
		}
	}
	calls.Wait()
}

// expireAnnouncements forgets the announcements that were not repeated. f.mu must be held.
func (f *Federation) expireAnnouncements() {
	maps.DeleteFunc(f.received, func(_ string, a receivedAnnouncement) bool { return time.Since(a.at) > announceTTL })
}

// Announced returns the current announcements of other clusters, sorted by cluster id. Only gateways receive them. The
// caller must not modify their links.
func (f *Federation) Announced() []Announcement {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.expireAnnouncements()
	var all []Announcement
	for _, id := range slices.Sorted(maps.Keys(f.received)) {
		all = append(all, f.received[id].Announcement)
	}
	return all
}
