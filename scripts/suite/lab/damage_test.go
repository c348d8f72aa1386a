package lab_test

import (
	"errors"
	"math/bits"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"floe/scripts/suite/lab"
)

// Damage flips exactly one bit, in the newest matching file, and rejects a running node.
func TestDamageFlipsOneBit(t *testing.T) {
	l := newLab(t, 1)
	n := l.Nodes[0]
	log := strings.Repeat("entry", 1000) + strings.Repeat("\x00", 3000)
	old, young := strings.Repeat("old", 100), strings.Repeat("young", 100)
	files := map[string]string{"raft.db": log, "identity.json": "{}", "snapshots/9/state.bin": old, "snapshots/8/state.bin": young, "snapshots/8/meta.json": "{}"}
	files["spool/a"], files["spool/empty"], files["spool/manifest"] = old, "", young
	put := func() {
		t.Helper()
		for name, text := range files {
			path := filepath.Join(n.Data(), name)
			must(t, errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(text), 0o600)))
		}
		hour := time.Now().Add(-time.Hour)
		must(t, os.Chtimes(filepath.Join(n.Data(), "snapshots/9/state.bin"), hour, hour))
	}
	for _, c := range []struct {
		file  string
		place int
		want  string // the file that is damaged
		at    int
	}{
		{"log", 0, "raft.db", 0}, {"log", 500, "raft.db", 2500}, {"log", 999, "raft.db", 4995},
		{"snapshot", 100, "snapshots/8/state.bin", 50}, {"meta", 999, "snapshots/8/meta.json", 1}, {"identity", 0, "identity.json", 0},
		{"spool", 100, "spool/a", 30}, {"spool", 101, "spool/manifest", 50},
	} {
		put()
		path, at, err := n.Damage(c.file, c.place)
		if err != nil || path != filepath.Join(n.Data(), c.want) || at != c.at || !n.Damaged {
			t.Errorf("%s at %d: %s at %d, %v", c.file, c.place, path, at, err)
		}
		for name, before := range files {
			b, err := os.ReadFile(filepath.Join(n.Data(), name))
			if err != nil || len(b) != len(before) {
				t.Fatalf("%s: %d bytes, %v", name, len(b), err)
			}
			changed := 0
			for i := range b {
				changed += bits.OnesCount8(b[i] ^ before[i])
			}
			if want := map[bool]int{true: 1}[name == c.want]; changed != want {
				t.Errorf("%s at %d: %d bits of %s changed, want %d", c.file, c.place, changed, name, want)
			}
		}
	}
	must(t, os.RemoveAll(filepath.Join(n.Data(), "snapshots")))
	if path, _, err := n.Damage("snapshot", 10); err != nil || filepath.Base(path) != "raft.db" {
		t.Errorf("without a snapshot: %s, %v", path, err)
	}
	for _, file := range []string{"", "fish"} {
		if _, _, err := n.Damage(file, 0); err == nil {
			t.Errorf("Damage(%q) succeeded, want an error", file)
		}
	}
	must(t, n.Start())
	if _, _, err := n.Damage("log", 0); err == nil {
		t.Error("Damage of a running node succeeded, want an error")
	}
}

func TestSecondDataDirectoryHasNoSpool(t *testing.T) {
	for _, setAside := range []func(*lab.Node) error{(*lab.Node).CopyAside, (*lab.Node).MoveAside} {
		n := newLab(t, 1).Nodes[0]
		spool, log := filepath.Join(n.Data(), "spool"), filepath.Join(n.Data(), "raft.db")
		must(t, errors.Join(os.MkdirAll(spool, 0o755), os.WriteFile(log, nil, 0o600)))
		must(t, errors.Join(setAside(n), os.MkdirAll(n.Data(), 0o755), n.SwapData()))
		if files, err := filepath.Glob(filepath.Join(n.Data(), "*")); len(files) != 1 || files[0] != log {
			t.Errorf("files = %v, %v; want only %s", files, err, log)
		}
	}
}

func TestLogTailCoversOnlyLatestStart(t *testing.T) {
	l := newLabOf(t, lab.Config{Nodes: 1}, "#!/bin/sh\necho one\necho two\necho three\n")
	n := l.Nodes[0]
	for range 2 {
		must(t, n.Start())
		for deadline := time.Now().Add(patience); n.Running() && time.Now().Before(deadline); time.Sleep(5 * time.Millisecond) {
		}
	}
	for count, want := range map[int]string{2: "two\nthree", 9: "one\ntwo\nthree"} {
		if got, err := n.LogTail(count); err != nil || got != want {
			t.Errorf("%d lines: %q, %v, want %q", count, got, err, want)
		}
	}
}
