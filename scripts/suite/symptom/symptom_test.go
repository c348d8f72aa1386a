package symptom_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"testing"
	"time"

	"floe/scripts/floetest"
	"floe/scripts/floetest/needs"
	"floe/scripts/floetest/virtual"
	"floe/scripts/suite/check"
	"floe/scripts/suite/lab"
	"floe/scripts/suite/schedule"
	"floe/scripts/suite/symptom"
	"floe/scripts/suite/workload"
)

func TestMain(m *testing.M) {
	lab.ServeWire()
	os.Exit(m.Run())
}

func TestWatchKeepsTheStrongestResult(t *testing.T) {
	const seen, absent, unknown = check.Seen, check.Absent, check.Unconfirmable
	for want, attempts := range map[check.Symptom][]check.Symptom{
		seen: {absent, unknown, seen, absent}, absent: {unknown, absent, unknown}, unknown: {unknown},
	} {
		virtual.Test(t, func(t *testing.T) {
			i := -1
			conclude := new(symptom.Witness).Watch(func(context.Context, *symptom.Witness, symptom.Scene) check.Sighting {
				i = min(i+1, len(attempts)-1)
				return check.Sighting{Symptom: attempts[i]}
			}, symptom.Scene{})
			time.Sleep(time.Second)
			if got := conclude().Symptom; got != want {
				t.Errorf("%v: %s, want %s", attempts, got, want)
			}
		})
	}
}

// await repeats a probe until it gives the result, because a busy machine can make anything look slow.
func await(t *testing.T, w *symptom.Witness, probe symptom.Probe, s symptom.Scene, want check.Symptom) {
	t.Helper()
	floetest.Eventually(t, 30*time.Second, func() error {
		if got := probe(t.Context(), w, s); got.Symptom != want {
			return fmt.Errorf("%+v, want %s", got, want)
		}
		return nil
	})
}

func TestEveryVictimMustShowTheSymptom(t *testing.T) {
	w := &symptom.Witness{}
	for name, offset := range map[string]time.Duration{"right": 0, "ahead": time.Hour, "behind": -time.Hour, "dead": 0} {
		server := httptest.NewServer(http.HandlerFunc(func(out http.ResponseWriter, _ *http.Request) {
			if name == "dead" {
				panic(http.ErrAbortHandler)
			}
			out.Header().Set("Date", time.Now().Add(offset).UTC().Format(http.TimeFormat))
		}))
		defer server.Close()
		w.Nodes = append(w.Nodes, workload.Node{Name: name, HTTP: server.Listener.Addr().String()})
	}
	on := func(victims ...string) symptom.Scene {
		return symptom.Scene{Victims: victims, Step: schedule.Step{Offset: time.Hour}, Since: time.Now()}
	}
	await(t, w, symptom.Silent, on("dead"), check.Seen)
	await(t, w, symptom.Silent, on("dead", "right"), check.Absent)
	await(t, w, symptom.Silent, on("spare"), check.Unconfirmable)
	await(t, w, symptom.WrongClock, on("ahead", "behind", "dead"), check.Seen)
	await(t, w, symptom.WrongClock, on("ahead", "right"), check.Absent)
	await(t, w, symptom.WrongClock, on("dead"), check.Unconfirmable)
	drift := symptom.Scene{Victims: []string{"right"}, Step: schedule.Step{Percent: 1}, Since: time.Now()}
	await(t, w, symptom.WrongClock, drift, check.Unconfirmable)
	drift.Since = drift.Since.Add(-time.Hour)
	await(t, w, symptom.WrongClock, drift, check.Absent)
	await(t, w, symptom.HungDisk, on("right"), check.Unconfirmable)

	ended, cancel := context.WithCancel(t.Context())
	cancel()
	if got := symptom.Silent(ended, w, on("right")); got.Symptom != check.Unconfirmable {
		t.Errorf("a cancelled probe gives %+v", got)
	}
}

// This lab needs no root, and so can have no fault of its network or disks.
func TestHealthyLabShowsNoSymptom(t *testing.T) {
	l, err := lab.Create(lab.Config{Nodes: 2, Loopback: true, Binary: os.DevNull})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := l.Remove(); err != nil {
			t.Error(err)
		}
	})
	w := &symptom.Witness{Lab: l, Nodes: []workload.Node{{Name: "n1"}, {Name: "n2"}, {Name: "stranger"}}}
	s := symptom.Scene{Victims: []string{"n1"}, From: []string{"n1"}, To: []string{"n2"},
		Step: schedule.Step{Delay: time.Second, Percent: 10}}
	for _, probe := range []symptom.Probe{symptom.Cut, symptom.Delayed, symptom.Lossy, symptom.HungDisk} {
		await(t, w, probe, s, check.Absent)
	}
	await(t, w, symptom.FaultyCalls, s, check.Unconfirmable)
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	if got := symptom.Cut(ended, w, s); got.Symptom != check.Unconfirmable {
		t.Errorf("a cancelled probe gives %+v", got)
	}
	s.Step.Percent, s.Victims = 9, []string{"stranger"}
	for _, probe := range []symptom.Probe{symptom.Lossy, symptom.FullDisk, symptom.HungDisk} {
		await(t, w, probe, s, check.Unconfirmable)
	}
}

func TestSymptomInALabIsAbsentUntilItsFaultIsInjected(t *testing.T) {
	needs.Time(t)
	if os.Geteuid() != 0 {
		needs.Missing(t, "root, for network and disk faults")
	}
	needs.Tool(t, "ip")
	needs.Tool(t, "nft")
	l, err := lab.Create(lab.Config{Nodes: 2, Disks: true, Binary: os.DevNull})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := l.Remove(); err != nil {
			t.Error(err)
		}
	})
	w := &symptom.Witness{Lab: l, Nodes: []workload.Node{{Name: "n1"}, {Name: "n2"}}}
	s := symptom.Scene{Victims: []string{"n1"}, From: []string{"n1"}, To: []string{"n2"},
		Step: schedule.Step{Delay: 200 * time.Millisecond, Percent: 50}}
	for name, c := range map[string]struct {
		probe  symptom.Probe
		inject func() error
	}{
		"cut":   {symptom.Cut, func() error { return l.Oneway("x", s.From, s.To) }},
		"delay": {symptom.Delayed, func() error { return l.Spoil("x", s.From, s.To, lab.Quality{Delay: s.Step.Delay}) }},
		"loss":  {symptom.Lossy, func() error { return l.Spoil("x", s.From, s.To, lab.Quality{Loss: s.Step.Percent}) }},
		"full":  {symptom.FullDisk, func() error { return l.Nodes[0].Fill(0) }},
		"hang":  {symptom.HungDisk, l.Nodes[0].Freeze},
	} {
		t.Run(name, func(t *testing.T) {
			await(t, w, c.probe, s, check.Absent)
			if err := c.inject(); err != nil {
				t.Fatal(err)
			}
			await(t, w, c.probe, s, check.Seen)
			if err := errors.Join(l.Heal(""), l.Nodes[0].Unfill()); err != nil {
				t.Fatal(err)
			}
		})
	}
}
