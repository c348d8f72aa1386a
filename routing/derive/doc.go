// Package derive computes routes and MEIDs from the RIC inventory: the running xApps (reported by appmgr), the E2
// terminations (E2Ts) and their RANs (e2mgr), the subscriptions (submgr), and routes that users added manually. It
// implements the rules of rtmgr, the O-RAN route manager.
//
// [Facts] holds the inventory and is immutable. Applying a [Change] produces new Facts, and [Facts.State] returns the
// derived routes. Equal facts produce identical tables, regardless of the order of changes. Updates are incremental:
// connecting one RAN among ten thousand changes only one MEID.
//
// Like package routing, which is its only floe import, it uses no socket, disk or clock. Start reading at facts.go; the
// rules are in rules.go.
package derive
