package latest

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"floe/cluster/finding"
	"floe/fsm"
	"floe/scripts/floetest/fakecluster"
	"floe/scripts/floetest/virtual"
	"floe/topics/subject"
	"floe/transport/ice/proto"
)

// startStores returns stores of one cluster with the topics a and b. The first has the greatest era.
func startStores(t *testing.T, count int) (*fakecluster.Cluster, []*testStore) {
	c, now := newCluster(t, "c", "a", "b"), new(time.Duration)
	var stores []*testStore
	for i := range count {
		stores = append(stores, newTestStore(t, c.View, now, 100-i))
	}
	return c, stores
}

func startStore(t *testing.T) (*fakecluster.Cluster, *testStore) {
	c, stores := startStores(t, 1)
	return c, stores[0]
}

func TestTopicHoldsTheLastEventOfEachOperationAndKey(t *testing.T) {
	_, s := startStore(t)
	s.put("a", "k.go=1", "k.stop=2", "l.go=3", "k.go=4", ".kgo=5")
	s.wantValues("a", "k.stop=2 l.go=3 k.go=4 .kgo=5")
	s.wantValues("b", "")
	s.wantSeen("k.go=1 k.stop=2 l.go=3 k.go=4 .kgo=5")
	if got := s.Stats().Values; got != 4 {
		t.Errorf("%d values are counted, want 4", got)
	}
}

func TestValueGetsAnIDInPlaceOfThePublishers(t *testing.T) {
	_, s := startStore(t)
	first, _ := s.Put(s.target("a"), event("k.go=1"), nil)
	second, _ := s.Put(s.target("a"), Value{Tail: first.Tail}, nil)

	a, _ := proto.ParseTail(first.Tail)
	b, _ := proto.ParseTail(second.Tail)
	if b.Context.Len() != 3 || idOf(b.Context) == idOf(a.Context) || idOf(b.Context).stamp != second.stamp {
		t.Errorf("the contexts are %q and %q", a.Context, b.Context)
	}
	if growth := len(first.Tail) - len(event("k.go=1").Tail); growth > Overhead {
		t.Errorf("the id and the time take %d bytes, want at most %d", growth, Overhead)
	}
}

func TestValueHasTheTimeAtWhichItFirstReachedANode(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		_, s := startStore(t)
		far := newTestStore(t, newCluster(t, "far", "a").View, s.now, 7)
		timeAt := func(s *testStore, ev Value) string {
			v, err := s.Put(s.target("a"), ev, nil)
			if err != nil {
				t.Fatal(err)
			}
			time.Sleep(1500 * time.Millisecond)
			parts, _ := proto.ParseTail(v.Tail)
			text, _ := parts.Context.Lookup(timeEntry)
			return string(text)
		}

		withoutTime, _ := proto.ParseTail(event("old.go=").Tail)
		ofLastRelease := Value{}.stamped(&withoutTime, valueID{stamp{era: 1}, 1}, nil)
		got := []string{
			timeAt(s, event("k.go=")),
			timeAt(s, Value{Tail: s.seen[0].Tail}),
			timeAt(far, Value{Tail: s.seen[0].Tail, Linked: true}),
			timeAt(far, Value{Tail: event("ordinary.go=").Tail, Linked: true}),
			timeAt(far, Value{Tail: ofLastRelease.Tail, Linked: true}),
		}
		const first = "2000-01-01T00:00:00.000Z"
		if want := []string{first, first, first, "2000-01-01T00:00:04.500Z", ""}; !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}

type maxTail int

func (limit maxTail) MaxTail(int32) int { return int(limit) }

func TestPolicyWithAKeyTakesAMissingOneFromTheEvent(t *testing.T) {
	c, s := startStore(t)
	s.put("a", ".set=unkeyed")
	commit(t, c, fsm.SetPolicy{Policy: fsm.Policy{Pattern: ">", Latest: true, Key: "name"}})
	s.config.KeyOf = func(topic, parameter string, operation, encaps []byte) ([]byte, error) {
		switch string(operation) {
		case "set":
			return fmt.Appendf(nil, "%s/%s/%s", topic, parameter, encaps[6:7]), nil
		case "reset":
			return nil, nil
		}
		return nil, errors.New("unknown operation")
	}

	keyless := func(text string) Value {
		parts, _ := proto.ParseTail(event(text).Tail)
		return Value{Tail: withEntries(&parts, entry{name: keyEntry})}
	}
	to := Target{ID: s.id("a"), Name: "a", Key: "name", Limit: maxTail(620)}
	for _, row := range []struct {
		to    Target
		event Value
		want  error
	}{
		{to, keyless(".set=x1"), nil},
		{to, keyless(".set=y1"), nil},
		{to, keyless(".set=x2"), nil},
		{to, keyless(".reset="), nil},
		{to, event("own.other="), nil},
		{to, keyless(".other="), ErrNoKey},
		{to, keyless(".ice_ping="), ErrNoValue},
		{to, keyless(".set=" + strings.Repeat("z", 600)), ErrTooLarge},
		{s.target("a"), keyless(".set=before the change"), ErrNoValue},
	} {
		if _, err := s.Put(row.to, row.event, nil); !errors.Is(err, row.want) {
			t.Errorf("%.20s: got %v, want %v", textOf(row.event), err, row.want)
		}
	}
	s.wantValues("a", "a/name/y.set=y1 a/name/x.set=x2 .reset= own.other=")
	if problems := s.Findings().Problems(); len(problems) != 2 || !strings.Contains(problems[1], "--key cannot be read from it: unknown operation") {
		t.Errorf("the problems are %q", problems)
	}
}

func TestCallsThatCheckAProxyAreNoValues(t *testing.T) {
	_, s := startStore(t)
	for _, operation := range []string{"ice_ping", "ice_isA", "ice_id", "ice_ids"} {
		if _, err := s.Put(s.target("a"), event("."+operation+"="), nil); !errors.Is(err, ErrNoValue) {
			t.Errorf("%s: got %v, want %v", operation, err, ErrNoValue)
		}
	}
	s.wantValues("a", "")
}

func TestEndOfThePolicyOrTheTopicClearsTheValuesOnAnAbsentNodeToo(t *testing.T) {
	for name, ops := range map[string][]fsm.Op{
		"policy": {fsm.DropPolicy{Pattern: ">"}, setLatest(">")},
		"topic":  {fsm.DestroyTopic{Name: "a"}, fsm.CreateTopic{Name: "a"}},
	} {
		t.Run(name, func(t *testing.T) {
			c, present := startStore(t)
			before := c.View()
			absent := newTestStore(t, func() *fsm.View { return before }, present.now, 1)
			streams := connectAll(present, absent)
			absent.put("a", "k.go=old")
			carry(streams...)
			present.wantValues("a", "k.go=old")

			commit(t, c, ops...)
			present.refresh()
			carry(connect(absent, present))
			present.wantValues("a", "")
			if stats := present.Stats(); stats.Values != 0 || stats.Bytes != 0 || len(present.Matching(">")) != 0 {
				t.Errorf("left over: %+v, %v", stats, present.Matching(">"))
			}
		})
	}
}

func TestValuesStayWhileOnePolicyReplacesAnother(t *testing.T) {
	c, s := startStore(t)
	s.put("a", "k.go=1")
	s.put("b", "k.go=2")
	commit(t, c, setLatest("a"), fsm.DropPolicy{Pattern: ">"})
	s.wantValues("a", "k.go=1")
	s.wantValues("b", "")
	if _, err := s.Put(s.target("b"), event("k.go=3"), nil); !errors.Is(err, ErrNoValue) {
		t.Errorf("without the policy: got %v, want %v", err, ErrNoValue)
	}
}

func TestNodeThatJoinsAnotherClusterDropsItsValuesAndStreams(t *testing.T) {
	current, s := startStore(t)
	s.put("a", "k.go=1")
	o, _ := s.addOutlet()

	other := *current.View()
	other.ClusterID = "second"
	s.config.View = func() *fsm.View { return &other }
	s.wantValues("a", "")
	if _, err := o.next(nil); !errors.Is(err, errEnded) {
		t.Errorf("its stream: got %v, want %v", err, errEnded)
	}
}

func TestFullMemoryHasAReserveForHeldKeysAndSmallTopics(t *testing.T) {
	_, s := startStore(t)
	s.config.Limit = 200_000
	large := strings.Repeat("x", 60_000)
	wantRefusal := func(topic, text string) {
		t.Helper()
		before := textsOf(s.Values(s.id(topic)))
		if _, err := s.Put(s.target(topic), event(text), nil); !errors.Is(err, ErrFull) || textsOf(s.Values(s.id(topic))) != before {
			t.Errorf("%.10s: got %v, want %v and no change", text, err, ErrFull)
		}
	}

	s.put("a", "1.go="+large, "2.go="+large, "3.go="+large)
	s.wantFinding("", "")
	s.put("b", "k.go=", "k.go="+large)
	s.wantFinding(finding.Advice, `largest topic is now "a"`)
	s.put("b", "new.go=")
	wantRefusal("a", "4.go=")
	wantRefusal("b", "l.go="+large)

	s.put("a", "1.go="+large+large, "2.stop="+large)
	wantRefusal("a", "3.go="+large+large)
	s.config.Limit = 1
	wantRefusal("b", "l.go=")
	s.Copy(s.target("b"), *valueOf(s.Values(s.id("a")), "3.go"), nil)

	problems := strings.Join(s.Findings().Problems(), "\n")
	for _, want := range []string{`topic "b" has refused`, `largest topic is now "a"`, "--queue-memory", "5 such refusals"} {
		if !strings.Contains(problems, want) {
			t.Errorf("the status lacks %q: %s", want, problems)
		}
	}
	*s.now += refusalShown
	if found, stats := s.Findings(), s.Stats(); len(found.Problems()) != 0 || stats.Refused[Full] != 5 {
		t.Errorf("later: %v, %+v", found, stats)
	}
}

func TestSmallUpdateOfAHeldKeyIsAcceptedBeyondTheReserve(t *testing.T) {
	_, s := startStore(t)
	s.put("a", "k.mode=go")
	s.config.Limit = 1
	s.put("a", "k.mode=stop", "k.mode="+strings.Repeat("x", 512))
	for i := 1; i < usualOperations; i++ {
		s.put("a", fmt.Sprintf("k.operation%d=", i))
	}
	s.put("a", "k.operation1=longer")

	for _, text := range []string{"k.further=", "k.mode=" + strings.Repeat("x", smallUpdate)} {
		if _, err := s.Put(s.target("a"), event(text), nil); !errors.Is(err, ErrFull) {
			t.Errorf("%.10s: got %v, want %v", text, err, ErrFull)
		}
	}
}

func TestChangeOfTheViewFreesTheValuesOfDestroyedTopicsWithoutVisitingTheOthers(t *testing.T) {
	c, s := startStore(t)
	s.put("a", "k.go=1")
	s.put("b", "k.go=1")
	s.refresh()
	s.refresh()
	checked := s.topics[s.id("a")].checked

	commit(t, c, fsm.CreateTopic{Name: "brief"})
	s.put("brief", "k.go=1")
	commit(t, c, fsm.DestroyTopic{Name: "brief"})
	s.refresh()
	if len(s.topics) != 2 || s.topics[s.id("a")].checked != checked {
		t.Errorf("%d topics are left, and a was visited: %t", len(s.topics), s.topics[s.id("a")].checked != checked)
	}

	commit(t, c, fsm.DestroyTopic{Name: "b"})
	s.refresh()
	if got := s.Stats().Values; got != 1 {
		t.Errorf("%d values are left, want 1", got)
	}
}

func TestFrozenNodeHearsTheOthersAndThenRefusesOnlyTheKeysThatTheyHaveWritten(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		_, stores := startStores(t, 2)
		frozen, other := stores[0], stores[1]
		streams := connectAll(frozen, other)
		other.put("a", "own.go=before")
		carry(streams...)
		*frozen.now += checkEvery
		frozen.watchForPauses(true)
		*frozen.now += 3 * time.Second
		other.put("a", "k.stop=new")

		refusal := make(chan error)
		go func() {
			_, err := frozen.Put(frozen.target("a"), event("k.go=old"), nil)
			refusal <- err
		}()
		virtual.Wait()
		carry(streams...)
		if err := <-refusal; !errors.Is(err, ErrOutdated) {
			t.Errorf("got %v, want %v", err, ErrOutdated)
		}
		frozen.put("a", "own.go=1")

		*frozen.now += afterPause / 2
		frozen.watchForPauses(true)
		*frozen.now += afterPause / 2
		frozen.put("a", "k.go=current")
		frozen.wantValues("a", "k.stop=new own.go=1 k.go=current")
	})
}

func TestOldEventOfAFrozenNodeThatHearsNobodyDoesNotWin(t *testing.T) {
	_, stores := startStores(t, 2)
	frozen, other := stores[0], stores[1]
	streams := connectAll(frozen, other)
	frozen.watchForPauses(true)
	*frozen.now += 3 * time.Second
	other.put("a", "k.mode=new")

	for range catchUpTime/checkEvery + 1 {
		frozen.watchForPauses(true)
		*frozen.now += checkEvery
	}
	frozen.put("a", "k.mode=old")
	carry(streams...)
	frozen.wantValues("a", "k.mode=new")
	other.wantValues("a", "k.mode=new")
}

func TestIdleNodeWithoutThePolicyIsNotTakenForFrozen(t *testing.T) {
	_, stores := startStores(t, 2)
	streams := connectAll(stores...)
	*stores[0].now += time.Hour
	stores[1].put("a", "k.stop=1")
	carry(streams...)
	stores[0].put("a", "k.stop=2")
	stores[0].wantValues("a", "k.stop=2")
}

func TestLateOperationIsFollowedByTheNewerOnesOfItsKey(t *testing.T) {
	_, stores := startStores(t, 2)
	streams := connectAll(stores...)
	stores[0].put("a", "k.release=1")
	stores[1].put("a", "k.stop=2", "other.stop=3")
	carry(streams...)
	stores[1].wantSeen("k.stop=2 other.stop=3 k.release=1 k.stop=2")
}

func TestCopyKeepsItsStampAndCrossesNoOtherLink(t *testing.T) {
	_, s := startStore(t)
	s.put("a", "old.go=1")
	s.put("b", "old.go=newer")
	s.put("a", "k.go=4")

	s.seen = nil
	for _, v := range slices.Repeat(s.Values(s.id("a")), 2) {
		s.Copy(s.target("b"), v, nil)
	}
	s.wantSeen("k.go=4")
	s.wantValues("b", "old.go=newer k.go=4")
	if v := s.Values(s.id("b"))[1]; !v.Linked {
		t.Error("the copy may cross another link")
	}
}

func TestRepeatOfALinkReplacesNoNewerValueOfAnySite(t *testing.T) {
	now := new(time.Duration)
	site := func(id string, number int) *testStore {
		return newTestStore(t, newCluster(t, id, "a").View, now, number)
	}
	hub, east, west := site("hub", 1), site("east", 2), site("west", 3)
	forward := func(from *testStore) {
		for _, v := range from.Values(from.id("a")) {
			_, _ = hub.Put(hub.target("a"), Value{Tail: v.Tail, Linked: true}, nil)
		}
	}

	east.put("a", "k.mode=east")
	west.put("a", "k.mode=west")
	forward(east)
	forward(west)
	forward(east)
	hub.put("a", "k.mode=hub")
	forward(west)
	hub.wantSeen("k.mode=east k.mode=west k.mode=hub")

	east.put("a", "k.mode=again")
	forward(east)
	hub.wantValues("a", "k.mode=again")
}

func TestMatchingFindsExactlyTheTopicsOfAPattern(t *testing.T) {
	names := []string{"a", "a.b", "a.b.c", "a.c", "b.b", "a b", "*", "a.gone.c"}
	c := newCluster(t, "c", append(names, "a.empty", "a.gone")...)
	s := newTestStore(t, c.View, new(time.Duration), 1)
	for _, name := range append(names, "a.gone") {
		s.put(name, "k.go=1")
	}
	commit(t, c, fsm.DestroyTopic{Name: "a.gone"})
	s.refresh()

	for _, pattern := range []string{">", "*", "a", "a.>", "a.*", "*.b", "*.b.>", "a%20b", "c", "a.b.c.d"} {
		var got []string
		for _, topic := range s.Matching(pattern) {
			got = append(got, topic.Name)
		}
		want := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return !subject.Matches(pattern, subject.Append(nil, name)) })
		if slices.Sort(got); !slices.Equal(got, slices.Sorted(slices.Values(want))) {
			t.Errorf("%s: got %q, want %q", pattern, got, want)
		}
	}
}

func TestReplacedValuesLeaveNoMemory(t *testing.T) {
	_, s := startStore(t)
	for i := range 10_000 {
		s.put("a", fmt.Sprintf("%d.go=1", i%10))
	}
	if inStore, inTopic := len(s.changes.list), len(s.topics[s.id("a")].changes.list); inStore > 21 || inTopic > 21 {
		t.Errorf("the lists have %d and %d changes for 10 values", inStore, inTopic)
	}
}

func BenchmarkPut(b *testing.B) {
	s := NewStore(Config{View: newCluster(b, "c", "a").View})
	id := Target{ID: s.config.View().Graph.ID("a")}
	var events []Value
	for i := range 1000 {
		events = append(events, event(fmt.Sprintf("%d.go=%0100d", i, i)))
	}
	for i := 0; b.Loop(); i++ {
		_, _ = s.Put(id, events[i%len(events)], nil)
	}
}

func TestRepeatOfALinkReplacesItsLateBacklog(t *testing.T) {
	now := new(time.Duration)
	source, target := newTestStore(t, newCluster(t, "near", "a").View, now, 1), newTestStore(t, newCluster(t, "far", "a").View, now, 2)
	source.put("a", "k.mode=new", "k.stop=new", "l.stop=new")

	backlog := []Value{event("k.mode=old"), event("k.stop=old"), event("l.go=old")}
	for _, v := range slices.Concat(source.seen, backlog, source.seen) {
		_, _ = target.Put(target.target("a"), Value{Tail: v.Tail, Linked: true}, nil)
	}
	target.wantValues("a", "l.go=old k.mode=new k.stop=new l.stop=new")
}

func TestSubjectLeadsToATopicThatWasCreatedAgain(t *testing.T) {
	c, s := startStore(t)
	s.put("a", "k.go=old")
	commit(t, c, fsm.DestroyTopic{Name: "a"}, fsm.CreateTopic{Name: "a"})
	s.put("a", "k.go=new")
	s.refresh()
	if got := s.Matching("a"); len(got) != 1 || got[0].ID() != s.id("a") {
		t.Errorf("got %v, want the id %d", got, s.id("a"))
	}

	commit(t, c, fsm.DestroyTopic{Name: "a"})
	s.refresh()
	if len(s.subjects.children) != 0 || len(s.Findings()) != 0 {
		t.Errorf("left over: %v, %v", s.subjects.children, s.Findings())
	}
}
