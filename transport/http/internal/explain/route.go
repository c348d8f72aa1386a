package explain

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"floe/fsm"
	"floe/routing"
	"floe/routing/derive"
	"floe/transport/http/api"
	"floe/transport/http/internal/nearnames"
	"floe/transport/http/internal/sender"
	"floe/transport/internal/appaddr"
)

// Predict returns the path of a message from the sender that a user has named, if any: the result of [Messages.Lookup], plus
// the state of the sender and of each endpoint.
func (s *Messages) Predict(ctx context.Context, v *fsm.View, req routing.Query, given string) api.RouteFound {
	from := resolveSender(ctx, v, s.Apps, given)
	req.Sender = from.Sender

	found := findSent(v, req, from)
	found.Why = append(found.Why, explainDerived(v, req)...)
	found.Why = append(found.Why, explainWithdrawn(v, req)...)
	found.Why = append(found.Why, explainSender(v, given, from.Record)...)
	found.Why = append(found.Why, s.explainPath(v, req, &found)...)
	if found.Owner != "" {
		found.Why = append(found.Why, s.explainOwner(ctx, v, found.Owner)...)
	}
	return found
}

// Lookup returns the route of a message from the sender that a user has named, if any. It uses only s.Apps.
func (s *Messages) Lookup(ctx context.Context, v *fsm.View, req routing.Query, given string) api.RouteFound {
	from := resolveSender(ctx, v, s.Apps, given)
	req.Sender = from.Sender
	return findSent(v, req, from)
}

// explainDerived reports if the message's route or the owner of its MEID comes from the RIC inventory.
func explainDerived(v *fsm.View, req routing.Query) (why []string) {
	e := v.Routes.State().Table.Lookup(req.MType, req.SubID, req.Sender)
	if e == nil {
		return nil
	}
	derived := v.Routes.Facts.State()
	if slices.ContainsFunc(derived.Table.Entries(e.Key), e.Equal) {
		why = append(why, "the route is derived from the RIC inventory, and takes precedence over a loaded one")
	}
	if _, found := derived.MEIDs.Owner(req.MEID); found && e.ByMEID {
		why = append(why, "e2mgr assigned the owner, which takes precedence over floe meid set")
	}
	return why
}

// explainWithdrawn names the applications that a derived route would send the message to, if probes reached them.
func explainWithdrawn(v *fsm.View, req routing.Query) (why []string) {
	unreachable := v.Routes.Facts.Unreachable()
	if len(unreachable) == 0 {
		return nil
	}
	healthy, err := v.Routes.Facts.Apply(derive.Change{Kind: derive.SetUnreachable})
	if err != nil {
		return nil
	}
	served := slices.Concat(v.Routes.State().Explain(req).Groups...)
	for _, endpoint := range slices.Concat(healthy.State().Explain(req).Groups...) {
		if slices.Contains(unreachable, endpoint) && !slices.Contains(served, endpoint) {
			why = append(why, endpoint+": withdrawn from its derived route, health probes failed")
		}
	}
	return why
}

// Find looks up a message in the route table.
func Find(v *fsm.View, req routing.Query) api.RouteFound {
	a := v.Routes.State().Explain(req)
	found := api.RouteFound{
		MType: req.MType, SubID: req.SubID, Groups: a.Groups, Owner: a.Owner,
		Reason: string(a.Reason), Near: a.Near, Why: append([]string{}, a.Why...),
	}
	if a.Entry != nil {
		found.Record = a.Entry.String()
	}
	return found
}

// findSent is Find for a message that an RMR application sends, which can also be routed to topics. If all of its
// destinations are missing topics, the reason is no_topic.
func findSent(v *fsm.View, req routing.Query, from sender.Match) api.RouteFound {
	found := Find(v, req)
	found.Why = append(found.Why, from.Notes...)
	if found.Reason == string(routing.NoEntry) {
		found.Why = append(found.Why, explainUnregistered(v, req.Sender)...)
	}
	found.Why = append(found.Why, explainRequestAddress(v, req, from.Record)...)
	ownsMEID := found.Owner != "" && (found.Owner == req.Sender.Source || found.Owner == req.Sender.Address)
	if ownsMEID && v.Distribution.Relay.On(req.MType) {
		found.Reason = string(routing.NoEndpoint)
		found.Why = append(found.Why, "the owner is the sender itself, and the relay returns no message to its sender")
	}
	missing := missingTopics(v, found.Groups)
	for _, name := range missing {
		found.Why = append(found.Why, fmt.Sprintf("there is no topic %q: what is meant for it is dropped", name))
	}
	if members := slices.Concat(found.Groups...); len(members) > 0 && len(members) == len(missing) {
		found.Reason = "no_topic"
	}
	return found
}

// explainUnregistered reports if a sender in a RIC is not in the inventory, from which most routes are derived.
func explainUnregistered(v *fsm.View, s routing.Sender) []string {
	facts := v.Routes.Facts
	isRegistered := slices.Contains(facts.Programs(), s.Source) || slices.Contains(facts.Programs(), s.Address)
	if s.Source == "" || facts.Config().Empty() || isRegistered {
		return nil
	}
	return []string{fmt.Sprintf("%s is not registered with appmgr, so it has none of the routes that are derived for an xApp; "+
		"register it under that name and port", s.Source)}
}

// missingTopics returns the topics in groups that do not exist.
func missingTopics(v *fsm.View, groups [][]string) []string {
	var missing []string
	for _, member := range slices.Concat(groups...) {
		if name, isTopic := routing.Topic(member); isTopic && v.Graph.Topic(name) == nil {
			missing = append(missing, name)
		}
	}
	return missing
}

// explainPath describes how a message gets from its sender to the endpoints that the lookup found.
func (s *Messages) explainPath(v *fsm.View, req routing.Query, found *api.RouteFound) (why []string) {
	if found.Reason != "" {
		return nil
	}
	topics := 0
	members := slices.Concat(found.Groups...)
	for _, member := range members {
		if _, isTopic := routing.Topic(member); isTopic {
			topics++
		}
	}
	if v.Distribution.Relay.On(req.MType) {
		why = append(why, fmt.Sprintf("the relay is on for type %d: applications send it to floe, which forwards it",
			req.MType))
	} else {
		if topics == 0 || topics < len(members) {
			why = append(why, "applications send it directly to the endpoint, using their own route table")
		}
		if topics > 0 {
			why = append(why, explainTopicListener(v))
		}
	}
	if found.Owner != "" {
		return append(why, s.explainSkipped(v, []string{found.Owner})...)
	}
	for _, g := range found.Groups {
		for _, member := range g {
			if name, isTopic := routing.Topic(member); isTopic {
				why = append(why, s.explainTopic(v, name)...)
			}
		}
		if dead := deadEndpoints(v, g); len(dead) > 0 && len(dead) < len(g) {
			why = append(why, fmt.Sprintf("%s: skipped, health probes failed", strings.Join(dead, " and ")))
		}
		why = append(why, s.explainSkipped(v, g)...)
	}
	return why
}

// explainTopicListener describes how a copy for a topic reaches floe without the relay.
func explainTopicListener(v *fsm.View) string {
	listens := func(m fsm.Member) bool { return m.Address("rmr-topics") != "" }
	if len(v.Members) > 0 && !slices.ContainsFunc(v.Members, listens) {
		return "applications send no copies for topics, because no node has the listener rmr-topics"
	}
	return "applications send copies for topics to a node's --rmr-topics listener, which replaces the topic in their route table"
}

// explainSender reports which table the sender has. a is its record, or zero.
func explainSender(v *fsm.View, given string, a fsm.App) []string {
	if given == "" {
		return nil
	}
	if a.Name == "" {
		why := fmt.Sprintf("no application named %s has requested a table; floe routes apps lists those that have", given)
		senders := slices.DeleteFunc(slices.Clone(v.Apps), appaddr.IsListener)
		var names []string
		for _, a := range senders {
			names = append(names, a.Name)
		}
		near := nearnames.Of(given, slices.Values(names))
		for _, a := range senders {
			if host, _, err := net.SplitHostPort(a.Name); err == nil && host == strings.Trim(given, "[]") {
				near = strconv.Quote(a.Name) // the user omitted the sender's port
				break
			}
		}
		if near != "" {
			why += "; did you mean " + near + "?"
		}
		return []string{why}
	}
	if a.Acked < v.TableVersion() {
		return []string{fmt.Sprintf("%s acknowledged version %d, the table is at %d: it may be using an outdated table",
			a.Name, a.Acked, v.TableVersion())}
	}
	return []string{fmt.Sprintf("%s has this table, version %d", a.Name, a.Acked)}
}

// explainTopic describes the receivers of a message routed to a topic. It returns nil if the topic does not exist.
func (s *Messages) explainTopic(v *fsm.View, name string) []string {
	t := v.Graph.Topic(name)
	if t == nil {
		return nil
	}
	_, nativeLines := s.Subscribers(t)
	groups := len(t.Groups())
	who := api.Plural(len(t.Subscriptions)-groups, "Ice subscriber")
	if groups > 0 {
		who += " and " + api.Plural(groups, "queue group")
	}
	return append([]string{fmt.Sprintf("topic %q has %s; messages are not forwarded over its links", name, who)}, nativeLines...)
}

// explainSkipped describes which endpoints of a round-robin group this node avoids, and why.
func (s *Messages) explainSkipped(v *fsm.View, group []string) (why []string) {
	healthy := func(m string) bool { return !v.Distribution.IsDead(m) && s.Endpoints.PassedOver(m) == "" }
	hasHealthy, node := slices.ContainsFunc(group, healthy), s.Cluster.ID()
	for _, member := range group {
		reason := s.Endpoints.PassedOver(member)
		switch {
		case reason == "":
		case len(group) == 1:
			why = append(why, fmt.Sprintf("%s would be tried by node %s although %s: it is the only endpoint",
				member, node, reason))
		case !hasHealthy:
			why = append(why, fmt.Sprintf("%s would be tried in turn by node %s although %s: there is no better endpoint",
				member, node, reason))
		default:
			why = append(why, fmt.Sprintf("%s is skipped by node %s while a better endpoint is available: %s",
				member, node, reason))
		}
	}
	return why
}

func deadEndpoints(v *fsm.View, group []string) []string {
	return slices.DeleteFunc(slices.Clone(group), func(m string) bool { return !v.Distribution.IsDead(m) })
}
