package client

import (
	"math/rand/v2"
	"testing"
	"time"
)

// modelLine drives a window over a line with one queue.
type modelLine struct {
	lineWindow
	now, free time.Time
	sent      []departure
	due       []time.Time
}

// saturate keeps the window full for a time, and returns the share of the line that was used and the longest round trip.
func (m *modelLine) saturate(rate int, trip, period time.Duration) (used float64, longest time.Duration) {
	before := m.answered
	for end := m.now.Add(period); m.now.Before(end); {
		for m.open() {
			bytes := m.requestSize(1)
			m.free = m.now.Add(max(0, m.free.Sub(m.now)) + time.Duration(bytes)*time.Second/time.Duration(rate))
			m.sent, m.due = append(m.sent, m.send(bytes, m.now)), append(m.due, m.free.Add(trip))
		}
		m.now = m.now.Add(max(0, m.due[0].Sub(m.now)))
		longest = max(longest, m.now.Sub(m.sent[0].at))
		m.answer(m.sent[0], m.now, maxWindow)
		m.sent, m.due = m.sent[1:], m.due[1:]
	}
	return float64(m.answered-before) / period.Seconds() / float64(rate), longest
}

func TestWindowFillsAnyLineWithAShortQueueAndFollowsItsChanges(t *testing.T) {
	const ms = time.Millisecond
	lines := []struct {
		rate          int
		trip, longest time.Duration
	}{
		{8e6, 80 * ms, 240 * ms}, {100e6, 80 * ms, 240 * ms}, {8e6, 1500 * ms, 3200 * ms}, {8e6, 5 * ms, 80 * ms},
		{16e3, 80 * ms, 1500 * ms}, {16e3, 1500 * ms, 4200 * ms}, {1e6, 600 * ms, 1600 * ms},
	}
	for _, before := range lines {
		for _, after := range lines {
			m := modelLine{lineWindow: newLineWindow()}
			m.saturate(before.rate, before.trip, 30*before.trip)
			m.saturate(after.rate, after.trip, 15*time.Second+80*max(before.trip, after.trip, time.Second*16e3/time.Duration(min(before.rate, after.rate)))+4*time.Duration(m.size/after.rate)*time.Second)
			if used, longest := m.saturate(after.rate, after.trip, 30*time.Second+100*after.trip); used < 0.95 || longest > after.longest {
				t.Errorf("%+v after %+v: %.2f of the line is used, and a round trip takes %v", after, before, used, longest)
			}
		}
	}
}

func TestWindowOpensWithinEightRoundTripsAndOutlastsAQuietTime(t *testing.T) {
	const trip = 80 * time.Millisecond
	m := modelLine{lineWindow: newLineWindow()}
	m.saturate(8e6, trip, 8*trip)
	size := m.size
	if size < 640e3 {
		t.Errorf("the window is %d bytes", size)
	}
	for range 1000 {
		d := m.send(100, m.now)
		m.now = m.now.Add(trip)
		m.answer(d, m.now, maxWindow)
	}
	if m.size != size || m.draining {
		t.Errorf("a window of %d bytes became %+v", size, m.lineWindow)
	}
}

func TestWindowKeepsItsSizeWhileTheDelayVaries(t *testing.T) {
	m, random := modelLine{lineWindow: newLineWindow()}, rand.New(rand.NewPCG(1, 2))
	for round := range 200 {
		m.saturate(2e6, time.Duration(100+random.IntN(500))*time.Millisecond, time.Second/2)
		if round > 10 && m.size < forwardBytes/2 {
			t.Fatalf("the window has %d bytes in round %d", m.size, round)
		}
	}
}

func TestLineThatWasNeverFasterGetsASmallWindow(t *testing.T) {
	const rate, trip = 16e3, 100 * time.Millisecond
	m := modelLine{lineWindow: newLineWindow()}
	m.saturate(rate, trip, 5*time.Second)
	if m.size >= minWindow+minRequest {
		t.Errorf("the window has %d bytes", m.size)
	}
	if used, longest := m.saturate(rate, trip, time.Minute); used < 0.95 || longest > trip+(minWindow+minRequest)*time.Second/rate {
		t.Errorf("%.2f of the line is used, and a round trip takes %v", used, longest)
	}
}
