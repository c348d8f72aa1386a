// Package datadir has the table of a data directory's entries, which decides what each [Operation] does with them. It
// also names, fills and finds the directories that are set aside. The content of an entry belongs to the package that
// writes it.
package datadir

import (
	"path"
	"slices"
)

// The entries that several packages use.
const (
	Identity   = "identity.json"
	Lock       = "lock"
	GossipKeys = "gossip-keys.json"
	Log        = "raft.db"
	Snapshots  = "snapshots"
	Spool      = "spool"
)

// Operation is an action on a data directory that takes some entries, and leaves the others alone.
type Operation uint8

const (
	// Restore moves entries aside, to make room for the state of a backup.
	Restore Operation = 1 << iota
	// Copy copies entries aside, before a recovery or a join.
	Copy
	// Wipe deletes entries, before the node joins a cluster.
	Wipe
	// Retire moves entries aside, after another data directory has taken over the state.
	Retire
)

// The operations that take each kind of entry.
const (
	ofRaft    = Restore | Copy | Wipe | Retire
	ofCluster = Restore | Copy | Retire
	ofSpool   = Restore | Retire // the spool stays in use, so a copy could deliver events twice
	ofNode    = Copy | Retire    // also any entry without a row
)

type row struct {
	pattern string // for path.Match; a plain name if Restore or Wipe takes it
	takenBy Operation
}

// table has a row for each entry, except for temporary files. A restore moves entries in this order.
var table = []row{
	{Log, ofRaft},
	{Snapshots, ofRaft},
	{"former-cluster", ofRaft}, // the cluster that has a member at the address of this new node
	{Spool, ofSpool},
	{"witness.json", ofCluster},       // the other nodes' progress
	{GossipKeys, ofCluster},           // the keyring, once it has changed
	{"handover.json", ofCluster},      // which receivers wait for other nodes
	{"stranded.json", ofCluster},      // the durable events of silent and former members
	{"links.json", ofCluster},         // the nodes of other clusters that receive its links
	{"pending-apps", ofCluster},       // RMR registrations that are not committed yet
	{"durable-spool", ofSpool},        // which spool has durable events
	{"values", ofCluster},             // the latest values
	{"latest-values", ofCluster},      // the same from a stop of v0.16.0, or the mark that it has not run since
	{"losses.json", ofCluster},        // the lost events that the status lists
	{"token-request.json", ofCluster}, // a request for a token from the node's machine
	{"missed-withdrawal", ofCluster},  // a withdrawal of access that the node has not applied
	{"displaced", ofCluster},          // the recovery that has removed the node
	{"survivor.json", ofCluster},      // the node's part in its last recovery
	{"recovering", ofCluster},         // the next identity, during a recovery
	{"restored", ofCluster},           // the state of a backup, until the node is in a cluster
	{Identity, ofCluster},             // last, so that an interrupted restore keeps the node's id

	{"restoring", ofNode},           // the state of a backup, during a restore
	{"values-damaged-*", ofNode},    // latest values that a start could not use
	{"skipped-*", ofNode},           // the data of a skipped log entry
	{"revoked-certificate", ofNode}, // the revocation of the node's certificate
	{"spool-dirs", ofNode},          // the spools outside this directory
	{"separate-adapters", ofNode},   // the Ice adapters have never shared their ports
	{"http-address.json", ofNode},   // the address of a node that runs in place of icebox
	{"ice-any-host", ofNode},        // an endpoint without a host listens on every interface
	{"ice-compared", ofNode},        // the replicas had nothing to import
	{"ice-database.json", ofNode},   // the IceStorm database that the state has replaced
	{"ice-hosts.json", ofNode},      // the hosts of current and former replicas
	{"ice-replica", ofNode},         // the cluster was bootstrapped from IceStorm's properties

	{backupPrefix + "*", Retire},
	{supersededPrefix + "*", Copy}, // includes superseded-by-floe.json, which belongs beside data.mdb
	{"data.mdb", Copy},             // IceStorm's database, if it shares the directory
	{Lock, 0},
	{"lost+found", 0},
}

// rowOf returns the index of an entry's row, or -1.
func rowOf(name string) int {
	return slices.IndexFunc(table, func(r row) bool {
		matches, _ := path.Match(r.pattern, name) // the patterns are valid
		return matches
	})
}

// Known reports whether the named entry has a row in the table.
func Known(name string) bool { return rowOf(name) >= 0 }

// HoldsData reports whether the named entry has data of a node, unlike the lock and what a new file system contains.
func HoldsData(name string) bool {
	i := rowOf(name)
	return i >= 0 && table[i].takenBy != 0
}

// Takes reports whether op moves, copies or deletes the named entry.
func (op Operation) Takes(name string) bool {
	takenBy := ofNode
	if i := rowOf(name); i >= 0 {
		takenBy = table[i].takenBy
	}
	return takenBy&op != 0
}

// Names returns all entries that Restore or Wipe takes. Copy and Retire also take unknown entries, so they need Takes.
func (op Operation) Names() (names []string) {
	for _, r := range table {
		if r.takenBy&op != 0 {
			names = append(names, r.pattern)
		}
	}
	return names
}
