package lab_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"floe/scripts/floetest/needs"
	"floe/scripts/suite/lab"
)

// diskLab creates a lab of idle nodes, each with its own disk.
func diskLab(t *testing.T, nodes int) *lab.Lab {
	t.Helper()
	return newLabOf(t, lab.Config{Nodes: nodes, Disks: true}, "#!/bin/sh\nexec sleep 600\n")
}

// write writes a file on a node's disk, and optionally syncs it.
func write(n *lab.Node, name, text string, sync bool) error {
	dir := filepath.Dir(n.Data())
	f, err := os.Create(filepath.Join(dir, name))
	if err != nil {
		return err
	}
	defer f.Close()
	if _, err := f.WriteString(text); err != nil {
		return err
	}
	if !sync {
		return nil
	}
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	defer d.Close()
	return errors.Join(f.Sync(), d.Sync())
}

func read(n *lab.Node, name string) string {
	b, _ := os.ReadFile(filepath.Join(filepath.Dir(n.Data()), name)) // a missing file reads as empty
	return string(b)
}

// A power cut kills the process and loses its unsynced writes. Other nodes are not affected.
func TestPowerCutLosesUnsyncedWrites(t *testing.T) {
	l := diskLab(t, 2)
	a, b := l.Nodes[0], l.Nodes[1]
	if !l.Disks {
		if err := a.PowerCut(); !errors.Is(err, lab.ErrNoDisk) {
			t.Errorf("without root: %v, want %v", err, lab.ErrNoDisk)
		}
		needs.Missing(t, "root and loop devices")
	}
	must(t, errors.Join(a.Start(), b.Start(), write(a, "kept", "kept", true), write(a, "gone", "gone", false), write(b, "other", "other", false)))
	must(t, errors.Join(a.PowerCut(), a.PowerCut()))
	if a.Running() || !b.Running() {
		t.Errorf("after the power cut of n1: n1 runs %v, n2 runs %v", a.Running(), b.Running())
	}
	must(t, a.Start())
	if kept, gone, other := read(a, "kept"), read(a, "gone"), read(b, "other"); kept != "kept" || gone != "" || other != "other" || !a.Running() {
		t.Errorf("synced %q, not synced %q, of the other node %q", kept, gone, other)
	}
}

func TestFillFailsWritesUntilUnfill(t *testing.T) {
	l := diskLab(t, 1)
	n := l.Nodes[0]
	if !l.Disks {
		if err := n.Fill(0); !errors.Is(err, lab.ErrNoDisk) {
			t.Errorf("without root: %v, want %v", err, lab.ErrNoDisk)
		}
		needs.Missing(t, "root and loop devices")
	}
	big := strings.Repeat("x", 3<<20)
	must(t, n.Fill(5<<20))
	if err := write(n, "fits", big, true); err != nil {
		t.Errorf("write of 3 MiB with 5 MiB free: %v", err)
	}
	if err := write(n, "more", big, true); err == nil {
		t.Error("wrote 6 MiB with 5 MiB free, want an error")
	}
	must(t, errors.Join(n.Fill(0), n.Unfill(), n.Unfill()))
	if err := write(n, "again", big, true); err != nil {
		t.Errorf("write of 3 MiB after Unfill: %v", err)
	}
}

// A write to a frozen disk blocks until the disk is thawed. A node with a frozen disk can still be killed.
func TestFreezeBlocksWritesUntilThaw(t *testing.T) {
	l := diskLab(t, 1)
	n := l.Nodes[0]
	if !l.Disks {
		if err := n.Freeze(); !errors.Is(err, lab.ErrNoDisk) {
			t.Errorf("without root: %v, want %v", err, lab.ErrNoDisk)
		}
		needs.Missing(t, "root and loop devices")
	}
	must(t, errors.Join(n.Start(), n.Freeze(), n.Freeze()))
	done := make(chan error, 1)
	go func() { done <- write(n, "slow", "slow", true) }()
	select {
	case err := <-done:
		t.Errorf("a write to a frozen disk returned: %v", err)
	case <-time.After(200 * time.Millisecond): // long enough to conclude that the write is blocked
	}
	must(t, errors.Join(n.Thaw(), n.Thaw()))
	if err := <-done; err != nil {
		t.Error(err)
	}
	if err := errors.Join(n.Freeze(), n.Kill()); err != nil || n.Running() {
		t.Errorf("killed while frozen: %v, runs: %v", err, n.Running())
	}
	if err := write(n, "after", "after", true); err != nil {
		t.Error(err)
	}
	if err := n.Freeze(); err != nil { // the cleanup must cope with a frozen disk
		t.Fatal(err)
	}
}
