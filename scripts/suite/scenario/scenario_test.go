package scenario_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"golang.org/x/text/encoding/unicode"

	"floe/scripts/suite/nemesis"
	"floe/scripts/suite/scenario"
	"floe/scripts/suite/schedule"
)

var three = nemesis.Cluster{Names: []string{"n1", "n2", "n3"}, Voters: 3}

func compile(text string, c nemesis.Cluster) (*scenario.Scenario, error) {
	f, err := scenario.Read(strings.NewReader(text))
	if err != nil {
		return nil, err
	}
	return f.Compile(c)
}

func summary(s *scenario.Scenario) (lines []string) {
	for _, f := range s.Steps {
		lines = append(lines, fmt.Sprintf("%s-%s %s", f.At, f.End(), f.What()))
	}
	for _, e := range s.Expectations {
		lines = append(lines, fmt.Sprintf("%s-%s %s %v %d", e.At, e.At+e.Limit, e.Condition, e.Nodes, e.Count))
	}
	return lines
}

func TestLinesBecomeFaultsWithAnEnd(t *testing.T) {
	for text, want := range map[string][]string{
		"1s kill leader\n4s start leader":                            {"1s-4s kill leader"},
		"1s kill n1 n2\n2s start n2\n+2s start all":                  {"1s-2s kill n2", "1s-4s kill n1"},
		"1s pause n1 for 9s\n2s partition n2\n3s heal":               {"1s-3s pause n1", "2s-3s partition n2"},
		"at 1.5 s: LEAVE n3\n5s join n3":                             {"1.5s-5s leave n3"},
		"1s partition n1,n2 n3":                                      {"1s-3s partition n1 n2"},
		"expect no events lost\n1s expect at most 1,000 events lost": {"0s-0s events lost [] 0", "1s-1s events lost [] 1000"},
		"1s move all":                         {"1s-1s move n1 n2 n3"},
		"1s partition n1 n2 --oneway for 1s":  {"1s-2s oneway n1 n2"},
		"1s loss all n1,n2 20 % for 1s":       {"1s-2s loss all n1,n2 20"},
		"1s diskfull n1 n2\n1s diskfull n3 6": {"1s-3s diskfull n1 n2 0", "1s-3s diskfull n3 6"},
		"1s kill follower follower\n1s expect no changes for 3s": {"1s-6s kill follower follower",
			"1s-4s no changes [] 0"},
		"0s expect changes resume within 2 s\n0s expect 3 voters at n1 leader within 1s": {"0s-2s changes [] 0",
			"0s-1s voters [1 0] 3"},
	} {
		s, err := compile(text, three)
		if err != nil {
			t.Errorf("%q: %v", text, err)
		} else if d := cmp.Diff(summary(s), want); d != "" {
			t.Errorf("%q (-got +want):\n%s", text, d)
		}
	}
}

func TestNodesOfAUsersClusterHaveIDsAndPositions(t *testing.T) {
	s, err := compile("1s kill floe2 n3 for 1s", nemesis.Cluster{Names: []string{"floe1", "floe2", "floe3"}, Voters: 3})
	if err != nil || s.Steps[0].Text != "kill floe2 floe3" {
		t.Errorf("got %+v, %v", s, err)
	}
	if _, err := compile("1s kill n1", nemesis.Cluster{Names: []string{"n2", "n3", "n4"}, Voters: 3}); err == nil {
		t.Error("n1 was taken for the first node, although that is called n2")
	}
}

func TestBadLineIsReportedWithNumberAndCause(t *testing.T) {
	for text, want := range map[string]string{
		"# comment\n\n1s explode n1":             `line 3: unknown verb "explode"`,
		"kill n1":                                `line 1: "kill" is neither a time`,
		"2 kill n1":                              `line 1: invalid time "2"`,
		"-1s kill n1":                            `line 1: invalid time`,
		"1s":                                     "line 1: a verb must follow",
		"1s kill":                                "line 1: an argument is missing; the syntax is: kill NODE...",
		"1s kill n4":                             `line 1: unknown node "n4": want n1, n2, n3`,
		"1s kill follower follower follower":     "line 1: 3 voters have only 2 followers",
		"1s bridge n1,n2":                        "line 1: too many nodes",
		"1s delay n1 n1 1s":                      "line 1: FROM and TO are the same",
		"1s loss n1 n2 101":                      `line 1: invalid argument "101": want a whole number from 1 to 100`,
		"1s kill n1 for":                         `line 1: "for" takes one time`,
		"1s heal n1":                             `line 1: unexpected "n1"`,
		"5s kill n1\n2s start n1":                "line 2: 2s is before the previous step at 5s",
		"1s kill leader\n2s start n1":            `line 2: n1 has no fault that start ends; "kill leader" of line 1`,
		"1s pause n1\n2s start n1":               "line 2: n1 has no fault that start ends; \"pause n1\" of line 1 is ended by resume",
		"1s kill n1\n2s zombie n2":               "line 2: zombie must run alone",
		"1s silent n1\n2s kill n2":               "line 2: silent must run alone",
		"1s bootstrap":                           "line 1: bootstrap happens while the cluster forms",
		"1s kill n1\nnodes 5":                    "line 2: the setting nodes must come before",
		"nodes 3\nnodes 5":                       "line 2: line 1 has already set nodes",
		"1s expect miracles within 1s":           `line 1: unknown expectation "miracles"`,
		"1s expect voters within 1s":             `line 1: unknown expectation "voters"`,
		"1s expect changes":                      "line 1: the expectation is incomplete",
		"1s expect no changes within 1s":         `line 1: the line must end in "for TIME"`,
		"1s expect no changes for 0s":            "line 1: the time must not be 0",
		"1s expect changes at victims within 1s": "line 1: victims and others refer to the latest fault",
		"1s kill all\n1s expect no changes at others for 1s": "line 2: there are no others",
		"lasting kill n1 n2 for 5s":                          "line 1: a lasting fault must name a minority",
		"lasting kill n1 for 5s\n1s heal":                    "line 2: nothing may follow",
		"\x7fELF\x00\x00":                                    "line 1: this is not the text of a scenario",
		"2s wipe n1\n3s wipe n2":                             "line 2: wipe n2 cannot run: 2 of 3 voters would have lost their data",
		"1s kill n1\n2s leave n1":                            `line 2: leave n1 cannot run: "kill n1" of line 1 is still in effect`,
		"1s leave n1\n2s remove n1":                          `line 2: remove n1 cannot run: "leave n1" of line 1`,
		"1s pause n1 n2\n2s leave n3":                        "line 2: leave n3 cannot run: no majority",
		"1s leave n1\n1s leave n2\n1s leave n3":              "line 3: leave n3 cannot run: it is the last voter",
		"1s remove n1\n2s kill n1\n3s join n1":               `line 3: remove n1 cannot end: "kill n1" of line 2`,
		"1s partition n1,n2 n2":                              "line 1: partition takes the nodes of one side",
		"1s expect no messages lost":                         "line 1: only lost events are counted",
		"1s expect at most -1 events lost":                   "line 1: a limit on lost events takes a whole number",
		"1s expect no events lost for 2s":                    "line 1: a limit on lost events",
		"1s expect ready until 2s":                           `line 1: the line must end in "within TIME" or`,
		"1s kill n1\n2s move n1":                             `line 2: move n1 would have no effect: "kill n1" of line 1`,
		"1s power all\n2s pause leader":                      "line 2: pause leader would have no effect",
		"1s expect 5 voters within 1s":                       "line 1: invalid number of voters",
		"1s expect 0 voters within 1s":                       "line 1: invalid number of voters",
		"expect changes within 1s":                           `line 1: "expect" is neither a time`,
		"expect at most 99999999999999999999 events lost":    "line 1: invalid number of events",
		"# nothing": "the scenario has no steps",
	} {
		if _, err := compile(text, three); err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("%q: %v, want %s", text, err, want)
		}
	}
}

func TestChangeOfMembersIsRefusedOnlyIfItCannotWork(t *testing.T) {
	// n4 does not vote.
	sites := nemesis.Cluster{Names: strings.Fields("n1 n2 n3 n4 w1 w2 w3"), Voters: 3, Far: 3}
	for steps, want := range map[string]string{
		"wipe n1, wipe n4": "", "wipe n4, wipe n1": "", "wipe n1, wipe w1": "",
		"wipe w1, wipe w2": "2 of 3 voters", "leave n1, wipe n2": "1 of 2 voters",
		"kill n1 n4 w1, leave n2": "", "kill w1 w2, leave w3": "no majority",
		"kill n1 n2, wipe n3": "", "kill n1 n2, damage n3 log": "",
		"clock n1 n2 +1h, leave n1": "", "kill n1 for 2s, remove n1": "",
		"kill leader n1, leave n2": "", "kill leader, leave leader": "",
		"remove n1, kill n2, clock n1 +1h, join n1":            "",
		"expect 1 voters within 1s, expect 8 voters within 1s": "",
		"heal\nlasting kill w1 for 5s":                         "cannot hit the far cluster",
	} {
		_, err := compile("1s "+strings.ReplaceAll(steps, ", ", "\n+1s "), sites)
		if (err == nil) != (want == "") || !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: %v, want %q", steps, err, want)
		}
	}
}

func TestFinalHealWaitsForExpectationsOnlyIfAFaultRemains(t *testing.T) {
	for fault, want := range map[string]time.Duration{"kill n1": 33 * time.Second, "kill n1 for 1s": 4 * time.Second} {
		if s, err := compile("1s "+fault+"\n1s expect ready within 30s", three); err != nil || s.End != want {
			t.Errorf("%s: %+v, %v, want the end at %s", fault, s, err, want)
		}
	}
}

func TestFileReadsTheSameHoweverItWasSaved(t *testing.T) {
	const clean = "nodes 3\n# comment\n1s kill leader\n2s expect ready within 5s\n"
	want, err := compile(clean, three)
	if err != nil {
		t.Fatal(err)
	}
	utf16, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(clean)
	if err != nil {
		t.Fatal(err)
	}
	for _, text := range []string{"\ufeff" + clean, strings.ReplaceAll(clean, "\n", "\r\n"), utf16,
		strings.ReplaceAll(clean, "\n", "\r"), strings.ReplaceAll(clean, " ", "\t"), strings.TrimSpace(clean),
		strings.ReplaceAll(clean, " ", "\u00a0"), strings.ReplaceAll(clean, "\n", "  # why\n  ")} {
		if got, err := compile(text, three); err != nil || !cmp.Equal(got, want) {
			t.Errorf("%q: %+v, %v, want %+v", text, got, err, want)
		}
	}
}

func TestWrittenRandomScheduleReadsBackUnchanged(t *testing.T) {
	seven := nemesis.Cluster{Names: strings.Fields("n1 n2 n3 n4 n5 n6 n7"), Voters: 5}
	sites := nemesis.Cluster{Names: strings.Fields("n1 n2 n3 w1 w2 w3"), Voters: 3, Far: 3}
	for seed := range uint64(100) {
		for _, c := range []nemesis.Cluster{three, seven, sites} {
			want := &scenario.Scenario{Steps: c.Schedule(seed, nemesis.Kinds(), 3*time.Minute)}
			lasting, _ := c.Lasting(seed, nemesis.Kinds())
			lasting.Length, want.Lasting = 12*time.Second, &lasting
			text := scenario.Write("two\nlines", nil, want)
			got, err := compile(text, c)
			if err != nil {
				t.Fatalf("seed %d: %v\n%s", seed, err, text)
			}
			got.Lasting.At = 0
			if d := cmp.Diff(got.Faults(), want.Faults(), cmpopts.IgnoreFields(schedule.Step{}, "Line", "EndLine")); d != "" {
				t.Fatalf("seed %d (-got +want):\n%s", seed, d)
			}
		}
	}
}

// A scenario is either refused with a line of the file, or its faults can be written and read again.
func FuzzScenario(f *testing.F) {
	f.Add("nodes 3\n1s kill leader n2\n+1s start n2\n2s expect no changes at victims for 1s\n3s heal")
	f.Add("0s bootstrap\n1s oneway all n1 for 2s\n4s damage n1 log 35.4% for 1s\nlasting clock n1 -1h for 5s")
	f.Add(scenario.Write("", nil, &scenario.Scenario{Steps: three.Schedule(7, nemesis.Kinds(), 2*time.Minute)}))
	f.Fuzz(func(t *testing.T, text string) {
		s, err := compile(text, three)
		if bad, ok := errors.AsType[*scenario.LineError](err); ok && (bad.Line < 1 || bad.Line > len(text)) {
			t.Errorf("error in line %d of %d bytes", bad.Line, len(text))
		}
		if err != nil {
			return
		}
		for _, step := range s.Faults() {
			again, err := three.Parse(strings.Fields(step.Text))
			if err != nil || again.Text != step.Text || step.Length < 0 {
				t.Errorf("%s reads back as %q, %v", step, again.Text, err)
			}
		}
	})
}

func TestAwaitNeedsAClusterWithoutFaults(t *testing.T) {
	s, err := compile("1s drain n1 for 1s\n+1s await ready", three)
	if err != nil {
		t.Fatal(err)
	}
	if d := cmp.Diff(s.Waits, []scenario.Wait{{Line: 2, At: 2 * time.Second}}); d != "" {
		t.Errorf("waits (-got +want):\n%s", d)
	}

	for text, want := range map[string]string{
		"1s stop n1\n2s await ready": "still in effect",
		"1s await leader":            "the syntax is: await ready",
	} {
		if _, err := compile(text, three); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", text, err, want)
		}
	}
}

func TestQuietEndsTheChangesForTheRestOfTheRun(t *testing.T) {
	s, err := compile("1s kill n1\n1s expect changes within 1s\n2s quiet\n3s start n1\n3s expect events within 5s", three)
	if err != nil {
		t.Fatal(err)
	}
	if d := cmp.Diff(s.Quiet, &scenario.Wait{Line: 3, At: 2 * time.Second}); d != "" {
		t.Errorf("quiet (-got +want):\n%s", d)
	}

	for text, want := range map[string]string{
		"1s quiet for 2s":                       "takes no arguments",
		"1s quiet\n2s quiet":                    "occurs once",
		"1s quiet\n2s expect changes within 1s": "line 1 has ended them",
		"1s quiet\n2s expect no changes for 1s": "line 1 has ended them",
		"1s quiet\nlasting kill n1 for 10s":     "line 1 has ended them",
	} {
		if _, err := compile(text, three); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", text, err, want)
		}
	}
}
