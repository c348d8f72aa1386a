package relay

import (
	"net/netip"
	"slices"
)

// AllowsAny reports whether a sender may send some message type. reaches reports whether a range contains an address
// from which such a sender can connect.
func (a Access) AllowsAny(reaches func(netip.Prefix) bool) bool {
	open := func(from *addressSet) bool {
		return from == nil || from.everywhere || slices.ContainsFunc(from.ranges, reaches)
	}
	return open(a.rest) || slices.ContainsFunc(a.rules, func(r rule) bool { return open(r.from) })
}
