package http

import (
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"floe/fsm"
	"floe/routing"
	"floe/transport/http/api"
)

// Endpoints reports the state of the RMR endpoints that this node sends to. *relay.Relay implements it.
type Endpoints interface {
	// PassedOver returns the reason why this node avoids an endpoint when it has an alternative, or "" if it does not.
	PassedOver(endpoint string) (why string)
}

// traceMessage predicts the path of a message: the route lookup, plus the known state of the sender and of each
// endpoint.
func (s *traceService) traceMessage(v *fsm.View, q query) (api.RouteFound, error) {
	ask := routeQuery(q)
	found := findSent(v, ask)
	found.Why = append(found.Why, s.explainPath(v, ask, &found)...)
	return found, nil
}

// find looks up a message in the route table.
func find(v *fsm.View, ask routing.Query) api.RouteFound {
	a := v.Routes.State().Explain(ask)
	found := api.RouteFound{
		MType: ask.MType, SubID: ask.SubID, Groups: a.Groups, Owner: a.Owner,
		Reason: string(a.Reason), Near: a.Near, Why: nonNil(a.Why),
	}
	if a.Entry != nil {
		found.Record = a.Entry.String()
	}
	return found
}

// findSent is find for a message that an RMR application sends, which can also be routed to topics. If all of its
// destinations are missing topics, the reason is no_topic.
func findSent(v *fsm.View, ask routing.Query) api.RouteFound {
	found := find(v, ask)
	missing := missingTopics(v, found.Groups)
	for _, name := range missing {
		found.Why = append(found.Why, fmt.Sprintf("there is no topic %q: what is meant for it is dropped", name))
	}
	if members := slices.Concat(found.Groups...); len(members) > 0 && len(members) == len(missing) {
		found.Reason = "no_topic"
	}
	return found
}

// missingTopics returns the topics in groups that do not exist.
func missingTopics(v *fsm.View, groups [][]string) []string {
	var missing []string
	for _, member := range slices.Concat(groups...) {
		if name, is := routing.Topic(member); is && v.Graph.Topic(name) == nil {
			missing = append(missing, name)
		}
	}
	return missing
}

// explainPath describes how a message gets from its sender to the endpoints that the lookup found.
func (s *traceService) explainPath(v *fsm.View, ask routing.Query, found *api.RouteFound) []string {
	why := explainSender(v, ask.Sender.Name)
	if found.Reason != "" {
		return why
	}
	topics := 0
	members := slices.Concat(found.Groups...)
	for _, member := range members {
		if _, is := routing.Topic(member); is {
			topics++
		}
	}
	if v.Distribution.Relay.On(ask.MType) {
		why = append(why, fmt.Sprintf("the relay is on for type %d: programs send it to floe, which sends it on", ask.MType))
	} else {
		if topics == 0 || topics < len(members) {
			why = append(why, "programs send it straight to the endpoint, by the table they were given")
		}
		if topics > 0 {
			why = append(why, "what is for a topic programs send to a node's --rmr-topics listener, which their table names in its place")
		}
	}
	if found.Owner != "" {
		return append(why, s.explainSkipped(v, []string{found.Owner})...)
	}
	for _, g := range found.Groups {
		for _, member := range g {
			if name, is := routing.Topic(member); is {
				why = append(why, s.explainTopic(v, name)...)
			}
		}
		if dead := deadEndpoints(v, g); len(dead) > 0 && len(dead) < len(g) {
			why = append(why, fmt.Sprintf("%s found dead and passed over", strings.Join(dead, " and ")))
		}
		why = append(why, s.explainSkipped(v, g)...)
	}
	return why
}

func explainSender(v *fsm.View, sender string) []string {
	if sender == "" {
		return nil
	}
	a, known := v.App(sender)
	if !known {
		why := fmt.Sprintf("no program named %s asked for a table: floe routes apps lists those that did", sender)
		near := nearNames(sender, names(slices.Values(v.Apps), func(a fsm.App) string { return a.Name }))
		for _, a := range v.Apps {
			if host, _, err := net.SplitHostPort(a.Name); err == nil && host == strings.Trim(sender, "[]") {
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
		return []string{fmt.Sprintf("%s acknowledged version %d, the table is at %d: it may go by an older one", a.Name, a.Acked, v.TableVersion())}
	}
	return []string{fmt.Sprintf("%s has this table, version %d", a.Name, a.Acked)}
}

// explainTopic describes the receivers of a message that is routed to a topic. It returns nil if the topic does not
// exist.
func (s *traceService) explainTopic(v *fsm.View, name string) []string {
	t := v.Graph.Topic(name)
	if t == nil {
		return nil
	}
	_, listen := s.nativeSubscribers(t)
	who := api.Plural(len(t.Subscriptions), "subscriber") + " in this cluster"
	if len(t.Subscriptions) == 0 && len(listen) > 0 {
		who = "no subscribers but those that follow"
	}
	return append([]string{fmt.Sprintf("topic %q has %s; a message crosses none of its links", name, who)}, listen...)
}

// explainSkipped describes which endpoints of a round-robin group this node avoids, and why.
func (s *traceService) explainSkipped(v *fsm.View, group []string) (why []string) {
	if s.endpoints == nil {
		return nil
	}
	better := slices.ContainsFunc(group, func(m string) bool { return !v.Distribution.IsDead(m) && s.endpoints.PassedOver(m) == "" })
	for _, member := range group {
		against := s.endpoints.PassedOver(member)
		switch {
		case against == "":
		case len(group) == 1:
			why = append(why, fmt.Sprintf("%s would be tried by node %s although %s: there is no other one", member, s.replica.node.ID(), against))
		case !better:
			why = append(why, fmt.Sprintf("%s would be tried in its turn by node %s although %s: there is no better one", member, s.replica.node.ID(), against))
		default:
			why = append(why, fmt.Sprintf("%s is passed over by node %s while there is a better one: %s", member, s.replica.node.ID(), against))
		}
	}
	return why
}

func deadEndpoints(v *fsm.View, group []string) []string {
	return slices.DeleteFunc(slices.Clone(group), func(m string) bool { return !v.Distribution.IsDead(m) })
}
