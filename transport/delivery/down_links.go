package delivery

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"floe/cluster/finding"
	"floe/fsm"
	"floe/topics"
	"floe/transport/internal/advice"
	"floe/transport/internal/icelink"
)

// site is the far end of links: another floe cluster, or the address of an Ice server.
type site struct{ cluster, address string }

// downLinks describes maxReported links to each site, and counts the rest. With one limit for all, a large outage could
// hide another site's only link.
func (h *Hub) downLinks() (problems finding.List) {
	if h.failing.Load() == 0 {
		return nil
	}

	v := h.config.Cluster.View()
	var addresses icelink.Addresses
	bySite := map[site][]*Receiver{}
	for _, r := range h.receivers() {
		if !r.link || !r.isDown() {
			continue
		}
		var to site
		if l := v.Graph.FindLink(r.name, r.id); l != nil && l.Remote != nil {
			to = site{l.Remote.Cluster, addresses.Of(l.Remote)}
		}
		bySite[to] = append(bySite[to], r)
	}

	for to, links := range bySite {
		if len(links) > maxReported {
			slices.SortFunc(links, func(a, b *Receiver) int { return cmp.Compare(a.serial, b.serial) })
			name := cmp.Or(to.address, shownIdentity(v, links[0].name, links[0].id).Category)
			problems.Add(finding.DeliveryStuck, fmt.Sprintf("%d links to %q are down, of which %d are listed; floe links --json has each error",
				len(links), name, maxReported))
			links = links[:maxReported]
		}
		for _, r := range links {
			problems = r.appendIfDown(problems, v)
		}
	}
	problems.Sort()
	return problems
}

func (r *Receiver) isDown() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.failures.failing()
}

// appendIfDown appends a description of the link's outage, if it is in one.
func (r *Receiver) appendIfDown(problems finding.List, v *fsm.View) finding.List {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.failures.failing() {
		return problems
	}
	cause := r.failures.last.failure.Err
	target := linkName(shownIdentity(v, r.name, r.id))
	text := fmt.Sprintf("the link from topic %q to %s is down since %s: %v",
		r.name, target, r.failures.down.UTC().Format(time.RFC3339), cause)
	text += linkAdvice(r.name, v.Graph.FindLink(r.name, r.id), cause)
	if r.unlimited.Load() && !errors.Is(cause, ErrNotNow) {
		text += removalAdvice(advice.Unlink(r.name, target))
	}
	return append(problems, finding.Finding{Code: finding.DeliveryStuck, Topic: r.name, Text: text})
}

// shownIdentity returns the identity of a link's target with the name under which commands know its server.
func shownIdentity(v *fsm.View, from string, id topics.Identity) topics.Identity {
	if l := v.Graph.FindLink(from, id); l != nil && l.Remote != nil {
		id.Category = v.ServerName(l.Remote)
	}
	return id
}

// linkName returns a link's target as link listings show it.
func linkName(id topics.Identity) string {
	name := topics.TopicName(id)
	if id.Category == "" {
		return name
	}
	return id.Category + "/" + name
}
