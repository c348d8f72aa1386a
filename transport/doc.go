// Package transport has no code. The packages below it connect clients and other nodes to the replicated state.
//
// These are the protocol adapters. They do not import each other, apart from their codecs.
//
//   - ice: IceStorm's objects, and the calls to Ice subscribers and over links
//   - nats: the NATS client protocol
//   - rmr: the route manager and the relay for RMR applications
//   - nbi: rtmgr's northbound REST interface, which the managers of a RIC call
//   - http: the JSON API with its Go client, health checks, metrics and the web UI
//
// These carry events and changes. To follow an event, start at delivery.
//
//   - delivery: fan-out by the topic graph, and each receiver's backlog
//   - native: subscribers that last as long as their connection, streams between nodes, and queue groups
//   - federation: finding the nodes and topics of other floe clusters
//   - wire: the peer port, which carries Raft, gossip, calls and streams
//   - routeload: proposing a route table of any size as one change
//
// These support the others.
//
//   - standing: which requests a node may serve in its present condition
//   - certs: TLS identities, and a small CA
//   - clients: how an adapter describes its clients to operators
//   - trace: the buffers of live traces
//   - resolve: name lookups that agree with the machine's other programs
//   - socket: a fast path for plain TCP, and traffic counters
//   - seldom: rate limits for repeated log messages
//   - internal: authorization, connection limits and other shared parts
package transport
