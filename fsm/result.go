package fsm

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"floe/topics"
)

// Result is the outcome of a command. It is remembered for a while under the request id, so that a repeated command
// returns the original result.
type Result struct {
	// Index is the Raft index the command was applied at.
	Index uint64 `codec:"x,omitempty"`
	// Topic is the id of the topic that was created or changed.
	Topic topics.ID `codec:"t,omitempty"`
	// Serial identifies the new link, subscription or app registration.
	Serial uint64 `codec:"s,omitempty"`
	// Count is the number of records removed or, for a route change, the number of keys and MEIDs changed.
	Count int `codec:"c,omitempty"`
	// Version is the version of the routes after a route change. Routes and MEIDs are the numbers of loaded entries and
	// MEIDs at that version.
	Version uint64 `codec:"v,omitempty"`
	Routes  int    `codec:"nr,omitempty"`
	MEIDs   int    `codec:"nm,omitempty"`
	// Parts are the results of a batch.
	Parts []Result `codec:"p,omitempty"`
	// Refused is the reason why the command was refused, or nil if it was applied.
	Refused *Refusal `codec:"r,omitempty"`
}

// Err returns the refusal as an error, or nil if there is none.
func (r Result) Err() error {
	if r.Refused == nil {
		return nil
	}
	return r.Refused
}

// Refusal is a domain error that can be sent between nodes. A refused command is a normal event: it changes nothing,
// and every node refuses it in the same way. Snapshots store refusals, so their texts must not be reworded.
type Refusal struct {
	// Kind is one of the topics.Kind values or of the kinds below.
	Kind topics.Kind `codec:"k"`
	// Name is the topic, node or identity the refusal is about.
	Name string `codec:"n,omitempty"`
	// Detail is an optional explanation.
	Detail string `codec:"d,omitempty"`
	// Part is the one-based position of the refused op in a batch, or 0 outside a batch.
	Part int `codec:"p,omitempty"`
}

// Kinds of refusal, in addition to those of package topics.
const (
	// ErrInitialised means that [Init] was already applied.
	ErrInitialised topics.Kind = "the cluster has its name already"
	// ErrUnnamed means that the op would change user data before [Init] is applied.
	ErrUnnamed topics.Kind = "the cluster is being founded, it has no name yet"
	// ErrVersion means that the op needs a higher cluster version, or would lower it.
	ErrVersion topics.Kind = "not possible at this cluster version"
	// ErrStale means that the op comes from an outdated incarnation of a node.
	ErrStale topics.Kind = "a newer incarnation of this node is known"
	// ErrCluster means that the name already refers to a different cluster.
	ErrCluster topics.Kind = "the name stands for another cluster"
	// ErrNoCluster means that no remote cluster has that name.
	ErrNoCluster topics.Kind = "no such cluster"
	// ErrInUse means that a link still leads to the cluster, or a route to the topic.
	ErrInUse topics.Kind = "still in use"
	// ErrRoutes means that a route or MEID record is invalid.
	ErrRoutes topics.Kind = "routes can't hold this"
	// ErrRoutesChanged means that the routes are not at the version that the op requires.
	ErrRoutesChanged topics.Kind = "the routes have changed"
	// ErrNoLoad means that a staged load was dropped or lacks a part.
	ErrNoLoad topics.Kind = "the load is not whole"
	// ErrApp means that the app's name is invalid or there are too many apps.
	ErrApp topics.Kind = "the app can't be registered"
	// ErrToken means that the token is invalid or there are too many tokens.
	ErrToken topics.Kind = "not a token"
	// ErrTokenExists means that a token with the same name or secret exists.
	ErrTokenExists topics.Kind = "a token of this name exists"
	// ErrNoToken means that the token does not exist or has expired.
	ErrNoToken topics.Kind = "no such token"
	// ErrGrant means that the grant is invalid or there are too many grants.
	ErrGrant topics.Kind = "invalid grant"
	// ErrNoGrant means that the principal has no grant.
	ErrNoGrant topics.Kind = "no such grant"
	// ErrLockout means that no administrator would be left.
	ErrLockout topics.Kind = "this would lock out the last administrator"
	// ErrDenied means that the owner of a new subscription may not subscribe to the topic.
	ErrDenied topics.Kind = "permission denied"
	// ErrOutdated means that access may have narrowed since a node permitted the change; see [Command.Authority].
	ErrOutdated topics.Kind = "access has changed since the request was permitted"
	// ErrForgotten means that a command arrived after the result of another copy may have been evicted. Whether such a
	// copy was applied is unknown. From [Version6] on, the result's Index is that of the refused copy.
	ErrForgotten topics.Kind = "outcome unknown: repeated too late"
	// ErrReserved means that the subject of a topic begins with the prefix of JSON.
	ErrReserved topics.Kind = "reserved topic name"
)

// displayTexts has plainer wording for some kinds, whose own values are stored and cannot change.
var displayTexts = map[topics.Kind]topics.Kind{
	ErrInitialised: "the cluster is already bootstrapped",
	ErrUnnamed:     "the cluster is still bootstrapping",
	ErrCluster:     "the name refers to another cluster",
	ErrRoutes:      "invalid routes",
	ErrNoLoad:      "the route load is incomplete",
	ErrApp:         "cannot register the app",
	ErrToken:       "cannot add the token",
	ErrBackup:      "cannot restore the backup",
	ErrNoRevert:    "cannot revert",
}

// Error returns the refusal as one line, for display. The line must not be stored in a result.
func (r *Refusal) Error() string { return r.text(cmp.Or(displayTexts[r.Kind], r.Kind)) }

func (r *Refusal) text(kind topics.Kind) string {
	text := (&topics.Error{Kind: kind, Name: r.Name, Detail: r.Detail}).Error()
	switch r.Kind {
	// These kinds have no Name.
	case ErrRoutes, ErrRoutesChanged, ErrNoLoad, ErrNotEmpty, ErrBackup, ErrNoRevert, ErrChanged, ErrGrant, ErrLockout, ErrOutdated,
		ErrTwoAccesses, ErrSlice:
		text = string(kind) + ": " + r.Detail
	}
	if r.Part > 0 {
		return fmt.Sprintf("part %d: %s", r.Part, text)
	}
	return text
}

// Unwrap returns the kind, for errors.Is.
func (r *Refusal) Unwrap() error { return r.Kind }

// refusal converts a domain error into a Refusal.
func refusal(err error) *Refusal {
	var r *Refusal
	if errors.As(err, &r) {
		return r
	}
	var t *topics.Error
	if errors.As(err, &t) {
		return &Refusal{Kind: t.Kind, Name: t.Name, Detail: t.Detail}
	}
	return &Refusal{Kind: topics.Kind(err.Error())}
}

func refuse(kind topics.Kind, name string) *Refusal { return &Refusal{Kind: kind, Name: name} }

func refusef(kind topics.Kind, format string, args ...any) *Refusal {
	return &Refusal{Kind: kind, Detail: fmt.Sprintf(format, args...)}
}

// Equal reports whether all fields of the two results are equal.
func (r Result) Equal(o Result) bool {
	if (r.Refused == nil) != (o.Refused == nil) || r.Refused != nil && *r.Refused != *o.Refused {
		return false
	}
	return r.Index == o.Index && r.Topic == o.Topic && r.Serial == o.Serial && r.Count == o.Count &&
		r.Version == o.Version && r.Routes == o.Routes && r.MEIDs == o.MEIDs &&
		slices.EqualFunc(r.Parts, o.Parts, Result.Equal)
}
