package finding

import "slices"

// Code names a kind of problem or warning. Alert rules match codes, so a released code keeps its name and its level.
type Code string

// The codes of problems. [Table] explains them.
const (
	Node           Code = "node"
	Membership     Code = "membership"
	Spool          Code = "spool"
	DeliveryStuck  Code = "delivery_stuck"
	EventsFailed   Code = "events_failed"
	EventsLost     Code = "events_lost"
	EventsStranded Code = "events_stranded"
	Routes         Code = "routes"
	AppUnreachable Code = "app_unreachable"
	RICInventory   Code = "ric_inventory"
	Relay          Code = "relay"
	Certificate    Code = "certificate"
	Reload         Code = "reload"
	Transient      Code = "transient"
	StatusHangs    Code = "status_hangs"
)

// The codes of warnings.
const (
	Backlog   Code = "backlog"
	Discarded Code = "discarded"
	Standby   Code = "standby"
	Expiring  Code = "expiring"
	Insecure  Code = "insecure"
	Advice    Code = "advice"
	Denied    Code = "denied"
)

// Entry describes a code.
type Entry struct {
	Code Code
	// Warning is set if the code does not fail floe status --check.
	Warning bool
	// Private is set if the code has no metric, because metrics need no credentials.
	Private bool
	// Meaning, Risk and Remedy are Markdown for docs/reference/alerts.md.
	Meaning, Risk, Remedy string
}

// Table returns the entries of all codes.
func Table() []Entry { return slices.Clone(table) }

// IsWarning reports whether the code does not fail floe status --check.
func (c Code) IsWarning() bool {
	return slices.ContainsFunc(table, func(e Entry) bool { return e.Code == c && e.Warning })
}

var table = []Entry{
	{
		Code:    Node,
		Meaning: "A node is down, has no leader, cannot join, has a failing disk, or is cut off from another node.",
		Risk:    "Changes can fail, and the node's clients can miss events.",
		Remedy:  "Run `floe status` at that node. Start the missing voters, or repair the disk or network that it names.",
	},
	{
		Code:    Membership,
		Meaning: "The cluster has shrunk below three voters, another cluster has replaced it or has a member at a node's address, or a restored node is alone.",
		Risk:    "The next failure can cost the quorum, or clients use two separate clusters.",
		Remedy:  "Run `floe status`. Add nodes with `floe join`, or accept the smaller size with `floe remove ID`.",
	},
	{
		Code:    Spool,
		Meaning: "The spool is off, full or failing, or a durable topic has refused a publish.",
		Risk:    "Durable topics refuse events, and other backlogs are limited to memory.",
		Remedy:  "Run `floe status`. Bring back the subscriber or workers that it names, raise `--spool-bytes`, or repair the disk.",
	},
	{
		Code:    DeliveryStuck,
		Meaning: "A link is down, a durable subscriber or queue group keeps failing on one event, all workers of a queue group are refused for their role, a subscriber waits for the Ice locator, the node reaches few of its subscribers, or a copy in standby holds events.",
		Risk:    "Events wait, and are dropped or refused once the spool is full.",
		Remedy:  "Run `floe status`. Repair the far side, subscriber or network that it names, or give the worker the role `publish`.",
	},
	{
		Code:    EventsFailed,
		Meaning: "Events are set aside, because a receiver failed on them or was removed with a backlog.",
		Risk:    "The receiver lacks these events until they are replayed.",
		Remedy:  "Run `floe failed list`. Fix the receiver or bring it back, and then use `floe failed replay` or `floe failed discard`.",
	},
	{
		Code:    EventsLost,
		Meaning: "Events were lost in the last ten minutes, as when failed events or a durable receiver's oneway events had no room, a link's target refused events, or floe removed a dead UUID subscriber or an ordinary link, or closed a frozen subscriber's connection. If the stream between two nodes broke, subscribers may have missed events.",
		Risk:    "The events are gone. A removed subscriber or link also misses all later events.",
		Remedy:  "Run `floe status`, or read the log once the report has ended. Subscribe again or repeat `floe link`, and publish the events again.",
	},
	{
		Code:    EventsStranded,
		Meaning: "Events are on a former member, or in a spool that is missing, no longer used or set aside.",
		Risk:    "The events are not delivered, and are lost with that disk. A restart can end the report of a missing spool. A node that returned empty is reported for ten minutes.",
		Remedy:  "Run `floe status`. Start the node on the data or spool that it names, or extract the events with `floe salvage`.",
	},
	{
		Code:    Routes,
		Meaning: "A route file or `--nbi-config` is not in force, routes are missing, or `--probe` cannot withdraw endpoints.",
		Risk:    "RMR messages follow old routes, or have none.",
		Remedy:  "Run `floe status`. Correct the file or open the listener that it names; `--nbi-config` then needs a restart.",
	},
	{
		Code:    AppUnreachable,
		Meaning: "An RMR application is unreachable, or has acknowledged no route table.",
		Risk:    "The application misses messages, and can block its senders.",
		Remedy:  "Run `floe routes apps`. Start the application, or remove it at its manager and with `floe routes forget`.",
	},
	{
		Code:    RICInventory,
		Meaning: "Polls of a RIC manager fail, its list differs from floe's, or its calls arrive in standby.",
		Risk:    "Derived routes do not follow the RIC's applications and subscriptions.",
		Remedy:  "Run `floe status`. Repair the manager that it names, or register the application again.",
	},
	{
		Code:    Relay,
		Meaning: "The relay cannot reach an endpoint, has dropped messages for one in the last ten minutes, or an application reports that it drops messages.",
		Risk:    "RMR messages are lost, or take a detour through another node.",
		Remedy:  "Run `floe status`. Start the application or more instances of it, repair the network, or change the routes.",
	},
	{
		Code:    Certificate,
		Meaning: "A node's certificate or CA is due for renewal, expired, revoked or unusable.",
		Risk:    "Nodes and clients cannot connect once it is invalid.",
		Remedy:  "Run `floe status`. Replace the file that it names; the node needs no restart.",
	},
	{
		Code:    Reload,
		Meaning: "A reload found a change of who is admitted, which only a start applies, or invalid or contradictory settings.",
		Risk:    "The node admits other clients than its configuration does, or its next start fails.",
		Remedy:  "Run `floe status`, which names the setting. Restart the node, or correct the file and reload.",
	},
	{
		Code:    Transient,
		Meaning: "In the last ten minutes, a transient IceStorm service refused an access rule or a durable policy, also in a dry run.",
		Risk:    "If a script sets the service up, it may admit everyone and lack its links.",
		Remedy:  "Run `floe status`. Replace `Transient` with `LMDB.Path`, and restart floe and then its Ice programs.",
	},
	{
		Code:    StatusHangs,
		Meaning: "A check for problems does not return, usually because a disk hangs.",
		Risk:    "The result of that check is outdated, so it can hide a problem.",
		Remedy:  "Run `floe status`, which names the check. Repair the disk or mount.",
	},
	{
		Code:    Backlog,
		Warning: true,
		Meaning: "Events wait for an absent or stalled subscriber, a queue group whose workers are absent or do not acknowledge, free queue memory, a slow link or a hand-over.",
		Risk:    "The backlog can fill the spool, or outlast `--keep`.",
		Remedy:  "Run `floe status`. Bring back the subscriber, queue group or link that it names, or remove it.",
	},
	{
		Code:    Discarded,
		Warning: true,
		Meaning: "In the last ten minutes, a backlog was dropped on request, with an ordinary subscriber, or with a NATS or HTTP connection. Or an event could not be converted to JSON for a subscriber, or a oneway Ice event had no topic.",
		Risk:    "That subscriber, queue group or link has missed events.",
		Remedy:  "Run `floe status`. If a program needs every event, use a durable topic with a queue group or an Ice subscriber. For JSON, use `floe slice load`.",
	},
	{
		Code:    Standby,
		Warning: true,
		Meaning: "The route manager or a restored copy is in standby.",
		Risk:    "Applications get no route tables, and a copy sends no events to Ice subscribers, queue groups or links.",
		Remedy:  "Run `floe status`. To take over, stop rtmgr or the original cluster, and run `floe routes standby off`.",
	},
	{
		Code:    Expiring,
		Warning: true,
		Meaning: "A client's certificate or token is due for renewal.",
		Risk:    "The client will be refused, and its Ice subscriptions can end.",
		Remedy:  "Run `floe status`. Give the client that it names a new certificate or token.",
	},
	{
		Code:    Denied,
		Warning: true,
		Meaning: "A NATS subscription lacks its grant or was refused, or a client is refused for its role as a worker of a queue group that has others. Or an Ice client over TLS was refused in the last ten minutes.",
		Risk:    "That client gets none of those events. A linked IceStorm that is refused drops its events.",
		Remedy:  "Run `floe status`. Stop the client that it names, or give it the grant, the role `publish` or a certificate. After a refusal, the client must subscribe again.",
	},
	{
		Code:    Insecure,
		Warning: true,
		Private: true,
		Meaning: "A listener bypasses authentication.",
		Risk:    "Other hosts can publish or make changes without credentials.",
		Remedy:  "Run `floe status`, which says how to close the listener.",
	},
	{
		Code:    Advice,
		Warning: true,
		Meaning: "The nodes' clocks differ, a setting has no effect, a transient service refused one earlier, an event's cost is no integer, Ice subscribers have no listener, old files are set aside, submgr does not list a subscription, or an RMR application should register or restart.",
		Risk:    "Certificates and tokens end at the wrong time, events cross the wrong links, the files take space, and the application may have wrong routes.",
		Remedy:  "Run `floe status`, which names the remedy.",
	},
}
