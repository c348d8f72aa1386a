package native

import (
	"encoding/binary"
	"math"
	"strings"
	"testing"
	"time"

	"floe/scripts/floetest/virtual"
)

func TestPressureMeterTracksBacklog(t *testing.T) {
	var m pressureMeter
	for i, step := range []struct {
		position uint64
		bytes    int
		at       time.Duration
		want     pressure
	}{
		{0, paceStep - 1, 0, pressure{}},
		{0, 3 * paceStep, 0, pressure{pause: 3 * time.Millisecond, catchingUp: true}},
		{0, 3 * paceStep, 2 * stalledAfter, pressure{pause: 3 * time.Millisecond, catchingUp: true, stalled: true}},
		{1, 99 * paceStep, 2 * stalledAfter, pressure{pause: maxPause, catchingUp: true}},
		{2, 99 * paceStep, catchUpTime, pressure{pause: maxPause}},
		{3, 0, catchUpTime, pressure{}},
		{3, paceStep, catchUpTime, pressure{pause: time.Millisecond, catchingUp: true}},
	} {
		if got := m.measure(step.position, step.bytes, int64(step.at)); got != step.want {
			t.Errorf("step %d: got %+v, want %+v", i, got, step.want)
		}
	}
}

func TestPacerUsesShortestOrCatchingUpQueue(t *testing.T) {
	slow, slower, behind, stalled := pressure{pause: 2}, pressure{pause: 5}, pressure{pause: 3, catchingUp: true}, pressure{pause: 9, catchingUp: true, stalled: true}
	for _, c := range []struct {
		loads []pressure
		want  time.Duration
	}{
		{nil, 0}, {[]pressure{stalled}, 0}, {[]pressure{stalled, slow}, 2}, {[]pressure{slower, slow}, 2},
		{[]pressure{slower, {}}, 0}, {[]pressure{{}, behind}, 3}, {[]pressure{slower, behind, slow}, 3},
	} {
		var p pacer
		for _, want := range []time.Duration{0, c.want, 0, c.want} {
			for _, l := range c.loads {
				p.note(l)
			}
			if got := p.after(paceBytes / 2); got != want {
				t.Errorf("%+v: a pause of %d, want %d", c.loads, got, want)
			}
		}
	}
}

func TestSlowSubscriberHoldsAPublisherBackOnlyBriefly(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		n := newNet(t, newGroup(t)).start("n1")
		fast, slow, from := connect(t, n, "a"), connect(t, n, "a"), connect(t, n)
		payload := strings.Repeat("x", paceBytes)
		publish := func(rounds int) time.Duration {
			began := time.Now()
			for range rounds {
				from.send("a", payload, payload)
				fast.receive(2)
				slow.Take(nil, math.MaxUint64)
			}
			return time.Since(began)
		}
		if took := publish(80); took < catchUpTime/2 || took > catchUpTime+2*maxPause {
			t.Errorf("paused for %s in all, want about %s", took, catchUpTime)
		}
		if took := publish(10); took != 0 {
			t.Errorf("paused for %s later on", took)
		}
	})
}

func TestRequestedPauseExpiresInProportionToItsLength(t *testing.T) {
	p := pattern{subject: "a"}
	for _, test := range []struct{ requested, applied, ends time.Duration }{
		{time.Millisecond, time.Millisecond, 4 * time.Millisecond},
		{time.Second, 12 * time.Millisecond, 48 * time.Millisecond},
	} {
		s := newSubscription(p)
		o := &outlet{patterns: map[pattern]*subscription{p: s}}
		body := binary.BigEndian.AppendUint32([]byte{0, 1, 0, 0}, uint32(test.requested.Microseconds()))
		if err := o.applyPauses(append(body, p.subject...), 0); err != nil {
			t.Fatal(err)
		}
		before, after := s.pressure(pressure{}, int64(test.ends)-1), s.pressure(pressure{}, int64(test.ends))
		if before.pause != test.applied || after.pause != 0 {
			t.Errorf("a request for %v gives %v until %v and then %v; want %v and then 0",
				test.requested, before.pause, test.ends, after.pause, test.applied)
		}
	}
}
