package check

import "slices"

// ID identifies a check in report.json. Unlike the name of its guarantee, it never changes.
type ID string

// The checks. [Guarantees] describes them.
const (
	Durability         ID = "durability"
	LogReplay          ID = "log-replay"
	Linearizability    ID = "linearizability"
	StaleReads         ID = "stale-reads"
	ReadYourWrites     ID = "read-your-writes"
	OneLeaderPerTerm   ID = "one-leader-per-term"
	EqualReplicas      ID = "equal-replicas"
	StableIdentities   ID = "stable-identities"
	AtomicRouteTables  ID = "atomic-route-tables"
	RecordsKept        ID = "records-kept"
	WatchComplete      ID = "watch-complete"
	LargeChanges       ID = "large-changes"
	Membership         ID = "membership"
	CorruptionDetected ID = "corruption-detected"
	OutdatedData       ID = "outdated-data"
	LateCopy           ID = "late-copy"
	NoSecondCluster    ID = "no-second-cluster"
	LateVolume         ID = "late-volume"
	IntactMajority     ID = "intact-majority"
	Recovery           ID = "recovery"
	MinorityFault      ID = "minority-fault"
	WithoutQuorum      ID = "without-quorum"
	CatchUp            ID = "catch-up"
	SlowLink           ID = "slow-link"
	NoCrash            ID = "no-crash"
	PromptStop         ID = "prompt-stop"
	FirstFailover      ID = "first-failover"
	ReplacedProcess    ID = "replaced-process"
	FormerLeader       ID = "former-leader"
	MixedNodes         ID = "mixed-nodes"
	StaleVoter         ID = "stale-voter"
	RemovedRejoins     ID = "removed-rejoins"
	HealthyWay         ID = "healthy-way"
	EventsOnce         ID = "events-once"
	EventsOrdered      ID = "events-ordered"
	EventsUnchanged    ID = "events-unchanged"
	EventsOneLink      ID = "events-one-link"
	EventsLinkCost     ID = "events-link-cost"
	EventsObeyChanges  ID = "events-obey-changes"
	EventsAfterFaults  ID = "events-after-faults"
	EventsDuringFaults ID = "events-during-faults"
	EventsWithinNode   ID = "events-within-node"
	BurstsComplete     ID = "bursts-complete"
	BacklogAtRest      ID = "backlog-at-rest"
	BacklogInDelivery  ID = "backlog-in-delivery"
	BacklogOnce        ID = "backlog-once"
	BacklogHandedOver  ID = "backlog-handed-over"
	DurableNoLoss      ID = "durable-no-loss"
	DurableRepeats     ID = "durable-repeats"
	DurableOrdered     ID = "durable-ordered"
	GroupNoLoss        ID = "group-no-loss"
	GroupRepeats       ID = "group-repeats"
	GroupGoesOn        ID = "group-goes-on"
	PipelineNoLoss     ID = "pipeline-no-loss"
	ReceiptRefusals    ID = "receipt-refusals"
	LatestEndsOnLast   ID = "latest-ends-on-last"
	LatestGoesForward  ID = "latest-goes-forward"
	LinksPath          ID = "links-path"
	LinksOnce          ID = "links-once"
	LinksOrdered       ID = "links-ordered"
	LinksNoLoss        ID = "links-no-loss"
	LinksResume        ID = "links-resume"
	NATSOnce           ID = "nats-once"
	NATSOrdered        ID = "nats-ordered"
	NATSQueueGroups    ID = "nats-queue-groups"
	NATSReplies        ID = "nats-replies"
	NATSNoLoss         ID = "nats-no-loss"
	NATSGaps           ID = "nats-gaps"
	RMROneTable        ID = "rmr-one-table"
	RMRNewestTable     ID = "rmr-newest-table"
	RMRNoLoss          ID = "rmr-no-loss"
	RMRApplications    ID = "rmr-applications"

	ProceduresWork      ID = "procedures-work"
	ProceduresKeepState ID = "procedures-keep-state"
	ProceduresNoLoss    ID = "procedures-no-loss"
	NoMisdelivery       ID = "no-misdelivery"
	NoSilentHarm        ID = "no-silent-harm"
	NoFalseAlarm        ID = "no-false-alarm"
)

// Group is a heading of scripts/checks.md.
type Group string

// The groups that have checks.
const (
	Consistency  Group = "Consistency and durability"
	Availability Group = "Availability"
	Delivery     Group = "Delivery"
	Operations   Group = "Operations"
)

// Guarantee is a row of scripts/checks.md that the suite checks.
type Guarantee struct {
	ID    ID
	Group Group
	// Needs names the workload or the fault without which the check does not run, if there is one.
	Needs string
	// Name is the text of the row, without Markdown.
	Name string
}

const (
	anyChanges      = "a workload that makes changes"
	needsProcedures = "--workload procedures"
)

// Guarantees lists every check, in the order of scripts/checks.md and of the report.
var Guarantees = []Guarantee{
	{Durability, Consistency, anyChanges,
		"An acknowledged change survives crashes, partitions, membership changes and power loss, even " +
			"on all nodes at once"},
	{LogReplay, Consistency, "",
		"An independent replay of the committed log explains every acknowledged change and the final state"},
	{Linearizability, Consistency, anyChanges,
		"Changes and CLI or HTTP reads are linearizable"},
	{StaleReads, Consistency, "",
		"A stale read is the state at exactly the index that it names"},
	{ReadYourWrites, Consistency, anyChanges,
		"A stale read that passes the index of a change reflects that change, on any node"},
	{OneLeaderPerTerm, Consistency, "",
		"Each term has at most one leader, and a node's term never decreases"},
	{EqualReplicas, Consistency, "",
		"Replicas are equal at equal indexes"},
	{StableIdentities, Consistency, anyChanges,
		"A topic id is never reused, and the proxy of a topic never changes"},
	{AtomicRouteTables, Consistency, "--workload routes or meids",
		"No reader sees a partly loaded route table"},
	{RecordsKept, Consistency, "--workload records, or a procedure that restores or recovers",
		"Every node has each kind of record as acknowledged, also after a snapshot, a restore or a recovery"},
	{WatchComplete, Consistency, "--workload graph on a cluster that the suite starts",
		"A watch gets each change once and in order, or a gap"},
	{LargeChanges, Consistency, "--workload bulk",
		"A change of several megabytes is atomic and durable"},
	{Membership, Consistency, "--workload members",
		"Voters join and leave one at a time and as acknowledged, and changes continue meanwhile"},
	{CorruptionDetected, Consistency, "the fault damage",
		"A node with a corrupt file either starts with correct data or exits with an error that names the file"},
	{OutdatedData, Consistency, "the fault rollback",
		"A node that starts on replaced data, or on an older copy while the others run, exits"},
	{LateCopy, Consistency, "the fault late",
		"A copy of a change that arrives after its retry has no effect"},
	{NoSecondCluster, Consistency, "the fault unmount",
		"A voter that has lost its data starts no second cluster"},
	{LateVolume, Consistency, "the fault latemount",
		"A node changes no file of a volume that is mounted after its start"},
	{IntactMajority, Consistency, "the fault emptyboot",
		"An intact majority serves beside a voter that has bootstrapped without its data, and that voter reports it"},
	{Recovery, Availability, anyChanges,
		"Every node accepts changes again once the faults are over"},
	{MinorityFault, Availability, anyChanges,
		"A majority keeps accepting changes while a minority stays faulty"},
	{WithoutQuorum, Availability, anyChanges,
		"Without quorum, changes and linearizable reads fail instead of hanging, and stale reads continue"},
	{CatchUp, Availability, anyChanges,
		"A node catches up soon after a fault ends"},
	{SlowLink, Availability, "the fault bandwidth",
		"A follower behind a slow link receives a large change"},
	{NoCrash, Availability, "",
		"A node never panics, and exits only if it is stopped or removed, or its data or disk is faulty"},
	{PromptStop, Availability, "the fault silent",
		"Unresponsive peers do not keep a node from stopping"},
	{FirstFailover, Availability, "the fault bootstrap",
		"A new cluster survives the loss of its leader from its first change on"},
	{ReplacedProcess, Availability, "the fault zombie",
		"A replaced process that resumes exits, and its successor keeps running"},
	{FormerLeader, Availability, "the fault orphans",
		"A former leader with uncommitted entries catches up from a snapshot"},
	{MixedNodes, Availability, "the fault mixed",
		"Nodes with different timing or releases work together"},
	{StaleVoter, Availability, "the fault turnover",
		"A running majority elects a leader, even if a voter missed a join and a leave"},
	{RemovedRejoins, Availability, "the fault rejoin",
		"A node that was removed while it was down can rejoin by itself"},
	{HealthyWay, Availability, "a scenario with the workload paths",
		"A fault of floe, or on floe's own path, does not stop traffic that has a healthy way"},
	{EventsOnce, Delivery, "--workload events",
		"Within a cluster, no event of an ordinary topic reaches a subscriber twice by one path"},
	{EventsOrdered, Delivery, "--workload events",
		"An ordered subscriber receives each publisher's events in order"},
	{EventsUnchanged, Delivery, "--workload events",
		"Events and their contexts arrive unchanged"},
	{EventsOneLink, Delivery, "--workload events",
		"An event crosses at most one link"},
	{EventsLinkCost, Delivery, "--workload events",
		"An event crosses a link only if its cost allows that"},
	{EventsObeyChanges, Delivery, "--workload events",
		"Events obey each acknowledged change of a link, cost, subscriber or topic, on every node that has applied it"},
	{EventsAfterFaults, Delivery, "--workload events",
		"No event is lost once the faults are over"},
	{EventsDuringFaults, Delivery, "--workload events",
		"An accepted event is lost only to a fault at its publisher's or its subscriber's node"},
	{EventsWithinNode, Delivery, "--workload events",
		"Network and clock faults lose no event between clients of the same node"},
	{BurstsComplete, Delivery, "--workload bursts",
		"A burst reaches healthy and paused subscribers in full"},
	{BacklogAtRest, Delivery, "--workload backlogs",
		"The backlog of a stalled or unreachable Ice subscriber survives a crash"},
	{BacklogInDelivery, Delivery, "--workload backlogs",
		"A crash loses only the documented part of an Ice backlog that is being delivered"},
	{BacklogOnce, Delivery, "--workload backlogs",
		"Backlogs arrive unchanged, never twice, and in order except as documented for a hand-over"},
	{BacklogHandedOver, Delivery, "--workload backlogs",
		"Backlogs survive when their node leaves, or is removed and joins again"},
	{DurableNoLoss, Delivery, "--workload durable",
		"An acknowledged event of a durable topic reaches each Ice subscriber, also over a link, unless a disk is lost"},
	{DurableRepeats, Delivery, "--workload durable",
		"A durable event arrives unchanged, keeps its id, and is repeated only after a fault"},
	{DurableOrdered, Delivery, "--workload durable",
		"Durable events and their repeats keep an ordered subscriber's order"},
	{GroupNoLoss, Delivery, "--workload durable",
		"An acknowledged event of a durable topic is acknowledged by a worker of each durable queue group, unless a disk is lost"},
	{GroupRepeats, Delivery, "--workload durable",
		"A worker's event keeps its id, and is repeated after its acknowledgement only because of a fault"},
	{GroupGoesOn, Delivery, "--workload durable",
		"An event that workers keep refusing does not stop their group"},
	{PipelineNoLoss, Delivery, "--workload durable",
		"What a worker publishes before it acknowledges an event arrives, unless a disk is lost"},
	{ReceiptRefusals, Delivery, "--workload durable, and a full or failing disk",
		`An event whose publisher got "no responders" instead of a receipt reaches nobody`},
	{LatestEndsOnLast, Delivery, "--workload latest",
		"Once faults end, every subscriber of a latest-value topic ends on the last value of each operation and key, " +
			"also after a power cut of all nodes, unless a crash lost it before it was saved"},
	{LatestGoesForward, Delivery, "--workload latest",
		"A NATS or HTTP subscriber never goes back to an older value on one connection"},
	{LinksPath, Delivery, "--workload federation",
		"Events reach another cluster unchanged, over one link, and only if its cost allows that"},
	{LinksOnce, Delivery, "--workload federation",
		"A link between clusters duplicates no event unless a receiving node fails"},
	{LinksOrdered, Delivery, "--workload federation",
		"A link between clusters keeps each publisher's order unless a receiving node fails"},
	{LinksNoLoss, Delivery, "--workload federation",
		"A link between clusters loses events only to a crash or a lost disk"},
	{LinksResume, Delivery, "--workload federation",
		"A link between clusters carries events again after a fault, with no command from the operator"},
	{NATSOnce, Delivery, "--workload nats",
		"NATS messages arrive unchanged and never twice"},
	{NATSOrdered, Delivery, "--workload nats",
		"A NATS subscriber receives each publisher's messages in order"},
	{NATSQueueGroups, Delivery, "--workload nats",
		"A NATS message reaches at most one member of a queue group"},
	{NATSReplies, Delivery, "--workload nats",
		"A NATS reply matches its request"},
	{NATSNoLoss, Delivery, "--workload nats",
		"No NATS message or reply is lost without a fault"},
	{NATSGaps, Delivery, "--workload nats",
		"A connected NATS subscriber gets every message of a connected publisher, or the status reports the loss"},
	{RMROneTable, Delivery, "--workload routes or meids",
		"An RMR message is routed by one table version, and never duplicated"},
	{RMRNewestTable, Delivery, "--workload routes or meids",
		"A node relays RMR messages by the newest table that it has applied"},
	{RMRNoLoss, Delivery, "--workload relay",
		"An RMR message for the relay or for a topic arrives once, unless a fault loses it"},
	{RMRApplications, Delivery, "--workload routes or meids",
		"Every RMR application ends up with the newest route table"},
	{ProceduresWork, Operations, needsProcedures,
		"The operator's procedures succeed under traffic, and every node serves afterwards"},
	{ProceduresKeepState, Operations, needsProcedures,
		"A procedure loses no topic, link, subscription or route, except the changes that its backup or survivor lacks"},
	{ProceduresNoLoss, Operations, needsProcedures,
		"A procedure or a subscriber's restart loses no event beyond its documented cost"},
	{NoMisdelivery, Operations, needsProcedures,
		"An event reaches only its own topic and the linked ones, also after a restore or a recovery"},
	{NoSilentHarm, Operations, "",
		"No silent harm: the status names what loses, misroutes or holds up events, or has a wrong route table"},
	{NoFalseAlarm, Operations, "",
		"No false alarm: the status check passes once all is well and its reporting periods have ended"},
}

// Guarantee returns the row of [Guarantees] for a check.
func (id ID) Guarantee() Guarantee {
	return Guarantees[slices.IndexFunc(Guarantees, func(g Guarantee) bool { return g.ID == id })]
}
