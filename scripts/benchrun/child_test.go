package main

import (
	"context"
	"strings"
	"syscall"
	"testing"
	"time"

	"floe/scripts/floetest/needs"
)

// shell starts a shell script and stops it when the test finishes.
func shell(t *testing.T, script string) *child {
	t.Helper()
	c, err := startChild("/bin/sh", "-c", script)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.stop() })
	return c
}

func TestWaitLineSkipsLinesWithoutTheWord(t *testing.T) {
	c := shell(t, "echo readying; echo; echo ready x; echo last")
	got, err := c.waitLine(t.Context(), "ready")
	if err != nil || got != "ready x" {
		t.Errorf("line = %q, %v, want \"ready x\"", got, err)
	}
	if err := c.wait(t.Context(), time.Minute); err != nil {
		t.Error(err)
	}
	if got, err := c.waitLine(t.Context(), "last"); err != nil || got != "last" {
		t.Errorf("line after exit = %q, %v, want \"last\"", got, err)
	}
}

func TestEarlyExitErrorIncludesOutput(t *testing.T) {
	c := shell(t, "echo out; echo oops >&2; exit 3")
	_, err := c.waitLine(t.Context(), "ready")
	if err == nil || !strings.Contains(err.Error(), "oops") {
		t.Errorf("err = %v, want it to include stderr", err)
	}
	if err := c.wait(t.Context(), time.Minute); err == nil || !strings.Contains(err.Error(), "exit 3") {
		t.Errorf("got %v, want exit 3", err)
	}
}

func TestChildWaitsFailWhenContextIsCanceled(t *testing.T) {
	c := shell(t, "read x")
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := c.waitLine(ctx, "ready"); err == nil {
		t.Error("waitLine succeeded, want an error")
	}
	if err := c.wait(ctx, time.Minute); err == nil {
		t.Error("wait succeeded, want an error")
	}
}

func TestStopKillsGrandchildren(t *testing.T) {
	needs.Time(t)
	c := shell(t, "trap 'exit 0' TERM; sleep 300 & echo ready; wait")
	if _, err := c.waitLine(t.Context(), "ready"); err != nil {
		t.Fatal(err)
	}
	if err := c.stop(); err != nil {
		t.Error(err)
	}
	deadline := time.Now().Add(10 * time.Second)
	for syscall.Kill(-c.cmd.Process.Pid, 0) != syscall.ESRCH {
		if time.Now().After(deadline) {
			t.Fatal("the process group still exists after stop")
		}
	}
	if !c.exited() {
		t.Error("exited() = false, want true")
	}
}

func TestTailKeepsLastBytes(t *testing.T) {
	var got tail
	for range 100 {
		got.Write([]byte(strings.Repeat("x", 100)))
	}
	got.Write([]byte("end"))
	if s := got.String(); len(s) != tailSize || !strings.HasSuffix(s, "xend") {
		t.Errorf("tail has %d bytes ending in %q, want %d ending in xend", len(s), s[len(s)-4:], tailSize)
	}
}
