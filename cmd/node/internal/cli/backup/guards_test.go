package backup

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"floe/cmd/node/internal/cli/clitest"
	"floe/fsm"
	"floe/scripts/floetest/memnet"
)

// filesIn returns the content of each file below dir. It omits the lock, which names the process that last held it.
func filesIn(t *testing.T, dir string) map[string]string {
	t.Helper()
	files := map[string]string{}
	err := filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if err != nil || !e.Type().IsRegular() || e.Name() == "lock" {
			return err
		}
		content, err := os.ReadFile(path)
		files[path] = string(content)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}

// runKeeping runs a command that must end with code, print want, and change no file below dir.
func runKeeping(t *testing.T, dir string, code int, want string, args ...string) {
	t.Helper()
	before := filesIn(t, dir)
	got, out, errs := clitest.RunPatiently(t, nil, args...)
	if got != code || !strings.Contains(out+errs, want) {
		t.Errorf("floe %q: exit %d, want %d and %q: %s%s", args, got, code, want, out, errs)
	}
	if diff := cmp.Diff(before, filesIn(t, dir)); diff != "" {
		t.Fatalf("floe %q changed files:\n%.2000s", args, diff)
	}
}

// stoppedNode returns the data directory of the node n1, which holds a durable event, and a backup from before that.
func stoppedNode(t *testing.T) (data, file string) {
	data, file = t.TempDir(), filepath.Join(t.TempDir(), "backup")
	node, address := clitest.StartNode(t, "--id", "n1", "--data", data, "--stop-timeout", "100ms")
	clitest.MustRun(t, address, "backup", file)
	clitest.QueueDurableEvent(t, address)
	node.Done <- node.End()
	return data, file
}

func TestScriptReplacesADataDirectoryOnlyWithYes(t *testing.T) {
	data, file := stoppedNode(t)
	restore := []string{"restore", file, "--data", data, "--standby"}
	runKeeping(t, data, 1, "add --yes", restore...)
	runKeeping(t, data, 1, "add --yes", append(restore, "--json")...)
	runKeeping(t, data, 1, "add --yes", append(restore, "--config", clitest.WriteTemp(t, "floe.toml", "yes = true"))...)
	runKeeping(t, data, 0, "nothing was changed", append(restore, "--yes", "--diff")...)

	code, _, errs := clitest.RunPatiently(t, nil, append(restore, "--yes")...)
	saved, _ := filepath.Glob(filepath.Join(data, "backup-before-restore-*"))
	if code != 0 || len(saved) != 1 {
		t.Errorf("with --yes: exit %d, set aside %q: %s", code, saved, errs)
	}
}

func TestRestoreKeepsADirectoryThatWasCreatedDuringItsQuestion(t *testing.T) {
	data, _ := stoppedNode(t)
	err := installInNewDir(data, &fsm.View{})
	if err == nil || !strings.Contains(err.Error(), "in the meantime") {
		t.Errorf("error = %v, want a refusal", err)
	}
}

func TestRunningClusterIsReplacedOnlyWithYesAndANewFileForItsState(t *testing.T) {
	_, address := clitest.StartNode(t)
	dir := clitest.WriteTree(t, map[string]string{"taken": "precious"})
	clitest.MustRun(t, address, "backup", dir+"/backup")
	clitest.MustRun(t, address, "create", "later")
	restore := []string{"restore", dir + "/backup", "--replace", "--addr", address}
	runKeeping(t, dir, 1, "add --yes", append(restore, "--save", dir+"/new")...)
	runKeeping(t, dir, 1, "file exists", append(restore, "--save", dir+"/taken", "--yes")...)
	topics, _ := clitest.MustRun(t, address, "topics")
	if topics != "later\n" {
		t.Errorf("topics = %q, want later", topics)
	}
}

func TestScriptRecoversOnlyWithYes(t *testing.T) {
	data, _ := stoppedNode(t)
	args := []string{"recover", "--data", data, "--members", "n1=" + memnet.RefusingAddress(t)}
	runKeeping(t, data, 1, "add --yes", args...)
	runKeeping(t, data, 1, "add --yes", append(args, "--json", "--force")...)
	code, out, errs := clitest.RunPatiently(t, nil, append(args, "--yes")...)
	if code != 0 || !strings.Contains(out, "recovered;") {
		t.Errorf("with --yes: exit %d: %s%s", code, out, errs)
	}
}

func TestSalvageKeepsAnEarlierRecording(t *testing.T) {
	data, _ := stoppedNode(t)
	spool := filepath.Join(data, "spool")
	code, out, errs := clitest.RunPatiently(t, nil, "salvage", spool)
	if code != 0 || !strings.Contains(out, ": 1 event from") {
		t.Fatalf("exit %d: %s%s", code, out, errs)
	}
	if !strings.Contains(out, "must subscribe again first") || !strings.Contains(out, "floe group add") {
		t.Errorf("no advice for a subscriber that a restore has removed: %s", out)
	}
	runKeeping(t, spool, 1, "file exists", "salvage", spool)
}

func TestSalvageFindsTheSpoolInTheDirectoryThatTheStatusNames(t *testing.T) {
	data, _ := stoppedNode(t)
	code, out, errs := clitest.RunPatiently(t, nil, "salvage", data)
	if code != 0 || !strings.Contains(out, ": 1 event from") {
		t.Fatalf("exit %d: %s%s", code, out, errs)
	}
}

func TestSalvageAddressesEachBacklogIfTheManifestIsReadable(t *testing.T) {
	data, _ := stoppedNode(t)
	damaged := t.TempDir()
	if err := os.CopyFS(damaged, os.DirFS(filepath.Join(data, "spool"))); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(damaged, "manifest"), []byte("damaged"), 0o600); err != nil {
		t.Fatal(err)
	}
	for dir, want := range map[string]string{data: `1 event for subscriber "billing" of topic "orders"`, damaged: "--speed max TOPIC"} {
		code, out, errs := clitest.RunPatiently(t, nil, "salvage", dir)
		if code != 0 || !strings.Contains(out, want) {
			t.Errorf("exit %d, want 0 and %q: %s%s", code, want, out, errs)
		}
	}
	line := filesIn(t, data)[filepath.Join(data, "receivers", "1.jsonl")]
	for _, want := range []string{`"topic":"orders"`, `"subscriber":"billing"`, `"floe.id"`} {
		if !strings.Contains(line, want) {
			t.Errorf("no %s in %s", want, line)
		}
	}
}

func TestSalvageNamesTheEventsThatItDoesNotRead(t *testing.T) {
	for _, place := range []string{"failed", "set-aside-1", "spool/failed", "spool/before-join-1", "backup-before-restore-1"} {
		dir := clitest.WriteTree(t, map[string]string{place + "/1.jsonl": "{}\n"})
		code, _, errs := clitest.RunPatiently(t, nil, "salvage", dir)
		if code != 0 || strings.Count(errs, "warning: "+filepath.Join(dir, place)+" ") != 1 {
			t.Errorf("%s: exit %d: %s", place, code, errs)
		}
	}
	dir := clitest.WriteTree(t, map[string]string{"snapshots/1": "state"})
	if err := os.Mkdir(filepath.Join(dir, "failed"), 0o700); err != nil {
		t.Fatal(err)
	}
	if code, _, errs := clitest.RunPatiently(t, nil, "salvage", dir); code != 0 || errs != "" {
		t.Errorf("without other events: exit %d: %s", code, errs)
	}
	if code, _, errs := clitest.RunPatiently(t, nil, "salvage", t.TempDir()); code != 0 || errs != "" {
		t.Errorf("without a directory for failed events: exit %d: %s", code, errs)
	}
}

func TestSalvageWarnsIfItCannotListTheFailedEvents(t *testing.T) {
	dir := t.TempDir()
	failed := filepath.Join(dir, "failed")
	if err := os.Symlink(failed, failed); err != nil { // not even root can read a loop
		t.Fatal(err)
	}
	_, _, errs := clitest.RunPatiently(t, nil, "salvage", dir)
	if !strings.Contains(errs, "warning: cannot check for failed events: open "+failed) {
		t.Errorf("standard error: %s", errs)
	}
}

func TestFailedBackupKeepsTheEarlierOne(t *testing.T) {
	dir, closed := clitest.WriteTree(t, map[string]string{"backup": "precious"}), memnet.RefusingAddress(t)
	runKeeping(t, dir, 4, closed, "backup", dir+"/backup", "--addr", closed)
	runKeeping(t, dir, 1, "not a regular file", "backup", dir, "--addr", closed)
}

func TestExportReplacesNeitherADatabaseNorItsSource(t *testing.T) {
	dir := clitest.WriteTree(t, map[string]string{"data.mdb": "in use", "backup": "precious"})
	runKeeping(t, dir, 2, "may be a database in use", "export", "--data", dir+"/backup", "--icestorm", dir+"/data.mdb")
	runKeeping(t, dir, 2, "the same file", "export", "--data", dir+"/backup", "--icestorm", dir+"/backup")
}

func TestImportWithCheckChangesNothing(t *testing.T) {
	_, address := clitest.StartNode(t)
	file := filepath.Join(t.TempDir(), "export")
	clitest.MustRun(t, address, "create", "A")
	clitest.MustRun(t, address, "export", "--icestorm", file)
	clitest.MustRun(t, address, "destroy", "A")
	for _, step := range []struct{ flag, want string }{{"--check", ""}, {"--check=false", "A\n"}} {
		clitest.MustRun(t, address, "import", "icestorm", file, step.flag)
		topics, _ := clitest.MustRun(t, address, "topics")
		if topics != step.want {
			t.Errorf("after %s: topics = %q, want %q", step.flag, topics, step.want)
		}
	}
}
