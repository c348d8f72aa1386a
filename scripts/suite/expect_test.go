package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"floe/scripts/floetest"
	"floe/scripts/floetest/needs"
	"floe/scripts/suite/check"
	"floe/scripts/suite/history"
	"floe/scripts/suite/lab"
	"floe/scripts/suite/scenario"
	"floe/scripts/suite/workload"
)

// playOn plays a scenario on a real cluster, with a hook that runs a shell command for each fault.
func playOn(t *testing.T, node *floetest.Node, gap time.Duration, hook, text string) runInfo {
	t.Helper()
	o, err := parseOptions([]string{"--addr", node.HTTP(), "--scenario", writeScenario(t, text), "--workload", "events,meids",
		"--report", t.TempDir(), "--hook", `f() { case $1 in list) echo kill pause power partition oneway leave wipe ` +
			`clock diskfull diskslow;; address) ;; *) ` + hook + `;; esac; }; f`})
	if err != nil {
		t.Fatal(err)
	}
	x := externalRun{options: o}
	if err := errors.Join(x.prepare(t.Context()), x.tryListeners(t.Context())); err != nil {
		t.Fatal(err)
	}
	x.scenario.End = 0 // play returns once the steps are over and the expectations are decided
	r, err := newRun(x.options, nil, x.user.nodes)
	if err != nil {
		t.Fatal(err)
	}
	r.maxGap = gap
	r.patience = floetest.Patience
	floetest.Eventually(t, floetest.Patience, func() error {
		r.watch.pollOnce(t.Context())
		if r.watch.leader() == "" {
			return errors.New("no node has named its leader")
		}
		return nil
	})
	ctx, stop := context.WithCancel(t.Context())
	var working sync.WaitGroup
	err = r.setUp(ctx)
	r.work(ctx, &working)
	err = errors.Join(err, r.play(ctx))
	stop()
	working.Wait()
	r.probe.Wait()
	if err := errors.Join(err, r.close()); err != nil {
		t.Fatal(err)
	}
	return r.runInfo
}

// expectLines returns a line at the given time for each expectation.
func expectLines(at string, want map[string]bool) (text string) {
	for expectation := range want {
		text += at + " expect " + expectation + "\n"
	}
	return text
}

func wantMet(t *testing.T, info runInfo, want map[string]bool) {
	t.Helper()
	for text, met := range want {
		i := slices.IndexFunc(info.Expectations, func(e check.Expectation) bool { return e.Text == text })
		if i < 0 {
			t.Errorf("%s was not evaluated", text)
		} else if e := info.Expectations[i]; e.Met != met {
			t.Errorf("%s: met = %t, want %t: %s", text, e.Met, met, e.Observed)
		}
	}
}

func TestHookThatDoesNothingShowsNoSymptomAndAHealthyCluster(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	c := floetest.StartCluster(t, 3, "--timing", "wan")
	want := map[string]bool{
		"changes within 30s": true, "events within 30s": true, "ready within 30s": true, "leader within 30s": true,
		"3 voters within 30s": true, "changes for 2s": true, "events for 2s": true, "ready for 2s": true,
		"leader for 2s": true, "3 voters for 2s": true,
		"no changes for 30s": false, "no events for 30s": false, "no leader for 30s": false, "not ready for 30s": false,
		"messages at all within 30s": true, "messages for 2s": true, "no messages for 30s": false,
		"2 voters within 1s": false, "2 voters for 30s": false, "new leader within 1s": false, "new leader for 30s": false,
	}
	info := playOn(t, c.Nodes[0], floetest.Patience, ":", "0s kill n1 for 1s\n0s partition n2 for 1s\n0s clock n3 +1h for 1s\n"+
		"0s expect no changes for 1ms\n"+expectLines("0s", want)+"1s leave n1 for 1s\n1s diskfull n2 for 1s\n1s diskslow n3 1s for 1s")
	wantMet(t, info, want)
	if e := info.Expectations[0]; !e.Vacuous {
		t.Errorf("%+v proves something", e)
	}
	got := map[string]check.Symptom{}
	for _, f := range info.Faults {
		got[f.Verb] = f.Symptom
	}
	if d := cmp.Diff(got, map[string]check.Symptom{"kill": check.Absent, "partition": check.Absent, "clock": check.Absent,
		"leave": check.Absent, "diskfull": check.Absent, "diskslow": check.Unconfirmable}); d != "" {
		t.Errorf("symptoms (-got +want):\n%s", d)
	}
}

// With --timing wan, the survivor passes its readiness probe for seconds after the others have died.
func TestExpectationsFailOnceTheQuorumIsGone(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	c := floetest.StartCluster(t, 3, "--timing", "wan")
	before := map[string]bool{"changes for 1.9s": false, "changes for 30s": false, "leader for 30s": false, "ready at n1 for 30s": false,
		"events at n2 for 30s": false, "3 voters at all for 30s": false}
	after := map[string]bool{"ready at n1 within 1s": false, "changes within 1s": false, "leader within 1s": false,
		"events at n2 within 1s": false, "events at all within 1s": false, "events within 30s": true,
		"messages at n1 within 30s": true, "messages at n2 within 1s": false, "no messages at victims for 1s": true,
		"no changes for 1s": true, "no leader for 1s": true, "not ready for 1s": true, "no events at victims for 1s": true}
	hook := fmt.Sprintf(`[ $1 != kill ] || kill -9 %d %d`, c.Nodes[1].PID(), c.Nodes[2].PID())
	info := playOn(t, c.Nodes[0], maxGap, hook, expectLines("0s", before)+"0.5s kill n2 n3 for 1s\n"+expectLines("0.6s", after))
	wantMet(t, info, before)
	wantMet(t, info, after)
	for _, e := range info.Expectations {
		if e.Text == "changes within 1s" && e.TimedOut {
			t.Errorf("a busy machine would excuse %+v", e)
		}
	}
	if f := info.Faults[0]; !f.WasSeen() {
		t.Errorf("the kill is %s: %s", f.Symptom, f.Evidence)
	}
}

func TestLinksAreNotMetWithoutDeliveries(t *testing.T) {
	t.Parallel()
	log, err := history.Create(os.DevNull, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	nodes := []workload.Node{{Name: "n1"}}
	r := &run{log: log, maxGap: maxGap, federation: &workload.Federation{Sites: [2]workload.Site{{Name: lab.HomeSite, Nodes: nodes}}}}
	for _, throughout := range []bool{false, true} {
		ctx, cancel := context.WithTimeout(t.Context(), samplePace)
		defer cancel()
		e := scenario.Expectation{Condition: scenario.Links, Throughout: throughout}
		if result := (trial{run: r, Expectation: e, nodes: nodes}).evaluate(ctx); result.Met {
			t.Errorf("met: %s", result.Observed)
		}
	}
}

func TestMessagesAreNotTestedWithoutMEIDs(t *testing.T) {
	log, err := history.Create(os.DevNull, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	for _, condition := range []scenario.Condition{scenario.Messages, scenario.NoMessages} {
		x := trial{run: &run{log: log}, Expectation: scenario.Expectation{Condition: condition}, nodes: []workload.Node{{Name: "n1"}}}
		if got := (check.Machine{}).Judge(x.evaluate(t.Context())); got != check.NotTested {
			t.Errorf("%s is %s, want %s", condition, got, check.NotTested)
		}
	}
}
