package standing

// Phase is a row of the table.
type Phase int

// The phases of a node. While it still reads its data directory, it has no listeners that could ask.
const (
	Serving       Phase = iota // a member that has completed its start, with or without a quorum
	Outside                    // in no cluster, and without a state
	Checking                   // new, and bootstraps a cluster unless one has a member at its address
	Joining                    // accepted by a cluster, and copying its state
	Starting                   // a member that is catching up after its start
	Bootstrapping              // a member of a new cluster that waits for its other voters
	Draining                   // a member that sends its clients away at an operator's request
	Impaired                   // a member that cannot follow the leader, although another node can
	Outdated                   // a member that has failed to apply a withdrawal of access
	Former                     // has left or was removed, and keeps its last state
	Stopping                   // a member that finishes the requests in flight
	Aborted                    // stops before its start is complete, so new events would overtake its saved ones
)

func (p Phase) String() string { return table[p].name }

// Request is a column of the table.
type Request int

// The kinds of request.
const (
	Connection Request = iota // a new connection of an Ice or NATS client, or of a link
	Routing                   // a new RMR connection, a request for a route table, or a read of rtmgr's API
	Traffic                   // an event on an Ice or RMR connection that is open, or in a datagram
	Event                     // an event over HTTP
	Stream                    // a NATS connection that is open, or an HTTP stream of events or changes
	LocalRead                 // a read of the local replica over HTTP
	Read                      // a linearizable read, which also needs a leader
	Change                    // a change over HTTP or rtmgr's API, which also needs a leader
	Inspection                // an HTTP request about this node, such as for its status or settings
	Backlog                   // taking the backlogs of a node that leaves
	Probe                     // a load balancer's health check
	requests
)

// Decision is a cell of the table.
type Decision int

// The decisions. A request that waits is decided again at each change of the standing.
const (
	Refuse Decision = iota
	Wait
	Serve
)

func (d Decision) String() string { return [...]string{"refuse", "wait", "serve"}[d] }

type decisions = [requests]Decision

// table says what a node does with each request in each phase. A request that a row does not list is refused.
var table = [...]struct {
	name      string
	summary   string // the text for a probe; if it is empty, Standing.Cause is used
	why       string // completes "node ID ..." in other refusals; likewise
	decisions decisions
}{
	// A member without a quorum serves indefinitely, because refusing would turn an outage of changes into one of events.
	Serving: {
		name: "serving",
		decisions: decisions{Connection: Serve, Routing: Serve, Traffic: Serve, Event: Serve, Stream: Serve,
			LocalRead: Serve, Read: Serve, Change: Serve, Inspection: Serve, Backlog: Serve, Probe: Serve},
	},
	Outside: {
		name: "outside", summary: "not a member of a cluster",
		why:       "is in no cluster yet, so it has no state to read",
		decisions: decisions{Traffic: Wait, Inspection: Serve},
	},
	Checking: {
		name: "checking", summary: "starting: checking that no cluster has a member at this address",
		why: "is still starting; use another node, or see floe status",
		decisions: decisions{Connection: Wait, Routing: Wait, Traffic: Wait, Event: Wait, Stream: Wait,
			LocalRead: Wait, Read: Wait, Change: Wait, Inspection: Serve},
	},
	Joining: {
		name: "joining", summary: "not a member of a cluster",
		why: "is still joining its cluster; use another node, or see floe status",
		decisions: decisions{Traffic: Serve, Event: Wait, Stream: Wait,
			LocalRead: Wait, Read: Wait, Change: Wait, Inspection: Serve},
	},
	Starting: {
		name: "starting", summary: "starting: catching up with the cluster",
		why: "is still starting; use another node, or see floe status",
		decisions: decisions{Connection: Wait, Routing: Wait, Traffic: Wait, Event: Wait, Stream: Serve,
			LocalRead: Serve, Read: Serve, Change: Serve, Inspection: Serve},
	},
	Bootstrapping: {
		name: "bootstrapping", summary: "the cluster is bootstrapping",
		decisions: decisions{Connection: Serve, Routing: Serve, Traffic: Serve, Event: Serve, Stream: Serve,
			LocalRead: Serve, Read: Serve, Change: Serve, Inspection: Serve},
	},
	Draining: {
		name: "draining", summary: "draining", why: "is draining; use another node",
		decisions: decisions{Routing: Serve, Traffic: Serve, Event: Serve, Stream: Serve,
			LocalRead: Serve, Read: Serve, Change: Serve, Inspection: Serve},
	},
	Impaired: {
		name: "impaired",
		decisions: decisions{Connection: Serve, Routing: Serve, Traffic: Serve, Event: Serve, Stream: Serve,
			LocalRead: Serve, Read: Serve, Change: Serve, Inspection: Serve},
	},
	Outdated: {name: "outdated"},
	// A former member hears of no withdrawal of access, so with authentication on, the HTTP API refuses most local reads.
	Former: {
		name: "former", summary: "not a member of a cluster",
		why:       "is no longer a member of its cluster; use another node, or floe join",
		decisions: decisions{Traffic: Serve, LocalRead: Serve, Inspection: Serve},
	},
	Stopping: {
		name: "stopping", summary: "stopping", why: "is stopping",
		decisions: decisions{Routing: Serve, Traffic: Serve, Event: Serve, Stream: Serve,
			LocalRead: Serve, Read: Serve, Change: Serve, Inspection: Serve},
	},
	Aborted: {
		name: "aborted", summary: "stopping", why: "is stopping",
		decisions: decisions{Inspection: Serve},
	},
}
