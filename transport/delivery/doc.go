// Package delivery queues events and delivers them to receivers: subscribers, and links that leave the cluster. It
// implements fan-out, queues, retries and the removal of dead receivers. Network I/O is left to the protocol adapters,
// which supply an [Opener]. Start with [Hub] and [Topic.Publish]; DESIGN.md has the invariants and state diagrams.
//
// [Topic.Publish] appends an event to the topic's log, in which the queue of each subscriber is a cursor. It
// never waits for a receiver. [Sender.Ready] notifies the adapter that a queue is no longer empty, and the adapter
// takes events when its connection can write:
//
//	Publish -> queue -> Ready -> Take -> Done     written, or replied to
//	                                  -> Return   certainly not executed
//	                                  -> Lose     possibly executed, or refused
//	                                  -> Fail     the attempt failed: back off, or remove the receiver
//
// On an ordinary topic, delivery is at most once: an event that may have been executed is counted as dropped and never sent
// again. On a durable topic it is at least once: an event is synced first, and sent again until its receiver has replied.
//
// All queues of a node share a memory [Budget] and overflow to its spool on disk. A failing receiver is in an [Outage]:
// its backlog is kept and retried with backoff. When its retries are used up, it is removed from the replicated state.
package delivery
