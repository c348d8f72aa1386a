package manager

import (
	"maps"
	"slices"

	"floe/cluster/finding"
	"floe/fsm"
	"floe/routing"
	"floe/topics/brief"
	"floe/transport/internal/appaddr"
)

// reportOmittedTopics adds a problem if the apps' tables lack routes to topics, because no listener takes those messages.
func reportOmittedTopics(v *fsm.View, all *finding.List) {
	if len(v.Apps) == 0 || v.Distribution.Standby || v.AnyMemberHas(topicListener) {
		return
	}

	canRelay := v.AnyMemberHas(relayListener)
	isServed := servedSenders(v.Apps)
	omitted := map[string]bool{}
	for e := range v.Routes.State().Table.TopicEntries() {
		relayed := canRelay && v.Distribution.Relay.On(e.Key.MType)
		applies := e.General() || slices.ContainsFunc(e.Senders, isServed)
		if relayed || !applies {
			continue
		}
		for _, member := range slices.Concat(e.Groups...) {
			if name, isTopic := routing.Topic(member); isTopic {
				omitted[name] = true
			}
		}
	}

	if len(omitted) > 0 {
		all.Add(finding.Routes, "topics get no messages from RMR applications, because no node has the listener rmr-topics; "+
			"open it (--listeners, --rmr-topics), or remove their routes: "+brief.List(slices.Sorted(maps.Keys(omitted)), brief.Usual))
	}
}

// servedSenders returns a function that reports whether a sender in a route is one of apps.
func servedSenders(apps []fsm.App) func(sender string) bool {
	endpoints := map[string]bool{}
	hosts := map[string]bool{} // of the apps whose data port is unknown
	for _, a := range apps {
		if appaddr.IsListener(a) {
			hosts[appaddr.Host(a.Name)] = true
		}
		for _, endpoint := range appaddr.Endpoints(a) {
			endpoints[endpoint] = true
		}
	}

	return func(sender string) bool { return endpoints[sender] || hosts[appaddr.Host(sender)] }
}
