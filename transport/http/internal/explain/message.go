package explain

import (
	"fmt"
	"strings"

	"floe/fsm"
	"floe/routing"
	"floe/transport/http/api"
)

// Outcome returns a human-readable explanation of a real message's outcome.
func (s *Messages) Outcome(v *fsm.View, m *api.MessageTrace) []string {
	why := []string{fmt.Sprintf("%s %s at node %s: %s", m.Time.Local().Format(ClockFormat),
		describeMessage(m), m.Node, api.Plural(m.Size, "byte"))}
	add := func(format string, args ...any) { why = append(why, fmt.Sprintf(format, args...)) }
	switch {
	case m.Record != "":
		add("matched route %s", m.Record)
	case m.Ours:
		add("no route matched; floe handled it as an alarm or a health check")
	case m.Came == "answer":
		add("replies go to the requester, regardless of routes")
	}
	if m.Owner != "" {
		add("MEID %q belongs to %s", m.MEID, m.Owner)
	}
	for i := range m.Copies {
		why = append(why, s.explainCopy(v, m, &m.Copies[i])...)
	}
	if m.Reason != "" {
		add("not delivered: %s", m.Reason)
	}
	return why
}

// describeMessage identifies a message and its origin.
func describeMessage(m *api.MessageTrace) string {
	text := fmt.Sprintf("message of type %d", m.MType)
	if m.SubID != routing.AnySubID {
		text += fmt.Sprintf(", sub id %d", m.SubID)
	}
	if m.MEID != "" {
		text += fmt.Sprintf(", MEID %q", m.MEID)
	}
	switch m.Came {
	case "event":
		return text + ", converted from a topic's event,"
	case "answer":
		return text + fmt.Sprintf(", a reply from %s", m.Peer)
	}
	switch {
	case m.Source == "":
		return text + " from " + m.Peer
	case m.App != "" && m.App != m.Source:
		return text + fmt.Sprintf(" from %s (%s) at %s", m.App, m.Source, m.Peer)
	}
	return text + fmt.Sprintf(" from %s at %s", m.Source, m.Peer)
}

// explainTopicCopy explains the outcome of a message copy that was routed to a topic.
func (s *Messages) explainTopicCopy(v *fsm.View, topic string, c *api.MessageCopy) []string {
	switch {
	case c.Dropped["no_topic"] > 0:
		return []string{fmt.Sprintf("  -> topic %q: dropped, no such topic", topic)}
	case c.Outcome.Outcome == "dropped":
		return []string{fmt.Sprintf("  -> topic %q: dropped, %s", topic, reasonsText(c.Dropped))}
	}
	why := []string{fmt.Sprintf("  -> topic %q: published", topic)}
	return append(why, s.explainTopic(v, topic)...) // adds nothing if the topic has since been destroyed
}

// explainCopy explains the outcome of one copy of a message.
func (s *Messages) explainCopy(v *fsm.View, m *api.MessageTrace, c *api.MessageCopy) (why []string) {
	if len(c.Group) > 1 {
		why = append(why, "one copy for "+strings.Join(c.Group, " or "))
	}
	for _, p := range c.PassedOver {
		text := fmt.Sprintf("  -> %s: skipped, %s", p.Endpoint, p.Why)
		if p.Endpoint == c.To {
			text = fmt.Sprintf("  -> %s: chosen as the last resort, although %s", p.Endpoint, p.Why)
		}
		why = append(why, text)
	}
	topic, isTopic := routing.Topic(c.To)
	switch {
	case c.To == "":
		return append(why, "  no endpoint was eligible")
	case isTopic:
		return append(why, s.explainTopicCopy(v, topic, c)...)
	case m.Came == "answer" && c.To != "":
		return append(why, fmt.Sprintf("  -> %s (the requester): %s", c.To, OutcomeText(&c.Outcome)))
	}
	return append(why, fmt.Sprintf("  -> %s: %s", c.To, OutcomeText(&c.Outcome)))
}
