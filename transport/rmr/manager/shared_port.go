package manager

import (
	"net"
	"net/netip"
	"slices"
	"strings"

	"floe/fsm"
)

// sharingControlPort returns the names of the requesting apps whose control port another one uses too. The library sets
// SO_REUSEPORT, so a dial can reach either process.
//
// All IP addresses must be equal, because hosts behind NAT share the first. Host names do not count, because RMR_SRC_ID
// sets them. The data ports must differ: otherwise one app has only taken over the address of the other.
func sharingControlPort(apps []fsm.App) map[string]bool {
	byControl := map[string][]fsm.App{}
	for _, a := range apps {
		addresses := slices.DeleteFunc(slices.Clone(a.Control), hasHostName)
		if !a.Dialed && len(addresses) > 0 {
			key := strings.Join(addresses, " ")
			byControl[key] = append(byControl[key], a)
		}
	}
	sharing := map[string]bool{}
	for _, same := range byControl {
		if slices.ContainsFunc(same, func(a fsm.App) bool { return dataPortOf(a) != dataPortOf(same[0]) }) {
			for _, a := range same {
				sharing[a.Name] = true
			}
		}
	}
	return sharing
}

func hasHostName(address string) bool {
	_, err := netip.ParseAddrPort(address)
	return err != nil
}

func dataPortOf(a fsm.App) string {
	_, port, _ := net.SplitHostPort(a.Endpoint()) // checkRequest has validated the name
	return port
}
