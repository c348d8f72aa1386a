package delivery

import (
	"errors"
	"testing"
	"time"
)

var objectGone = Failure{Hard, errors.New("gone")}

func atSecond(n int) time.Time { return time.Unix(1e9+int64(n), 0) }

func retryingFor(retryCount int) *failures {
	return &failures{rules: Rules{Retry: retryCount, Interval: time.Minute, FirstDelay: time.Second, MaxDelay: time.Second}}
}

func TestMissingObjectRemovesADurableReceiverOnlyAfterKeep(t *testing.T) {
	for name, c := range map[string]struct {
		link                                       bool
		retryCount, unreachableAt, backAt, removed int
	}{
		"link":                         {link: true, retryCount: -1, removed: 11},
		"link that was unreachable":    {link: true, retryCount: -1, unreachableAt: 5, removed: 16},
		"link of a node that was away": {link: true, retryCount: -1, backAt: 11, removed: 21},
		"subscriber with a retryCount": {retryCount: 1, removed: 61},
	} {
		m, s := retryingFor(c.retryCount), situation{link: c.link, durable: true, keep: 10 * time.Second}
		for n := 1; n <= c.removed; n++ {
			f := objectGone
			if s.now = atSecond(n); n == c.backAt {
				s.present = s.now
			} else if n == c.unreachableAt {
				f = crashed
			}
			m.resume()
			if a := m.miss(f, s); (a.verb == remove) != (n == c.removed) || a.first != (n == 1) || m.down != atSecond(1) {
				t.Fatalf("%s, second %d: %+v, down since %v", name, n, a, m.down)
			}
		}
	}
}

func TestOnlyAHardFailureEndsABackoffAndAnUncommittedVerdictIsForgotten(t *testing.T) {
	m, s := retryingFor(1), situation{now: atSecond(0)}
	for i, step := range []struct {
		Failure
		want verb
	}{{crashed, backOff}, {crashed, carryOn}, {objectGone, remove}, {objectGone, carryOn}} {
		if a := m.miss(step.Failure, s); a.verb != step.want {
			t.Errorf("step %d: %+v", i, a)
		}
	}
	s.now, s.present = atSecond(9), atSecond(5)
	if stands, a := m.propose(s); stands || a.verb != backOff || m.verdict != nil || m.counting != s.now {
		t.Errorf("%v, %+v, %+v", stands, a, m)
	}
	if stands, _ := m.propose(s); stands {
		t.Error("a receiver without a verdict is removed")
	}
}

func TestEventIsSetAsideOnceItHasFailedAloneForRetryOrIsTooLarge(t *testing.T) {
	m := retryingFor(0)
	m.miss(crashed, situation{now: atSecond(0), durable: true, keep: time.Hour})
	want := func(at int, f Failure, event uint32, retry time.Duration, want verb) {
		t.Helper()
		m.resume()
		s := situation{now: atSecond(at), durable: true, keep: time.Hour, retry: retry, inFlight: 1}
		if a := m.reject(f, event, 1, s); a.verb != want {
			t.Errorf("second %d: %+v, want %v", at, a, want)
		}
	}
	want(0, thrown, 1, time.Minute, backOff)
	want(59, thrown, 1, time.Minute, backOff)
	want(60, thrown, 2, time.Minute, backOff) // the first has expired
	want(120, thrown, 2, time.Minute, setAside)
	m.stored()
	want(121, Failure{Unsupported, ErrTooLarge}, 3, 0, setAside)
}

func TestUnansweredEventFailsOnlyUnderAPolicyWithRetry(t *testing.T) {
	for retry, fails := range map[time.Duration]bool{0: false, time.Second: true, 4 * time.Minute: true, 5 * time.Minute: false} {
		if err := new(failures).unanswered(2*time.Minute, time.Minute, situation{retry: retry}); (err != nil) != fails {
			t.Errorf("retry %v: %v", retry, err)
		}
	}
}
