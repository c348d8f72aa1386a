// Package relay receives messages from RMR applications, routes them by the local replica of the route table, and
// forwards them. It needs neither a leader nor quorum. Start with [Relay] and router.go; DESIGN.md has the invariants.
//
// [Relay.Serve] accepts messages for any destination, and [Relay.ServeTopics] for topics only. [Relay.Send] sends
// messages that this node creates.
//
//	r := relay.New(relay.Config{Cluster: node, Publish: publish, Source: "floe1:4560"})
//	go r.Serve(listener)
//	...
//	err := r.Shutdown(ctx)
//
// Messages are forwarded unchanged, including their source, transaction id, call id, trace data and flags, so replies
// go straight to the original sender. If that sender is unreachable, the RMR library replies on the connection that the
// message came in on, and the relay passes the reply back.
//
// Each message is routed by a single version of the table. Every endpoint has a bounded queue. A message that has no
// route, or finds its queue full, is dropped and counted by [Reason]. As with the library, its sender is not notified.
package relay
