// Package admin implements the administrative objects through which IceGrid and iceboxadmin manage an IceBox server:
// the admin object with its Process, Properties, Metrics, Logger and ServiceManager facets. Start with [Objects].
package admin

import (
	"context"
	"io"
	"maps"
	"slices"

	"floe/transport/ice"
	"floe/transport/ice/internal/adminconfig"
	"floe/transport/ice/proto"
	"floe/transport/ice/server"
)

// filter removes the facets that f does not enable.
func filter(f *adminconfig.Facets, all facets) facets {
	maps.DeleteFunc(all, func(name string, _ server.Servant) bool { return len(f.Only) > 0 && !slices.Contains(f.Only, name) })
	return all
}

// servants returns the facets of a service, or of IceBox if service is empty.
func (p *Process) servants(f *adminconfig.Facets, service string) facets {
	views := newMetrics(f.Views, service, p.Services[service])
	all := facets{
		"Properties": propertiesType.Bind(&properties{current: *f, metrics: views, needsRestart: p.NeedsRestart}),
		"Metrics":    metricsType.Bind(views),
	}
	if p.Log != nil {
		all["Logger"] = loggerType.Bind(p)
	}
	return all
}

// Process connects the administrative objects to the running process.
type Process struct {
	// Shutdown initiates the shutdown of the process. It must not block.
	Shutdown       func()
	Stdout, Stderr io.Writer
	// StartService and StopService return once the named service has started or stopped. Calls to them do not overlap.
	// If they are nil, services run for as long as the process does.
	StartService, StopService func(name string) error
	// NeedsRestart, if set, is told of each changed property that does not affect the running process.
	NeedsRestart func(property string)
	// Log, if set, is shown by the Logger facets.
	Log *Log
	// Caller calls service observers and remote loggers.
	Caller ice.Caller
	// Services holds the services by name.
	Services map[string]Source
}

// Objects returns the objects of the adapters Ice.Admin and IceBox.ServiceManager. Package config produces c.
func Objects(c *adminconfig.Config, p *Process) (admin, manager server.Objects) {
	all, services := p.servants(&c.Box, ""), managerType.Bind(newManager(p))
	all["Process"], all["IceBox.ServiceManager"] = processType.Bind(p), services
	for _, s := range c.Services {
		if s.Hidden || p.Services[s.Name] == nil {
			continue
		}
		prefix := "IceBox.Service." + s.Name + "."
		if s.Shared {
			prefix = "IceBox.SharedCommunicator."
		}
		for name, servant := range filter(&s.Facets, p.servants(&s.Facets, s.Name)) {
			all[prefix+name] = servant
		}
	}
	return objects{c.Identity: filter(&c.Box, all)}, objects{c.ManagerIdentity: services}
}

type objects map[proto.Identity]server.Servant

// Locate implements [server.Objects].
func (o objects) Locate(id proto.Identity) server.Servant { return o[id] }

// Refresh implements [server.Objects].
func (objects) Refresh(context.Context, proto.Identity) bool { return false }

// facets is an object with a servant for each facet.
type facets map[string]server.Servant

// Inline implements [server.Servant].
func (facets) Inline(*server.Request) bool { return false }

// Dispatch implements [server.Servant].
func (f facets) Dispatch(ctx context.Context, r *server.Request, dst []byte) []byte {
	servant := f[r.Facet]
	if servant == nil {
		return proto.AppendNotExist(dst, proto.StatusFacetNotExist, &r.Request)
	}
	plain := *r
	plain.Facet = ""
	return servant.Dispatch(ctx, &plain, dst)
}

func newInterface[S any](id string, operations map[string]server.Operation[S]) *server.Interface[S] {
	return &server.Interface[S]{ID: id, IDs: slices.Sorted(slices.Values([]string{id, "::Ice::Object"})), Operations: operations}
}
