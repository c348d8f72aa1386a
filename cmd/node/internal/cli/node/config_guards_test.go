package node

import (
	"testing"

	"floe/cmd/node/internal/cli/clitest"
)

func TestPreviewSettingThatACommandLacksIsRefused(t *testing.T) {
	_, address := clitest.StartNode(t)
	floe := clitest.Runner(t, address, t.TempDir())
	check, diff := clitest.WriteTemp(t, "check.toml", "check = true"), clitest.WriteTemp(t, "diff.toml", "diff = true")
	floe(0, "", "create", "A")
	floe(2, "", "destroy", "A", "--config", check)
	floe(0, "", "destroy", "A", "--config", check, "--diff")
	floe(2, "", "create", "B", "--config", diff)
	if out, _ := floe(0, "", "topics", "--config", diff); out != "A\n" {
		t.Errorf("topics: %q", out)
	}
}
