package node

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"floe/cmd/node/internal/cli/flagvalue"
	"floe/cmd/node/internal/server"
)

func newAllowFrom() *flagvalue.Checked {
	return &flagvalue.Checked{Kind: "ranges", Check: func(s string) (string, error) {
		_, _, err := parseAllowFrom(s)
		return s, err
	}}
}

// parseAllowFrom parses lists of the form [LISTENER=]CIDR[,...]. A listener's list ends at a semicolon or at the next
// name, so that a range never reaches more listeners than it seems to.
func parseAllowFrom(s string) (common []netip.Prefix, own map[string][]netip.Prefix, err error) {
	own = map[string][]netip.Prefix{}
	for list := range strings.SplitSeq(s, ";") {
		listener := ""
		for item := range strings.SplitSeq(list, ",") {
			if name, rest, named := strings.Cut(item, "="); named {
				if listener, item = strings.TrimSpace(name), rest; !slices.Contains(server.ListenerNames, listener) {
					return nil, nil, fmt.Errorf("%q is not one of the listeners %s", listener, strings.Join(server.ListenerNames, ", "))
				}
			}
			ranges, err := flagvalue.ParsePrefixes(item)
			if err != nil {
				return nil, nil, err
			}
			own[listener] = append(own[listener], ranges...)
		}
	}
	common = own[""]
	delete(own, "")
	return common, own, nil
}
