package workload

import (
	"errors"
	"fmt"
	"math/rand/v2"

	"floe/scripts/suite/check"
	"floe/scripts/suite/history"
	"floe/scripts/suite/ice"
	"floe/transport/ice/proto"
)

// publisher publishes through one node. It takes a new name for each connection, because order is guaranteed only
// within a connection.
type publisher struct {
	events *Events
	node   Node
	mode   string
	random *rand.Rand
	topics []string
	// steady keeps the name and the numbers across connections. Acknowledged twoway events through one node stay in
	// order even so.
	steady bool

	conn       *ice.Conn
	generation int
	seq        uint64
	objects    map[string]proto.Identity // the publisher object of each topic
	pending    []check.Publication       // oneway events the node may not have read yet
}

// pingEvery is how many oneway events are sent between pings, which confirm that the node has read them.
const pingEvery = 8

// step publishes one event, connecting first if necessary.
func (p *publisher) step() {
	if p.events.behind() && p.random.IntN(4) > 0 {
		return
	}
	if p.conn == nil && !p.connect() {
		return
	}
	topic := p.topics[p.random.IntN(len(p.topics))]
	cost, context := drawCost(p.random)
	p.seq++
	s := check.Publication{Publisher: p.name(), Seq: p.seq, Topic: topic, Cost: cost, Node: p.node.Name, Mode: p.mode,
		Start: p.events.Sent.Now()}
	r := ice.Request{Identity: p.objects[topic], Operation: "event", Context: context, Encaps: ice.Text(payload(s))}
	if p.mode == "twoway" {
		_, err := p.conn.Call(r, Patience)
		p.record(s, err)
		p.dropOn(err)
		return
	}
	err := p.conn.Send(r, Patience)
	s.Written = err == nil
	p.pending = append(p.pending, s)
	if err != nil || len(p.pending) >= pingEvery {
		p.confirm()
	}
}

func (p *publisher) name() string { return fmt.Sprintf("%s-%s-%d", p.node.Name, p.mode, p.generation) }

// connect connects to the node and fetches the publisher objects. After a failure, the next step tries again.
func (p *publisher) connect() bool {
	conn, err := p.node.dialIce()
	if err != nil {
		return false
	}
	p.conn, p.objects = conn, map[string]proto.Identity{}
	if !p.steady {
		p.generation, p.seq = p.generation+1, 0
	}
	for _, name := range p.topics {
		topic, err := conn.TopicProxy(p.node.Prefix+name, Patience)
		if err != nil {
			p.dropOn(err)
			return false
		}
		object, err := conn.Publisher(topic.Identity, Patience)
		if err != nil {
			p.dropOn(err)
			return false
		}
		p.objects[name] = object.Identity
	}
	return true
}

// confirm pings the node and records the outcome of the pending oneway events.
func (p *publisher) confirm() {
	err := p.conn.Ping(Patience)
	for _, s := range p.pending {
		if err != nil {
			err = fmt.Errorf("%v", err) // hide ErrNotSent: it applies to the ping, not to the events
		}
		p.record(s, err)
	}
	p.pending = p.pending[:0]
	p.dropOn(err)
}

// record logs the outcome of publishing an event.
func (p *publisher) record(s check.Publication, err error) {
	s.End, s.Outcome = p.events.Sent.Now(), history.OK
	if errors.Is(err, ice.ErrNotSent) {
		s.Outcome = history.Fail
	} else if err != nil {
		s.Outcome = history.Info
	}
	p.events.Sent.Write(s)
}

// dropOn closes the connection if err is not nil.
func (p *publisher) dropOn(err error) {
	if err != nil && p.conn != nil {
		p.conn.Close()
		p.conn = nil
	}
}

// disconnect confirms the pending events and closes the connection.
func (p *publisher) disconnect() {
	if p.conn != nil {
		p.confirm()
	}
	if p.conn != nil {
		p.conn.Close()
		p.conn = nil
	}
}
