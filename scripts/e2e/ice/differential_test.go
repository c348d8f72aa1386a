package ice

import (
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/floetest/needs"
	"floe/scripts/peers"
	"floe/transport/ice/proto"
)

// The differential tests run one scenario with real Ice clients against IceStorm and against floe, and compare what the
// subscribers received. Both brokers use default settings, except for their listeners.

var (
	iceTransports = []string{"tcp", "ssl", "ws", "wss"}
	deliveryModes = []string{"oneway", "twoway", "ordered", "batch"}
)

// outageDuration is how long a pause, delay or network cut lasts. It is well below Ice's 60 s timeouts.
const outageDuration = 12 * time.Second

// broker is IceStorm or floe, with a topic T.
type broker struct {
	peers.Service
	node *floetest.Node // nil for IceStorm
}

// received maps each subscriber's name to a description of the events that it got.
type received map[string]string

// differential runs a scenario against both brokers, which get the same properties.
func differential(t *testing.T, scenario func(*testing.T, broker) received, properties ...string) {
	dir := floetest.Certs(t, "demo", []string{"node", "--id", "ice", "--host", "127.0.0.1"})
	ca, cert, key := filepath.Join(dir, "ca.crt"), filepath.Join(dir, "ice.crt"), filepath.Join(dir, "ice.key")
	ssl := []string{"Ice.Plugin.IceSSL=IceSSL:createIceSSL", "IceSSL.CAs=" + ca, "IceSSL.CertFile=" + cert, "IceSSL.KeyFile=" + key}
	play := func(t *testing.T, b broker) received {
		b.Properties = []string{"--timeout", "-1", "--Ice.Override.CloseTimeout=60000", "--Ice.Config=" + propertiesFile(t, slices.Concat(ssl, properties))}
		call(t, b.Service, "create", "T")
		return scenario(t, b)
	}
	var want, got received
	runConcurrently(t, map[string]func(*testing.T){
		"IceStorm": func(t *testing.T) {
			ip := floetest.NewIP(t)
			args := append([]string{"--host", ip, fmt.Sprintf("Publish.Endpoints=tcp -h %s:ssl -h %[1]s:ws -h %[1]s:wss -h %[1]s", ip)}, ssl...)
			for _, p := range properties {
				args = append(args, strings.TrimPrefix(p, "IceStorm."))
			}
			want = play(t, broker{Service: peers.IceStorm(t, args...).Service})
		},
		"floe": func(t *testing.T) {
			flags := []string{"--ice-ws", ":" + harness.WSPort, "--ice-ssl", ":10002", "--ice-wss", ":10003", "--ice-tls-ca", ca, "--ice-tls-cert", cert, "--ice-tls-key", key}
			if len(properties) > 0 {
				flags = append(flags, "--ice-config", propertiesFile(t, properties))
			}
			n := floetest.StartNode(t, "n1", flags...)
			got = play(t, broker{Service: harness.Service(n), node: n})
		},
	})
	if diff := cmp.Diff(want, got); diff != "" && !t.Failed() {
		t.Errorf("IceStorm (-) and floe (+) differ:\n%s", diff)
	}
}

func propertiesFile(t *testing.T, properties []string) string {
	return harness.TempFile(t, strings.Join(properties, "\n"))
}

// runConcurrently runs subtests concurrently, regardless of -parallel. Use it for subtests that mostly wait.
func runConcurrently(t *testing.T, tests map[string]func(*testing.T)) {
	var all sync.WaitGroup
	for name, test := range tests {
		all.Go(func() { t.Run(name, test) })
	}
	all.Wait()
}

func (b broker) subscribe(t *testing.T, args ...string) *peers.Subscriber {
	return peers.Subscribe(t, b.Service, peers.CPP, "T", args...)
}

func (b broker) publish(t *testing.T, count int, args ...string) {
	peers.Publish(t, b.Service, peers.CPP, "T", append(args, "--count", strconv.Itoa(count))...)
}

// subscriberSet holds subscribers by name.
type subscriberSet map[string]*peers.Subscriber

// subscribeAll starts a subscriber for each transport and delivery mode.
func (b broker) subscribeAll(t *testing.T, args ...string) subscriberSet {
	all := subscriberSet{}
	for _, transport := range iceTransports {
		for _, mode := range deliveryModes {
			all[transport+" "+mode] = b.subscribe(t, append([]string{"--mode", mode, "--endpoints", transport + " -h 127.0.0.1"}, args...)...)
		}
	}
	return all
}

// startPublishers starts a publisher on each transport, with ids from firstID upwards. wait blocks until they finish.
func (b broker) startPublishers(t *testing.T, firstID, count int, args ...string) (wait func()) {
	var all []*peers.Publisher
	for i, transport := range iceTransports {
		own := []string{"--gate", "--transport", transport, "--publisher", strconv.Itoa(firstID + i), "--count", strconv.Itoa(count)}
		all = append(all, peers.StartPublisher(t, b.Service, peers.CPP, "T", append(own, args...)...))
	}
	for _, p := range all {
		p.Send("go")
	}
	return func() {
		for _, p := range all {
			if got := p.Result(); got.Acked != count {
				t.Fatalf("published %+v, want %d", got, count)
			}
		}
	}
}

// collect waits until every subscriber has count events, and lists them by publisher in order of arrival. It also
// records the number of subscriptions, so that an unexpected removal shows up as a difference.
func (b broker) collect(t *testing.T, all subscriberSet, count int) received {
	got := received{}
	for name, s := range all {
		t.Log("waiting for", name)
		events := s.WaitEvents(count)
		slices.SortStableFunc(events, func(a, b peers.Event) int { return a.Publisher - b.Publisher })
		var text strings.Builder
		for _, e := range events {
			fmt.Fprintln(&text, e.Publisher, e.Seq, e.Op, e.Mode, e.Context, e.Bytes)
		}
		got[name] = text.String()
	}
	got["subscribed"] = strconv.Itoa(b.subscribed(t))
	if b.node != nil {
		harness.WaitMetric(t, b.node, func(v float64) bool { return int(v) == len(all)*count }, "floe_events_delivered_total")
	}
	return got
}

// subscribed counts the subscribers of T.
func (b broker) subscribed(t *testing.T) int {
	return strings.Count(strings.Join(call(t, b.Service, "subscribers", "T"), "\n"), "peer-")
}

func TestDeliveryMatchesIceStorm(t *testing.T) {
	t.Parallel()
	for name, scenario := range map[string]func(*testing.T, broker) received{
		"publisher modes": publisherModes, "large events": largeEvents, "datagrams": datagramModes, "two workers": twoWorkers,
	} {
		t.Run(name, func(t *testing.T) { differential(t, scenario) })
	}
}

func TestStallsMatchIceStorm(t *testing.T) {
	needs.Heavy(t)
	t.Parallel()
	runConcurrently(t, map[string]func(*testing.T){
		"paused subscriber": func(t *testing.T) { differential(t, pausedSubscribers) },
		"late adapter":      func(t *testing.T) { differential(t, lateAdapters) },
		"stalled publisher": func(t *testing.T) { differential(t, stalledPublisher) },
	})
}

func publisherModes(t *testing.T, b broker) received {
	all := b.subscribeAll(t)
	for i, mode := range []string{"oneway", "twoway", "batch"} {
		b.startPublishers(t, 10*i, 20, "--mode", mode, "--size", strconv.Itoa(17+500*i), "--context", "mode="+mode)()
	}
	return b.collect(t, all, 3*20*len(iceTransports))
}

func largeEvents(t *testing.T, b broker) received {
	all := b.subscribeAll(t)
	b.startPublishers(t, 1, 2, "--mode", "oneway", "--size", "1000001")()
	return b.collect(t, all, 2*len(iceTransports))
}

func datagramModes(t *testing.T, b broker) received {
	all := subscriberSet{"single": b.subscribe(t, "--mode", "datagram"), "batch": b.subscribe(t, "--mode", "batchdatagram")}
	b.publish(t, 20)
	return b.collect(t, all, 20)
}

func pausedSubscribers(t *testing.T, b broker) received {
	all := b.subscribeAll(t)
	b.publish(t, 1)
	for _, s := range all {
		s.WaitEvents(1)
		s.Signal(syscall.SIGSTOP)
	}
	resume := time.After(outageDuration)
	// These events exceed the socket buffers.
	b.publish(t, 100, "--seq-start", "1", "--size", "65536")
	<-resume
	for _, s := range all {
		s.Signal(syscall.SIGCONT)
	}
	return b.collect(t, all, 101)
}

func lateAdapters(t *testing.T, b broker) received {
	all := b.subscribeAll(t, "--hold")
	b.publish(t, 3)
	time.Sleep(outageDuration)
	for _, s := range all {
		s.Send("activate")
	}
	b.publish(t, 2, "--seq-start", "3")
	return b.collect(t, all, 5)
}

// stalledPublisher pauses in the middle of an event. It uses a raw socket, because a real client cannot be made to do
// that.
func stalledPublisher(t *testing.T, b broker) received {
	all := subscriberSet{"oneway": b.subscribe(t, "--mode", "oneway", "--any")}
	p := parseProxy(t, lineValue(t, call(t, b.Service, "proxies", "T"), "publisher"))
	e := p.Endpoints[slices.IndexFunc(p.Endpoints, func(e proto.Endpoint) bool { return e.Type == proto.EndpointTCP })]
	conn, err := net.Dial("tcp", net.JoinHostPort(e.Host, strconv.Itoa(int(e.Port))))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	tail := proto.AppendTail(nil, "tick", 0, nil, proto.AppendEmptyEncapsulation(nil, proto.Encoding11))
	event := append(proto.AppendRequestPrefix(nil, 0, proto.AppendTarget(nil, p.Identity, ""), len(tail)), tail...)
	_, first := conn.Write(event[:20])
	time.Sleep(outageDuration)
	_, second := conn.Write(slices.Concat(event[20:], event))
	if err := errors.Join(first, second); err != nil {
		t.Fatal(err)
	}
	return b.collect(t, all, 2)
}

// twoWorkers subscribes one proxy that has the endpoints of two programs, with connectionCached=0.
func twoWorkers(t *testing.T, b broker) received {
	const count = 400
	got := received{}
	for _, mode := range []string{"-o", "-t"} {
		proxy := "worker " + mode
		var workers [2]*peers.Subscriber
		for i := range workers {
			workers[i] = b.subscribe(t, "--identity", "worker", "--again")
			proxy += ":" + workers[i].Endpoints
		}
		call(t, b.Service, "unsubscribe", "T", proxy)
		call(t, b.Service, "subscribe", "T", proxy, "connectionCached=0")
		b.publish(t, count, "--mode", "batch")
		floetest.Eventually(t, floetest.Patience, func() error {
			if n := len(workers[0].Events()) + len(workers[1].Events()); n < count {
				return fmt.Errorf("%d of %d events", n, count)
			}
			return nil
		})
		first, second := seqs(workers[0].Events()), seqs(workers[1].Events())
		if min(len(first), len(second)) < count/4 { // ten standard deviations below the mean
			t.Errorf("%s: the workers got %d and %d events", mode, len(first), len(second))
		}
		got[mode] = fmt.Sprint(slices.Sorted(slices.Values(append(first, second...))))
	}
	return got
}
