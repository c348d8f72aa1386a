package ice

import (
	"net/netip"
	"slices"
)

// Anonymous returns those of the categories change, subscribe and publish in which a client without a certificate may
// call some operation. reaches reports whether a range contains an address from which such a client can connect.
func (a Access) Anonymous(reaches func(netip.Prefix) bool) []string {
	open := func(operation string) bool {
		c, ruled := a.rules[operation]
		return !ruled || c.anyClient || slices.ContainsFunc(c.ranges, reaches)
	}
	return slices.DeleteFunc([]string{"change", "subscribe", publishing}, func(category string) bool {
		return !slices.ContainsFunc(categories[category], open)
	})
}
