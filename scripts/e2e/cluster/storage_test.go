package cluster

import (
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"floe/scripts/floetest"
	"floe/scripts/floetest/needs"
)

// The identity file is replaced by a FIFO, so that the test controls how long loading takes.
func TestProbesAreAnsweredWhileDataIsLoaded(t *testing.T) {
	t.Parallel()
	n := floetest.StartCluster(t, 1).Nodes[0]
	n.Must("create", "kept")
	n.Stop()
	path := filepath.Join(n.Dir, "identity.json")
	identity, err := os.ReadFile(path)
	if err = errors.Join(err, os.Remove(path), syscall.Mkfifo(path, 0o600)); err != nil {
		t.Fatal(err)
	}
	n.Start()
	waitUntil(t, "answer from /healthz", func() bool {
		code, _ := floetest.Get(n.HTTP(), "/healthz")
		return code == http.StatusOK
	})
	topics := make(chan string, 1)
	go func() {
		_, body := floetest.Get(n.HTTP(), "/v1/topics?stale=1")
		topics <- body
	}()
	if code, body := floetest.Get(n.HTTP(), "/readyz"); code != http.StatusServiceUnavailable || !strings.Contains(body, "loading") {
		t.Errorf("GET /readyz = %d %s, want 503 and \"loading\"", code, body)
	}
	if err := os.WriteFile(path, identity, 0o600); err != nil {
		t.Fatal(err)
	}
	n.WaitReady()
	if body := <-topics; !strings.Contains(body, "kept") {
		t.Errorf("a request made during the start got %q", body)
	}
}

func TestThousandReloadsUseBoundedDiskSpace(t *testing.T) {
	needs.Soak(t, "long")
	const routes = 20_000
	var tables [2]string
	for v := range tables {
		text := []byte("newrt|start\n")
		for i := range routes {
			text = fmt.Appendf(text, "mse|%d|-1|127.0.%d.%d:4560\n", 1000+i, v, 1+i%250)
		}
		tables[v] = filepath.Join(t.TempDir(), "table")
		if err := os.WriteFile(tables[v], fmt.Appendf(text, "newrt|end|%d\n", routes), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	n := floetest.StartCluster(t, 1).Nodes[0]
	var peak int64
	for i := range 1000 {
		n.Must("routes", "load", tables[i%2])
		peak = max(peak, allocated(n.Dir))
		if i == 0 || i == 999 {
			n.Stop()
			n.Start()
			n.WaitReady()
			t.Logf("after %d loads: ready in %v, %d bytes on disk, %d of them snapshots, peak %d",
				i+1, n.Since().Round(time.Millisecond), allocated(n.Dir), allocated(filepath.Join(n.Dir, "snapshots")), peak)
		}
	}
	if peak > 24<<20 {
		t.Errorf("the data directory grew to %d bytes", peak)
	}
}

// allocated returns the disk space of the files in a directory.
func allocated(dir string) (bytes int64) {
	_ = filepath.Walk(dir, func(_ string, info fs.FileInfo, err error) error {
		if err == nil { // old snapshots disappear meanwhile
			bytes += info.Sys().(*syscall.Stat_t).Blocks * 512
		}
		return nil
	})
	return bytes
}
