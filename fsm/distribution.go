package fsm

import (
	"fmt"
	"slices"
)

// MaxWithdrawn is the maximum number of endpoints that can be withdrawn from route tables at one time.
const MaxWithdrawn = 100_000

// Distribution holds the settings that transform the routes into the tables sent to apps. With the zero value, the
// routes are sent unchanged.
type Distribution struct {
	// Version is the index of the last change to these settings, or 0 if there was none.
	Version uint64 `codec:"v"`
	// Relay selects the messages that are relayed through floe.
	Relay Relay `codec:"r"`
	// Out lists the sorted ids of the nodes that were detected as dead. No messages are routed to them.
	Out []string `codec:"o,omitempty"`
	// Dead lists the endpoints that were detected as dead, sorted.
	Dead []string `codec:"d,omitempty"`
	// Standby is true while no app may get a table, because another route manager serves them.
	Standby bool `codec:"sb,omitempty"`
	// Copy is true during a standby that began because the state was restored while its original was running. The nodes
	// then also leave the original's subscribers, linked clusters and RIC managers alone. It needs [Version7].
	Copy bool `codec:"cp,omitempty"`
	// Switched is the index of the last change to Standby, or 0 if there was none.
	Switched uint64 `codec:"sw,omitempty"`
}

// IsOut reports whether the node was detected as dead.
func (d *Distribution) IsOut(node string) bool { return containsSorted(d.Out, node) }

// IsDead reports whether the endpoint was detected as dead.
func (d *Distribution) IsDead(endpoint string) bool { return containsSorted(d.Dead, endpoint) }

func containsSorted(sorted []string, s string) bool {
	_, found := slices.BinarySearch(sorted, s)
	return found
}

// Relay selects the message types that are relayed through floe. All other types go directly from app to app. The zero
// value relays nothing.
type Relay struct {
	// All is the default: whether a type that is not listed in Except is relayed.
	All bool `codec:"a,omitempty"`
	// Except lists the types for which All is inverted, sorted.
	Except []int32 `codec:"x,omitempty"`
}

// On reports whether messages of the type are relayed through floe.
func (r Relay) On(mtype int32) bool {
	_, except := slices.BinarySearch(r.Except, mtype)
	return r.All != except
}

// Equal reports whether the two settings are identical.
func (r Relay) Equal(o Relay) bool { return r.All == o.All && slices.Equal(r.Except, o.Except) }

// with returns r with relaying switched on or off for one type, or for all types if mtype is nil.
func (r Relay) with(on bool, mtype *int32) Relay {
	switch {
	case mtype == nil:
		return Relay{All: on}
	case on == r.All:
		return Relay{All: r.All, Except: without(r.Except, []int32{*mtype})}
	default:
		return Relay{All: r.All, Except: union(r.Except, []int32{*mtype})}
	}
}

// OpsTo returns the ops that turn r into want. If the two have the same default, the ops concern only the types that differ.
func (r Relay) OpsTo(want Relay) (ops []Op) {
	if r.All != want.All {
		ops = append(ops, SetRelay{On: want.All})
		r = Relay{All: want.All}
	}
	for _, mtype := range union(r.Except, want.Except) {
		if on := want.On(mtype); on != r.On(mtype) {
			ops = append(ops, SetRelay{On: on, MType: &mtype})
		}
	}
	return ops
}

// TableVersion returns the version of the table that apps receive and acknowledge: the index of the last change to the
// routes or to the [Distribution].
func (v *View) TableVersion() uint64 { return max(v.Routes.Version, v.Distribution.Version) }

// SetRelay switches relaying through floe on or off for one message type, or for all types if MType is nil.
type SetRelay struct {
	On    bool   `codec:"on,omitempty"`
	MType *int32 `codec:"m,omitempty"`
}

// SetProbed withdraws the Dead endpoints from route tables and reinstates the Alive ones.
type SetProbed struct {
	Dead  []string `codec:"d,omitempty"`
	Alive []string `codec:"a,omitempty"`
}

// Kind implements [Op].
func (SetRelay) Kind() Kind { return KindSetRelay }

// Kind implements [Op].
func (SetProbed) Kind() Kind { return KindSetProbed }

func (o SetRelay) subject() string {
	word := map[bool]string{true: "on", false: "off"}[o.On]
	if o.MType != nil {
		return fmt.Sprintf("%s for type %d", word, *o.MType)
	}
	return word
}

func (o SetRelay) apply(d *draft) (Result, error) {
	if next := d.Distribution.Relay.with(o.On, o.MType); !next.Equal(d.Distribution.Relay) {
		d.Distribution.Relay, d.Distribution.Version = next, d.at
	}
	return Result{Version: d.TableVersion()}, nil
}

func (o SetProbed) apply(d *draft) (Result, error) {
	dead := without(union(d.Distribution.Dead, o.Dead), o.Alive)
	if len(dead) > MaxWithdrawn {
		return Result{}, &Refusal{Kind: ErrRoutes, Detail: "too many endpoints are withdrawn"}
	}
	if !slices.Equal(dead, d.Distribution.Dead) {
		d.Distribution.Dead, d.Distribution.Version = dead, d.at
	}
	return Result{Version: d.TableVersion()}, nil
}
