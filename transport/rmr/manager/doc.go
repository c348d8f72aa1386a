// Package manager implements the RMR route manager protocol. RMR applications ("apps") request their route table and
// MEID map from it. It pushes both from the replicated state, and then every change, until each app has acknowledged
// them.
//
// Any node responds to a request from its local replica, with or without a leader. Later changes come from the one node
// that the replicated state assigns to the app, and only while that node holds a lease from the leader. If the node
// dies, the leader assigns its apps to other nodes. These dial the apps, because an app stops requesting once it has a
// table.
//
//	m := manager.New(manager.Config{Group: node, Lease: 1 * time.Second})
//	go m.Serve(listener)
//	go m.Run(ctx)
//	...
//	m.Shutdown(ctx)
//
// Start reading at session.go, the state machine for one app, and driver.go, which does its I/O. DESIGN.md explains the
// invariants.
package manager
