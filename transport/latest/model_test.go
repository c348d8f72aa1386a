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

	hasWrongClocks, hasFullMemory bool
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
			m := &model{t: t, random: rand.New(rand.NewPCG(uint64(seed), 0)), hasWrongClocks: seed%2 == 1, hasFullMemory: seed%5 == 2}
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
		n.send(fmt.Sprintf("%s.%s=%0*d", drawOne(m, modelKeys), drawOne(m, modelOperations), m.random.IntN(9), m.published))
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
		isOrderedByWrongClocks := m.hasWrongClocks && len(m.near.savedIn[number]) > 0
		if far.numbers[name] < number && !m.near.doubtful[far.numbers[name]] && !m.near.doubtful[number] && !isOrderedByWrongClocks {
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
		for _, p := range n.plain {
			if !p.got.equal(held) {
				m.fail("a subscriber at %s ends on %v, want %v", n, p.got, held)
			}
		}
		n.checkLocalLink(held)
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

func (n *modelNode) checkLocalLink(source *state) {
	s, copied := n.site, newState()
	values := n.store.Values(s.copy.ID)
	copied.add(values...)
	for name, number := range source.numbers {
		if s.linkedAt == 0 || copied.numbers[name] >= number {
			continue
		}
		if v := valueOf(values, name); v == nil || !s.mayLose(number, *v) {
			s.model.fail("the target of the local link has %v at %s, and its source %v", copied, n, source)
		}
	}
}

func valueOf(values []Value, name string) *Value {
	for i := range values {
		if held, _ := nameAndNumber(values[i]); held == name {
			return &values[i]
		}
	}
	return nil
}

// lostToAnotherEra is mayLose for the value that a slot ends on.
func (s *site) lostToAnotherEra(name string, number int) bool {
	v := valueOf(s.nodes[0].values(), name)
	return v != nil && s.mayLose(number, *v)
}

// mayLose reports whether an older value may win against an event. One of them must have come from a file of another era. With
// right clocks, no node may have saved the event in place of that value.
func (s *site) mayLose(number int, winner Value) bool {
	_, older := nameAndNumber(winner)
	if s.doubtful[number] || s.doubtful[older] {
		return true
	}

	inOtherEra := slices.ContainsFunc(s.savedIn[number], func(e era) bool { return e != winner.stamp.era })
	acrossEras := inOtherEra || len(s.savedIn[older]) > 0 && (winner.restored || s.model.hasWrongClocks)
	return acrossEras && (s.model.hasWrongClocks || !s.savedAfter[number][older])
}

// accept publishes an event that the node has read.
func (n *modelNode) accept(text string) {
	s := n.site
	v, err := n.store.Put(s.topic, event(text), nil)
	s.model.log("%s accepts %s: %v", n, text, err)

	mayBeOld := s.model.now < n.resumed+catchUpTime+afterPause+2*modelTick
	key, _, _ := strings.Cut(text, ".")
	isNewKey := n.store.topics[s.topic.ID].keys[key] == nil
	if err != nil && !(mayBeOld && errors.Is(err, ErrOutdated)) && !(isNewKey && errors.Is(err, ErrFull)) {
		s.model.fail("%s refuses %s: %v", n, text, err)
	}
	if err != nil {
		return
	}

	if n.isLinked() {
		n.store.Copy(s.copy, v, nil)
	}

	name, number := nameAndNumber(v)
	if mayBeOld {
		s.doubtful[number] = true
	} else {
		s.last[name] = number
	}
}

// forgetLost excuses the values of an ended process that neither a disk nor another process has.
func (s *site) forgetLost(held *state) {
	remaining := map[string]int{}
	for _, n := range s.nodes {
		for _, has := range []*state{n.holds(), n.saved()} {
			for name, number := range has.numbers {
				remaining[name] = max(remaining[name], number)
			}
		}
	}

	for name, number := range held.numbers {
		if remaining[name] < number {
			s.hasLost = true
			s.last[name] = min(s.last[name], remaining[name])
			if s.doubtful[remaining[name]] {
				delete(s.last, name)
			}
		}
	}
}

// savedByMajority returns, for each slot, the greatest number that a majority of the disks have reached.
func (s *site) savedByMajority() map[string]int {
	all, floor := map[string][]int{}, map[string]int{}
	for _, n := range s.nodes {
		for name, number := range n.saved().numbers {
			all[name] = append(all[name], number)
		}
	}

	for name, numbers := range all {
		slices.Sort(numbers)
		if i := len(numbers) - len(s.nodes)/2 - 1; i >= 0 {
			floor[name] = numbers[i]
		}
	}
	return floor
}

// values returns the values in the node's memory, also those that it withholds.
func (n *modelNode) values() (all []Value) {
	if n.store == nil {
		return nil
	}

	if f := n.store.journal.unloaded; f != nil {
		all = valuesOf(f.values, n.site.topic)
	}
	if t := n.store.topics[n.site.topic.ID]; t != nil {
		for _, k := range t.keyList {
			for _, slot := range k.slots() {
				all = append(all, slot.value)
			}
		}
	}
	return all
}

func valuesOf(all []savedValue, of Target) (values []Value) {
	for _, saved := range all {
		if saved.topic.id == of.ID {
			values = append(values, saved.value)
		}
	}
	return values
}

func (n *modelNode) holds() *state {
	held := newState()
	held.add(n.values()...)
	return held
}

func (n *modelNode) saved() *state {
	f, err := n.disk.read()
	if err != nil {
		n.site.model.fail("%s cannot read its files: %v", n, err)
	}

	saved := newState()
	saved.add(valuesOf(f.values(), n.site.topic)...)
	return saved
}
