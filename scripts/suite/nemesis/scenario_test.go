package nemesis_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"floe/scripts/floetest/virtual"
	"floe/scripts/suite/nemesis"
	"floe/scripts/suite/scenario"
)

func TestFaultsInTheManualMatchTheTable(t *testing.T) {
	page, err := os.ReadFile("../../../docs/operate/failure-testing.md")
	if err != nil {
		t.Fatal(err)
	}
	all := strings.Split(nemesis.Markdown(), "\n")
	_, rest, found := strings.Cut(string(page), all[0]+"\n")
	if !found {
		t.Fatal("the page has no table of faults")
	}
	rows, _, _ := strings.Cut(rest, "\n\n")
	for row := range strings.SplitSeq(rows, "\n") {
		if !slices.Contains(all, row) {
			t.Fatalf("outdated row: %s\nwant one of:\n%s", row, nemesis.Markdown())
		}
	}
}

var ids = []string{"n1", "n2", "n3"}

func compile(t *testing.T, text string) *scenario.Scenario {
	t.Helper()
	f, err := scenario.Read(strings.NewReader(text))
	if err != nil {
		t.Fatal(err)
	}
	s, err := f.Compile(nemesis.Cluster{Names: ids, Voters: 3})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// play runs a scenario in virtual time, in which n2 leads. It returns the calls before the final healing, followed
// by the step that could not run, if any.
func play(t *testing.T, text string) (calls []string) {
	t.Helper()
	virtual.Test(t, func(t *testing.T) {
		s, r := compile(t, text), &recorder{start: time.Now()}
		var cues []nemesis.Cue
		for _, e := range s.Expectations {
			cues = append(cues, nemesis.Cue{At: e.At, Line: e.Line, Nodes: e.Nodes,
				Do: func(nodes []string, _ string) { _ = r.note("expect %v", nodes) }})
		}
		n := nemesis.Nemesis{Lab: r, Clients: r, Spare: "n4", Log: newLog(t), Leader: func() string { return "n2" }}
		outcome, err := n.Play(t.Context(), s.Steps, cues, s.End)
		if err != nil {
			t.Error(err)
		}
		calls = r.done[:slices.IndexFunc(r.done, func(call string) bool { return strings.HasSuffix(call, " heal ") })]
		if s := outcome.Stopped; s != nil {
			calls = append(calls, s.What+" "+s.Reason)
		}
	})
	return calls
}

func TestSimultaneousLinesRunInOrder(t *testing.T) {
	got := play(t, `1s stop follower
		2s kill follower
		2s expect ready at victims within 1s
		2s start follower
		2s expect ready at others within 1s
		3s oneway n1 leader for 1s`)
	checkCalls(t, got, []string{"1s stop n1", "1s kill n1", "2s kill n3", "2s expect [n3]", "2s start n1", "2s start n3",
		"2s expect [n1 n2]", "3s oneway step-3 [n1]>[n2]", "4s heal step-3"})
}

// n3 takes 20 s to return.
func TestSlowStepKeepsLaterIntervals(t *testing.T) {
	got := play(t, "1s leave n3 for 1s\n3s pause n1 for 2s")
	checkCalls(t, got, []string{"1s go n3 leave", "22s return n3", "23s pause n1", "25s resume n1"})
}

func TestMembersChangeExactlyAsWritten(t *testing.T) {
	for text, want := range map[string][]string{
		"1s leave n1\n2s leave n2\n3s join n2\n4s join n1": {"1s go n1 leave", "2s go n2 leave", "3s return n2", "4s return n1"},
		"1s kill n1 for 2s\n2s remove n1 for 2s":           {"1s kill n1", "2s go n1 remove", "3s start n1", "4s return n1"},
		"1s wipe n1 for 3s\n2s kill n1 for 1s":             {"1s go n1 wipe", "2s kill n1", "4s return n1"},
		"1s leave n1\n2s kill n2\n3s heal":                 {"1s go n1 leave", "2s kill n2", "3s start n2", "3s return n1"},
		"1s leave n1\n2s kill n2":                          {"1s go n1 leave", "2s kill n2", "4s start n2", "4s return n1"},
	} {
		checkCalls(t, play(t, text), want)
	}
}

func TestStepThatCannotRunEndsThePlayWithItsLine(t *testing.T) {
	for text, want := range map[string][]string{
		"1s kill leader\n2s leave n2":    {"1s kill n2", "line 2: leave n2 could not run: another fault keeps n2 down or paused"},
		"1s leave leader\n2s replace n2": {"1s go n2 leave", "line 2: replace n2 could not run: n2 has not returned from leave"},
		"1s remove n2":                   {"1s go n2 remove", "line 1: remove n2 could not run: outcome unknown"},
		"1s diskhang n1\n2s damage n1 log": {"1s freeze n1",
			"line 2: damage n1 log 50% could not run: another fault of its disk keeps n1 from starting"},
		"1s leave n2\n2s pause leader\n3s join n2": {"1s go n2 leave", "2s pause n2",
			"line 3: the end of leave n2 could not run: another fault keeps n2 down or paused"},
	} {
		checkCalls(t, play(t, text+"\n9s kill n3"), want)
	}
}

func TestHealOfAHookMustNotEndAnotherFaultEarly(t *testing.T) {
	for text, want := range map[string]bool{
		"1s kill n1 for 5s\n2s partition n2 for 1s":  true,
		"1s kill n1\n2s partition n2\n3s heal":       false,
		"1s leave n1 for 5s\n2s partition n2 for 1s": false,
		"1s partition n2 for 1s\n2s kill n1":         false,
		"1s partition n2 for 5s\n2s kill n1 for 1s":  false,
	} {
		if _, _, got := nemesis.HealedEarly(compile(t, text).Steps); got != want {
			t.Errorf("%q: healed early = %t, want %t", text, got, want)
		}
	}
}

// playByHook runs a scenario with a hook that logs its arguments and then runs a shell command. The hook is a real
// process, so the scenario has no tail.
func playByHook(ctx context.Context, t *testing.T, text, then string) (calls []string, err error) {
	t.Helper()
	dir, s := t.TempDir(), compile(t, text)
	hook := &nemesis.Hook{Command: `f() { echo "$*" >>calls; ` + then + "; }; f", Dir: dir, Nodes: ids}
	n := nemesis.Nemesis{Hook: hook, Log: newLog(t), Leader: func() string { return "n2" }}
	_, err = n.Play(ctx, s.Steps, nil, 0)
	log, readErr := os.ReadFile(filepath.Join(dir, "calls"))
	if readErr != nil {
		t.Fatal(readErr)
	}
	return strings.Split(strings.TrimSpace(string(log)), "\n"), err
}

func TestHookGetsResolvedVerbsAndTheirRemedies(t *testing.T) {
	got, err := playByHook(t.Context(), t, `0s kill leader for 1ms
		1ms delay all follower 100ms for 2ms
		2ms pause n3 for 2ms
		4ms leave n3 for 1ms`, "true")
	if err != nil {
		t.Error(err)
	}
	checkCalls(t, got, []string{"kill n2", "start n2", "delay n1,n2,n3 n1 100ms", "pause n3", "heal", "leave n3",
		"return n3", "heal"})
}

func TestFailedHookStopsTheRunAndHeals(t *testing.T) {
	got, err := playByHook(t.Context(), t, "0s kill n1 for 1ms\n2ms pause n2 for 1ms",
		`[ $1 = heal ] || { echo no engine >&2; exit 1; }`)
	if err == nil || !strings.Contains(err.Error(), "hook kill n1: exit status 1\n  no engine") {
		t.Errorf("error = %v, want the hook's message", err)
	}
	checkCalls(t, got, []string{"kill n1", "heal"})

	_, err = playByHook(t.Context(), t, "0s kill n1 for 1ms", `[ $1 != heal ]`)
	if _, ok := errors.AsType[*nemesis.CleanupError](err); !ok {
		t.Errorf("error of a failed heal = %v, want a CleanupError", err)
	}
}

func TestProcessThatAHookStartsCanWriteAfterTheHookHasReturned(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{"proceed", "result"} {
		if err := syscall.Mkfifo(filepath.Join(dir, name), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	hook := nemesis.Hook{Dir: dir,
		Command: `(cat proceed; sh -c 'echo log && echo log >&2'; echo $? >result) & echo kill; :`}
	if verbs, err := hook.Verbs(t.Context()); err != nil || !slices.Equal(verbs, []string{"kill"}) {
		t.Fatalf("verbs = %q, %v", verbs, err)
	}
	if err := os.WriteFile(filepath.Join(dir, "proceed"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if status, err := os.ReadFile(filepath.Join(dir, "result")); string(status) != "0\n" {
		t.Errorf("exit status of the writer = %q, %v; want 0", status, err)
	}
}

// Without an effect, the checks would take the cost of a new fault for a bug in floe.
func TestEveryInjectedFaultStatesItsEffect(t *testing.T) {
	for _, kind := range nemesis.Kinds() {
		if f := nemesis.Of(kind); f.Effect == 0 && f.Mode != nemesis.Sequence && f.Mode != nemesis.AtStart {
			t.Errorf("%s has no Effect in faults.go", kind)
		}
	}
}
