// Package differential runs randomly drawn Ice subscribers against IceStorm and against floe, and compares what they
// received. floe fails if it does worse than IceStorm, so no case needs an expected result.
package differential

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest/needs"
	"floe/scripts/peers"
)

var (
	firstSeed = flag.Uint64("seed", 1, "the seed of the first case; each further case has the next")
	cases     = flag.Uint64("cases", 24, "the number of cases")
	program   = flag.String("floe", "", "the floe `BINARY` to test; a relative path starts at the top of the tree")
	ice38     = flag.String("ice38", "", "the absolute `DIR` of scripts/peers/get-ice38, to use Ice 3.8 for IceStorm and the subscribers")
)

const (
	// defaultTimeout is the send timeout of both servers, and shortTimeout replaces it outside scripts/soak.
	defaultTimeout = time.Minute
	shortTimeout   = 15 * time.Second

	defaultHeartbeat = 25 * time.Second // of --ice-heartbeat

	casesAtOnce = 100 // they mostly wait
)

func TestMain(m *testing.M) { harness.Main(m) }

func TestSubscribersGetWhatIceStormDelivers(t *testing.T) {
	timeout := shortTimeout
	if needs.Soaking("differential") {
		timeout = defaultTimeout
	}
	if *ice38 != "" {
		needs.Soak(t, "differential") // the shortened times are properties of Ice 3.7
		t.Setenv("PATH", filepath.Join(*ice38, "bin")+":"+os.Getenv("PATH"))
	}
	// A missing client must skip the whole test, not one side of a case.
	python(t)
	peers.Program(t)
	servers := map[int]pair{1: startServers(t, 1, timeout), 3: startServers(t, 3, timeout)}

	var running sync.WaitGroup
	var flawless atomic.Uint64
	slots := make(chan struct{}, casesAtOnce)
	for i := range *cases {
		slots <- struct{}{}
		s := draw(*firstSeed+i, timeout)
		running.Go(func() {
			defer func() { <-slots }()
			t.Run(fmt.Sprint("seed ", s.seed), func(t *testing.T) {
				stormFlawless := compare(t, s, servers[s.nodes])
				if stormFlawless {
					flawless.Add(1)
				}
			})
		})
	}
	running.Wait()

	t.Logf("IceStorm made no mistake in %d of %d cases", flawless.Load(), *cases)
	if flawless.Load() < *cases/3 {
		t.Error("too few cases can show a fault of floe")
	}
}

// compare plays a scenario on both servers at once. It reports whether IceStorm made no mistake.
func compare(t *testing.T, s scenario, on pair) (stormFlawless bool) {
	var want, got []outcome
	var both sync.WaitGroup
	both.Go(func() { t.Run("IceStorm", func(t *testing.T) { want = play(t, s, on.storm) }) })
	both.Go(func() { t.Run("floe", func(t *testing.T) { got = play(t, s, on.floe) }) })
	both.Wait()
	if want == nil || got == nil {
		t.Fatalf("the case did not finish: %v", s)
	}

	stormFlawless = true
	for i, topic := range s.topics {
		ideal := outcome{events: topic.expected(topic.total())}
		stormFaults := want[i].worseThan(ideal, s.promises(topic))
		if len(stormFaults) > 0 {
			stormFlawless = false
			t.Logf("%s: IceStorm %s", topic.name, strings.Join(stormFaults, ", "))
		}
		floeFaults := got[i].worseThan(ideal, s.promises(topic))
		if len(floeFaults) > 0 {
			t.Logf("%s: floe %s; %v", topic.name, strings.Join(floeFaults, ", "), s)
		}
		faults := got[i].worseThan(want[i], s.limitedPromises(topic))
		if len(faults) > 0 {
			t.Errorf("%s: unlike IceStorm, floe %s", topic.name, strings.Join(faults, ", "))
		}
		if extra := countAbsent(got[i].events, ideal.events); extra > 0 {
			t.Errorf("%s: floe delivered %d events that are not for this subscriber", topic.name, extra)
		}
	}
	if t.Failed() {
		t.Logf("repeat with --seed %d --cases 1: %v", s.seed, s)
	}
	return stormFlawless
}
