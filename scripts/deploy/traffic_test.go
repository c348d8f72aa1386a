package deploy

import (
	"context"
	"fmt"
	"iter"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"floe/scripts/peers"
	"floe/scripts/rmrapp"
	"floe/transport/rmr/proto"
)

// iceTraffic is a stock Ice publisher and subscriber that keep their first proxies for the whole test.
type iceTraffic struct {
	publisher  *peers.Publisher
	subscriber *peers.Subscriber
}

func startIce(t *testing.T, host string, nodes iter.Seq[*container]) iceTraffic {
	t.Helper()
	for node := range nodes { // the clients may connect to any node
		eventually(t, func() error {
			_, err := node.floe("create", "A")
			if node.must("topics", "--stale") != "A\n" {
				return fmt.Errorf("%s lacks the topic; create: %v", node.name, err)
			}
			return nil
		})
	}
	s := peers.Service{Manager: "IceStorm/TopicManager:tcp -p 10000 -h " + host, Properties: []string{"--Ice.Override.ConnectTimeout=5000"}}
	subscriber := peers.Subscribe(t, s, peers.CPP, "A", "--qos", "retryCount=-1", "--endpoints", "tcp -h "+hostIP)
	publisher := peers.StartPublisher(t, s, peers.CPP, "A", "--count", "18000", "--rate", "20", "--keep-going", "--each")
	if proxy := publisher.WaitLine("ready"); strings.Contains(proxy, "10.0.2.") {
		t.Fatalf("the publisher's proxy has an IP instead of a name: %s", proxy)
	}
	return iceTraffic{publisher, subscriber}
}

// flows waits until the subscriber receives an event that was published after the call began.
func (i iceTraffic) flows(t *testing.T) {
	t.Helper()
	published := len(i.publisher.Lines())
	eventually(t, func() error {
		if events := i.subscriber.Events(); len(events) > 0 && events[len(events)-1].Seq > published {
			return nil
		}
		lines := i.publisher.Lines()
		return fmt.Errorf("no event after number %d; publisher: %s", published, lines[len(lines)-1])
	})
}

// rmrTraffic is two simulated RIC components. The requester requests route tables, like the alarm manager, and keeps
// sending messages through floe to the listener, which only listens for tables, like e2mgr.
type rmrTraffic struct {
	requester, listener *rmrapp.App
	received            atomic.Int64
}

const (
	e2mgr        = "service-ricplt-e2mgr-rmr.ricplt"
	setupRequest = 12001
)

func startRMR(t *testing.T) *rmrTraffic {
	t.Helper()
	r := &rmrTraffic{}
	r.requester = startApp(t, rmrapp.Config{
		Listen: hostIP + ":4560", Control: hostIP + ":4561", RouteManager: "service-ricplt-rtmgr-rmr:4561", Every: time.Second,
	})
	r.listener = startApp(t, rmrapp.Config{
		Name: e2mgr, Listen: listenerIP + ":3801", Control: listenerIP + ":4561",
		Handle: func(*rmrapp.App, *rmrapp.Received) { r.received.Add(1) },
	})
	var sending sync.WaitGroup
	t.Cleanup(sending.Wait)
	sending.Go(func() {
		for tick := time.Tick(50 * time.Millisecond); t.Context().Err() == nil; <-tick {
			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
			_ = r.requester.SendTo(ctx, "service-ricplt-rtmgr-rmr:4560", proto.Message{Type: setupRequest, SubID: proto.NoSubID}) // fails while pods are down
			cancel()
		}
	})
	return r
}

func startApp(t *testing.T, config rmrapp.Config) *rmrapp.App {
	t.Helper()
	app, err := rmrapp.Start(config)
	must(t, err)
	t.Cleanup(app.Close)
	return app
}

func (r *rmrTraffic) flows(t *testing.T) {
	t.Helper()
	before := r.received.Load()
	eventually(t, func() error {
		if got := r.received.Load() - before; got < 5 {
			return fmt.Errorf("only %d more RMR messages arrived", got)
		}
		return nil
	})
}

// learnsRoute adds a route through the Service of the rtmgr REST API, and waits until both components have it.
func (r *rmrTraffic) learnsRoute(t *testing.T, mtype int32) {
	t.Helper()
	post(t, "http://service-ricplt-rtmgr-http:3800/ric/v1/handles/addrmrroute",
		fmt.Sprintf(`[{"TargetEndPoint":"%s:4999","MessageType":%d,"SubscriptionID":-1}]`, hostIP, mtype))
	awaitRoute(t, r.requester, mtype)
	awaitRoute(t, r.listener, mtype)
}

func post(t *testing.T, url, body string) {
	t.Helper()
	eventually(t, func() error { return succeeded(web.Post(url, "application/json", strings.NewReader(body))) })
}

func awaitRoute(t *testing.T, app *rmrapp.App, mtype int32) {
	t.Helper()
	eventually(t, func() error {
		if app.Lookup(mtype, proto.NoSubID, "") == nil {
			return fmt.Errorf("%s has no route for type %d; tables: %v", app.ID(), mtype, app.History())
		}
		return nil
	})
}

func routeTable(mtype int) string {
	return fmt.Sprintf("newrt|start\nrte|%d|%s:4999\nnewrt|end\n", mtype, hostIP)
}
