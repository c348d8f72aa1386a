package check

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// Message types in the tables of the routes workload. Every table has the same keys: two marker routes that encode the
// table's number, routes between them that copy each message to all sinks of one side, and one route by MEID.
const (
	// FirstMarker and LastMarker are the message types of the marker routes.
	FirstMarker, LastMarker = 20000, 29999
	// FirstRoute is the first of the RouteCount message types that are routed to the sinks.
	FirstRoute, RouteCount = 20001, 24
	// ByMEID is the type of messages that go to the owner of their MEID.
	ByMEID = 29000
)

// Side returns the set of sinks, "A" or "B", that the routes of a table lead to.
func Side(table uint64) string {
	if table%2 == 0 {
		return "A"
	}
	return "B"
}

// MarkerEndpoint returns the endpoint of a table's marker routes. No message is sent to it.
func MarkerEndpoint(table uint64) string { return fmt.Sprintf("table-%d:1", table) }

// Sinks maps the endpoints of sinks to their sides.
type Sinks map[string]string

// ReadTable identifies a workload table from the route lines that TableLines returns. A table without markers has
// number 0. If the lines mix several tables, mixed describes the inconsistency.
func (s Sinks) ReadTable(lines []string) (table uint64, mixed string) {
	var first, last uint64
	sides := map[string]int{}
	for _, line := range lines {
		key, groups, isRoute := strings.Cut(strings.TrimPrefix(line, "mse|"), "|-1|")
		mtype, err := strconv.Atoi(key)
		switch {
		case !isRoute || err != nil:
		case mtype == FirstMarker:
			_, _ = fmt.Sscanf(groups, "table-%d:1", &first)
		case mtype == LastMarker:
			_, _ = fmt.Sscanf(groups, "table-%d:1", &last)
		case mtype >= FirstRoute && mtype < FirstRoute+RouteCount:
			for _, endpoint := range strings.FieldsFunc(groups, func(r rune) bool { return r == ';' || r == ',' }) {
				sides[s[endpoint]]++
			}
		}
	}
	side := Side(first)
	switch {
	case first != last:
		mixed = fmt.Sprintf("first marker is from table %d, last marker is from table %d", first, last)
	case first != 0 && (len(sides) != 1 || sides[side] == 0):
		mixed = fmt.Sprintf("table %d should route only to side %s, but its endpoints by side are %v",
			first, side, sides)
	case first != 0 && sides[side]%RouteCount != 0:
		mixed = fmt.Sprintf("table %d has %d endpoints for %d routes", first, sides[side], RouteCount)
	}
	return first, mixed
}

// TableLines parses route table text into its sorted route lines and the owner of each MEID.
func TableLines(text string) (routes []string, owners map[string]string) {
	owners = map[string]string{}
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		switch word, rest, _ := strings.Cut(line, "|"); word {
		case "mse":
			routes = append(routes, line)
		case "mme_ar":
			owner, meids, _ := strings.Cut(rest, "|")
			for _, meid := range strings.Fields(meids) {
				owners[meid] = owner
			}
		}
	}
	slices.Sort(routes)
	return routes, owners
}

// HashRoutes returns a short hash of route lines and MEID owners.
func HashRoutes(routes []string, owners map[string]string) string {
	h := sha256.New()
	for _, r := range routes {
		fmt.Fprintln(h, r)
	}
	for _, meid := range sortedKeys(owners) {
		fmt.Fprintln(h, meid, owners[meid])
	}
	return fmt.Sprintf("%x", h.Sum(nil)[:8])
}

// HashTopics returns a short hash of topic names and ids. The hash is independent of order, to avoid sorting: a
// one-hour run makes tens of thousands of reads, each of tens of thousands of topics.
func HashTopics(topics map[string]uint64) string {
	var sum uint64
	var b []byte
	for name, id := range topics {
		b = append(binary.BigEndian.AppendUint64(b[:0], id), name...)
		h := sha256.Sum256(b)
		sum += binary.BigEndian.Uint64(h[:])
	}
	return fmt.Sprintf("%016x", sum)
}
