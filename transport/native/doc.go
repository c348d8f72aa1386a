// Package native serves floe's own subscribers and publishers: those that
// come over the API of a node and hang on that node.
//
// A subscriber's queue shares the hub's budget and spool; what does not fit is
// dropped, oldest first, and the subscriber is told how many it missed. No
// publisher ever waits for a stalled subscriber.
//
// Nodes exchange events over streams of the peer port. A node that has native
// subscribers opens one stream to each other node and tells it the ids of the
// topics it wants; the other sends the events of those topics, one copy for
// each event, however many subscribers and topics it is for. The stream is
// opened again, with back-off, for as long as there are subscribers.
//
// A [Client] subscribes by subject instead, with wildcards and queue groups, over
// the same queues and streams. The NATS listener is built on it.
//
// What a publisher hands in travels in Ice's own form, so that Ice
// subscribers get it, too; see [Payload].
package native
