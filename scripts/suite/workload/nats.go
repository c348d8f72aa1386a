package workload

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats.go"

	"floe/scripts/suite/check"
	"floe/scripts/suite/history"
)

// NATS is the workload that has a publisher, a requester and a subscriber on every node, all with nats.go. A client
// stays with its node, and takes a new name for each connection.
type NATS struct {
	// Log is the history, and Records takes the values of [check.NATSRecord].
	Log, Records *history.Log
	Nodes        []Node
	// Rate is the number of messages a second from each publisher, or 0 for the default.
	Rate int

	stopSubscribers context.CancelFunc
	subscribers     sync.WaitGroup
}

const (
	// Every natsPace, a publisher sends natsRounds messages on each subject, and a requester makes one request.
	natsPace   = 100 * time.Millisecond
	natsRounds = 2
	// natsBuffer is how many messages a subscriber can hold. nats.go drops any more.
	natsBuffer = 1 << 16
)

// natsSubjects lists the subjects of a publisher.
var natsSubjects = []string{check.NATSTopic, check.NATSPlain, check.NATSQueue}

// natsSubscriptions returns the subjects and queue groups of the i-th node's subscriber. The nodes differ, so that one's
// interest cannot stand in for another's, and so that some requests must cross to another node.
func natsSubscriptions(i int) map[string]string {
	switch i % 3 {
	case 1:
		return map[string]string{"*.topic": "", "*.plain": "", check.NATSQueue: "workers", check.NATSRequest: "responders"}
	case 2:
		return map[string]string{check.NATSTopic: "", check.NATSPlain: ""}
	}
	return map[string]string{check.NATSTopic: "", check.NATSPlain: "", check.NATSQueue: "workers", check.NATSRequest: "responders"}
}

// Setup creates the topic and subscribes. The cluster must be healthy.
func (w *NATS) Setup() error {
	if !create(w.Log, "setup", w.Nodes[0], check.NATSTopic) {
		return errors.New("create the topic for NATS: not acknowledged")
	}
	ctx, cancel := context.WithCancel(context.Background())
	w.stopSubscribers = cancel
	for i, n := range w.Nodes {
		c := &natsClient{records: w.Records, node: n, role: "subscriber", subscriptions: natsSubscriptions(i)}
		if err := c.subscribe(); err != nil {
			return fmt.Errorf("subscribe through %s: %w", n.Name, err)
		}
		w.subscribers.Go(func() {
			defer c.disconnect()
			pace(ctx, natsPace, func() { c.receive(ctx) })
		})
	}
	return nil
}

// Run publishes until ctx is done.
func (w *NATS) Run(ctx context.Context) {
	var all sync.WaitGroup
	defer all.Wait()

	interval := paceFor(w.Rate, natsRounds*len(natsSubjects), slowed(natsPace, w.Nodes))
	for _, n := range w.Nodes {
		for role, step := range map[string]func(*natsClient){
			"publisher": (*natsClient).publish, "requester": (*natsClient).request,
		} {
			c := &natsClient{records: w.Records, node: n, role: role}
			all.Go(func() {
				defer c.disconnect()
				pace(ctx, interval, func() {
					if c.connect() == nil {
						step(c)
					}
				})
			})
		}
	}
}

// Settle waits until complete reports that no message is missing, for at most Patience.
func (w *NATS) Settle(ctx context.Context, complete func() bool) { settle(ctx, complete) }

// Close stops the subscribers.
func (w *NATS) Close() {
	if w.stopSubscribers != nil {
		w.stopSubscribers()
	}
	w.subscribers.Wait()
}

// natsClient is a client of one node. It is not safe for concurrent use.
type natsClient struct {
	records *history.Log
	node    Node
	role    string
	// subscriptions maps a subscriber's subjects to their queue groups, or to "".
	subscriptions map[string]string

	conn       *nats.Conn
	closed     chan struct{}
	generation int
	seq        uint64
	// messages takes the messages of all subscriptions, so that they keep the connection's order.
	messages chan *nats.Msg
}

func (c *natsClient) name() string { return fmt.Sprintf("%s-%s-%d", c.node.Name, c.role, c.generation) }

// connect connects to the node, unless the client is connected.
func (c *natsClient) connect() error {
	if c.conn != nil && !c.conn.IsClosed() {
		return nil
	}
	closed := make(chan struct{})
	// A removed node closes a connection only when it is next used, so the client pings often.
	conn, err := c.node.dialNATS(nats.FlusherTimeout(Patience), nats.PingInterval(time.Second),
		nats.MaxPingsOutstanding(10),
		nats.ClosedHandler(func(*nats.Conn) { close(closed) }))
	if err != nil {
		return err
	}
	c.conn, c.closed, c.generation, c.seq = conn, closed, c.generation+1, 0
	return nil
}

func (c *natsClient) disconnect() {
	if c.conn != nil {
		c.conn.Close()
		c.conn = nil
	}
}

// next returns the record of the client's next message.
func (c *natsClient) next(subject string) check.NATSRecord {
	c.seq++
	return check.NATSRecord{Publisher: c.name(), Node: c.node.Name, Seq: c.seq, Subject: subject,
		Span: check.Span{Start: c.records.Now()}}
}

func natsPayload(r check.NATSRecord) []byte { return []byte(padded(r.Payload(), r.Seq)) }

func (c *natsClient) record(r check.NATSRecord, err error) {
	r.End, r.Outcome = c.records.Now(), history.OK
	if err != nil {
		r.Outcome = history.Info
	}
	c.records.Write(r)
}

// publish publishes on each subject in turn, and then flushes.
func (c *natsClient) publish() {
	var sent []check.NATSRecord
	var err error
	for range natsRounds {
		for _, subject := range natsSubjects {
			r := c.next(subject)
			sent, err = append(sent, r), errors.Join(err, c.conn.Publish(c.node.Prefix+subject, natsPayload(r)))
		}
	}
	err = errors.Join(err, c.conn.FlushTimeout(Patience))
	for _, r := range sent {
		c.record(r, err)
	}
}

func (c *natsClient) request() {
	r := c.next(check.NATSRequest)
	reply, err := c.conn.Request(c.node.Prefix+r.Subject, natsPayload(r), Patience)
	if err == nil {
		r.Reply = strings.TrimSuffix(string(reply.Data), padding)
	}
	c.record(r, err)
}

// subscribe connects and subscribes to every subject.
func (c *natsClient) subscribe() error {
	err := c.connect()
	if err != nil {
		return err
	}
	if c.messages == nil {
		c.messages = make(chan *nats.Msg, natsBuffer)
	}
	for subject, group := range c.subscriptions {
		_, failed := c.conn.ChanQueueSubscribe(c.node.Prefix+subject, group, c.messages)
		err = errors.Join(err, failed)
	}
	if err = errors.Join(err, c.conn.FlushTimeout(Patience)); err != nil {
		c.disconnect()
	}
	return err
}

// receive subscribes if necessary, and records deliveries until the connection closes or ctx is done.
func (c *natsClient) receive(ctx context.Context) {
	if c.conn == nil {
		_ = c.subscribe() // after a failure c.closed is closed, and the next call tries again
	}
	for {
		select {
		case m := <-c.messages:
			c.arrived(m)
		case <-ctx.Done():
			return
		case <-c.closed:
			for len(c.messages) > 0 {
				c.arrived(<-c.messages)
			}
			c.disconnect()
			return
		}
	}
}

// arrived records a delivery, and replies to a request with its payload.
func (c *natsClient) arrived(m *nats.Msg) {
	now := c.records.Now()
	r := check.NATSRecord{Subscriber: c.name(), Node: c.node.Name, Span: check.Span{Start: now, End: now},
		Subject: strings.TrimPrefix(m.Subject, c.node.Prefix)}
	_, err := fmt.Sscanf(string(m.Data), "%s %d", &r.Publisher, &r.Seq)
	if err != nil || !bytes.Equal(natsPayload(r), m.Data) {
		r.Publisher, r.Seq = fmt.Sprintf("%.100s", m.Data), 0 // the check reports this as a message that was never published
	}
	c.records.Write(r)
	if m.Reply != "" {
		_ = m.Respond(m.Data) // the requester records a missing reply
	}
}
