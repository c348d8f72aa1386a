package native

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"floe/transport/delivery"
)

// repeatsRun drives repeats with a clock of its own. An event's cost is its number.
type repeatsRun struct {
	repeats
	now   int64
	retry time.Duration
	delay time.Duration // that each Nak names
}

func (r *repeatsRun) first(kind endingKind, events ...int32) {
	for _, number := range events {
		r.add(&delivery.Event{Cost: number}, 1, ending{kind: kind, delay: r.delay}, r.now, r.retry)
	}
}

func (r *repeatsRun) wait(d time.Duration) { r.now += int64(d) }

func (r *repeatsRun) end(kind endingKind, sent ...*repeat) {
	for _, p := range sent {
		r.ended(p, ending{kind: kind, delay: r.delay}, r.now, r.retry)
	}
}

func (r *repeatsRun) ackOthers(events int) {
	for range events {
		r.acknowledged(nil)
	}
}

func (r *repeatsRun) sendAll() (sent []*repeat) {
	for p := r.next(r.now); p != nil; p = r.next(r.now) {
		sent = append(sent, p)
	}
	return sent
}

// wantSent sends all that may be sent, and compares their numbers.
func (r *repeatsRun) wantSent(t *testing.T, want ...int32) []*repeat {
	t.Helper()
	sent := r.sendAll()
	var got []int32
	for _, p := range sent {
		got = append(got, p.event.Cost)
	}
	if !slices.Equal(got, want) {
		t.Fatalf("sent %v, want %v", got, want)
	}
	return sent
}

func TestDelayBeforeARepeat(t *testing.T) {
	const ms = time.Millisecond
	backoff := []time.Duration{50 * ms, 100 * ms, 200 * ms, 400 * ms, 800 * ms, 1600 * ms, 3200 * ms, 5000 * ms, 5000 * ms}
	for name, test := range map[string]struct {
		ending ending
		want   []time.Duration
	}{
		"Nak":               {ending{kind: endedByNak}, backoff},
		"timeout":           {ending{kind: timedOut}, backoff},
		"not sent":          {ending{kind: unsent}, backoff},
		"lost, then alone":  {ending{kind: lost}, append([]time.Duration{0}, backoff...)},
		"Nak with a delay":  {ending{kind: endedByNak, delay: time.Minute}, []time.Duration{time.Minute, time.Minute}},
		"Nak with one of 1": {ending{kind: endedByNak, delay: 1}, []time.Duration{50 * ms, 50 * ms}},
	} {
		t.Run(name, func(t *testing.T) {
			var r repeatsRun
			var got []time.Duration
			r.add(new(delivery.Event), 1, test.ending, r.now, 0)
			for range test.want {
				began := r.now
				if due, found := r.nextDue(r.now); found {
					r.now = due - 1
					r.wantSent(t)
					r.now = due
				}
				got = append(got, time.Duration(r.now-began))
				r.ended(r.wantSent(t, 0)[0], test.ending, r.now, 0)
			}
			if diff := cmp.Diff(test.want, got); diff != "" {
				t.Error(diff)
			}
		})
	}
}

func TestNextDueIsTheEarliestOfRepeatsAndSuspects(t *testing.T) {
	for _, nakDelay := range []time.Duration{firstBackoff, time.Hour} {
		var r repeatsRun
		r.add(new(delivery.Event), 1, ending{kind: endedByNak, delay: nakDelay}, r.now, 0)
		r.wait(time.Millisecond)
		r.first(lost, 1)
		r.end(lost, r.wantSent(t, 1)...)
		want := min(nakDelay, time.Millisecond+firstBackoff)
		if got, _ := r.nextDue(r.now); time.Duration(got) != want {
			t.Errorf("beside a delay of %v, the next is due at %v, want %v", nakDelay, time.Duration(got), want)
		}
	}
}

func TestWhenAFailingEventIsSetAside(t *testing.T) {
	type step struct {
		acks, failures int // of other events, before the attempt
		acksDuring     int
	}
	for name, test := range map[string]struct {
		retry   time.Duration
		kind    endingKind
		inDoubt bool   // another event has just been set aside in doubt
		steps   []step // the attempts after the first, ten seconds apart
		want    bool   // after the last
	}{
		"others succeed":                  {retry: time.Second, kind: endedByNak, inDoubt: true, steps: []step{{acks: 1}, {}}, want: true},
		"two failures":                    {retry: time.Second, kind: endedByNak, steps: []step{{acks: 1}}},
		"for exactly --retry":             {retry: 20 * time.Second, kind: endedByNak, steps: []step{{acks: 1}, {}}, want: true},
		"not for long enough":             {retry: 21 * time.Second, kind: endedByNak, steps: []step{{acks: 1}, {}}},
		"without --retry":                 {kind: endedByNak, steps: []step{{acks: 1}, {}, {}, {}}},
		"as many fail as succeed":         {retry: time.Second, kind: endedByNak, inDoubt: true, steps: []step{{acks: 2, failures: 2}, {}}},
		"one more succeeds than fails":    {retry: time.Second, kind: endedByNak, inDoubt: true, steps: []step{{acks: 3, failures: 2}, {}}, want: true},
		"others succeed only meanwhile":   {retry: time.Second, kind: timedOut, steps: []step{{}, {acksDuring: 100}}},
		"nothing else happens":            {retry: time.Second, kind: endedByNak, steps: []step{{}, {}}, want: true},
		"nothing else, after another one": {retry: time.Second, kind: endedByNak, inDoubt: true, steps: []step{{}, {}, {}}},
		"only timeouts":                   {retry: time.Second, kind: timedOut, steps: []step{{}, {}, {}, {}}},
		"timeouts while others succeed":   {retry: time.Second, kind: timedOut, steps: []step{{acks: 1}, {}}, want: true},
		"never sent":                      {retry: time.Second, kind: unsent, steps: []step{{acks: 1}, {}, {}, {}}},
		"lost alone three times":          {retry: time.Second, kind: lost, steps: []step{{}, {}, {}}, want: true},
		"Term":                            {kind: terminated, want: true},
	} {
		t.Run(name, func(t *testing.T) {
			r := repeatsRun{retry: test.retry}
			if test.kind == endedByNak {
				r.delay = 10 * time.Second
			}
			if test.inDoubt {
				r.nextInDoubt = int64(time.Hour)
			}
			r.first(test.kind, 1)
			for _, s := range test.steps {
				r.wait(10 * time.Second)
				r.ackOthers(s.acks)
				for range s.failures {
					r.add(new(delivery.Event), 1, ending{kind: endedByNak, delay: time.Hour}, r.now, r.retry)
				}
				sent := r.wantSent(t, 1)
				r.ackOthers(s.acksDuring)
				r.end(test.kind, sent...)
			}
			if got := r.nextToSetAside() != nil; got != test.want {
				t.Errorf("set aside: %t", got)
			}
		})
	}
}

func TestTimeoutsCountApartForRetry(t *testing.T) {
	for name, test := range map[string]struct {
		retry    time.Duration
		attempts []endingKind // ten seconds apart; the last sets the event aside
	}{
		"three Naks":               {firstBackoff, []endingKind{endedByNak, timedOut, endedByNak, timedOut, endedByNak}},
		"three timeouts in a row":  {firstBackoff, []endingKind{timedOut, timedOut, endedByNak, timedOut, timedOut, timedOut}},
		"each has its own backoff": {7 * firstBackoff, []endingKind{timedOut, endedByNak, endedByNak, endedByNak, endedByNak}},
		"a crash counts with Naks": {10 * time.Second, []endingKind{endedByNak, endedByNak, lost, lost}},
		"a timeout loses no delay": {7 * firstBackoff, []endingKind{endedByNak, timedOut, endedByNak, timedOut, endedByNak, timedOut, endedByNak}},
		"the time of timeouts":     {30 * time.Second, []endingKind{endedByNak, timedOut, timedOut, timedOut, timedOut}},
	} {
		t.Run(name, func(t *testing.T) {
			r := repeatsRun{retry: test.retry}
			r.first(test.attempts[0], 1)
			for _, kind := range test.attempts[1:] {
				r.wait(10 * time.Second)
				r.ackOthers(1)
				r.end(kind, r.wantSent(t, 1)...)
			}
			if got := r.report(r.now); got.FirstFailure != time.Duration(r.now) {
				t.Errorf("the report omits failures: %+v", got)
			}
			if r.nextToSetAside() == nil {
				t.Error("the event is not set aside")
			}
		})
	}
}

func TestAttemptsOfARefusedEventDoNotDependOnItsWaits(t *testing.T) {
	for _, test := range []struct {
		retry time.Duration
		nak   ending
		want  int
	}{
		{5 * time.Second, ending{kind: endedByNak}, 8},
		{time.Minute, ending{kind: endedByNak}, 19},
		{time.Minute, ending{kind: endedByNak, delay: 10 * time.Second}, 7},
		{time.Minute, ending{kind: endedByNak, delay: 10 * time.Second, took: 10 * time.Second}, 4},
		{time.Minute, ending{kind: endedByNak, took: time.Hour}, 3},
	} {
		for _, wait := range []time.Duration{10 * time.Second, time.Hour} {
			var r repeatsRun
			r.add(new(delivery.Event), 1, test.nak, r.now, test.retry)
			attempts := 1
			for ; r.nextToSetAside() == nil && attempts < 100; attempts++ {
				r.wait(wait)
				r.ended(r.wantSent(t, 0)[0], test.nak, r.now, test.retry)
			}
			if attempts != test.want {
				t.Errorf("%+v with waits of %v: %d attempts", test, wait, attempts)
			}
		}
	}
}

func TestOneEventIsSetAsidePerRetryWhileAllFail(t *testing.T) {
	r := repeatsRun{retry: 15 * time.Second, delay: 5 * time.Second}
	r.first(endedByNak, 1, 2, 3, 4, 5)
	var got []int
	for range 9 {
		r.wait(5 * time.Second)
		r.end(endedByNak, r.sendAll()...)
		got = append(got, len(r.toSetAside))
	}
	if diff := cmp.Diff([]int{0, 0, 1, 1, 1, 2, 2, 2, 3}, got); diff != "" {
		t.Error(diff)
	}
}

func TestReportKeepsAFailedWriteWhileAnotherIsDue(t *testing.T) {
	errFull := errors.New("disk full")
	for _, test := range []struct {
		kind  endingKind
		retry time.Duration
		due   bool
	}{
		{terminated, 0, true},
		{endedByNak, time.Minute, true},
		{endedByNak, 0, false},
		{timedOut, time.Minute, false},
	} {
		r := repeatsRun{retry: test.retry}
		r.add(&delivery.Event{Cost: 1}, 1, ending{kind: terminated, cause: errTerminated}, r.now, r.retry)
		r.notStored(r.nextToSetAside()[0], errFull, r.now)

		r.wait(lastBackoff)
		r.ended(r.wantSent(t, 1)[0], ending{kind: test.kind, cause: errAnswered}, r.now, r.retry)
		if cause := r.report(r.now).Cause; errors.Is(cause, errFull) != test.due {
			t.Errorf("%+v: the cause is %v", test, cause)
		}
	}
}

func TestSuspectsRestartWithAWindowThatGrowsWithEachAnswer(t *testing.T) {
	var r repeatsRun
	r.first(lost, 1, 2, 3, 4, 5, 6, 7, 8, 9)
	r.acknowledged(r.wantSent(t, 1)[0])
	sent := r.wantSent(t, 2, 3)
	r.end(endedByNak, sent[0])
	sent = append(sent[1:], r.wantSent(t, 4, 5)...)
	r.end(timedOut, sent[0]) // that is no answer
	sent = append(sent[1:], r.wantSent(t, 6)...)
	r.end(terminated, sent[0])
	sent = append(sent[1:], r.wantSent(t, 7, 8)...)

	r.end(lost, sent[3], sent[1], sent[0])
	r.wantSent(t) // one is still at a worker
	r.end(lost, sent[2])
	r.end(lost, r.wantSent(t, 5)...)
	if got := r.report(r.now); r.balance != 1-3 {
		t.Errorf("want failures of 2, 3 and 5; the balance is %d, and the report %+v", r.balance, got)
	}

	r.wait(firstBackoff) // the one that has crashed a worker comes last, and alone
	sent = r.wantSent(t, 6, 2, 3)
	r.acknowledged(sent[0])
	for _, p := range r.wantSent(t, 7, 8) {
		r.acknowledged(p)
	}
	sent = r.wantSent(t, 9)
	r.acknowledged(sent[0])
	if last := r.wantSent(t, 5)[0]; last.state != crashing || r.suspectWindow != 1 {
		t.Error("it was not sent alone")
	}
}

func TestSuspectsThatHaveCrashedAWorkerTakeTurns(t *testing.T) {
	var r repeatsRun
	r.first(lost, 1, 2)
	for _, want := range []int32{1, 2, 1, 2} {
		r.wait(lastBackoff)
		r.end(lost, r.wantSent(t, want)...)
	}
}

func TestSuspectThatHasCrashedAWorkerFollowsThoseThatAreLostLater(t *testing.T) {
	var r repeatsRun
	r.first(lost, 1)
	r.end(lost, r.wantSent(t, 1)...)
	r.wait(lastBackoff)
	r.first(lost, 2, 3)
	r.acknowledged(r.wantSent(t, 2)[0])
	r.acknowledged(r.wantSent(t, 3)[0])
	sent := r.wantSent(t, 1)
	r.first(lost, 4)
	r.end(endedByNak, sent...) // it is no suspect any more
	r.wait(lastBackoff)
	if sent = r.wantSent(t, 4, 1); sent[1].state != ordinary {
		t.Errorf("after a Nak, it is %+v", *sent[1])
	}
}

func TestReportHasNoFailureForEventsThatWereOnlyNotSent(t *testing.T) {
	var r repeatsRun
	r.first(unsent, 1)
	r.wait(time.Minute)
	if got := r.report(r.now); got != (delivery.GroupReport{Waiting: 1}) {
		t.Errorf("got %+v", got)
	}
}

func TestLimitsOfRepeats(t *testing.T) {
	for name, test := range map[string]struct {
		events, size int
		full         bool
		sent         int
	}{
		"below the count": {events: maxRepeats - 1, size: 1, sent: groupWindow / 2},
		"at the count":    {events: maxRepeats, size: 1, full: true, sent: groupWindow / 2},
		"below the bytes": {events: 7, size: 1 << 20, sent: 4},
		"at the bytes":    {events: 8, size: 1 << 20, full: true, sent: 4},
		"one large event": {events: 1, size: 9 << 20, full: true, sent: 1},
	} {
		t.Run(name, func(t *testing.T) {
			var r repeatsRun
			for range test.events {
				r.add(new(delivery.Event), test.size, ending{kind: endedByNak}, r.now, 0)
			}
			r.wait(firstBackoff)
			sent := r.sendAll()
			if r.full() != test.full || len(sent) != test.sent {
				t.Fatalf("full: %t; %d were sent", r.full(), len(sent))
			}
			r.acknowledged(sent[0])
			if more := len(r.sendAll()); r.full() || more != min(1, test.events-1) {
				t.Errorf("after an acknowledgement, full: %t; %d more were sent", r.full(), more)
			}
		})
	}
}

func TestEventsAreSetAsideInLimitedBatches(t *testing.T) {
	for size, want := range map[int][]int{1: {256, 44}, maxWriteBytes / 128: {128, 128, 44}, maxWriteBytes + 1: slices.Repeat([]int{1}, 300)} {
		var r repeatsRun
		for range 300 {
			r.add(new(delivery.Event), size, ending{kind: terminated}, r.now, 0)
		}
		var got []int
		for batch := r.nextToSetAside(); batch != nil; batch = r.nextToSetAside() {
			got = append(got, len(batch))
		}
		if !slices.Equal(got, want) {
			t.Errorf("events of %d bytes were written in batches of %v, want %v", size, got, want)
		}
	}
}

func TestReportDescribesTheEventThatHasFailedForLongest(t *testing.T) {
	var r repeatsRun
	r.add(new(delivery.Event), 1, ending{kind: endedByNak, delay: time.Hour}, r.now, 0)
	r.wait(time.Second)
	r.first(endedByNak, 1)
	r.first(unsent, 2)
	r.wait(2 * time.Second)
	r.end(timedOut, r.wantSent(t, 1, 2)[0])
	r.wait(4 * time.Second)
	want := delivery.GroupReport{Waiting: 2, Failures: 2, Cause: delivery.ErrNoAck, FirstFailure: 6 * time.Second, LastFailure: 4 * time.Second}
	if got := r.report(r.now); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestRankOfAWorker(t *testing.T) {
	type state struct {
		busy, failures int32
		since          time.Duration // the last failure
		hung           bool
	}
	rank := func(s state, isRepeat bool) rank {
		var w workload
		w.busy.Store(s.busy)
		w.hung.Store(s.hung)
		for range s.failures {
			w.noteFailure(0)
		}
		return w.rank(isRepeat, 1, int64(s.since))
	}
	for name, test := range map[string]struct {
		isRepeat      bool
		better, worse state
	}{
		"less busy":                        {better: state{busy: 1}, worse: state{busy: 2}},
		"three failures are no load":       {better: state{failures: 3}, worse: state{busy: 1}},
		"four are":                         {better: state{busy: 3}, worse: state{failures: 4}},
		"but no more than their number":    {better: state{failures: 4}, worse: state{busy: 5}},
		"an idle one is tried again":       {better: state{failures: 100, since: probeAfter}, worse: state{busy: 1}},
		"but not too soon":                 {better: state{busy: 1}, worse: state{failures: 100, since: probeAfter - 1}},
		"and with one event":               {better: state{busy: 100}, worse: state{busy: 1, failures: 100, since: time.Hour}},
		"a repeat goes to the less busy":   {isRepeat: true, better: state{failures: 1}, worse: state{busy: 1}},
		"or else avoids any failure":       {isRepeat: true, better: state{busy: 1}, worse: state{busy: 1, failures: 1, since: time.Hour}},
		"it avoids two at any load":        {isRepeat: true, better: state{busy: 100_000, failures: 1}, worse: state{failures: 2, since: time.Hour}},
		"a repeat counts up to four":       {isRepeat: true, better: state{busy: 9, failures: 3}, worse: state{failures: 4}},
		"and then goes to the less busy":   {isRepeat: true, better: state{failures: 100}, worse: state{busy: 1, failures: 4}},
		"a hung one comes last":            {isRepeat: true, better: state{busy: 100, failures: 100}, worse: state{failures: 1, hung: true}},
		"of two, the busier one":           {isRepeat: true, better: state{failures: 9, hung: true}, worse: state{busy: 1, failures: 1, hung: true}},
		"when idle, it is as if broken":    {isRepeat: true, better: state{failures: 1, hung: true, since: probeAfter}, worse: state{busy: 1, failures: 4}},
		"and no better":                    {isRepeat: true, better: state{busy: 100, failures: 3}, worse: state{failures: 1, hung: true, since: probeAfter}},
		"it gets one repeat at a time":     {isRepeat: true, better: state{busy: 100, failures: 4}, worse: state{busy: 1, failures: 1, hung: true, since: time.Hour}},
		"a new event may go to a hung one": {better: state{failures: 1, hung: true}, worse: state{busy: 1}},
	} {
		if better, worse := rank(test.better, test.isRepeat), rank(test.worse, test.isRepeat); better.compare(worse) >= 0 {
			t.Errorf("%s: the ranks are %+v and %+v", name, better, worse)
		}
	}
}

func TestWorkerIsHungIfItsNewestEventThatHasEndedTimedOut(t *testing.T) {
	var w workload
	first, second, third, fourth := w.begin(), w.begin(), w.begin(), w.begin()
	for _, step := range []struct {
		number         int64
		timedOut, want bool
	}{{second, false, false}, {first, true, false}, {fourth, true, true}, {third, false, true}, {w.begin(), false, false}} {
		w.noteEnd(step.number, step.timedOut)
		if got := w.hung.Load(); got != step.want {
			t.Errorf("after event %d, hung is %t", step.number, got)
		}
	}
}

// endingOfAnswer passes a worker's answer through what its node sends.
func endingOfAnswer(payload []byte, took time.Duration) ending {
	v, detail := verdictOf(Msg{Data: payload})
	if v == verdictFailed {
		detail = failureDetail(detail, took)
	}
	return endingOf(v, trimDetail(detail))
}

func TestEndingOfAnAnswer(t *testing.T) {
	for answer, want := range map[string]ending{
		`-NAK`:                       {kind: endedByNak},
		`-NAK {"delay": 3000000000}`: {kind: endedByNak, delay: 3 * time.Second},
		`-NAK {"delay":1.5e9}`:       {kind: endedByNak, delay: 1500 * time.Millisecond},
		`-NAK {"delay": 1e300}`:      {kind: endedByNak, delay: time.Hour},
		`-NAK {"delay": -5}`:         {kind: endedByNak},
		`-NAK {"delay": "soon"}`:     {kind: endedByNak},
		"-NAK 90s\r\n":               {kind: endedByNak, delay: 90 * time.Second},
		`-NAK 25h`:                   {kind: endedByNak, delay: time.Hour},
		`-NAK -1s`:                   {kind: endedByNak},
		`+TERM`:                      {kind: terminated, cause: errTerminated},
	} {
		if got := endingOfAnswer([]byte(answer), 0); got != want {
			t.Errorf("%q: got %+v, want %+v", answer, got, want)
		}
	}
	if got := endingOf(verdictOf(messageOf("+TERM no\x1b[2J stock"))).cause.Error(); got != `the worker has called Term: "no\x1b[2J stock"` {
		t.Errorf("the cause of a Term is %s", got)
	}
	if got := endingOfAnswer([]byte("-NAK 2s"), 1500*time.Microsecond); got != (ending{kind: endedByNak, delay: 2 * time.Second, took: 1500 * time.Microsecond}) {
		t.Errorf("a Nak that took 1.5 ms: got %+v", got)
	}
	if got := endingOf(verdictUnsent, nil); got.kind != unsent {
		t.Errorf("an event that no member took: got %+v", got)
	}
}

func TestErrorAnswerKeepsItsTextAndTime(t *testing.T) {
	const took = 59*time.Minute + time.Nanosecond
	for answer, text := range map[string]string{
		"-ERR":                              "",
		"-ERR 'no stock'  5s\r\n":           "'no stock' 5s",
		"-ERR" + strings.Repeat("x", 1<<20): strings.Repeat("x", maxErrorText),
		"NATS/1.0\r\nNats-Service-Error-Code: 500\r\nNats-Service-Error: it is down\r\n\r\n{}": "it is down",
		"NATS/1.0\r\nnats-service-error:\r\n\r\n+WPI":                                          "",
	} {
		v, detail := verdictOf(messageOf(answer))
		detail = trimDetail(failureDetail(detail, took))
		got := endingOf(v, detail)
		if want := fmt.Sprintf("%v: %q", errAnswered, text); got.kind != endedByError || got.took != took || got.cause.Error() != want {
			t.Errorf("%.80q: got %+v, want the cause %s", answer, got, want)
		}
	}
}

func TestNakAndTermOutweighTheHeaderOfAnError(t *testing.T) {
	for body, want := range map[string]endingKind{"-NAK 3s": endedByNak, "+TERM": terminated} {
		if got := endingOf(verdictOf(messageOf("NATS/1.0\r\nNats-Service-Error: down\r\n\r\n" + body))); got.kind != want {
			t.Errorf("%s: got %+v", body, got)
		}
	}
}

func FuzzAnswer(f *testing.F) {
	for _, seed := range []string{"", "+ACK", `-NAK {"delay": 1}`, "-NAK 1s", "+TERM why", "+WPI", "-ERR no 5s"} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, payload []byte) {
		_, detail := verdictOf(Msg{Data: payload})
		if e := endingOfAnswer(payload, 0); e.took != 0 || len(detail) > maxDetail || e.delay < 0 || e.delay > maxNakDelay {
			t.Errorf("got %+v from a detail of %d bytes", e, len(detail))
		}
	})
}

func TestTokensDifferWithinAndBetweenSources(t *testing.T) {
	seen := map[token]bool{}
	for range 2 {
		var source tokenSource
		for range 2 {
			next := source.next()
			if seen[next] || next.isRepeat() {
				t.Errorf("got %s", next)
			}
			seen[next] = true
		}
	}
}

func TestStateOfARepeatAfterEachEnding(t *testing.T) {
	for kind, want := range map[endingKind][]repeatState{
		unsent:     {ordinary, suspect, suspect, crashing},
		lost:       {suspect, suspect, crashing, crashing},
		timedOut:   {ordinary, ordinary, ordinary, ordinary},
		endedByNak: {ordinary, ordinary, ordinary, ordinary},
	} {
		for i, from := range []repeatState{ordinary, suspect, isolated, crashing} {
			if got := from.after(kind); got != want[i] {
				t.Errorf("ending %d leads from state %d to %d, want %d", kind, from, got, want[i])
			}
		}
	}
}
