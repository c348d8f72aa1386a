package ice

import (
	"cmp"
	"strings"

	"floe/fsm"
	"floe/transport/ice/proto"
)

// AdapterOf returns the id of the replica group or adapter that serves an object, or "". If there are grants, the result
// does not reveal whether a topic exists.
func (f *Service) AdapterOf(id proto.Identity) string {
	v, role := f.cluster.View(), RoleManager
	switch s := f.Locate(id); {
	case v.Grants != nil && id.Category == v.Graph.Instance() && isTopicObject(id.Name):
		if !strings.HasPrefix(id.Name, topicPrefix) {
			role = RolePublish
		}
	case s == nil:
		return ""
	default:
		role = roleOf(s)
	}
	a := &f.config.Manager.Registration
	if role == RolePublish {
		a = &f.config.Publish.Registration
	}
	if a.ID == "" {
		a = &f.config.Adapter
	}
	return cmp.Or(a.ReplicaGroup, a.ID)
}

// Proxies returns a proxy of each of the two adapters, as clients get them. The identities mean nothing.
func (f *Service) Proxies(v *fsm.View) (manager, publish proto.Proxy) {
	return f.callProxy(v, managerName), f.eventProxy(v, managerName)
}
