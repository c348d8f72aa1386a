// Package config reads the configuration of an IceBox server as Ice does, and
// turns it into a plan for running floe in its place.
//
// One table (table.go) gives every property of Ice 3.7 and 3.8 a verdict. Building
// the plan refines the verdict of each line by its value and context.
package config

import (
	"errors"
	"fmt"
	"net/netip"
	"time"

	"floe/transport/certs"
	"floe/transport/ice"
	iceadmin "floe/transport/ice/admin"
	"floe/transport/ice/client"
	"floe/transport/ice/proto"
)

// Plan is what a configuration asks of one process.
type Plan struct {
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
	// PrintPID asks for the process id on standard output.
	PrintPID bool
	// IgnoreHangup keeps SIGHUP from ending the process.
	IgnoreHangup bool
	// Stdout and Log name files to append to; each may be nil.
	Stdout, Log *Entry
}

// Err lists the entries that keep floe from starting.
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
	// From is the entry that declares it, or one of its properties.
	From *Entry
	// Database is IceStorm's database directory.
	Database string
	// Flags are values for flags of floe start. The first for a flag wins.
	Flags []Flag
	// Manager and Publish are the two object adapters.
	Manager, Publish Adapter
	// Replica is nil unless the service is replicated.
	Replica *Replica
	// Transient is the entry that turns persistence off, or nil.
	Transient *Entry
	// UDPBuffer is the receive buffer of udp endpoints in bytes, or 0.
	UDPBuffer int
	Communicator
}

// Communicator holds the connection settings of a service or of IceBox itself.
type Communicator struct {
	// SSL is nil if no IceSSL property is set.
	SSL       *certs.IceSSL
	Selection client.Selection
}

// Flag is the value that a property gives to a flag. Name may differ from the
// flag's in case and punctuation.
type Flag struct {
	Name, Value string
	From        *Entry
}

// Adapter is an object adapter.
type Adapter struct {
	Name string
	// From and IDFrom are the entries of its endpoints and its id, or nil.
	From, IDFrom *Entry
	Endpoints    []Endpoint
	// Published replaces the endpoints in proxies, PublishedHost only their host.
	Published     []proto.Endpoint
	PublishedHost string
	ice.AdapterOptions
}

// Endpoint is where an adapter listens.
type Endpoint struct {
	proto.Endpoint
	// IP is the address of Host. It is the zero value if there is no host.
	IP netip.Addr
}

// Secure reports whether the endpoint uses TLS.
func (e Endpoint) Secure() bool { return e.Type == proto.EndpointSSL || e.Type == proto.EndpointWSS }

// Replica describes a member of a replicated service.
type Replica struct {
	ID int
	// From are the entries that set up replication, beginning with NodeId.
	From []*Entry
	// Node is the adapter between replicas. It has one endpoint.
	Node Adapter
	// Peers and PeerAdapters list all replicas, by address or by the id of their
	// Node adapter. Both are empty if IceGrid has the list.
	Peers, PeerAdapters []string
	// ListedIP is the address that Nodes.N gives for this replica, if any.
	ListedIP netip.Addr
	// Problem says why the properties alone cannot form a cluster, or is empty.
	Problem string
}

// Admin describes the administrative objects of the process.
type Admin struct {
	// Object is the adapter Ice.Admin, and Manager is IceBox.ServiceManager. One
	// of them may have no endpoints.
	Object, Manager Adapter
	// ServerID is the id under which to register the Process facet, or "".
	ServerID  string
	Heartbeat time.Duration
	Config    iceadmin.Config
	Communicator
}
