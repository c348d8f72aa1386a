package server

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"testing"
	"time"

	"floe/fsm"
	"floe/scripts/floetest"
	"floe/topics"
	"floe/transport/http/api"
	"floe/transport/ice/proto"
)

// listenAsSilentSubscriber greets the first connection, and then does nothing, like a process whose only thread works for
// another node.
func listenAsSilentSubscriber(t *testing.T) net.Addr {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var serving sync.WaitGroup
	t.Cleanup(serving.Wait)
	t.Cleanup(func() { l.Close() })
	serving.Go(func() {
		conn, err := l.Accept()
		if err != nil {
			return
		}
		defer conn.Close()
		_, _ = conn.Write(proto.AppendValidate(nil))
		<-t.Context().Done()
	})
	return l.Addr()
}

// publishToNewSubscriber creates a topic with a twoway subscriber of the same name, and publishes one event.
func publishToNewSubscriber(n *Node, name string, at net.Addr, retryCount string) error {
	host, port, _ := net.SplitHostPort(at.String())
	proxy, err := proto.ParseProxy(fmt.Sprintf("%s:tcp -h %s -p %s", name, host, port))
	if err != nil {
		return err
	}
	subscription := topics.Subscription{
		Identity: topics.Identity{Name: name}, Proxy: proto.AppendProxy(nil, &proxy, proto.Encoding11),
		QoS: []topics.Setting{{Key: "retryCount", Value: retryCount}},
	}
	ctx, cancel := context.WithTimeout(context.Background(), floetest.Patience)
	defer cancel()
	for _, op := range []fsm.Op{fsm.CreateTopic{Name: name}, fsm.Subscribe{Topic: name, Subscription: subscription}} {
		if _, err := n.cluster.Propose(ctx, op, "test"); err != nil {
			return err
		}
	}
	return eventsAPI{n}.Publish(ctx, api.Publish{Topic: name})
}

// The Ice client and the hub test what they do with the voters' response. Without a Confirm, they would not ask.
func TestNodeAsksTheOtherVoterBeforeItGivesUpOnASubscriber(t *testing.T) {
	t.Parallel()
	const sendTimeout = 1200 * time.Millisecond
	n, err := New(Config{
		DataDir: t.TempDir(), Bind: floetest.NewIP(t), Listen: map[string]string{"peer": ":0"},
		ClusterConfig: ClusterConfig{ID: "n1", Timing: "lan"}, DeliveryConfig: DeliveryConfig{SendTimeout: sendTimeout},
		StopTimeout: time.Second, LogOutput: io.Discard,
	})
	if err != nil {
		t.Fatal(err)
	}
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() { _, _ = n.Run(t.Context()) })
	other, _ := runNode(t, "n2", t.TempDir(), n.port.Advertised())
	floetest.Eventually(t, floetest.Patience, func() error {
		if n.cluster.View().Voters() < 2 {
			return errors.New("n2 has no vote yet")
		}
		return nil
	})
	var asked sync.Map // by the subscriber's name
	reachMethod.Serve(other.cluster, func(_ context.Context, proxy []byte) bool {
		d := proto.NewDecoder(proxy, proto.Encoding11)
		asked.Store(d.Proxy().Identity.Name, true)
		return false
	})

	// The question has a time limit, which a loaded machine can miss. So each attempt has a new subscriber.
	attempts := 0
	wantQuestion := func(before, retryCount string, listen func() net.Addr) {
		t.Helper()
		floetest.Eventually(t, floetest.Patience, func() error {
			attempts++
			name := fmt.Sprint("s", attempts)
			if err := publishToNewSubscriber(n, name, listen(), retryCount); err != nil {
				return err
			}
			for end := time.Now().Add(2 * sendTimeout); time.Now().Before(end); time.Sleep(10 * time.Millisecond) {
				if _, ok := asked.Load(name); ok {
					return nil
				}
			}
			return fmt.Errorf("n2 was not asked before %s", before)
		})
	}
	const neverRemoved = "-1" // so the hub does not ask
	wantQuestion("a connection was closed", neverRemoved, func() net.Addr { return listenAsSilentSubscriber(t) })
	wantQuestion("a removal", "0", func() net.Addr { return &net.TCPAddr{IP: net.ParseIP(floetest.NewIP(t)), Port: 10000} })
}
