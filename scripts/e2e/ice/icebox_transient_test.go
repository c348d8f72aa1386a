package ice

import (
	"errors"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
)

func TestTransientServiceRefusesWhatItWouldForget(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	backupAfter := func(name string, command ...string) string {
		n := floetest.StartNode(t, name)
		n.Must("create", "saved")
		n.Must(command...)
		n.Must("backup", filepath.Join(dir, name))
		n.Stop()
		return filepath.Join(dir, name)
	}
	durable := backupAfter("durable", "policy", "set", "saved", "--durable")
	granted := backupAfter("granted", "access", "grant", "10.0.0.1")
	plain := backupAfter("plain", "policy", "set", "saved", "--max-age", "1s")

	config := boxConfig(t, floetest.NewIP(t), "IceStorm.Transient=1")
	file := strings.TrimPrefix(config, "--Ice.Config=")
	floe := func(code int, line string) string {
		t.Helper()
		command := exec.CommandContext(t.Context(), floetest.Binary(), append(strings.Fields(line), "--ice-config", file, "--timeout", "1m")...)
		command.Env = append(command.Environ(), "XDG_STATE_HOME="+dir)
		out, err := command.CombinedOutput()
		if err != nil && !errors.As(err, new(*exec.ExitError)) || command.ProcessState.ExitCode() != code {
			t.Fatalf("floe %s: %v, want exit %d: %s", line, err, code, out)
		}
		return string(out)
	}
	box := startBox(t, floetest.Binary(), config)

	for _, line := range []string{
		"policy set plant.> --durable",
		"token add root --role cluster",
		"access grant 10.0.0.1",
		"access default deny",
		"cert revoke 0123456789abcdef0123456789abcdef",
		"apply " + harness.TempFile(t, "create A; policy set A --durable"),
		"apply " + harness.TempFile(t, "create A") + " " + harness.TempFile(t, "access grant 10.0.0.1"),
		"restore " + durable,
		"restore " + granted,
	} {
		dryRun := " --diff"
		if strings.HasPrefix(line, "access") || strings.HasPrefix(line, "cert") || strings.HasPrefix(line, "apply") {
			dryRun = " --check"
		}
		for _, flag := range []string{dryRun, ""} {
			contains(t, floe(1, line+flag), "Replace IceStorm.Transient with IceStorm.LMDB.Path=DIR")
		}
	}
	if topics := floe(0, "topics --json"); strings.TrimSpace(topics) != "[]" {
		t.Errorf("the refused commands have left topics: %s", topics)
	}
	for _, line := range []string{"restore " + plain, "create A B", "link A B", "policy set A --max-age 1s", "token join"} {
		floe(0, line)
	}

	box.Stop()
	harness.WriteFile(t, file, strings.Replace(harness.ReadFile(t, file), "IceStorm.Transient=1", "IceStorm.LMDB.Path="+filepath.Join(dir, "db"), 1))
	box = startBox(t, floetest.Binary(), config)
	floe(0, "policy set plant.> --durable")
	floe(0, "token add root --role cluster")

	box.Stop()
	startBox(t, floetest.Binary(), config)
	contains(t, floe(1, "topics"), "provide a token")
}
