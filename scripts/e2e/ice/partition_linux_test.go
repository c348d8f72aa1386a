package ice

import (
	"crypto/rand"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/floetest/needs"
	"floe/scripts/peers"
)

// cutOff drops all packets to and from the listeners of Ice endpoints, until heal is called.
func cutOff(t *testing.T, endpoints ...string) (heal func()) {
	var listeners []string
	for _, e := range parseProxy(t, "x:"+strings.Join(endpoints, ":")).Endpoints {
		listeners = append(listeners, fmt.Sprintf("%s . %d", e.Host, e.Port))
	}
	table := "cut" + rand.Text()
	harness.RunTool(t, "nft", fmt.Sprintf(`table ip %s { chain input { type filter hook input priority 0;
		ip daddr . tcp dport { %s } drop; ip saddr . tcp sport { %[2]s } drop; }; }`, table, strings.Join(listeners, ", ")))
	return func() { harness.RunTool(t, "nft", "delete", "table", "ip", table) }
}

func TestNetworkCuts(t *testing.T) {
	needs.Heavy(t)
	t.Parallel()
	harness.InOwnNetwork(t, func() {
		runConcurrently(t, map[string]func(*testing.T){
			"subscribers":         func(t *testing.T) { differential(t, cutSubscribers) },
			"publishers":          func(t *testing.T) { differential(t, cutPublishers) },
			"link":                func(t *testing.T) { differential(t, cutLink) },
			"beyond send timeout": cutBeyondSendTimeout,
		})
	})
}

// publishDuringCut publishes the events 1 to 50 while the endpoints are cut off.
func (b broker) publishDuringCut(t *testing.T, endpoints ...string) {
	defer cutOff(t, endpoints...)()
	b.publish(t, 50, "--seq-start", "1", "--rate", fmt.Sprint(50/outageDuration.Seconds()))
}

func cutSubscribers(t *testing.T, b broker) received {
	all := b.subscribeAll(t)
	b.publish(t, 1)
	var endpoints []string
	for _, s := range all {
		s.WaitEvents(1)
		endpoints = append(endpoints, s.Endpoints)
	}
	unconnected := b.subscribe(t, "--mode", "oneway")
	b.publishDuringCut(t, append(endpoints, unconnected.Endpoints)...)
	b.node = nil // the subscribers get different numbers of events
	got := b.collect(t, all, 51)
	got["unconnected"] = fmt.Sprint(seqs(unconnected.WaitEvents(50)))
	return got
}

// publishEndpoints returns the endpoints of the publisher of T.
func publishEndpoints(t *testing.T, s peers.Service) string {
	_, endpoints, _ := strings.Cut(lineValue(t, call(t, s, "proxies", "T"), "publisher"), ":")
	return endpoints
}

func cutPublishers(t *testing.T, b broker) received {
	s, endpoints := b.subscribe(t, "--mode", "oneway"), publishEndpoints(t, b.Service)
	wait := b.startPublishers(t, 1, 50, "--mode", "oneway", "--rate", "5", "--size", "100000")
	s.WaitEvents(len(iceTransports))
	heal := cutOff(t, endpoints)
	time.Sleep(outageDuration)
	heal()
	wait()
	return b.collect(t, subscriberSet{"oneway": s}, 50*len(iceTransports))
}

func cutLink(t *testing.T, b broker) received {
	far := peers.IceStorm(t, "--instance", "Far", "--host", floetest.NewIP(t)).Service
	s := peers.Subscribe(t, far, peers.CPP, "T", "--create", "--mode", "ordered")
	call(t, b.Service, "link", "T", lineValue(t, call(t, far, "proxies", "T"), "topic"))
	b.publish(t, 1)
	s.WaitEvents(1)
	b.publishDuringCut(t, publishEndpoints(t, far))
	return b.collect(t, subscriberSet{"behind the link": s}, 51)
}

// cutBeyondSendTimeout checks that the events on a connection that times out count as dropped, and never as delivered.
func cutBeyondSendTimeout(t *testing.T) {
	n := floetest.StartNode(t, "n1", "--send-timeout", "5s")
	b := broker{Service: harness.Service(n)}
	s := b.subscribe(t, "--create", "--mode", "oneway", "--qos", "retryCount=-1")
	counted := func(family string, want float64) {
		harness.WaitMetricEqual(t, n, want, family)
	}
	b.publish(t, 1)
	counted("floe_events_delivered_total", 1)
	heal := cutOff(t, s.Endpoints)
	b.publish(t, 10, "--seq-start", "1", "--mode", "batch")
	counted("floe_events_offered_total", 11)
	if got := harness.MustMetric(t, n, "floe_events_delivered_total"); got != 1 {
		t.Fatalf("%v events count as delivered during the cut, want 1", got)
	}
	counted("floe_events_dropped_total", 10)
	n.WaitLog("unacknowledged events are dropped")
	heal()
	b.publish(t, 1, "--seq-start", "11")
	if got := seqs(s.WaitEvents(2)); !slices.Equal(got, []int{0, 11}) {
		t.Errorf("got events %v, want 0 and 11", got)
	}
	counted("floe_events_delivered_total", 2)
}
