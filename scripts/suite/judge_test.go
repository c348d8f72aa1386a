package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"floe/fsm"
	"floe/scripts/suite/check"
	"floe/scripts/suite/history"
	"floe/scripts/suite/nemesis"
	"floe/scripts/suite/replay"
)

// writeRun writes the files of a run that created one topic through each of three nodes and published one event to a
// subscriber of ev-A.
func writeRun(t *testing.T, finalTopics map[string]uint64, deliveries int) string {
	t.Helper()
	dir := t.TempDir()
	open := func(name string) *history.Log {
		log, err := history.Create(filepath.Join(dir, name), time.Now())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = log.Close() })
		return log
	}
	log, sent, got := open(historyFile), open(sentFile), open(gotFile)
	for i, node := range []string{"n1", "n2", "n3"} {
		log.Invoke("c1", node, "create", "t-"+node, nil).OK(&history.Value{ID: uint64(i + 1)})
	}
	for _, node := range []string{"n1", "n2", "n3"} {
		log.Invoke("final", node, "final", "", nil).OK(&history.Value{Topics: finalTopics, Text: check.HashRoutes(nil, nil)})
		log.Invoke("watch", node, "digest", "", nil).OK(&history.Value{Index: 9, Text: "d"})
	}
	sent.Write(check.Publication{Publisher: "p", Seq: 1, Topic: "ev-A", Cost: 3, Node: "n1", Outcome: history.OK, Start: 5, End: 6})
	for range deliveries {
		got.Write(check.EventDelivery{Subscriber: "s", Topic: "ev-A", Origin: "ev-A", Publisher: "p", Seq: 1, Cost: 3, Context: "3"})
	}
	f := runInfo{options: options{Workload: workloads{"graph", "events"}, Nodes: 3, Seed: 5, Time: time.Minute,
		Nemesis: nemesis.Kinds()}, QuietFrom: 1, Calm: check.Span{Start: 1},
		Subscribers: []check.Subscriber{{Name: "s", Topic: "ev-A", Node: "n2", Ordered: true}},
		Faults: []check.Fault{{Kind: "kill", Nodes: []string{"n1"}, Start: 1, End: 2, Line: 4,
			Sighting: check.Sighting{Symptom: check.Seen}}}}
	if err := f.save(dir); err != nil {
		t.Fatal(err)
	}
	writeLog(t, dir)
	return dir
}

// writeLog writes the committed log that matches writeRun's history.
func writeLog(t *testing.T, dir string) {
	t.Helper()
	log := replay.Log{Node: "n1", Applied: 4}
	for i, op := range []fsm.Op{fsm.Barrier{}, fsm.CreateTopic{Name: "t-n1"}, fsm.CreateTopic{Name: "t-n2"}, fsm.CreateTopic{Name: "t-n3"}} {
		data, err := fsm.Command{Op: op}.Encode()
		if err != nil {
			t.Fatal(err)
		}
		log.Entries = append(log.Entries, replay.Entry{Index: uint64(i + 1), Term: 1, Data: data})
	}
	b, err := json.Marshal(log)
	if err == nil {
		err = os.WriteFile(filepath.Join(dir, logFile), b, 0o644)
	}
	if err != nil {
		t.Fatal(err)
	}
}

var allTopics = map[string]uint64{"t-n1": 1, "t-n2": 2, "t-n3": 3}

// editRun changes the run.json in dir.
func editRun(t *testing.T, dir string, edit func(*runInfo)) {
	t.Helper()
	f, err := loadRunInfo(dir)
	if err == nil {
		edit(&f)
		err = f.save(dir)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// judged returns the terminal output, the page and the error of judging dir.
func judged(t *testing.T, dir string) (text, page string, err error) {
	t.Helper()
	var out strings.Builder
	err = judge(dir, &out)
	b, readErr := os.ReadFile(filepath.Join(dir, "report.html"))
	if readErr != nil {
		t.Fatal(errors.Join(err, readErr))
	}
	return out.String(), string(b), err
}

// wantInOrder fails the test unless the text contains the parts in their order.
func wantInOrder(t *testing.T, text string, parts ...string) {
	t.Helper()
	rest := text
	for _, part := range parts {
		var found bool
		if _, rest, found = strings.Cut(rest, part); !found {
			t.Fatalf("%q is missing or out of order in:\n%s", part, text)
		}
	}
}

func TestJudgeSummarizesVerdictAndLosses(t *testing.T) {
	const passed, failed = "Passed: all ", "Failed: "
	for name, c := range map[string]struct {
		topics     map[string]uint64
		deliveries int
		broken     check.ID
		summary    []string
		lost       int
	}{
		"kept": {allTopics, 1, "", []string{passed, "3 acknowledged, 0 of them lost", "0 of 1 delivery lost"}, 0},
		"lost change": {map[string]uint64{"t-n1": 1, "t-n2": 2}, 1, check.Durability,
			[]string{failed, "3 acknowledged, 1 of them lost"}, 1},
		"lost event": {allTopics, 0, check.EventsAfterFaults,
			[]string{failed, "0 of them lost", "1 of 1 delivery lost, 1 of them beyond the documented bounds"}, 0},
		"duplicate": {allTopics, 2, check.EventsOnce, []string{"Failed: 1 guarantee was broken"}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			text, page, err := judged(t, writeRun(t, c.topics, c.deliveries))
			if errors.Is(err, errBroken) != (c.broken != "") {
				t.Errorf("error %v, want broken guarantee %q", err, c.broken)
			}
			if c.broken != "" {
				wantInOrder(t, text, "BROKEN      "+c.broken.Guarantee().Name)
			}
			wantInOrder(t, text, append([]string{"Consistency and durability", "p50", "report.html"}, c.summary...)...)
			wantInOrder(t, text, "Tested      topics", "events\n", "Not tested", "routes, MEIDs, members\n")
			lines := strings.Split(strings.TrimSpace(text), "\n")
			wantInOrder(t, lines[len(lines)-2], "of 1 delivery lost")
			if strings.Contains(text, "putback") {
				t.Errorf("the terminal lists a fault that was not tried:\n%s", text)
			}
			wantInOrder(t, page, append(c.summary, "Timeline", "kill n1", "Availability", "needs --workload nats",
				"Faults not tried", "pause", "create topic")...)
			if last := fmt.Sprintf("\n3 operations, 3 acknowledged, %d lost\n", c.lost); !strings.HasSuffix(text, last) {
				t.Errorf("the output does not end with %q:\n%s", last, text)
			}
		})
	}
}

func TestJudgeFailsUnmetExpectationAndKeepsItsTextInert(t *testing.T) {
	dir := writeRun(t, allTopics, 1)
	editRun(t, dir, func(f *runInfo) {
		f.Expectations = []check.Expectation{{Line: 3, Text: "changes within 2s", Met: true, Observed: "after 0.4 s"},
			{Line: 7, Text: "<script>\x1b[2J", Observed: "never", TimedOut: true}}
	})
	text, page, err := judged(t, dir)
	if !errors.Is(err, errBroken) || strings.Contains(text, "\x1b") || strings.Contains(page, "<script>") {
		t.Errorf("error %v, want errBroken and no markup or escape sequence in:\n%s\n%s", err, text, page)
	}
	wantInOrder(t, text, "met         line 3", "NOT MET     line 7", "Failed: 1 expectation was not met")
	wantInOrder(t, page, "Expectations", "after 0.4 s", "not met", "&lt;script&gt;", "Timeline")
}

func TestBusyMachineExcusesLateExpectationButNoLostChange(t *testing.T) {
	for headline, c := range map[string]struct {
		topics map[string]uint64
		want   error
	}{
		"Machine too busy to judge 1 time limit": {allTopics, errTooBusy},
		"Failed: ":                               {nil, errBroken},
	} {
		dir := writeRun(t, c.topics, 1)
		editRun(t, dir, func(f *runInfo) {
			f.Expectations = []check.Expectation{{TimedOut: true, Span: check.Span{End: int64(time.Second)}}}
		})
		file, err := os.OpenFile(filepath.Join(dir, historyFile), os.O_APPEND|os.O_WRONLY, 0)
		if err != nil {
			t.Fatal(err)
		}
		stall := history.Event{Type: history.Note, Func: history.LoadNote, Time: int64(time.Minute),
			Value: &history.Value{Load: &history.Load{Late: 59 * time.Second}}}
		if err := errors.Join(json.NewEncoder(file).Encode(stall), file.Close()); err != nil {
			t.Fatal(err)
		}
		text, _, err := judged(t, dir)
		if !errors.Is(err, c.want) {
			t.Errorf("error %v, want %v", err, c.want)
		}
		wantInOrder(t, text, headline, "too busy to judge latency or availability: overloaded for 60 of 60 s")
	}
}

func TestJudgeListsWhatItCannotCheckFromOutside(t *testing.T) {
	dir := writeRun(t, allTopics, 1)
	editRun(t, dir, func(f *runInfo) {
		f.External, f.Unchecked = true, []check.Omission{{What: "Route tables", Reason: "not requested"}}
	})
	if err := os.Remove(filepath.Join(dir, logFile)); err != nil {
		t.Fatal(err)
	}
	text, page, err := judged(t, dir)
	if err != nil {
		t.Errorf("judge = %v, want nil", err)
	}
	for _, output := range []string{text, page} {
		wantInOrder(t, output, "Could not be checked from outside", "Route tables", check.LogReplay.Guarantee().Name)
	}
}

func TestReportJSONKeepsItsReleasedFields(t *testing.T) {
	dir := writeRun(t, allTopics, 1)
	if _, _, err := judged(t, dir); err != nil {
		t.Fatal(err)
	}
	b, err := os.ReadFile(filepath.Join(dir, "report.json"))
	var root any
	if err := errors.Join(err, json.Unmarshal(b, &root)); err != nil {
		t.Fatal(err)
	}
	const released = `command commit versions date processors network seed schedule operations acknowledged lost
		recovered leader_changes faults/{kind,nodes,start_ns,end_ns,held} outcomes/{operation,ok,refused,failed,unknown}
		verdicts/{promise,verdict,checked,total} progress/{verdict,availability,recovery,gap}
		progress/gap/kill/{count,p50_ns,max_ns} services/{class,availability,before,during,after}
		services/after/{count,p50_ns,p99_ns} converged/{spread,p99_ns,heal} converged/heal/{count,p50_ns,max_ns}
		events/{sent,taken,deliveries,expected,delay,lost,lost_without_fault}
		timeline/seconds/{acknowledged,failed,unknown,delivered}`
	for pattern := range strings.FieldsSeq(released) {
		steps := strings.Split(pattern, "/")
		object := root.(map[string]any)
		for _, step := range steps[:len(steps)-1] {
			value := object[step]
			if list, ok := value.([]any); ok {
				value = list[0]
			}
			object, _ = value.(map[string]any)
		}
		for field := range strings.SplitSeq(strings.Trim(steps[len(steps)-1], "{}"), ",") {
			if _, ok := object[field]; !ok {
				t.Errorf("report.json lacks %s of %s", field, pattern)
			}
		}
	}
}

func TestPlantedBugIsCaughtOnlyByItsExpectedChecks(t *testing.T) {
	b := bug{breaks: []check.ID{check.EventsOnce}}
	for deliveries, want := range map[int]bool{0: false, 2: true} {
		var broken brokenError
		if _, _, err := judged(t, writeRun(t, allTopics, deliveries)); !errors.As(err, &broken) {
			t.Fatalf("judge = %v, want broken verdicts", err)
		}
		if _, got := b.detectedBy(broken.problems); got != want {
			t.Errorf("%d deliveries: caught = %v, want %v", deliveries, got, want)
		}
	}
}

func TestJudgeRejectsEmptyDirectory(t *testing.T) {
	if err := judge(t.TempDir(), &strings.Builder{}); err == nil || errors.Is(err, errBroken) {
		t.Errorf("judge(empty directory) = %v, want a read error", err)
	}
}

func TestReportDoesNotDenyFaultsThatTheUserInjectedByHand(t *testing.T) {
	omitted := faultsNotTried(runInfo{Faults: []check.Fault{{Kind: check.Observed}}}, nil)
	if want := (check.Omission{What: "kill", Reason: "Unless you injected them by hand"}); omitted[0] != want {
		t.Errorf("first omission = %+v, want %+v", omitted[0], want)
	}
}

func TestRunPassesOnlyWithWhatWasObserved(t *testing.T) {
	for name, c := range map[string]struct {
		edit   func(*runInfo)
		err    error
		text   []string
		tested bool
	}{
		"observed":    {func(*runInfo) {}, nil, []string{"Passed", "1 observed fault", "tested only with: kill"}, true},
		"no fault":    {func(f *runInfo) { f.Faults = nil }, nil, []string{"Passed", "no fault was observed"}, false},
		"other fault": {func(f *runInfo) { f.Faults[0].Kind = "clock" }, nil, []string{"Passed"}, false},
		"unconfirmed": {func(f *runInfo) { f.Faults[0].Symptom = check.Unconfirmable }, nil,
			[]string{"Unconfirmed: ", "1 fault is unconfirmed", "line 4: kill n1"}, false},
		"absent": {func(f *runInfo) { f.Faults[0].Symptom = check.Absent }, errInconclusive,
			[]string{"Inconclusive", "0 observed faults", "line 4: kill n1"}, false},
		"stopped": {func(f *runInfo) { f.add(nemesis.Outcome{Stopped: &check.Omission{What: "line 5: leave n1"}}) },
			errInconclusive, []string{"Inconclusive", "line 5: leave n1"}, true},
	} {
		t.Run(name, func(t *testing.T) {
			dir := writeRun(t, allTopics, 1)
			editRun(t, dir, c.edit)
			text, page, err := judged(t, dir)
			if tested := strings.Contains(text, check.Durability.Guarantee().Name); !errors.Is(err, c.err) || tested != c.tested {
				t.Errorf("error = %v, durability tested = %t; want %v and %t", err, tested, c.err, c.tested)
			}
			for _, part := range c.text { // the terminal has the summary last
				wantInOrder(t, text, part)
			}
			wantInOrder(t, page, c.text...)
		})
	}
}

func TestJudgeDecidesLimitOnLostEvents(t *testing.T) {
	for want, c := range map[string]struct{ limit, deliveries int }{
		"  met         line 2": {0, 1}, "NOT MET     line 2": {0, 0}, "1 expectation checked nothing": {1, 1},
	} {
		dir := writeRun(t, allTopics, c.deliveries)
		editRun(t, dir, func(f *runInfo) { f.Expectations = []check.Expectation{{Line: 2, MaxLost: &c.limit}} })
		text, _, _ := judged(t, dir)
		wantInOrder(t, text, want)
		wantInOrder(t, text, fmt.Sprintf("%d of 1 deliveries were lost", 1-c.deliveries))
	}
}

func TestReportLinksOnlyTheLogsOfTheRun(t *testing.T) {
	dir := writeRun(t, allTopics, 1)
	for _, name := range []string{"n2.log", "nginx.log"} {
		if err := os.WriteFile(filepath.Join(dir, name), nil, 0o644); err != nil {
			t.Fatal(err)
		}
	}

	_, page, _ := judged(t, dir)
	wantInOrder(t, page, "Times count from", "UTC", `href="history.jsonl"`, `href="n2.log"`)
	if strings.Contains(page, "nginx") {
		t.Error("the report links a file of the user")
	}
}
