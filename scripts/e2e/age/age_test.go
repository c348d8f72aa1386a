// Package age checks that nodes and the Go client do not grow while topics, clients, workers and members come and go.
// scripts/soak age runs it.
//
// To test the check itself, run git apply scripts/e2e/age/testdata/leak.patch; the step must then fail. To see what grew:
//
//	go tool pprof -top -base out/age/west-n1-warm-heap.pprof out/age/west-n1-end-heap.pprof
package age

import (
	"flag"
	"log"
	"os"
	"path/filepath"
	"testing"
	"time"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest/needs"
)

var (
	length = flag.Duration("time", time.Hour, "the length of the run, including its warm-up")
	report = flag.String("report", "../../../out/age", "the directory for samples and profiles")
	saved  = flag.Bool("saved", false, "judge the samples in the report directory, and start no node")
)

// Most limits of a node are counts, so a run is measured in rounds. One of less than an hour makes them faster.
const (
	roundsPerHour = 4500
	// warmUpRounds fill the history, the request log, the tombstones of MEIDs, both snapshots and the Raft log.
	warmUpRounds = 1500
	// minRounds gives each third of the judged samples more log entries than lie between two snapshots.
	minRounds       = 3600
	roundsPerSample = 30
	// overtime is how much longer a run may take to reach minRounds.
	overtime = 20 * time.Minute
)

func TestMain(m *testing.M) {
	if os.Getenv(goClientEnv) == "" {
		harness.Main(m)
	} else if err := serveGoClient(os.Stdin, os.Stdout); err != nil {
		log.Fatal(err)
	}
}

func TestNodesDoNotGrowUnderChurn(t *testing.T) {
	needs.Soak(t, "age")
	path := filepath.Join(*report, "samples.jsonl")
	if !*saved {
		run(t, path)
	}
	trends, err := judge(readSamples(t, path))
	if err != nil {
		t.Fatal(err)
	}
	for _, trend := range trends {
		if trend.grows() {
			t.Errorf("GROWS %v", trend)
		} else {
			t.Logf("flat  %v", trend)
		}
	}
}

// run churns two linked clusters, and writes the samples to path. All kinds of churn take turns in one goroutine, so
// their mix is the same on a slow machine, and no sample is taken in the middle of a round.
func run(t *testing.T, path string) {
	needs.Linux(t, "the descriptors and disk blocks of nodes")
	check(t, os.MkdirAll(*report, 0o755))
	samples, err := os.Create(path)
	check(t, err)
	defer samples.Close()

	end := time.Now().Add(*length)
	sites := startSites(t)
	begun := time.Now()
	interval := min(*length, time.Hour) / roundsPerHour
	for round := 0; round <= minRounds || time.Now().Before(end); round++ {
		if time.Since(end) > overtime {
			t.Fatalf("only %d rounds of churn, want %d", round, minRounds)
		}
		time.Sleep(time.Until(begun.Add(time.Duration(round) * interval)))
		for _, s := range sites {
			if round%roundsPerSample == 0 {
				s.writeSamples(samples, round)
			}
			s.churn(round)
		}
		if round%500 == 0 {
			t.Logf("round %d after %v", round, time.Since(begun).Round(time.Second))
		}
	}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
