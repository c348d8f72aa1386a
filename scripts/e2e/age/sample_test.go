package age

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"floe/scripts/e2e/internal/harness"
	"floe/transport/http/client"
)

// sample holds the measures of one node or Go client before a round.
type sample struct {
	Time   time.Time
	Round  int
	Node   string
	Values map[string]float64
}

func readSamples(t *testing.T, path string) (all []sample) {
	for line := range strings.Lines(harness.ReadFile(t, path)) {
		var s sample
		check(t, json.Unmarshal([]byte(line), &s))
		all = append(all, s)
	}
	return all
}

// writeSamples samples each node and the Go client. It keeps the profiles and metrics of the last sample of the warm-up, and of the run.
func (s *site) writeSamples(to io.Writer, round int) {
	phase := "end"
	if round <= warmUpRounds {
		phase = "warm"
	}
	for i, n := range s.Nodes {
		name := s.name + "-" + n.ID
		admin := s.admins[i]
		keep := func(file string, data []byte) {
			check(s.t, os.WriteFile(filepath.Join(*report, name+"-"+phase+"-"+file), data, 0o644))
		}
		// The second collection empties the pools that the first has left.
		keep("heap.pprof", s.download(admin, "/debug/pprof/heap", "gc"))
		heap := s.download(admin, "/debug/pprof/heap", "gc", "debug")
		keep("goroutines.txt", s.download(admin, "/debug/pprof/goroutine", "debug"))
		metrics := s.download(admin, "/metrics")
		keep("metrics.txt", metrics)
		log, rest := s.diskUse(n.Dir)
		values := map[string]float64{
			"heap":        s.numberAfter(heap, "# HeapAlloc ="),
			"objects":     s.numberAfter(heap, "# HeapObjects ="),
			"goroutines":  s.numberAfter(metrics, "go_goroutines"),
			"descriptors": s.numberAfter(metrics, "process_open_fds"),
			"series":      float64(bytes.Count(metrics, []byte("\nfloe_"))),
			"state":       s.snapshotSize(n.Dir),
			"raft.db":     log,
			"other files": rest,
			// These two only help to read the others.
			"index": s.numberAfter(metrics, "floe_applied_index"),
			"cpu":   s.numberAfter(metrics, "process_cpu_seconds_total"),
		}
		check(s.t, json.NewEncoder(to).Encode(sample{Time: time.Now(), Round: round, Node: name, Values: values}))
	}
	ofClient := sample{Time: time.Now(), Round: round, Node: s.name + goClientSuffix, Values: s.goClient.sample()}
	check(s.t, json.NewEncoder(to).Encode(ofClient))
}

// download requests a path, with each of the options set to 1.
func (s *site) download(from *client.Client, path string, options ...string) (data []byte) {
	query := url.Values{}
	for _, option := range options {
		query.Set(option, "1")
	}
	s.do("get "+path, func(ctx context.Context) (err error) {
		data, err = from.Download(ctx, path, query)
		return err
	})
	return data
}

// numberAfter returns the number in the line that begins with label.
func (s *site) numberAfter(text []byte, label string) (number float64) {
	_, rest, _ := bytes.Cut(text, []byte("\n"+label+" "))
	if _, err := fmt.Fscan(bytes.NewReader(rest), &number); err != nil {
		s.t.Fatalf("read %s: %v", label, err)
	}
	return number
}

// snapshotSize returns the size of the larger snapshot. Unlike a backup, it has all of the replicated state.
func (s *site) snapshotSize(dir string) (size float64) {
	for _, file := range s.files(filepath.Join(dir, "snapshots")) {
		size = max(size, float64(file.Size()))
	}
	return size
}

// diskUse returns the bytes that are allocated to the Raft log, and to all other files.
func (s *site) diskUse(dir string) (log, rest float64) {
	for _, file := range s.files(dir) {
		size := float64(file.Sys().(*syscall.Stat_t).Blocks * 512)
		if file.Name() == "raft.db" {
			log += size
		} else {
			rest += size
		}
	}
	return log, rest
}

// files lists all files below dir. It starts again if the node removes one meanwhile.
func (s *site) files(dir string) (all []fs.FileInfo) {
	s.do("list files", func(context.Context) error {
		all = nil
		return filepath.Walk(dir, func(_ string, info fs.FileInfo, err error) error {
			all = append(all, info)
			return err
		})
	})
	return all
}
