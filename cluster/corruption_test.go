package cluster_test

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"floe/cluster"
	"floe/cluster/clustertest"
	"floe/cluster/logstore"
	"floe/scripts/floetest/needs"
)

// damage returns b with one of four kinds of corruption: a flipped bit, zeroed bytes, truncation, or a random page.
func damage(r *rand.Rand, kind int, b []byte) []byte {
	used := len(b)
	for zeros := make([]byte, 4096); used > len(zeros) && bytes.HasSuffix(b[:used], zeros); { // most of a database file is unused
		used -= len(zeros)
	}
	for used > 1 && b[used-1] == 0 {
		used--
	}
	if used == 0 {
		return b
	}
	b = append([]byte(nil), b...)
	at := r.IntN(used)
	switch kind % 4 {
	case 0:
		b[at] ^= 1 << r.IntN(8)
	case 1:
		clear(b[at:min(at+1+r.IntN(4096), len(b))])
	case 2:
		b = b[:at]
	case 3:
		page := at / 4096 * 4096
		for i := page; i < min(page+4096, len(b)); i++ {
			b[i] = byte(r.Uint32())
		}
	}
	return b
}

// refusedForDamage reports whether a start failed with a typed error that names the directory.
func refusedForDamage(err error, dir string) bool {
	var damaged *cluster.DamagedData
	var snapshot *logstore.SnapshotError
	var foreign *logstore.ForeignDataError
	var older *cluster.OlderData
	named := errors.As(err, &damaged) || errors.As(err, &snapshot) || errors.As(err, &foreign) || errors.As(err, &older)
	return named && strings.Contains(err.Error(), dir)
}

// Each kind of file is corrupted at random positions. The node must then either refuse to start with a typed error, or
// have every acknowledged change when it leads.
func TestCorruptFileIsRefusedOrLosesNoChange(t *testing.T) {
	needs.Time(t)
	rounds := soakSize(4, 8) // four rounds apply each kind of damage once
	files := map[string]string{
		"log": "raft.db", "identity": "identity.json", "witness": "witness.json",
		"snapshot": "snapshots/*/state.bin", "snapshot meta": "snapshots/*/meta.json",
	}
	for _, class := range []string{"log", "identity", "witness", "snapshot", "snapshot meta"} {
		t.Run(class, func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				r := rand.New(rand.NewPCG(4, uint64(len(class))))
				c := clustertest.New(t, 3, func(cfg *cluster.Config) {
					cfg.SnapshotThreshold, cfg.SnapshotInterval = 16, 500*time.Millisecond
				})
				n := c.Nodes[2]
				outcome, made := map[string]int{}, 0
				for round := range rounds {
					made += 20
					for i := range 20 {
						mustPropose(t, c.Nodes[0], create(fmt.Sprintf("%d-%d", round, i)))
					}
					waitTopics(c, made)
					time.Sleep(11 * time.Second) // time for snapshots and witness.json to be written
					n.Stop()
					path := newestMatch(t, filepath.Join(n.Config.DataDir, files[class]))
					whole, err := os.ReadFile(path)
					must(t, err)
					write := func(b []byte) {
						must(t, os.WriteFile(path, b, 0o600))
					}
					write(damage(r, round, whole))
					if err := startDamaged(n); err != nil {
						outcome["refused"]++
						if !refusedForDamage(err, n.Config.DataDir) {
							t.Fatalf("round %d: got %v, want a typed error that names the directory", round, err)
						}
						write(whole)
						// Use a new directory, because a database that panicked stays locked until its process exits.
						elsewhere := t.TempDir()
						must(t, os.CopyFS(elsewhere, os.DirFS(n.Config.DataDir)))
						n.Config.DataDir = elsewhere
						n.Start()
					} else {
						outcome["started"]++
					}
					c.WaitReady()
					lead(t, c, n)
					view, err := n.Read(t.Context())
					must(t, err)
					if got := view.Graph.Len(); got != made {
						t.Fatalf("round %d: topics = %d, want the %d that were acknowledged", round, got, made)
					}
				}
				t.Logf("%s: %v", class, outcome)
				if strings.HasPrefix(class, "snapshot") && outcome["refused"] > 1 { // in the first round there is no older snapshot
					t.Errorf("the node did not fall back to the older snapshot")
				}
			})
		})
	}
}

// startDamaged starts a node and returns its error if it stops within two seconds.
func startDamaged(n *clustertest.Node) error {
	if err := n.TryStart(); err != nil {
		return err
	}
	time.Sleep(2 * time.Second)
	if !n.Running() {
		return n.Err()
	}
	return nil
}

// lead makes n the leader.
func lead(t *testing.T, c *clustertest.Cluster, n *clustertest.Node) {
	t.Helper()
	c.Wait(n.Name+" leading", func() error {
		if n.IsLeader() {
			return nil
		}
		return c.Leader().Transfer(t.Context(), n.Name, "test")
	})
}

// newestMatch returns the only file that matches a pattern or, among snapshots, the one with the highest index.
// Modification times are too coarse to order files that were written in virtual time.
func newestMatch(t *testing.T, pattern string) string {
	t.Helper()
	all, err := filepath.Glob(pattern)
	if err != nil || len(all) == 0 {
		t.Fatalf("no %s: %v", pattern, err)
	}
	index := func(path string) (index int) {
		if _, err := fmt.Sscanf(filepath.Base(filepath.Dir(path)), "%d-%d-", new(int), &index); err != nil {
			t.Fatalf("snapshot %s: %v", path, err)
		}
		return index
	}
	return slices.MaxFunc(all, func(a, b string) int { return index(a) - index(b) })
}
