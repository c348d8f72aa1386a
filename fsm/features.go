package fsm

// This is the table of cluster versions and the features that each one enables. The cluster version, [View.Version],
// rises once every member's binary supports the next one, and never falls. A node must not use a feature before then,
// because an older member could not decode it or would compute a different state.
//
// Version 1 has topics, links, subscriptions, members and remote clusters. Version 2 adds the route table and the MEID
// map. The command table in table.go gives the minimum version of each op.
const (
	// Version3 is the cluster version of release v0.2.0. It adds:
	//   - route distribution: RMR applications and serving nodes in the state, relays, and derived routes
	//   - routes that lead to topics, and links that lead to RMR messages
	//   - the change history and [Revert]
	//   - restoring a backup
	//   - tokens
	//   - Snappy compression of staged routes
	//   - labels that name the intended node and cluster on peer connections
	//   - membership in a cluster that was recovered after losing its quorum
	Version3 = 3

	// Version4 is the cluster version of release v0.3.0. It adds:
	//   - [Init.ExpectedVoters], and the replacement of a member by a node with the same id
	//   - forwarding through a peer, leader hints, and paced replication to permanent non-voters
	//   - connection-scoped subscriptions, and with them the NATS listener
	//   - records of synchronized files ([NoteFile])
	//   - RMR applications that only listen ([ChangeListeners]), and batched updates of applications ([UpdateApps])
	//   - placement of route managers in large clusters
	Version4 = 4

	// Version5 is the cluster version of release v0.4.0. It adds:
	//   - incarnations in the Raft configuration and in the labels of peer connections, which fence off the old data
	//     directory of a replaced node; older releases reject a label that has an incarnation
	//   - grants ([SetGrant]), the owners of subscriptions, [Requester], and restoring tokens and grants
	//   - forwarding several commands to the leader in one call, and [Command.After]
	//   - links from other clusters on the peer port, over mutual TLS
	//   - requests to another node to slow down the publishers of subjects whose NATS subscribers are behind
	//   - peer calls for live traces, lists of clients, incoming links, delayed stops and comparing IceStorm's
	//     databases; older nodes refuse them as unknown, so they are used before the cluster has this version
	Version5 = 5

	// Version6 is the cluster version of release v0.5.0. It adds:
	//   - refusing any copy of a command whose [Command.Base] is too old
	//   - replicated addresses of other clusters ([SetGateways]), and [ReplaceCluster]
	//   - delivery policies ([SetPolicy]), and with them durable topics
	//   - standby mode ([SetStandby]), exceptions in the RIC inventory, and keeping acknowledged MEID tombstones
	//   - [ChangeAccess], the clusters of a batch in the history, and results of large batches without their parts
	//   - 4,096 remembered versions of a synchronized file, instead of 64
	//   - [SetAccessDefault], [RevokeCertificate], the certificates of subscriptions, and expired tokens that make room
	//   - peer calls that hand over backlogs, report their size, and count the events that a removal discards
	//   - the peer call federation.node, and optional fields in hellos, joins and removals; older nodes refuse the call
	//     and ignore the fields, so they are used before the cluster has this version
	Version6 = 6

	// Version7 is the cluster version of release v0.6.0. It adds:
	//   - random topic ids, and the record of destroyed topics ([View.Destroyed])
	//   - link objects on the Ice port that are named by id, and link connections that one node relays to another
	//   - unreachable applications in the RIC inventory, which get no copies
	//   - [View.Access], [Command.Authority], and the same index in the header of peer calls
	//   - [Command.Automatic], restoring over a used cluster, [Distribution.Copy] and [View.FromBackup]
	//   - restores that leave a gap in the ids, and continue the ids and route versions of the state that they replace
	//   - [TakeOver], [Policy.Retry], and durable subscriptions that outlast their certificate by [Policy.Keep]
	//   - [Member.Away]
	Version7 = 7

	// Version8 is the cluster version of release v0.7.0. It adds:
	//   - the optional field bootstrapping in hellos; older nodes ignore it, so it is used before the cluster has this version
	//   - subscriptions that keep their last receivers when those are unreachable, and silent receivers in probe reports
	//   - link announcements that a node passes on to the other gateways
	//   - the offer in the reply to a link's request, after which the sender need not wait for each reply
	//   - files of failed events whose lines name their subscriber or link
	//   - liveness requests that name a process by its proxy
	//   - [View.Restoration] and [KeepAccess]; restores that keep running subscribers, and that end a copy's standby
	//   - [View.Departed] and [DropMember.Unplanned]
	//   - the peer call icestorm.replicas, by which IceStorm replicas compare their lists
	//   - [Command.Author], and the same author in the header of peer calls
	//   - revocations by name, the issue time of a subscription's certificate, and tokens that replace an expired one
	Version8 = 8

	// Version9 is the cluster version of release v0.8.0. It adds:
	//   - unreachable xApps that leave every derived route, even as its last receiver
	//   - the optional field LastSeen in the reply to the peer call credentials.presented; older nodes ignore it, so it is
	//     used before the cluster has this version
	//   - the peer calls failed.list, failed.read, failed.replay and failed.discard; older nodes refuse them as unknown, so
	//     they are used before the cluster has this version
	Version9 = 9

	// Version10 is the cluster version of release v0.10.0. It adds durable queue groups: [AddGroup], [DropGroup], and the
	// bundles between nodes that carry their events and answers.
	Version10 = 10

	// Version11 is the cluster version of release v0.11.0. It adds [Policy.Receipts], and the prefetch of a queue group
	// ([SetGroup]).
	Version11 = 11

	// Version12 is the cluster version of v0.15.0. It adds:
	//   - a [TakeOver] by a certificate from the address that has subscribed without one
	//   - the mark of a worker's error in the answers between nodes; older nodes read it as a Nak, so it is used before the
	//     cluster has this version
	//   - durable policies without a limit ([Policy.Unlimited])
	//   - Slice definitions ([SetSlice], [DropSlice]), and the refusal of new topics whose subject has the prefix of JSON
	//   - the peer call backlog.outlasting, which lists the backlogs of durable policies that have ended
	//   - the relay and the RMR listeners of a batch in the history
	//   - [RenewToken], [RetireSecrets] and [Token.Former]
	//   - links to another cluster whose identity has its instance name, instead of a name under which it is registered
	//   - [VacateApps] and [App.Vacated]
	//   - a restore that replaces the tokens and grants of a running cluster that is [Behind] the backup
	//   - the optional fields WillBootstrap, Expected and Survivor in hellos; older nodes ignore them, so they are used
	//     before the cluster has this version
	//   - the peer call wire.vouch; older nodes refuse it, so it is used before the cluster has this version
	Version12 = 12

	// Version13 is the cluster version of v0.16.0. It adds:
	//   - [Policy.Latest] and [View.LatestPeriods], and the streams on which nodes copy such values
	//   - [View.AccessSource]
	//   - [Command.Scope]
	//   - [Routes.ProvisionalAt] and [EstablishRoutes], and a restore that keeps the cluster's [FirstRoutesFile]
	//   - Slice definitions whose names and choices no longer count towards [MaxSliceBytes]
	//   - Slice with macro parameters, arithmetic in #if or an unscoped enumerator as a number
	Version13 = 13

	// Version14 is the cluster version of the release after v0.16.0. It adds:
	//   - [Policy.Key]
	//   - the mark of a restored value on the streams of latest values; older nodes ignore it, so it is used before the cluster
	//     has this version
	Version14 = 14

	// ProgramVersion is the newest cluster version that this binary supports. A new cluster starts with it.
	ProgramVersion = Version14

	// OldestServed is the oldest cluster version at which a node serves clients. It replays an older state as it is, and
	// waits until a leader has raised the version. Code outside this package need not consider the versions below it.
	OldestServed = Version13

	// OldestPeer is the cluster version that every node beside this one must support. A leader therefore raises any lower
	// version to it at once.
	OldestPeer = Version13

	// OldestRestored is the lowest cluster version of a state that is restored into a directory. A later backup keeps its
	// own version, also below OldestServed, so that the release which took it can open the directory.
	OldestRestored = Version9
)
