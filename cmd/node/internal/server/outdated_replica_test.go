package server

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"floe/cluster"
	"floe/scripts/floetest"
	iceconfig "floe/transport/ice/config"
)

// openIn returns a node with the id n1 that does not run. The caller closes it.
func openIn(t *testing.T, data, spoolParent string, join ...string) *Node {
	t.Helper()
	c := Config{
		DataDir: data, Bind: "127.0.0.1", Listen: map[string]string{"peer": ":0"},
		ClusterConfig: ClusterConfig{Timing: "lan", Join: join}, LogOutput: io.Discard, StopTimeout: floetest.Patience,
	}
	c.ID, c.SpoolDir, c.SpoolBytes = "n1", spoolParent, 1<<26
	n, err := New(c)
	if err != nil {
		t.Fatal(err)
	}
	return n
}

func createFiles(t *testing.T, dir string, names ...string) {
	t.Helper()
	for _, name := range names {
		path := filepath.Join(dir, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, nil, 0o600)); err != nil {
			t.Fatal(err)
		}
	}
}

func wantFiles(t *testing.T, want bool, dir string, patterns ...string) {
	t.Helper()
	for _, pattern := range patterns {
		if found, _ := filepath.Glob(filepath.Join(dir, pattern)); (len(found) > 0) != want {
			t.Errorf("%s matches %q; want a match: %t", pattern, found, want)
		}
	}
}

func TestOutdatedReplicaSetsItsSpoolAsideOnlyIfItIsAnOlderCopy(t *testing.T) {
	for cause, older := range map[error]bool{new(cluster.OlderData): true, cluster.ErrReplaced: false} {
		for _, parent := range []string{"", t.TempDir()} {
			data := t.TempDir()
			n := openIn(t, data, parent)
			n.Close()
			spool, _ := spoolDir(parent, data, "n1")
			createFiles(t, spool, "manifest", "1.events", "failed/a.jsonl")
			if err := n.SetStateAside(OutdatedReplicaError{cause}); err != nil {
				t.Fatal(err)
			}
			wantFiles(t, older, spool, "set-aside-*/manifest", "set-aside-*/1.events")
			wantFiles(t, !older, spool, "manifest", "1.events")
			wantFiles(t, true, spool, "failed/a.jsonl")
			wantFiles(t, true, data, "backup-before-join-*/raft.db")
			wantFiles(t, false, data, "raft.db")
		}
	}
}

func TestOnlyAnOutdatedReplicaThatRunsNowhereElseMaySetItsStateAside(t *testing.T) {
	run := func(n *Node) (stop func()) {
		ctx, cancel := context.WithCancel(t.Context())
		var running sync.WaitGroup
		running.Go(func() { _, _ = n.Run(ctx) })
		t.Cleanup(running.Wait)
		floetest.Eventually(t, floetest.Patience, n.cluster.Ready)
		return func() {
			cancel()
			running.Wait()
		}
	}
	data, copied := t.TempDir(), t.TempDir()
	stop := run(openIn(t, data, ""))
	stop()
	if err := os.CopyFS(copied, os.DirFS(data)); err != nil {
		t.Fatal(err)
	}
	original := openIn(t, data, "")
	stop = run(original)
	n := openIn(t, copied, "", original.port.Advertised())
	defer n.Close()
	n.options.IceService.Replica = new(iceconfig.Replica)
	floetest.Eventually(t, floetest.Patience, func() error { // a busy machine may answer too late
		err := n.markOutdated(t.Context(), cluster.ErrReplaced)
		if errors.As(err, new(OutdatedReplicaError)) || !strings.Contains(err.Error(), "running elsewhere") {
			return err
		}
		return nil
	})
	if n.standing.stage.Load() != stageAborted {
		t.Error("the outdated state may still serve")
	}
	stop()
	for _, replica := range []*iceconfig.Replica{nil, {}} {
		n.options.IceService.Replica = replica
		for cause, proved := range map[error]bool{cluster.ErrReplaced: true, new(cluster.OlderData): true, io.EOF: false} {
			got := errors.As(n.markOutdated(t.Context(), cause), new(OutdatedReplicaError))
			if got != (proved && replica != nil) {
				t.Errorf("%v, replica %t: may set its state aside: %t", cause, replica != nil, got)
			}
		}
	}
}
