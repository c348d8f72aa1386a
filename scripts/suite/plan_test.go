package main

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"floe/scripts/suite/schedule"
)

func writeScenario(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "mine.txt")
	if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestShippedScenariosAreValidAndShort(t *testing.T) {
	t.Chdir("../..")
	for _, o := range shippedRuns(t) {
		if o.Time > 45*time.Second || len(o.scenario.Expectations) == 0 {
			t.Errorf("%s takes %s and has %d expectations", o.scenarioPath, o.Time, len(o.scenario.Expectations))
		}
	}
}

func TestRandomRunIsRepeatedByItsScenario(t *testing.T) {
	random, err := parseOptions(strings.Fields("--nodes 5 --non-voters 1 --time 5m --seed 7 --tls --node-flag timing=wan"))
	if err != nil {
		t.Fatal(err)
	}
	again, err := parseOptions([]string{"--scenario", writeScenario(t, random.scenarioText())})
	if err != nil {
		t.Fatal(err)
	}
	settings := func(o options) []any {
		return []any{o.Nodes, o.NonVoters, o.Time, o.Seed, o.TLS, o.NodeFlags, o.Workload, o.injects(schedule.Bootstrap)}
	}
	if d := cmp.Diff(settings(again), settings(random)); d != "" {
		t.Errorf("settings (-got +want):\n%s", d)
	}
	ignore := cmpopts.IgnoreFields(schedule.Step{}, "Line", "EndLine", "Number")
	if d := cmp.Diff(again.plan().Steps, random.plan().Steps, ignore); d != "" || len(again.plan().Steps) == 0 {
		t.Errorf("steps (-got +want):\n%s", d)
	}
}

func TestCommandLineOverridesScenario(t *testing.T) {
	path := writeScenario(t, "nodes 3\nworkload graph\nnode-flag --timing fast\n1s kill n5")
	o, err := parseOptions([]string{"--scenario", path, "--nodes", "5", "--node-flag", "--timing=wan"})
	if err != nil || o.Nodes != 5 || o.Workload.String() != "graph" ||
		!slices.Equal(o.NodeFlags, []string{"--timing=fast", "--timing=wan"}) {
		t.Errorf("options = %+v, %v", o, err)
	}
}

func TestBadScenarioIsAUsageErrorWithItsLine(t *testing.T) {
	for text, want := range map[string]string{
		"\nnodes 4\n1s kill n1":                                         "mine.txt: line 2: nodes 4: want 3 or 5",
		"workload fish\n1s kill n1":                                     `line 1: invalid workload "fish": unknown workload "fish": want graph, routes,`,
		"tls maybe\n1s kill n1":                                         `line 1: invalid tls "maybe": want on or off`,
		"1s expect new leader within 1s":                                "line 1: new leader refers to the leader before the latest fault",
		"node-flag --data=/\n1s kill n1":                                "the suite sets --data itself",
		"workload graph\n1s expect events within 1s":                    "line 2: this expectation needs the workload events",
		"workload graph\n1s expect no messages for 1s":                  "line 2: this expectation needs the workload meids",
		"workload meids,federation\n1s expect no messages at w1 for 1s": "line 2: messages are sent only through the nodes of east",
		"1s kill n4": `line 1: unknown node "n4"`,
	} {
		err := dispatch(t.Context(), []string{"jepsen", "run", "--plan", "--scenario", writeScenario(t, text)})
		if exitCode(err, false) != exitUsage || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want exit code 2 and %s", text, err, want)
		}
	}
}

func TestScenarioSwitchesTLSInWords(t *testing.T) {
	for line, want := range map[string]bool{"tls": true, "tls on": true, "TLS Yes": true, "tls off": false} {
		o, err := parseOptions([]string{"--scenario", writeScenario(t, line+"\n1s kill n1")})
		if err != nil || o.TLS != want {
			t.Errorf("%s: TLS = %t, %v; want %t", line, o.TLS, err, want)
		}
	}
}

func TestReportInTheUsersDirectoryReplacesOnlyAnEarlierReport(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "work [1]")
	t.Setenv("JEPSEN_CALLER_DIR", dir)
	if err := os.Mkdir(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	others := []string{"nginx.log", "orders.jsonl", "report.pdf"}
	for _, name := range append([]string{"n5.log", natsFile, "report.html", "history-topic_a.html"}, others...) {
		if err := os.WriteFile(filepath.Join(dir, name), nil, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	o, err := parseOptions([]string{"--report", "."})
	if err != nil || o.Report != dir {
		t.Fatalf("report directory = %q, %v; want %q", o.Report, err, dir)
	}
	if err := emptyReport(o); err != nil {
		t.Fatal(err)
	}
	left, err := fs.Glob(os.DirFS(dir), "*")
	if want := append(others, scenarioCopy); err != nil || !slices.Equal(left, want) {
		t.Errorf("files = %q, %v; want %q", left, err, want)
	}
}

func TestScenarioChangesRoutesByDefaultOnlyOnItsOwnCluster(t *testing.T) {
	path := writeScenario(t, "1s expect messages within 2s")
	for flags, want := range map[string]string{
		"":                   "graph,routes,meids,events,nats",
		"--addr 127.0.0.1:1": "graph,events,nats",
		"--workload events":  "events",
	} {
		o, err := parseOptions(append(strings.Fields(flags), "--scenario", path))
		if err != nil {
			t.Fatalf("%q: %v", flags, err)
		}
		o.user.hook.Nodes = nodeNames(3)
		if err := o.compile(); err != nil || o.Workload.String() != want {
			t.Errorf("%q: workload %s, %v; want %s", flags, o.Workload, err, want)
		}
	}
}

func TestDefaultRunAndItsRepetitionBeginWithAKillAndAPartition(t *testing.T) {
	for seed := range 25 {
		for _, name := range []string{all, durable, federation, procedures} {
			o, err := parseOptions([]string{"--workload", name, "--seed", strconv.Itoa(seed + 1)})
			if err != nil {
				t.Fatal(err)
			}
			steps := o.schedule()
			if len(steps) < 2 || steps[0].Kind != "kill" || steps[1].Kind != "partition" {
				t.Errorf("%s: %v", o.command(), steps)
			}

			again, err := parseOptions(strings.Fields(o.command())[2:])
			if err != nil || again.scenarioText() != o.scenarioText() {
				t.Errorf("%s has another plan (error %v)", o.command(), err)
			}
		}
	}
}

func TestQuietIsRefusedUnderWorkloadsThatItCannotStop(t *testing.T) {
	file := writeScenario(t, "1s quiet")
	for name, refused := range map[string]bool{"events": false, "members": true, procedures: true, paths: true} {
		_, err := parseOptions([]string{"--scenario", file, "--workload", name})
		if got := err != nil && strings.Contains(err.Error(), "quiet cannot run"); got != refused {
			t.Errorf("%s: got %v, want refused = %t", name, err, refused)
		}
	}
}
