package main

import "fmt"

func init() {
	suites[natsSuite] = suite{
		usage: `scripts/bench nats: nats.go clients, compared with nats-server; --seconds multiplies the number of events
  The rows with 20 ms between the nodes need root. The durable rows compare Ice clients with JetStream.
`,
		rows:    natsRows,
		prepare: (*bench).prepareNATS,
	}
}

const natsRequests metric = "requests/s" // completed requests, sent one at a time

var (
	natsRates = &table{title: "NATS throughput", metrics: []metric{delivered, cpuEvent, loss, peak, cores},
		noteClientLimit: true}
	natsLatency = &table{title: "Request and reply", metrics: []metric{natsRequests, p50, p99, cpuEvent}}
)

// natsLead is the target for every rate, as a multiple of nats-server's. webSocketLead replaces it over WebSocket.
const natsLead, webSocketLead = 1.1, 1.2

func natsRows(o *options) []row {
	scale := o.seconds
	if o.short {
		scale /= 10
	}
	ahead := func(m metric) target { return target{metric: m, ratio: true, atLeast: true, limit: natsLead} }
	one, two := natsCluster{nodes: 1}, natsCluster{nodes: 2}
	far, oneTLS, twoTLS := natsCluster{nodes: 2, far: true}, natsCluster{nodes: 1, tls: true},
		natsCluster{nodes: 2, tls: true}
	oneWebSocket := natsCluster{nodes: 1, webSocket: true}
	type payload struct{ size, events int }
	small, large := payload{256, 1_000_000}, payload{4096, 150_000}

	var all []row
	for _, s := range []struct {
		natsCluster
		publishers, subscribers int
		share                   float64 // events per publisher, relative to the first row
	}{
		{one, 1, 1, 1}, {one, 1, 8, 0.15}, {one, 4, 4, 0.08}, {two, 1, 1, 0.6}, {far, 1, 1, 0.6},
		{oneTLS, 1, 1, 0.7}, {oneTLS, 1, 8, 0.1}, {twoTLS, 1, 1, 0.5}, {oneWebSocket, 1, 1, 1},
	} {
		name := clientsText(s.publishers, s.subscribers) + s.conditions()
		if s.nodes > 1 {
			name = s.String()
		}
		rate := ahead(delivered)
		if s.webSocket {
			rate.limit = webSocketLead
		}
		payloads := []payload{small}
		if s.webSocket || s.natsCluster == one && s.subscribers == 1 {
			payloads = append(payloads, large)
		}
		for _, p := range payloads {
			all = append(all, row{
				name: name + ", " + sizeText(p.size), table: natsRates, short: p.size == 256 && !s.far,
				targets: []target{rate, noMoreCPU, noLoss},
				runner: natsLoad{
					natsCluster: s.natsCluster, publishers: s.publishers, subscribers: s.subscribers, subjects: 1, topics: 1,
					size: p.size, events: int(float64(p.events) * s.share * scale),
				},
			})
		}
	}
	all = append(all, mixedRows(scale)...)
	for _, r := range []struct {
		natsCluster
		count float64
	}{{one, 5000}, {two, 3000}, {far, 50}, {oneTLS, 5000}} {
		all = append(all, row{
			name: "request and reply, " + r.String(), table: natsLatency, short: r.natsCluster == one,
			targets: []target{ahead(natsRequests), noMoreCPU},
			runner:  natsRequest{natsCluster: r.natsCluster, size: 256, count: max(int(r.count*scale), 1)},
		})
	}
	return append(all, durableRows(scale)...)
}

func (c natsCluster) String() string { return counted(c.nodes, "node") + c.conditions() }

func (c natsCluster) conditions() string {
	switch {
	case c.far:
		return fmt.Sprintf(" %d ms apart", farRoundTrip.Milliseconds())
	case c.tls:
		return ", TLS"
	case c.webSocket:
		return ", WebSocket"
	}
	return ""
}
