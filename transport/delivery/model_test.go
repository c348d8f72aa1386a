package delivery

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"floe/fsm"
	"floe/scripts/floetest/virtual"
	"floe/topics"
)

var (
	simulationCount = flag.Int("simulations", 40, "how many histories TestEveryConfirmedEventIsAccountedFor draws")
	simulationSeed  = flag.Uint64("seed", 1, "the seed of the first history; the others count up")
)

// A seed fixes the draws, but not the order of maps and goroutines, so a failure prints its steps.
func TestEveryConfirmedEventIsAccountedFor(t *testing.T) {
	for i := range uint64(*simulationCount) {
		seed := *simulationSeed + i
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			virtual.Test(t, func(t *testing.T) {
				m := newModel(t, seed)
				for range 150 {
					m.step()
				}
				m.deliverAll()
				m.checkNothingIsLeft()
			})
		})
	}
}

// model records which events three hubs owe to each receiver. Events are numbered in the order of their publishing.
// A confirmed durable event stays owed until it is acknowledged or too old, or a user removes its receiver by name. The
// only exceptions are a UUID that floe has removed, and a node without spare room.
type model struct {
	t      *testing.T
	random *rand.Rand
	steps  []string

	cluster  *fakeGroup
	nodes    []*modelNode
	down     *modelNode // usually nil
	accounts []*account
	events   []modelEvent

	// faulty is set if the history may have faults. Otherwise ordinary events are owed too.
	faulty bool
	// repeatable counts the events that were published before the end of the last fault.
	repeatable int
}

type modelEvent struct {
	published time.Time
	durable   bool
}

// account is the model of one receiver.
type account struct {
	Recipient
	topic  string
	exists bool

	owed     map[int]bool // it must get these events
	offered  map[int]bool // it may get these events
	received map[int]bool
}

func (a *account) isGroup() bool { return a.Identity.Category == topics.GroupCategory }

func (a *account) String() string { return a.Identity.Name }

var modelTopics = []string{"a", "b"}

const modelUUID = "6f1c1f0e-8a57-4c52-9d1e-2b7c0a5e4f31"

func newModel(t *testing.T, seed uint64) *model {
	m := &model{t: t, random: rand.New(rand.NewPCG(seed, 0)), cluster: newGroup(), faulty: seed%3 != 0}
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("repeat with -simulations 1 -seed %d; the steps were:\n%s", seed, strings.Join(m.steps, "\n"))
		}
	})

	m.cluster.create(modelTopics...)
	m.makeTopicsDurable()
	m.openAccount("a", Recipient{Identity: topics.GroupIdentity("group1")})
	m.openAccount("a", Recipient{Identity: topics.GroupIdentity("group2")})
	m.openAccount("a", Recipient{Identity: topics.GroupIdentity("group3")})
	m.openAccount("a", Recipient{Identity: topics.Identity{Name: "ice1"}})
	m.openAccount("a", Recipient{Identity: topics.Identity{Name: "topic.link1"}, Link: true})
	m.openAccount("b", Recipient{Identity: topics.Identity{Name: "ice2"}})
	m.openAccount("b", Recipient{Identity: topics.Identity{Name: "ice3"}})
	m.openAccount("b", Recipient{Identity: topics.Identity{Name: modelUUID}})
	m.openAccount("b", Recipient{Identity: topics.Identity{Name: "topic.link2"}, Link: true})

	for _, name := range []string{"n1", "n2", "n3"} {
		m.nodes = append(m.nodes, newModelNode(m, name))
	}
	return m
}

func (m *model) openAccount(topic string, to Recipient) {
	a := &account{Recipient: to, topic: topic, owed: map[int]bool{}, offered: map[int]bool{}, received: map[int]bool{}}
	m.accounts = append(m.accounts, a)
	m.addReceiver(a)
}

func (m *model) accountNamed(name string) *account {
	for _, a := range m.accounts {
		if a.Identity.Name == name {
			return a
		}
	}
	panic("no receiver is named " + name)
}

// notePublished records an event. A publish that was not confirmed may be delivered or not.
func (m *model) notePublished(topic string, e modelEvent, confirmed bool) {
	number := len(m.events)
	m.events = append(m.events, e)

	safe := e.durable || !m.faulty
	for _, a := range m.accounts {
		if a.topic != topic || !a.exists {
			continue
		}
		a.offered[number] = true
		if confirmed && safe {
			a.owed[number] = true
		}
	}
}

func (m *model) noteReceived(a *account, number int) {
	if !a.offered[number] {
		m.t.Fatalf("%s got event %d, which was not published for it", a, number)
	}
	if a.received[number] && number >= m.repeatable {
		m.t.Fatalf("%s got event %d twice without a fault", a, number)
	}

	a.received[number] = true
	delete(a.owed, number)
}

func (m *model) noteFault() { m.repeatable = len(m.events) }

// noteExpired cancels the debts that the current policies allow the hubs to drop.
func (m *model) noteExpired() {
	for _, a := range m.accounts {
		maxAge := m.policy(a.topic).MaxAge
		maps.DeleteFunc(a.owed, func(number int, _ bool) bool {
			return maxAge > 0 && time.Since(m.events[number].published) > maxAge
		})
	}
}

func (m *model) policy(topic string) fsm.Policy { return m.cluster.View().PolicyOf(topic) }

// commit changes the replicated state, and lets the hubs follow.
func (m *model) commit(op fsm.Op) {
	m.noteExpired()
	if _, err := m.cluster.Commit(op); err != nil {
		m.t.Fatalf("%+v: %v", op, err)
	}

	for _, n := range m.nodes {
		if n != m.down {
			n.hub.sweep()
		}
	}
	virtual.Wait()
}

func (m *model) log(format string, args ...any) {
	m.steps = append(m.steps, time.Now().Format("04:05.000 ")+fmt.Sprintf(format, args...))
}

func (m *model) oneIn(n int) bool { return m.random.IntN(n) == 0 }

func drawOne[T any](m *model, choices ...T) T { return choices[m.random.IntN(len(choices))] }
