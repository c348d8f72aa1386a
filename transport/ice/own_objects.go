package ice

import (
	"cmp"
	"strings"

	"floe/fsm"
	"floe/transport/ice/proto"
)

// AdapterOf returns the id of the replica group or adapter that serves an object, or "". If there are grants, the result
// does not reveal whether a topic exists.
func (svc *Service) AdapterOf(id proto.Identity) string {
	v, role := svc.cluster.View(), RoleManager
	switch s := svc.Locate(id); {
	case v.Grants != nil && id.Category == v.Graph.Instance() && isTopicObject(id.Name):
		if !strings.HasPrefix(id.Name, topicPrefix) {
			role = RolePublish
		}
	case s == nil:
		return ""
	default:
		role = roleOf(s)
	}
	a := &svc.config.Manager.Registration
	if role == RolePublish {
		a = &svc.config.Publish.Registration
	}
	if a.ID == "" {
		a = &svc.config.Adapter
	}
	return cmp.Or(a.ReplicaGroup, a.ID)
}

// Proxies returns a proxy of each of the two adapters, as clients get them. The identities mean nothing.
func (svc *Service) Proxies(v *fsm.View) (manager, publish proto.Proxy) {
	return svc.callProxy(v, managerName), svc.eventProxy(v, managerName)
}
