// Package icebox runs floe in the place of an IceBox server. [Launches] turns an Ice configuration and the flags of
// floe start into nodes, [Run] runs them as the services of one process, and [Find] leads a client command to them.
// Without an Ice configuration there is one node, which only the flags describe.
//
// The import of IceStorm's database, the search for replicas and the wait for a quorum reach a node as [server.Hooks].
// Package server only opens the sockets of the adapters, and decides who may connect to them.
package icebox

import (
	"slices"

	"github.com/hashicorp/go-hclog"
	"github.com/spf13/pflag"

	"floe/cmd/node/internal/icebox/iceimport"
	"floe/cmd/node/internal/server"
	iceconfig "floe/transport/ice/config"
)

// Launch describes one node to run: its flags, and the parts of an IceStorm service that flags cannot express.
type Launch struct {
	Flags       *pflag.FlagSet
	service     iceconfig.Service
	admin       *iceconfig.Admin
	InPlace     bool   // floe runs in place of icebox
	moved       bool   // flags replace some of the service's endpoints
	peerAdapter string // see server.IceConfig
	olderData   bool   // see server.IceConfig
	// location is where IceStorm served, whatever flags override.
	location iceimport.Location
	replicas *replicaList // set by findReplicas

	Config server.Config // set by the caller, from Flags and Complete
	// Undeliverable describes the receivers in IceStorm's database that the node could not send to.
	Undeliverable []string
	temporary     string // the data directory of a transient service
}

// Launches returns the nodes to run. It updates the verdicts of the plan's entries that the given flags override.
// newFlags returns the flags of floe start, with their defaults.
func Launches(plan *iceconfig.Plan, given *pflag.FlagSet, newFlags func() *pflag.FlagSet) []*Launch {
	if len(plan.Services) == 0 {
		return []*Launch{{Flags: given}}
	}
	icebox := given.Lookup("icebox").Value.String() == "true"
	if !icebox {
		limitToOneNode(plan)
	}
	for _, e := range plan.Others {
		e.Mark(iceconfig.Refused,
			"floe runs only IceStorm; move this service to another IceBox, or leave it out with --%s=", e.Name)
	}
	var all []*Launch
	for _, service := range plan.Services {
		all = append(all, newLaunch(given, newFlags(), service, icebox))
	}
	if a := plan.Admin; a != nil && all[0].moved && !icebox {
		for _, e := range []*iceconfig.Entry{a.Object.From, a.Manager.From} {
			e.Mark(iceconfig.Unsupported,
				"not opened: flags replace the service's endpoints, so IceBox may still be running")
		}
		plan.Admin = nil
	}
	all[0].admin = plan.Admin
	olderData := slices.ContainsFunc(all, (*Launch).hasOlderData)
	for _, l := range all {
		l.planAddresses(olderData)
	}
	return all
}

// limitToOneNode reduces the plan to its first IceStorm service, and drops the settings that need --icebox.
func limitToOneNode(plan *iceconfig.Plan) {
	for _, e := range plan.Others {
		e.Mark(iceconfig.Unsupported, "floe runs only IceStorm; this service is not started")
	}
	for _, s := range plan.Services[1:] {
		s.From.Mark(iceconfig.Unsupported,
			"service %s is not started; floe --Ice.Config=FILE runs every IceStorm service", s.Name)
	}
	for _, e := range []*iceconfig.Entry{plan.Stdout, plan.Log} {
		e.Mark(iceconfig.Unsupported, "applies only to floe --Ice.Config=FILE")
	}
	plan.Services, plan.Others, plan.Stdout, plan.Log, plan.IgnoreHangup = plan.Services[:1], nil, nil, nil, false
}

// LogVerdicts logs what floe does with each property.
func LogVerdicts(log hclog.Logger, plan *iceconfig.Plan) {
	for _, e := range plan.Entries {
		level := hclog.Debug
		if e.Warn {
			level = hclog.Warn
		} else if e.Verdict == iceconfig.Irrelevant {
			level = hclog.Info
		}
		log.Log(level, "Ice configuration: "+e.Reason, "property", e.Name, "file", e.File, "line", e.Line, "verdict",
			string(e.Verdict))
	}
}

// Complete adds to a node's Config what its flags cannot express.
func (l *Launch) Complete(c *server.Config) {
	c.IceService, c.IceAdmin, c.IcePeerAdapter = l.service, l.admin, l.peerAdapter
	c.IceBox, c.IceAnyHost, c.IceOlderData = l.InPlace, l.anyHost(), l.olderData
}

// source returns the service whose database a new cluster imports, or nil.
func (l *Launch) source() *iceimport.Source {
	if !l.InPlace || l.service.Transient != nil {
		return nil
	}
	return &iceimport.Source{Dir: l.service.Database, Instance: l.Config.IceInstance, Location: l.location,
		Replica: l.service.Replica != nil}
}
