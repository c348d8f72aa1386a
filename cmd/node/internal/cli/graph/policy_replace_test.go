package graph

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"floe/cmd/node/internal/cli/clitest"
)

func TestPolicySetEndsDurabilityOnlyOnRequest(t *testing.T) {
	_, address := clitest.StartNode(t)
	for _, step := range []struct {
		args    string
		code    int
		durable bool
	}{
		{"a --durable", 0, true}, {"a --max-age 1h", 2, true}, {"b --max-age 1h", 0, true},
		{"a --max-age 1h --durable=false", 0, false}, {"a --max-age 2h", 0, false},
	} {
		code, _, errs := clitest.RunAt(address, strings.Fields("policy set "+step.args)...)
		if list, _ := clitest.MustRun(t, address, "policy", "list"); code != step.code || strings.Contains(list, "yes") != step.durable {
			t.Errorf("%+v: exit %d: %s%s", step, code, errs, list)
		}
	}
}

func TestDurationInDaysOrWeeksIsRefusedWithItsHours(t *testing.T) {
	_, address := clitest.StartNode(t)
	file := filepath.Join(t.TempDir(), "policies.txt")
	for text, want := range map[string]string{"7d": "7d as 168h", "2W": "2w as 336h", "1.5days": "as 36h", "1d12h": "1d as 24h"} {
		line := "policy set a --durable --keep " + text
		if err := os.WriteFile(file, []byte(line), 0o600); err != nil {
			t.Fatal(err)
		}
		for _, args := range [][]string{strings.Fields(line), {"apply", file}} {
			if code, _, errs := clitest.RunAt(address, args...); code == 0 || !strings.Contains(errs, want) {
				t.Errorf("%v: exit %d: %s", args, code, errs)
			}
		}
	}
}

func TestCommandsReportWhatWeakensDurability(t *testing.T) {
	_, address := clitest.StartNode(t)
	clitest.MustRun(t, address, "create", "o.a", "o.b", "plain")
	for _, step := range []struct {
		args, want string
		warnings   int
	}{
		{"policy set o* --durable", "matches 0 topics", 1},
		{"policy set o.> --durable --keep 24h --retry 1m", "new; it matches 2 topics", 0},
		{"policy set o.> --durable --max-age 2h", "was --durable --keep 24h --retry 1m", 2},
		{"policy set o.> --durable=false --retry 1m", "--retry needs --durable", 0},
		{"link o.a o.b", "", 0}, {"link plain o.a", "", 0}, {"link o.a plain", `"plain", which is not durable`, 1},
		{"policy set o.> --durable --max-age 2h", "unchanged", 1},
	} {
		_, _, errs := clitest.RunAt(address, strings.Fields(step.args)...)
		if !strings.Contains(errs, step.want) || strings.Count(errs, "warning:") != step.warnings {
			t.Errorf("%s: %s", step.args, errs)
		}
	}
}

func TestPolicyWithoutKeepIsListedAsUnlimitedAndLiftsAStoredLimit(t *testing.T) {
	_, address := clitest.StartNode(t)
	for _, step := range []struct{ flags, want string }{
		{"--durable --keep 1h", "a yes 1h - - 0"},
		{"--durable", "a yes unlimited - - 0"},
		{"--durable=false --max-age 1s", "a no - 1s - 0"},
	} {
		clitest.MustRun(t, address, strings.Fields("policy set a "+step.flags)...)
		list, _ := clitest.MustRun(t, address, "policy", "list")
		if got := strings.Join(strings.Fields(list), " "); !strings.HasSuffix(got, step.want) {
			t.Errorf("after %s: got %q, want %q", step.flags, got, step.want)
		}
	}
}
