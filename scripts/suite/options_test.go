package main

import (
	"errors"
	"strings"
	"testing"
	"time"

	"floe/scripts/suite/nemesis"
)

func TestOptionsRoundTripThroughArguments(t *testing.T) {
	o, err := parseOptions(strings.Fields("--workload graph --nemesis kill,pause --nodes 5 --time 60s --seed 7 --non-voters 2 --report out"))
	if err != nil {
		t.Fatal(err)
	}
	if got, want := o.command(), "scripts/jepsen run --workload graph --nemesis kill,pause --nodes 5 --time 1m0s --seed 7 --non-voters 2"; got != want {
		t.Errorf("command %q, want %q", got, want)
	}
	again, err := parseOptions(o.arguments(3)[3:])
	if err != nil {
		t.Fatal(err)
	}
	if again.Lab != 3 || again.Started != o.Started || again.command() != o.command() || again.Report != o.Report {
		t.Errorf("options after re-exec = %+v, want %+v", again, o)
	}
	if seedless, err := parseOptions(nil); err != nil || seedless.Time != 2*time.Minute || seedless.Nodes != 3 {
		t.Errorf("defaults %+v, %v", seedless, err)
	}
}

func TestBadOptionsAreUsageErrors(t *testing.T) {
	for _, args := range []string{
		"--workload fish", "--nemesis murder", "--nemesis", "--nodes 4", "--nodes x", "--non-voters 3", "--non-voters -1", "--time 5s", "--time soon",
		"--seed -1", "--seed x", "--fast", "extra", "--report=", "--nemesis kill --other-binary floe",
		"--scenario x --nemesis kill", "--scenario=", "--hook x", "--addr nowhere", "--addr a:1 --tls", "--addr a:1 --nemesis kill",
		"--node-flag --id=x", "--node-flag=", "--rate -1", "--workload relay,routes", "--workload latest --addr h:1", "--workload crowd",
		"--far-binary floe", "--workload paths",
		"--workload federation --round-trip -1s", "--workload federation --round-trip 80ms --balancer",
	} {
		if _, err := parseOptions(strings.Fields(args)); !errors.Is(err, errUsage) {
			t.Errorf("%s: %v, want a usage error", args, err)
		}
	}
	for _, args := range [][]string{nil, {"fish"}, {"jepsen"}, {"jepsen", "walk"}, {"cluster"},
		{"cluster", "floe", "up", "many"}, {"cluster", "floe", "up", "99"}, {"cluster", "floe", "exec",
			"n1"}, {"fault"}, {"fault", "fish"}, {"fault", "kill"}, {"fault", "heal", "n1"}, {"fault", "bridge", "n1", "n2"}, {"fault", "clock", "+1h"}, {"fault", "drift", "+10"}, {"fault", "delay", "n1", "100ms"}, {"fault", "diskerror", "once"}, {"fault", "diskslow", "n1"}, {"fault", "damage", "log"}, {"fault", "damage", "n1", "n2", "log"}, {"fault", "move"}} {
		if err := dispatch(t.Context(), args); exitCode(err, false) != exitUsage {
			t.Errorf("%q: %v, want a usage error", args, err)
		}
	}
}

func TestUntilExtendsDeadlineForLatePhase(t *testing.T) {
	began := time.Unix(1000, 0)
	o := options{Time: time.Minute, Started: began.UnixNano()}
	for after, want := range map[time.Duration]time.Duration{
		40 * time.Second: time.Minute,
		45 * time.Second: time.Minute,
		50 * time.Second: 65 * time.Second,
		80 * time.Second: 95 * time.Second,
	} {
		if got := o.until(began.Add(after), 15*time.Second).Sub(began); got != want {
			t.Errorf("healed after %s: until %s, want %s", after, got, want)
		}
	}
}

// Even in the shortest run, all faults end within the first 70 percent.
func TestScheduleLeavesTimeToRecover(t *testing.T) {
	for seed := range uint64(50) {
		o := options{Seed: seed, Nodes: 3, Time: minRunTime, Nemesis: nemesis.Kinds()}
		for _, s := range o.schedule() {
			if s.End()+setUpTime > minRunTime*7/10 {
				t.Errorf("seed %d: %s", seed, s)
			}
		}
	}
}

func TestLateIsDrawnOnlyOnRequest(t *testing.T) {
	for args, want := range map[string]bool{"": false, "--workload durable": false, "--nemesis late": true, "--nemesis all": true} {
		o, err := parseOptions(strings.Fields(args))
		if err != nil || o.injects("late") != want {
			t.Errorf("%q selects %v, %v", args, o.Nemesis, err)
		}
	}
}
