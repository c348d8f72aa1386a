package doctest_test

import (
	"fmt"
	"slices"

	"floe/scripts/peers"
)

// queueDurableEvents leaves 20 events at a host, for a subscriber of orders that is away.
func (d *drill) queueDurableEvents(host string) {
	d.run("seq 20 | floe pub orders --lines --addr " + host)
}

func (d *drill) subscribeBilling(host string) *peers.Subscriber {
	return peers.Subscribe(d.t, d.iceService(host), peers.CPP, "orders", "--any", "--identity", "billing")
}

func drillJoinRestoredNodeWithBacklog(d *drill) {
	const start = "floe start --id n1 --bind 127.0.0.2 --data n1\nfloe start --id n2 --bind 127.0.0.3 --data n2"
	d.runLines(start + "\nexport FLOE_ADDR=127.0.0.2\nfloe create orders\nfloe policy set orders --durable")
	d.subscribeBilling("127.0.0.2").Kill()
	d.runLines("floe backup b\nstop n1\nstop n2\nfloe restore b --yes --data n1\nfloe restore b --take-over --yes --data n2\n" + start)
	d.queueDurableEvents("127.0.0.3")
	d.runLines("floe join 127.0.0.2:7400 --addr 127.0.0.3\nstop n1\nstop n2\n" + start)
	d.retry("floe topics")
	billing := d.subscribeBilling("127.0.0.2")
	d.eventually("all events arrive", func() bool { return len(billing.Events()) == 20 })
}

func drillJoinDisplacedNodeWithBacklog(d *drill) {
	const addresses = "127.0.0.2,127.0.0.3,127.0.0.4"
	start := func(n int) string {
		return fmt.Sprintf("floe start --id n%d --bind 127.0.0.%d --data n%[1]d --join %[3]s --bootstrap-expect 3\n", n, n+1, addresses)
	}
	d.runLines(start(1) + start(2) + start(3) + "export FLOE_ADDR=" + addresses)
	d.retry("floe ready")
	d.runLines("floe create before\nstop n3\nfloe create orders\nfloe policy set orders --durable")
	d.subscribeBilling("127.0.0.2").Kill()
	d.queueDurableEvents("127.0.0.2")
	d.run("floe recover --data n3 --members n3=127.0.0.4:7400 --yes --force")
	d.runLines(start(3))
	d.retry("grep removed n1/identity.json")
	d.run("floe join 127.0.0.4:7400 --addr 127.0.0.2")
	d.retry("grep 'floe failed replay' <(floe status --addr 127.0.0.2)")
	d.retry("grep 'set aside in .*backup-before-join-' <(floe status --addr 127.0.0.2)")
	d.runLines("stop n1\nfloe start --id n1 --bind 127.0.0.2 --data n1")
	d.runLines("export FLOE_ADDR=127.0.0.2")
	d.retry("floe failed list | grep 'orders  *billing  *n1  *20  *removed'")
	d.runLines("floe create orders\nfloe policy set orders --durable")
	billing := d.subscribeBilling("127.0.0.2")
	d.run("floe failed replay orders")
	isPing := func(e peers.Event) bool { return e.Op == "ice_ping" } // a replay first checks that the subscriber is there
	d.eventually("all events arrive", func() bool { return len(slices.DeleteFunc(billing.Events(), isPing)) == 20 })
}
