package latest

import (
	"errors"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"floe/topics"
)

var modelSeeds = flag.Int("seeds", 150, "the number of runs of the model")

// The model runs the real stores, feeds, inlets and outlets of two sites in virtual time; see model_site_test.go. The payload of
// each event is its number, so the last event of a slot has the greatest.
type model struct {
	t      *testing.T
	random *rand.Rand
	now    time.Duration
	steps  []string

	near, far *site // near has a link to far
	published int
}

const (
	modelTick = 20 * time.Millisecond
	// Events of one key on different nodes are this far apart, which is more than the error of the shared clock.
	modelGap = 300 * time.Millisecond
)

var (
	modelKeys       = []string{"arm", "base"}
	modelOperations = []string{"go", "stop", "release"}
)

func TestEverySubscriberEndsOnTheLastValueOnceFaultsEnd(t *testing.T) {
	seeds := *modelSeeds
	if testing.Short() {
		seeds /= 10
	}

	for seed := range seeds {
		t.Run(strconv.Itoa(seed), func(t *testing.T) {
			m := &model{t: t, random: rand.New(rand.NewPCG(uint64(seed), 0))}
			m.near, m.far = newSite(m, "near", 3), newSite(m, "far", 2)
			m.near.linkTo(m.far)
			m.run(time.Second)

			for range 60 {
				m.step()
			}
			m.endFaults()
			m.near.check()
			m.far.check()
			m.checkLinkHasCarriedAll()

			m.checkRepeatsLeaveTheFarSitesOwnValues()
		})
	}
}

func (m *model) log(format string, args ...any) {
	m.steps = append(m.steps, fmt.Sprintf("%v ", m.now)+fmt.Sprintf(format, args...))
}

func (m *model) fail(format string, args ...any) {
	m.t.Helper()
	m.t.Fatalf("%s\n%s", fmt.Sprintf(format, args...), strings.Join(m.steps, "\n"))
}

func (m *model) between(least, most time.Duration) time.Duration {
	return least + time.Duration(m.random.Int64N(int64(most-least)))
}

func drawOne[T any](m *model, all []T) T { return all[m.random.IntN(len(all))] }

func (m *model) run(d time.Duration) {
	for end := m.now + d; m.now < end; {
		m.now += modelTick
		m.near.tick()
		m.far.tick()
	}
}

func (m *model) step() {
	switch lot := m.random.IntN(10); {
	case lot < 5:
		m.publish(drawOne(m, m.near.nodes))
	case lot < 9:
		m.near.fault()
	default:
		m.far.mildFault()
	}
	m.run(drawOne(m, []time.Duration{0, modelTick, 3 * modelTick, modelGap, time.Second, 3 * time.Second}))
}

// publish sends a few events to a node. A fault may follow at once.
func (m *model) publish(n *modelNode) {
	m.run(modelGap)
	for range 1 + m.random.IntN(4) {
		m.published++
		n.send(fmt.Sprintf("%s.%s=%d", drawOne(m, modelKeys), drawOne(m, modelOperations), m.published))
		m.run(drawOne(m, []time.Duration{0, 0, modelTick}))
	}
}

func (m *model) endFaults() {
	m.log("faults end")
	m.near.heal()
	m.far.heal()
	m.run(15 * time.Second)
}

func (m *model) checkLinkHasCarriedAll() {
	near, far := m.near.nodes[0].holds(), m.far.nodes[0].holds()
	for name, number := range near.numbers {
		if far.numbers[name] < number && !m.near.doubtful[far.numbers[name]] && !m.near.doubtful[number] {
			m.fail("the far site has %v, and the near one %v", far.numbers, near.numbers)
		}
	}
	if !m.near.hasLost && !maps.Equal(near.newest, far.newest) {
		m.fail("the far site's keys end on %v, and the near one's on %v", far.newest, near.newest)
	}
}

func (m *model) checkRepeatsLeaveTheFarSitesOwnValues() {
	for _, key := range modelKeys {
		m.published++
		drawOne(m, m.far.nodes).send(fmt.Sprintf("%s.stop=%d", key, m.published))
	}
	m.run(time.Second)
	want := m.far.nodes[0].holds()

	for range 12 {
		m.near.fault()
		m.far.mildFault()
		m.run(m.between(0, 3*time.Second))
	}
	m.endFaults()
	m.far.check()
	if got := m.far.nodes[0].holds(); !got.equal(want) {
		m.fail("repeats have changed the far site's values from %v to %v", want, got)
	}
}

// state is what a subscriber ends on.
type state struct {
	numbers map[string]int    // by KEY.OPERATION
	newest  map[string]string // the last operation of each key
}

func newState() *state { return &state{numbers: map[string]int{}, newest: map[string]string{}} }

func nameAndNumber(v Value) (name string, number int) {
	name, payload, _ := strings.Cut(textOf(v), "=")
	number, _ = strconv.Atoi(payload)
	return name, number
}

func (s *state) add(values ...Value) {
	for _, v := range values {
		name, number := nameAndNumber(v)
		key, operation, _ := strings.Cut(name, ".")
		s.numbers[name] = number
		s.newest[key] = operation
	}
}

// equal reports whether s has all that want has. A subscriber may also have a value that a crash has taken from all nodes.
func (s *state) equal(want *state) bool {
	for name, number := range want.numbers {
		if s.numbers[name] != number {
			return false
		}
	}
	for key, operation := range want.newest {
		if _, held := want.numbers[key+"."+s.newest[key]]; held && s.newest[key] != operation {
			return false
		}
	}
	return true
}

// check compares the nodes and subscribers of a site with each other, and with what was published.
func (s *site) check() {
	m, held := s.model, s.nodes[0].holds()
	for _, n := range s.nodes {
		if got := n.holds(); !maps.Equal(got.numbers, held.numbers) || !maps.Equal(got.newest, held.newest) {
			m.fail("%s has %v, and %s has %v", n, got, s.nodes[0], held)
		}
		for _, got := range n.plain {
			if !got.equal(held) {
				m.fail("a subscriber at %s ends on %v, want %v", n, got, held)
			}
		}
	}
	for _, r := range s.receivers {
		if r.got != nil && !r.got.equal(held) {
			m.fail("Ice subscriber %d of %s ends on %v, want %v", r.serial, s.name, r.got, held)
		}
	}

	for name, number := range s.last {
		if held.numbers[name] < number && !s.lostToAnotherEra(name, number) {
			m.fail("%s ends on %s=%d, want %d", s.name, name, held.numbers[name], number)
		}
	}
	for key, operation := range held.newest {
		for _, other := range modelOperations {
			name, newest := key+"."+other, held.numbers[key+"."+operation]
			if number := held.numbers[name]; number > newest && number == s.last[name] && !s.lostToAnotherEra(key+"."+operation, number) {
				m.fail("%s ends on %s=%d, although %s=%d came later", s.name, operation, newest, name, number)
			}
		}
	}
}

// lostToAnotherEra reports whether an event was in a file, and a slot has a value of another era. Nothing can order those.
func (s *site) lostToAnotherEra(name string, number int) bool {
	for _, v := range s.nodes[0].values() {
		if held, _ := nameAndNumber(v); held == name {
			return slices.ContainsFunc(s.savedIn[number], func(e era) bool { return e != v.stamp.era })
		}
	}
	return false
}

// accept publishes an event that the node has read.
func (n *modelNode) accept(text string) {
	s := n.site
	v, err := n.store.Put(s.topic, event(text), nil)
	s.model.log("%s accepts %s: %v", n, text, err)

	mayBeOld := s.model.now < n.resumed+catchUpTime+afterPause+2*modelTick
	if err != nil && !(mayBeOld && errors.Is(err, ErrOutdated)) {
		s.model.fail("%s refuses %s: %v", n, text, err)
	}
	if err != nil {
		return
	}

	name, number := nameAndNumber(v)
	if mayBeOld {
		s.doubtful[number] = true
	} else {
		s.last[name] = number
	}
}

// forgetLost excuses the values that only a crashing node has.
func (s *site) forgetLost(crashing *modelNode) {
	for name, number := range crashing.holds().numbers {
		elsewhere := 0
		for _, n := range s.nodes {
			if n != crashing {
				elsewhere = max(elsewhere, n.holds().numbers[name])
			}
		}
		if elsewhere < number {
			s.hasLost = true
			s.last[name] = min(s.last[name], elsewhere)
			if s.doubtful[elsewhere] {
				delete(s.last, name)
			}
		}
	}
}

func (n *modelNode) values() []Value {
	if n.store == nil {
		return n.saved
	}
	return n.store.Values(n.site.topic)
}

func (n *modelNode) holds() *state {
	held := newState()
	held.add(n.values()...)
	return held
}

// subscribe adds a subscriber that its own node serves.
func (n *modelNode) subscribe(topic topics.ID) {
	n.store.Freeze(func() {
		got := newState()
		got.add(n.store.Values(topic)...)
		n.plain = append(n.plain, got)
	})
}
