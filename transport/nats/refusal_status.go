package nats

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"al.essio.dev/pkg/shellescape"

	"floe/cluster/finding"
	"floe/fsm"
	"floe/topics/access"
	"floe/topics/brief"
	"floe/transport/clients"
)

// A line of the status names at most maxNamed clients.
const maxNamed = 3

// restriction is a subscription that a grant or a role may keep from its messages. Clients with the same restriction,
// such as the replicas of a program, share one line of the status.
type restriction struct {
	clients.Subscription
	principal string
	role      fsm.Role
	// refused is set if the SUB failed, so that the subscription cannot resume.
	refused bool
}

// restrictions returns the client's restrictions, each once.
func (c *conn) restrictions() map[restriction]bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	existing := c.client.Restricted()
	if !c.admitted || len(existing)+len(c.refused) == 0 {
		return nil
	}

	d := c.applied.Load()
	principal := d.Client.Name
	if principal == "" && d.Permissions != nil {
		principal = d.Permissions.Grant().Who
	}

	all := map[restriction]bool{}
	for _, sub := range existing {
		all[restriction{Subscription: sub, principal: principal, role: d.Role}] = true
	}
	for sub := range c.refused {
		all[restriction{Subscription: sub, principal: principal, role: d.Role, refused: true}] = true
	}
	return all
}

// Findings reports the subscriptions that lack a grant, and the workers that lack the role. Those are warnings, because
// they harm only a client that is not entitled. It is a problem if that leaves a durable queue group without a worker.
func (s *Server) Findings() finding.List {
	affected := map[restriction][]*conn{}
	for c := range s.open() {
		for r := range c.restrictions() {
			affected[r] = append(affected[r], c)
		}
	}

	var stuck, spare, denied, inactive finding.List
	for r, conns := range affected {
		if !conns[0].client.MaySubscribe(r.Pattern) {
			denied.Add(finding.Denied, r.describeDenied(s.nameClients(conns)))
			continue
		}

		withheld := conns[0].client.WithheldTopics(r.Pattern, r.Group)
		unserved := slices.DeleteFunc(slices.Clone(withheld), func(topic string) bool {
			return s.config.Native.Workers(topic, r.Group) > 0
		})
		switch {
		case len(unserved) > 0:
			stuck = append(stuck, r.workerFinding(finding.DeliveryStuck, s.nameClients(conns), unserved))
		case len(withheld) > 0:
			spare = append(spare, r.workerFinding(finding.Denied, s.nameClients(conns), withheld))
		case r.refused:
			inactive.Add(finding.Denied, r.describeInactive(s.nameClients(conns)))
		}
	}
	return slices.Concat(
		stuck.Shorten("NATS subscriptions are refused for their role, and their queue groups have no worker"),
		spare.Shorten("NATS subscriptions are refused as workers for their role"),
		denied.Shorten("NATS subscriptions lack a grant"),
		inactive.Shorten("NATS subscriptions were refused, and their clients must subscribe again"),
	)
}

// nameClients names the oldest connections as floe clients does, and counts the others.
func (s *Server) nameClients(conns []*conn) string {
	slices.SortFunc(conns, func(a, b *conn) int { return cmp.Compare(a.id, b.id) })

	var names []string
	for _, c := range conns[:min(len(conns), maxNamed)] {
		info := c.Info()
		about := info.Address
		if info.Name != "" {
			about = fmt.Sprintf("%q at %s", info.Name, info.Address)
		}
		names = append(names, fmt.Sprintf("%s/%s (%s)", s.config.Node, c.ID(), about))
	}

	if len(conns) == 1 {
		return "NATS client " + names[0]
	}
	return "NATS clients " + strings.Join(names, ", ") + brief.More(len(conns)-len(names))
}

// describe names the subscription.
func (r restriction) describe() string {
	what := fmt.Sprintf("%.200q", r.Pattern)
	if r.Group != "" {
		what += fmt.Sprintf(" in queue group %.200q", r.Group)
	}
	return what
}

// describeInactive describes a refused SUB that would succeed now.
func (r restriction) describeInactive(who string) string {
	return fmt.Sprintf("%s: the subscription to %s was refused, and gets no messages although it is permitted now; "+
		"the client must subscribe again, so restart it", who, r.describe())
}

func (r restriction) describeDenied(who string) string {
	state, next := "is suspended", ""
	if r.refused {
		state, next = "was refused", ", and let the client subscribe again"
	}
	return fmt.Sprintf("%s: the subscription to %s %s, because %s lacks the permission subscribe; "+
		"stop the client, or repeat its grant with that permission (floe access grant %s --subscribe PATTERN ...)%s",
		who, r.describe(), state, r.principal, shellescape.Quote(r.principal), next)
}

// workerFinding describes the refusal of a worker for some topics, which have no other worker if the code is a problem.
func (r restriction) workerFinding(code finding.Code, who string, topics []string) finding.Finding {
	found := finding.Finding{Code: code, Topic: topics[0]}
	where := fmt.Sprintf("topic %.200q", topics[0]) + brief.More(len(topics)-1)
	if len(topics) > 1 {
		found.Topic = ""
	}

	effect := "other workers get the events"
	if !code.IsWarning() {
		effect = "no other worker is there, so the events wait"
	}

	command := "floe token add NAME --role publish --subscribe PATTERN"
	if access.IsCertificate(r.principal) {
		command = "floe cert client --name NAME --role publish"
	}

	found.Text = fmt.Sprintf("%s: refused as a worker of queue group %q of %s, because %s has the role %s; %s; "+
		"stop the client, or restart it with the role publish (%s)", who, r.Group, where, r.principal, r.role, effect, command)
	return found
}
