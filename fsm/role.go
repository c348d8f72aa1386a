package fsm

import (
	"fmt"
	"slices"
)

// Role is a level of permissions. Each role includes all lower ones.
type Role string

// The roles, from lowest to highest.
const (
	// RoleRead may read all state and receive events.
	RoleRead Role = "read"
	// RolePublish may publish events as well.
	RolePublish Role = "publish"
	// RoleOperate may change topics, links, routes and MEIDs as well.
	RoleOperate Role = "operate"
	// RoleCluster may also administer the cluster: members, keys, tokens and restores.
	RoleCluster Role = "cluster"
)

var roles = []Role{RoleRead, RolePublish, RoleOperate, RoleCluster}

// ParseRole returns the role with the given name.
func ParseRole(name string) (Role, error) {
	if r := Role(name); slices.Contains(roles, r) {
		return r, nil
	}
	return "", fmt.Errorf("role %q must be one of read, publish, operate, cluster", name)
}

// Includes reports whether r grants every permission of other. It returns false if either role is invalid.
func (r Role) Includes(other Role) bool {
	need := slices.Index(roles, other)
	return need >= 0 && slices.Index(roles, r) >= need
}
