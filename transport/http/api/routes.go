package api

import (
	"floe/routing"
)

// Loaded is the result of loading a route file.
type Loaded struct {
	// Version is the version of the routes after the load: the Raft index of their latest change.
	Version uint64 `json:"version"`
	// Routes and MEIDs are the totals after the load.
	Routes int `json:"routes"`
	MEIDs  int `json:"meids"`
	// Changed is false if the routes already matched the file.
	Changed bool `json:"changed"`
	// Findings are the warnings.
	Findings []routing.Finding `json:"findings"`
	// Warning names the derived routes and the RANs that take precedence over records of the file.
	Warning string `json:"warning,omitempty"`
}

// Checked is the result of validating a route file.
type Checked struct {
	// OK is true if the file can be loaded.
	OK bool `json:"ok"`
	// Routes and MEIDs are the numbers that the file defines, or 0 if it has an error.
	Routes   int               `json:"routes"`
	MEIDs    int               `json:"meids"`
	Findings []routing.Finding `json:"findings"`
	// Warning names the derived routes and the RANs that take precedence over records of the file.
	Warning string `json:"warning,omitempty"`
}

// RoutesDiff lists the changes that loading a route file would make.
type RoutesDiff struct {
	// Version is the version of the routes that the file was compared with.
	Version uint64 `json:"version"`
	// Removed and Added are records in route file syntax, with a separate record for each MEID.
	Removed []string `json:"removed"`
	Added   []string `json:"added"`
	// Warning names the derived routes and the RANs that take precedence over records of the file.
	Warning string `json:"warning,omitempty"`
}

// RouteQuery holds the fields of a message that determine its route.
type RouteQuery struct {
	MType int32
	// SubID is -1 for a message without a subscription id.
	SubID  int32
	MEID   string
	Sender string
}

// RouteFound reports where a message would go, or why it has no destination.
type RouteFound struct {
	MType int32 `json:"mtype"`
	SubID int32 `json:"subid"`
	// Groups each receive one copy, sent round-robin to one of the group's endpoints. It is omitted if the message is
	// routed by MEID.
	Groups [][]string `json:"groups,omitempty"`
	// Owner is the MEID's owner, if the message is routed by MEID.
	Owner string `json:"owner,omitempty"`
	// Record is the route table record that matched, if any.
	Record string `json:"record,omitempty"`
	// Reason is set if the message has no destination: no_entry, unknown_meid, dead_endpoint, or no_topic if all of its
	// destinations are topics that do not exist.
	Reason string `json:"reason,omitempty"`
	// Near lists known MEIDs that resemble an unknown one.
	Near []string `json:"near,omitempty"`
	// Why is a human-readable explanation, one step per line.
	Why []string `json:"why"`
}

// MEID is one MEID with its owner.
type MEID struct {
	MEID  string `json:"meid"`
	Owner string `json:"owner"`
}

// SetMEIDs is a request to assign MEIDs to an owner.
type SetMEIDs struct {
	Owner string   `json:"owner"`
	MEIDs []string `json:"meids"`
}

// DeleteMEIDs is a request to delete MEIDs.
type DeleteMEIDs struct {
	MEIDs []string `json:"meids"`
}

// MEIDsChanged is the response to a change of the MEID map.
type MEIDsChanged struct {
	// Version is the version of the routes after the change.
	Version uint64 `json:"version"`
	// Changed is the number of MEIDs that were added, reassigned or deleted.
	Changed int `json:"changed"`
	// Warning names the MEIDs that keep another owner, because the RIC inventory takes precedence.
	Warning string `json:"warning,omitempty"`
}

// App is an RMR application that requested a route table or listens for one.
type App struct {
	// Name is the application's own name: HOST:PORT, with the port on which it receives messages.
	Name string `json:"name"`
	// Address is the HOST:PORT at which it receives route tables.
	Address string `json:"address"`
	// Node is the id of the node that serves it.
	Node string `json:"node"`
	// VersionSent is the table version last sent to it, and VersionAcked the version it last acknowledged; 0 if none.
	VersionSent  uint64 `json:"version_sent"`
	VersionAcked uint64 `json:"version_acked"`
	// AgeSeconds is the time since its last acknowledgement or, if there was none, since its request.
	AgeSeconds float64 `json:"age_seconds"`
	// Error is the latest failure, or empty if it has since recovered.
	Error string `json:"error"`
	// State is current, behind, no-table, unreachable or standby.
	State string `json:"state,omitempty"`
	// Source is the name in its last acknowledgement, with the control port. It is absent without a connection.
	Source string `json:"source,omitempty"`
	// SourceIP is the IP address in that acknowledgement, with the control port.
	SourceIP string `json:"source_ip,omitempty"`
	// Alias is the application that gets the tables in place of this passive one, because both are one process.
	Alias string `json:"alias,omitempty"`
}

// Relay specifies which message types are relayed through floe.
type Relay struct {
	// All is true if types are relayed by default.
	All bool `json:"all"`
	// Except lists the types for which the default is inverted, sorted.
	Except []int32 `json:"except"`
	// Version is the version of the table that applications receive.
	Version uint64 `json:"version"`
}

// SetRelay turns relaying on or off, for one message type or for all.
type SetRelay struct {
	On bool `json:"on"`
	// MType is the message type. If it is omitted, the change applies to all types.
	MType *int32 `json:"mtype,omitempty"`
}

// Listeners lists RMR applications that wait for the route manager to connect to them.
type Listeners struct {
	// Addresses are control addresses, HOST:PORT. In a request the port defaults to 4561.
	Addresses []string `json:"addresses"`
}

// MessageType gives the name of an RMR message type.
type MessageType struct {
	MType int32  `json:"mtype"`
	Name  string `json:"name"`
}

// ForgottenApp describes what was removed with an RMR application.
type ForgottenApp struct {
	Name string `json:"name"`
	// Registered is true if the application had requested a table.
	Registered bool `json:"registered"`
	// Subscriptions lists the ids of its RIC subscriptions, whose routes to it were removed.
	Subscriptions []int32 `json:"subscriptions"`
}
