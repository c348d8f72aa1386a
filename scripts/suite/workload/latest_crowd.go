package workload

import (
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"floe/scripts/suite/check"
)

// The crowd is a control room whose pages all reconnect at once, to one node. Together they need far more than its queue memory.
const (
	crowdSize   = 200
	largeValues = 10
	// crowdPause is how long the subscribers read nothing after they have all subscribed.
	crowdPause = 3 * time.Second
)

var largePadding = strings.Repeat(" large", 500_000/len(" large"))

// publishLarge gives the first cluster some large values, whose keys no publisher writes again.
func (w *Latest) publishLarge() error {
	site := w.Sites[0]
	conn, err := dialHTTPForValues(site.Nodes[0])
	if err != nil {
		return err
	}
	defer conn.close()

	for i := range largeValues {
		key := fmt.Sprint(site.Name, "-map-", i)
		r := check.LatestRecord{Value: key, Key: key, Operation: latestOperations[0], Site: site.Name, Node: site.Nodes[0].Name}
		r.Start = w.Records.Now()
		if err := conn.publish(r.Operation, r.Key, r.Value+largePadding); err != nil {
			return err
		}
		r.End = w.Records.Now()
		r.Acknowledged = true
		w.Records.Write(r)
	}
	return nil
}

// subscribeCrowd returns once the subscribers have begun to read.
func (w *Latest) subscribeCrowd() error {
	site := w.Sites[0]
	n, dialer := site.Nodes[0], &pausingDialer{resume: make(chan struct{})}
	defer close(dialer.resume)

	conns := make([]*nats.Conn, crowdSize)
	for i := range conns {
		conn, err := n.dialNATS(nats.SetCustomDialer(dialer))
		if err != nil {
			return err
		}
		conns[i] = conn
		w.subscribers.Go(func() {
			<-w.subscribed.Done()
			conn.Close()
		})
	}

	dialer.pauses.Store(true)
	for i, conn := range conns {
		handle := w.begin(check.LatestRecord{Site: site.Name, Node: n.Name, Topic: check.StateTopic,
			Subscriber: fmt.Sprint(n.Name, "-crowd-", i)})
		_, err := conn.Subscribe(check.StateTopic, func(m *nats.Msg) {
			handle(m.Header.Get(operationHeader), m.Header.Get(keyEntry), string(m.Data))
		})
		if err != nil {
			return err
		}
	}
	time.Sleep(crowdPause)
	return nil
}

// pausingDialer makes connections that, once it pauses, pass nothing on until resume is closed.
type pausingDialer struct {
	pauses atomic.Bool
	resume chan struct{}
}

// Dial implements nats.CustomDialer.
func (d *pausingDialer) Dial(network, address string) (net.Conn, error) {
	conn, err := net.DialTimeout(network, address, Patience)
	if err != nil {
		return nil, err
	}
	return pausingConn{conn, d}, nil
}

type pausingConn struct {
	net.Conn
	dialer *pausingDialer
}

func (c pausingConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if c.dialer.pauses.Load() {
		<-c.dialer.resume
	}
	return n, err
}
