package typed

import (
	"bytes"
	"errors"
	"fmt"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"floe/cluster/finding"
	"floe/fsm"
	"floe/scripts/floetest/needs"
	"floe/scripts/floetest/virtual"
	"floe/transport/ice/proto"
)

const definitions = `module M {
	struct S { byte b; } sequence<S> Ss;
	interface A { void set(byte a); idempotent void put(byte p); void many(Ss all); void more(Ss other); }
	interface B { void many(Ss ofB); }
}`

// node is a converter whose definitions a test can replace.
type node struct {
	*Converter
	view atomic.Pointer[fsm.View]
}

func newNode() *node {
	n := new(node)
	n.view.Store(new(fsm.View))
	n.Converter = New(n.view.Load, hclog.NewNullLogger())
	return n
}

func (n *node) load(text string, interfaces ...string) *node {
	n.view.Store(&fsm.View{Slice: &fsm.Slice{Files: []fsm.SliceFile{{Name: "m.ice", Text: text}}, Interfaces: interfaces}})
	return n
}

func encapsulate(parameters ...byte) []byte {
	b, start := proto.BeginEncapsulation(nil, proto.Encoding11)
	return proto.EndEncapsulation(append(b, parameters...), start)
}

// structs returns a call of many with n structs that have one value, and its JSON.
func structs(n int, value byte) (encaps []byte, json string) {
	item := fmt.Sprintf(`{"b":%d}`, value)
	json = `{"all":[` + strings.Repeat(item+",", n-1) + item + "]}"
	return encapsulate(append(proto.AppendSize(nil, n), bytes.Repeat([]byte{value}, n)...)...), json
}

// convert returns the whole JSON of an event, or the text of the error.
func convert(s *Session, subject, operation string, encaps []byte) string {
	out, large, err := s.AppendJSON([]byte("kept "), []byte(subject), []byte(operation), encaps)
	for large != nil && large.Len() > 0 {
		out = large.AppendNext(out)
	}
	if err != nil {
		out = append(out, err.Error()...)
	}
	text, kept := strings.CutPrefix(string(out), "kept ")
	if !kept {
		return "the buffer was overwritten"
	}
	return text
}

func TestResultsAreSharedOnlyBetweenEqualEvents(t *testing.T) {
	n := newNode().load(definitions, "A", "b=B")
	first, second := n.Session(), n.Session()
	for _, count := range []int{1, tinyEvent, 2 * smallEvent} {
		for _, s := range []*Session{&first, &second} {
			for _, c := range []struct {
				subject, operation string
				value              byte
				name               string
			}{
				{"t", "many", 1, "all"}, {"t", "more", 1, "other"}, {"t", "many", 1, "all"},
				{"b", "many", 1, "ofB"}, {"t", "many", 2, "all"},
			} {
				encaps, want := structs(count, c.value)
				if got := convert(s, c.subject, c.operation, encaps); got != strings.Replace(want, "all", c.name, 1) {
					t.Errorf("%d structs, %+v: got %.100s", count, c, got)
				}
			}
		}
	}
}

func TestSmallCacheReturnsNoOverwrittenEntry(t *testing.T) {
	needs.Time(t)
	s := newNode().load(definitions, "A").Session()
	for round := range 2 { // each round fills the ring twice
		for i := range 500 {
			encaps, want := structs(1000+i*37%5000, byte(i))
			for range 2 {
				if got := convert(&s, "t", "many", encaps); got != want {
					t.Fatalf("round %d, event %d: got %.100s", round, i, got)
				}
			}
		}
	}
}

func TestSmallCacheServesTheSecondSubscriber(t *testing.T) {
	s := newNode().load(definitions, "A").Session()
	encaps, _ := structs(tinyEvent, 7)
	convert(&s, "t", "many", encaps)

	// A marked entry shows where the result comes from.
	ring := s.converter.small.ring.data
	ring[bytes.Index(ring, []byte(`{"all"`))+2] = 'X'
	if got := convert(&s, "t", "many", encaps); !strings.HasPrefix(got, `{"Xll"`) {
		t.Errorf("got %s, want the cached result", got)
	}
}

func TestEachLoadTakesEffectAtTheNextEvent(t *testing.T) {
	n := newNode()
	s := n.Session()
	cached, _ := structs(500, 1)
	large, _ := structs(50_000, 1)
	if got := convert(&s, "t", "set", encapsulate(1)); got != `operation "set": `+ErrNoDefinitions.Error() {
		t.Errorf("without definitions: got %s", got)
	}

	for _, name := range []string{"x", "y"} {
		n.load(strings.NewReplacer("byte a", "byte "+name, "Ss all", "Ss "+name).Replace(definitions), "A")
		if got := convert(&s, "t", "set", encapsulate(1)); got != `{"`+name+`":1}` {
			t.Errorf("%s: got %s", name, got)
		}
		for _, event := range [][]byte{cached, large} {
			if got := convert(&s, "t", "many", event); !strings.HasPrefix(got, `{"`+name+`":[`) {
				t.Errorf("%s, %d bytes: got %.40s", name, len(event), got)
			}
		}
	}

	n.view.Store(new(fsm.View))
	if _, _, err := s.AppendEncapsulation(nil, []byte("t"), []byte("set"), []byte("{}"), 100); !errors.Is(err, ErrNoDefinitions) {
		t.Errorf("after the removal: got %v", err)
	}
	if got, want := n.Stats(), (Stats{Refused: 1}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestJSONIsLimitedTo8MiB(t *testing.T) {
	s := newNode().load(definitions, "A").Session()
	const most = (MaxJSON - len(`{"all":[]}`) + 1) / len(`{"b":1},`)
	for _, count := range []int{8000, 9000, most} { // the second is a small event with large JSON
		if encaps, want := structs(count, 1); convert(&s, "t", "many", encaps) != want {
			t.Errorf("%d structs are not converted", count)
		}
	}

	encaps, _ := structs(most+1, 1)
	if _, large, err := s.AppendJSON(nil, []byte("t"), []byte("many"), encaps); large != nil || !errors.Is(err, ErrTooLarge) {
		t.Errorf("got %v, want %v", err, ErrTooLarge)
	}
}

func liveHeap() int {
	var stats runtime.MemStats
	runtime.GC()
	runtime.GC() // empties the pools
	runtime.ReadMemStats(&stats)
	return int(stats.HeapAlloc)
}

func TestStalledSubscribersHoldNoJSON(t *testing.T) {
	needs.Time(t)
	const subscribers, count = 10, 700_000
	n := newNode().load(definitions, "A")
	var stalled []*Large
	var firstPieces [][]byte
	before := liveHeap()
	for i := range subscribers {
		s := n.Session()
		encaps, _ := structs(count, byte(i))
		_, large, err := s.AppendJSON(nil, []byte("t"), []byte("many"), encaps)
		if err != nil {
			t.Fatal(err)
		}
		stalled, firstPieces = append(stalled, large), append(firstPieces, large.AppendNext(nil))
	}
	if grown, most := liveHeap()-before, largeBytes+MaxJSON+subscribers*(count+2*pieceBytes); grown > most {
		t.Errorf("the heap has grown by %d bytes, want at most %d", grown, most)
	}

	// A load does not change a result in the middle, although the cache has dropped it.
	n.load("module M { interface A { void many(); } }").definitions()
	for i, large := range stalled {
		out := large.AppendNext(firstPieces[i])
		if len(out) < count {
			t.Errorf("subscriber %d has %d bytes after its event was converted again, want an eighth more", i, len(out))
		}
		for large.Len() > 0 {
			out = large.AppendNext(out)
		}
		if _, want := structs(count, byte(i)); string(out) != want {
			t.Errorf("subscriber %d has got other JSON", i)
		}
	}
}

func TestConcurrentSubscribersStoreEachResultAndFailureOnce(t *testing.T) {
	var events [][]byte
	for i, count := range []int{tinyEvent, 3000, 9000, 2 * smallEvent} { // the third is a small event with large JSON
		for value := range byte(10) {
			encaps, _ := structs(count+i, value)
			events = append(events, encaps)
		}
	}

	// A ring advances with each conversion. The subscribers read in step, so that a shared slot costs no result.
	advance := func(subscribers int, operation string) (small, large uint64) {
		n := newNode().load(definitions, "A")
		for _, encaps := range events {
			var running sync.WaitGroup
			for range subscribers {
				running.Go(func() { convert(new(n.Session()), "t", operation, encaps) })
			}
			running.Wait()
		}
		return n.small.ring.end, n.large.ring.end
	}
	for _, operation := range []string{"many", "set"} { // the events do not match set
		wantSmall, wantLarge := advance(1, operation)
		if small, large := advance(8, operation); small != wantSmall || large != wantLarge {
			t.Errorf("%s: the rings are at %d and %d, want %d and %d", operation, small, large, wantSmall, wantLarge)
		}
	}
}

func TestCachedFailureIsReturnedToEachSubscriber(t *testing.T) {
	s := newNode().load(definitions, "A").Session()
	for _, count := range []int{tinyEvent, 2 * smallEvent} {
		encaps, _ := structs(count, 1)
		for range 2 {
			if got := convert(&s, "t", "set", encaps); !strings.Contains(got, "does not match") {
				t.Errorf("%d structs: got %.100s", count, got)
			}
		}
	}
}

func TestEventThatDoesNotFitBesideItsJSONIsConverted(t *testing.T) {
	n := newNode().load(definitions, "A")
	encaps, want := structs(2*smallEvent, 1)
	n.large.ring.size = uint64(len(want))

	if got := convert(new(n.Session()), "t", "many", encaps); got != want {
		t.Errorf("got %.100s", got)
	}
}

func TestLargePublisherWaitsOnlyForOtherLargePublishers(t *testing.T) {
	n := newNode().load(definitions, "A")
	encaps, large := structs(2*smallEvent, 1)
	publish := func(args string) {
		if _, _, err := new(n.Session()).AppendEncapsulation(nil, []byte("t"), []byte("many"), []byte(args), MaxJSON); err != nil {
			t.Error(err)
		}
	}

	n.large.converting.Lock()
	publish(large)
	n.large.converting.Unlock()

	n.encodingLarge.Lock()
	publish(`{"all":[]}`)
	convert(new(n.Session()), "t", "many", encaps)
	n.encodingLarge.Unlock()

	// Each conversion reads the view, so that shows whether the lock is held.
	n.Converter.view = func() *fsm.View {
		if n.encodingLarge.TryLock() {
			t.Error("a large publisher converts without the lock")
			n.encodingLarge.Unlock()
		}
		return n.view.Load()
	}
	publish(large)
}

func TestConcurrentSubscribersGetTheirOwnEvents(t *testing.T) {
	n := newNode().load(definitions, "A")
	var running sync.WaitGroup
	for range 4 {
		running.Go(func() {
			s := n.Session()
			for i := range 200 {
				if encaps, want := structs(1+i*i/3, byte(i)); convert(&s, "t", "many", encaps) != want {
					t.Errorf("event %d differs", i)
				}
			}
		})
	}
	running.Wait()
}

func TestEncodingReturnsTheModeOrNamesTheFault(t *testing.T) {
	s := newNode().load(definitions, "A").Session()
	encode := func(operation, args string, limit int) ([]byte, byte, error) {
		return s.AppendEncapsulation([]byte{9}, []byte("t"), []byte(operation), []byte(args), limit)
	}

	if out, mode, err := encode("put", `{"p":3}`, 100); !bytes.Equal(out[1:], encapsulate(3)) || mode != proto.ModeIdempotent || err != nil {
		t.Errorf("got %x, mode %d, %v", out, mode, err)
	}
	if _, _, err := encode("", `{}`, 100); !errors.Is(err, ErrNoOperation) {
		t.Errorf("got %v, want %v", err, ErrNoOperation)
	}
	if out, _, err := encode("put", `{"p":3}`, 3); !errors.Is(err, ErrTooLarge) || len(out) != 1 {
		t.Errorf("got %x, %v; want the buffer as it was, and %v", out, err, ErrTooLarge)
	}
}

func TestFailuresAreReportedUntilALoadOrForTenMinutes(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		n := newNode().load(definitions, "A")
		s := n.Session()
		fail := func(subject, operation string) {
			_, _, err := s.AppendJSON(nil, []byte(subject), []byte(operation), encapsulate())
			s.Report(err)
		}
		convert(&s, "t", "set", encapsulate(1))
		fail("_INBOX.x", "message")
		if found := n.Findings(); len(found) > 0 || n.Stats() != (Stats{}) {
			t.Fatalf("a healthy node reports %v", found)
		}

		fail("a%20b", "first")
		time.Sleep(reportFor - time.Second)
		fail("a%20b", "second")
		time.Sleep(reportFor - time.Second)
		found := n.Findings()
		if len(found) != 1 || found[0].Code != finding.Discarded || found[0].Topic != "a b" {
			t.Fatalf("got %v", found)
		}
		for _, part := range []string{`"a b" cannot be converted to JSON`, `operation "second"`, "floe slice load"} {
			if !strings.Contains(found[0].Text, part) {
				t.Errorf("%q lacks %q", found[0].Text, part)
			}
		}
		if got, want := n.Stats(), (Stats{AtSubscribers: 2}); got != want {
			t.Errorf("got %+v, want %+v", got, want)
		}
		time.Sleep(time.Second)
		if found := n.Findings(); len(found) > 0 {
			t.Errorf("after ten minutes: %v", found)
		}

		for i := range 3 * maxReported {
			fail(fmt.Sprint("s", i), "x")
		}
		if found := n.Findings(); len(found) != maxReported+1 || !strings.Contains(found[maxReported].Text, "further subjects") {
			t.Errorf("got %d lines: %v", len(found), found)
		}
		if found := n.load(definitions).Findings(); len(found) > 0 {
			t.Errorf("after a load: %v", found)
		}
	})
}

func TestStatusAdvisesALoadOnlyIfThatCanHelp(t *testing.T) {
	tooLarge, _ := structs(MaxJSON/8, 1)
	for name, c := range map[string]struct {
		operation string
		encaps    []byte
		wantsLoad bool
	}{
		"mismatch":     {"many", encapsulate(), true},
		"too large":    {"many", tooLarge, false},
		"encoding 1.0": {"any", []byte{10, 0, 0, 0, 1, 0, 0, 0, 0, 0}, false},
	} {
		n := newNode().load(strings.Replace(definitions, "void more", "void any(Value v); void more", 1), "A")
		s := n.Session()
		_, _, err := s.AppendJSON(nil, []byte("t"), []byte(c.operation), c.encaps)
		s.Report(err)
		if text := n.Findings()[0].Text; strings.Contains(text, "floe slice load") != c.wantsLoad || !strings.Contains(text, "without JSON") {
			t.Errorf("%s: got %s", name, text)
		}
	}
}

func TestLargeResultsReuseBuffersWithoutSharingThem(t *testing.T) {
	s := newNode().load(definitions, "A").Session()
	var events [][]byte
	var wants []string
	for i, count := range []int{2 * smallEvent, 600_000, 600_000, 600_000, 600_000, 600_000, 600_000} {
		encaps, want := structs(count, byte(i))
		events, wants = append(events, encaps), append(wants, want)
	}
	for _, i := range []int{0, 1, 2, 1, 0, 3, 4, 3, 5, 6} {
		if convert(&s, "t", "many", events[i]) != wants[i] {
			t.Errorf("event %d has other JSON", i)
		}
	}

	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	for _, encaps := range events[1:3] {
		if _, _, err := s.AppendJSON(nil, []byte("t"), []byte("many"), encaps); err != nil {
			t.Fatal(err)
		}
	}
	runtime.ReadMemStats(&after)
	if allocated := after.TotalAlloc - before.TotalAlloc; allocated > MaxJSON/2 {
		t.Errorf("two more results have allocated %d bytes", allocated)
	}
}

func TestMismatchNamesNoInterface(t *testing.T) {
	s := newNode().load(definitions).Session()
	if got := convert(&s, "t", "set", encapsulate()); !strings.Contains(got, "does not match the definition of set: a: ") {
		t.Errorf("got %s", got)
	}
}

func TestAmbiguousOperationNamesNoInterfaceOrFile(t *testing.T) {
	s := newNode().load(definitions).Session()
	small, _ := structs(1, 0)
	large, _ := structs(2*smallEvent, 0)

	_, textErr := s.Text([]byte("t"), "many", small, 100)
	_, _, publishErr := s.AppendEncapsulation(nil, []byte("t"), []byte("many"), []byte("{}"), 100)
	for _, got := range []string{
		convert(&s, "t", "many", small), convert(&s, "t", "many", large), fmt.Sprint(textErr), fmt.Sprint(publishErr),
	} {
		if !strings.Contains(got, "many is ambiguous") || strings.Contains(got, "::M") || strings.Contains(got, "m.ice") {
			t.Errorf("got %s", got)
		}
	}
}
