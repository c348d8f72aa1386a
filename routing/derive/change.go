package derive

import "fmt"

// Kind is the type of a [Change]. Numbers are never reused.
type Kind uint8

// The kinds of change, and which fields each uses.
const (
	// SetConfig replaces the configuration with Config.
	SetConfig Kind = 1
	// SetXApps replaces all xApps with XApps.
	SetXApps Kind = 2
	// Subscribe adds the xApp at Endpoint to subscription SubID.
	Subscribe Kind = 3
	// Unsubscribe removes the xApp at Endpoint from subscription SubID.
	Unsubscribe Kind = 4
	// SetSubscription replaces the subscribers of SubID with Endpoints. An empty list deletes the subscription.
	SetSubscription Kind = 5
	// SetSubscriptions replaces all subscriptions with Subscriptions. If Base is set, it must equal the current hash of
	// the subscriptions; see [Facts.Mark].
	SetSubscriptions Kind = 6
	// PutE2T adds the E2 termination at address E2T, and assigns RANs to it.
	PutE2T Kind = 7
	// DropE2T removes the E2 termination at address E2T, and deletes the RANs that it owns.
	DropE2T Kind = 8
	// Associate assigns RANs to E2T, regardless of their previous owner.
	Associate Kind = 9
	// Dissociate removes RANs from E2T, or all of its RANs if the list is empty. RANs that have a different owner are
	// unaffected.
	Dissociate Kind = 10
	// SetE2Ts replaces all E2 terminations with E2Ts, and all RAN assignments with those in E2Ts and Owners. Owners
	// lists addresses that own RANs but are not known E2 terminations. If Base is set, it must match [Facts.Mark].
	SetE2Ts Kind = 11
	// AddRoute adds a manual Route, which overrides all other entries with the same key and senders.
	AddRoute Kind = 12
	// DeleteRoute removes the manual route that equals Route.
	DeleteRoute Kind = 13
	// PutXApps adds XApps, replacing existing xApps with the same names.
	PutXApps Kind = 14
	// DropXApps removes the xApps that have the names of XApps.
	DropXApps Kind = 15
	// Register records that the xApp at Endpoint has registered, which restores its routes and its subscriptions'.
	Register Kind = 16
	// Forget makes the subscriptions of the application at Endpoint [Orphaned], and deletes its other [Withheld] items.
	Forget Kind = 17
	// SetUnreachable replaces the unreachable applications with Endpoints. They get no copy from a derived route that has
	// a reachable receiver. For the other routes, see [Facts.WithoutUnreachableXApps].
	SetUnreachable Kind = 18
)

// String returns a human-readable name for the subject of the change.
func (k Kind) String() string {
	switch k {
	case SetConfig:
		return "configuration"
	case SetXApps, PutXApps, DropXApps, Register, Forget:
		return "xApps"
	case Subscribe, Unsubscribe, SetSubscription:
		return "subscription"
	case SetSubscriptions:
		return "subscriptions"
	case PutE2T, DropE2T:
		return "E2T"
	case Associate:
		return "association"
	case Dissociate:
		return "dissociation"
	case SetE2Ts:
		return "E2Ts"
	case AddRoute, DeleteRoute:
		return "route"
	case SetUnreachable:
		return "unreachable applications"
	}
	return fmt.Sprintf("kind %d", uint8(k))
}

// Change is one change to the RIC inventory. Its Kind determines which fields are used.
type Change struct {
	Kind          Kind           `codec:"k"`
	Config        *Config        `codec:"c,omitempty"`
	XApps         []XApp         `codec:"x,omitempty"`
	SubID         int32          `codec:"s,omitempty"`
	Endpoint      string         `codec:"e,omitempty"` // host:port
	Endpoints     []string       `codec:"l,omitempty"` // host:port each
	Subscriptions []Subscription `codec:"u,omitempty"`
	E2T           string         `codec:"t,omitempty"` // host:port
	RANs          []string       `codec:"n,omitempty"` // MEIDs, up to 31 bytes each
	E2Ts          []E2T          `codec:"d,omitempty"`
	Owners        []E2T          `codec:"o,omitempty"`
	Route         *Route         `codec:"r,omitempty"`
	// Base makes the change conditional. It is the hash ([Facts.Mark]) of the E2Ts or subscriptions as the caller read
	// them, and the change fails with [ErrMoved] if they have changed since. If Base is empty, the change always
	// applies.
	Base string `codec:"b,omitempty"`
	// Exceptions replace those of the part of the inventory that SetXApps, SetE2Ts or SetSubscriptions replaces.
	Exceptions []Exception `codec:"ex,omitempty"`
}

// NeedsExceptions reports whether c is meant only for facts that keep exceptions; see [Facts.WithExceptions].
func (c Change) NeedsExceptions() bool {
	return c.Kind == Register || c.Kind == Forget || len(c.Exceptions) > 0
}

// Subscription lists the xApps that share a subscription id.
type Subscription struct {
	SubID     int32    `codec:"i"`
	Endpoints []string `codec:"e"` // host:port, sorted
}

// E2T is an E2 termination and the RANs connected to it.
type E2T struct {
	Address string   `codec:"a"`           // host:port
	RANs    []string `codec:"r,omitempty"` // MEIDs
}

// Route is a route that a user added manually.
type Route struct {
	MType   int32      `codec:"m"`
	SubID   int32      `codec:"i"`           // -1 for any
	Senders []string   `codec:"s,omitempty"` // host:port each; empty for all senders
	ByMEID  bool       `codec:"x,omitempty"` // send to the owner of the message's MEID instead of to Groups
	Groups  [][]string `codec:"g,omitempty"` // each group gets a copy, round-robin among its members
}
