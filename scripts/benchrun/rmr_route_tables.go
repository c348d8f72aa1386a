package main

import (
	"fmt"
	"strings"

	"floe/routing"
	"floe/transport/http/api"
)

// mtype is the RMR message type that all rows use.
const mtype = 1000

// mapSize is the number of MEIDs in a large MEID map.
const mapSize = 1_000_000

// firstTable is a minimal initial table. floe does not answer applications' table requests until it has a table.
const firstTable = "newrt|start|first\nmse|999|-1|first.ricxapp:4560\nnewrt|end|1\n"

// routeText returns a table of n entries, and a query that matches the last entry.
func routeText(n int) (string, api.RouteQuery) {
	var b strings.Builder
	b.WriteString("newrt|start|bench\n")
	last := api.RouteQuery{}
	for i := range n {
		last.MType, last.SubID = int32(mtype+i%5000), int32(i/5000-1)
		fmt.Fprintf(&b, "mse|%d|%d|app%d.ricxapp:4560,app%d.ricxapp:4560\n", last.MType, last.SubID, i%100, i%101)
	}
	fmt.Fprintf(&b, "newrt|end|%d\n", n)
	return b.String(), last
}

func meidOf(i int) string { return fmt.Sprintf("gnb_001_001_%08x", i) }

// mapText returns a table that routes by MEID, with a map that divides n MEIDs among the owners. It also returns a
// query for the last MEID.
func mapText(n int, owners []string) (string, api.RouteQuery) {
	const perRecord = 100
	var b strings.Builder
	fmt.Fprintf(&b, "newrt|start|bench\nmse|%d|-1|%%meid\nnewrt|end|1\nmeid_map|start|bench\n", mtype)
	records := 0
	for i := 0; i < n; i += perRecord {
		fmt.Fprintf(&b, "mme_ar|%s|", owners[i/perRecord%len(owners)])
		for j := i; j < min(i+perRecord, n); j++ {
			b.WriteString(meidOf(j))
			b.WriteByte(' ')
		}
		b.WriteByte('\n')
		records++
	}
	fmt.Fprintf(&b, "meid_map|end|%d\n", records)
	return b.String(), api.RouteQuery{MType: mtype, SubID: routing.AnySubID, MEID: meidOf(n - 1)}
}

// tableTo returns a table with one entry, which routes mtype round-robin to the endpoints.
func tableTo(endpoints ...string) string {
	return fmt.Sprintf("newrt|start|bench\nmse|%d|-1|%s\nnewrt|end|1\n", mtype, strings.Join(endpoints, ","))
}

// routeUpdate returns an incremental update that points one route to the endpoint.
func routeUpdate(route api.RouteQuery, endpoint string) string {
	return fmt.Sprintf("updatert|start|bench\nmse|%d|%d|%s\nupdatert|end|1\n", route.MType, route.SubID, endpoint)
}
