package doctest_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"floe/scripts/floetest"
	"floe/scripts/floetest/needs"
	"floe/scripts/peers"
)

// TestDrills runs the procedures of docs/operate and docs/migrate under traffic, and judges each step by what the
// clients received. procedures_test.go lists the drills.
func TestDrills(t *testing.T) {
	needs.Heavy(t)
	t.Parallel()
	known := knownFailures(t)
	for _, plan := range drillPlans {
		t.Run(plan.name, func(t *testing.T) {
			if plan.soak {
				needs.Soak(t, "drills")
			}
			t.Parallel()
			d := newDrill(t)
			d.known = known[plan.name]
			d.knownAfter = 10 * time.Second
			plan.run(d)
			d.checkBackground()
			for _, omission := range d.omissions(plan.covers) {
				t.Error(omission)
			}
			if len(d.known) > 0 {
				t.Errorf("the drill no longer fails with %q; delete its lines in %s", d.known, knownFailuresFile)
			}
		})
	}
}

const knownFailuresFile = "scripts/known-failures.txt"

// knownFailures returns what floe is known to fail, by the name of the drill.
func knownFailures(t *testing.T) map[string][]string {
	known := map[string][]string{}
	for line := range strings.Lines(read(t, root+"/"+knownFailuresFile)) {
		rest, isDrill := strings.CutPrefix(line, "drill ")
		if !isDrill {
			continue
		}
		fields := strings.Split(rest, " | ")
		if len(fields) != 3 || !slices.ContainsFunc(drillPlans, func(p drillPlan) bool { return p.name == fields[0] }) {
			t.Fatalf("%s: want three fields and the name of a drill: %s", knownFailuresFile, line)
		}
		known[fields[0]] = append(known[fields[0]], fields[1])
	}
	return known
}

// drill is an operator's shell, and the clients that use the cluster meanwhile.
type drill struct {
	*pageShell
	// known holds the findings at which the drill is expected to end.
	known []string
	// knownAfter is how long a wait lasts before it accepts those findings.
	knownAfter time.Duration
	// notRun holds, for each section that the drill has opened, the commands that it has not run yet.
	notRun map[string][]string
	// unjudged is the last command of the manual, until the judge has looked at its effect.
	unjudged string

	iceInstance string
	natsLogin   []nats.Option // of the clients that startTraffic starts
	natsConns   []*nats.Conn
	flows       []*flow
	lastFlowID  int
	rmr         *rmrFlow
}

func newDrill(t *testing.T) *drill {
	needs.Tool(t, "bash")
	peers.Program(t) // skips the drill on a machine without Ice
	d := &drill{pageShell: newPageShell(t, ""), notRun: map[string][]string{}, iceInstance: "IceStorm"}
	d.env = append(d.env, "FLOE_NATS=:4222", "FLOE_TIMEOUT=60s")
	return d
}

// findings maps what failed, as scripts/known-failures.txt writes it, to the details.
type findings map[string]string

// check judges the traffic since the last check. It then changes the RMR route, which the sender must follow.
func (d *drill) check(step string, allowed allowance) {
	d.t.Helper()
	d.checkTraffic(step, allowed)
	if d.rmr == nil {
		return
	}
	endpoint := d.rmr.otherReceiver()
	d.allowRouteChange()
	d.rmr.setRoute(endpoint)
	d.awaitRoute(step, endpoint)
}

// checkTraffic is check for a cluster that cannot or must not be changed.
func (d *drill) checkTraffic(step string, allowed allowance) {
	d.t.Helper()
	if len(d.flows) == 0 {
		d.t.Fatalf("%s: there is no traffic to judge", step)
	}
	d.report(d.findHarm(step, allowed))
	d.unjudged = ""
	d.t.Logf("%s: passed at message %d", step, d.flows[0].next())
}

// findHarm waits until every flow is steady and within the allowance, and returns the harm to those that are not.
func (d *drill) findHarm(step string, allowed allowance) findings {
	pending := map[*flow]int{}
	for _, f := range d.flows {
		pending[f] = f.update().next()
	}
	return d.await(func() findings {
		found := findings{}
		for f, last := range pending {
			harms := f.update().judge(last, allowed.of(f.protocol))
			for h, count := range harms {
				found[fmt.Sprintf("%s: %s %s", step, f.protocol, h)] = fmt.Sprintf("%d messages of flow %d", count, f.id)
			}
			if len(harms) == 0 {
				delete(pending, f)
			}
		}
		return found
	})
}

// await polls until find returns nothing or the time is up, and returns its last result.
func (d *drill) await(find func() findings) findings {
	start := time.Now()
	for {
		found := find()
		patience := floetest.Patience
		if d.isKnown(found) {
			patience = d.knownAfter
		}
		if len(found) == 0 || time.Since(start) > patience {
			return found
		}
		time.Sleep(messageInterval)
	}
}

// isKnown reports whether found holds exactly the known failures.
func (d *drill) isKnown(found findings) bool {
	return slices.Equal(slices.Sorted(maps.Keys(found)), slices.Sorted(slices.Values(d.known)))
}

// report ends the drill if there are findings. The test fails unless they are the known ones.
func (d *drill) report(found findings) {
	d.t.Helper()
	if len(found) == 0 {
		return
	}
	if d.isKnown(found) {
		d.t.Skipf("known failure: %q", found)
	}
	d.t.Fatalf("found %q; known failures: %q\n%s", found, d.known, d.logs())
}

// checkRefused waits until the flow's sender is refused and its messages no longer arrive. Later checks ignore the flow.
func (d *drill) checkRefused(f *flow) {
	d.t.Helper()
	last := f.update().next()
	d.eventually("the "+string(f.protocol)+" sender is refused", func() bool { return f.update().isRefused(last) })
	d.flows = slices.DeleteFunc(d.flows, func(other *flow) bool { return other == f })
}

// letTrafficRun waits until each flow has tried to send count more messages.
func (d *drill) letTrafficRun(count int) {
	d.t.Helper()
	ends := map[*flow]int{}
	for _, f := range d.flows {
		ends[f] = f.update().next() + count
	}
	for f, end := range ends {
		d.eventually("the "+string(f.protocol)+" sender continues", func() bool { return f.update().next() >= end })
	}
}

func (d *drill) eventually(what string, ok func() bool) {
	d.t.Helper()
	d.report(d.await(func() findings {
		if !ok() {
			return findings{what: "timed out"}
		}
		return nil
	}))
}

// retry repeats a command until it succeeds.
func (d *drill) retry(line string) {
	d.t.Helper()
	d.report(d.await(func() findings {
		if output, err := d.try(line); err != nil {
			return findings{line: output}
		}
		return nil
	}))
}

// runFailing runs a command that must fail with the given text.
func (d *drill) runFailing(line, text string) {
	d.t.Helper()
	d.wantError = text
	d.run(line)
}

// killNodes kills the nodes that have these data directories.
func (d *drill) killNodes(dirs ...string) {
	d.t.Helper()
	for _, dir := range dirs {
		d.runLines("kill -9 $(cat " + dir + "/lock)")
	}
}

// loseNodes kills the nodes and deletes their data directories.
func (d *drill) loseNodes(dirs ...string) {
	d.t.Helper()
	d.killNodes(dirs...)
	d.run("rm -r " + strings.Join(dirs, " "))
}

func (d *drill) must(err error) {
	d.t.Helper()
	if err != nil {
		d.t.Fatalf("%v\n%s", err, d.logs())
	}
}
