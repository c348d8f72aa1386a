package http

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"floe/topics"
	"floe/topics/subject"
	"floe/transport/http/api"
	"floe/transport/http/script"
)

// maxTracedClients limits the clients that a trace names.
const maxTracedClients = 20

// matchingClients returns the NATS and HTTP clients of all nodes with a subscription that matches a subject.
func (s *traceService) matchingClients(ctx context.Context, name string) (api.Clients, error) {
	return s.clients.List(ctx, ClientQuery{
		Permissions: permissionsIn(ctx), Match: name, Protocols: []string{"nats", "http"}, Limit: maxTracedClients,
	})
}

// subject adds the subscriptions that match a subject without a topic. If there are none, the name is probably
// misspelled, and the error reports a missing topic.
func (t *topicTrace) subject(ctx context.Context, name string) error {
	if !subject.ValidPattern(name) || !subject.Literal(name) {
		return noTopic(name)
	}
	found, err := t.service.matchingClients(ctx, name)
	if err != nil || found.Total == 0 {
		return cmp.Or(err, noTopic(name))
	}
	t.out.NoTopic = true
	t.why("there is no topic %q; a message published on that subject goes only to matching subscriptions", name)
	t.clients(script.QuoteTopic(name)+" -> ", found)
	return nil
}

// nameClients names the clients behind the summary lines of the traced topic.
func (t *topicTrace) nameClients(ctx context.Context, topic *topics.Topic) error {
	name := string(subject.Append(nil, topic.Name))
	if len(t.out.Native) > 0 {
		found, err := t.service.matchingClients(ctx, name)
		if err != nil {
			return err
		}
		t.clients("  ", found)
	}
	return t.nameSuspended(ctx, name)
}

// nameSuspended names the NATS clients that would get a subject if they still had their grant.
func (t *topicTrace) nameSuspended(ctx context.Context, name string) error {
	if grants := t.service.replica.View().Grants; grants.Len() == 0 && grants.Policy().IsZero() {
		return nil // spares the other nodes the request
	}
	found, err := t.service.clients.List(ctx, ClientQuery{
		Permissions: permissionsIn(ctx), Match: name, Suspended: true, Protocols: []string{"nats"}, Limit: maxTracedClients,
	})
	for _, c := range found.Clients {
		if len(c.Suspended) > 0 {
			t.why("NATS client %q at node %s does not get it: its subscription to %s is suspended, because its grant lacks subscribe",
				cmp.Or(c.Name, c.ID), c.Node, strings.Join(c.Suspended, ", "))
		}
	}
	return err
}

// clients adds one line for each client, which begins with prefix.
func (t *topicTrace) clients(prefix string, found api.Clients) {
	t.out.Clients = found.Clients
	for _, c := range found.Clients {
		t.why("%s%s client %q at node %s: %s",
			prefix, strings.ToUpper(c.Protocol), cmp.Or(c.Name, c.ID), c.Node, matchText(&c))
	}
	if more := found.Total - len(found.Clients); more > 0 {
		t.why("%s%d more; floe clients lists them", prefix, more)
	}
	for _, m := range found.Missing {
		t.why("the clients of node %s are not listed: %s", m.Node, m.Reason)
	}
}

// matchText names the subscriptions through which a client would receive an event, and its backlog.
func matchText(c *api.Client) string {
	parts := slices.Clone(c.Matching)
	for i, pattern := range parts {
		if groups := c.QueueGroups[pattern]; len(groups) > 0 {
			parts[i] += fmt.Sprintf(" (queue group %s: one member receives it)", strings.Join(groups, ", "))
		}
	}
	text := "matches " + strings.Join(parts, ", ")
	if c.Backlog > 0 {
		text += fmt.Sprintf("; %d queued ahead of it", c.Backlog)
	}
	return text
}
