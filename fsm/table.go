package fsm

import (
	"fmt"
	"slices"
	"strings"

	"github.com/hashicorp/go-msgpack/v2/codec"
)

// Kind identifies the type of an op in an encoded command. Numbers are never reused.
type Kind uint16

// The kinds of op, in the order in which they were introduced.
const (
	KindInit Kind = iota + 1
	KindBarrier
	KindCreateTopic
	KindDestroyTopic
	KindLink
	KindUnlink
	KindSubscribe
	KindUnsubscribe
	KindReap
	KindBatch
	KindSetMember
	KindDropMember
	KindSetCluster
	KindDropCluster
	KindRaiseVersion
	KindChangeRoutes
	KindStageRoutes
	KindCommitRoutes
	KindRegisterApp
	KindForgetApps
	KindAckApps
	KindSetServing
	KindSetRelay
	KindSetProbed
	KindChangeFacts
	KindStageRestore
	KindCommitRestore
	KindSetToken
	KindDropToken
	KindSpendToken
	KindRevert
	KindChangeListeners
	KindNoteFile
	KindUpdateApps
	KindSetGrant
	KindDropGrant
	KindSetGateways
	KindReplaceCluster
	KindSetPolicy
	KindDropPolicy
	KindSetAccessDefault
	KindRevokeCertificate
	KindRenewSubscriptions
	KindResubscribe
	KindEndSubscriptions
	KindSetStandby
	KindChangeAccess
	KindTakeOver
	KindKeepAccess
	KindAddGroup
	KindDropGroup
	KindSetGroup
	KindSetSlice
	KindDropSlice
	KindVacateApps
	KindRenewToken
	KindRetireSecrets
	KindEstablishRoutes
)

// commands has one row for each kind of op. Replicas must agree on since, origin,
// content, history and subject, so these never change after a release.
var commands = [...]spec{
	0: {name: "group", origin: OriginNode, history: true}, // not an op: a change of the Raft configuration

	KindInit:    {name: "found", decode: read[Init], since: 1, origin: OriginNode, history: true, text: "bootstrap the cluster"},
	KindBarrier: {name: "barrier", decode: read[Barrier], since: 1, origin: OriginNode},
	KindSetMember: {name: "member", decode: read[SetMember], since: 1, origin: OriginNode, history: true,
		text: "update the addresses and version of node %s", subject: of(func(o SetMember) string { return o.Member.ID }),
		needs: of(func(o SetMember) uint32 { return versionIf(o.Member.Away, Version7) })},
	KindDropMember: {name: "member_gone", decode: read[DropMember], since: 1, origin: OriginNode, history: true,
		text: "node %s is forgotten", subject: of(func(o DropMember) string { return o.ID }),
		needs: of(func(o DropMember) uint32 { return versionIf(o.Unplanned, Version8) })},
	KindRaiseVersion: {name: "version", decode: read[RaiseVersion], since: 1, origin: OriginNode, history: true,
		text: "the cluster version is %s", subject: of(func(o RaiseVersion) string { return fmt.Sprint(o.Version) })},

	KindCreateTopic: {name: "create", decode: read[CreateTopic], since: 1, origin: OriginClient, content: true},
	KindDestroyTopic: {name: "destroy", decode: read[DestroyTopic], since: 1, origin: OriginClient, content: true,
		needs: of(func(o DestroyTopic) uint32 { return versionIf(o.Force, Version3) })},
	KindLink: {name: "link", decode: read[Link], since: 1, origin: OriginClient, content: true,
		needs: of(func(o Link) uint32 {
			return versionIf(o.Remote != nil && o.Remote.Messages != nil, Version3)
		})},
	KindUnlink: {name: "unlink", decode: read[Unlink], since: 1, origin: OriginClient, content: true},
	KindSubscribe: {name: "subscribe", decode: read[Subscribe], since: 1, origin: OriginClient, content: true,
		needs: of(func(o Subscribe) uint32 {
			return max(versionIf(o.Subscription.Owner != "", Version5), versionIf(recordsCredentials(o.Subscription), Version6))
		})},
	KindTakeOver: {name: "take_over", decode: read[TakeOver], since: Version7, origin: OriginClient, content: true,
		text: "take over the subscription %s", subject: of(TakeOver.subject)},
	KindUnsubscribe: {name: "unsubscribe", decode: read[Unsubscribe], since: 1, origin: OriginClient, content: true},
	KindAddGroup:    {name: "queue_group", decode: read[AddGroup], since: Version10, origin: OriginClient, content: true},
	KindSetGroup:    {name: "queue_group", decode: read[SetGroup], since: Version11, origin: OriginClient, content: true},
	KindDropGroup:   {name: "queue_group_gone", decode: read[DropGroup], since: Version10, origin: OriginClient, content: true},
	KindReap:        {name: "reap", decode: read[Reap], since: 1, origin: OriginNode, history: true, text: "found dead"},
	KindBatch:       {name: "apply", since: 1, origin: OriginClient, content: true}, // see decodeBatch
	KindRevert:      {name: "revert", decode: read[Revert], since: Version3, origin: OriginClient, content: true},
	KindSetCluster: {name: "cluster", decode: read[SetCluster], since: 1, origin: OriginClient, content: true,
		text: "add cluster %q", subject: of(func(o SetCluster) string { return o.Cluster.Name }),
		needs: of(func(o SetCluster) uint32 { return versionIf(len(o.Cluster.Gateways) > 0, Version6) })},
	KindSetGateways: {name: "gateways", decode: read[SetGateways], since: Version6, origin: OriginNode},
	KindReplaceCluster: {name: "cluster_replaced", decode: read[ReplaceCluster], since: Version6, origin: OriginClient,
		content: true, text: "replace cluster %q", subject: of(func(o ReplaceCluster) string { return o.Cluster.Name })},
	KindDropCluster: {name: "cluster_gone", decode: read[DropCluster], since: 1, origin: OriginClient, content: true,
		text: "remove cluster %q", subject: of(func(o DropCluster) string { return o.Name })},

	KindChangeRoutes: {name: "routes", decode: read[ChangeRoutes], since: 2, origin: OriginClient, content: true},
	KindStageRoutes:  {name: "routes_part", decode: read[StageRoutes], since: 2, origin: OriginPart, content: true, alone: true},
	KindCommitRoutes: {name: "routes", decode: read[CommitRoutes], since: 2, origin: OriginClient, content: true, alone: true},
	KindChangeFacts: {name: "facts", decode: read[ChangeFacts], since: Version3, origin: OriginClient, content: true,
		text: "update derived routes", needs: of(ChangeFacts.needs)},
	KindSetStandby: {name: "standby", decode: read[SetStandby], since: Version6, origin: OriginClient,
		text: "route manager standby %s", subject: of(SetStandby.subject)},
	KindSetRelay: {name: "relay", decode: read[SetRelay], since: Version3, origin: OriginClient, content: true,
		text: "relay %s", subject: of(SetRelay.subject)},
	KindRegisterApp: {name: "app", decode: read[RegisterApp], since: Version3, origin: OriginApp,
		text: "register app %s", subject: of(func(o RegisterApp) string {
			return fmt.Sprintf("%q at %s", o.Name, strings.Join(o.Control, ", "))
		})},
	KindForgetApps: {name: "apps_expired", decode: read[ForgetApps], since: Version3, origin: OriginNode},
	KindVacateApps: {name: "apps_vacated", decode: read[VacateApps], since: Version12, origin: OriginNode},
	KindAckApps:    {name: "apps_acked", decode: read[AckApps], since: Version3, origin: OriginNode},
	KindSetServing: {name: "serving", decode: read[SetServing], since: Version3, origin: OriginNode},
	KindSetProbed:  {name: "probed", decode: read[SetProbed], since: Version3, origin: OriginNode},
	KindChangeListeners: {name: "listeners", decode: read[ChangeListeners], since: Version4, origin: OriginClient,
		content: true, text: "RMR listeners: %s", subject: of(ChangeListeners.subject)},
	KindUpdateApps: {name: "apps", decode: read[UpdateApps], since: Version4, origin: OriginNode},
	KindNoteFile:   {name: "file", decode: read[NoteFile], since: Version4, origin: OriginNode},

	KindEstablishRoutes: {name: "routes_established", decode: read[EstablishRoutes], since: Version13, origin: OriginNode},

	KindStageRestore: {name: "restore_part", decode: read[StageRestore], since: Version3, origin: OriginPart, alone: true,
		needs: of(func(o StageRestore) uint32 { return versionIf(o.Replace, Version7) })},
	KindCommitRestore: {name: "restore", decode: read[CommitRestore], since: Version3, origin: OriginClient,
		content: true, alone: true, text: "restore a backup",
		needs: of(func(o CommitRestore) uint32 {
			return max(versionIf(o.Access || o.By != nil, Version5), versionIf(o.Replace || o.Copy, Version7),
				versionIf(o.Groups, Version10), versionIf(o.Version11, Version11))
		})},
	KindKeepAccess: {name: "access_kept", decode: read[KeepAccess], since: Version8, origin: OriginNode, history: true,
		text: "use the tokens and grants that a restored node has kept", needs: of(func(o KeepAccess) uint32 { return versionOfTokens(o.Tokens...) })},

	KindSetToken: {name: "token", decode: read[SetToken], since: Version3, origin: OriginClient,
		text: "add token %q", subject: of(func(o SetToken) string { return o.Token.Name }),
		needs: of(func(o SetToken) uint32 {
			return max(versionIf(o.Grant != nil || o.By != nil, Version5), versionOfTokens(o.Token))
		})},
	KindRenewToken: {name: "token_renewed", decode: read[RenewToken], since: Version12, origin: OriginClient,
		text: "renew token %q", subject: of(func(o RenewToken) string { return o.Name })},
	KindRetireSecrets: {name: "token_retired", decode: read[RetireSecrets], since: Version12, origin: OriginClient,
		text: "retire the former secrets of token %q", subject: of(func(o RetireSecrets) string { return o.Name })},
	KindDropToken: {name: "token_gone", decode: read[DropToken], since: Version3, origin: OriginClient,
		text: "remove token %q", subject: of(func(o DropToken) string { return o.Name }),
		needs: of(func(o DropToken) uint32 { return versionIf(o.By != nil, Version5) })},
	KindSpendToken: {name: "token_spent", decode: read[SpendToken], since: Version3, origin: OriginNode},

	KindSetGrant: {name: "grant", decode: read[SetGrant], since: Version5, origin: OriginClient,
		text: "set the grant of %s", subject: of(func(o SetGrant) string { return o.Grant.Who })},
	KindChangeAccess: {name: "access", decode: read[ChangeAccess], since: Version6, origin: OriginClient,
		text: "access %s", subject: of(ChangeAccess.subject)},
	KindDropGrant: {name: "grant_gone", decode: read[DropGrant], since: Version5, origin: OriginClient,
		text: "revoke the grant of %s", subject: of(func(o DropGrant) string { return o.Who })},
	KindSetAccessDefault: {name: "access_default", decode: read[SetAccessDefault], since: Version6, origin: OriginClient,
		text: "set the access default to %s", subject: of(SetAccessDefault.subject)},
	KindRevokeCertificate: {name: "cert_revoked", decode: read[RevokeCertificate], since: Version6, origin: OriginClient,
		text: "revoke the certificate %s", subject: of(RevokeCertificate.subject),
		needs: of(func(o RevokeCertificate) uint32 { return versionIf(o.Certificate.Before != 0, Version8) })},
	KindRenewSubscriptions: {name: "cert_renewed", decode: read[RenewSubscriptions], since: Version6, origin: OriginNode},
	KindResubscribe:        {name: "resubscribe", decode: read[Resubscribe], since: Version6, origin: OriginNode},
	KindEndSubscriptions: {name: "cert_lapsed", decode: read[EndSubscriptions], since: Version6, origin: OriginNode,
		history: true, text: "a certificate expired or lost its CA"},

	KindSetPolicy: {name: "policy", decode: read[SetPolicy], since: Version6, origin: OriginClient, content: true,
		text: "set policy %s", subject: of(func(o SetPolicy) string { return o.Policy.String() }),
		needs: of(func(o SetPolicy) uint32 {
			return max(versionIf(o.Policy.Retry != 0, Version7), versionIf(o.Policy.Receipts, Version11),
				versionIf(o.Policy.Latest, Version13), versionIf(o.Policy.Key != "", Version14))
		})},
	KindDropPolicy: {name: "policy_gone", decode: read[DropPolicy], since: Version6, origin: OriginClient, content: true,
		text: "remove policy %s", subject: of(func(o DropPolicy) string { return o.Pattern })},

	KindSetSlice:  {name: "slice", decode: read[SetSlice], since: Version12, origin: OriginClient, content: true, needs: of(SetSlice.version)},
	KindDropSlice: {name: "slice_gone", decode: read[DropSlice], since: Version12, origin: OriginClient, content: true},
}

// spec is a row of the command table.
type spec struct {
	name    string // the "op" of a history record
	decode  func(*codec.Decoder) (Op, error)
	since   uint32          // the minimum cluster version
	needs   func(Op) uint32 // optional: a higher minimum, for fields that were added later
	origin  Origin
	content bool // it changes user data, so the cluster no longer counts as empty; tokens and grants are not
	history bool // the history records it although no client requested it
	alone   bool // it cannot be part of a batch
	// text describes the op in the history and the audit log, before the list of topics, links and routes that it
	// changed. With a subject, it is a format for that one argument. Neither may contain a secret.
	text    string
	subject func(Op) string
}

// Origin identifies what caused an op.
type Origin uint8

// The origins.
const (
	OriginClient Origin = iota + 1 // a client requested the change
	OriginPart                     // part of a client's large change, invisible until that is committed
	OriginApp                      // an RMR application requested a route table
	OriginNode                     // a node's own bookkeeping
)

// OriginOf returns the origin of an op. A batch has OriginClient if any of its parts does, and OriginNode otherwise.
func OriginOf(op Op) Origin {
	if b, ok := op.(Batch); ok && !slices.ContainsFunc(b.Ops, func(part Op) bool { return OriginOf(part) == OriginClient }) {
		return OriginNode
	}
	return op.Kind().spec().origin
}

// Asked returns the kinds of op that clients request, in ascending order. Nodes propose all other kinds on their own.
func Asked() (asked []Kind) {
	for kind := range commands {
		if commands[kind].origin == OriginClient {
			asked = append(asked, Kind(kind))
		}
	}
	return asked
}

// spec returns the kind's row. A kind from a newer binary has only a name.
func (k Kind) spec() *spec {
	if int(k) >= len(commands) {
		return &spec{name: fmt.Sprintf("kind_%d", k)}
	}
	return &commands[k]
}

// of adapts a function of one op type to the table.
func of[T Op, R any](f func(T) R) func(Op) R {
	return func(op Op) R { return f(op.(T)) }
}

func versionIf(used bool, version uint32) uint32 {
	if used {
		return version
	}
	return 0
}
