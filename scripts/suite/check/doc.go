// Package check decides from a recorded history whether the cluster kept its guarantees. Each checker takes what the
// clients did and saw, knows nothing of floe's internals, and returns a [Verdict]. [Guarantees] lists the checks.
// Start with verdict.go, then [Set] and [Register]; ../DESIGN.md gives an overview.
//
// The history contains these operations (the Func of a history.Op), which reports show by their [OperationName]:
//
//	Func                   Key               Argument               Result
//	create, destroy        TOPIC                                    the new ID (create); Index, for use with after
//	exists                 TOPIC                                    ID or Absent
//	topics                                                          Topics (linearizable)
//	link, relink, unlink   FROM>TO           Cost (except unlink)
//	cost                   FROM>TO                                  Cost or Absent
//	proxy                  TOPIC                                    Text of the proxy
//	own, disown            MEID              Owner (own)            Version of the routes
//	owner                  MEID                                     Owner or Absent
//	load                                     Table                  Version of the routes
//	swap                                     Table, Was, Version    Version of the routes
//	routes                                                          Table and Version (linearizable)
//	stale                  routes or topics                         the local replica's hash (Text), Index, Session
//	after                  TOPIC             minimum Index          the local replica's ID or Absent, and Index
//	join, leave,           member
//	remove, renew
//	given                  RMR application                          Version of a table that the application received
//	app                    RMR application                          the table that the application holds at the end
//	bulk                                     Cost of all bulk links Index
//	stop                                                            fails unless Node exits in time after SIGTERM
//	failover                                                        fails unless a new leader accepts a change
//	digest                                                          Node's Index, digest (Text), Term, leader (Owner)
//	final                                                           Node's final topics, links, routes, MEIDs, voters
//
// An OK result with Refused set means that a change was refused because of the current state. It counts as a read.
package check
