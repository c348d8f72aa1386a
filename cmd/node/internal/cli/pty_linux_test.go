package cli

import (
	"strings"
	"testing"

	"floe/cmd/node/internal/cli/clitest"
)

func TestEmptyListPrintsHintOnlyOnTerminal(t *testing.T) {
	const clearScreen = "\x1b[H\x1b[J"
	_, address := clitest.StartNode(t)
	env := map[string]string{"FLOE_ADDR": address}
	for _, c := range []struct{ command, want string }{
		{"topics", "floe create A"}, {"links", "floe link FROM TO"}, {"subscribers", "floe sub TOPIC"}, {"meid list", "floe meid set"}, {"routes show", "floe routes load"},
		{"routes apps", "RMR_RTG_SVC"}, {"clusters list", "floe clusters add"}, {"token list", "floe token add"}, {"history", "--all"},
	} {
		words := strings.Fields(c.command)
		if code, screen := clitest.OnTerminal(t, env, nil, words...); code != 0 || !strings.Contains(screen, c.want) {
			t.Errorf("%s: exit %d, %q, want %q", c.command, code, screen, c.want)
		}
		if code, screen := clitest.OnTerminal(t, env, nil, append(words, "--json")...); code != 0 || strings.Contains(screen, c.want) {
			t.Errorf("%s --json: exit %d, %q", c.command, code, screen)
		}
		if code, _, errs := clitest.RunPatiently(t, env, words...); code != 0 || errs != "" {
			t.Errorf("%s, without a terminal: exit %d, stderr %q", c.command, code, errs)
		}
	}
	if _, screen := clitest.OnTerminal(t, env, nil, "admin", "-e", "topics"); !strings.Contains(screen, "no topics yet; create A") {
		t.Errorf("in the shell: %q", screen)
	}
	if _, screen := clitest.OnTerminal(t, env, func(screen string) bool { return strings.Count(screen, clearScreen) == 2 }, "top", "--interval", "20ms"); strings.Count(screen, clearScreen) < 2 {
		t.Errorf("top on a terminal: %q", screen)
	}
}
