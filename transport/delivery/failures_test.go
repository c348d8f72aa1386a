package delivery

import (
	"errors"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"
)

// failuresModel carries out the decisions of a failures for a durable subscriber, as Receiver does.
type failuresModel struct {
	failures
	situation
	t *rapid.T

	waiting, open, failed []uint32 // the last two are in flight
	sent, delivered       int
	reported              int
	wakes, unreachedSince time.Time
}

const modelEvents = 40

func newFailuresModel(t *rapid.T) *failuresModel {
	m := &failuresModel{t: t}
	m.rules = Rules{Retry: rapid.IntRange(-1, 2).Draw(t, "retryCount"), Interval: time.Minute, FirstDelay: time.Second, MaxDelay: 5 * time.Second}
	m.situation = situation{now: time.Unix(1e9, 0), durable: true, keep: 3 * time.Minute,
		retry: time.Duration(rapid.IntRange(0, 2).Draw(t, "retry")) * time.Minute}
	for i := range uint32(modelEvents) {
		m.waiting = append(m.waiting, i)
	}
	return m
}

func (m *failuresModel) current() situation {
	m.inFlight = len(m.open) + len(m.failed)
	return m.situation
}

func (m *failuresModel) act(a action) {
	if a.requeue {
		m.waiting, m.open, m.failed = slices.Concat(m.failed, m.open, m.waiting), nil, nil
	}
	if a.first {
		m.unreachedSince = m.now
	}
	switch a.verb {
	case backOff:
		m.wakes = m.now.Add(a.delay)
	case setAsideInSpareRoom:
		if m.retry > 0 {
			m.t.Fatal("an event is dropped although the policy repeats it")
		}
		m.reported++
		m.failed = m.failed[:len(m.failed)-1]
		m.answered()
	case setAside:
		if len(m.failed) != 1 || len(m.open) > 0 {
			m.t.Fatalf("set aside with %v and %v in flight", m.failed, m.open)
		}
		if rapid.Bool().Draw(m.t, "disk fails") {
			m.act(m.notStored(errNoRecord, m.current()))
			return
		}
		m.reported++
		m.failed = nil
		m.succeed(m.now)
		m.act(m.stored())
	case remove:
		if down := m.now.Sub(m.unreachedSince); down < m.keep || m.now.Sub(m.present) < m.keep || m.rules.Retry < 0 {
			m.t.Fatalf("removed after %v", down)
		}
		m.act(rapid.SampledFrom([]func(situation) action{m.acquit, m.startOver, m.reconsider}).Draw(m.t, "veto")(m.current()))
	}
}

// pass lets time pass, and then sends what may be sent.
func (m *failuresModel) pass(d time.Duration) {
	if m.now = m.now.Add(d); !m.now.Before(m.wakes) {
		m.resume()
	}
	n := m.room(min(5, len(m.waiting)), m.current().inFlight)
	m.open, m.waiting = append(m.open, m.waiting[:n]...), m.waiting[n:]
	m.sent += n
}

func (m *failuresModel) answered() {
	m.succeed(m.now)
	m.act(m.settle())
	m.act(m.review(m.current()))
}

func (m *failuresModel) deliver() {
	if len(m.open) > 0 {
		m.open = m.open[1:]
		m.delivered++
		m.answered()
	}
}

func (m *failuresModel) failOn(f Failure, n int) {
	if n = min(n, len(m.open)); n > 0 {
		first := m.open[0]
		m.failed, m.open = append(m.failed, m.open[:n]...), m.open[n:]
		m.act(m.reject(f, first, n, m.current()))
	}
}

func TestEveryDurableEventIsDeliveredOrReportedAfterAnyFailures(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		m := newFailuresModel(t)
		for range 100 {
			m.pass(time.Duration(rapid.IntRange(0, 90).Draw(t, "seconds")) * time.Second)
			rapid.SampledFrom([]func(){
				func() { m.failOn(thrown, 1) },
				func() { m.failOn(crashed, modelEvents) },
				m.deliver,
				func() { m.failOn(Failure{Unsupported, ErrTooLarge}, 1) },
				func() { m.act(m.miss(Failure{Hard, errors.New("no object")}, m.current())) },
				func() { m.present = m.now },
			}).Draw(t, "outcome")()
		}
		for range 2 * modelEvents {
			m.pass(5 * time.Second)
			m.deliver()
		}
		if m.delivered+m.reported != modelEvents {
			t.Fatalf("%d delivered and %d reported: %+v", m.delivered, m.reported, m.failures)
		}
	})
}

func TestSubscriberThatKeepsAnsweringIsNeverSentARepeatOrJudgedFailing(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		m := newFailuresModel(t)
		for range modelEvents {
			for range rapid.IntRange(1, 20).Draw(t, "earlier replies on its connection") {
				due := time.Duration(rapid.IntRange(0, 30).Draw(t, "seconds")) * time.Second
				m.pass(due)
				err := m.unanswered(due, time.Minute, m.current())
				if c, _ := m.condition(m.now, modelEvents, m.inFlight); err != nil || c != healthy || m.failing() {
					t.Fatalf("%v, condition %v: %+v", err, c, m.failures)
				}
			}
			m.deliver()
		}
		if m.sent != modelEvents || m.delivered != modelEvents {
			t.Fatalf("%d sent and %d delivered", m.sent, m.delivered)
		}
	})
}
