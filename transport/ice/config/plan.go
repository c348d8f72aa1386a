// Package config reads the configuration of an IceBox server as Ice does, and turns it into a [Plan] for running floe
// in its place. Start with [Load].
//
// One table (table.go) gives every property of Ice 3.7 and 3.8 a verdict. Building the plan refines the verdict of each
// line by its value and context.
package config

import (
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"time"

	"floe/transport/certs"
	"floe/transport/ice"
	"floe/transport/ice/client"
	"floe/transport/ice/discovery"
	"floe/transport/ice/internal/adminconfig"
	"floe/transport/ice/proto"
)

// Plan describes how one floe process implements an IceBox configuration.
type Plan struct {
	// Files lists the configuration files of IceBox itself, separated by commas.
	Files string
	// Entries are all properties, in the order in which they were read.
	Entries []*Entry
	// Services are the IceStorm services; there is at least one.
	Services []*Service
	// Others are the entries of services that are not IceStorm.
	Others []*Entry
	// Admin is nil unless the configuration enables an admin object.
	Admin *Admin
	// Ready are the names to print as "NAME ready" once all services listen.
	Ready []string
	// PrintPID is set if the process id should be printed on standard output.
	PrintPID bool
	// IgnoreHangup is set if SIGHUP should not stop the process.
	IgnoreHangup bool
	// Stdout and Log name files to append to; each may be nil.
	Stdout, Log *Entry
}

// Err returns an error for every refused entry, or nil if floe can start.
func (p *Plan) Err() error {
	var errs []error
	for _, e := range p.Entries {
		if e.Verdict == Refused {
			errs = append(errs, fmt.Errorf("%s: %s: %s", e.Where(), e.Name, e.Reason))
		}
	}
	return errors.Join(errs...)
}

// Service is one IceStorm service, which becomes one node.
type Service struct {
	Name, Instance string
	// From is the entry that declares the service, or else one of its properties.
	From *Entry
	// Database is IceStorm's database directory.
	Database string
	// DatabaseFrom is the entry that sets Database, or nil.
	DatabaseFrom *Entry
	// Database37 is the directory that Ice 3.7 would use, if the service has a second set of properties for it.
	Database37 string
	// Freeze is an entry that shows the service to be configured for Ice 3.6 or older, or nil. FreezeHome is the
	// database directory of such a service, unless it also has an LMDB.Path. If only FreezeHome is set, it comes from a
	// leftover line in a file of a later version.
	Freeze     *Entry
	FreezeHome string
	// FreezeLeftover is that leftover line, or nil.
	FreezeLeftover *Entry
	// Flags are values for the flags of "floe start". If a flag is repeated, the first value wins.
	Flags []Flag
	// Manager and Publish are the two object adapters.
	Manager, Publish Adapter
	// Replica is nil unless the service is replicated.
	Replica *Replica
	// Transient is the entry that turns persistence off, or nil.
	Transient *Entry
	// UDPBuffer is the receive buffer of udp endpoints in bytes, or 0.
	UDPBuffer int
	Version   Version
	Timeouts  client.Timeouts
	Communicator
}

// PathProperty returns the name of the property that sets Database.
func (s *Service) PathProperty() string {
	return strings.TrimSuffix(s.Manager.Name, "TopicManager") + "LMDB.Path"
}

// Communicator holds the connection settings of a service or of IceBox itself.
type Communicator struct {
	// SSL is nil if no IceSSL property is set.
	SSL       *certs.IceSSL
	Selection client.Selection
	// Discovery is nil without a discovery plug-in.
	Discovery *discovery.Config
	// LacksPlugin is set if a plug-in cannot be loaded.
	LacksPlugin bool
}

// Flag is a flag value that comes from a property. Name may differ from the flag's name in case and punctuation.
type Flag struct {
	Name, Value string
	From        *Entry
}

// Adapter is the configuration of an Ice object adapter.
type Adapter struct {
	Name string
	// From and IDFrom are the entries that set the adapter's endpoints and its id. Each may be nil.
	From, IDFrom *Entry
	Endpoints    []Endpoint
	// Published replaces the endpoints in proxies. PublishedHost replaces only their host.
	Published     []proto.Endpoint
	PublishedHost string
	// Origins, unless empty, lists the web origins that may open a WebSocket, as set by OriginsFrom.
	Origins     []string
	OriginsFrom *Entry
	ice.AdapterOptions
}

// Endpoint is an address at which an adapter listens.
type Endpoint struct {
	proto.Endpoint
	// IP is the preferred address of Host. It is the zero value if there is no host.
	IP netip.Addr
	// OtherIPs are the remaining addresses of a host name.
	OtherIPs []netip.Addr
	// IPVersion is 4 or 6 if Ice.IPv6 or Ice.IPv4 turns the other version off, and otherwise 0.
	IPVersion int
}

// Secure reports whether the endpoint uses TLS.
func (e Endpoint) Secure() bool { return e.Type == proto.EndpointSSL || e.Type == proto.EndpointWSS }

// Replica describes a member of a replicated service.
type Replica struct {
	ID int
	// From are the entries that set up replication, beginning with NodeId.
	From []*Entry
	// Node is the adapter that replicas use to talk to each other. It has one endpoint.
	Node Adapter
	// Peers and PeerAdapters list all replicas, by address or by the id of their
	// Node adapter. Both are empty if IceGrid has the list.
	Peers, PeerAdapters []string
	// ListedHost and ListedIP are the host that Nodes.N gives for this replica and its address, if the Node adapter
	// listens on every interface.
	ListedHost string
	ListedIP   netip.Addr
	// Problem, unless empty, explains why the properties alone cannot form a cluster.
	Problem string
}

// Admin describes the administrative objects of the process.
type Admin struct {
	// Object is the adapter Ice.Admin, and Manager is IceBox.ServiceManager. One
	// of them may have no endpoints.
	Object, Manager Adapter
	// ServerID is the id under which to register the Process facet, or "".
	ServerID string
	// Heartbeat is the heartbeat interval of both adapters.
	Heartbeat time.Duration
	// Config is the argument for admin.Objects.
	Config adminconfig.Config
	Communicator
}
