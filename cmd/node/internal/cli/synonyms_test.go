package cli

import (
	"strings"
	"testing"

	"floe/cmd/node/internal/cli/clitest"
)

func TestSynonymsGetSuggestions(t *testing.T) {
	for line, want := range map[string]string{
		"publish A x":          "pub",
		"Subscribe A":          "sub",
		"delete A":             "destroy or remove",
		"bootstrap":            "start",
		"init":                 "start",
		"force-leave n3":       "remove",
		"remove-peer n3":       "remove",
		"snapshot":             "backup",
		"health":               "status or ready",
		"help nodes":           "members",
		"routes print":         "routes show",
		"routes validate f":    "routes check",
		"token create x":       "token add",
		"meid rm x":            "meid del",
		"routes remove x":      "routes load",
		"routes del x":         "routes load",
		"cluster join h":       "join",
		"destory A":            "destroy or history",
		"token forget x":       "token remove",
		"access remove x":      "access revoke",
		"topic create A":       "create",
		"pub A x --header k=v": "--context",
		"topics create A":      "create",
		"members remove n1":    "remove",
		"backup verify f":      "backup inspect",
		"config validate f":    "config check",
		"topics --endpoints h": "--addr",
		"status -json":         "--json",
		"status -addr h":       "--addr",
		"status -addr=h":       "--addr",
		"start --data-dir d":   "--data",
	} {
		code, _, errs := clitest.RunCancelled(t, nil, strings.Fields(line)...)
		if code != 2 || !strings.Contains(errs, "; did you mean "+want+"?") {
			t.Errorf("floe %s: exit code %d, stderr %q, want 2 and the suggestion %s", line, code, errs, want)
		}
	}
}

func TestShellSuggestsOnlyItsOwnCommands(t *testing.T) {
	_, _, errs := clitest.RunPatiently(t, nil, "admin", "-e", "delete A; serve")
	if !strings.Contains(errs, "`delete'; did you mean destroy?") || strings.Contains(errs, "start") {
		t.Errorf("stderr = %q, want a suggestion of destroy, and none of start", errs)
	}
}

func TestStopIsExplainedAndNotTakenForTop(t *testing.T) {
	code, _, errs := clitest.RunCancelled(t, nil, "stop")
	if code != 2 || !strings.Contains(errs, "SIGTERM") || strings.Contains(errs, "did you mean") {
		t.Errorf("exit code %d, stderr %q", code, errs)
	}
}

func TestQuestionsSuggestNoRemoval(t *testing.T) {
	for word, removal := range map[string]string{"learn": "leave", "remote": "remove", "removed": "remove", "recent": "revert"} {
		if hint := commandHint(Commands(), "", word); strings.Contains(hint, removal) {
			t.Errorf("floe %s%s", word, hint)
		}
	}
}

func TestAliasesNameCommandsAndHideNone(t *testing.T) {
	paths := map[string]bool{}
	for _, c := range Commands() {
		paths[c.Path()] = true
		if got := strings.Join(expandAlias(strings.Fields(c.Path())), " "); got != c.Path() {
			t.Errorf("floe %s runs floe %s", c.Path(), got)
		}
	}
	for _, a := range aliases {
		if !paths[a.path] {
			t.Errorf("there is no command %q", a.path)
		}
	}
}

func TestRemovingCommandWithALetterMissingIsSuggested(t *testing.T) {
	for word, want := range map[string]string{"leav": "leave", "unlnk": "unlink", "destry": "destroy", "Remov": "remove"} {
		if hint := commandHint(Commands(), "", word); !strings.Contains(hint, "did you mean "+want) {
			t.Errorf("floe %s%s, want %s", word, hint, want)
		}
	}
}

func TestNeedlessVerbIsNamed(t *testing.T) {
	code, _, errs := clitest.RunCancelled(t, nil, "backup", "save", "f")
	if code != 2 || !strings.Contains(errs, `; leave out "save"`) {
		t.Errorf("exit code %d, stderr %q", code, errs)
	}
}

func TestAliasCountsOnlyAtTheStartOfALine(t *testing.T) {
	for line, want := range map[string]string{
		"topics list --addr h":   "topics --addr h",
		"nodes --addr=h":         "members --addr=h",
		"meid show g1 --json":    "meid owner g1 --json",
		"meid show --addr h":     "meid list --addr h",
		"ls --wide list":         "topics --wide list",
		"groups --json add":      "group list --json add",
		"--addr=h nodes":         "--addr=h nodes",
		"topics --json list":     "topics --json list",
		"--addr list topics":     "--addr list topics",
		"topics --wide list":     "topics --wide list",
		"topics -- list":         "topics -- list",
		"--id leader start":      "--id leader start",
		"--addr h destroy nodes": "--addr h destroy nodes",
	} {
		if got := strings.Join(expandAlias(strings.Fields(line)), " "); got != want {
			t.Errorf("floe %s runs floe %s, want %s", line, got, want)
		}
	}
}

func TestBackupInspectWithoutAFileIsAUsageError(t *testing.T) {
	code, _, errs := clitest.RunCancelled(t, nil, "backup", "inspect")
	if code != 2 || !strings.Contains(errs, "takes `FILE|-'") {
		t.Errorf("exit code %d, stderr %q", code, errs)
	}
}
