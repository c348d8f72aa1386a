// Package adminconfig describes the administrative objects of an IceBox server. Package config builds a [Config], and
// package admin serves it.
package adminconfig

import (
	"regexp"

	"floe/transport/ice/proto"
)

// Config specifies which objects and facets exist.
type Config struct {
	// Identity names the admin object, and ManagerIdentity the service manager on its own adapter.
	Identity, ManagerIdentity proto.Identity
	// Box describes the facets of IceBox itself. Its Only list also applies to the services' facets.
	Box      Facets
	Services []Service
}

// Facets describes the facets of one communicator.
type Facets struct {
	// Only, unless empty, lists the enabled facets.
	Only       []string
	Properties map[string]string
	Views      map[string]View
	// With returns the facets after changes to the properties. An empty value removes a property.
	With func(changes map[string]string) (Facets, error)
}

// Service describes the facets of one service.
type Service struct {
	Name string
	// Shared is set if the service uses IceBox's shared communicator, and Hidden if it has no facets.
	Shared, Hidden bool
	Facets
}

// The names of the maps in a view.
const (
	TopicMap      = "Topic"
	SubscriberMap = "Subscriber"
)

// View is an IceMX metrics view.
type View struct {
	Disabled bool
	Maps     map[string]Map
}

// Map specifies how a view filters and groups topics or subscribers by attribute.
type Map struct {
	GroupBy        string
	Accept, Reject map[string]*regexp.Regexp
}
