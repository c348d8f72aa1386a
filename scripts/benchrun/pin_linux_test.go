package main

import (
	"testing"

	"golang.org/x/sys/unix"
)

func cpuSet(cpus ...int) (set unix.CPUSet) {
	for _, cpu := range cpus {
		set.Set(cpu)
	}
	return set
}

func TestCoresAreCountedAmongThoseAllowed(t *testing.T) {
	for c, want := range map[core]int{firstCore: 2, secondCore: 5} {
		if got, err := c.among(cpuSet(2, 5, 6)); err != nil || got != cpuSet(want) {
			t.Errorf("core %d: got %v, %v; want CPU %d", c, got, err, want)
		}
	}
	if _, err := secondCore.among(cpuSet(3)); err == nil {
		t.Error("found a second core in a set of one")
	}
}

func TestPinConfinesOnlyTheProcessesThatItStarts(t *testing.T) {
	var allowed unix.CPUSet
	if err := unix.SchedGetaffinity(0, &allowed); err != nil {
		t.Fatal(err)
	}

	for _, tt := range []struct {
		core core
		want int
	}{{firstCore, 1}, {anyCore, allowed.Count()}} {
		var got unix.CPUSet
		err := tt.core.pin(func() error {
			c, err := startChild("cat")
			if err != nil {
				return err
			}
			defer c.stop()
			return unix.SchedGetaffinity(c.cmd.Process.Pid, &got)
		})
		if err != nil || got.Count() != tt.want {
			t.Errorf("core %d: the process may use %d cores, want %d; err = %v", tt.core, got.Count(), tt.want, err)
		}
	}
}

func TestOrderedRowsPinEveryProcess(t *testing.T) {
	for _, r := range orderedRows(1) {
		if at := r.runner.(load).placement; at.servers == anyCore || at.clients == anyCore {
			t.Errorf("%s: placement %+v", r.name, at)
		}
	}
}
