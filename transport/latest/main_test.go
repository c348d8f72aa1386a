package latest

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"floe/fsm"
	"floe/scripts/floetest/fakecluster"
	"floe/topics"
	"floe/transport/ice/proto"
)

// newCluster returns a cluster whose topics all have the policy.
func newCluster(t testing.TB, id string, names ...string) *fakecluster.Cluster {
	c := fakecluster.New(fsm.New(fsm.Config{}))
	commit(t, c, fsm.Init{ClusterID: id, Instance: "IceStorm", Version: fsm.ProgramVersion}, setLatest(">"))
	for _, name := range names {
		commit(t, c, fsm.CreateTopic{Name: name})
	}
	return c
}

func setLatest(pattern string) fsm.Op {
	return fsm.SetPolicy{Policy: fsm.Policy{Pattern: pattern, Latest: true}}
}

func commit(t testing.TB, c *fakecluster.Cluster, ops ...fsm.Op) {
	t.Helper()
	for _, op := range ops {
		if _, err := c.Commit(op); err != nil {
			t.Fatal(err)
		}
	}
}

// event makes an event from "KEY.OPERATION=PAYLOAD".
func event(text string) Value {
	name, payload, _ := strings.Cut(text, "=")
	key, operation, _ := strings.Cut(name, ".")
	encaps, start := proto.BeginEncapsulation(nil, proto.Encoding11)
	encaps = proto.EndEncapsulation(append(encaps, payload...), start)
	return Value{Tail: proto.AppendTail(nil, operation, proto.ModeNormal, proto.NewContext(map[string]string{keyEntry: key}), encaps)}
}

// textOf reverses event.
func textOf(v Value) string {
	parts, _ := proto.ParseTail(v.Tail)
	key, _ := parts.Context.Lookup(keyEntry)
	return fmt.Sprintf("%s.%s=%s", key, parts.Operation, parts.Encaps[6:])
}

func textsOf(values []Value) string {
	var texts []string
	for _, v := range values {
		texts = append(texts, textOf(v))
	}
	return strings.Join(texts, " ")
}

// testStore is a store whose clock the test sets.
type testStore struct {
	*Store
	t    testing.TB
	now  *time.Duration
	seen []Value // by a subscriber of all topics that keeps up
}

// newTestStore returns a store of the era with that number, which is also its origin.
func newTestStore(t testing.TB, view func() *fsm.View, now *time.Duration, number int) *testStore {
	s := &testStore{t: t, now: now}
	s.Store = NewStore(Config{View: view, elapsed: func() time.Duration { return *now }, era: era(number), origin: origin(number)})
	readers := map[Topic]*Reader{}
	s.Watch(func(t Topic, _ any) {
		if readers[t] == nil {
			readers[t] = new(Reader)
		}
		s.seen, _ = s.Read(s.seen, readers[t], t, everything)
	})
	return s
}

var everything = Batch{Values: math.MaxInt, Bytes: math.MaxInt}

func (s *testStore) target(topic string) Target { return Target{ID: s.id(topic), Name: topic} }

func (s *testStore) id(topic string) topics.ID { return s.config.View().Graph.ID(topic) }

// put publishes events, a millisecond apart.
func (s *testStore) put(topic string, events ...string) {
	s.t.Helper()
	for _, text := range events {
		*s.now += time.Millisecond
		if _, err := s.Put(s.target(topic), event(text), nil); err != nil {
			s.t.Fatalf("publish %.50s: %v", text, err)
		}
	}
}

func (s *testStore) wantValues(topic, want string) {
	s.t.Helper()
	if got := textsOf(s.Values(s.id(topic))); got != want {
		s.t.Errorf("topic %s has %q, want %q", topic, got, want)
	}
}

// wantSeen checks what that subscriber has got since the last call.
func (s *testStore) wantSeen(want string) {
	s.t.Helper()
	if got := textsOf(s.seen); got != want {
		s.t.Errorf("the subscriber got %q, want %q", got, want)
	}
	s.seen = nil
}

// testStream connects an outlet to an inlet, and carries frames when the test says so.
type testStream struct {
	t      testing.TB
	outlet *outlet
	inlet  *inlet
	bytes  int // from the outlet
}

// connect returns a stream that gives the values of one store to another.
func connect(from, to *testStore) *testStream {
	from.t.Helper()
	o, first := from.addOutlet()
	i, err := to.addInlet(from.journal.node, first)
	if err != nil {
		from.t.Fatal(err)
	}
	return &testStream{t: from.t, outlet: o, inlet: i}
}

// connectAll connects each store to each other. The first must have the greatest era, or all the same.
func connectAll(stores ...*testStore) (all []*testStream) {
	for _, from := range stores {
		for _, to := range stores {
			if from != to {
				all = append(all, connect(from, to))
			}
		}
	}
	carry(all...)
	return all
}

// carry passes frames until the streams have none.
func carry(streams ...*testStream) {
	for busy := true; busy; {
		busy = false
		for _, s := range streams {
			requests, values := s.pass(s.inlet, s.outlet), s.pass(s.outlet, s.inlet)
			s.bytes += values
			busy = busy || requests+values > 0
		}
	}
}

func (s *testStream) pass(from, to streamEnd) (bytes int) {
	s.t.Helper()
	frame, err := from.next(nil)
	if err == nil && len(frame) > 0 {
		err = to.handle(frame)
	}
	if err != nil {
		s.t.Fatal(err)
	}
	return len(frame)
}

func (s *testStream) close() {
	s.outlet.close()
	s.inlet.close()
}

// without returns the streams that neither begin nor end at a store, and closes the others.
func without(streams []*testStream, gone *testStore) []*testStream {
	return slices.DeleteFunc(slices.Clone(streams), func(s *testStream) bool {
		ends := s.outlet.store == gone.Store || s.inlet.store == gone.Store
		if ends {
			s.close()
		}
		return ends
	})
}
