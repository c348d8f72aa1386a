package workload

import (
	"time"

	"github.com/nats-io/nats.go"

	"floe/scripts/suite/check"
)

const (
	// resultTopic is the topic of the second step. A result has the payload of its event.
	resultTopic = "results"
	// One result in badEvery, starting with the first of each publisher, is refused for badFor.
	badEvery = 100
	badFor   = 12 * time.Second
)

// publishThenAcknowledge ends the first step. Like most programs, it does not flush in between.
func publishThenAcknowledge(conn *nats.Conn, m *nats.Msg) {
	err := conn.Publish(resultTopic, m.Data)
	if err != nil {
		_ = m.Nak() // if the answer is lost, the event comes again too
		return
	}
	_ = m.Ack()
}

// answerResult is the second step. It records a result, and acknowledges or refuses it.
func (g *durableGroup) answerResult(_ *nats.Conn, m *nats.Msg) {
	d, e := g.workload, parseDurableEvent(string(m.Data))
	refused, now := g.isBad(e), d.Records.Now()
	d.Records.Write(check.DurableRecord{Publisher: e.publisher, Seq: e.seq, Subscriber: g.Name, Result: true, Refused: refused,
		Span: check.Span{Start: now, End: now}})
	if refused {
		_ = m.Nak()
		return
	}
	_ = m.Ack()
	d.note(e, durableState{receivers: 1 << g.number})
}

// isBad reports whether the second step refuses the result of an event now.
func (g *durableGroup) isBad(e durableEvent) bool {
	if e.seq%badEvery != 1 || g.workload.released.Load() {
		return false
	}
	since, _ := g.badSince.LoadOrStore(e, time.Now())
	return time.Since(since.(time.Time)) < badFor
}
